// Plants deliberate faults in a copy of the sources, one at a time (`npm run test:faults [WORD]`, WORD being a part of what a
// fault breaks). The test that a fault names has to pass without it, and fail with it.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const SOURCES = ['agent', 'cgroup', 'config', 'test', 'package.json', 'tsconfig.json'];
const LONGEST_MS = 600_000;

const root = process.cwd();
const word = process.argv[2] ?? '';
const faults = JSON.parse(readFileSync('test/tools/planted-faults.json', 'utf8')).filter(({ breaks }) =>
  breaks.includes(word),
);

if (faults.length === 0) {
  console.error(`no fault in test/tools/planted-faults.json breaks "${word}"`);
  process.exit(64);
}

const copy = mkdtempSync(join(tmpdir(), 'nodeqos-faults-'));
process.on('exit', () => {
  rmSync(copy, { recursive: true, force: true });
});
for (const source of SOURCES) cpSync(join(root, source), join(copy, source), { recursive: true });
symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'));
// Without the bundle, which none of these tests runs.
writeFileSync(
  join(copy, 'vitest.config.js'),
  "export default { test: { include: ['test/**/*.test.ts'], isolate: false, maxWorkers: 1, testTimeout: 60000 } };\n",
);

/** Runs these tests in the copy. Returns the status of each, which is `missing` if it is not there, or its file does not load. */
function statusesOf(tests) {
  const report = join(copy, 'report.json');
  rmSync(report, { force: true });
  const names = tests.map(({ test }) => test.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&'));
  const options = ['--reporter=json', `--outputFile=${report}`, `--testNamePattern=^(${names.join('|')})$`];
  const files = new Set(tests.map(({ file }) => file));
  const { error } = spawnSync(
    process.execPath,
    ['node_modules/vitest/vitest.mjs', 'run', ...options, ...files],
    { cwd: copy, timeout: LONGEST_MS },
  );
  if (error !== undefined) throw error;
  const { testResults } = JSON.parse(readFileSync(report, 'utf8'));
  return tests.map(({ file, test }) => {
    const results = testResults.find(({ name }) => name.endsWith(file))?.assertionResults;
    return results?.find(({ fullName }) => fullName === test)?.status ?? 'missing';
  });
}

function statusWith({ file, find, replace, caughtBy }) {
  const path = join(copy, file);
  const text = readFileSync(path, 'utf8');
  writeFileSync(
    path,
    text.replace(find, () => replace),
  );
  const [status] = statusesOf([caughtBy]);
  writeFileSync(path, text);
  return status;
}

const withoutFault = statusesOf(faults.map(({ caughtBy }) => caughtBy));
let caught = 0;
for (const [index, fault] of faults.entries()) {
  const [before, after] = [withoutFault[index], statusWith(fault)];
  const isCaught = before === 'passed' && after === 'failed';
  if (isCaught) caught += 1;
  const verdict = isCaught ? 'caught by' : `MISSED (${before} without the fault, ${after} with it) by`;
  console.log(`${index + 1}. ${fault.breaks}\n   ${verdict} ${fault.caughtBy.file}: ${fault.caughtBy.test}`);
}
console.log(`${caught} of ${faults.length} faults were caught`);
if (caught < faults.length) process.exitCode = 1;
