import type { ContainerHistory, ContainerSize } from '#agent/model/sizing.ts';
import { GIB, greatest, least, MIB, roundedUpTo } from '#config/numbers/bytes.ts';

/**
 * Safety margins in percent. `request` and `limit` apply to the memory needed, and `afterOomKill` to the limit at which the
 * container was OOM-killed.
 */
export const MARGINS = { request: 115n, limit: 130n, afterOomKill: 150n } as const;

/** The new request and limit; an absent one stays unchanged. */
export type Resize = Pick<ContainerSize, 'requestBytes' | 'limitBytes'>;

const LEAST_BYTES = 16n * MIB;
const LEAST_STEP_BYTES = 2n * MIB;
const STEPS = 32n;

export function percentOf(bytes: bigint, percent: bigint): bigint {
  return (bytes * percent) / 100n;
}

/** Rounds up to a figure that a person would write. This adds at most 6%, except to very small amounts. */
export function roundedUp(bytes: bigint): bigint {
  let stepBytes = LEAST_STEP_BYTES;
  while (stepBytes * STEPS <= bytes) stepBytes *= 2n;
  return greatest(roundedUpTo(bytes, stepBytes), LEAST_BYTES);
}

/**
 * Caps the page cache that is presumed to be in use, since a file that was read only once looks the same as a data set. The cap is
 * a share of the largest request that fits the node, or a fixed amount if that is unknown.
 */
const PRESUMED_CACHE_CAP = { nodeShareDivisor: 8n, fallbackBytes: 256n * MIB } as const;

/**
 * Page cache that has stopped growing, and that the request should cover on top of the measured need. 0 if including it would keep
 * the pod from fitting its node.
 */
export function presumedCacheBytes({ neededBytes, settledBytes = 0n, roomBytes }: ContainerHistory): bigint {
  const cacheBytes = greatest(settledBytes - neededBytes, 0n);
  if (roomBytes === undefined) return least(cacheBytes, PRESUMED_CACHE_CAP.fallbackBytes);
  const bytes = least(cacheBytes, roomBytes / PRESUMED_CACHE_CAP.nodeShareDivisor);
  return roundedUp(percentOf(neededBytes + bytes, MARGINS.request)) > roomBytes ? 0n : bytes;
}

/** Formats bytes as an exact quantity for a manifest. */
export function quantityText(bytes: bigint): string {
  if (bytes % GIB === 0n) return `${bytes / GIB}Gi`;
  return bytes % MIB === 0n ? `${bytes / MIB}Mi` : String(bytes);
}
