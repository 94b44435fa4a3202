// Selects the urgent writes that lower a memory.min which pins more page cache than the node can spare.
import type { PlanEntry } from '../../plan/diff.ts';
import type { FileTree } from '../../tree/file-tree.ts';
import { targetKey } from '../../tree/limit-port.ts';
import { compareLimits, parseLimit } from '../../tree/memory-files.ts';
import type { Journal } from '../../write/journal.ts';
import type { LocatedEntry } from '../../write/reconcile.ts';

/**
 * The lowerings that are too urgent to wait for the journal. They need not wait, since the journal already has the original values
 * of their files. Parents come first, since one write to kubepods makes the page cache of all pods reclaimable for the rest of the
 * node.
 */
export function urgentLoweringsIn(
  differing: readonly PlanEntry[],
  journal: Journal,
  tree: Pick<FileTree, 'inodeOf'>,
): readonly LocatedEntry[] {
  return parentsFirst(
    differing.filter((entry): entry is LocatedEntry => {
      const { cgroup, file, pinning, current, desired } = entry;
      if (pinning === undefined || cgroup === null) return false;
      const [from, to] = [parseLimit(current ?? ''), parseLimit(desired)];
      const inode = journal.records.get(targetKey({ cgroup, file }))?.inode;
      const isLowering = from !== undefined && to !== undefined && compareLimits(to, from) < 0;
      return isLowering && inode !== undefined && inode === tree.inodeOf(cgroup);
    }),
  );
}

/** Sorts by depth. Within a level, the shortest path comes first, because that is the Burstable tier, which covers the most pods. */
function parentsFirst<T extends { readonly cgroup: string }>(items: readonly T[]): readonly T[] {
  const depth = ({ cgroup }: T): number => cgroup.split('/').length;
  return items.toSorted((a, b) => depth(a) - depth(b) || a.cgroup.length - b.cgroup.length);
}
