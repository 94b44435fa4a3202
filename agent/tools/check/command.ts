import { defineCommand } from '#agent/cli/console/command.ts';
import { CONFIGURATION_OPTIONS, MACHINE_OPTIONS, POD_OPTIONS, ROOT_OPTIONS } from '#agent/cli/options.ts';
import type { NodeArguments } from '#agent/cli/parse-params.ts';
import { headroomRemedy, headroomText } from '#agent/decide/node/memory-headroom.ts';
import { EXIT, type ExitStatus, Failure } from '#agent/exit.ts';
import { type Io, interruptibly } from '#agent/io.ts';
import { summaryLines } from '#agent/text/configuration-summary.ts';
import { humanBytes } from '#agent/text/human.ts';
import { thresholdAmountText } from '#agent/text/threshold-amount.ts';
import { visible } from '#agent/text/visible.ts';
import { formatDiagnostic } from '#config/diagnostic.ts';
import { rulesMinor } from '#config/kubelet/version.ts';
import { formatDuration } from '#config/numbers/duration.ts';
import { isProtectThreshold } from '#config/signal.ts';
import { watchFiles } from '#config/watch.ts';
import { thresholdBasisLines } from '../shared/basis-text.rules.ts';
import { CLUSTER_OPTIONS, nodeParams, OUTPUT_OPTIONS } from '../shared/options.ts';
import { drawTable, type OutputFormat, printDocument } from '../shared/print.ts';
import {
  type ConfigReport,
  checkConfiguration,
  type DaemonSetReport,
  type EffectiveConfiguration,
  type SettingsReport,
} from './check.ts';
import { manifestObjectName } from './manifests.rules.ts';
import type { ProfileSetting } from './profile-report.rules.ts';

interface CheckArguments extends NodeArguments {
  readonly file: string | undefined;
  readonly output: OutputFormat;
  readonly watch: boolean;
  readonly all: boolean;
}

export const checkCommand = defineCommand({
  signature: 'check [file]',
  summary: 'Validate the configurations, and show what they do',
  positionals: {
    file: {
      type: 'string',
      describe:
        "A kubelet configuration, a directory of its drop-ins, a nodeqos.yaml, one of its drop-ins, or rendered manifests; - is stdin [default: this node's]",
    },
  },
  options: {
    ...CLUSTER_OPTIONS,
    'from-cluster': {
      ...CLUSTER_OPTIONS['from-cluster'],
      describe: 'Name of a node whose Node and kubelet configuration are fetched with kubectl; only reads',
    },
    ...ROOT_OPTIONS,
    ...CONFIGURATION_OPTIONS,
    node: { ...MACHINE_OPTIONS.node, describe: 'A v1 Node, for its kubelet version and memory capacity' },
    'node-name': POD_OPTIONS['node-name'],
    ...OUTPUT_OPTIONS,
    all: {
      type: 'boolean',
      default: false,
      describe: 'Also list the thresholds and settings in effect, with their defaults',
    },
    watch: {
      type: 'boolean',
      default: false,
      describe: 'Check again whenever a file changes, until interrupted',
    },
  },
  run: check,
});

/** Returns 0 if both configurations are valid, else 1. Throws Failure 66 and 77 for unreadable files. */
async function check(args: CheckArguments, io: Io): Promise<ExitStatus> {
  if (args.watch && args.fromCluster !== undefined)
    throw new Failure(EXIT.usage, '--watch follows files, and cannot be combined with --from-cluster');
  const first = await checkOnce(args, io);
  if (!args.watch) return first.status;
  let { status } = first;
  let running = Promise.resolve();
  io.signals?.catch();
  await watchFiles(
    first.paths,
    () => {
      running = running.then(async () => {
        status = await checkAgain(args, io);
      });
    },
    io.readerGone === undefined ? io.signal : AbortSignal.any([io.signal, io.readerGone]),
    (why) => {
      io.warn(`changes are noticed only by polling, once a second: ${why}`);
    },
  );
  await running;
  return status;
}

async function checkOnce(
  args: CheckArguments,
  io: Io,
): Promise<{ readonly status: ExitStatus; readonly paths: readonly string[] }> {
  const params = nodeParams(args);
  const { report, paths } = await checkConfiguration({ ...params, path: args.file }, io);
  printDocument(io, args.output, report, () => configReportText(report, args.all));
  return { status: report.valid ? EXIT.ok : EXIT.no, paths };
}

