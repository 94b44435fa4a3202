// Which pods are causing a memory shortage.

import { NOISE_BYTES } from '#agent/decide/signals/memory-trend.ts';
import { requestFor } from '#agent/decide/signals/usage.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { Pod } from '#agent/model/pod.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import type { Signal } from '#config/signal.ts';
import {
  GAIN_WINDOWS,
  type Gain,
  type GainWindow,
  gainIn,
  outsideHistory,
  podHistory,
  SHORT_WINDOWS,
} from '../history/gain.ts';
import type { GrowthSample } from '../history/history.ts';
import { roomToLimitBytes } from '../history/samples.ts';
import { usageOf } from '../state/state.ts';

/** A pod's growth counts as substantial only if it takes the pod at least this far above its earlier peak. */
export const MIN_GAIN_BYTES = 100n * MIB;
/** Growth is substantial only if it is at least a quarter of the largest: beside a 2Gi leak, a pod needs 512Mi. */
const MAX_TIMES_SMALLER = 4n;

interface PodGain extends Gain {
  readonly pod: Pod;
}

/** What is using up the memory, judged over the shortest time window that shows substantial growth. */
export interface Growth {
  /** The pods that exceed their requests and have grown substantially. */
  readonly causes: readonly PodGain[];
  /** Whether the processes outside the pods have grown substantially. */
  readonly isOutside: boolean;
  /** A pod that has grown substantially within its request; set only if `causes` is empty and `isOutside` is false. */
  readonly withinRequest?: Pod;
  /**
   * How much more the growing pods, even those within their requests, can allocate before they reach their memory limits.
   * Undefined if `causes` is empty, if a growing pod has no limit, or if usage outside the pods is growing too.
   */
  readonly untilLimitsBytes?: bigint;
}

interface MeasuredPod {
  readonly nowBytes: bigint;
  readonly gainOver: (window: GainWindow) => Gain;
}

/** Caches each pod's measured growth, since a tick needs it several times for the same samples. */
const MEASURED = new WeakMap<readonly GrowthSample[], Map<Pod, MeasuredPod>>();

function measured(samples: readonly GrowthSample[], pod: Pod): MeasuredPod {
  const byPod = cached(MEASURED, samples, () => new Map<Pod, MeasuredPod>());
  return cached(byPod, pod, () => {
    const history = podHistory(samples, pod);
    const gains = new Map<GainWindow, Gain>();
    return {
      nowBytes: history.at(-1)?.bytes ?? 0n,
      gainOver: (window: GainWindow) => cached(gains, window, () => gainIn(history, window)),
    };
  });
}

function cached<K extends object, V>(results: WeakMap<K, V>, key: K, compute: () => V): V {
  const result = results.get(key) ?? compute();
  results.set(key, result);
  return result;
}

export function growthOf(
  samples: readonly GrowthSample[],
  signal: Signal,
  { pods, usage }: Observation,
  { minBytes, windows } = { minBytes: MIN_GAIN_BYTES, windows: GAIN_WINDOWS },
): Growth {
  const histories = pods.map((pod) => {
    const { nowBytes, gainOver } = measured(samples, pod);
    return { pod, gainOver, excessBytes: nowBytes - (requestFor(pod, signal, 'nodeqos') ?? 0n) };
  });
  const outside = outsideHistory(samples, signal);
  let withinRequest: Pod | undefined;
  for (const window of windows) {
    const gains = histories.map(({ pod, gainOver, excessBytes }) => ({
      pod,
      excessBytes,
      ...gainOver(window),
    }));
    // A pod is entitled to its request, so at most `minBytes` of its growth below the request counts. With a `minBytes` of 100Mi,
    // a pod that grew by 1Gi and is now 10Mi over its request counts as having grown by 110Mi.
    const overRequest = gains
      .filter(({ excessBytes }) => excessBytes > 0n)
      .map((one) => ({ ...one, gainedBytes: least(one.gainedBytes, one.excessBytes + minBytes) }));
    const outsideBytes = gainIn(outside, window).gainedBytes;
    const largestBytes = greatest(outsideBytes, ...overRequest.map(({ gainedBytes }) => gainedBytes));
    if (largestBytes < minBytes) {
      withinRequest ??= gains.find(({ gainedBytes }) => gainedBytes >= minBytes)?.pod;
      continue;
    }
    const notableBytes = largestBytes / MAX_TIMES_SMALLER;
    const substantialBytes = greatest(minBytes, notableBytes);
    const isOutside = outsideBytes >= substantialBytes;
    const rooms = gains
      .filter(({ gainedBytes }) => gainedBytes >= notableBytes)
      .map(({ pod }) => roomToLimitBytes(pod, usage && usageOf(pod, usage)));
    const isBounded = rooms.every((bytes) => bytes !== undefined) && !isOutside;
    return {
      causes: overRequest.filter(({ gainedBytes }) => gainedBytes >= substantialBytes),
      isOutside,
      untilLimitsBytes: isBounded ? rooms.reduce((sum, bytes) => sum + bytes, 0n) : undefined,
    };
  }
  return { causes: [], isOutside: false, withinRequest };
}

/**
 * Like `growthOf`, but for a threshold that the user configured. Such a threshold evicts a pod in any case, so if nothing has
 * grown substantially, small recent growth is used to choose the pod.
 */
export function growthAtStatedThreshold(
  samples: readonly GrowthSample[],
  signal: Signal,
  observation: Observation,
): Growth {
  const growth = growthOf(samples, signal, observation);
  if (growth.causes.length > 0 || growth.isOutside) return growth;
  return growthOf(samples, signal, observation, { minBytes: NOISE_BYTES, windows: SHORT_WINDOWS });
}
