/** Directories of test/ that need real servers or machines. Each is a run of its own, chosen by NODEQOS_<NAME>. */
export const OWN_RUNS = ['kernel', 'cluster', 'kubelet'];
export const OWN_RUN = OWN_RUNS.find((name) => process.env[`NODEQOS_${name.toUpperCase()}`] !== undefined);

const reportName = process.env.NODEQOS_KERNEL === 'uml' ? 'uml' : OWN_RUN;
/** The path of this run's JSON report. */
export const REPORT = reportName === undefined ? 'reports/tests.json' : `reports/${reportName}-tests.json`;

/** What failed in one file of a report, a line each. A file can fail without a failed test, as when it cannot be loaded. */
export function failuresOf({ name, status, message, assertionResults }) {
  const line = (what, why = '') => `${what}: ${why.replaceAll(/\s+/g, ' ').slice(0, 300)}`;
  const tests = assertionResults.filter((test) => test.status === 'failed');
  if (tests.length === 0 && status === 'failed') return [line(name, message)];
  return tests.map(({ fullName, failureMessages }) => line(fullName, failureMessages[0]));
}
