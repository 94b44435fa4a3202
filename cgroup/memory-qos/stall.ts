import { greatest, least } from '#config/numbers/bytes.ts';
import { type FileTree, textOf } from '../tree/file-tree.ts';
import { compareLimits, type Limit, parseLimit } from '../tree/memory-files.ts';
import type { MemoryStat } from '../tree/memory-stat.ts';
import { parseCounter } from '../tree/parse.ts';
import { CRUN_SUBGROUP } from '../tree/runtimes.ts';

/**
 * If less than a twentieth of memory.high is left for unmapped page cache and reclaimable slab, reclaim starts to take the
 * program's own code.
 */
const SLACK_DIVISOR = 20n;

/**
 * The memory that a cgroup cannot give up without harm: memory.current minus unmapped page cache and reclaimable slab. Undefined if
 * that is unknown.
 */
export function neededBytes(currentBytes: bigint | undefined, stat: MemoryStat): bigint | undefined {
  const [active, inactive] = [stat.bytes('active_file'), stat.bytes('inactive_file')];
  if (currentBytes === undefined || active === undefined || inactive === undefined) return undefined;
  // file_mapped includes mapped shared memory, such as a database's buffers, which is not on the file lists.
  const mapped = greatest(0n, (stat.bytes('file_mapped') ?? 0n) - (stat.bytes('shmem') ?? 0n));
  const spare = greatest(0n, active + inactive - mapped) + (stat.bytes('slab_reclaimable') ?? 0n);
  return greatest(0n, currentBytes - spare);
}

/**
 * A lower bound of the memory that a cgroup needs. It is below `neededBytes` if mapped files are inactive, since the kernel does
 * not say whether the program still uses those.
 */
export function leastNeededBytes(currentBytes: bigint, stat: MemoryStat): bigint {
  const withoutInactive = greatest(0n, currentBytes - stat.sumBytes('inactive_file', 'slab_reclaimable'));
  return least(withoutInactive, neededBytes(currentBytes, stat) ?? currentBytes);
}

/** Whether a cgroup that needs this much would sleep or thrash under this memory.high, rather than lose idle page cache. */
export function wouldStall(needed: bigint, highBytes: bigint): boolean {
  return needed > highBytes - highBytes / SLACK_DIVISOR;
}

/** What decides whether a cgroup can work under a memory.high. */
export interface ThrottleFacts {
  readonly high: Limit;
  /** The lower of its own memory.max and its parent's. */
  readonly max: Limit;
  readonly currentBytes: bigint;
  readonly workingSetBytes: bigint;
  readonly neededBytes: bigint;
}

/** Undefined if one of them is unknown. `stat` is the cgroup's memory.stat. */
export function readThrottleFacts(
  tree: FileTree,
  cgroup: string,
  stat: MemoryStat,
): ThrottleFacts | undefined {
  const limitOf = (path: string, file: string): Limit | undefined =>
    parseLimit(textOf(tree, `${path}/${file}`));
  const [high, ownMax] = [limitOf(cgroup, 'memory.high'), limitOf(cgroup, 'memory.max')];
  const currentBytes = parseCounter(textOf(tree, `${cgroup}/memory.current`));
  if (high === undefined || ownMax === undefined || currentBytes === undefined) return undefined;
  const [workingSetBytes, needed] = [stat.workingSetBytes(currentBytes), neededBytes(currentBytes, stat)];
  if (workingSetBytes === undefined || needed === undefined) return undefined;
  const max = limitingParents(cgroup)
    .map((parent) => limitOf(parent, 'memory.max') ?? 'max')
    .reduce((lowest, limit) => (compareLimits(limit, lowest) < 0 ? limit : lowest), ownMax);
  return { high, max, currentBytes, workingSetBytes, neededBytes: needed };
}

/** The parent of a cgroup. For crun's sub-cgroup, the pod's limit is one level further up. */
function limitingParents(cgroup: string): readonly string[] {
  const names = cgroup.split('/');
  const levels = names.at(-1) === CRUN_SUBGROUP ? [1, 2] : [1];
  return levels.map((up) => names.slice(0, -up).join('/'));
}

/** Whether a relieved cgroup could return to this memory.high. Its recently used page cache has to fit too. */
export function fitsUnder(facts: ThrottleFacts, highBytes: bigint): boolean {
  return !wouldStall(greatest(facts.workingSetBytes, facts.neededBytes), highBytes);
}

/**
 * The value that the agent writes in place of a planned memory.high, which is the cgroup's limit; undefined if it writes the planned
 * one. `raisedFromBytes` is the earlier planned value of a cgroup that is relieved now. Such a cgroup stays relieved, unless the plan
 * has risen to a value that it fits under.
 */
export function highInPlaceOfPlanned(
  facts: ThrottleFacts,
  plannedBytes: bigint,
  raisedFromBytes: bigint | undefined,
): Limit | undefined {
  const staysRelieved =
    raisedFromBytes !== undefined &&
    compareLimits(plannedBytes, facts.high) < 0 &&
    !(plannedBytes > raisedFromBytes && fitsUnder(facts, plannedBytes));
  const isHarmful = staysRelieved || wouldStall(facts.neededBytes, plannedBytes);
  return isHarmful && compareLimits(plannedBytes, facts.max) < 0 ? facts.max : undefined;
}
