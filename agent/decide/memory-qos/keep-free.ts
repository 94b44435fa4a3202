// Keeping memory free. The multi-generational LRU ignores memory.low when the whole node is short (lru-leak.ts), but honours it
// when a cgroup is asked to reclaim. So the agent reclaims unprotected page cache before kswapd has a reason to run.

import { greatest, least, MIB, sumOf } from '#config/numbers/bytes.ts';

/** A write to memory.reclaim cannot be interrupted, so each asks for little. */
const MAX_REQUEST_BYTES = 16n * MIB;
const MIN_REQUEST_BYTES = MIB;
/** Free memory and unprotected page cache share one room. What is kept free is lost to the cache, so it gets a quarter at most. */
const ROOM_DIVISOR = 4n;
/** The next look comes before a flood of 1 GiB/s could have used up what is free. */
const FLOOD_BYTES_PER_MS = 2 ** 30 / 1000;
export const MIN_LOOK_INTERVAL_MS = 50;

/** The node's memory at one moment. */
export interface FreeMemory {
  /** Free memory above the watermarks at which kswapd runs; negative below them. */
  readonly freeBytes: bigint;
  /** The node's page cache, without dirty pages and those under writeback. */
  readonly cleanCacheBytes: bigint;
}

/** The clean page cache in a top-level cgroup, including that of its removed descendants. */
export interface CgroupCache {
  readonly cgroup: string;
  readonly cleanCacheBytes: bigint;
  /** The part of that cache beyond the effective protection. */
  readonly unprotectedBytes: bigint;
  /** Unprotected cache that cannot be asked for until it has been written back. */
  readonly unprotectedDirtyBytes: bigint;
}

/** One write to a cgroup's memory.reclaim. */
export interface ReclaimRequest {
  readonly cgroup: string;
  readonly bytes: bigint;
}

export interface Reclaim {
  /** How much memory is kept free. */
  readonly goalBytes: bigint;
  readonly requests: readonly ReclaimRequest[];
}

/**
 * The requests that bring free memory up to `keepFreeBytes`, or as near as the unprotected page cache allows. The `paused`
 * cgroups cannot be asked for now.
 */
export function reclaimToKeepFree(
  keepFreeBytes: bigint,
  { freeBytes, cleanCacheBytes }: FreeMemory,
  cgroups: readonly CgroupCache[],
  paused: ReadonlySet<string> = new Set(),
): Reclaim {
  const askable = cgroups.filter(({ cgroup }) => !paused.has(cgroup));
  const unprotectedBytes = sumOf(askable, (one) => one.unprotectedBytes);
  // This includes the root cgroup's own cache, and that of the host around a node that is a container. It would grow into
  // whatever the others give up.
  const unreachableBytes =
    cleanCacheBytes - unprotectedBytes - sumOf(cgroups, (one) => one.cleanCacheBytes - one.unprotectedBytes);
  if (unprotectedBytes <= greatest(unreachableBytes, 0n)) return { goalBytes: 0n, requests: [] };
  // A pod that writes fills most of the room with dirty pages. Without them, next to nothing would be kept free beside it.
  const roomBytes = freeBytes + unprotectedBytes + sumOf(askable, (one) => one.unprotectedDirtyBytes);
  const goalBytes = greatest(least(keepFreeBytes, roomBytes / ROOM_DIVISOR), 0n);
  const lackBytes = least(goalBytes - freeBytes, unprotectedBytes);
  const requests = askable.flatMap(({ cgroup, unprotectedBytes: ownBytes }) =>
    requestsOf(cgroup, (lackBytes * ownBytes) / unprotectedBytes),
  );
  return { goalBytes, requests };
}

function requestsOf(cgroup: string, totalBytes: bigint): readonly ReclaimRequest[] {
  const requests: ReclaimRequest[] = [];
  for (let leftBytes = totalBytes; leftBytes >= MIN_REQUEST_BYTES; leftBytes -= MAX_REQUEST_BYTES)
    requests.push({ cgroup, bytes: least(leftBytes, MAX_REQUEST_BYTES) });
  return requests;
}

/** Whether so much is missing that a request could be due. Otherwise the cgroups need not be read. */
export function isLacking(goalBytes: bigint, freeBytes: bigint): boolean {
  return goalBytes - freeBytes >= MIN_REQUEST_BYTES;
}

/** The time from one look at free memory to the next. */
export function lookIntervalMs(freeBytes: bigint): number {
  return Math.max(MIN_LOOK_INTERVAL_MS, Math.floor(Number(freeBytes) / FLOOD_BYTES_PER_MS));
}
