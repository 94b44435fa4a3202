import { defineCommand } from '#agent/cli/console/command.ts';
import { NODE_OPTIONS } from '#agent/cli/options.ts';
import { thresholdDistance } from '#agent/decide/eviction/thresholds/thresholds.ts';
import { forecastText } from '#agent/decide/forecast/describe.ts';
import type { SignalEntry, ThresholdEntry } from '#agent/decide/node/node-status.ts';
import { isNearby } from '#agent/decide/overview/signals.ts';
import { availableInForce } from '#agent/decide/signals/own-pages.ts';
import { amountText, valueText } from '#agent/decide/signals/usage.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { type Io, reportWarnings } from '#agent/io.ts';
import type { HostFacts } from '#agent/model/node.ts';
import { summaryLines } from '#agent/text/configuration-summary.ts';
import { counted, humanBytes, humanDuration } from '#agent/text/human.ts';
import {
  assumptionLines,
  imageLines,
  nobodyEvicts,
  storageLimitLines,
  verdictSentence,
} from '#agent/text/verdict.ts';
import { visible } from '#agent/text/visible.ts';
import { agentLines, leavesEvictionsToKubelet } from '#agent/tools/shared/agent-text.rules.ts';
import { thresholdBasisLines } from '#agent/tools/shared/basis-text.rules.ts';
import {
  AGENT_ADDRESS_OPTIONS,
  CLUSTER_OPTIONS,
  nodeParams,
  OUTPUT_OPTIONS,
  STATS_OPTIONS,
} from '#agent/tools/shared/options.ts';
import { drawTable, type OutputFormat, printDocument } from '#agent/tools/shared/print.ts';
import { wrapText } from '#agent/tools/shared/wrap-text.ts';
import { API_VERSION } from '#config/api-version.ts';
import { findAgentAlone } from './agent-alone.ts';
import { type GapEvidence, memoryGapNote } from './memory-gap.rules.ts';
import { evictorLine, memoryQosLines } from './memory-qos.rules.ts';
import type { NodeStatus } from './status.rules.ts';
import { readStatusWithHost, type StatusParams } from './status.ts';

export const statusCommand = defineCommand({
  signature: 'status',
  summary: 'Show the Memory QoS, signals and thresholds of a node',
  subjects: ['memory-qos', 'own-eviction', 'agent'],
  positionals: {},
  options: {
    ...NODE_OPTIONS,
    ...CLUSTER_OPTIONS,
    ...STATS_OPTIONS,
    ...AGENT_ADDRESS_OPTIONS,
    ...OUTPUT_OPTIONS,
    all: {
      type: 'boolean',
      default: false,
      describe: 'Show the signals even if evictions are left to the kubelet and none is near its threshold',
    },
  },
  run: async (args, io) => {
    const params = { ...nodeParams(args), listen: args.listen };
    const report = await readStatusWithHost(params, io).catch(async (error: unknown) => {
      if (error instanceof Failure) await printAgentAlone(params, args.output, io);
      throw error;
    });
    const { status, warnings, host } = report;
    const view = {
      ...report,
      columns: io.columns,
      isTerminal: io.isTerminal,
      nowMs: Date.now(),
      showsAll: args.all,
    };
    if (showsSignals(view)) io.alsoWarnAbout?.('kubelet-eviction');
    reportWarnings(io, warnings);
    const document = { apiVersion: API_VERSION, kind: 'NodeStatus', ...status, host, warnings };
    printDocument(io, args.output, document, () => statusTable(view));
    return EXIT.ok;
  },
});

async function printAgentAlone(params: StatusParams, output: OutputFormat, io: Io): Promise<void> {
  const agent = await findAgentAlone(params);
  if (agent === undefined) return;
  printDocument(io, output, { apiVersion: API_VERSION, kind: 'NodeStatus', agent }, () =>
    agentLines(agent, Date.now())
      .map((text) => line(io, text))
      .join(''),
  );
}

export interface StatusView {
  readonly columns: number;
  readonly isTerminal?: boolean;
  readonly status: NodeStatus;
  readonly host: HostFacts | undefined;
  readonly hugepagesBytes: bigint | undefined;
  readonly gapEvidence?: GapEvidence;
  readonly isKubeletsPolicy?: boolean;
  /** Whether to show the signals even if they call for no attention. */
  readonly showsAll?: boolean;
  /** Wall clock, milliseconds. */
  readonly nowMs: number;
}

/** Memory QoS, the agent and its settings, the signals if they matter, and then the pressure and the host. */
export function statusTable(view: StatusView): string {
  const { status } = view;
  return [
    ...openingLines(view).map((text) => line(view, text)),
    ...(showsSignals(view) ? evictionParts(view) : []),
    ...[...pressureLine(status), ...hostLine(view.host)].map((text) => line(view, text)),
  ]
    .join('')
    .replace(/\n+$/, '\n');
}

