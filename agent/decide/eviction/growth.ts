// Which pods grow, so that a pod is not evicted for the leak of another that cannot be.
import { greatest } from '../../../config/numbers/bytes.ts';
import type { Observation } from '../../model/observation.ts';
import type { Pod, PodUsage } from '../../model/pod.ts';
import { withStatusLimits } from '../memory-qos/limits-in-force.ts';
import { podMemoryLimitBytes } from '../pods/resources.ts';
import { countedMemoryBytes } from './signals/accounting.ts';
import { type MemoryTrend, NOISE_BYTES, timeToFallMs } from './signals/memory-trend.ts';
import type { EvictionPolicy } from './state/policy.ts';
import { type UsageSample, usageOf } from './state/state.ts';
import { hardMemoryThresholds } from './thresholds/thresholds.ts';

const WINDOW_MS = 5000;
const SAMPLE_INTERVAL_MS = 1000;
/** Pods are measured this long before a hard threshold is crossed, so that the first verdict knows who grows. */
const BEFORE_CROSSING_MS = 2000;
/** A pod that grows more than this many times slower than another only drifts, and is not to pay for that one's leak. */
export const MAX_SLOWER = 4n;

/** The usage of pods over the last seconds, as far as ticks have read it; oldest first. */
export function withGrowthSample(
  samples: readonly UsageSample[],
  { atMs, readings, usage }: Observation,
): readonly UsageSample[] {
  const kept = samples.filter((sample) => atMs - sample.atMs <= WINDOW_MS);
  return usage !== undefined && isDue(kept, atMs) ? [...kept, { atMs, readings, usage }] : kept;
}

/** Whether a tick that has no other use for the usage of pods has to read it. */
export function needsGrowthSample(
  samples: readonly UsageSample[],
  trend: MemoryTrend,
  { atMs, readings }: Pick<Observation, 'atMs' | 'readings'>,
  { thresholds }: EvictionPolicy,
): boolean {
  return (
    isDue(samples, atMs) &&
    hardMemoryThresholds(thresholds, readings).some(
      ({ threshold, headroomBytes }) =>
        timeToFallMs(trend, threshold.signal, Number(headroomBytes)) < BEFORE_CROSSING_MS,
    )
  );
}

function isDue(samples: readonly UsageSample[], atMs: number): boolean {
  return atMs - (samples.at(-1)?.atMs ?? -Infinity) >= SAMPLE_INTERVAL_MS;
}

/** What a pod has taken since the oldest sample, page cache aside; 0 if that is noise or not known. A new pod took all it has. */
export function grownBytes(pod: Pod, [oldest]: readonly UsageSample[], { usage }: Observation): bigint {
  if (oldest === undefined || usage === undefined) return 0n;
  const bytes =
    podUnreclaimableBytes(usageOf(pod, usage)) - podUnreclaimableBytes(usageOf(pod, oldest.usage));
  return bytes > NOISE_BYTES ? bytes : 0n;
}

/** How much more a pod can take, since it gives up its page cache for that; undefined without a limit. */
export function roomToLimitBytes(pod: Pod, usage: PodUsage | undefined): bigint | undefined {
  const limitBytes = podMemoryLimitBytes(withStatusLimits(pod).pod);
  return limitBytes === null ? undefined : greatest(0n, limitBytes - podUnreclaimableBytes(usage));
}

/** A pod's memory without what the kernel can reclaim of it. */
export function podUnreclaimableBytes(usage: PodUsage = {}): bigint {
  return countedMemoryBytes(usage, { availability: 'honest', swap: 'ignore' }) ?? 0n;
}
