import { type Arguments, defineCommand } from '#agent/cli/console/command.ts';
import { POD_OPTIONS } from '#agent/cli/options.ts';
import { optionValue } from '#agent/cli/parse-params.ts';
import { podRules } from '#agent/decide/pods/releases.ts';
import { isCordonTaint, taintText } from '#agent/decide/taints/taint.ts';
import { withTolerationWarnings } from '#agent/decide/taints/toleration-warnings.ts';
import { EXIT, type ExitStatus, Failure } from '#agent/exit.ts';
import { nodeObjectOf } from '#agent/inputs/machine.ts';
import type { LoadContext } from '#agent/inputs/params.ts';
import { type Io, reportWarnings, type Screen } from '#agent/io.ts';
import type { DeviceSnapshot } from '#agent/model/device.ts';
import type { NodeObject, Taint } from '#agent/model/node.ts';
import type { Pod } from '#agent/model/pod.ts';
import { readNodeText } from '#agent/observe/manifests/node-object.ts';
import { counted } from '#agent/text/human.ts';
import { visible } from '#agent/text/visible.ts';
import { podsOnNode } from '#agent/tools/shared/list-pods.ts';
import { withClusterObjects } from '#agent/tools/shared/load-node.ts';
import {
  CLIENT_CONFIGURATION_OPTIONS,
  CLUSTER_OPTIONS,
  nodeParams,
  OUTPUT_OPTIONS,
} from '#agent/tools/shared/options.ts';
import { drawTable, paragraph, printDocument } from '#agent/tools/shared/print.ts';
import { API_VERSION } from '#config/api-version.ts';
import { parseMinor } from '#config/kubelet/version.ts';
import { parseTaintAddition, parseTaintRemoval } from '#config/taints/taint.ts';
import { problemSentences } from '../problem-text.ts';
import { readDevices } from '../read/read-devices.ts';
import { placementProblems } from '../rules/kubelet/placement-problems.ts';
import { asRemark, type Notice, noticeFields, problemsIn, remark, remarksIn } from '../rules/notice.ts';
import {
  ADMISSION_PLUGINS,
  type AdmissionPlugin,
  withAdmissionPlugin,
  withAutomaticTolerations,
} from '../rules/taints/automatic-tolerations.ts';
import { type DeviceReport, deviceReport, withNewerControllerRules } from '../rules/taints/device-report.ts';
import { addedTwice, type TaintEdits } from '../rules/taints/taint-edits.ts';
import { matchText, type ReportedPod, type TaintReport, taintReport } from '../rules/taints/taint-report.ts';
import { ALREADY_TERMINATING, devicesTable } from './devices-table.ts';

const OPTIONS = {
  node: {
    type: 'string',
    requiresArg: true,
    describe: 'A file with the Node: kubectl get node NAME -o json',
  },
  pods: POD_OPTIONS.pods,
  offline: {
    type: 'boolean',
    default: false,
    describe: 'Use the given files alone; without --node, the pods run on a node that has no taints yet',
  },
  add: {
    type: 'string',
    array: true,
    requiresArg: true,
    describe: 'Simulate adding a taint: key[=value]:Effect; may be repeated',
  },
  remove: {
    type: 'string',
    array: true,
    requiresArg: true,
    describe: 'Simulate removing a taint, before any is added: key or key:Effect; may be repeated',
  },
  'with-defaults': {
    type: 'boolean',
    default: false,
    describe: 'Add the default tolerations of admission and of the DaemonSet controller',
  },
  'enable-admission-plugins': {
    type: 'string',
    requiresArg: true,
    describe: `Add the tolerations of these admission plugins, comma-separated: ${ADMISSION_PLUGINS.join(', ')}`,
  },
  snapshot: {
    type: 'string',
    array: true,
    requiresArg: true,
    describe: 'Files with ResourceSlices, ResourceClaims and DeviceTaintRules, to evaluate device taints',
  },
  ...CLUSTER_OPTIONS,
  'node-name': POD_OPTIONS['node-name'],
  ...CLIENT_CONFIGURATION_OPTIONS,
  ...OUTPUT_OPTIONS,
} as const;

