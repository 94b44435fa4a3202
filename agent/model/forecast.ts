import type { Signal, Threshold } from '#config/signal.ts';
import type { Open } from '#config/text/open-enum.ts';

/** A pod whose usage of a signal's resource rises steadily. */
export interface GrowingPod {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
  /** Bytes, or a count. */
  readonly growthPerSecond: number;
}

/** When a steadily falling signal will reach a threshold. */
export interface Forecast {
  readonly threshold: Threshold;
  readonly timeLeftMs: number;
  /** Bytes, or a count. */
  readonly fallPerSecond: number;
  /** Fastest first. Empty if no pod accounts for the fall; absent until pods have been measured for long enough. */
  readonly growing?: readonly GrowingPod[];
}

/** A forecast in JSON documents. */
export interface ForecastEntry extends Omit<Forecast, 'threshold'> {
  readonly signal: Open<Signal>;
  readonly type: Open<Threshold['type']>;
  readonly value: Threshold['value'];
}

/** A warning that a threshold will be met soon or, with `over`, its withdrawal. */
export interface ForecastNotice {
  readonly forecast: Forecast;
  readonly over: boolean;
}
