import { NOISE_BYTES, type Sample } from '../eviction/signals/memory-trend.ts';

/** Memory that reclaim cannot take back, at one tick. */
export type GrowthSample = Sample;

/** Growth is spread over at least this long, or one small allocation between two fast ticks would look like a fast leak. */
const MIN_SPAN_MS = 300;

/**
 * The fastest recent growth; undefined before the second sample. memory.available cannot tell this: it plunges when a file
 * is merely read twice, and stands still while a leak displaces page cache.
 */
export function growthBytesPerMs(samples: readonly GrowthSample[]): number | undefined {
  const now = samples.at(-1);
  if (now === undefined || samples.length < 2) return undefined;
  const rates = samples
    .filter(({ bytes }) => now.bytes - bytes > NOISE_BYTES)
    .map(({ atMs, bytes }) => Number(now.bytes - bytes) / Math.max(now.atMs - atMs, MIN_SPAN_MS));
  return Math.max(0, ...rates);
}
