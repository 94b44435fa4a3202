import { rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { benchNode } from './fake-node.ts';
import { interleaved, processCpuMs, ratioLine } from './measure.ts';

const { root, pods } = benchNode(110, 2);

function compare(title: string, env: NodeJS.ProcessEnv): void {
  const node =
    (...args: readonly string[]) =>
    (): number =>
      processCpuMs(args, env);
  const { empty, version, plan } = interleaved(15, {
    empty: node('-e', '0'),
    version: node('dist/nodeqos.mjs', '--version'),
    plan: node('dist/nodeqos.mjs', 'plan', '--root', root, '--pods', pods),
  });
  console.log(`  ${title}: node -e 0 takes ${empty.toFixed(0)} ms of CPU, plan ${plan.toFixed(0)} ms`);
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
