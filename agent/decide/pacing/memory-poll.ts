// loop.pollMemory: between ticks, the agent polls only the node's available memory and, if needed, the usage of kubepods. That
// detects a sudden leak without the cost of frequent ticks.

import type { TickRecord } from '#agent/model/tick.ts';
import { greatest, least } from '#config/numbers/bytes.ts';
import { type HardMemoryThreshold, hardMemoryThresholds } from '../eviction/thresholds/thresholds.ts';
import { correctedMemAvailableBytes } from '../signals/kernel-availability.ts';
import { NOISE_BYTES } from '../signals/memory-trend.ts';
import { bytesLeftBeforeOom } from '../signals/own-pages.ts';

/** How memory is polled until the next tick. */
export interface MemoryPoll {
  readonly intervalMs: number;
  /** MemAvailable at the last tick, plus what it omits, such as the reclaimable ZFS ARC (see `correctedMemAvailableBytes`). */
  readonly startBytes: bigint;
  /** A tick is requested when available memory has fallen by more than this from its highest value since the last tick. */
  readonly fallBytes: bigint;
  /** If available memory drops by more than this, the tick does not wait for loop.minInterval. */
  readonly urgentFallBytes: bigint;
  /**
   * Whether to poll the usage of kubepods too, because allocatableMemory.available is the signal closest to its threshold.
   * MemAvailable alone would miss pods that grow while other processes shrink.
   */
  readonly watchesPods: boolean;
}

/** The fastest leak that polling is designed to catch: 6 GB/s, as from several cores that do nothing but fault pages in. */
const FASTEST_BYTES_PER_MS = 6_000_000;
const SHORTEST_INTERVAL_MS = 20;
/** A leak triggers a tick each time it has used an eighth of the headroom above the threshold. */
const HEADROOM_PARTS = 8n;

/** Plans polling until the next tick; undefined if MemAvailable is unknown, or no leak could reach a hard threshold by then. */
export function memoryPoll({
  readings,
  decision,
  memAvailableBytes,
  nextInMs,
}: TickRecord): MemoryPoll | undefined {
  const startBytes = correctedMemAvailableBytes(memAvailableBytes, readings.get('memory.available'));
  const thresholds = decision.thresholds.map(({ threshold }) => threshold);
  const hard = hardMemoryThresholds(thresholds, readings);
  if (startBytes === undefined || hard.length === 0) return undefined;
  const headroomBytes = least(startBytes, ...hard.map(distanceBytes));
  const intervalMs = Math.max(SHORTEST_INTERVAL_MS, Number(headroomBytes) / FASTEST_BYTES_PER_MS);
  if (intervalMs >= nextInMs) return undefined;
  return {
    intervalMs,
    startBytes,
    fallBytes: greatest(NOISE_BYTES, headroomBytes / HEADROOM_PARTS),
    urgentFallBytes: greatest(NOISE_BYTES, headroomBytes / 4n),
    watchesPods: hard.some(
      (one) => one.threshold.signal === 'allocatableMemory.available' && distanceBytes(one) <= headroomBytes,
    ),
  };
}

/**
 * The distance on which the polling rate is based. Below the threshold, a quarter of the remaining memory is used instead, so
 * that noise does not cause a tick at every poll.
 */
function distanceBytes({ headroomBytes, reading }: HardMemoryThreshold): bigint {
  return headroomBytes >= 0n ? headroomBytes : bytesLeftBeforeOom(reading) / 4n;
}
