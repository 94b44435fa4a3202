// What each pod held, and what each memory signal had left, over the last minutes. Reading pods is expensive, so they are read
// when memory has moved, and old samples are thinned out.
import { atRest } from '../../../../config/eviction/derived.ts';
import { greatest, least, MIB } from '../../../../config/numbers/bytes.ts';
import { MINUTE_MS } from '../../../../config/numbers/duration.ts';
import { amountIn } from '../../../../config/numbers/percent.ts';
import type { Signal, Threshold } from '../../../../config/signal.ts';
import type { SignalReading } from '../../../model/node.ts';
import type { Observation } from '../../../model/observation.ts';
import type { Pod, PodUsage } from '../../../model/pod.ts';
import { withStatusLimits } from '../../memory-qos/limits-in-force.ts';
import { podMemoryLimitBytes } from '../../pods/resources.ts';
import { countedMemoryBytes } from '../signals/accounting.ts';
import { MEMORY_SIGNALS, type MemoryTrend, NOISE_BYTES, timeToFallMs } from '../signals/memory-trend.ts';
import { usable, usableWithReserve } from '../signals/own-pages.ts';
import { requestFor } from '../signals/usage.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import { type GrowthSample, usageOf } from '../state/state.ts';
import { hardMemoryThresholds } from '../thresholds/thresholds.ts';

/** Growth is judged over the shortest of these that shows any. */
export const GROWTH_WINDOWS_MS = [5000, MINUTE_MS, 15 * MINUTE_MS] as const;
const [SHORT_WINDOW_MS, RESTING_INTERVAL_MS, LONG_WINDOW_MS] = GROWTH_WINDOWS_MS;
/** Pods are read each time that a signal has moved by one such part of the way to its threshold. */
const PARTS_OF_THE_WAY = 8n;
/** In the kubelet's order only a stand-in is judged by growth, so pods are read from this long before a threshold, at this interval. */
const BEFORE_CROSSING_MS = 2000;
const CROSSING_INTERVAL_MS = 1000;

/** Adds the usage that a tick has read. The gap between two samples stays below half of their age. */
export function withGrowthSample(
  samples: readonly GrowthSample[],
  observation: Observation,
  { evictsCause, lookaheadMs = 0 }: EvictionPolicy,
): readonly GrowthSample[] {
  const { atMs } = observation;
  const sample = sampleOf(observation);
  if (sample === undefined && evictsCause === true) return samples;
  const keptMs = evictsCause === true ? LONG_WINDOW_MS : Math.max(SHORT_WINDOW_MS, lookaheadMs);
  const recent = samples.filter((one) => one.atMs < atMs && atMs - one.atMs <= keptMs);
  const kept: GrowthSample[] = [];
  for (const [index, one] of recent.entries()) {
    const gapMs = (recent[index + 1]?.atMs ?? atMs) - (kept.at(-1)?.atMs ?? -Infinity);
    if (gapMs * 2 >= atMs - one.atMs) kept.push(one);
  }
  return sample === undefined ? kept : [...kept, sample];
}

function sampleOf({ atMs, readings, pods, usage, usageNow = usage }: Observation): GrowthSample | undefined {
  if (usageNow === undefined) return undefined;
  const leftBytes = new Map<Signal, bigint>();
  for (const signal of MEMORY_SIGNALS) {
    const reading = readings.get(signal);
    if (reading !== undefined) leftBytes.set(signal, usableWithReserve(reading));
  }
  const heldBytes = new Map<string, bigint>();
  for (const [uid, one] of usageNow) {
    const bytes = countedMemoryBytes(one, { availability: 'honest', swap: 'count' });
    if (bytes !== undefined) heldBytes.set(uid, bytes);
  }
  const cacheInUseBytes = pods.reduce(
    (sum, pod) => sum + cacheWithinRequest(pod, usageOf(pod, usageNow)),
    0n,
  );
  return { atMs, leftBytes, heldBytes, cacheInUseBytes };
}

/** The kernel keeps pages that were read more than once on the active list. */
function cacheWithinRequest(pod: Pod, usage: PodUsage | undefined): bigint {
  const { activeFileBytes = 0n } = usage ?? {};
  if (activeFileBytes === 0n) return 0n;
  const requestBytes = requestFor(pod, 'memory.available', 'nodeqos') ?? 0n;
  return greatest(0n, least(activeFileBytes, requestBytes - podUnreclaimableBytes(usage)));
}

/** The page cache that pods keep reading within their requests, as far as a reading counts it as available. */
export function cacheInUseBytes(samples: readonly GrowthSample[], reading: SignalReading): bigint {
  const { isHonest, activeCacheBytes = 0n } = reading;
  return isHonest === true ? least(samples.at(-1)?.cacheInUseBytes ?? 0n, activeCacheBytes) : 0n;
}

/** Whether a tick that has no other use for the usage of pods has to read it. */
export function needsGrowthSample(
  samples: readonly GrowthSample[],
  trend: MemoryTrend,
  { atMs, readings }: Pick<Observation, 'atMs' | 'readings'>,
  { thresholds, evictsCause }: EvictionPolicy,
): boolean {
  const ageMs = atMs - (samples.at(-1)?.atMs ?? -Infinity);
  if (evictsCause !== true)
    return (
      ageMs >= CROSSING_INTERVAL_MS &&
      hardMemoryThresholds(thresholds, readings).some(
        ({ threshold, headroomBytes }) =>
          timeToFallMs(trend, threshold.signal, Number(headroomBytes)) < BEFORE_CROSSING_MS,
      )
    );
  return (
    ageMs >= RESTING_INTERVAL_MS ||
    thresholds.some((threshold) => {
      const reading = readings.get(threshold.signal);
      const thenBytes = samples.at(-1)?.leftBytes.get(threshold.signal);
      if (reading === undefined || thenBytes === undefined) return false;
      const fallBytes = thenBytes - usableWithReserve(reading);
      const stepBytes = samplingStepBytes(threshold, reading, cacheInUseBytes(samples, reading));
      return fallBytes > stepBytes || -fallBytes > greatest(stepBytes, NOISE_BYTES);
    })
  );
}

/** Close to the floor even a creeping leak has to show. */
function samplingStepBytes(threshold: Threshold, reading: SignalReading, cacheBytes: bigint): bigint {
  const partOfWayTo = ({ value }: Threshold): bigint =>
    (usable(reading) - cacheBytes - amountIn(value, reading.capacity)) / PARTS_OF_THE_WAY;
  const aboveFloorBytes = usableWithReserve(reading) - amountIn(atRest(threshold).value, reading.capacity);
  return greatest(MIB, partOfWayTo(threshold), least(NOISE_BYTES, aboveFloorBytes / PARTS_OF_THE_WAY));
}

/** How much more a pod can take, since it gives up its page cache for that; undefined without a limit. */
export function roomToLimitBytes(pod: Pod, usage: PodUsage | undefined): bigint | undefined {
  const limitBytes = podMemoryLimitBytes(withStatusLimits(pod).pod);
  return limitBytes === null ? undefined : greatest(0n, limitBytes - podUnreclaimableBytes(usage));
}

/** A pod's memory without what the kernel can reclaim of it. */
function podUnreclaimableBytes(usage: PodUsage = {}): bigint {
  return countedMemoryBytes(usage, { availability: 'honest', swap: 'ignore' }) ?? 0n;
}
