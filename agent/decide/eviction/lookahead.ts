// eviction.lookahead: evicts a leaking pod shortly before it takes the node below a hard threshold. The threshold is not met yet,
// so there is no node condition and no minimum reclaim, and only a growing pod is evicted.

import type { PressureOrder } from '#agent/model/eviction.ts';
import type { Readings, SignalReading } from '#agent/model/node.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { Pod } from '#agent/model/pod.ts';
import { least } from '#config/numbers/bytes.ts';
import type { Threshold } from '#config/signal.ts';
import {
  isFalling,
  type MemoryTrend,
  suddenFallBytes,
  timeLeftMs,
  timeToFallMs,
} from '../signals/memory-trend.ts';
import { chooseEvictions } from './choose.ts';
import type { MemoryHistory } from './history/history.ts';
import { podsCausingDrop, RISE_WINDOW_MS } from './history/rise.ts';
import { untilLimitBytes } from './history/until-limit.ts';
import type { EvictionPolicy } from './state/policy.ts';
import { failureOf, pendingOf } from './state/record.ts';
import { podKey, usageOf } from './state/state.ts';
import { EXHAUSTION_HORIZON_MS } from './thresholds/confirmation.ts';
import { type HardMemoryThreshold, hardMemoryThresholds } from './thresholds/thresholds.ts';
import type { Context } from './verdict/context.ts';
import { verdict } from './verdict/verdict.ts';

/** Sampling starts two lookahead periods before an expected threshold crossing, so that the pods' growth is known in time. */
const SAMPLED_LOOKAHEADS = 2;
/**
 * A sudden drop by over 1/8 of the distance to a threshold also starts the sampling of pods. Such a drop may have begun just
 * before the tick, so it may be much faster than it looks.
 */
const SUDDEN_PARTS = 8n;
const SAMPLES_PER_LOOKAHEAD = 8;
/** Pods are sampled at least this many times before a threshold is expected to be crossed, so that a leak shows in time. */
const SAMPLES_BEFORE_CROSSING = 4;

/** The time until the lookahead needs the next sample of the pods; Infinity while no threshold is near. */
export function nextSampleInMs(
  { samples, trend }: MemoryHistory,
  { readings, atMs }: Pick<Observation, 'readings' | 'atMs'>,
  policy: EvictionPolicy,
): number {
  const intervalMs = sampleIntervalMs(trend, readings, policy);
  if (intervalMs === undefined) return Infinity;
  return Math.max(0, (samples.at(-1)?.atMs ?? -Infinity) + intervalMs - atMs);
}

/** Whether a threshold is near enough for pods to be sampled. */
export function isLookingAhead(trend: MemoryTrend, readings: Readings, policy: EvictionPolicy): boolean {
  return sampleIntervalMs(trend, readings, policy) !== undefined;
}

/** Whether ticks are too far apart to take the three samples that detect a leak within the lookahead. */
export function areSamplesTooRare(trend: MemoryTrend, readings: Readings, policy: EvictionPolicy): boolean {
  const [before, now] = [...trend.values()][0]?.slice(-2) ?? [];
  if (before === undefined || now === undefined || !isLookingAhead(trend, readings, policy)) return false;
  return 2 * (now.atMs - before.atMs) > (policy.lookaheadMs ?? Infinity);
}

/** How often to sample the pods; undefined while no threshold is near. */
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

/**
 * The hard memory thresholds that are not crossed yet. Only signals that count reclaimable page cache as available are included,
 * since the kubelet's memory.available also falls when that cache grows.
 */
function thresholdsAhead(
  thresholds: readonly Threshold[],
  readings: Readings,
): readonly HardMemoryThreshold[] {
  return hardMemoryThresholds(thresholds, readings).filter(
    ({ reading, headroomBytes }) => reading.isHonest === true && headroomBytes >= 0n,
  );
}

/**
 * The thresholds that would be crossed within eviction.lookahead. One is left out if memory would last for EXHAUSTION_HORIZON_MS, since
 * there is then time to evict after the crossing.
 */
export function aboutToBeCrossed(
  trend: MemoryTrend,
  readings: Readings,
  { lookaheadMs, thresholds }: EvictionPolicy,
): readonly HardMemoryThreshold[] {
  if (lookaheadMs === undefined) return [];
  return thresholdsAhead(thresholds, readings).filter(
    ({ threshold: { signal }, headroomBytes }) =>
      timeToFallMs(trend, signal, Number(headroomBytes)) < lookaheadMs &&
      timeLeftMs(trend, signal) < EXHAUSTION_HORIZON_MS,
  );
}

/**
 * An early eviction of the first evictable pod. It requires that a threshold is about to be crossed, and that this pod, or the pod
 * that it makes room for, is growing beyond its request.
 */
export function earlyEviction(context: Context): PressureOrder | undefined {
  const { state, observation, policy } = context;
  if (state.history.samples.at(-1)?.atMs !== observation.atMs) return undefined;
  const near = aboutToBeCrossed(state.history.trend, observation.readings, policy);
  for (const { threshold, reading, headroomBytes } of near) {
    const { pod, expectedGrowthBytes = 0n } = nextLeakVictim(threshold, context) ?? {};
    if (expectedGrowthBytes <= headroomBytes) continue;
    const order = evictionAt(threshold, { ...reading, expectedGrowthBytes }, context);
    if (order?.pod === pod) return order;
  }
  return undefined;
}

/**
 * The next pod to evict, and how much all the pods that grow beyond their requests are expected to add within eviction.lookahead.
 * Undefined unless that pod, or the pod that it makes room for, is one of them.
 */
function nextLeakVictim(
  threshold: Threshold,
  context: Context,
): { readonly pod: Pod; readonly expectedGrowthBytes: bigint } | undefined {
  const { state, observation, policy } = context;
  const { queue, next } = verdict(threshold.signal, threshold, context);
  const { pods, fallBytesPerMs } = podsCausingDrop(state.history.samples, threshold.signal);
  const withinLookahead = (bytesPerMs: number): bigint =>
    BigInt(Math.round(bytesPerMs * (policy.lookaheadMs ?? 0)));
  const expectedOf = (pod: Pod): bigint => {
    const { bytesPerMs = 0, takenBytes = 0n } = pods.get(pod.cgroupUid ?? '') ?? {};
    const usage = observation.usage && usageOf(pod, observation.usage);
    const headroomBytes = untilLimitBytes(pod, usage, state.history.samples, RISE_WINDOW_MS);
    // Be cautious: a pod that has grown by 200Mi so far is expected to add at most another 200Mi.
    return least(withinLookahead(bytesPerMs), takenBytes, headroomBytes ?? takenBytes);
  };
  if (next?.exceeds !== true || expectedOf(next.roomFor?.pod ?? next.pod) === 0n) return undefined;
  const ofPodsBytes = queue
    .filter(({ candidate }) => candidate.exceeds && pendingOf(podKey(candidate.pod), state) === undefined)
    .reduce((sum, { candidate }) => sum + expectedOf(candidate.pod), 0n);
  return { pod: next.pod, expectedGrowthBytes: least(ofPodsBytes, withinLookahead(fallBytesPerMs)) };
}

/**
 * The eviction that the threshold would cause at this predicted reading. Returns undefined if a pod that ranks before the victim
 * was skipped because of a failed eviction or eviction.limits.perOwner.
 */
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
  const hasFailed = ahead.some(({ uid }) => uid !== null && failureOf(uid, context.state) !== undefined);
  return hasFailed ? undefined : order;
}
