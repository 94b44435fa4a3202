// Measures the node's unprotected memory, which is free memory plus unprotected page cache. Decides how much of it to keep free,
// and which top-level cgroup to reclaim from next.

import type { KeepFreeLimit } from '#agent/model/tick.ts';
import { greatest, least, MIB, sumOf } from '#config/numbers/bytes.ts';

/** Memory that is kept free cannot be used as cache, so keep at most a quarter of the unprotected memory free. */
export const MAX_FREE_DIVISOR = 4n;
export const MIN_REQUEST_BYTES = MIB;
/** A write to memory.reclaim cannot be interrupted, so each request is kept small. */
export const MAX_REQUEST_BYTES = 16n * MIB;
/** A measurement stays valid for a second, or until a quarter of the unprotected cache has been replaced. */
const MEASUREMENT = { ttlMs: 1000, divisor: 4n, noiseBytes: 4n * MIB } as const;

/** The node's memory at one moment. */
export interface FreeMemory {
  /** Free memory above the watermarks at which kswapd runs; negative below them. */
  readonly freeBytes: bigint;
  /** The node's page cache, without dirty pages and those under writeback. */
  readonly cleanCacheBytes: bigint;
  readonly hasSwap: boolean;
}

/** The clean page cache in a top-level cgroup, including that of its removed descendants. */
export interface CgroupCache {
  readonly cgroup: string;
  readonly cleanCacheBytes: bigint;
  /** The part of that cache beyond the effective protection. */
  readonly unprotectedBytes: bigint;
  /** Unprotected cache that cannot be reclaimed until it has been written back. */
  readonly unprotectedDirtyBytes: bigint;
}

/**
 * A measurement of the unprotected memory. Reading the cgroups costs more than a reclaim request, so several requests share one
 * measurement.
 */
export interface UnprotectedMemory {
  readonly atMs: number;
  readonly freeBytes: bigint;
  /** Free memory plus unprotected cache. Dirty pages are included, because a pod that writes files can fill most of it with them. */
  readonly totalBytes: bigint;
  /** The clean unprotected cache of all cgroups that the agent can reclaim from. */
  readonly unprotectedBytes: bigint;
  /** Cache that the agent cannot reclaim: the root cgroup's own, and the host's if the node is itself a container. */
  readonly unreachableBytes: bigint;
  readonly shares: readonly Share[];
}

interface Share {
  readonly cgroup: string;
  readonly unprotectedBytes: bigint;
  /** The bytes requested from this cgroup since the measurement. */
  readonly askedBytes: bigint;
  /**
   * The cgroup's fair share of all requests so far, minus what was requested from it. The cgroup with the largest deficit is next.
   */
  readonly deficitBytes: bigint;
}

export function measureUnprotectedMemory(
  { freeBytes, cleanCacheBytes }: FreeMemory,
  cgroups: readonly CgroupCache[],
  atMs: number,
  before: UnprotectedMemory | undefined,
): UnprotectedMemory {
  const unprotectedBytes = sumOf(cgroups, (one) => one.unprotectedBytes);
  return {
    atMs,
    freeBytes,
    totalBytes: freeBytes + unprotectedBytes + sumOf(cgroups, (one) => one.unprotectedDirtyBytes),
    unprotectedBytes,
    unreachableBytes: greatest(cleanCacheBytes - sumOf(cgroups, (one) => one.cleanCacheBytes), 0n),
    shares: cgroups.map(({ cgroup, unprotectedBytes: ownBytes }) => ({
      cgroup,
      unprotectedBytes: ownBytes,
      askedBytes: 0n,
      deficitBytes: before?.shares.find((share) => share.cgroup === cgroup)?.deficitBytes ?? 0n,
    })),
  };
}

export function isMeasurementCurrent(
  unprotected: UnprotectedMemory,
  freeBytes: bigint,
  atMs: number,
): boolean {
  const { ttlMs, divisor, noiseBytes } = MEASUREMENT;
  const changedBytes =
    sumOf(unprotected.shares, (one) => one.askedBytes) + greatest(unprotected.freeBytes - freeBytes, 0n);
  return (
    atMs - unprotected.atMs < ttlMs &&
    changedBytes < greatest(unprotected.unprotectedBytes / divisor, noiseBytes)
  );
}

/** How much memory to keep free, and the reason if that is less than the setting. */
export interface KeepFreeGoal {
  readonly bytes: bigint;
  readonly limitedBy?: KeepFreeLimit;
}

export function keepFreeGoal(unprotected: UnprotectedMemory, keepFreeBytes: bigint): KeepFreeGoal {
  const { totalBytes, unprotectedBytes, unreachableBytes } = unprotected;
  // Keep nothing free if at least as much cache is unreachable as is reclaimable: it would just grow into the freed memory.
  if (unprotectedBytes <= unreachableBytes)
    return { bytes: 0n, limitedBy: unreachableBytes > keepFreeBytes ? 'unreachable-cache' : 'little-cache' };
  const mostBytes = greatest(totalBytes / MAX_FREE_DIVISOR, 0n);
  return mostBytes < keepFreeBytes
    ? { bytes: mostBytes, limitedBy: 'little-cache' }
    : { bytes: keepFreeBytes };
}

/**
 * Picks the top-level cgroup to reclaim up to `wantedBytes` from; undefined if none qualifies. Over several turns, each cgroup is
 * reclaimed from in proportion to its unprotected cache.
 */
export function nextTopLevelTarget(
  unprotected: UnprotectedMemory,
  wantedBytes: bigint,
  mayAsk: (cgroup: string) => boolean,
): { readonly unprotected: UnprotectedMemory; readonly cgroup: string; readonly bytes: bigint } | undefined {
  const leftIn = (share: Share): bigint => share.unprotectedBytes - share.askedBytes;
  const askable = unprotected.shares.filter(
    (share) => leftIn(share) >= MIN_REQUEST_BYTES && mayAsk(share.cgroup),
  );
  if (askable.length === 0) return undefined;
  const totalBytes = sumOf(askable, (share) => share.unprotectedBytes);
  const deficitOf = (share: Share, bytes: bigint): bigint =>
    share.deficitBytes + (bytes * share.unprotectedBytes) / totalBytes;
  const chosen = askable.reduce((a, b) => (deficitOf(b, wantedBytes) > deficitOf(a, wantedBytes) ? b : a));
  const bytes = least(wantedBytes, leftIn(chosen));
  const shares = unprotected.shares.map((share): Share => {
    if (!askable.includes(share)) return share;
    const ownBytes = share === chosen ? bytes : 0n;
    return {
      ...share,
      askedBytes: share.askedBytes + ownBytes,
      deficitBytes: deficitOf(share, bytes) - ownBytes,
    };
  });
  return { unprotected: { ...unprotected, shares }, cgroup: chosen.cgroup, bytes };
}

/** Deducts a request to a workload from its top-level cgroup's remaining cache. The request does not count as that cgroup's turn. */
export function withWorkloadAsked(
  unprotected: UnprotectedMemory,
  workload: string,
  bytes: bigint,
): UnprotectedMemory {
  const shares = unprotected.shares.map((share) =>
    `${workload}/`.startsWith(`${share.cgroup}/`)
      ? { ...share, askedBytes: share.askedBytes + bytes }
      : share,
  );
  return { ...unprotected, shares };
}
