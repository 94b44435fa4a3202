// The services' cgroups belong to the node's administrator, so nodeqos never goes below a memory.low that someone else has set there.
import { type Differences, entryKey, type PlanEntry } from '../plan/diff.ts';
import type { FileTree } from '../tree/file-tree.ts';
import { compareLimits, formatLimit, parseLimit } from '../tree/memory-files.ts';
import { isOwnValue, type Journal } from './journal.ts';

type Inodes = Pick<FileTree, 'inodeOf'>;

/** The entry, raised to the other writer's value if that is higher. Without a journal, every value is another writer's. */
export function withServiceFloor(entry: PlanEntry, journal: Journal | undefined, tree: Inodes): PlanEntry {
  const { isService, action, current } = entry;
  if (isService !== true || action !== 'write' || current === null) return entry;
  const record = journal?.records.get(entryKey(entry));
  const isOwn =
    record !== undefined && record.inode === tree.inodeOf(record.cgroup) && isOwnValue(record, current);
  const [floor, planned] = [parseLimit(isOwn ? record.before : current), parseLimit(entry.desired)];
  if (floor === undefined || planned === undefined || compareLimits(floor, planned) <= 0) return entry;
  const desired = formatLimit(floor);
  const reason = `${entry.reason}; another writer's higher value stays`;
  return { ...entry, desired, reason, action: desired === current ? 'keep' : 'write' };
}

/** The same for the agent's pending writes. */
export function withServiceFloors(
  found: Differences,
  journal: Journal | undefined,
  tree: Inodes,
): Differences {
  const entries = found.differing.map((entry) => withServiceFloor(entry, journal, tree));
  if (entries.every((entry, index) => entry === found.differing[index])) return found;
  const differing = entries.filter(({ action }) => action === 'write');
  const { summary } = found;
  const kept = entries.length - differing.length;
  return {
    ...found,
    differing,
    summary: { ...summary, write: summary.write - kept, keep: summary.keep + kept },
  };
}
