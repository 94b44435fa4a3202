import type { Compatibility } from '#agent/decide/pods/resources.ts';
import { strayWarnings } from '#agent/decide/pods/stray-processes.ts';
import { accountingRules, countedReadings } from '#agent/decide/signals/accounting.ts';
import { withMemoryDetails } from '#agent/decide/signals/kernel-availability.ts';
import {
  memoryCapacityIn,
  plausiblePodUsage,
  plausibleReadings,
} from '#agent/decide/signals/plausibility.ts';
import { filesystemLayout, signalReadings, withoutHugepages } from '#agent/decide/signals/signals.ts';
import type { LoadContext } from '#agent/inputs/params.ts';
import { documentIn, readSummaryText } from '#agent/inputs/summary.ts';
import type { ReportedMemory } from '#agent/model/memory-use.ts';
import type { FilesystemLayout, Readings } from '#agent/model/node.ts';
import type { UsageByUid } from '#agent/model/pod.ts';
import { readCgroupUsage } from '#agent/observe/node/cgroup-usage.ts';
import { scanMemory } from '#agent/observe/node/kernel-availability.ts';
import { hugepageReservation, readMeminfo } from '#agent/observe/node/machine.ts';
import { readNodeCounters, swapUseIn } from '#agent/observe/node/node-counters.ts';
import { findStrayProcesses } from '#agent/observe/pods/stray-processes.ts';
import type { SummaryStatistics } from '#agent/observe/summary/summary.ts';
import { humanDuration } from '#agent/text/human.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { LoadedNode } from './load-node.ts';
import { anonymousOutsidePods, summaryMemory } from './summary-memory.ts';

/** Resource usage per pod. */
export interface UsageStatistics {
  readonly usage: UsageByUid;
  readonly layout: FilesystemLayout;
  /** The node's signals, from the same source as `usage`. */
  readonly readings: Readings;
  readonly warnings: readonly Warning[];
}

/**
 * Reads usage from the node's summary if it has one, else from the cgroup tree. Like the agent, drops impossible readings
 * with a warning; the kubelet has no such guard. Throws Failure.
 */
export function loadUsage(node: LoadedNode, compat: Compatibility = 'nodeqos'): UsageStatistics {
  const { capacityBytes, ...read } = readUsage(node, compat);
  if (compat === 'kubelet') return read;
  const { usage, unavailableReasons } = plausiblePodUsage(read.usage, node.pods, capacityBytes);
  const { readings, unavailableReasons: rejected } = plausibleReadings(read.readings);
  const ofNode = rejected.map((whyUnavailable) => `${whyUnavailable}; the agent evicts no pod for it`);
  const stray = strayWarnings(node.root && findStrayProcesses(node.root.cgroups));
  return {
    ...read,
    usage,
    readings,
    warnings: [...read.warnings, ...stray, ...[...ofNode, ...unavailableReasons].map(impossible)],
  };
}

function impossible(message: string): Warning {
  return warning('impossible-reading', message);
}

/** Usage as it was read, with the capacity from the same source. */
interface UncheckedUsage extends UsageStatistics {
  readonly capacityBytes?: bigint;
}

function readUsage(node: LoadedNode, compat: Compatibility): UncheckedUsage {
  const summary = node.summary && readSummaryText(node.summary, node);
  if (summary !== undefined) {
    const { usage, layout, readings } = summary;
    return {
      usage,
      layout,
      readings,
      capacityBytes: memoryCapacityIn(readings),
      warnings: summaryWarnings(summary),
    };
  }
  const { root, layout, pods, machine } = node;
  if (root === undefined) {
    const message = 'usage is unknown offline, so no pod is measured; give --stats summary:PATH';
    return {
      usage: new Map(),
      layout: 'single',
      readings: new Map(),
      warnings: [warning('no-usage', message)],
    };
  }
  const { counters } = readNodeCounters(root, layout, machine);
  const read = readCgroupUsage(root.cgroups, layout, pods, {
    swap: swapUseIn(readMeminfo(root.files)),
    compat,
    files: root.files,
  });
  return {
    ...read,
    layout: filesystemLayout(counters.filesystems),
    readings: signalReadings(counters),
    capacityBytes: machine.memoryCapacityBytes,
  };
}

