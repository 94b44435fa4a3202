import { defineCommand } from '#agent/cli/console/command.ts';
import { NODE_OPTIONS } from '#agent/cli/options.ts';
import type { NodeArguments } from '#agent/cli/parse-params.ts';
import { asAllocated } from '#agent/decide/pods/allocated.ts';
import {
  distinctPods,
  otherNodeWarning,
  podsNamingNode,
  podWarnings,
} from '#agent/decide/pods/pods-of-node.ts';
import { EXIT, type ExitStatus, Failure } from '#agent/exit.ts';
import { loadConfiguration } from '#agent/inputs/configuration.ts';
import { machineOf, nodeObjectOf } from '#agent/inputs/machine.ts';
import type { ConfigurationFiles, LoadContext, NodeParams } from '#agent/inputs/params.ts';
import { admittedByRelease, podsInText, podsNamed } from '#agent/inputs/pod-files.ts';
import { type PodOrigin, podOrigin, podSourceName } from '#agent/inputs/pods.ts';
import { loadRoot } from '#agent/inputs/root.ts';
import { type Io, reportWarnings, type Screen } from '#agent/io.ts';
import type { Pod, PodSnapshot } from '#agent/model/pod.ts';
import { isRemote, parseSourceName } from '#agent/observe/pods/source-name.ts';
import { humanBytes } from '#agent/text/human.ts';
import type { Warning } from '#cgroup/warning.ts';
import { API_VERSION } from '#config/api-version.ts';
import { parseMinor } from '#config/kubelet/version.ts';
import { listPodsOnce, podsNotKnown } from '../shared/list-pods.ts';
import { withClusterObjects } from '../shared/load-node.ts';
import { CLUSTER_OPTIONS, nodeParams, OUTPUT_OPTIONS } from '../shared/options.ts';
import { drawTable, type OutputFormat, printDocument } from '../shared/print.ts';
import { type PodEntry, podEntry } from './pod-entry.rules.ts';

export interface QosArguments extends NodeArguments {
  readonly output: OutputFormat;
}

/** `nodeqos qos`: classes and effective resources of pods. It needs no cgroup tree. */
export const qosCommand = defineCommand({
  signature: 'qos',
  summary: 'Show the QoS classes and effective resources of pods',
  subjects: [],
  positionals: {},
  options: { ...NODE_OPTIONS, ...CLUSTER_OPTIONS, ...OUTPUT_OPTIONS },
  run: runQos,
});

export async function runQos(args: QosArguments, io: Io): Promise<ExitStatus> {
  const { pods, warnings } = await classifyPods(nodeParams(args), io);
  reportWarnings(io, warnings);
  printDocument(io, args.output, { apiVersion: API_VERSION, kind: 'QosReport', pods }, () =>
    qosTable(pods, io),
  );
  return EXIT.ok;
}

/** The pods with rounded numbers, followed by a legend. */
function qosTable(pods: readonly PodEntry[], screen: Screen): string {
  if (pods.length === 0) return 'no pods\n';
  const rows = pods.map((pod) => [
    `${pod.namespace}/${pod.name}`,
    className(pod),
    cores(pod.cpuRequestMilli),
    shortBytes(pod.memoryRequestBytes),
    limitText(pod),
    String(pod.priority),
    pod.critical ? 'yes' : 'no',
    oomScores(pod),
  ]);
  const legend = pods.some(sharesPodLimit) ? `${POD_LIMIT_LEGEND}\n${LEGEND}` : LEGEND;
  return `${drawTable(HEAD, rows, { right: RIGHT, fit: { column: 0, screen } })}\n${legend}\n`;
}

const HEAD = ['POD', 'CLASS', 'CPU', 'MEMORY', 'LIMIT', 'PRIORITY', 'CRITICAL', 'OOM'];
const RIGHT = [2, 3, 4, 5, 7];
const LEGEND = [
  "CPU and MEMORY are the pod's requests, and LIMIT is its memory limit.",
  "OOM is the oom_score_adj of its containers; a Burstable pod's needs the node's memory capacity.",
  '-o json has exact numbers, for each container too.',
].join('\n');
const POD_LIMIT_LEGEND = '*: a pod-level limit, which also applies to each container that has none.';