type TaintsArguments = Arguments<typeof OPTIONS> & { readonly taint?: readonly string[] };

export const taintsCommand = defineCommand({
  signature: 'taints [taint..]',
  summary: "Show how a node's taints, or changes to them, affect pods",
  subjects: [],
  positionals: {
    taint: {
      type: 'string',
      array: true,
      describe: 'A change as for kubectl taint: key=value:Effect adds, key- removes',
    },
  },
  options: OPTIONS,
  run: runTaints,
});

/** Prints a TaintReport. Throws Failure: 64 for a malformed taint, 65, 66 and 77. */
async function runTaints(args: TaintsArguments, io: Io): Promise<ExitStatus> {
  const answer = await simulateTaints(args, io);
  const { report, devices, warnings } = answer;
  reportWarnings(io, remarksIn(warnings));
  const document = {
    apiVersion: API_VERSION,
    kind: 'TaintReport',
    ...report,
    ...devices,
    ...noticeFields(warnings),
  };
  printDocument(
    io,
    args.output,
    document,
    () => taintsTable(answer, io) + (devices === undefined ? '' : devicesTable(devices, io)),
  );
  return EXIT.ok;
}

function pluginNamed(name: string): AdmissionPlugin {
  const plugin = ADMISSION_PLUGINS.find((one) => one === name.trim());
  if (plugin !== undefined) return plugin;
  throw new Failure(
    EXIT.usage,
    `--enable-admission-plugins: ${JSON.stringify(name)} is not a plugin that adds tolerations; use one of ${ADMISSION_PLUGINS.join(', ')}`,
  );
}

function editsOf(args: TaintsArguments): TaintEdits {
  const changes = args.taint ?? [];
  const additions = [...(args.add ?? []), ...changes.filter((text) => !text.endsWith('-'))];
  const removals = [...(args.remove ?? []), ...changes.filter((text) => text.endsWith('-'))];
  const add = additions.map((text) => optionValue('add', parseTaintAddition(text)));
  const twice = addedTwice(add);
  if (twice !== undefined) {
    throw new Failure(
      EXIT.usage,
      `--add: ${taintText({ ...twice, value: '' })} is given twice; a node's taints must be unique by key and effect`,
    );
  }
  return { add, remove: removals.map((text) => optionValue('remove', parseTaintRemoval(text))) };
}

const HEAD = ['POD', 'SCHEDULABLE', 'AVOIDED', 'STAYS', 'TAINT', 'BECAUSE'];
const NUMERIC_COLUMNS = [HEAD.indexOf('AVOIDED')];
const AVOIDED = 'AVOIDED counts the PreferNoSchedule taints that a pod does not tolerate.';

/** The summary, the taints, their drift from the conditions, then each pod. */
function taintsTable({ report, devices, warnings }: TaintsAnswer, screen: Screen): string {
  const { taints, drift, notes } = report;
  const pods = report.pods.map((pod) => withDeviceEviction(pod, devices));
  const noTaints = pods.length === 0 ? '' : 'The node has no taints.\n';
  const legend = pods.some(({ preferNoScheduleCount }) => preferNoScheduleCount > 0) ? [AVOIDED] : [];
  return [
    ...[summary(report, pods), ...problemSentences(problemsIn(warnings))].map((text) =>
      paragraph(text, screen),
    ),
    taints.length === 0 ? noTaints : '\nTaints:\n',
    ...taints.map((taint) => `  ${visible(taintText(taint))}\n`),
    ...driftText('Expected from its conditions, but missing', drift.missing, screen),
    ...driftText('Present, but not expected from its conditions', drift.unexpected, screen),
    pods.length === 0
      ? ''
      : `\n${drawTable(HEAD, pods.flatMap(rows), { right: NUMERIC_COLUMNS, fit: { column: 0, screen } })}`,
    ...[...legend, ...notes].map((note) => `\n${paragraph(note, screen, 0)}`),
  ].join('');
}

