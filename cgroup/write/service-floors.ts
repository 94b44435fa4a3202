// The services' cgroups belong to the node's administrator, so nodeqos never goes below a memory.low that someone else has set there.

import { type Differences, type PlanEntry } from '../plan/diff.ts';
import type { FileTree } from '../tree/file-tree.ts';
import { targetKey } from '../tree/limit-port.ts';
import { compareLimits, formatLimit, type Limit, parseLimit } from '../tree/memory-files.ts';
import { type Journal } from './journal.ts';
import { isOwnValue } from './journal-record.ts';

type Inodes = Pick<FileTree, 'inodeOf'>;

/** The last memory.low that another writer has left in this cgroup. Without a journal, every value is another writer's. */
export function serviceFloor(
  cgroup: string,
  current: string,
  journal: Journal | undefined,
  tree: Inodes,
): Limit | undefined {
  const record = journal?.records.get(targetKey({ cgroup, file: 'memory.low' }));
  const isOwn = record !== undefined && record.inode === tree.inodeOf(cgroup) && isOwnValue(record, current);
  return parseLimit(isOwn ? record.before : current);
}

/** The entry, raised to the other writer's value if that is higher. */
export function withServiceFloor(entry: PlanEntry, journal: Journal | undefined, tree: Inodes): PlanEntry {
  const { isService, action, cgroup, current } = entry;
  if (isService !== true || action !== 'write' || cgroup === null || current === null) return entry;
  const [floor, planned] = [serviceFloor(cgroup, current, journal, tree), parseLimit(entry.desired)];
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
