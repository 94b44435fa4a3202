// The protection of kubepods and the Burstable tier is a sum over all pods. While a pod or its request is unknown, that sum is too
// low, and lowering the file to it would take protection from a running pod.

import type { Scheme } from '#config/scheme.ts';
import type { DesiredValue } from '../memory-qos/model.ts';
import { entryKey, isWrite, type PlanEntry } from '../plan/diff.ts';
import type { FileTree } from '../tree/file-tree.ts';
import type { CgroupLayout } from '../tree/layout.ts';
import { targetKey } from '../tree/limit-port.ts';
import { compareLimits, parseLimit } from '../tree/memory-files.ts';
import type { Journal } from './journal.ts';

/** The files that must not be lowered for now. */
export interface NotLowered {
  /** By `targetKey`. */
  readonly files: ReadonlySet<string>;
  /** Completes "not lowered while". */
  readonly why: string;
}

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

/** The files of kubepods and the Burstable tier that hold a sum of requests under this scheme. Under Soft, memory.min does not. */
export function summedFiles({ min, low }: Scheme): readonly string[] {
  return min === 'none' && low !== 'none' ? ['memory.low'] : ['memory.min', 'memory.low'];
}

/** The `targetKey`s of the `summedFiles`. */
export function sumKeys(
  scheme: Scheme,
  layout: Pick<CgroupLayout, 'kubepods' | 'burstable'>,
): ReadonlySet<string> {
  const files = summedFiles(scheme);
  return new Set([...tierSumKeys(layout)].filter((key) => files.some((file) => key.endsWith(file))));
}

/**
 * Raises each sum in `notLowered` to the value that was last written. That value is taken from the journal, because the kubelet may
 * have reset the file to 0.
 */
export function keepIncompleteSums(
  values: readonly DesiredValue[],
  notLowered: NotLowered | undefined,
  journal: Journal | undefined,
  tree: Pick<FileTree, 'inodeOf'>,
): readonly DesiredValue[] {
  if (journal === undefined || notLowered === undefined) return values;
  return values.map((value) => {
    const { cgroup, file, pod, pinning } = value;
    // A memory.min that pins more page cache than the node can spare (`pinning`) is still lowered.
    const key = cgroup === null || pod !== null || pinning !== undefined ? '' : targetKey({ cgroup, file });
    const record = notLowered.files.has(key) ? journal.records.get(key) : undefined;
    if (record === undefined || tree.inodeOf(record.cgroup) !== record.inode) return value;
    const written = parseLimit(record.written);
    return written === undefined || compareLimits(written, value.desired) <= 0
      ? value
      : { ...value, desired: written, reason: `not lowered while ${notLowered.why}` };
  });
}

/**
 * Keeps a file in `notLowered` whose write would lower it. Any write might lower an unreadable value, so that is kept too. A
 * memory.min that pins too much page cache is always lowered.
 */
export function postponeLowering(entry: PlanEntry, notLowered: NotLowered | undefined): PlanEntry {
  if (notLowered === undefined || !isWrite(entry) || entry.pinning !== undefined) return entry;
  return notLowered.files.has(entryKey(entry)) && mayLower(entry)
    ? { ...entry, action: 'keep', reason: `${entry.reason}; not lowered while ${notLowered.why}` }
    : entry;
}

function mayLower(entry: PlanEntry): boolean {
  const current = entry.current === null ? undefined : parseLimit(entry.current);
  const desired = parseLimit(entry.desired);
  return current === undefined || desired === undefined || compareLimits(current, desired) > 0;
}