interface ShownPod extends ReportedPod {
  /** Set if a device's taint evicts the pod, this long after that taint was added. */
  readonly byDeviceAfterSeconds?: bigint;
}

function withDeviceEviction(pod: ReportedPod, devices: DeviceReport | undefined): ShownPod {
  const entry = devices?.devicePods.find(
    ({ namespace, name }) => namespace === pod.namespace && name === pod.name,
  );
  return pod.onNode && entry?.noExecute === 'evict'
    ? { ...pod, byDeviceAfterSeconds: entry.evictAfterSeconds ?? 0n }
    : pod;
}

/** How many of the node's pods are evicted, and how many pods could not be scheduled here. */
function summary({ node, taints }: TaintReport, pods: readonly ShownPod[]): string {
  if (pods.length === 0)
    return `Node ${node} has ${taints.length === 0 ? 'no taints' : counted(BigInt(taints.length), 'taint', 'taints')}.`;
  const present = pods.filter(({ onNode }) => onNode);
  const running = present.filter(({ terminating }) => terminating !== true);
  const evicted = running.filter((pod) => pod.noExecute !== 'stay' || pod.byDeviceAfterSeconds !== undefined);
  const later = evicted.filter(
    (pod) => pod.noExecute !== 'evict-now' && pod.byDeviceAfterSeconds !== 0n,
  ).length;
  const barred = pods.filter(({ schedulable }) => !schedulable).length;
  const delay = later === 0 ? '' : ` (${later} after tolerationSeconds)`;
  const evictions =
    evicted.length === 0
      ? 'no pod would be evicted'
      : `${evicted.length} of ${counted(BigInt(running.length), 'pod', 'pods')} would be evicted${delay}`;
  const unschedulable = barred === 0 ? '' : `, and ${barred} could not be scheduled`;
  const deleted = present.length - running.length;
  const others =
    deleted === 0 ? '' : ` ${counted(BigInt(deleted), 'pod is', 'pods are')} already terminating.`;
  return `On node ${node}, ${evictions}${unschedulable}.${others}`;
}

function driftText(what: string, taints: readonly Taint[], screen: Screen): readonly string[] {
  if (taints.length === 0) return [];
  return [paragraph(`${what}: ${taints.map(taintText).join(', ')}`, screen)];
}

/** A row for each taint; the first has the verdicts. */
function rows(pod: ShownPod): readonly (readonly string[])[] {
  const verdicts = [
    `${pod.namespace}/${pod.name}`,
    pod.schedulable ? 'yes' : 'no',
    pod.preferNoScheduleCount === 0 ? '-' : String(pod.preferNoScheduleCount),
    stays(pod),
  ];
  const [first = ['-', '-'], ...more] = pod.matches.map((match) => [
    taintText(match.taint),
    matchText(match),
  ]);
  return [[...verdicts, ...first], ...more.map((reason) => [...verdicts.map(() => ''), ...reason])];
}

function stays({
  onNode,
  noExecute,
  evictAfterSeconds,
  byDeviceAfterSeconds,
  terminating,
}: ShownPod): string {
  if (terminating === true) return ALREADY_TERMINATING;
  const isDeviceFirst =
    byDeviceAfterSeconds !== undefined &&
    (noExecute === 'stay' || byDeviceAfterSeconds < (evictAfterSeconds ?? 0n));
  if (isDeviceFirst) return "no: a device's taint";
  if (noExecute === 'stay') return onNode ? 'yes' : 'not on the node';
  const time = `for ${evictAfterSeconds ?? 0n} s`;
  if (!onNode) return `${time} once scheduled`;
  return noExecute === 'evict-now' ? 'no: evicted immediately' : time;
}

