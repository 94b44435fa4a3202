// Names the failed tests of `npm test` and `npm run check`, then prints `tests: N passed, N failed, N skipped`.
import { CHECKED_SUITES, reportOf, tallyOf, tallyText } from './reports.js';

const total = { passed: 0, failures: [], skipped: 0 };
for (const suite of ['quick', ...CHECKED_SUITES]) {
  const {
    passed = 0,
    failures = [`${reportOf(suite)}: this report is missing`],
    skipped = 0,
  } = tallyOf(suite) ?? {};
  total.passed += passed;
  total.failures.push(...failures);
  total.skipped += skipped;
}
for (const line of total.failures) console.log(`FAILED ${line}`);
console.log(`tests: ${tallyText(total)}`);
process.exitCode = total.failures.length > 0 ? 1 : 0;
