// Plants deliberate faults in a copy of the sources, one at a time (`npm run faults [WORD]`, WORD being a part of what a fault
// breaks). The simulation plays the fault's `seed`; then come the scenarios and unit tests, and last all other seeds. A fault that
// nothing notices is a gap in the tests.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { buildSync } from 'esbuild';

const SOURCES = ['agent', 'cgroup', 'config', 'test', 'package.json', 'tsconfig.json'];
const TESTS = ['test/scenarios', 'test/agent/decide/eviction', 'test/agent/run/eviction'];
/** Those of a full run. */
const SEEDS = Array.from({ length: 54 }, (_, index) => index + 1);
const LONGEST_MS = 600_000;
const UNTIL_BROKEN = `
  import { simulate } from './test/simulation/simulation.ts';
  for (const seed of process.argv.slice(2).map(Number)) {
    const { broken } = await simulate({ seed, ticks: 2000 });
    if (broken === undefined) continue;
    console.log(JSON.stringify({ seed, says: broken.split('\\n')[0] }));
    break;
  }`;

const root = process.cwd();
const word = process.argv[2] ?? '';
const faults = JSON.parse(readFileSync('test/simulation/planted-faults.json', 'utf8')).filter(({ breaks }) =>
  breaks.includes(word),
);

const copy = mkdtempSync(join(tmpdir(), 'nodeqos-faults-'));
process.on('exit', () => {
  rmSync(copy, { recursive: true, force: true });
});
for (const source of SOURCES) cpSync(join(root, source), join(copy, source), { recursive: true });
symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'));
// Without the bundle, which none of these tests runs.
writeFileSync(
  join(copy, 'vitest.config.js'),
  "export default { test: { include: ['test/**/*.test.ts'], isolate: false, testTimeout: 60000 } };\n",
);

function run(args) {
  const { status, stdout, stderr, error } = spawnSync(process.execPath, args, {
    cwd: copy,
    encoding: 'utf8',
    timeout: LONGEST_MS,
  });
  if (error !== undefined) throw error;
  return { status, stdout, stderr };
}

/** Bundles the simulation as the copy has it now. Gives what finds the first of some seeds that breaks a guarantee. */
function simulation(name) {
  const outfile = join(copy, `${name}.mjs`);
  const stdin = { contents: UNTIL_BROKEN, resolveDir: copy };
  buildSync({ stdin, outfile, bundle: true, platform: 'node', format: 'esm', packages: 'external' });
  return (seeds) => {
    const { status, stdout, stderr } = run([outfile, ...seeds.map(String)]);
    if (status !== 0) throw new Error(`the simulation did not run: ${stderr}`);
    return stdout === '' ? undefined : JSON.parse(stdout);
  };
}

/** The first of the other tests that fails in the copy, as `file: name`. */
function failedTest() {
  const report = join(copy, 'report.json');
  rmSync(report, { force: true });
  const vitest = join('node_modules', 'vitest', 'vitest.mjs');
  run([vitest, 'run', '--bail=1', '--maxWorkers=1', '--reporter=json', `--outputFile=${report}`, ...TESTS]);
  const file = JSON.parse(readFileSync(report, 'utf8')).testResults.find(({ status }) => status === 'failed');
  const test = file?.assertionResults.find(({ status }) => status === 'failed');
  return file && `${relative(copy, file.name)}: ${test?.fullName ?? 'does not load'}`;
}

const sound = simulation('sound');
/** The seeds, and `tests`, that pass without a fault. */
const passing = new Set();

/** What notices a fault, after making sure that it passes without the fault. */
function catcherOf({ file, find, replace, seed = 1 }) {
  const path = join(copy, file);
  const text = readFileSync(path, 'utf8');
  writeFileSync(
    path,
    text.replace(find, () => replace),
  );
  // Odd and even seeds are two kinds of node.
  const ofItsKind = SEEDS.filter((one) => one % 2 === seed % 2);
  const planted = simulation('planted');
  const atOnce = planted([seed]);
  const test = atOnce === undefined ? failedTest() : undefined;
  const breach = atOnce ?? (test === undefined ? planted([...new Set([...ofItsKind, ...SEEDS])]) : undefined);
  writeFileSync(path, text);
  if (breach === undefined && test === undefined) return undefined;
  const what = breach?.seed ?? 'tests';
  const without = passing.has(what) ? undefined : breach === undefined ? failedTest() : sound([what])?.says;
  if (without !== undefined) throw new Error(`this fails without any fault: ${without}`);
  passing.add(what);
  return test ?? `seed ${breach.seed}: ${breach.says.slice(0, 140)}`;
}

let missed = 0;
for (const [index, fault] of faults.entries()) {
  const catcher = catcherOf(fault);
  if (catcher === undefined) missed += 1;
  console.log(`${index + 1}. ${fault.breaks} (${fault.file})\n   ${catcher ?? 'MISSED'}`);
}
console.log(`${faults.length - missed} of ${faults.length} faults were caught`);
if (missed > 0) process.exitCode = 1;
