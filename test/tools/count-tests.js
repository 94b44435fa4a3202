// Names the flaky and the failed tests of these JSON reports, then prints `tests: N passed, N failed, N skipped`.
import { existsSync, readFileSync } from 'node:fs';
import { failuresOf } from './reports.js';

const files = process.argv
  .slice(2)
  .flatMap((path) =>
    existsSync(path)
      ? JSON.parse(readFileSync(path, 'utf8')).testResults
      : [{ name: path, status: 'failed', message: 'this report is missing', assertionResults: [] }],
  );
const failures = files.flatMap(failuresOf);
for (const { status, earlierFailures = [] } of files)
  if (status !== 'failed') for (const line of earlierFailures) console.log(`FLAKY ${line}`);
for (const line of failures) console.log(`FAILED ${line}`);

const others = files.flatMap((file) => file.assertionResults).filter(({ status }) => status !== 'failed');
const passed = others.filter(({ status }) => status === 'passed').length;
const skipped = others.length - passed;
console.log(`tests: ${passed} passed, ${failures.length} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`);
process.exitCode = failures.length > 0 ? 1 : 0;
