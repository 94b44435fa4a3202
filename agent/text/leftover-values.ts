// What `status` and `doctor` say about the values that are left over on a node in dry-run.

import type { LeftoverValues } from '#cgroup/write/leftovers.ts';
import { counted } from './human.ts';

export const LEFTOVER_REMEDY =
  "set the chart's reset: true in this node's pool, or at the top level for every node; with systemd, stop the service and run nodeqos reset";

/** The finding; undefined if nothing is left over. */
export function leftoverText(leftover: LeftoverValues): string | undefined {
  if ('error' in leftover) return `not known; ${leftover.error}`;
  if (leftover.count === 0) return undefined;
  const values = counted(BigInt(leftover.count), 'value', 'values');
  return `${values} that nodeqos wrote before this dry run ${leftover.count === 1 ? 'is' : 'are'} still in effect`;
}
