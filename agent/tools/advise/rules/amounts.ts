import type { ContainerHistory, Size } from '#agent/model/sizing.ts';
import { GIB, greatest, least, MIB, roundedUpTo } from '#config/numbers/bytes.ts';

/** In percent: a request of what it needed, a limit of that, and a limit of one at which it was killed. */
export const MARGINS = { request: 115n, limit: 130n, afterOomKill: 150n } as const;

/** The amounts that change. */
export type Resize = Pick<Size, 'requestBytes' | 'limitBytes'>;

const LEAST_BYTES = 16n * MIB;
const LEAST_STEP_BYTES = 2n * MIB;
const STEPS = 32n;

export function percentOf(bytes: bigint, percent: bigint): bigint {
  return (bytes * percent) / 100n;
}

/** To a figure that a person would write, which adds 6% at most to all but the smallest. */
export function roundedUp(bytes: bigint): bigint {
  let stepBytes = LEAST_STEP_BYTES;
  while (stepBytes * STEPS <= bytes) stepBytes *= 2n;
  return greatest(roundedUpTo(bytes, stepBytes), LEAST_BYTES);
}

/** A file that was read once settles like a data set, so a wrong guess may cost only this much of the node. */
const PRESUMED = { roomDivisor: 8n, withoutRoomBytes: 256n * MIB } as const;

/** The settled page cache that a request covers beyond the need that was shown. It never keeps a pod from fitting its node. */
export function presumedCacheBytes({ neededBytes, settledBytes = 0n, listed }: ContainerHistory): bigint {
  const cacheBytes = greatest(settledBytes - neededBytes, 0n);
  if (listed?.roomBytes === undefined) return least(cacheBytes, PRESUMED.withoutRoomBytes);
  const bytes = least(cacheBytes, listed.roomBytes / PRESUMED.roomDivisor);
  return roundedUp(percentOf(neededBytes + bytes, MARGINS.request)) > listed.roomBytes ? 0n : bytes;
}

/** An exact quantity, as a manifest takes it. */
export function quantityText(bytes: bigint): string {
  if (bytes % GIB === 0n) return `${bytes / GIB}Gi`;
  return bytes % MIB === 0n ? `${bytes / MIB}Mi` : String(bytes);
}
