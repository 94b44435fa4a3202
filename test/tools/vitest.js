// `vitest run`. With NODEQOS_RERUNS=N, files that fail are run again, one at a time and at most N times. A file that then passes
// is flaky: that does not fail the run, and the report keeps its failures.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { failuresOf, REPORT } from './reports.js';

const VITEST = fileURLToPath(new URL('../../node_modules/vitest/vitest.mjs', import.meta.url));
/** More failed files than this are no accident. */
const MAX_FLAKY_FILES = 3;

function run(args) {
  rmSync(REPORT, { force: true });
  const { status } = spawnSync(process.execPath, [VITEST, 'run', ...args], { stdio: 'inherit' });
  process.exitCode = status ?? 1;
  return existsSync(REPORT) ? JSON.parse(readFileSync(REPORT, 'utf8')).testResults : [];
}

let files = run(process.argv.slice(2));
for (let left = Number(process.env.NODEQOS_RERUNS ?? 0); left > 0; left -= 1) {
  const failed = files.filter(({ status }) => status === 'failed');
  if (failed.length === 0 || failed.length > MAX_FLAKY_FILES) break;
  const rerun = run(['--maxWorkers=1', ...failed.map(({ name }) => name)]);
  files = files.map((file) => {
    const again = rerun.find(({ name }) => name === file.name);
    return again
      ? { ...again, earlierFailures: [...(file.earlierFailures ?? []), ...failuresOf(file)] }
      : file;
  });
  writeFileSync(REPORT, JSON.stringify({ testResults: files }));
}