function sharesPodLimit({ containers }: PodEntry): boolean {
  return containers.some(({ memoryLimitFromPodBytes }) => memoryLimitFromPodBytes !== undefined);
}

function limitText(pod: PodEntry): string {
  if (pod.memoryLimitBytes === null) return '-';
  return `${shortBytes(pod.memoryLimitBytes)}${sharesPodLimit(pod) ? '*' : ''}`;
}

/** The computed class, and the one in the pod's status if it differs. */
function className(pod: PodEntry): string {
  return pod.reportedQosClass === null || pod.reportedQosClass === pod.qosClass
    ? pod.qosClass
    : `${pod.qosClass} (status: ${pod.reportedQosClass})`;
}

/** Formats millicores as Kubernetes does, such as 250m or 2. */
function cores(milli: bigint): string {
  return milli % 1000n === 0n ? String(milli / 1000n) : `${milli}m`;
}

function shortBytes(bytes: bigint): string {
  return bytes === 0n ? '0' : humanBytes(bytes);
}

function oomScores(pod: PodEntry): string {
  const scores = pod.containers.flatMap(({ oomScoreAdj }) => oomScoreAdj ?? []);
  if (scores.length === 0) return '-';
  const lowest = Math.min(...scores);
  const highest = Math.max(...scores);
  return lowest === highest ? String(lowest) : `${lowest} to ${highest}`;
}

/**
 * Classifies every pod of the source for `nodeqos qos`, in the source's order and including finished pods. A node name filters out
 * other nodes' pods, and a mirror pod is dropped if its static pod is listed. Needs no cgroup tree. Throws Failure: 64 without a
 * source, 65 for malformed pods and duplicate UIDs, 66 and 77 for missing or unreadable files.
 */
async function classifyPods(
  asked: NodeParams,
  context: LoadContext,
): Promise<{ readonly pods: readonly PodEntry[]; readonly warnings: readonly Warning[] }> {
  const params = await withClusterObjects(asked, context);
  const root = params.location && (await loadRoot(params.location));
  const nodeObject = nodeObjectOf(params.machine, root?.captured);
  const { memoryCapacityBytes } = machineOf(params.machine, root, nodeObject, root?.captured);
  const origin = podOrigin(params.pods, root, nodeObject);
  const { text } = params.pods;
  const minor = params.files.kubeletMinor ?? parseMinor(nodeObject?.kubeletVersion ?? '');
  const read = text === undefined ? await podsOf(origin, params.files, minor, context) : podsInText(text);
  const pods = listedPods(admittedByRelease(read, minor).pods, origin.nodeName, podSourceName(origin));
  return {
    pods: pods.map((pod) => podEntry(pod, memoryCapacityBytes)),
    warnings: [
      ...read.warnings,
      ...otherNodeWarning(read.pods, pods, origin.nodeName),
      ...pods.flatMap(podWarnings),
    ],
  };
}

/**
 * Reads the pods. QoS classes depend on the pods alone, so the configurations are read only if an option names them, or if they are
 * needed to get the pods.
 */
async function podsOf(
  origin: PodOrigin,
  files: ConfigurationFiles,
  minor: number | undefined,
  context: LoadContext,
): Promise<PodSnapshot> {
  const { namedSource, root } = origin;
  const named =
    namedSource !== undefined && isRemote(parseSourceName(namedSource))
      ? undefined
      : podsNamed(origin, minor);
  if (named !== undefined && (files.kubelet ?? files.kubeletDropIns ?? files.nodeqos) === undefined)
    return named;
  const configuration = loadConfiguration(files, root, context);
  const read =
    named ?? (await listPodsOnce({ ...configuration, ...origin, withFinishedPods: true }, context));
  if (read === undefined) throw podsNotKnown();
  return read;
}

/** The pods to list, each once. Without a node's name all nodes' pods are listed. Throws Failure 65. */
function listedPods(pods: readonly Pod[], nodeName: string | undefined, source: string): readonly Pod[] {
  const distinct = distinctPods(nodeName === undefined ? pods : podsNamingNode(pods, nodeName));
  if (!distinct.ok) throw new Failure(EXIT.badData, `${source}${distinct.message}`);
  return distinct.value.map(asAllocated);
}
