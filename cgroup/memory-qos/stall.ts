import { greatest, least } from '#config/numbers/bytes.ts';
import { flatKeyedValue } from '../tree/parse.ts';

/**
 * If less than a twentieth of memory.high is left for unmapped page cache and reclaimable slab, reclaim starts to take the
 * program's own code.
 */
const SLACK_DIVISOR = 20n;

/**
 * What a cgroup cannot give up without harm: memory.current less unmapped page cache and reclaimable slab. undefined if
 * that is unknown.
 */
export function neededBytes(currentBytes: bigint | undefined, memoryStat: string): bigint | undefined {
  const bytes = (key: string): bigint | undefined => flatKeyedValue(memoryStat, key);
  const [active, inactive] = [bytes('active_file'), bytes('inactive_file')];
  if (currentBytes === undefined || active === undefined || inactive === undefined) return undefined;
  // file_mapped includes mapped shared memory, such as a database's buffers, which is not on the file lists.
  const mapped = greatest(0n, (bytes('file_mapped') ?? 0n) - (bytes('shmem') ?? 0n));
  const spare = greatest(0n, active + inactive - mapped) + (bytes('slab_reclaimable') ?? 0n);
  return greatest(0n, currentBytes - spare);
}

/**
 * The least that a cgroup needs, which is below `neededBytes` if mapped files are inactive: the kernel does not say whether the
 * program still uses those.
 */
export function leastNeededBytes(currentBytes: bigint, memoryStat: string): bigint {
  const bytes = (key: string): bigint => flatKeyedValue(memoryStat, key) ?? 0n;
  const withoutInactive = greatest(0n, currentBytes - bytes('inactive_file') - bytes('slab_reclaimable'));
  return least(withoutInactive, neededBytes(currentBytes, memoryStat) ?? currentBytes);
}

/** Whether a cgroup that needs this much would sleep or thrash under this memory.high, rather than lose idle page cache. */
export function wouldStall(needed: bigint, highBytes: bigint): boolean {
  return needed > highBytes - highBytes / SLACK_DIVISOR;
}
