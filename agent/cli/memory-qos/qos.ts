import { API_VERSION } from '../../../config/api-version.ts';
import { asAllocated } from '../../decide/pods/allocated.ts';
import { type PodEntry, podEntry } from '../../decide/pods/pod-entry.ts';
import {
  distinctPods,
  otherNodeWarning,
  podsNamingNode,
  podWarnings,
} from '../../decide/pods/pods-of-node.ts';
import { EXIT, type ExitStatus, Failure } from '../../exit.ts';
import { type ConfigurationArguments, loadConfiguration } from '../../inputs/configuration.ts';
import { type MachineArguments, machineOf, nodeObjectOf } from '../../inputs/machine.ts';
import { type PodOrigin, podSourceName, podsNamed, podsNotKnown } from '../../inputs/pod-files.ts';
import { podsRead } from '../../inputs/pods.ts';
import { type Io, reportWarnings, type Screen } from '../../io.ts';
import type { Pod, PodSnapshot } from '../../model/pod.ts';
import { capturedTexts } from '../../observe/captured/captured-inputs.ts';
import { openRoot } from '../../observe/node/root.ts';
import { isRemote, parseSourceName } from '../../observe/pods/source-name.ts';
import { humanBytes } from '../../text/human.ts';
import { defineCommand } from '../console/command.ts';
import { drawTable, type OutputFormat, printDocument } from '../console/print.ts';
import { NODE_OPTIONS, OUTPUT_OPTIONS } from '../options.ts';

/** What `qos` takes from the command line. */
export interface QosArguments extends ConfigurationArguments, MachineArguments {
  readonly root: string;
  readonly cgroupRoot?: string | undefined;
  readonly pods?: string | undefined;
  readonly nodeName?: string | undefined;
  readonly offline: boolean;
  readonly output: OutputFormat;
}

/** `nodeqos qos`: classes and effective resources of pods. It needs no cgroup tree. */
export const qosCommand = defineCommand({
  signature: 'qos',
  summary: 'Classes and effective resources of pods',
  positionals: {},
  options: {
    ...NODE_OPTIONS,
    ...OUTPUT_OPTIONS,
  },
  run: (args, io) => runQos(args, io),
});

/**
 * Prints a QosReport of every pod of the input, in its order, finished ones too; a node's name leaves those of other
 * nodes out, and a mirror pod is left out where its static pod is there. Throws Failure: 65 for malformed pods and
 * doubled UIDs, 66 and 77 for files that are not there or not readable, 64 where no pods are named.
 */
export async function runQos(args: QosArguments, io: Io): Promise<ExitStatus> {
  const root = args.offline ? undefined : await openRoot({ root: args.root, cgroupRoot: args.cgroupRoot });
  const captured = root === undefined ? undefined : capturedTexts(root);
  const node = nodeObjectOf(args, captured);
  const { memoryCapacityBytes } = machineOf(args, root, node, captured);
  const nodeName = args.nodeName ?? node?.name ?? captured?.nodeName;
  const places: PodOrigin = { named: args.pods, root, captured, nodeName };
  const read = await podsOf(args, places, io);
  const pods = listedPods(read.pods, nodeName, podSourceName(places));

  reportWarnings(io, [
    ...read.warnings,
    ...otherNodeWarning(read.pods, pods, nodeName),
    ...pods.flatMap(podWarnings),
  ]);
  const entries = pods.map((pod) => podEntry(pod, memoryCapacityBytes));
  const report = { apiVersion: API_VERSION, kind: 'QosReport', pods: entries };
  printDocument(io, args.output, report, () => qosTable(entries, io));
  return EXIT.ok;
}

/** The pods to list, each once. Without a node's name all nodes' pods are listed. Throws Failure 65. */
function listedPods(pods: readonly Pod[], nodeName: string | undefined, source: string): readonly Pod[] {
  const distinct = distinctPods(nodeName === undefined ? pods : podsNamingNode(pods, nodeName));
  if (!distinct.ok) {
    throw new Failure(EXIT.badData, `${source}${distinct.message}`);
  }
  return distinct.value.map(asAllocated);
}

/**
 * Classes follow from the pods alone, so the configurations are read only where they are named, or where only they can say
 * which pods run here, or how somebody is asked for them.
 */
async function podsOf(args: QosArguments, places: PodOrigin, io: Io): Promise<PodSnapshot> {
  const isAsked = places.named !== undefined && isRemote(parseSourceName(places.named));
  const named = isAsked ? undefined : podsNamed(places);
  const isConfigured = args.kubeletConfig ?? args.kubeletConfigDir ?? args.config;
  if (named !== undefined && isConfigured === undefined) {
    return named;
  }
  const configuration = loadConfiguration(args, places.root, io);
  const read = named ?? (await podsRead({ ...configuration, places }, io));
  if (read === undefined) {
    throw podsNotKnown();
  }
  return read;
}

/** The pods of a QosReport for people: short numbers, and below them how to read them. */
export function qosTable(pods: readonly PodEntry[], screen: Screen): string {
  if (pods.length === 0) {
    return 'no pods\n';
  }
  const rows = pods.map((pod) => [
    `${pod.namespace}/${pod.name}`,
    className(pod),
    cores(pod.cpuRequestMilli),
    shortBytes(pod.memoryRequestBytes),
    pod.memoryLimitBytes === null ? '-' : shortBytes(pod.memoryLimitBytes),
    String(pod.priority),
    pod.critical ? 'yes' : 'no',
    oomScores(pod),
  ]);
  return `${drawTable(HEAD, rows, { right: RIGHT, fit: { column: 0, screen } })}\n${LEGEND}\n`;
}

const HEAD = ['POD', 'CLASS', 'CPU', 'MEMORY', 'LIMIT', 'PRIORITY', 'CRITICAL', 'OOM'];
const RIGHT = [2, 3, 4, 5, 7];
const LEGEND = [
  'CPU and MEMORY: what the pod requests, in cores (m: thousandths) and bytes. LIMIT: its memory limit,',
  '- if it has none. OOM: oom_score_adj of its containers, lowest to highest; - without a capacity.',
  'Sizes are rounded; exact numbers, and those of each container: -o json',
].join('\n');

/** The computed class, and what the status says where that is another one. */
function className(pod: PodEntry): string {
  return pod.reportedQosClass === null || pod.reportedQosClass === pod.qosClass
    ? pod.qosClass
    : `${pod.qosClass} (status: ${pod.reportedQosClass})`;
}

/** Thousandths of a core as Kubernetes writes them: 250m, 2. */
function cores(milli: bigint): string {
  return milli % 1000n === 0n ? String(milli / 1000n) : `${milli}m`;
}

function shortBytes(bytes: bigint): string {
  return bytes === 0n ? '0' : humanBytes(bytes);
}

function oomScores(pod: PodEntry): string {
  const scores = pod.containers.flatMap(({ oomScoreAdj }) => oomScoreAdj ?? []);
  if (scores.length === 0) {
    return '-';
  }
  const lowest = Math.min(...scores);
  const highest = Math.max(...scores);
  return lowest === highest ? String(lowest) : `${lowest} to ${highest}`;
}
