import { greatest, least } from '#config/numbers/bytes.ts';
import type { MemoryStat } from '../tree/memory-stat.ts';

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
