import type { CgroupLayout } from '../tree/layout.ts';
import { targetKey } from '../tree/limit-port.ts';
import { compareLimits, isProtectionFile, parseLimit } from '../tree/memory-files.ts';
import { type Differences, entryKey, type PlanEntry } from './diff.ts';

/** The `targetKey`s of the files that hold sums over all pods: in kubepods and the Burstable tier. */
export function tierSumKeys({
  kubepods,
  burstable,
}: Pick<CgroupLayout, 'kubepods' | 'burstable'>): ReadonlySet<string> {
  return new Set([
    targetKey({ cgroup: kubepods, file: 'memory.min' }),
    targetKey({ cgroup: kubepods, file: 'memory.low' }),
    targetKey({ cgroup: burstable, file: 'memory.min' }),
    targetKey({ cgroup: burstable, file: 'memory.low' }),
  ]);
}

/** The remaining writes, and the postponed targets by `targetKey`. */
export interface PostponedLowerings {
  readonly differences: Differences;
  readonly postponed: ReadonlySet<string>;
}

/**
 * Drops writes that would lower one of these targets and counts them as kept. Raises proceed, and other writers are not affected. A
 * memory.min that pins too much page cache is always lowered. Any write might lower an unreadable value, so that is postponed too.
 */
export function postponeLowerings(
  differences: Differences,
  notLowered: ReadonlySet<string> = new Set(),
): PostponedLowerings {
  const lowerings = differences.differing.filter(
    (entry) => entry.pinning === undefined && notLowered.has(entryKey(entry)) && mayLower(entry),
  );
  const postponed = new Set(lowerings.map(entryKey));
  return { differences: withoutWrites(differences, postponed), postponed };
}

/** Drops the writes to these targets, which must all differ, and counts them as kept. */
export function withoutWrites(differences: Differences, postponed: ReadonlySet<string>): Differences {
  if (postponed.size === 0) return differences;
  const { differing, summary } = differences;
  return {
    ...differences,
    differing: differing.filter((entry) => !postponed.has(entryKey(entry))),
    summary: { ...summary, write: summary.write - postponed.size, keep: summary.keep + postponed.size },
  };
}

/**
 * The entries of a plan with every write that may lower a memory.min or memory.low turned into `keep`. `why` completes "not lowered
 * while". With `targets`, only those files are kept.
 */
export function raisesOnly(
  entries: readonly PlanEntry[],
  why = 'the pod list is incomplete',
  targets?: ReadonlySet<string>,
): readonly PlanEntry[] {
  const isLowering = (entry: PlanEntry): boolean =>
    entry.action === 'write' && isProtectionFile(entry.file) && entry.isService !== true && mayLower(entry);
  return entries.map((entry) =>
    isLowering(entry) && targets?.has(entryKey(entry)) !== false
      ? { ...entry, action: 'keep', reason: `${entry.reason}; not lowered while ${why}` }
      : entry,
  );
}

/** Whether `raisesOnly` has kept an entry from being written. */
export function isPostponed({ action, current, desired, needsRequest }: PlanEntry): boolean {
  return action === 'keep' && current !== desired && needsRequest !== true;
}

function mayLower(entry: PlanEntry): boolean {
  const current = entry.current === null ? undefined : parseLimit(entry.current);
  const desired = parseLimit(entry.desired);
  return current === undefined || desired === undefined || compareLimits(current, desired) > 0;
}
