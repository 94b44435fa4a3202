import type { WatchedContainer } from '../../model/sizing.ts';
import type { TickRecord } from '../../model/tick.ts';
import type { EventSink } from '../../ports.ts';
import { ContainerMetrics } from './container-metrics.ts';
import { EventMetrics } from './event-metrics.ts';
import type { MetricKinds } from './metric-kinds.ts';
import { MitigationMetrics } from './mitigation-metrics.ts';
import { OomMetrics } from './oom-metrics.ts';
import { ProcessMetrics, type ProcessUsage, processUsage } from './process-metrics.ts';
import { TickMetrics } from './tick-metrics.ts';

/** Metrics of the agent, for Prometheus. */
export interface Metrics extends EventSink {
  /** In the text format of Prometheus. */
  text(): Promise<string>;
  readonly contentType: string;
}

/** What is read at each scrape. */
interface MetricSources {
  readonly stats?: () => ProcessUsage;
  readonly containers?: () => readonly WatchedContainer[];
}

/**
 * Metrics in their own registry, following Prometheus' conventions for names and units. Cardinality is bounded by signals,
 * thresholds, QoS classes, components, the latest OOM victims and a cap on containers. An unknown value has no series and is never reported as
 * 0.
 */
export async function createMetrics(
  version: string,
  { stats = processUsage, containers = () => [] }: MetricSources = {},
): Promise<Metrics> {
  const { Counter, Gauge, Histogram, Registry } = await import('./prom-client.ts');
  const kinds: MetricKinds = { Counter, Gauge, Histogram };
  const registry = new Registry();
  const registers = [registry];
  new Gauge({
    name: 'nodeqos_build_info',
    help: 'The version that runs; always 1.',
    labelNames: ['version'],
    registers,
  }).set({ version }, 1);
  const ticks = new TickMetrics(kinds, registers);
  const events = new EventMetrics(kinds, registers);
  const oomKills = new OomMetrics(kinds, registers);
  const ofContainers = new ContainerMetrics(kinds, new Registry());
  const mitigations = new MitigationMetrics(kinds, registers);
  const process = new ProcessMetrics(kinds, registers);
  let last: TickRecord | undefined;
  return {
    name: 'metrics',
    event: (timed) => {
      events.count(timed.event);
      mitigations.count(timed.event);
      if (timed.event.kind === 'oom-kill') oomKills.count(timed.event, timed.wallMs);
    },
    tick: (record) => {
      last = record;
      ticks.count(record);
      events.expect(record.decision.thresholds.map(({ threshold }) => threshold.signal));
    },
    text: async () => {
      // Gauges are set on scrape, to keep ticks cheap.
      if (last !== undefined) ticks.show(last);
      process.show(stats());
      return `${await registry.metrics()}\n${await ofContainers.text(containers(), last?.atMs)}`;
    },
    contentType: registry.contentType,
  };
}
