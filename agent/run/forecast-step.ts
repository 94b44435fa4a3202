import type { ForecastSettings } from '#config/nodeqos/settings.ts';
import { ForecastAnnouncer } from '../decide/forecast/announcer.ts';
import { Forecaster } from '../decide/forecast/forecaster.ts';
import { freshReadings } from '../decide/signals/plausibility.ts';
import type { EvictionDecision } from '../model/eviction.ts';
import type { Forecast } from '../model/forecast.ts';
import type { NodeReader } from '../ports.ts';
import type { EventReporter } from './event-reporter.ts';
import type { EvictionRules, TickInput } from './eviction/rules.ts';

interface ForecastConfiguration {
  readonly reader: NodeReader;
  readonly eviction: EvictionRules;
  readonly forecast?: ForecastSettings;
}

/**
 * The part of a tick that makes forecasts. Its samples survive a reload, unless the window, horizon or memory accounting changes.
 */
export class ForecastStep {
  readonly #reporter: EventReporter;
  readonly #announcer = new ForecastAnnouncer();
  #current: { readonly key: string; readonly forecaster: Forecaster } | undefined;

  constructor(reporter: EventReporter) {
    this.#reporter = reporter;
  }

  async run(
    { atMs, signals, pods: { pods = [] } }: TickInput,
    decision: EvictionDecision,
    { reader, eviction, forecast }: ForecastConfiguration,
  ): Promise<readonly Forecast[]> {
    if (forecast === undefined) return [];
    const { accounting, thresholds } = eviction.policy;
    const key = [forecast.windowMs, forecast.horizonMs, accounting?.availability, accounting?.swap].join();
    if (this.#current?.key !== key)
      this.#current = { key, forecaster: new Forecaster({ ...forecast, accounting }) };
    const readings = freshReadings(signals.readings, atMs, eviction.maxSampleAgeMs);
    const input = { atMs, readings, pods, layout: signals.layout, usage: () => reader.usage(pods, 'totals') };
    const forecasts = this.#current.forecaster.update(input, thresholds);
    if (forecast.announce) {
      const notices = this.#announcer.update(atMs, forecasts, decision.thresholds, forecast);
      await this.#reporter.events(notices.map((notice) => ({ kind: 'forecast', ...notice })));
    }
    return forecasts;
  }
}
