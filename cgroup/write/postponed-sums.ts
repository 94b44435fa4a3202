import type { DesiredValue } from '../memory-qos/model.ts';
import type { FileTree } from '../tree/file-tree.ts';
import { targetKey } from '../tree/limit-port.ts';
import { compareLimits, parseLimit } from '../tree/memory-files.ts';
import type { Journal } from './journal.ts';

/**
 * Keeps the values in `notLowered` at least as high as they were last written. They are the protection of kubepods and the Burstable
 * cgroup while the pod list is incomplete, since the sum over the listed pods is then too low.
 */
export function keepIncompleteSums(
  values: readonly DesiredValue[],
  notLowered: ReadonlySet<string> | undefined,
  journal: Journal | undefined,
  tree: Pick<FileTree, 'inodeOf'>,
): readonly DesiredValue[] {
  if (journal === undefined || notLowered === undefined || notLowered.size === 0) return values;
  return values.map((value) => {
    const { cgroup, file, pod, pinning } = value;
    // A memory.min that pins more page cache than the node can spare (`pinning`) is still lowered.
    const key = cgroup === null || pod !== null || pinning !== undefined ? '' : targetKey({ cgroup, file });
    // Take the last value from the journal, because the kubelet may have reset the cgroup file to 0.
    const record = notLowered.has(key) ? journal.records.get(key) : undefined;
    if (record === undefined || tree.inodeOf(record.cgroup) !== record.inode) return value;
    const written = parseLimit(record.written);
    return written === undefined || compareLimits(written, value.desired) <= 0
      ? value
      : { ...value, desired: written, reason: "not lowered while some pods' requests are missing" };
  });
}
