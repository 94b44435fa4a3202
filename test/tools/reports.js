import { existsSync, readFileSync } from 'node:fs';

/** Directories of test/ that need real servers or machines. Each is a run of its own, chosen by NODEQOS_<NAME>. */
export const OWN_RUNS = ['kernel', 'cluster', 'kubelet'];
export const OWN_RUN = OWN_RUNS.find((name) => process.env[`NODEQOS_${name.toUpperCase()}`] !== undefined);

/** Of the other tests, `quick` are those of `npm test`; a file's name gives its part. A plain `vitest` has all. */
export const PART = process.env.NODEQOS_PART;

/** The suites of `npm run check`. Each is the script `test:NAME`. */
export const CHECKED_SUITES = [
  'slow',
  'installed',
  'simulation',
  'cluster',
  'peers',
  'kubelet',
  'uml',
  'kernel',
];

export const reportOf = (suite) => `reports/${suite}-tests.json`;

/** The path of this run's JSON report. */
export const REPORT = reportOf(process.env.NODEQOS_KERNEL === 'uml' ? 'uml' : (OWN_RUN ?? PART ?? 'chosen'));

/** What a suite's report says; undefined where it wrote none. */
export function tallyOf(suite) {
  if (!existsSync(reportOf(suite))) return undefined;
  const { testResults: files, success } = JSON.parse(readFileSync(reportOf(suite), 'utf8'));
  const others = files.flatMap((file) => file.assertionResults).filter(({ status }) => status !== 'failed');
  const passed = others.filter(({ status }) => status === 'passed').length;
  const failures = files.flatMap(failuresOf);
  if (success === false && failures.length === 0)
    failures.push(`${reportOf(suite)}: the run failed outside any test, as when its worker cannot start`);
  return { passed, failures, skipped: others.length - passed };
}

export function tallyText({ passed, failures, skipped }) {
  return `${passed} passed, ${failures.length} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`;
}

/** What failed in one file of a report, a line each. A file can fail without a failed test, as when it cannot be loaded. */
function failuresOf({ name, status, message, assertionResults }) {
  const line = (what, why = '') => `${what}: ${why.replaceAll(/\s+/g, ' ').slice(0, 300)}`;
  const tests = assertionResults.filter((test) => test.status === 'failed');
  if (tests.length === 0 && status === 'failed') return [line(name, message)];
  return tests.map(({ fullName, failureMessages }) => line(fullName, failureMessages[0]));
}
