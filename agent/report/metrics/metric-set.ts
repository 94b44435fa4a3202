// Import prom-client's files directly. Its index also loads the Pushgateway and default metrics, and with them TLS, zlib and
// OpenTelemetry.
import Counter from 'prom-client/lib/counter.js';
import Gauge from 'prom-client/lib/gauge.js';
import Histogram from 'prom-client/lib/histogram.js';
import Registry from 'prom-client/lib/registry.js';
import type { AgentEvent, TimedEvent } from '#agent/model/agent-event.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import { labelText } from './label-text.ts';

/** An unknown value has no series. It is never reported as 0. */
export type Value = number | bigint | undefined;
/** Labels that are given as text are printed as they are. */
export type Series = readonly [labels: Readonly<Record<string, string>> | string, value: Value];

type EventOf<K extends AgentEvent['kind']> = Extract<AgentEvent, { kind: K }>;

/** Declares metrics, and feeds them with the agent's events and ticks. They are printed in the order of declaration. */
export class MetricSet {
  readonly registry = new Registry();
  readonly #registers = [this.registry];
  readonly #onEvent: ((timed: TimedEvent) => void)[] = [];
  readonly #onTick: ((record: TickRecord) => void)[] = [];
  readonly #scraped = new Map<string, () => readonly Series[]>();
  lastTick: TickRecord | undefined;

  /** Every combination of the given label values starts at 0, since a rate needs a series before the first event. */
  counter<L extends string>(name: string, help: string, labels: Record<L, readonly string[]>): Counter<L> {
    const counter = new Counter({ name, help, labelNames: Object.keys(labels), registers: this.#registers });
    let combinations: Record<string, string>[] = [{}];
    for (const [label, values] of Object.entries<readonly string[]>(labels))
      combinations = combinations.flatMap((others) => values.map((value) => ({ ...others, [label]: value })));
    for (const combination of combinations) counter.inc(combination, 0);
    return counter;
  }

  gauge<L extends string>(name: string, help: string, labelNames: readonly L[]): Gauge<L> {
    return new Gauge({ name, help, labelNames, registers: this.#registers });
  }

  histogram(name: string, help: string, buckets: number[]): Histogram {
    return new Histogram({ name, help, buckets, registers: this.#registers });
  }

  /**
   * Declares a metric that is read at each scrape, which keeps ticks cheap. It is a counter if its name ends in `_total`, else a
   * gauge.
   */
  scraped(name: string, help: string, labelNames: readonly string[], read: () => readonly Series[]): void {
    const config = { name, help, labelNames, registers: this.#registers };
    const metric = name.endsWith('_total') ? new Counter(config) : new Gauge(config);
    // prom-client starts a metric without labels at 0, which would look like a measurement.
    if (labelNames.length === 0) metric.remove();
    this.#scraped.set(name, read);
  }

  /** Prints all metrics. Scraped series bypass prom-client, which would validate, hash, store and copy the labels of each. */
  async text(): Promise<string> {
    const parts: string[] = [];
    for (const { name } of this.registry.getMetricsAsArray()) {
      const lines = seriesLines(name, this.#scraped.get(name)?.() ?? []);
      parts.push([await this.registry.getSingleMetricAsString(name), ...lines].join('\n'));
    }
    return `${parts.join('\n\n')}\n`;
  }

  on<K extends AgentEvent['kind']>(kind: K, update: (event: EventOf<K>, wallMs: number) => void): void {
    this.#onEvent.push(({ event, wallMs }) => {
      if (event.kind === kind) update(event as EventOf<K>, wallMs);
    });
  }

  onTick(update: (record: TickRecord) => void): void {
    this.#onTick.push(update);
  }

  readonly event = (timed: TimedEvent): void => {
    for (const update of this.#onEvent) update(timed);
  };

  readonly tick = (record: TickRecord): void => {
    this.lastTick = record;
    for (const update of this.#onTick) update(record);
  };
}

/** The format allows each series only once, so of several values the last one counts. */
function seriesLines(name: string, all: readonly Series[]): Iterable<string> {
  const lines = new Map<string, string>();
  for (const [labels, value] of all) {
    if (value === undefined) continue;
    const text = typeof labels === 'string' ? labels : labelText(labels);
    const number = value === Number.POSITIVE_INFINITY ? '+Inf' : Number(value);
    lines.set(text, text === '' ? `${name} ${number}` : `${name}{${text}} ${number}`);
  }
  return lines.values();
}
