import { readdirSync } from 'node:fs';
import type { MetricSet } from './metric-set.ts';

/** The agent's own resource usage. */
export interface ProcessUsage {
  readonly cpuSeconds: number;
  readonly residentBytes: number;
  readonly startedAtSeconds: number;
  /** undefined where /proc does not show them. */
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

/** Without the one that the counting itself needs. */
function openDescriptors(): number | undefined {
  try {
    return readdirSync('/proc/self/fd').length - 1;
  } catch {
    return undefined;
  }
}

/** The process metrics that every exporter has, under their customary names. Returns the function that sets them. */
export function processMetrics(metrics: MetricSet): (usage: ProcessUsage) => void {
  let usage: ProcessUsage | undefined;
  const show = (key: keyof ProcessUsage, name: string, help: string): void => {
    metrics.scraped(name, help, [], () => [[{}, usage?.[key]]]);
  };
  show('cpuSeconds', 'process_cpu_seconds_total', 'User and system CPU time of the agent, in seconds.');
  show('residentBytes', 'process_resident_memory_bytes', 'Resident memory of the agent, in bytes.');
  show(
    'startedAtSeconds',
    'process_start_time_seconds',
    'When the agent was started, in seconds since the epoch.',
  );
  show('openDescriptors', 'process_open_fds', 'Open file descriptors of the agent.');
  return (now) => {
    usage = now;
  };
}
