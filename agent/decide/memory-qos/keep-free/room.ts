// The room that free memory and unprotected page cache share: how much of it is kept free, and whose turn it is among the top-level cgroups.

import type { KeepFreeLimit } from '#agent/model/tick.ts';
import { greatest, least, MIB, sumOf } from '#config/numbers/bytes.ts';

/** What is kept free is lost to the cache, so it gets a quarter of the room at most. */
export const ROOM_DIVISOR = 4n;
export const MIN_REQUEST_BYTES = MIB;
/** A measurement stands for a second, unless a quarter of the unprotected cache has been replaced before that. */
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
  /** Unprotected cache that cannot be asked for until it has been written back. */
  readonly unprotectedDirtyBytes: bigint;
}

/** A measurement of the room. Reading the cgroups costs more than a request, so it serves for several. */
export interface Room {
  readonly atMs: number;
  readonly freeBytes: bigint;
  /** What is free or unprotected. A pod that writes fills most of it with dirty pages, so those count. */
  readonly totalBytes: bigint;
  /** The clean unprotected cache of all cgroups that can be asked. */
  readonly unprotectedBytes: bigint;
  /** The root cgroup's own cache, and that of the host around a node that is a container. */
  readonly unreachableBytes: bigint;
  readonly shares: readonly Share[];
}

interface Share {
  readonly cgroup: string;
  readonly unprotectedBytes: bigint;
  /** What the cgroup has been asked for since the measurement. */
  readonly askedBytes: bigint;
  /** Its part of all requests so far, less what it was asked for. Whoever owes most is asked next. */
  readonly owedBytes: bigint;
}

export function measuredRoom(
  { freeBytes, cleanCacheBytes }: FreeMemory,
  cgroups: readonly CgroupCache[],
  atMs: number,
  before: Room | undefined,
): Room {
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
      owedBytes: before?.shares.find((share) => share.cgroup === cgroup)?.owedBytes ?? 0n,
    })),
  };
}

export function isRoomCurrent(room: Room, freeBytes: bigint, atMs: number): boolean {
  const { ttlMs, divisor, noiseBytes } = MEASUREMENT;
  const movedBytes = sumOf(room.shares, (one) => one.askedBytes) + greatest(room.freeBytes - freeBytes, 0n);
  return atMs - room.atMs < ttlMs && movedBytes < greatest(room.unprotectedBytes / divisor, noiseBytes);
}

/** How much memory is kept free, and why if that is less than the setting. */
export interface Goal {
  readonly bytes: bigint;
  readonly limitedBy?: KeepFreeLimit;
}

export function goalIn(room: Room, keepFreeBytes: bigint): Goal {
  const { totalBytes, unprotectedBytes, unreachableBytes } = room;
  // Unreachable cache would grow into whatever the cgroups give up.
  if (unprotectedBytes <= unreachableBytes)
    return { bytes: 0n, limitedBy: unreachableBytes > keepFreeBytes ? 'unreachable-cache' : 'little-cache' };
  const mostBytes = greatest(totalBytes / ROOM_DIVISOR, 0n);
  return mostBytes < keepFreeBytes
    ? { bytes: mostBytes, limitedBy: 'little-cache' }
    : { bytes: keepFreeBytes };
}

/**
 * The cgroup whose turn it is to give up to `wantedBytes`; undefined if none can. Over several turns, each gives in proportion to
 * its unprotected cache.
 */
export function nextTurn(
  room: Room,
  wantedBytes: bigint,
  mayAsk: (cgroup: string) => boolean,
): { readonly room: Room; readonly cgroup: string; readonly bytes: bigint } | undefined {
  const leftIn = (share: Share): bigint => share.unprotectedBytes - share.askedBytes;
  const askable = room.shares.filter((share) => leftIn(share) >= MIN_REQUEST_BYTES && mayAsk(share.cgroup));
  if (askable.length === 0) return undefined;
  const totalBytes = sumOf(askable, (share) => share.unprotectedBytes);
  const owedOf = (share: Share, bytes: bigint): bigint =>
    share.owedBytes + (bytes * share.unprotectedBytes) / totalBytes;
  const chosen = askable.reduce((a, b) => (owedOf(b, wantedBytes) > owedOf(a, wantedBytes) ? b : a));
  const bytes = least(wantedBytes, leftIn(chosen));
  const shares = room.shares.map((share): Share => {
    if (!askable.includes(share)) return share;
    const ownBytes = share === chosen ? bytes : 0n;
    return { ...share, askedBytes: share.askedBytes + ownBytes, owedBytes: owedOf(share, bytes) - ownBytes };
  });
  return { room: { ...room, shares }, cgroup: chosen.cgroup, bytes };
}

/** What a workload gives is gone from its top-level cgroup too, but does not count as that cgroup's turn. */
export function withWorkloadAsked(room: Room, workload: string, bytes: bigint): Room {
  const shares = room.shares.map((share) =>
    workload.startsWith(`${share.cgroup}/`) ? { ...share, askedBytes: share.askedBytes + bytes } : share,
  );
  return { ...room, shares };
}
