// eviction.lookahead: evicts a leaking pod shortly before it takes the node below a hard threshold. The threshold is not met,
// so there is no node condition and no minimum reclaim, and no other pod pays for the prediction.
import { greatest, least } from '../../../config/numbers/bytes.ts';
import type { Signal, Threshold } from '../../../config/signal.ts';
import type { PressureOrder } from '../../model/eviction.ts';
import type { Readings, SignalReading } from '../../model/node.ts';
import type { Observation } from '../../model/observation.ts';
import type { Pod, UsageDetail } from '../../model/pod.ts';
import { chooseEvictions } from './choose.ts';
import { MAX_SLOWER } from './growth/rise.ts';
import { podUnreclaimableBytes, roomToLimitBytes } from './growth/samples.ts';
import {
  isFalling,
  type MemoryTrend,
  suddenFallBytes,
  timeLeftMs,
  timeToFallMs,
  withSample,
} from './signals/memory-trend.ts';
import { usableWithReserve } from './signals/own-pages.ts';
import type { EvictionPolicy } from './state/policy.ts';
import { podKey, type UsageSample, usageOf } from './state/state.ts';
import { RUNNING_OUT_MS } from './thresholds/confirmation.ts';
import { type HardMemoryThreshold, hardMemoryThresholds } from './thresholds/thresholds.ts';
import type { Context } from './verdict/case.ts';
import { verdict } from './verdict/verdict.ts';

/** Pods are sampled once a threshold is this many lookaheads away, so that their growth is known in time. */
const SAMPLED_LOOKAHEADS = 2;
/** A sudden fall by one such part of the headroom starts the sampling too, since only the next tick can tell its rate. */
const SUDDEN_PARTS = 8n;
const SAMPLES_PER_LOOKAHEAD = 8;
/** A leak that starts within a lookahead of the threshold is sampled faster, so that it shows before the crossing. */
const SAMPLES_BEFORE_CROSSING = 4;

/** When the usage of pods is next due for the lookahead: 0 at this tick, Infinity while no threshold is near. */
export function nextSampleInMs(
  samples: readonly UsageSample[],
  trend: MemoryTrend,
  { readings, atMs }: Pick<Observation, 'readings' | 'atMs'>,
  policy: EvictionPolicy,
): number {
  const intervalMs = sampleIntervalMs(trend, readings, policy);
  if (intervalMs === undefined) return Infinity;
  return Math.max(0, (samples.at(-1)?.atMs ?? -Infinity) + intervalMs - atMs);
}

/** What to read of pods for this tick's sample, if one is due: all that a ranking needs only if an eviction can follow. */
export function usageToSample(
  samples: readonly UsageSample[],
  trend: MemoryTrend,
  now: Pick<Observation, 'readings' | 'atMs'>,
  policy: EvictionPolicy,
): UsageDetail | undefined {
  if (nextSampleInMs(samples, trend, now, policy) > 0) return undefined;
  const mayEvict = thresholdsAhead(policy.thresholds, now.readings).some(
    ({ threshold, headroomBytes }) => recentFallBytes(threshold.signal, [...samples, now]) > headroomBytes,
  );
  return mayEvict ? 'totals' : 'memory';
}