/** Warns that no pod is measured when ranking by disk or inodes without a summary, since cgroups do not account for those. */
export function storageWarning(node: LoadedNode): readonly Warning[] {
  if (node.root === undefined || node.summary !== undefined) return [];
  const message =
    'the cgroup tree has no disk or inode usage, so no pod is measured; give --stats summary:PATH';
  return [warning('storage-not-measured', message)];
}

/** One sample of the eviction signals. */
export interface SignalStatistics {
  readonly readings: Readings;
  /** Pod usage, if the source is a summary. */
  readonly usage?: UsageByUid;
  readonly warnings: readonly Warning[];
}

/** Reads the signals, from a summary or from /proc, the tree and the disks; impossible ones are left out. Throws Failure. */
export function loadReadings(node: LoadedNode): SignalStatistics {
  const read = readSignals(node);
  const { readings, unavailableReasons } = plausibleReadings(read.readings);
  return {
    ...read,
    readings: withKernelAvailability(readings, node),
    warnings: [...read.warnings, ...unavailableReasons.map(impossible)],
  };
}

function withKernelAvailability(readings: Readings, node: LoadedNode): Readings {
  const { root, layout, machine, nodeqos } = node;
  if (root === undefined) return readings;
  const { counters } = readNodeCounters(root, layout, machine);
  const totals = { ...counters, psi: counters.memoryPressure };
  const detailed = withMemoryDetails(readings, totals, scanMemory({ ...node, root }, totals));
  return countedReadings(detailed, accountingRules(nodeqos.eviction, 'nodeqos').accounting);
}

function readSignals(node: LoadedNode): SignalStatistics {
  const summary = node.summary && readSummaryText(node.summary, node);
  const { root, layout, machine } = node;
  if (summary !== undefined) {
    const readings = withoutHugepages(
      summary.readings,
      hugepageReservation(readMeminfo(root?.files), machine),
    );
    return { readings, usage: summary.usage, warnings: summaryWarnings(summary) };
  }
  if (root === undefined) {
    const message = 'offline no signal is observed; give --stats summary:PATH';
    return { readings: new Map(), warnings: [warning('no-signals', message)] };
  }
  const { counters, warnings } = readNodeCounters(root, layout, machine);
  return { readings: signalReadings(counters), warnings };
}

/** The age at which a summary counts as stale. A kubelet samples every 10 to 20 s, and the rest allows for clock skew. */
const STALE_AFTER_MS = 120_000;
const DAY_MS = 86_400_000;

/**
 * Warns about a stale summary. The warning is only logged and is not part of the output document, so the same input always gives
 * the same document.
 */
export function warnIfStale({ summary }: LoadedNode, readings: Readings, context: LoadContext): void {
  const timesMs = [...readings.values()].flatMap(({ atMs }) => atMs ?? []);
  if (summary === undefined || timesMs.length === 0) return;
  const atMs = readings.get('memory.available')?.atMs ?? Math.max(...timesMs);
  const ageMs = Date.now() - atMs;
  if (ageMs <= STALE_AFTER_MS) return;
  const age = ageMs < 2 * DAY_MS ? humanDuration(ageMs) : `${Math.floor(ageMs / DAY_MS)} days`;
  context.warn(
    `${summary.file}: the statistics are ${age} old (${new Date(atMs).toISOString()}), so this is the node as it was then; fetch them again for its present state`,
  );
}

function summaryWarnings({ caveats }: SummaryStatistics): readonly Warning[] {
  return caveats.map((message) => warning('summary-doubtful', message));
}

/** The memory of pods and containers in the node's summary, if it has one. Throws Failure 65. */
export function loadReportedMemory({ summary }: LoadedNode): ReportedMemory | undefined {
  return summary && summaryMemory(documentIn(summary));
}

/** The anonymous memory outside all pods, from the node's summary if it has one. Throws Failure 65. */
export function loadOutsideBytes({ summary }: LoadedNode): bigint | undefined {
  return summary && anonymousOutsidePods(documentIn(summary));
}
