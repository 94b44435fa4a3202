import type { TickRecord } from '../../model/tick.ts';

/**
 * Converts monotonic to wall-clock milliseconds, using both clocks as of the end of the tick. Every tick thus reports the
 * same time for one moment, however long it took.
 */
export function wallClockMs(
  { atMs, tookMs, wallMs }: Pick<TickRecord, 'atMs' | 'tookMs' | 'wallMs'>,
  thenMs: number,
): number {
  return wallMs - (atMs + tookMs - thenMs);
}