interface TaintsAnswer {
  readonly report: TaintReport;
  readonly devices: DeviceReport | undefined;
  readonly warnings: readonly Notice[];
}

/**
 * `nodeqos taints`. Throws Failure with exit status 64 without a Node, 65 for malformed files and edits that do not fit the node,
 * 66 if an input is missing, and 77 if permission to read it is denied.
 */
async function simulateTaints(args: TaintsArguments, context: LoadContext): Promise<TaintsAnswer> {
  const params = nodeParams(args);
  const edits = editsOf(args);
  const plugins = args.enableAdmissionPlugins?.split(',').map(pluginNamed) ?? [];
  const { machine, files, pods: listed } = await withClusterObjects(params, context);
  const given = nodeObjectOf(machine, undefined);
  if (given === undefined && !args.offline)
    throw new Failure(
      EXIT.usage,
      'taints needs a Node; use --from-cluster NODE or --node FILE, or --offline for a node without taints',
    );
  const podSource = listed.text ?? listed.source;
  const read =
    podSource === undefined
      ? { pods: [], warnings: [] }
      : await podsOnNode(podSource, files, given ?? { name: args.nodeName }, context, listed.moreFiles);
  const node =
    given ?? blankNode(args.nodeName ?? read.pods.find(({ nodeName }) => nodeName !== undefined)?.nodeName);
  // Without a Node, put all pods on the blank node, since none could name it.
  const placed = given === undefined ? read.pods.map((pod) => ({ ...pod, nodeName: node.name })) : read.pods;
  const pods = placed.map((pod) =>
    plugins.reduce(withAdmissionPlugin, args.withDefaults ? withAutomaticTolerations(pod) : pod),
  );
  const report = taintReport(node, pods, edits);
  if (!report.ok) throw new Failure(EXIT.badData, `${machine.nodeFile ?? node.name}: ${report.message}`);
  const found = args.snapshot && readDevices(args.snapshot);
  return {
    report: report.value,
    devices: found && deviceReport(asReadBy(files.kubeletMinor, node, found.snapshot), node.name, pods),
    warnings: [
      ...withTolerationWarnings(read.warnings, pods).map(asRemark),
      ...cordonStays(node, edits),
      ...(found?.warnings ?? []),
      ...problemsOfNewPods(report.value, node, pods),
    ],
  };
}

/**
 * The placement problems of pods that are not on the node yet. The others are already admitted, and the report covers their
 * eviction.
 */
function problemsOfNewPods(report: TaintReport, node: NodeObject, pods: readonly Pod[]): readonly Notice[] {
  return pods.flatMap((pod, index) => {
    const entry = report.pods[index];
    if (entry === undefined || entry.onNode || pod.terminating || !entry.schedulable) return [];
    return placementProblems(pod, { ...node, taints: entry.matches.map(({ taint }) => taint) });
  });
}

/** The devices as the controller of the node's release reads them. */
function asReadBy(minor: number | undefined, node: NodeObject, snapshot: DeviceSnapshot): DeviceSnapshot {
  const rules = podRules(minor ?? parseMinor(node.kubeletVersion ?? ''));
  return rules.toleratesDevicesWithoutEffect ? withNewerControllerRules(snapshot) : snapshot;
}

function blankNode(name = 'example'): NodeObject {
  return readNodeText({
    file: name,
    text: JSON.stringify({ apiVersion: 'v1', kind: 'Node', metadata: { name } }),
  });
}

/** Warns that removing the taint does not uncordon the node, which a user may not expect. */
function cordonStays({ name, isUnschedulable }: NodeObject, { remove }: TaintEdits): readonly Notice[] {
  const isRemoved = remove.some(({ key, effect = 'NoSchedule' }) =>
    isCordonTaint({ key, value: '', effect }),
  );
  if (!isUnschedulable || !isRemoved) return [];
  const message = `node ${name}: spec.unschedulable is true, so the node stays cordoned even without the taint; use kubectl uncordon`;
  return [remark('cordon-stays', message)];
}
