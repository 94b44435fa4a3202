// Finds the growing pods behind a memory shortage: those that exceed their requests and have grown substantially.

import { comparePods } from '#agent/decide/pods/pod.ts';
import { type MemoryTrendSample, NOISE_BYTES } from '#agent/decide/signals/memory-trend.ts';
import { requestFor } from '#agent/decide/signals/usage.ts';
import type { MakeRoomRecord } from '#agent/model/make-room.ts';
import type { Pod } from '#agent/model/pod.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import type { Signal } from '#config/signal.ts';
import {
  fastestBytesPerMs,
  GROWTH_WINDOWS,
  type Growth,
  type GrowthWindow,
  growthIn,
  outsideHistory,
  podHistory,
  SHORT_WINDOWS,
  timedFromOnset,
} from '../history/growth.ts';
import type { GrowthSample } from '../history/history.ts';
import { untilLimitBytes } from '../history/until-limit.ts';
import { makeRoomRecordOf, usageOf } from '../state/state.ts';
import type { Context } from '../verdict/context.ts';
import { isExempt } from '../verdict/skip-table.ts';

/** A pod's growth counts as substantial only if it takes the pod at least this far above its earlier peak. */
export const MIN_GROWTH_BYTES = 100n * MIB;
/** Growth is substantial only if it is at least a quarter of the largest: beside a 2Gi leak, a pod needs 512Mi. */
const MAX_TIMES_SMALLER = 4n;

export interface PodGrowth extends Growth {
  readonly pod: Pod;
  /**
   * The growth by which pods are compared. A pod is entitled to its request, so at most 100Mi of growth below the request counts:
   * a pod that grew by 1Gi and is now 10Mi over its request counts as 110Mi.
   */
  readonly countedBytes: bigint;
  /** The pod's largest growth in any window. */
  readonly whole: Growth;
  /** The largest growth, timed from when it began. Messages report this figure. */
  readonly sinceOnset: Growth;
  /** The largest growth, with at most 100Mi counted below the request. */
  readonly largestBytes: bigint;
  /** The pod's growth rate over the last few minutes. */
  readonly bytesPerMs: number;
}

/** The growth that is using up the node's memory, inside and outside the pods. */
export interface NodeGrowth {
  /** The pods that exceed their requests and have grown substantially. */
  readonly growingPods: readonly PodGrowth[];
  /** Whether the processes outside the pods have grown substantially. */
  readonly isOutside: boolean;
  /** A pod that has grown substantially within its request; set only if `growingPods` is empty and `isOutside` is false. */
  readonly withinRequest?: Pod;
  /**
   * How much more the growing pods, even those within their requests, can allocate before they reach their memory limits.
   * Undefined if `growingPods` is empty, if a growing pod has no limit, or if usage outside the pods is growing too.
   */
  readonly untilLimitsBytes?: bigint;
}

/**
 * Finds the growth behind a shortage, using the shortest window in which it is substantial. If only exempt pods or other processes
 * have grown in that window, a longer one may still show an evictable pod that has grown more.
 */
export function growthOf(
  signal: Signal,
  context: Context,
  { minBytes, windows } = { minBytes: MIN_GROWTH_BYTES, windows: GROWTH_WINDOWS },
): NodeGrowth {
  const outside = outsideHistory(context.state.history.samples, signal);
  let shortest: NodeGrowth | undefined;
  let withinRequest: Pod | undefined;
  let exemptBytes = 0n;
  for (const window of windows) {
    const growth = nodeGrowthIn(
      window,
      { minBytes, outsideBytes: growthIn(outside, window).grownBytes },
      context,
    );
    withinRequest ??= growth.withinRequest;
    if (!isSubstantial(growth)) continue;
    const exempt = growth.growingPods.filter(({ pod }) => isExempt(pod, context));
    const growingPods = growth.growingPods.filter(
      (one) => exempt.includes(one) || one.countedBytes > exemptBytes,
    );
    if (growingPods.length > exempt.length) return { ...growth, growingPods };
    shortest ??= growth;
    const outsideBytes = growth.isOutside
      ? GROWTH_WINDOWS.map((one) => growthIn(outside, one).grownBytes)
      : [];
    exemptBytes = greatest(exemptBytes, ...outsideBytes, ...exempt.map(({ largestBytes }) => largestBytes));
  }
  return shortest ?? { growingPods: [], isOutside: false, withinRequest };
}

/**
 * Like `growthOf`, but for a threshold that the user configured. Such a threshold evicts a pod in any case, so if nothing has
 * grown substantially, small recent growth is used to choose the pod.
 */
export function growthAtConfiguredThreshold(signal: Signal, context: Context): NodeGrowth {
  const growth = growthOf(signal, context);
  return isSubstantial(growth)
    ? growth
    : growthOf(signal, context, { minBytes: NOISE_BYTES, windows: SHORT_WINDOWS });
}

