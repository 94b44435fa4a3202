// eviction.lookahead: evicts a leaking pod shortly before it takes the node below a hard threshold. The threshold is not met,
// so there is no node condition and no minimum reclaim, and no other pod pays for the prediction.
import { greatest, least } from '../../../config/numbers/bytes.ts';
import { amountIn } from '../../../config/numbers/percent.ts';
import type { Signal, Threshold } from '../../../config/signal.ts';
import type { PressureOrder } from '../../model/eviction.ts';
import type { Readings, SignalReading } from '../../model/node.ts';
import type { Observation } from '../../model/observation.ts';
import type { Pod } from '../../model/pod.ts';
import type { ChoiceContext } from './innocence.ts';
import { serve } from './serve.ts';
import { type MemoryTrend, timeLeftMs, withSample } from './signals/memory-trend.ts';
import { usableWithReserve } from './signals/own-pages.ts';
import type { EvictionPolicy } from './state/policy.ts';
import { type UsageSample, usageOf } from './state/state.ts';
import { RUNNING_OUT_MS } from './thresholds/confirmation.ts';

/** Pods are sampled once a threshold is this many lookaheads away, so that their growth is known in time. */
const SAMPLED_LOOKAHEADS = 2;
const SAMPLES_PER_LOOKAHEAD = 8;

/** Whether this tick should read the usage of pods for the lookahead. */
export function isSampleDue(
  samples: readonly UsageSample[],
  trend: MemoryTrend,
  { readings, atMs }: Pick<Observation, 'readings' | 'atMs'>,
  policy: EvictionPolicy,
): boolean {
  const ageMs = atMs - (samples.at(-1)?.atMs ?? -Infinity);
  return isApproaching(trend, readings, policy) && ageMs * SAMPLES_PER_LOOKAHEAD >= (policy.lookaheadMs ?? 0);
}

/** The samples of the last lookahead; none while no threshold is near. */
export function withUsageSample(
  samples: readonly UsageSample[],
  trend: MemoryTrend,
  { atMs, readings, usage }: Observation,
  policy: EvictionPolicy,
): readonly UsageSample[] {
  if (!isApproaching(trend, readings, policy)) return [];
  return usage !== undefined && isSampleDue(samples, trend, { readings, atMs }, policy)
    ? withSample(samples, { atMs, readings, usage }, policy.lookaheadMs)
    : samples;
}

/** Whether observations come too rarely for the three samples that a leak takes to show. */
export function areSamplesTooRare(
  samples: readonly UsageSample[],
  { lookaheadMs = Infinity }: EvictionPolicy,
): boolean {
  const [before, now] = samples.slice(-2);
  return before !== undefined && now !== undefined && 2 * (now.atMs - before.atMs) > lookaheadMs;
}

function isApproaching(trend: MemoryTrend, readings: Readings, policy: EvictionPolicy): boolean {
  const { lookaheadMs, thresholds } = policy;
  if (lookaheadMs === undefined) return false;
  return thresholdsAhead(thresholds, readings).some(({ threshold, reading, headroomBytes }) => {
    const share = Number(headroomBytes) / Number(usableWithReserve(reading));
    return timeLeftMs(trend, threshold.signal) * share < SAMPLED_LOOKAHEADS * lookaheadMs;
  });
}

interface ThresholdAhead {
  readonly threshold: Threshold;
  readonly reading: SignalReading;
  readonly headroomBytes: bigint;
}

/** By the honest number only: the kubelet's also falls while there is page cache left to reclaim. */
function thresholdsAhead(thresholds: readonly Threshold[], readings: Readings): readonly ThresholdAhead[] {
  return thresholds.flatMap((threshold) => {
    const reading = readings.get(threshold.signal);
    if (threshold.type !== 'hard' || reading?.isHonest !== true) return [];
    const headroomBytes = usableWithReserve(reading) - amountIn(threshold.value, reading.capacity);
    return headroomBytes < 0n ? [] : [{ threshold, reading, headroomBytes }];
  });
}

/** The eviction of the pod that is first in line, if it exceeds its request and is about to use up the headroom by itself. */
export function earlyEviction(context: ChoiceContext): PressureOrder | undefined {
  const { state, observation, policy } = context;
  if (state.usageSamples.at(-1)?.atMs !== observation.atMs) return undefined;
  for (const { threshold, reading, headroomBytes } of thresholdsAhead(
    policy.thresholds,
    observation.readings,
  )) {
    // A slower leak leaves time enough after the crossing.
    if (timeLeftMs(state.memory.trend, threshold.signal) >= RUNNING_OUT_MS) continue;
    for (const pod of observation.pods) {
      const expectedGrowthBytes = recentGrowthBytes(pod, threshold.signal, state.usageSamples);
      if (expectedGrowthBytes <= headroomBytes) continue;
      const order = evictionAt(threshold, { ...reading, expectedGrowthBytes }, context);
      if (order?.pod === pod && exceedsRequest(order)) return order;
    }
  }
  return undefined;
}

/** What the threshold would lead to with this reading, under all of its safeguards, unless that is a stand-in for another pod. */
function evictionAt(
  threshold: Threshold,
  reading: SignalReading,
  context: ChoiceContext,
): PressureOrder | undefined {
  const readings = new Map(context.observation.readings).set(threshold.signal, reading);
  const observation = { ...context.observation, readings };
  const {
    evictions: [order],
    withheld,
  } = serve([threshold], [], { ...context, observation });
  if (order === undefined || withheld.length > 0) return undefined;
  const ahead = order.candidates.slice(
    0,
    order.candidates.findIndex(({ uid }) => uid === order.pod.uid),
  );
  return ahead.some(({ uid }) => uid !== null && context.state.failures.has(uid)) ? undefined : order;
}

function exceedsRequest({ pod, candidates }: PressureOrder): boolean {
  return candidates.some(({ uid, overRequest }) => uid === pod.uid && (overRequest ?? 0n) > 0n);
}

/**
 * What a pod has taken from a signal over the samples. The lookahead expects as much again at most: less if the pod has slowed
 * down, or if most of it was one allocation.
 */
function recentGrowthBytes(pod: Pod, signal: Signal, samples: readonly UsageSample[]): bigint {
  const held = samples.flatMap((sample) => heldBytes(pod, sample) ?? []);
  const left = samples.flatMap(({ readings }) => readings.get(signal) ?? []).map(usableWithReserve);
  const steps = held.slice(1).map((bytes, index) => bytes - (held[index] ?? bytes));
  const atLatestPaceBytes = (steps.at(-1) ?? 0n) * BigInt(steps.length);
  const grownBytes = steps.reduce((sum, step) => sum + step, 0n);
  const fallenBytes = greatest(0n, ...left) - (left.at(-1) ?? 0n);
  const withoutLargestBytes = grownBytes - greatest(0n, ...steps);
  return least(grownBytes, fallenBytes, 2n * atLatestPaceBytes, 2n * withoutLargestBytes);
}

/** A pod's memory without its page cache; undefined if the statistics do not tell them apart. */
function heldBytes(pod: Pod, { usage }: UsageSample): bigint | undefined {
  const { memoryWorkingSetBytes, activeFileBytes } = usageOf(pod, usage) ?? {};
  return memoryWorkingSetBytes === undefined || activeFileBytes === undefined
    ? undefined
    : memoryWorkingSetBytes - activeFileBytes;
}
