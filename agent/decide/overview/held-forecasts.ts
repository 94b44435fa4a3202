import type { Forecast } from '#agent/model/forecast.ts';
import type { Observation } from '#agent/model/observation.ts';
import { isMet } from '../eviction/thresholds/thresholds.ts';
import { NOISE_BYTES } from '../signals/memory-trend.ts';
import { availableForThresholds } from '../signals/own-pages.ts';
import { isInBytes } from '../signals/usage.ts';

/** A forecast stays on screen for this long, so that it does not flicker when one late sample interrupts a steady decline. */
const HOLD_MS = 5000;

/** A forecast, with the time and the signal's amount when it was made. */
export interface HeldForecast {
  readonly forecast: Forecast;
  readonly atMs: number;
  readonly available: bigint;
}

/**
 * The forecasts to show: the new ones, or else the last ones for a little longer. A forecast is dropped as soon as its threshold is
 * met or its signal has risen, as after an eviction.
 */
export function heldForecasts(
  held: readonly HeldForecast[],
  forecasts: readonly Forecast[],
  { atMs, readings }: Pick<Observation, 'atMs' | 'readings'>,
): readonly HeldForecast[] {
  if (forecasts.length > 0)
    return forecasts.flatMap((forecast) => {
      const reading = readings.get(forecast.threshold.signal);
      return reading === undefined ? [] : { forecast, atMs, available: availableForThresholds(reading) };
    });
  return held.filter(({ forecast: { threshold }, atMs: madeAtMs, available }) => {
    const reading = readings.get(threshold.signal);
    if (reading === undefined || isMet(threshold, reading) || atMs - madeAtMs >= HOLD_MS) return false;
    return availableForThresholds(reading) - available <= (isInBytes(threshold.signal) ? NOISE_BYTES : 0n);
  });
}