/** Repeats the check for --watch. A deleted file is reported but does not end the watch, since it may come back. */
async function checkAgain(args: CheckArguments, io: Io): Promise<ExitStatus> {
  try {
    return (await interruptibly(io, () => checkOnce(args, io))).status;
  } catch (error) {
    if (error instanceof Failure) {
      io.err(`nodeqos: ${error.message}\n`);
      return error.status;
    }
    throw error;
  }
}

/** Formats the report as text. For manifests, each DaemonSet gets its own section. `showsAll` adds the tables of settings. */
export function configReportText({ daemonSets, ...report }: ConfigReport, showsAll: boolean): string {
  const tables = (one: SettingsReport): string => (showsAll ? tablesText(one) : '');
  const verdict = (subject: string, { valid }: SettingsReport): string =>
    `${subject} ${valid ? 'valid' : 'not valid'}.\n`;
  if (daemonSets === undefined) {
    const headroom = showsAll || isHeadroomShort(report) ? headroomLines(report) : '';
    return `${findingsText(report)}${verdict('The configuration is', report)}${tables(report)}${headroom}`;
  }
  const parts = daemonSets.map((one) => {
    const rest = showsAll ? `${verdict('The configuration is', one)}${tables(one)}\n` : '';
    return `${daemonSetText(one)}${findingsText(one)}${rest}`;
  });
  return `${parts.join('')}${verdict('The manifests are', report)}`;
}

function daemonSetText(daemonSet: DaemonSetReport): string {
  const { mode, nodeSelectors, resets } = daemonSet;
  const lines = [
    `DaemonSet ${manifestObjectName(daemonSet)}${mode === undefined ? '' : ` (${mode})`}:`,
    `Nodes: ${nodeSelectors.length === 0 ? 'all, whatever their labels' : `those that match ${nodeSelectors.join(' or ')}`}`,
    ...(resets ? ["Reset: each pod restores its node's original values before the agent starts"] : []),
  ];
  return `${lines.map(visible).join('\n')}\n`;
}

function summaryText({ summary, assumes = [] }: SettingsReport): string {
  if (summary === undefined) return '';
  const kubelet = assumes.includes('kubelet-defaults')
    ? 'a kubelet with its default configuration'
    : 'a kubelet';
  const assumed = assumes.length === 0 ? [] : [`This assumes that the node has ${kubelet}.`];
  return `${[...summaryLines(summary), ...assumed].map(visible).join('\n')}\n\n`;
}

/** Formats the summary and the diagnostics. */
function findingsText(report: SettingsReport): string {
  const diagnostics = [
    ...[...(report.notes ?? []), ...versionNotes(report)].map((note) => `note: ${note}`),
    ...report.errors.map((diagnostic) => `error: ${formatDiagnostic(diagnostic)}`),
    ...report.warnings.map((diagnostic) => `warning: ${formatDiagnostic(diagnostic)}`),
  ];
  return `${summaryText(report)}${diagnostics.length === 0 ? '' : `${diagnostics.map(visible).join('\n')}\n\n`}`;
}

function isHeadroomShort({ memoryRoom: headroom }: SettingsReport): boolean {
  return headroom !== undefined && headroom !== null && headroomRemedy(headroom) !== undefined;
}

/** Formats the effective settings. */
function tablesText(report: SettingsReport): string {
  const { effective, kubeletVersion } = report;
  if (effective === undefined) return '';
  const shown = { ...effective, memoryQosGate: kubeletVersion?.memoryQosGate ?? effective.memoryQosGate };
  const version = kubeletVersion === undefined ? ASSUMED_VERSION : '';
  return `\n${effectiveText(shown)}${version}${profileLines(report)}`;
}

const ASSUMED_VERSION = `\nDefaults are those of kubelet 1.${rulesMinor(undefined)}; for another, give --kubelet-version or --node.\n`;
const VERSION_SOURCES = { option: '--kubelet-version', node: 'the Node', process: 'the running kubelet' };

function versionNotes({ kubeletVersion: version }: SettingsReport): readonly string[] {
  return version === undefined
    ? []
    : [`checked as kubelet ${version.rules} (from ${VERSION_SOURCES[version.source]})`];
}

function profileLines({ profile }: SettingsReport): string {
  if (profile === undefined) return '';
  if (profile.name === 'kubelet')
    return "\nProfile kubelet: the kubelet's own values and rules, unless nodeqos.yaml states others.\n";
  const rows = profile.settings.map((setting) => [setting.key, String(setting.value), origin(setting)]);
  return `\nProfile ${profile.name}:\n${drawTable(['KEY', 'VALUE', 'FROM'], rows)}\nRun nodeqos advise to check the reservations.\n`;
}