/** The samples of the last lookahead; none while no threshold is near. */
export function withUsageSample(
  samples: readonly UsageSample[],
  trend: MemoryTrend,
  { atMs, readings, usage }: Observation,
  policy: EvictionPolicy,
): readonly UsageSample[] {
  const dueInMs = nextSampleInMs(samples, trend, { readings, atMs }, policy);
  if (dueInMs === Infinity) return [];
  return usage !== undefined && dueInMs === 0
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

/** undefined while no threshold is near. */
function sampleIntervalMs(
  trend: MemoryTrend,
  readings: Readings,
  { lookaheadMs, thresholds }: EvictionPolicy,
): number | undefined {
  if (lookaheadMs === undefined || !isFalling(trend)) return undefined;
  let intervalMs: number | undefined;
  for (const { threshold, headroomBytes } of thresholdsAhead(thresholds, readings)) {
    const crossedInMs = timeToFallMs(trend, threshold.signal, Number(headroomBytes));
    const isSudden = suddenFallBytes(trend, threshold.signal) * SUDDEN_PARTS > headroomBytes;
    if (isSudden || crossedInMs < SAMPLED_LOOKAHEADS * lookaheadMs)
      intervalMs = Math.min(
        intervalMs ?? lookaheadMs / SAMPLES_PER_LOOKAHEAD,
        crossedInMs / SAMPLES_BEFORE_CROSSING,
      );
  }
  return intervalMs;
}

/** By the honest number only: the kubelet's also falls while there is page cache left to reclaim. */
function thresholdsAhead(
  thresholds: readonly Threshold[],
  readings: Readings,
): readonly HardMemoryThreshold[] {
  return hardMemoryThresholds(thresholds, readings).filter(
    ({ reading, headroomBytes }) => reading.isHonest === true && headroomBytes >= 0n,
  );
}

/** The eviction of the pod that is first in line, if it is among those that are about to use up the headroom. */
export function earlyEviction(context: Context): PressureOrder | undefined {
  const { state, observation, policy } = context;
  if (state.usageSamples.at(-1)?.atMs !== observation.atMs) return undefined;
  for (const { threshold, reading, headroomBytes } of thresholdsAhead(
    policy.thresholds,
    observation.readings,
  )) {
    // A slower leak leaves time enough after the crossing.
    if (timeLeftMs(state.memory.trend, threshold.signal) >= RUNNING_OUT_MS) continue;
    const fallenBytes = recentFallBytes(threshold.signal, state.usageSamples);
    const leak = fallenBytes > headroomBytes ? leakOfFirstInLine(threshold, context) : undefined;
    const expectedGrowthBytes = least(leak?.growthBytes ?? 0n, fallenBytes);
    if (expectedGrowthBytes <= headroomBytes) continue;
    const order = evictionAt(threshold, { ...reading, expectedGrowthBytes }, context);
    if (order?.pod === leak?.pod) return order;
  }
  return undefined;
}

/** The pod that is first in line, if it is one of the leakers, and the growth of all pods above their requests. */
function leakOfFirstInLine(
  threshold: Threshold,
  context: Context,
): { readonly pod: Pod; readonly growthBytes: bigint } | undefined {
  const { state } = context;
  const { queue, next } = verdict(threshold.signal, threshold, context);
  if (next?.exceeds !== true) return undefined;
  const { pod } = next;
  const evicted = new Set(state.pending.map(podKey));
  const overRequest = queue
    .map(({ candidate }) => candidate)
    .filter((one) => one.exceeds && !evicted.has(podKey(one.pod)));
  const growth = overRequest.map((one) => recentGrowthBytes(one.pod, state.usageSamples));
  const isLeaking = recentGrowthBytes(pod, state.usageSamples) * MAX_SLOWER >= greatest(0n, ...growth);
  return isLeaking ? { pod, growthBytes: growth.reduce((sum, bytes) => sum + bytes, 0n) } : undefined;
}

/** What the threshold would lead to with this reading, under all of its safeguards, unless that is a stand-in for another pod. */
function evictionAt(
  threshold: Threshold,
  reading: SignalReading,
  context: Context,
): PressureOrder | undefined {
  const readings = new Map(context.observation.readings).set(threshold.signal, reading);
  const observation = { ...context.observation, readings };
  const {
    evictions: [order],
    withheld,
  } = chooseEvictions([threshold], [], { ...context, observation });
  if (order === undefined || withheld.length > 0) return undefined;
  const ahead = order.candidates.slice(
    0,
    order.candidates.findIndex(({ uid }) => uid === order.pod.uid),
  );
  return ahead.some(({ uid }) => uid !== null && context.state.failures.has(uid)) ? undefined : order;
}

/** How far a signal has fallen over the samples. Growth that other pods made room for does not show in it. */
function recentFallBytes(signal: Signal, samples: readonly Pick<UsageSample, 'readings'>[]): bigint {
  const left = samples.flatMap(({ readings }) => readings.get(signal) ?? []).map(usableWithReserve);
  return greatest(0n, ...left) - (left.at(-1) ?? 0n);
}

/**
 * What a pod has taken over the samples. The lookahead expects as much again at most: less if the pod has slowed down, if
 * most of it was one allocation, or if its limit is near.
 */
function recentGrowthBytes(pod: Pod, samples: readonly UsageSample[]): bigint {
  // Statistics that do not tell page cache from the rest show no growth.
  const held = samples
    .map(({ usage }) => usageOf(pod, usage))
    .filter((usage) => usage?.memoryWorkingSetBytes !== undefined && usage.activeFileBytes !== undefined)
    .map(podUnreclaimableBytes);
  const steps = held.slice(1).map((bytes, index) => bytes - (held[index] ?? bytes));
  const atLatestPaceBytes = (steps.at(-1) ?? 0n) * BigInt(steps.length);
  const grownBytes = steps.reduce((sum, step) => sum + step, 0n);
  const withoutLargestBytes = grownBytes - greatest(0n, ...steps);
  const latest = samples.at(-1);
  const roomBytes = roomToLimitBytes(pod, latest && usageOf(pod, latest.usage)) ?? grownBytes;
  return greatest(0n, least(grownBytes, roomBytes, 2n * atLatestPaceBytes, 2n * withoutLargestBytes));
}
