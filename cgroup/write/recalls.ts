// Taking back a memory.min that the node cannot spare.
import type { PlanEntry } from '../plan/diff.ts';
import type { FileTree } from '../tree/file-tree.ts';
import { targetKey } from '../tree/limit-port.ts';
import { compareLimits, parseLimit } from '../tree/memory-files.ts';
import type { Journal } from './journal.ts';
import type { LocatedEntry } from './reconcile.ts';

/**
 * The lowerings that cannot wait for the journal, and need not: it has the first value of their files. Parents come first, since
 * the one write to kubepods frees the page cache of all pods for the rest of the node.
 */
export function recallsIn(
  differing: readonly PlanEntry[],
  journal: Journal,
  tree: Pick<FileTree, 'inodeOf'>,
): readonly LocatedEntry[] {
  return parentsFirst(
    differing.filter((entry): entry is LocatedEntry => {
      const { cgroup, file, loan, current, desired } = entry;
      if (loan === undefined || cgroup === null) return false;
      const [from, to] = [parseLimit(current ?? ''), parseLimit(desired)];
      const inode = journal.records.get(targetKey({ cgroup, file }))?.inode;
      const isLowering = from !== undefined && to !== undefined && compareLimits(to, from) < 0;
      return isLowering && inode !== undefined && inode === tree.inodeOf(cgroup);
    }),
  );
}

/** Within a level, a cgroup that has no pod of its own, the Burstable tier, stands for the most. */
function parentsFirst<T extends { readonly cgroup: string }>(items: readonly T[]): readonly T[] {
  const depth = ({ cgroup }: T): number => cgroup.split('/').length;
  return items.toSorted((a, b) => depth(a) - depth(b) || a.cgroup.length - b.cgroup.length);
}
