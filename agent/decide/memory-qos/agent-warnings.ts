// The agent's warnings about its plan. Each new wording is logged, so they change as seldom as they can.

import type { Shortfall } from '#cgroup/memory-qos/ancestors.ts';
import type { Warning } from '#cgroup/warning.ts';

/** The shortfalls of the ancestors of kubepods as they are to be told. A need is restated only when it has grown. */
export function shortfallsToTell(
  told: readonly Shortfall[],
  now: readonly Shortfall[],
): readonly Shortfall[] {
  return now.map((one) => told.find((before) => covers(before, one)) ?? one);
}

function covers(before: Shortfall, now: Shortfall): boolean {
  const isSame = before.cgroup === now.cgroup && before.file === now.file && before.bytes === now.bytes;
  return isSame && before.neededBytes >= now.neededBytes;
}

/** Of the limits that are not in force, the first stands for all. */
export function limitSummaries([first, ...others]: readonly Warning[]): readonly string[] {
  if (first === undefined) return [];
  const more = others.length === 0 ? '' : ` (and ${others.length} more; nodeqos plan lists them)`;
  return [`${first.message}${more}`];
}
