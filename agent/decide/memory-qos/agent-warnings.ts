// The agent's warnings about its plan. A warning is logged again whenever its text changes, so the texts are kept stable.

import type { AncestorShortfall } from '#cgroup/memory-qos/ancestors.ts';
import type { Warning } from '#cgroup/warning.ts';

/**
 * The ancestors of kubepods that have too little protection, for reporting. A reported amount is updated only when the need has
 * grown.
 */
export function shortfallsToReport(
  reported: readonly AncestorShortfall[],
  now: readonly AncestorShortfall[],
): readonly AncestorShortfall[] {
  return now.map((one) => reported.find((before) => covers(before, one)) ?? one);
}

function covers(before: AncestorShortfall, now: AncestorShortfall): boolean {
  const isSame = before.cgroup === now.cgroup && before.file === now.file && before.bytes === now.bytes;
  return isSame && before.neededBytes >= now.neededBytes;
}

/** Condenses the warnings about limits that are not in force into the first one and a count of the rest. */
export function limitSummaries([first, ...others]: readonly Warning[]): readonly string[] {
  if (first === undefined) return [];
  const more = others.length === 0 ? '' : ` (and ${others.length} more; nodeqos plan lists them)`;
  return [`${first.message}${more}`];
}