function openingLines({ status, nowMs }: StatusView): readonly string[] {
  const { memoryQos, agent, hasKubelet = false } = status;
  const ofAgent = agentLines(agent, nowMs);
  if (memoryQos === undefined) return ofAgent;
  const settings =
    agent?.summary === undefined ? [evictorLine(agent, hasKubelet)] : summaryLines(agent.summary);
  const gap = ofAgent.length === 0 ? [] : [''];
  return [...memoryQosLines(memoryQos, agent).map(visible), ...gap, ...ofAgent, ...settings.map(visible), ''];
}

/** The signals are left out where the kubelet evicts, as long as none is near its threshold. */
function showsSignals(view: StatusView): boolean {
  const { status, showsAll } = view;
  const isQuiet = isLeftToKubelet(view) && status.signals.length > 0 && !isShortageNear(status);
  return showsAll === true || status.memoryQos === undefined || !isQuiet;
}

function isLeftToKubelet({ status: { agent }, isKubeletsPolicy = false }: StatusView): boolean {
  return leavesEvictionsToKubelet(agent) ?? (isKubeletsPolicy && agent?.evictions !== 'on');
}

function isShortageNear({
  signals,
  thresholds,
  conditions,
  forecasts = [],
  overStorageLimit = [],
}: NodeStatus): boolean {
  const isNear = (entry: SignalEntry): boolean =>
    thresholds.some(
      ({ signal, value, met }) =>
        signal === entry.signal && (met || isNearby(Number(thresholdDistance(value, entry)), entry.capacity)),
    );
  return signals.some(isNear) || [conditions, forecasts, overStorageLimit].some(({ length }) => length > 0);
}

/** The signals with their thresholds and the distance to each, the conditions, and which pod would be evicted. */
function evictionParts(view: StatusView): readonly string[] {
  const { status } = view;
  return [
    signalTable(view),
    ...thresholdBasisLines(status.thresholds).map((text) => line(view, text)),
    ...unobserved(status).map((text) => line(view, text)),
    `Conditions: ${status.conditions.length === 0 ? 'none' : status.conditions.join(', ')}\n`,
    ...status.taints.map(
      (taint) => `Taint, once the kubelet reports that too: ${taint.key}:${taint.effect}\n`,
    ),
    ...verdictLines(view).map((text) => line(view, text)),
    ...(status.forecasts ?? []).map((forecast) => line(view, visible(`Forecast: ${forecastText(forecast)}`))),
    ...memoryNotes(view).map((text) => line(view, text)),
  ];
}

/** One or more lines of text. */
function line(view: Pick<StatusView, 'columns'>, text: string): string {
  return `${wrapText(text, view.columns, 2)}\n`;
}

function signalTable({ status, nowMs, columns, isTerminal = false }: StatusView): string {
  const rows = status.signals.flatMap((entry) => {
    const own = status.thresholds.filter((threshold) => threshold.signal === entry.signal);
    return own.length === 0
      ? [signalRow(entry, undefined, nowMs)]
      : own.map((threshold) => signalRow(entry, threshold, nowMs));
  });
  const fit = { column: 0, screen: { columns, isTerminal } };
  if (rows.length === 0) return 'No signal was observed.\n';
  return `${drawTable(['SIGNAL', 'AVAILABLE', 'CAPACITY', 'THRESHOLD', 'DISTANCE', 'STATE'], rows, { right: [1, 2, 4], fit })}\n`;
}

function signalRow(
  entry: SignalEntry,
  threshold: ThresholdEntry | undefined,
  nowMs: number,
): readonly string[] {
  const numbers = [
    entry.signal,
    amountText(entry.signal, availableInForce(entry)),
    amountText(entry.signal, entry.capacity),
  ];
  if (threshold === undefined) return [...numbers, 'none', '', ''];
  const distance = thresholdDistance(threshold.value, entry);
  return [
    ...numbers,
    `${threshold.type} ${valueText(entry.signal, threshold.value)}`,
    amountText(entry.signal, distance),
    stateText(threshold, isNearby(Number(distance), entry.capacity), nowMs),
  ];
}

function stateText(
  { met, metSinceMs, inGrace, deferred }: ThresholdEntry,
  isNear: boolean,
  nowMs: number,
): string {
  if (deferred === true) return 'low, not yet confirmed';
  if (!met) return isNear ? 'NEAR' : 'ok';
  const since =
    typeof metSinceMs === 'number' ? ` for ${humanDuration(Math.max(0, nowMs - metSinceMs))}` : '';
  return inGrace ? `met${since}, in its grace period` : `MET${since}`;
}

