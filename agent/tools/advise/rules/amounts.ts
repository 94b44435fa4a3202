import { GIB, greatest, MIB, roundedUpTo } from '../../../../config/numbers/bytes.ts';
import type { Size } from '../../../model/sizing.ts';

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

/** An exact quantity, as a manifest takes it. */
export function quantityText(bytes: bigint): string {
  if (bytes % GIB === 0n) return `${bytes / GIB}Gi`;
  return bytes % MIB === 0n ? `${bytes / MIB}Mi` : String(bytes);
}