function origin({ key, source, value, profileValue, file, line, needs }: ProfileSetting): string {
  if (source === 'profile' && key === 'loop.pollMemory') return 'either profile';
  // With the profile's default mode, the agent relieves only a planned memory.high. An explicit mode also covers any other value.
  if (source === 'profile')
    return key === 'stuckContainers.mode' ? 'the profile, for the planned values' : 'the profile';
  if (source === 'withheld') return `${String(profileValue)} needs ${needs ?? ''}`;
  const place = source === 'kubelet' ? 'the kubelet' : [file, line].join(':');
  return value === profileValue ? place : `${place}, overrides ${String(profileValue)}`;
}

function headroomLines({ memoryRoom: headroom, hasEvictionHardFlag }: SettingsReport): string {
  if (headroom === undefined || headroom === null) return '';
  const remedy = headroomRemedy(headroom, hasEvictionHardFlag);
  return `\nOn this node ${headroomText(headroom).replaceAll('; ', ';\n')}.\n${remedy === undefined ? '' : `That is too little: ${remedy}.\n`}`;
}

function effectiveText(configuration: EffectiveConfiguration): string {
  const rows = configuration.evictionThresholds.map((threshold) => [
    threshold.signal,
    threshold.type,
    thresholdAmountText(threshold.value, threshold.signal),
    threshold.type === 'soft' ? formatDuration(threshold.gracePeriodMs) : '-',
    threshold.minReclaim === null ? '-' : thresholdAmountText(threshold.minReclaim, threshold.signal),
    threshold.derived ? 'copy of memory.available' : isProtectThreshold(threshold) ? 'from the profile' : '',
  ]);
  const thresholds =
    rows.length === 0
      ? 'No eviction thresholds: nothing is evicted under pressure.\n'
      : drawTable(['SIGNAL', 'TYPE', 'BELOW', 'GRACE', 'MIN RECLAIM', ''], rows, { right: [2] });
  const reasons = thresholdBasisLines(configuration.evictionThresholds).map(
    (text) => `\n${text.replaceAll('. ', '.\n')}\n`,
  );
  return `${thresholds}${reasons.join('')}\n${drawTable(['SETTING', 'VALUE'], settingRows(configuration))}`;
}

const RELIEF_TEXT: Readonly<Record<EffectiveConfiguration['relief'], string>> = {
  none: 'none',
  planned: 'at a planned memory.high, whoever wrote it',
  all: 'at any memory.high',
};

function settingRows(configuration: EffectiveConfiguration): readonly (readonly string[])[] {
  const { memoryThrottlingFactor, staticPodPath } = configuration;
  return [
    ['pressure transition period', formatDuration(configuration.evictionPressureTransitionPeriodMs)],
    ['longest grace of a soft eviction', `${configuration.evictionMaxPodGracePeriodSeconds}s`],
    [
      'memory throttling factor',
      memoryThrottlingFactor === null ? 'none, so no memory.high' : String(memoryThrottlingFactor),
    ],
    ['relief of stalled containers', RELIEF_TEXT[configuration.relief]],
    ['memory reservation policy', configuration.memoryReservationPolicy],
    ['MemoryQoS gate', configuration.memoryQosGate ? 'on' : 'off'],
    ['configured cgroup driver', configuration.cgroupDriver],
    ['cgroup root', configuration.cgroupRoot],
    ['kube-reserved', recordText(configuration.kubeReserved)],
    ['system-reserved', recordText(configuration.systemReserved)],
    ['enforced allocatable', configuration.enforceNodeAllocatable.join(', ') || 'none'],
    ['static pods', staticPodPath ?? 'none'],
  ];
}

/**
 * Formats a reserved amount. An amount such as 0.3Gi is converted to a readable size, since its canonical form is in thousandths of
 * a byte.
 */
function reservedText(resource: string, amount: string): string {
  const isInBytes = resource === 'memory' || resource === 'ephemeral-storage';
  return isInBytes && /^\d{4,}m$/.test(amount) ? humanBytes(BigInt(amount.slice(0, -1)) / 1000n) : amount;
}

function recordText(record: Readonly<Record<string, string>>): string {
  return (
    Object.entries(record)
      .map(([name, amount]) => `${name} ${reservedText(name, amount)}`)
      .join(', ') || 'none'
  );
}
