// loop.pollMemory: between ticks only MemAvailable is read, so that a sudden leak is noticed without the cost of fast ticks.
import { greatest, least } from '../../../../config/numbers/bytes.ts';
import type { TickRecord } from '../../../model/tick.ts';
import { NOISE_BYTES } from '../signals/memory-trend.ts';
import { hardMemoryThresholds } from './thresholds.ts';

/** How MemAvailable is polled until the next tick. */
export interface MemoryPoll {
  readonly intervalMs: number;
  /** MemAvailable at the tick. */
  readonly startBytes: bigint;
  /** A larger fall from its peak since then calls for a tick. */
  readonly fallBytes: bigint;
}

/** The fastest leak that is allowed for: several cores that do nothing but fault pages in. */
const FASTEST_BYTES_PER_MS = 6_000_000;
/** A leak causes a tick for each such part of the headroom. */
const HEADROOM_PARTS = 8n;

/** undefined without a hard memory threshold, or if no leak could reach one before the next tick. */
export function memoryPoll(
  { readings, decision, memAvailableBytes: startBytes, nextInMs }: TickRecord,
  minIntervalMs: number,
): MemoryPoll | undefined {
  const thresholds = decision.thresholds.map(({ threshold }) => threshold);
  const headrooms = hardMemoryThresholds(thresholds, readings).map(({ headroomBytes }) => headroomBytes);
  if (startBytes === undefined || headrooms.length === 0) return undefined;
  const headroomBytes = least(startBytes, ...headrooms);
  const intervalMs = Math.max(minIntervalMs, Number(headroomBytes) / FASTEST_BYTES_PER_MS);
  const fallBytes = greatest(NOISE_BYTES, headroomBytes / HEADROOM_PARTS);
  return intervalMs < nextInMs ? { intervalMs, startBytes, fallBytes } : undefined;
}
