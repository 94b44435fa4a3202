// The memory history that eviction decisions use. Every tick adds the node's readings, and samples.ts adds the pods' usage
// whenever it was read. growth.ts and rise.ts measure growth in this history.

import type { MemoryAccounting } from '#agent/decide/signals/accounting.ts';
import {
  MEMORY_SIGNALS,
  type MemoryTrend,
  type MemoryTrendSample,
  NOISE_BYTES,
  withSamples,
  withSteps,
} from '#agent/decide/signals/memory-trend.ts';
import type { Readings, SignalReading } from '#agent/model/node.ts';
import type { Signal } from '#config/signal.ts';

export interface MemoryHistory {
  /** Available memory at every tick of the last seconds. */
  readonly trend: MemoryTrend;
  /** Available memory after each of its last two drops, which can be older than the trend. */
  readonly steps: MemoryTrend;
  /** The pods' usage for up to three days, oldest first. */
  readonly samples: readonly GrowthSample[];
  readonly stalls: ReadonlyMap<Signal, Stall>;
  /** The signals whose PSI memory stall has lasted as long as eviction.stall requires. */
  readonly stalled: readonly Signal[];
}

export const NO_HISTORY: MemoryHistory = {
  trend: new Map(),
  steps: new Map(),
  samples: [],
  stalls: new Map(),
  stalled: [],
};

/** The first point of a pod's usage history, with an estimated time and usage. A restart can begin a new history. */
export interface PodStart extends MemoryTrendSample {
  readonly restarts: number;
  readonly slabBytes: bigint | undefined;
  /** Since when the pod has been missing from the pod list. */
  readonly unlistedSinceMs?: number;
}

export interface OutsideUsage {
  /** The usage outside the pods. It has an arbitrary offset, so only differences between samples are meaningful. */
  readonly bytes: bigint;
  /** The assumed usage of the pods that could not be read. */
  readonly unreadBytes: bigint;
  /** The memory that pods have just released, and the part of it that the signal does not show yet. */
  readonly releasedBytes: bigint;
  readonly laggingBytes: bigint;
}

/** The memory of the node and its pods at one moment, from which growth is measured. */
export interface GrowthSample {
  readonly atMs: number;
  readonly readings: Readings;
  /** For each memory signal, the bytes that were left before an OOM kill. */
  readonly leftBytes: ReadonlyMap<Signal, bigint>;
  /** Each pod's unreclaimable memory, including swap, by cgroup UID. */
  readonly heldBytes: ReadonlyMap<string, bigint>;
  /** Each container's unreclaimable memory, by cgroup UID, for the pods whose containers were measured. */
  readonly containerBytes: ReadonlyMap<string, ReadonlyMap<string, bigint>>;
  /**
   * Each pod's reclaimable slab, if it is large, and the part that is in use. Neither counts in the pod's unreclaimable memory
   * above.
   */
  readonly slabs: ReadonlyMap<string, { readonly bytes: bigint; readonly inUseBytes: bigint }>;
  /** The sum of all pods' unreclaimable memory and slab in use. */
  readonly podsBytes: bigint;
  readonly outside: ReadonlyMap<Signal, OutsideUsage>;
  /**
   * When old samples are thinned out, each pod's peak usage in them is carried over to the next remaining sample, in this field.
   */
  readonly peakBytes?: ReadonlyMap<string, bigint>;
  readonly starts: ReadonlyMap<string, PodStart>;
  /** The total active page cache of the pods, counting for each pod only what fits within its memory request. */
  readonly cacheInUseBytes: bigint;
}

/** The PSI and reclaim counters at the end of the last measuring period (SLICE_MS), and how long the stall had lasted by then. */
interface Stall {
  readonly atMs: number;
  readonly totalUs: bigint;
  readonly reclaimCount: bigint | undefined;
  readonly lastedMs: number;
}

/**
 * PSI stalls come in bursts, so they are measured over periods of this length. The kernel's avg10 would outlast a stall by many
 * seconds.
 */
const SLICE_MS = 900;
/** Available memory is tracked for this long, which is enough to tell a leak of 2 MB/s from noise. */
const TREND_WINDOW_MS = 5000;

export function withReadings(
  history: MemoryHistory,
  { readings, atMs }: { readonly readings: Readings; readonly atMs: number },
  accounting: MemoryAccounting | undefined,
): MemoryHistory {
  const trend = withSamples(history.trend, readings, atMs, TREND_WINDOW_MS);
  const steps = withSteps(history.steps, trend);
  if (accounting === undefined) return { ...NO_HISTORY, samples: history.samples, trend, steps };
  const stalls = new Map<Signal, Stall>();
  for (const signal of MEMORY_SIGNALS) {
    const now = stallSample(readings.get(signal), atMs);
    if (now !== undefined)
      stalls.set(signal, nextStall(history.stalls.get(signal), now, accounting.stall.share));
  }
  return {
    ...history,
    trend,
    steps,
    stalls,
    stalled: MEMORY_SIGNALS.filter(
      (signal) => (stalls.get(signal)?.lastedMs ?? 0) >= accounting.stall.durationMs,
    ),
  };
}

/** Whether the node is stalled on memory. It is false if pods have just released memory, which may end the stall. */
export function isStalled(signal: Signal, { stalled, samples }: MemoryHistory): boolean {
  return stalled.includes(signal) && (samples.at(-1)?.outside.get(signal)?.releasedBytes ?? 0n) < NOISE_BYTES;
}

function stallSample(reading: SignalReading | undefined, atMs: number): Stall | undefined {
  return reading?.stallUs === undefined
    ? undefined
    : { atMs, totalUs: reading.stallUs, reclaimCount: reading.reclaimCount, lastedMs: 0 };
}

/** Extends or resets the stall's duration once SLICE_MS has passed. */
function nextStall(before: Stall | undefined, now: Stall, share: number): Stall {
  if (before === undefined) return now;
  const sliceMs = now.atMs - before.atMs;
  if (sliceMs < SLICE_MS) return before;
  const isStalling = Number(now.totalUs - before.totalUs) / 1000 > sliceMs * share;
  // A stall without reclaim for the whole node or for kubepods comes from a cgroup at its own limit, so evicting would not help.
  // Old traces lack this counter.
  const hasReclaimed = now.reclaimCount === undefined || now.reclaimCount !== before.reclaimCount;
  return isStalling && hasReclaimed ? { ...now, lastedMs: before.lastedMs + sliceMs } : now;
}
