import type { Readings, SignalReading } from '../../../model/node.ts';

/** The memory of the cgroup that the agent runs in. */
export interface OwnMemory {
  /** The lowest memory.min of that cgroup and its ancestors. */
  readonly minBytes: bigint;
  readonly currentBytes: bigint;
  readonly inactiveFileBytes: bigint;
  readonly activeFileBytes: bigint;
}

/** What thresholds are compared with: the reported value minus the agent's own unreclaimable pages. */
export function usable(reading: Pick<SignalReading, 'available' | 'ownProtectedBytes'>): bigint {
  return reading.available - (reading.ownProtectedBytes ?? 0n);
}

/** The agent's inactive page cache under memory.min. Usage above memory.min can be reclaimed, inactive pages first. */
export function protectedCacheBytes({ minBytes, currentBytes, inactiveFileBytes }: OwnMemory): bigint {
  return inactiveFileBytes - clamp(currentBytes - minBytes, inactiveFileBytes);
}

/**
 * How much to subtract from memory.available, which counts the agent's protected page cache as free. It also counts all
 * active page cache as used, although the kernel can reclaim that. As far as MemAvailable shows that the two cancel
 * out, nothing is subtracted: a node that is merely full of hot cache must not lose a pod because the agent runs on it.
 */
export function ownProtectedBytes(
  available: bigint,
  own: OwnMemory,
  memAvailableBytes: bigint | undefined,
): bigint {
  const protectedBytes = protectedCacheBytes(own);
  if (memAvailableBytes === undefined) return protectedBytes;
  const obtainable = memAvailableBytes - protectedBytes - own.activeFileBytes;
  return clamp(available - obtainable, protectedBytes);
}

/** The readings with `bytes` of memory.available marked as the agent's own; 0 takes the mark off. */
export function withOwnProtected(readings: Readings, bytes: bigint): Readings {
  const reading = readings.get('memory.available');
  if (reading === undefined) return readings;
  const { ownProtectedBytes: before = 0n, ...reported } = reading;
  if (bytes === before) return readings;
  return new Map(readings).set(
    'memory.available',
    bytes === 0n ? reported : { ...reported, ownProtectedBytes: bytes },
  );
}

function clamp(bytes: bigint, most: bigint): bigint {
  if (bytes < 0n) return 0n;
  return bytes > most ? most : bytes;
}
