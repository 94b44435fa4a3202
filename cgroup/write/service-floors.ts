// The services' cgroups belong to the node's administrator, so nodeqos never goes below a memory.low that someone else has set there.
// That value is the cgroup's floor. The planner adds it to the parent's memory.low. The cgroup's own value is raised to it only just
// before a write, since the administrator may have set it after the plan was made.

import { least } from '#config/numbers/bytes.ts';
import type { FloorUsage } from '../memory-qos/services.ts';
import { type PlanEntry } from '../plan/diff.ts';
import type { FileTree } from '../tree/file-tree.ts';
import { targetKey } from '../tree/limit-port.ts';
import { compareLimits, formatLimit, type Limit, parseLimit } from '../tree/memory-files.ts';
import { type Journal } from './journal.ts';
import { isOwnValue } from './journal-record.ts';

/** Tells nodeqos' own values from those of another writer. */
export interface OwnValues {
  readonly journal: Journal | undefined;
  readonly tree: Pick<FileTree, 'inodeOf'>;
}

/** The last memory.low that another writer has left in this cgroup. Without a journal, every value is another writer's. */
function floorOf(cgroup: string, current: string, own: OwnValues | undefined): Limit | undefined {
  const record = own?.journal?.records.get(targetKey({ cgroup, file: 'memory.low' }));
  const isOwn =
    record !== undefined && record.inode === own?.tree.inodeOf(cgroup) && isOwnValue(record, current);
  return parseLimit(isOwn ? record.before : current);
}

/**
 * Returns a function that says how much of its parent's protection a cgroup's floor takes. The parent has to cover that, because
 * the kernel scales down the protection of all children if their protected usage exceeds the parent's value. A running agent needs
 * no journal here: it knows the value that it planned last.
 */
export function floorUsage(own?: OwnValues): FloorUsage {
  return ({ cgroup, low, currentBytes }, planned) => {
    const floor = floorOf(cgroup, low, own);
    if (floor === undefined || floor === planned) return 0n;
    return floor === 'max' ? currentBytes : least(floor, currentBytes);
  };
}

/** The entry, raised to its cgroup's floor if that is higher. */
export function withServiceFloor(entry: PlanEntry, own: OwnValues): PlanEntry {
  const { isService, action, cgroup, current } = entry;
  if (isService !== true || action !== 'write' || cgroup === null || current === null) return entry;
  const [floor, planned] = [floorOf(cgroup, current, own), parseLimit(entry.desired)];
  if (floor === undefined || planned === undefined || compareLimits(floor, planned) <= 0) return entry;
  const desired = formatLimit(floor);
  const reason = `${entry.reason}; another writer's higher value stays`;
  return { ...entry, desired, reason, action: desired === current ? 'keep' : 'write' };
}
