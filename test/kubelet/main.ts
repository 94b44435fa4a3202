import { spawnSync } from 'node:child_process';
import { EXIT } from '#agent/exit.ts';
import { missingBinaries } from '../cluster/binaries.ts';
import { Machine } from '../kernel/machine/machine.ts';
import { IS_FULL } from '../tools/sizes.ts';
import { keepCluster } from './keep-cluster.ts';

function missingNetwork(): string | undefined {
  const { error } = spawnSync('slirp4netns', ['--version']);
  return error && 'slirp4netns not found; install with: apt-get install slirp4netns';
}

/** `npm run test:kubelet -- [--full] [--long] [--seed N] [arguments of vitest]`, or `-- --keep`; gives the exit status. */
export async function main(args: readonly string[]): Promise<number> {
  const words = args.flatMap((word) => (word.startsWith('--seed=') ? word.split('=') : [word]));
  const [, seed = ''] = words.includes('--seed') ? words.splice(words.indexOf('--seed'), 2) : ['--seed', '1'];
  if (!/^[1-9]\d{0,4}$/.test(seed)) {
    console.error(`--seed ${JSON.stringify(seed)}: give a whole number from 1 to 99999`);
    return EXIT.usage;
  }
  const missing = missingBinaries(['kubelet']) ?? Machine.whyUnavailable() ?? missingNetwork();
  if (missing !== undefined) {
    console.log(`skipped: the tests beside a real kubelet; ${missing}`);
    return process.env['CI'] === 'true' ? EXIT.unavailable : EXIT.ok;
  }
  if (words.includes('--keep')) {
    await keepCluster();
    return EXIT.ok;
  }
  const env = {
    ...process.env,
    NODEQOS_KUBELET: IS_FULL || words.includes('--full') ? 'full' : 'short',
    NODEQOS_KUBELET_LONG: String(words.includes('--long')),
    NODEQOS_SEED: seed,
  };
  const vitest = [
    'node_modules/vitest/vitest.mjs',
    'run',
    ...words.filter((word) => word !== '--full' && word !== '--long'),
  ];
  return spawnSync(process.execPath, vitest, { stdio: 'inherit', env }).status ?? 1;
}
