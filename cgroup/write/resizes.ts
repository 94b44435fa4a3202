// Keeps the agent's writes correct while pods are created and resized. The kubelet may change the cgroups before or after the pod
// list shows the change.

import type { DesiredValue } from '../memory-qos/model.ts';
import { entryKey, isWrite, type PlanEntry } from '../plan/diff.ts';
import { type FileTree, textOf } from '../tree/file-tree.ts';
import { targetKey } from '../tree/limit-port.ts';
import { formatLimit, isThrottle, limitText } from '../tree/memory-files.ts';
import type { Journal } from './journal.ts';
import type { JournalRecord } from './journal-record.ts';
import { isAbove, isOutgrown } from './originals.ts';
import type { LocatedEntry } from './reconcile.ts';

/** The limit that a cgroup's values were planned for, and whether the kubelet is about to raise it. */
export interface PlannedSize {
  readonly limitBytes: bigint;
  readonly isRaisePending: boolean;
}

/** The sizes of the pods in a plan. */
export interface PodSizes {
  /** Undefined for a cgroup without a limit. */
  readonly sizeOf?: (cgroup: string) => PlannedSize | undefined;
  /** The values that a running kubelet sets for these sizes, by `targetKey`. */
  readonly ofKubelet?: ReadonlyMap<string, string>;
  /** The cgroups of pods whose resize that kubelet has granted, but may not have carried out. */
  readonly resizing?: ReadonlySet<string | null>;
}

type Files = Pick<FileTree, 'readFile'>;

/** Whether a memory.high must not be written yet, because it was planned for an older, smaller size. */
export function isOutdatedThrottle(
  entry: PlanEntry,
  sizes: PodSizes,
  journal: Journal | undefined,
  tree: Files,
): boolean {
  if (!isDueThrottle(entry)) return false;
  const { cgroup, current, desired } = entry;
  const key = entryKey(entry);
  const record = journal?.records.get(key);
  const isRaised = current !== 'max' && isAbove(current, desired) && current !== record?.written;
  // Wait if the file was raised above the kubelet's value for the listed size. That is the only evidence of a larger request.
  if (isRaised && sizes.ofKubelet?.get(key) === desired) return true;
  const size = sizes.sizeOf?.(cgroup);
  if (size === undefined) return false;
  const max = memoryMaxOf(cgroup, tree);
  // Consider memory.max only if there is evidence of a resize, since otherwise a value slightly above the limit may be permanent.
  return isGrowing(size, isRaised || isOutgrown(record ?? {}, max) ? max : undefined);
}

/** Keeps a memory.high whose planned value is outdated. */
export function postponeOutdatedThrottle(
  entry: PlanEntry,
  sizes: PodSizes,
  journal: Journal | undefined,
  tree: Files,
): PlanEntry {
  return isWrite(entry) && isOutdatedThrottle(entry, sizes, journal, tree)
    ? { ...entry, action: 'keep', reason: `${entry.reason}; not written while the pod is being resized` }
    : entry;
}

function isGrowing({ isRaisePending, limitBytes }: PlannedSize, newMax: string | undefined): boolean {
  return isRaisePending || (newMax !== 'max' && isAbove(newMax, `${limitBytes}`));
}

function isDueThrottle(entry: PlanEntry): entry is LocatedEntry {
  const { cgroup, file, current, desired } = entry;
  return cgroup !== null && isThrottle(file, desired) && desired !== current;
}

/** A cgroup's memory.max without the newline; undefined if it cannot be read. */
export function memoryMaxOf(cgroup: string, tree: Files): string | undefined {
  return limitText(textOf(tree, `${cgroup}/memory.max`)) ?? undefined;
}

/** Whether a changed file is the work of a kubelet that has created or resized the pod, and so is not drift. */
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

/**
 * The writes that repeat the value of each file whose journal record has the kubelet's value for an older size, since only a write
 * updates a record.
 */
export function refreshRecords(
  desired: readonly DesiredValue[],
  { ofKubelet }: PodSizes,
  journal: Journal,
): readonly PlanEntry[] {
  const stale = new Set<string>();
  for (const [key, value] of ofKubelet ?? []) {
    const record = journal.records.get(key);
    if (record !== undefined && record.restoreTo === undefined && record.ofKubelet !== value) stale.add(key);
  }
  if (stale.size === 0) return [];
  return desired
    .filter(({ cgroup, file }) => cgroup !== null && stale.has(targetKey({ cgroup, file })))
    .map((value): PlanEntry => {
      const text = formatLimit(value.desired);
      return { ...value, current: text, desired: text, action: 'write' };
    });
}