/** When a pod began to grow, and how much memory it used then. */
export function beforeGrowth(
  pod: Pod,
  { grownBytes, overMs }: Growth,
  samples: readonly GrowthSample[],
): MemoryTrendSample {
  const { atMs = 0, bytes = 0n } = podHistory(samples, pod).at(-1) ?? {};
  return { atMs: atMs - overMs, bytes: bytes - grownBytes };
}

function isSubstantial({ growingPods, isOutside }: NodeGrowth): boolean {
  return growingPods.length > 0 || isOutside;
}

function nodeGrowthIn(
  window: GrowthWindow,
  { minBytes, outsideBytes }: { readonly minBytes: bigint; readonly outsideBytes: bigint },
  { state, observation: { pods, usage } }: Context,
): NodeGrowth {
  const { samples } = state.history;
  const growths = pods.map((pod) => {
    const room = makeRoomRecordOf(pod, state);
    const { excessBytes, growthOver } = room
      ? withKnownGrowth(measured(samples, pod), room)
      : measured(samples, pod);
    const podGrowth = growthOver(window);
    const countableBytes = excessBytes > 0n ? excessBytes + minBytes : 0n;
    return {
      ...podGrowth,
      pod,
      countedBytes: least(podGrowth.grownBytes, countableBytes),
      countableBytes,
      growthOver,
    };
  });
  const mostBytes = greatest(outsideBytes, ...growths.map(({ countedBytes }) => countedBytes));
  if (mostBytes < minBytes) {
    const growing = growths.filter(({ grownBytes }) => grownBytes >= minBytes).map(({ pod }) => pod);
    // Choose by name rather than by growth. Otherwise two similar pods would alternate, and each change would be logged.
    return { growingPods: [], isOutside: false, withinRequest: growing.toSorted(comparePods)[0] };
  }
  const notableBytes = mostBytes / MAX_TIMES_SMALLER;
  const substantialBytes = greatest(minBytes, notableBytes);
  const isOutside = outsideBytes >= substantialBytes;
  const untilLimits = growths
    .filter(({ grownBytes }) => grownBytes >= notableBytes)
    .map(({ pod, overMs }) => untilLimitBytes(pod, usage && usageOf(pod, usage), samples, overMs));
  const isBounded = untilLimits.every((bytes) => bytes !== undefined) && !isOutside;
  return {
    growingPods: growths
      .filter(({ countedBytes }) => countedBytes >= substantialBytes)
      .map(({ growthOver, countableBytes, ...podGrowth }) => {
        const whole = largestOf(GROWTH_WINDOWS, growthOver);
        const bytesPerMs = fastestBytesPerMs(SHORT_WINDOWS.map(growthOver));
        const sinceOnset = timedFromOnset(podHistory(samples, podGrowth.pod), whole);
        return {
          ...podGrowth,
          whole,
          sinceOnset,
          largestBytes: least(whole.grownBytes, countableBytes),
          bytesPerMs,
        };
      }),
    isOutside,
    untilLimitsBytes: isBounded ? untilLimits.reduce((sum, bytes) => sum + bytes, 0n) : undefined,
  };
}

interface MeasuredPod {
  readonly now: MemoryTrendSample | undefined;
  readonly excessBytes: bigint;
  readonly growthOver: (window: GrowthWindow) => Growth;
}

function largestOf(windows: readonly GrowthWindow[], growthOver: MeasuredPod['growthOver']): Growth {
  return windows.map(growthOver).reduce((most, one) => (one.grownBytes > most.grownBytes ? one : most));
}

/**
 * For a pod for which room is being made, uses the growth since its record began if that is larger than the growth in the 5-minute
 * window. The growth is then not forgotten, however long the pod is frozen or not sampled.
 */
function withKnownGrowth(pod: MeasuredPod, room: MakeRoomRecord): MeasuredPod {
  if (pod.now === undefined) return pod;
  const known = { grownBytes: pod.now.bytes - room.since.bytes, overMs: pod.now.atMs - room.since.atMs };
  const growthOver = (window: GrowthWindow): Growth => {
    const podGrowth = pod.growthOver(window);
    return window === SHORT_WINDOWS.at(-1) && known.grownBytes > podGrowth.grownBytes ? known : podGrowth;
  };
  return { ...pod, growthOver };
}

/** Caches each pod's measured growth, since a tick needs it several times for the same samples. */
const MEASURED = new WeakMap<readonly GrowthSample[], Map<Pod, MeasuredPod>>();

function measured(samples: readonly GrowthSample[], pod: Pod): MeasuredPod {
  const byPod = cached(MEASURED, samples, () => new Map<Pod, MeasuredPod>());
  return cached(byPod, pod, () => {
    const history = podHistory(samples, pod);
    const growths = new Map<GrowthWindow, Growth>();
    return {
      now: history.at(-1),
      excessBytes: (history.at(-1)?.bytes ?? 0n) - (requestFor(pod, 'memory.available', 'nodeqos') ?? 0n),
      growthOver: (window: GrowthWindow) => cached(growths, window, () => growthIn(history, window)),
    };
  });
}

function cached<K extends object, V>(results: WeakMap<K, V>, key: K, compute: () => V): V {
  const result = results.get(key) ?? compute();
  results.set(key, result);
  return result;
}
