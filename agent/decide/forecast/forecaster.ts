import type { Forecast } from '#agent/model/forecast.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { UsageByUid } from '#agent/model/pod.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Signal, Threshold } from '#config/signal.ts';
import { isMet } from '../eviction/thresholds/thresholds.ts';
import type { MemoryAccounting } from '../signals/accounting.ts';
import { NOISE_BYTES } from '../signals/memory-trend.ts';
import { availableForThresholds } from '../signals/own-pages.ts';
import { isInBytes } from '../signals/usage.ts';
import { ForecastPodGrowth, GROWTH_SEGMENTS } from './pod-growth.ts';
import { BUCKETS_PER_WINDOW, type Decline, SEGMENTS, Trend } from './trend.ts';

export interface ForecastRules {
  /** How long a signal has to fall steadily before a forecast is made. */
  readonly windowMs: number;
  /**
   * A warning is given only if the threshold will be reached within this time. Measuring the pods starts earlier, when twice this
   * time is left, so that the warning can name the pod that is growing.
   */
  readonly horizonMs: number;
  readonly accounting?: MemoryAccounting;
}

export interface ForecastInput extends Pick<Observation, 'atMs' | 'readings' | 'pods' | 'layout'> {
  /** Called only while a threshold is approaching, since reading every pod is expensive. */
  readonly usage: () => UsageByUid | undefined;
}

/** A threshold that a signal is falling towards. The growing pods and their limits are not taken into account yet. */
interface Approach {
  readonly threshold: Threshold;
  readonly timeLeftMs: number;
  readonly decline: Decline;
  /** The present distance to the threshold. In contrast, `decline.level` assumes that the decline is still going on. */
  readonly headroom: number;
}

/** The counterpart of NOISE_BYTES for inodes and process IDs. */
const NOISE_COUNT = 16;

function noiseOf(signal: Signal): number {
  return isInBytes(signal) ? Number(NOISE_BYTES) : NOISE_COUNT;
}

/** Predicts when thresholds will be met, and which pods are the cause. The same observations give the same forecasts. */
export class Forecaster {
  readonly #rules: ForecastRules;
  readonly #trends = new Map<Signal, Trend>();
  readonly #watched = new Map<Signal, { readonly growth: ForecastPodGrowth; readonly untilMs: number }>();
  #bucket: number | undefined;
  #forecasts: readonly { readonly forecast: Forecast; readonly decline: Decline }[] = [];

  constructor(rules: ForecastRules) {
    this.#rules = rules;
  }

  /** Takes the next observation. Returns the thresholds that are being approached, soonest first; recomputed once per bucket. */
  update(input: ForecastInput, thresholds: readonly Threshold[]): readonly Forecast[] {
    const { atMs, readings } = input;
    const { windowMs } = this.#rules;
    for (const [signal, reading] of readings) {
      const trend = this.#trends.get(signal) ?? new Trend(windowMs);
      this.#trends.set(signal, trend);
      trend.add(atMs, Number(availableForThresholds(reading)));
    }
    const bucket = Math.floor(atMs / (windowMs / BUCKETS_PER_WINDOW));
    if (bucket !== this.#bucket) {
      this.#bucket = bucket;
      const forecasts = thresholds.flatMap((one) => this.#approach(one, input, SEGMENTS) ?? []);
      // Pods are measured from the first sign of a decline, so that their growth is known once it is confirmed.
      const suspected = thresholds.flatMap((one) => this.#approach(one, input, GROWTH_SEGMENTS) ?? []);
      this.#measurePods([...forecasts, ...suspected], input);
      this.#forecasts = forecasts
        .flatMap((one) => {
          const forecast = this.#withPods(one);
          return forecast === undefined ? [] : { forecast, decline: one.decline };
        })
        .sort((a, b) => a.forecast.timeLeftMs - b.forecast.timeLeftMs);
    }
    return this.#forecasts.flatMap(({ forecast, decline }) => {
      const { threshold } = forecast;
      const reading = readings.get(threshold.signal);
      const isAhead =
        reading !== undefined &&
        !isMet(threshold, reading) &&
        thresholds.some(({ id }) => id === threshold.id) &&
        this.#trends.get(threshold.signal)?.hasEnded(decline, noiseOf(threshold.signal)) !== true;
      return isAhead ? forecast : [];
    });
  }

  #approach(threshold: Threshold, { readings }: ForecastInput, segments: number): Approach | undefined {
    const { signal, value } = threshold;
    const reading = readings.get(signal);
    if (reading === undefined || isMet(threshold, reading)) return undefined;
    const decline = this.#trends.get(signal)?.decline(noiseOf(signal), segments);
    if (decline === undefined) return undefined;
    const amount = Number(amountIn(value, reading.capacity));
    return {
      threshold,
      timeLeftMs: Math.max(0, decline.level - amount) / decline.perMs,
      decline,
      headroom: Number(availableForThresholds(reading)) - amount,
    };
  }

  #measurePods(approaches: readonly Approach[], input: ForecastInput): void {
    const { windowMs, horizonMs, accounting } = this.#rules;
    const { atMs, pods, layout } = input;
    for (const { threshold, timeLeftMs } of approaches) {
      if (timeLeftMs > 2 * horizonMs) continue;
      const growth = this.#watched.get(threshold.signal)?.growth ?? new ForecastPodGrowth(windowMs);
      this.#watched.set(threshold.signal, { growth, untilMs: atMs + windowMs });
    }
    for (const [signal, { untilMs }] of this.#watched) if (atMs > untilMs) this.#watched.delete(signal);
    const usage = this.#watched.size === 0 ? undefined : input.usage();
    if (usage === undefined) return;
    for (const [signal, { growth }] of this.#watched) {
      growth.add(atMs, pods, usage, { signal, layout, compat: 'nodeqos', accounting });
    }
  }

  /**
   * Adds the growing pods to a forecast. Undefined if their memory limits will stop the decline before it reaches the threshold.
   */
  #withPods({ threshold, timeLeftMs, decline, headroom }: Approach): Forecast | undefined {
    const growth = this.#watched.get(threshold.signal)?.growth;
    const delayMs = growth?.delayMs(decline, headroom) ?? 0;
    if (delayMs === Infinity) return undefined;
    const fallPerSecond = decline.perMs * 1000;
    const growing = growth?.fastest(fallPerSecond);
    return {
      threshold,
      timeLeftMs: Math.round(timeLeftMs + delayMs),
      fallPerSecond,
      growing,
    };
  }
}
