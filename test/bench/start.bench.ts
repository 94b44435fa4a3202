import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { benchNode } from './fake-node.ts';
import { medians, ratioLine } from './measure.ts';

const { root, pods } = benchNode(110, 2);

function compare(title: string, env: NodeJS.ProcessEnv): void {
  const node =
    (...args: readonly string[]) =>
    (): void => {
      execFileSync(process.execPath, args, { env, stdio: 'ignore' });
    };
  const {
    empty = Number.NaN,
    version = Number.NaN,
    plan = Number.NaN,
  } = medians(15, {
    empty: node('-e', '0'),
    version: node('dist/nodeqos.mjs', '--version'),
    plan: node('dist/nodeqos.mjs', 'plan', '--root', root, '--pods', pods),
  });
  console.log(`  ${title}: node -e 0 takes ${empty.toFixed(0)} ms`);
  console.log(ratioLine('--version / node -e 0', version / empty, 1.5));
  console.log(ratioLine('plan of 110 pods / node -e 0', plan / empty, 3));
}

try {
  compare('in this environment', process.env);
  // Node.js 20 parses those certificates at every start, which makes the ratios look better.
  if ('NODE_EXTRA_CA_CERTS' in process.env) compare('without NODE_EXTRA_CA_CERTS', {});
} finally {
  rmSync(dirname(root), { recursive: true, force: true });
}
