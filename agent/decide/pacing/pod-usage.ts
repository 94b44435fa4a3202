// Decides when a tick reads the pods' usage. That is expensive, so it happens mainly when available memory changes.

import type { Readings, SignalReading } from '#agent/model/node.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { UsageDetail } from '#agent/model/pod.ts';
import { idleThreshold } from '#config/eviction/derived.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Threshold } from '#config/signal.ts';
import type { GrowthSample, MemoryHistory } from '../eviction/history/history.ts';
import { cacheInUseBytes } from '../eviction/history/samples.ts';
import { aboutToBeCrossed, nextSampleInMs } from '../eviction/lookahead.ts';
import { headroomOf } from '../eviction/protect/headroom.ts';
import { crossedProtectThresholds } from '../eviction/protect/overruns.ts';
import { untilDue } from '../eviction/protect/rule.ts';
import type { EvictionPolicy } from '../eviction/state/policy.ts';
import { pendingEvictions } from '../eviction/state/record.ts';
import type { EvictionState } from '../eviction/state/state.ts';
import { evaluateThresholds } from '../eviction/thresholds/evaluate.ts';
import { hardMemoryThresholds } from '../eviction/thresholds/thresholds.ts';
import { NOISE_BYTES, timeToFallMs } from '../signals/memory-trend.ts';
import { availableForThresholds, bytesLeftBeforeOom } from '../signals/own-pages.ts';

/** Under `profile: protect`, pod usage is read at least this often, even if available memory does not change. */
const IDLE_INTERVAL_MS = MINUTE_MS;
const HEADROOM_DIVISOR = 8n;
/** Without `profile: protect`, sampling of pod usage starts this long before a threshold is expected to be crossed. */
const BEFORE_CROSSING_MS = 2000;
const CROSSING_INTERVAL_MS = 1000;

/**
 * Which pod statistics this tick must read, if any. They are expensive, so they are read only to rank pods, to sample their
 * growth, or to watch an evicted pod. Local storage limits are not considered here.
 */
export function neededUsage(
  state: EvictionState,
  readings: Readings,
  policy: EvictionPolicy,
  atMs: number,
): UsageDetail | undefined {
  const { past, history } = evaluateThresholds(state, { readings, atMs }, policy);
  if (past.some(({ signal }) => signal === 'pid.available')) return 'full';
  if (past.length > 0) return 'totals';
  const isAnyTerminating = pendingEvictions(state).some(({ goneAtMs }) => goneAtMs === undefined);
  const isDue =
    needsGrowthSample(history, { readings, atMs }, policy) ||
    nextSampleInMs(history, { readings, atMs }, policy) === 0;
  if (!isDue && !isAnyTerminating) return undefined;
  const mayEvict =
    (isDue && crossedProtectThresholds(history.samples, readings, policy).length > 0) ||
    aboutToBeCrossed(history.trend, readings, policy).length > 0;
  return mayEvict ? 'totals' : 'memory';
}

/** Whether this tick has to read the pods' usage in order to measure growth. */
function needsGrowthSample(
  { samples, trend }: MemoryHistory,
  { atMs, readings }: Pick<Observation, 'atMs' | 'readings'>,
  policy: EvictionPolicy,
): boolean {
  const { thresholds, evictsGrowingPod } = policy;
  const ageMs = atMs - (samples.at(-1)?.atMs ?? -Infinity);
  if (evictsGrowingPod !== true)
    return (
      ageMs >= CROSSING_INTERVAL_MS &&
      hardMemoryThresholds(thresholds, readings).some(
        ({ threshold, headroomBytes }) =>
          timeToFallMs(trend, threshold.signal, Number(headroomBytes)) < BEFORE_CROSSING_MS,
      )
    );
  return (
    ageMs >= IDLE_INTERVAL_MS ||
    hasEvictionBecomeDue(samples, readings, policy) ||
    thresholds.some((threshold) => {
      const reading = readings.get(threshold.signal);
      const thenBytes = samples.at(-1)?.leftBytes.get(threshold.signal);
      if (reading === undefined || thenBytes === undefined) return false;
      const fallBytes = thenBytes - bytesLeftBeforeOom(reading);
      const stepBytes = samplingStepBytes(threshold, reading, cacheInUseBytes(samples, reading));
      return fallBytes > stepBytes || -fallBytes > greatest(stepBytes, NOISE_BYTES);
    })
  );
}

/**
 * Whether an eviction has become due since the last sample. That can happen while available memory is unchanged, as when page cache
 * turns active and the kubelet counts it as used.
 */
function hasEvictionBecomeDue(
  samples: readonly GrowthSample[],
  now: Readings,
  policy: EvictionPolicy,
): boolean {
  const isDueAt = (readings: Readings): boolean =>
    crossedProtectThresholds(samples, readings, policy).some(
      ({ threshold, reading }) => untilDue(headroomOf(threshold, reading, samples), 0).bytes < 0n,
    );
  const last = samples.at(-1);
  return last !== undefined && isDueAt(now) && !isDueAt(last.readings);
}

/**
 * How far available memory may drop before pods are sampled again. The step shrinks as memory runs low, so that a slow leak is
 * detected.
 */
function samplingStepBytes(threshold: Threshold, reading: SignalReading, cacheBytes: bigint): bigint {
  const headroomShareTo = ({ value }: Threshold): bigint =>
    (availableForThresholds(reading) - cacheBytes - amountIn(value, reading.capacity)) / HEADROOM_DIVISOR;
  const aboveFloorBytes =
    bytesLeftBeforeOom(reading) - amountIn(idleThreshold(threshold).value, reading.capacity);
  return greatest(MIB, headroomShareTo(threshold), least(NOISE_BYTES, aboveFloorBytes / HEADROOM_DIVISOR));
}
