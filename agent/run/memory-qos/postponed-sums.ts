import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import { compareLimits, parseLimit } from '#cgroup/tree/memory-files.ts';
import type { Journal } from '#cgroup/write/journal.ts';

type Values = readonly DesiredValue[];

/**
 * Keeps memory.min and memory.low of kubepods and the Burstable cgroup from being lowered while the pod list is incomplete, since
 * the sum over the listed pods is then too low. The value to keep comes from the journal of nodeqos' writes, because the kubelet
 * may have reset the cgroup file to 0.
 */
export class PostponedSums {
  #last: { readonly values: Values; readonly journal: Journal; readonly postponed: Values } | undefined;

  /**
   * Raises each value in `notLowered` to at least the one last written, except a memory.min that was reduced because it pins too
   * much page cache. Returns the same array for as long as nothing changes.
   */
  applyTo(
    { values, notLowered }: { readonly values: Values; readonly notLowered?: ReadonlySet<string> },
    journal: Journal | undefined,
    tree: Pick<FileTree, 'inodeOf'>,
  ): Values {
    if (journal === undefined || notLowered === undefined || notLowered.size === 0) return values;
    if (this.#last?.values === values && this.#last.journal === journal) return this.#last.postponed;
    const postponed = values.map((value) => {
      const { cgroup, file, pod, loan } = value;
      const key = cgroup === null || pod !== null || loan !== undefined ? '' : targetKey({ cgroup, file });
      const record = notLowered.has(key) ? journal.records.get(key) : undefined;
      if (record === undefined || tree.inodeOf(record.cgroup) !== record.inode) return value;
      const written = parseLimit(record.written);
      return written === undefined || compareLimits(written, value.desired) <= 0
        ? value
        : { ...value, desired: written, reason: 'not lowered while the pod list is incomplete' };
    });
    this.#last = { values, journal, postponed };
    return postponed;
  }
}
