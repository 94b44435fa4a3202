import type { ThresholdStatus } from '#agent/model/eviction.ts';
import type { Forecast, ForecastNotice } from '#agent/model/forecast.ts';
import type { ForecastRules } from './forecaster.ts';

/** A warning stays in effect until the threshold is more than this many horizons away, so that it does not flap. */
const WITHDRAWN_AT_HORIZONS = 1.5;
/** For this long after a false alarm, warn only once the threshold is within half the horizon, since the load may be periodic. */
const HOLD_OFF_MS = 3_600_000;

interface Announced {
  readonly forecast: Forecast;
  /** When the threshold was last near or met. */
  nearAtMs: number;
  wasMet: boolean;
}

/** Turns each tick's forecasts into one warning per approach to a threshold, and withdraws a warning that does not come true. */
export class ForecastAnnouncer {
  readonly #announced = new Map<string, Announced>();
  readonly #withdrawnAtMs = new Map<string, number>();

  update(
    atMs: number,
    forecasts: readonly Forecast[],
    statuses: readonly ThresholdStatus[],
    { horizonMs, windowMs }: ForecastRules,
  ): readonly ForecastNotice[] {
    const due = forecasts.filter((forecast) => this.#isDue(forecast, atMs, horizonMs));
    for (const forecast of due)
      this.#announced.set(forecast.threshold.id, { forecast, nearAtMs: atMs, wasMet: false });
    const notices = due.map((forecast) => ({ forecast, over: false }));
    for (const [id, announced] of this.#announced) {
      const isMet = statuses.some(
        (one) => one.threshold.id === id && (one.met === true || one.isDeferred === true),
      );
      const isNear = forecasts.some(
        (one) => one.threshold.id === id && one.timeLeftMs <= horizonMs * WITHDRAWN_AT_HORIZONS,
      );
      announced.wasMet ||= isMet;
      if (isMet || isNear) announced.nearAtMs = atMs;
      if (atMs - announced.nearAtMs < windowMs) continue;
      this.#announced.delete(id);
      if (announced.wasMet) continue;
      this.#withdrawnAtMs.set(id, atMs);
      notices.push({ forecast: announced.forecast, over: true });
    }
    return notices;
  }

  /**
   * Whether to warn now. While there is time, the warning waits until it can name a growing pod. A warning without a name is
   * repeated once a pod is known.
   */
  #isDue({ threshold: { id }, timeLeftMs, growing }: Forecast, atMs: number, horizonMs: number): boolean {
    const before = this.#announced.get(id)?.forecast;
    if (before !== undefined) return before.growing?.[0] === undefined && growing?.[0] !== undefined;
    const isTooSoon = atMs - (this.#withdrawnAtMs.get(id) ?? -Infinity) < HOLD_OFF_MS;
    return timeLeftMs <= (isTooSoon || growing?.[0] === undefined ? horizonMs / 2 : horizonMs);
  }
}
