/** Adjacent reports of memory.high writes, in the log or the audit log. Two such writes run at once, and either may end first. */
const HIGH_WRITES = /^(?:.*(?:wrote memory\.high|"file":"memory\.high".*"outcome":"written").*\n)+/gm;

/** Replaces what differs from run to run: times, PIDs, durations, the node's folder and the order of concurrent writes. */
export function normalised(text: string, root: string): string {
  return text
    .replaceAll(root, 'NODE')
    .replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z/g, 'TIME')
    .replace(/\bPID \d+/g, 'PID N')
    .replace(/"pid":\d+/g, '"pid":"N"')
    .replace(/"(reactionMs|tookMs)":[\d.]+/g, '"$1":"MS"')
    .replace(/gone after [^()]+ \(/g, 'gone after MS (')
    .replace(/nodeqos \d+\.\d+\.\d+\S* starts/g, 'nodeqos VERSION starts')
    .replace(/"version":"[^"]+"/g, '"version":"VERSION"')
    .replace(HIGH_WRITES, (lines) => lines.split(/^/m).toSorted().join(''));
}
