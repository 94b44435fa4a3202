import type { ShortageConfirmation, ThresholdStatus } from '#agent/model/eviction.ts';
import type { Forecast } from '#agent/model/forecast.ts';
import type { Readings, SignalReading } from '#agent/model/node.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { OverviewSignal, OverviewThreshold, Severity } from '#agent/model/overview.ts';
import { byNumber, byText, orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { amountIn } from '#config/numbers/percent.ts';
import { isProtectThreshold, type Signal, type Threshold } from '#config/signal.ts';
import type { GrowthSample } from '../eviction/history/history.ts';
import { type Headroom, headroomOf } from '../eviction/protect/headroom.ts';
import { untilDue } from '../eviction/protect/rule.ts';
import { usageOf } from '../eviction/state/state.ts';
import type { TimedReadings } from '../eviction/thresholds/evaluate.ts';
import { urgencyOrder } from '../eviction/thresholds/thresholds.ts';
import { delayByLimitsMs, limitedGrowth } from '../forecast/pod-growth.ts';
import { type MemoryAccounting, residentOnly } from '../signals/accounting.ts';
import { type MemoryTrend, NOISE_BYTES } from '../signals/memory-trend.ts';
import { availableForThresholds } from '../signals/own-pages.ts';
import { measuredUsage, starvedResource } from '../signals/usage.ts';
import { changePerMinute, isLastingFall, keepsFalling, type OverviewSample, shareOfFall } from './rates.ts';

/** A threshold is near within this share of the capacity, or within this time at the present rate. */
const NEAR_SHARE = 0.05;
const NEAR_MS = 10 * MINUTE_MS;
/** With less time left than this, the rate comes from the last few seconds alone, since a longer average would react too late. */
const IMMINENT_MS = 30_000;

const SEVERITIES: readonly Severity[] = ['met', 'near', 'ok'];

export interface Trends {
  /** Only a steadily falling signal has a forecast. If a threshold has several, the first counts. */
  readonly forecasts?: readonly Forecast[];
  /** Made by `overviewSample`, the last one from the present observation. */
  readonly samples?: readonly OverviewSample[];
  /**
   * The agent's samples of the last few seconds under `availability: honest`. They show a leak to a viewer who has just connected.
   */
  readonly memoryTrend?: MemoryTrend;
}

/** Trends, plus the pods, whose limits may stop their growth. */
interface PodTrends extends Trends {
  readonly observation: Pick<Observation, 'pods' | 'usage' | 'layout'>;
  readonly accounting?: MemoryAccounting;
}

/** A threshold's current state and forecast. */
export interface ThresholdOutlook extends OverviewThreshold {
  readonly threshold: Threshold;
  /** How far the signal is above the threshold. */
  readonly distance: number;
  /** Set only for a threshold that `protect` has derived. */
  readonly headroom: Headroom | undefined;
  /** The memory that the kernel can still swap out or reclaim before an OOM kill, beyond what the signal shows. */
  readonly reserve: number;
  readonly confirmedBy: ShortageConfirmation | undefined;
  /** The signal's rate of change, from which the predicted times are computed. */
  readonly ratePerMinute: number | null;
}

/** The thresholds of the observed signals, most urgent first. */
export function thresholdOutlooks(
  statuses: readonly ThresholdStatus[],
  { readings, atMs }: TimedReadings,
  trends: PodTrends,
  growthSamples: readonly GrowthSample[],
): readonly ThresholdOutlook[] {
  const thresholds = statuses.map(({ threshold }) => threshold);
  return statuses
    .flatMap(({ threshold, metSinceMs, confirmedBy }): readonly ThresholdOutlook[] => {
      const { signal, type, value, gracePeriodMs } = threshold;
      const reading = readings.get(signal);
      if (reading === undefined) return [];
      const amount = Number(amountIn(value, reading.capacity));
      const distance = Number(availableForThresholds(reading)) - amount;
      const ratePerMinute = shownRatePerMinute(signal, reading, thresholds, trends, growthSamples);
      const headroom = isProtectThreshold(threshold)
        ? headroomOf(threshold, reading, growthSamples)
        : undefined;
      const reserve = Number(reading.reserveBytes ?? 0n);
      const known = { threshold, type, amount, distance, headroom, reserve, confirmedBy, ratePerMinute };
      if (metSinceMs !== undefined) {
        const evictsInMs = Math.max(0, Math.ceil(metSinceMs + gracePeriodMs - atMs));
        return [{ ...known, severity: 'met', crossedInMs: null, evictsInMs }];
      }
      const crossedInMs = timeToCrossMs(known, trends);
      const dueInMs =
        headroom === undefined ? crossedInMs : timeUntilDueMs({ ...known, crossedInMs }, headroom, trends);
      const isNear =
        isNearby(distance, reading.capacity) ||
        [crossedInMs, dueInMs].some((ms) => ms !== null && ms < NEAR_MS);
      const evictsInMs = dueInMs === null ? null : Math.max(1, dueInMs + gracePeriodMs);
      return [{ ...known, severity: isNear ? 'near' : 'ok', crossedInMs, evictsInMs }];
    })
    .toSorted(byUrgency);
}

/** Whether a threshold at this distance is near, whatever the trend. */
export function isNearby(distance: number, capacity: bigint): boolean {
  return distance < Number(capacity) * NEAR_SHARE;
}

function lastingRatePerMinute(signal: Signal, { forecasts = [], samples = [] }: Trends): number | null {
  const forecast = forecasts.find(({ threshold }) => threshold.signal === signal);
  return forecast === undefined ? changePerMinute(samples, signal) : Math.round(-60 * forecast.fallPerSecond);
}

/**
 * The fastest fall in the last few seconds, or 0. A single step among several samples does not count, since memory often falls in
 * steps.
 */
function latestRatePerMinute(signal: Signal, { memoryTrend }: Trends): number {
  const samples = memoryTrend?.get(signal) ?? [];
  const rates = samples.flatMap((first, index) => {
    const since = samples.slice(index);
    const last = since.at(-1) ?? first;
    const isFall =
      first.bytes - last.bytes > NOISE_BYTES &&
      (samples.length === 2 || isLastingFall(since.map(({ bytes }) => bytes)));
    return isFall
      ? Math.round((Number(last.bytes - first.bytes) * MINUTE_MS) / (last.atMs - first.atMs))
      : [];
  });
  return Math.min(0, ...rates);
}

/** One rate for a signal and all its thresholds, so that amount, rate and times agree. */
function shownRatePerMinute(
  signal: Signal,
  reading: SignalReading,
  thresholds: readonly Threshold[],
  trends: Trends,
  growthSamples: readonly GrowthSample[],
): number | null {
  const [lasting, latest] = [lastingRatePerMinute(signal, trends), latestRatePerMinute(signal, trends)];
  const isImminent = thresholds.some((one) => {
    if (one.signal !== signal) return false;
    const distance = Number(availableForThresholds(reading) - amountIn(one.value, reading.capacity));
    const { toOomBytes = distance, cacheInUseBytes = 0n } = isProtectThreshold(one)
      ? headroomOf(one, reading, growthSamples)
      : {};
    return toOomBytes >= 0 && timeAtRateMs(distance - Number(cacheInUseBytes), latest) < IMMINENT_MS;
  });
  return isImminent ? Math.min(latest, lasting ?? 0) : lasting;
}

function timeAtRateMs(distance: number, ratePerMinute: number): number {
  return ratePerMinute < 0 ? Math.round((distance * MINUTE_MS) / -ratePerMinute) : Infinity;
}

/**
 * The time until a threshold is crossed. It never exceeds what the shown amount and rate imply, since a forecast at first mistakes
 * a sudden drop for a spike. A fall that is too uneven for a forecast gets a time once the threshold is near. Pods stop growing at
 * their limits, which can delay the crossing or rule it out.
 */
function timeToCrossMs(
  {
    threshold: { id, signal },
    distance,
    ratePerMinute,
  }: Pick<ThresholdOutlook, 'threshold' | 'distance' | 'ratePerMinute'>,
  trends: PodTrends,
): number | null {
  if (distance < 0) return null;
  const { forecasts = [], samples = [] } = trends;
  const atRateMs = timeAtRateMs(distance, ratePerMinute ?? 0);
  const forecast = forecasts.find(({ threshold }) => threshold.id === id);
  const isFalling = ratePerMinute === latestRatePerMinute(signal, trends) || keepsFalling(samples, signal);
  if (forecast === undefined && !(atRateMs < NEAR_MS && isFalling)) return null;
  const delayMs = Math.round(limitDelayMs(signal, distance, -(ratePerMinute ?? 0) / MINUTE_MS, trends));
  return delayMs === Infinity ? null : Math.min(forecast?.timeLeftMs ?? Infinity, atRateMs) + delayMs;
}

/** How much the pods' limits delay the crossing. Each pod is assumed to keep the share of the fall that it had in the samples. */
function limitDelayMs(signal: Signal, distance: number, fallPerMs: number, trends: PodTrends): number {
  if (starvedResource(signal) !== 'memory' || fallPerMs <= 0) return 0;
  const { samples = [], observation, accounting } = trends;
  const { pods, usage = new Map(), layout } = observation;
  const resident = { signal, layout, compat: 'nodeqos', accounting: residentOnly(accounting) } as const;
  const limited = pods.flatMap((pod) => {
    const perMs = fallPerMs * shareOfFall(samples, pod.cgroupUid ?? '', signal);
    return limitedGrowth(pod, perMs, measuredUsage(usageOf(pod, usage), resident)) ?? [];
  });
  return delayByLimitsMs(limited, fallPerMs, distance);
}

/** `untilDue` for a signal that changes at this rate per minute. */
export function untilDueAt(headroom: Headroom, ratePerMinute: number | null): ReturnType<typeof untilDue> {
  return untilDue(headroom, Math.max(0, -(ratePerMinute ?? 0)) / MINUTE_MS);
}

/**
 * The time until an eviction is due. That can be later than the forecast crossing, since growth may continue below a derived
 * threshold.
 */
function timeUntilDueMs(
  outlook: Omit<ThresholdOutlook, 'severity' | 'evictsInMs'>,
  headroom: Headroom,
  trends: PodTrends,
): number | null {
  const { distance, crossedInMs, ratePerMinute } = outlook;
  const fall = Number(untilDueAt(headroom, ratePerMinute).bytes);
  if (fall < 0) return null;
  const leftMs = (crossedInMs ?? Infinity) + timeAtRateMs(fall - distance, ratePerMinute ?? 0);
  return leftMs === Infinity
    ? timeToCrossMs({ ...outlook, distance: fall }, { ...trends, forecasts: [] })
    : leftMs;
}

const isMemory = ({ threshold }: ThresholdOutlook): boolean => starvedResource(threshold.signal) === 'memory';

/** Orders thresholds by urgency. While none is near, memory comes first, so that occasional disk writes do not reorder the pods. */
const byUrgency = orderedBy<ThresholdOutlook>(
  whereFirst(({ severity }) => severity !== 'ok'),
  whereFirst((outlook) => outlook.severity !== 'ok' || isMemory(outlook)),
  byNumber(({ evictsInMs }) => evictsInMs ?? Number.MAX_VALUE),
  byNumber((outlook) =>
    outlook.evictsInMs === null && isMemory(outlook) ? outlook.distance : Number.MAX_VALUE,
  ),
  (a, b) => urgencyOrder(a.threshold, b.threshold),
);

/** Every observed signal with its thresholds. */
export function overviewSignals(
  readings: Readings,
  outlooks: readonly ThresholdOutlook[],
  trends: Trends,
): readonly OverviewSignal[] {
  return [...readings]
    .map(([signal, reading]): OverviewSignal => {
      const own = outlooks.filter(({ threshold }) => threshold.signal === signal);
      const cacheBytes = own.find(({ headroom }) => headroom !== undefined)?.headroom?.cacheInUseBytes ?? 0n;
      return {
        signal,
        available: Number(availableForThresholds(reading)),
        ...(cacheBytes > 0n && { cacheInUse: Number(cacheBytes) }),
        capacity: Number(reading.capacity),
        changePerMinute: own[0]?.ratePerMinute ?? lastingRatePerMinute(signal, trends),
        severity: SEVERITIES.find((one) => own.some(({ severity }) => severity === one)) ?? 'ok',
        thresholds: own
          .map(({ type, amount, severity, crossedInMs, evictsInMs }) => ({
            type,
            amount,
            severity,
            crossedInMs,
            evictsInMs,
          }))
          .toSorted(byNumber(({ amount }) => -amount)),
      };
    })
    .toSorted(
      orderedBy(
        whereFirst(({ signal }) => signal === 'memory.available'),
        byNumber(({ severity }) => SEVERITIES.indexOf(severity)),
        whereFirst(({ thresholds }) => thresholds.length > 0),
        byText(({ signal }) => signal),
      ),
    );
}