function verdictLines(view: StatusView): readonly string[] {
  const { status, isKubeletsPolicy } = view;
  const { verdict, overStorageLimit, assumes = [], agent } = status;
  if (verdict === undefined) return [];
  const isHypothetical = nobodyEvicts(agent, isKubeletsPolicy);
  return [
    ...storageLimitLines(overStorageLimit, isHypothetical),
    verdictSentence(verdict, isHypothetical),
    ...(verdict.pod === null && isLeftToKubelet(view)
      ? ['The kubelet decides by its own figures, and may still evict one.']
      : []),
    ...imageLines([verdict]),
    ...assumptionLines(assumes),
  ].map(visible);
}

/** Thresholds whose signal was not observed. */
function unobserved(status: NodeStatus): readonly string[] {
  const seen = new Set(status.signals.map(({ signal }) => signal));
  const missing = new Set(
    status.thresholds.map(({ signal }) => signal).filter((signal) => !seen.has(signal)),
  );
  if (missing.size === 0) return [];
  return [`Not measured, so their thresholds cannot be checked: ${[...missing].toSorted().join(', ')}`];
}

/** Compares the kubelet's available memory with the kernel's, with a note on a large gap and on huge pages. */
function memoryNotes(view: StatusView): readonly string[] {
  const memory = view.status.signals.find(({ signal }) => signal === 'memory.available');
  const kernels = view.status.memAvailableBytes;
  const notes: string[] = [];
  if (memory !== undefined && kernels !== undefined) {
    notes.push(
      `Memory available: ${humanBytes(memory.available)} as the kubelet counts, ${humanBytes(kernels)} as the kernel does (MemAvailable)`,
    );
    const gap = memoryGapNote(memory, kernels, view.gapEvidence);
    if (gap !== undefined && memory.isHonest !== true) notes.push(gap);
  }
  // Show nodeqos' own figure only if thresholds use it, if it differs from the kernel's, or if it counts swap.
  if (
    memory !== undefined &&
    (memory.isHonest === true || memory.honestBytes !== kernels || memory.swappableBytes !== undefined)
  )
    notes.push(...kernelAvailabilityNotes(memory, view.gapEvidence?.isNested === true));
  const hugepages = view.hugepagesBytes ?? 0n;
  if (hugepages > 0n) {
    notes.push(
      `${humanBytes(hugepages)} are set aside as huge pages; memory.available excludes them unless the feature gate HugepageAwareEviction is false.`,
    );
  }
  return notes;
}

function kernelAvailabilityNotes(memory: SignalEntry, isNested: boolean): readonly string[] {
  const { honestBytes, limitBytes, swappableBytes, isHonest } = memory;
  if (honestBytes === undefined) return [];
  const use = isHonest === true ? '; thresholds use this' : '; thresholds do not use this';
  const part = (sign: string, bytes: bigint | undefined, name: string): string =>
    bytes === undefined ? '' : ` ${sign} ${humanBytes(bytes)} ${name},`;
  const corrections =
    part('plus', memory.arcBytes, 'of ZFS cache') +
    part('plus', memory.gpuReclaimBytes, "in the GPU drivers' pools") +
    part('plus', memory.watermarkBytes, 'for vm.watermark_scale_factor') +
    part('plus', memory.cpuListBytes, 'on the per-CPU free lists') +
    part('less', memory.slabInUseBytes, 'of slab in use');
  const ceiling = limitBytes === undefined ? 'capacity' : `limit of ${humanBytes(limitBytes)}`;
  const what = isNested
    ? `the node is a container: what is left of its ${ceiling}, or on its host if that is less`
    : `MemAvailable${corrections} less protected page cache`;
  return [
    `Free or reclaimable: ${humanBytes(honestBytes)} (${what})${use}`,
    ...(swappableBytes === undefined ? [] : [`Swap: pods could swap out ${humanBytes(swappableBytes)} more`]),
  ];
}

function pressureLine(status: NodeStatus): readonly string[] {
  if (status.psi === undefined) return [];
  if (status.psi === null)
    return ['Memory pressure (PSI): not available, since /proc/pressure/memory of the node cannot be read'];
  const { some, full } = status.psi;
  const fullText = full === undefined ? '' : `; all tasks ${full.avg10}%, ${full.avg60}%, ${full.avg300}%`;
  return [
    `Memory pressure (PSI) over 10 s, 60 s and 300 s: some tasks ${some.avg10}%, ${some.avg60}%, ${some.avg300}%${fullText}`,
  ];
}

function hostLine(host: HostFacts | undefined): readonly string[] {
  if (host === undefined) return [];
  const facts = [
    host.operatingSystem,
    host.kernel === undefined ? undefined : `kernel ${host.kernel}`,
    host.architecture,
    host.cpuCount === undefined ? undefined : counted(BigInt(host.cpuCount), 'CPU', 'CPUs'),
    host.virtualisation === undefined || host.virtualisation === 'none'
      ? undefined
      : `on ${host.virtualisation === 'unknown' ? 'a virtual machine' : host.virtualisation}`,
  ].filter((fact) => fact !== undefined && fact !== '');
  return facts.length === 0 ? [] : [`Host: ${visible(facts.join(', '))}`];
}
