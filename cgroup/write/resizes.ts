// The agent's writes while pods are created and resized. The kubelet changes the cgroups before or after the pod list shows it.

import type { DesiredValue } from '../memory-qos/model.ts';
import { type Differences, entryKey, type PlanEntry } from '../plan/diff.ts';
import { type FileTree, textOf } from '../tree/file-tree.ts';
import { targetKey } from '../tree/limit-port.ts';
import { formatLimit, limitText } from '../tree/memory-files.ts';
import type { Journal } from './journal.ts';
import type { JournalRecord } from './journal-record.ts';
import { isAbove, isOutgrown } from './originals.ts';
import type { LocatedEntry } from './reconcile.ts';

/** The limit that a cgroup's values were planned for, and whether the kubelet is about to raise it. */
export interface PlannedSize {
  readonly limitBytes: bigint;
  readonly isRaisePending: boolean;
}

/** What a plan knows of its pods' sizes. */
export interface PodSizes {
  /** Undefined for a cgroup without a limit. */
  readonly sizeOf?: (cgroup: string) => PlannedSize | undefined;
  /** What a running kubelet sets for these sizes, by `targetKey`. */
  readonly ofKubelet?: ReadonlyMap<string, string>;
  /** The cgroups of pods whose resize that kubelet has granted, but may not have carried out. */
  readonly resizing?: ReadonlySet<string | null>;
}

type Files = Pick<FileTree, 'readFile'>;

/** The `targetKey`s of each memory.high that must not be written yet, because it was planned for an older, smaller size. */
export function outdatedThrottles(
  differing: readonly PlanEntry[],
  sizes: PodSizes,
  journal: Journal | undefined,
  tree: Files,
): ReadonlySet<string> {
  const isOutdated = (entry: LocatedEntry): boolean => {
    const { cgroup, current, desired } = entry;
    const key = entryKey(entry);
    const record = journal?.records.get(key);
    const isRaised = current !== 'max' && isAbove(current, desired) && current !== record?.written;
    // A larger request shows only in the kubelet's new value.
    if (isRaised && sizes.ofKubelet?.get(key) === desired) return true;
    const max = memoryMaxOf(cgroup, tree);
    // Without a sign of a resize, a memory.max that is slightly above the limit may be there to stay.
    return isGrowing(sizes.sizeOf?.(cgroup), isRaised || isOutgrown(record ?? {}, max) ? max : undefined);
  };
  return new Set(differing.filter((entry) => isThrottle(entry) && isOutdated(entry)).map(entryKey));
}

function isGrowing(size: PlannedSize | undefined, newMax: string | undefined): boolean {
  return (
    size !== undefined && (size.isRaisePending || (newMax !== 'max' && isAbove(newMax, `${size.limitBytes}`)))
  );
}

function isThrottle(entry: PlanEntry): entry is LocatedEntry {
  const { cgroup, file, current, desired } = entry;
  return cgroup !== null && file === 'memory.high' && desired !== 'max' && desired !== current;
}

/** Without the newline; undefined if it cannot be read. */
export function memoryMaxOf(cgroup: string, tree: Files): string | undefined {
  return limitText(textOf(tree, `${cgroup}/memory.max`)) ?? undefined;
}

/** Whether a changed file is no drift, but the work of a kubelet that has created or resized the pod. */
export function isKubeletsWrite(
  record: JournalRecord,
  found: string,
  { ofKubelet }: PodSizes,
  tree: Files,
): boolean {
  const expected = ofKubelet?.get(targetKey(record));
  if (expected === undefined || found === '0' || found === 'max') return false;
  // Before 1.37 a pod's unit keeps its first value, which systemd writes again at each resize.
  if (found === expected || found === limitText(record.before)) return true;
  return record.memoryMax !== undefined && record.memoryMax !== memoryMaxOf(record.cgroup, tree);
}

/** Adds a write of the same value where the journal has the kubelet's for another size, since only a write updates a record. */
export function refreshRecords(
  differences: Differences,
  desired: readonly DesiredValue[],
  { ofKubelet }: PodSizes,
  journal: Journal | undefined,
): Differences {
  const stale = new Set<string>();
  for (const [key, value] of ofKubelet ?? []) {
    const record = journal?.records.get(key);
    if (record !== undefined && record.restoreTo === undefined && record.ofKubelet !== value) stale.add(key);
  }
  if (stale.size === 0) return differences;
  for (const entry of differences.differing) stale.delete(entryKey(entry));
  const refreshing = desired
    .filter(({ cgroup, file }) => cgroup !== null && stale.has(targetKey({ cgroup, file })))
    .map((value): PlanEntry => {
      const text = formatLimit(value.desired);
      return { ...value, current: text, desired: text, action: 'write' };
    });
  return { ...differences, differing: [...differences.differing, ...refreshing] };
}
