import { spawnSync } from 'node:child_process';
import { EXIT } from '#agent/exit.ts';
import { missingBinaries } from './binaries.ts';

const VARIABLES: ReadonlyMap<string, string> = new Map([
  ['--seeds', 'NODEQOS_SEEDS'],
  ['--seed', 'NODEQOS_SEED'],
]);

/** `npm run test:cluster -- [--seeds COUNT] [--seed FIRST] [arguments of vitest]`; gives the exit status. */
export function main(args: readonly string[]): number {
  const env: NodeJS.ProcessEnv = { ...process.env, NODEQOS_CLUSTER: '1' };
  const words = args.flatMap((word) => (/^--seeds?=/.test(word) ? word.split('=') : [word]));
  for (const [option, variable] of VARIABLES) {
    if (!words.includes(option)) continue;
    const [, value = ''] = words.splice(words.indexOf(option), 2);
    if (!/^[1-9]\d{0,8}$/.test(value)) {
      console.error(`${option} ${JSON.stringify(value)}: give a whole number above 0`);
      return EXIT.usage;
    }
    env[variable] = value;
  }
  const missing = missingBinaries();
  if (missing !== undefined) {
    console.log(`skipped: the tests against a real API server; ${missing}`);
    return env['CI'] === 'true' ? EXIT.unavailable : EXIT.ok;
  }
  // Only the stories have seeds.
  const files = [...VARIABLES.values()].some((variable) => variable in env) ? ['test/cluster/stories'] : [];
  const vitest = ['node_modules/vitest/vitest.mjs', 'run', ...files, ...words];
  return spawnSync(process.execPath, vitest, { stdio: 'inherit', env }).status ?? 1;
}
