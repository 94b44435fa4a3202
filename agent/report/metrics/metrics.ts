import { readdirSync } from 'node:fs';
import { enforcedPolicy, type ProtectionSettings } from '#agent/decide/rereads/outcome.ts';
import type { Lru } from '#agent/model/node.ts';
import { PROTECTION_STATES, type ProtectionOutcome } from '#agent/model/rereads.ts';
import type { ContainerHistory, WatchedContainer } from '#agent/model/sizing.ts';
import type { EventSink } from '#agent/ports.ts';
import { visible } from '#agent/text/visible.ts';
import { containerMetrics } from './container-metrics.ts';
import { EVENT_METRICS } from './event-metrics.ts';
import type { MetricSet } from './metric-set.ts';
import { tickMetrics } from './tick-metrics.ts';
import { sizeMetrics, trialMetrics } from './workload-metrics.ts';

/** Metrics of the agent, for Prometheus. */
export interface Metrics extends EventSink {
  /** Returns all metrics in the Prometheus text format. */
  text(): Promise<string>;
  readonly contentType: string;
}

/** The sources that are read at each scrape. */
interface MetricSources {
  readonly stats?: () => ProcessUsage;
  readonly containers?: () => readonly WatchedContainer[];
  readonly protection?: () => ProtectionSettings & { readonly outcome: ProtectionOutcome };
  /** The bytes that system services have refaulted, by top-level cgroup. */
  readonly serviceRefaults?: () => ReadonlyMap<string, bigint | undefined>;
  readonly profile?: () => string;
  readonly lru?: () => Lru | undefined;
  readonly workloads?: () => readonly ContainerHistory[] | undefined;
}

/** Cardinality is bounded by signals, thresholds, QoS classes, components, the latest victims, and caps on containers and workloads. */
export async function createMetrics(
  version: string,
  {
    stats = processUsage,
    containers = () => [],
    protection,
    serviceRefaults,
    profile,
    lru,
    workloads,
  }: MetricSources = {},
): Promise<Metrics> {
  // Import dynamically, so that prom-client is loaded only if metrics are enabled.
  const { MetricSet } = await import('./metric-set.ts');
  const metrics = new MetricSet();
  metrics
    .gauge('nodeqos_build_info', 'The running version of nodeqos, as a label. The value is always 1.', [
      'version',
    ])
    .set({ version }, 1);
  for (const declare of [tickMetrics, ...EVENT_METRICS, trialMetrics]) declare(metrics);
  metrics.scraped(
    'nodeqos_profile_info',
    'The active profile, as a label. The value is always 1.',
    ['profile'],
    () => (profile === undefined ? [] : [[{ profile: profile() }, 1]]),
  );
  metrics.scraped(
    'nodeqos_node_lru_info',
    'The LRU that the kernel uses, classic or multi-generational, as a label. The value is always 1.',
    ['lru'],
    () => {
      const inUse = lru?.();
      return inUse === undefined ? [] : [[{ lru: inUse }, 1]];
    },
  );
  // Each cgroup has a series, because a sum would fall when one of them is removed, and that reads as a reset of the counter.
  metrics.scraped(
    'nodeqos_service_memory_refaulted_bytes_total',
    'Page cache that system services had to read again after it was reclaimed, in bytes, by top-level cgroup.',
    ['cgroup'],
    () => Array.from(serviceRefaults?.() ?? [], ([cgroup, bytes]) => [{ cgroup: visible(cgroup) }, bytes]),
  );
  let outcome: ProtectionOutcome | undefined;
  metrics.scraped(
    'nodeqos_protection_verdict',
    'The verdict on protection, as nodeqos status shows it. The current state has the value 1, and the others have 0.',
    ['state'],
    () => PROTECTION_STATES.map((state) => [{ state }, outcome && Number(state === outcome.state)]),
  );
  const showSizes = sizeMetrics(metrics);
  const sampleProcess = processMetrics(metrics);
  const containerText = containerMetrics(new MetricSet());
  return {
    name: 'metrics',
    event: metrics.event,
    tick: metrics.tick,
    text: async () => {
      sampleProcess(stats());
      showSizes(workloads?.());
      const present = metrics.lastTick && protection?.();
      outcome = present?.outcome;
      const enforced = present && enforcedPolicy(present);
      return `${await metrics.text()}\n${await containerText(containers(), enforced, outcome, metrics.lastTick?.atMs)}`;
    },
    contentType: metrics.registry.contentType,
  };
}

/** The agent's own resource usage. */
export interface ProcessUsage {
  readonly cpuSeconds: number;
  readonly residentBytes: number;
  readonly startedAtSeconds: number;
  /** undefined if /proc/self/fd cannot be read. */
  readonly openDescriptors: number | undefined;
}

/** The current resource usage of this process. */
export function processUsage(): ProcessUsage {
  const { user, system } = process.cpuUsage();
  return {
    cpuSeconds: (user + system) / 1e6,
    residentBytes: process.memoryUsage.rss(),
    startedAtSeconds: performance.timeOrigin / 1000,
    openDescriptors: openDescriptors(),
  };
}

/** Counts the open file descriptors, except the one that is used to list them. */
function openDescriptors(): number | undefined {
  try {
    return readdirSync('/proc/self/fd').length - 1;
  } catch {
    return undefined;
  }
}

/** The process metrics that every exporter has, under their customary names. Returns the function that sets them. */
function processMetrics(metrics: MetricSet): (usage: ProcessUsage) => void {
  let usage: ProcessUsage | undefined;
  const show = (key: keyof ProcessUsage, name: string, help: string): void => {
    metrics.scraped(name, help, [], () => [[{}, usage?.[key]]]);
  };
  show('cpuSeconds', 'process_cpu_seconds_total', 'User and system CPU time of the agent, in seconds.');
  show('residentBytes', 'process_resident_memory_bytes', 'Resident memory of the agent, in bytes.');
  show(
    'startedAtSeconds',
    'process_start_time_seconds',
    'Time at which the agent started, in seconds since the epoch.',
  );
  show('openDescriptors', 'process_open_fds', 'Open file descriptors of the agent.');
  return (now) => {
    usage = now;
  };
}
