import { amountIn } from '../../../config/numbers/percent.ts';
import type { Signal, Threshold } from '../../../config/signal.ts';
import type { ThresholdStatus } from '../../model/eviction.ts';
import type { Forecast } from '../../model/forecast.ts';
import type { Readings } from '../../model/node.ts';
import type { OverviewSignal, OverviewThreshold, Severity } from '../../model/overview.ts';
import { byNumber, byText, orderedBy, whereFirst } from '../../text/ordered-by.ts';
import { type MemoryTrend, timeToFallMs } from '../eviction/signals/memory-trend.ts';
import { usable } from '../eviction/signals/own-pages.ts';
import { starvedResource } from '../eviction/signals/usage.ts';
import type { TimedReadings } from '../eviction/thresholds/evaluate.ts';
import { urgencyOrder } from '../eviction/thresholds/thresholds.ts';
import { changePerMinute, keepsFalling, type Sample } from './rates.ts';

/** A threshold is near within this share of the capacity, or within this time at the present rate. */
const NEAR_SHARE = 0.05;
const NEAR_MS = 10 * 60_000;
/** With less time left than this, the last seconds count by themselves: a longer look would come too late. */
const IMMINENT_MS = 30_000;

const SEVERITIES: readonly Severity[] = ['met', 'near', 'ok'];

export interface Trends {
  /** Only a steady fall has one. Of several for a threshold, the first counts. */
  readonly forecasts?: readonly Forecast[];
  /** Made by `overviewSample`, the last one from the present observation. */
  readonly samples?: readonly Sample[];
  /** The last seconds as an agent under honest availability keeps them. They show a leak to a viewer who has just come. */
  readonly memoryTrend?: MemoryTrend;
}

/** Where a threshold stands and where it is heading. */
export interface ThresholdOutlook extends OverviewThreshold {
  readonly threshold: Threshold;
  /** How far the signal is above it. */
  readonly distance: number;
}

/** The thresholds of observed signals, the one that will evict first at the front. */
export function thresholdOutlooks(
  statuses: readonly ThresholdStatus[],
  { readings, atMs }: TimedReadings,
  trends: Trends,
): readonly ThresholdOutlook[] {
  return statuses
    .flatMap(({ threshold, metSinceMs }): readonly ThresholdOutlook[] => {
      const { signal, type, value, gracePeriodMs } = threshold;
      const reading = readings.get(signal);
      if (reading === undefined) return [];
      const amount = Number(amountIn(value, reading.capacity));
      const distance = Number(usable(reading)) - amount;
      const known = { threshold, type, amount, distance };
      if (metSinceMs !== undefined) {
        const evictsInMs = Math.max(0, Math.ceil(metSinceMs + gracePeriodMs - atMs));
        return [{ ...known, severity: 'met', crossedInMs: null, evictsInMs }];
      }
      const crossedInMs = timeToCrossMs(threshold, distance, trends);
      const isNear = isNearby(distance, reading.capacity) || (crossedInMs ?? Infinity) < NEAR_MS;
      const evictsInMs = crossedInMs === null ? null : Math.max(1, crossedInMs + gracePeriodMs);
      return [{ ...known, severity: isNear ? 'near' : 'ok', crossedInMs, evictsInMs }];
    })
    .toSorted(byUrgency);
}

/** Whether a threshold at this distance is near, whatever the trend. */
export function isNearby(distance: number, capacity: bigint): boolean {
  return distance < Number(capacity) * NEAR_SHARE;
}

function ratePerMinute(signal: Signal, { forecasts = [], samples = [] }: Trends): number | null {
  const forecast = forecasts.find(({ threshold }) => threshold.signal === signal);
  return forecast === undefined ? changePerMinute(samples, signal) : Math.round(-60 * forecast.fallPerSecond);
}

/**
 * Never longer than the amount and the rate beside it give: a forecast takes a sudden drop for a spike at first. A fall that
 * is too uneven for a forecast has a time once the threshold is near.
 */
function lastingTimeLeftMs({ id, signal }: Threshold, distance: number, trends: Trends): number | null {
  const { forecasts = [], samples = [] } = trends;
  const rate = ratePerMinute(signal, trends) ?? 0;
  const atRateMs = rate < 0 ? Math.round((distance * 60_000) / -rate) : Infinity;
  const forecast = forecasts.find(({ threshold }) => threshold.id === id);
  if (forecast !== undefined) return Math.min(forecast.timeLeftMs, atRateMs);
  return atRateMs < NEAR_MS && keepsFalling(samples, signal) ? atRateMs : null;
}

function timeToCrossMs(threshold: Threshold, distance: number, trends: Trends): number | null {
  if (distance < 0) return null;
  const lastingMs = lastingTimeLeftMs(threshold, distance, trends);
  const { memoryTrend = new Map() } = trends;
  const latestMs = Math.round(timeToFallMs(memoryTrend, threshold.signal, distance));
  return latestMs < Math.min(IMMINENT_MS, lastingMs ?? Infinity) ? latestMs : lastingMs;
}

const isMemory = ({ threshold }: ThresholdOutlook): boolean => starvedResource(threshold.signal) === 'memory';

/** On a calm node memory comes first, so that a disk that is written to now and then does not reorder the pods. */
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
      return {
        signal,
        available: Number(usable(reading)),
        capacity: Number(reading.capacity),
        changePerMinute: ratePerMinute(signal, trends),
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
