import { stringify } from 'lossless-json';
import { isFinished } from '#agent/decide/pods/pod.ts';
import { oldestFirst } from '#agent/decide/sizing/listed-pods.ts';
import { isCordonTaint } from '#agent/decide/taints/taint.ts';
import type { WithRoot } from '#agent/inputs/node-setup.ts';
import type { OnNodeParams } from '#agent/inputs/params.ts';
import type { NodeObject, Taint } from '#agent/model/node.ts';
import type { Resources } from '#agent/model/pod.ts';
import type { CapturedTexts } from '#agent/observe/captured/captured-inputs.ts';
import {
  CAPTURED_HISTORY,
  type CapturedInput,
  type CapturedInputs,
  formatManifest,
  type KubeletStartup,
} from '#agent/observe/captured/manifest.ts';
import type { ConfigurationTexts } from '#agent/observe/files/configuration-files.ts';
import { hasFoundKubelet } from '#agent/observe/kubelet/detection.ts';
import { filesystemsOf } from '#agent/observe/node/disk.ts';
import { hostFactsOf } from '#agent/observe/node/host.ts';
import { LRU_FILE, LRU_MIN_TTL_FILE, MM_DIRECTORY } from '#agent/observe/node/lru.ts';
import { cgroupMountPoint } from '#agent/observe/node/machine.ts';
import { FAKE_MARKER, MANIFEST_FILE } from '#agent/observe/node/root.ts';
import { historyFiles, isOversized } from '#agent/observe/sizing/history-files.ts';
import { podListText } from '#agent/report/trace/pod-document.ts';
import { baseName } from '#agent/text/paths.ts';
import { reservedCgroups } from '#cgroup/memory-qos/allocatable.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { serviceCgroups, servicesIn } from '#cgroup/tree/service-cgroups.ts';
import { warning } from '#cgroup/warning.ts';
import type { TextFile } from '#config/diagnostic.ts';
import type { KubeletFlags } from '#config/kubelet/flags.ts';
import { unwrappedConfiguration } from '#config/kubelet/wrappers.ts';
import { formatQuantity } from '#config/numbers/quantity.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import { parseJson } from '#config/text/document.ts';
import { asRecord } from '#config/text/plain-value.ts';
import { stopFileOf } from '../shared/first-tick.ts';
import { historyDirectoryOf } from '../shared/history.ts';
import type { LoadedNode } from '../shared/load-node.ts';
import { readAgentReport } from './agent-report.ts';
import { CAPTURED_PROC_FILES, CapturedFiles, captureCgroups } from './captured-files.ts';
import { redactedConfiguration } from './redacted-configuration.ts';
import {
  type FieldRules,
  KUBELET_RULES,
  NODEQOS_RULES,
  withoutSecretMetadata,
  withoutUrlSecrets,
} from './secret-fields.ts';

/**
 * Limits the finished pods in a capture. In the agent's pod, `capture` shares the agent's memory limit, which thousands of pods
 * would exceed.
 */
const MAX_FINISHED_PODS = 500;

/**
 * Collects the contents of an archive, including its manifest. Files are read one by one, since tar would trust the size
 * of a kernel file, which is 0. Fails if a configuration cannot be redacted.
 */
export async function captureNode(
  node: WithRoot<LoadedNode>,
  params: OnNodeParams,
  summary: TextFile | undefined,
): Promise<Parsed<CapturedFiles>> {
  const { root, kubelet } = node;
  const filesystems = filesystemsOf(root, node.machine.movedDirectories);
  const host = await hostFactsOf(root);
  const captured = new CapturedFiles();
  if (root.isFake) {
    captured.add(FAKE_MARKER, '');
  }
  for (const file of CAPTURED_PROC_FILES) {
    captured.copyFile(root.files, file, file);
  }
  captured.copyFile(root.files, 'proc/mounts', 'proc/mounts', neededMounts);
  captured.copyDirectory(root.files, MM_DIRECTORY, MM_DIRECTORY);
  for (const file of [LRU_FILE, LRU_MIN_TTL_FILE]) captured.copyFile(root.files, file, file);
  const layouts = [cgroupLayout('systemd', kubelet.cgroupRoot), cgroupLayout('cgroupfs', kubelet.cgroupRoot)];
  const reserved = layouts.flatMap((layout) => reservedCgroups(kubelet, layout)).map(({ cgroup }) => cgroup);
  const services = (cgroup: string): readonly string[] => [
    cgroup,
    ...servicesIn(root.cgroups, cgroup).flatMap(services),
  ];
  captureCgroups(captured, root.cgroups, layouts, [
    ...reserved,
    // Capture the services even if the node's settings do not protect them, since a capture can be planned with other settings.
    ...serviceCgroups(root.cgroups, node.layout, kubelet).flatMap(services),
  ]);
  const history = historyDirectoryOf(node);
  if (history !== undefined) addHistory(captured, history);
  const inputs = addInputs(captured, node, params, summary);
  if (!inputs.ok) return inputs;
  const manifest = formatManifest({
    root: root.files.nameOf(''),
    cgroupRoot: root.cgroups.nameOf(''),
    cgroupMountPoint: cgroupMountPoint(root),
    pageSizeBytes: node.machine.pageSizeBytes,
    inputs: inputs.value,
    ...(filesystems.size === 0 ? {} : { filesystems }),
    takenAt: root.kind === 'host' ? new Date().toISOString() : root.capture?.takenAt,
    host,
    agent: await readAgentReport(node),
    failures: captured.failures,
  });
  captured.add(MANIFEST_FILE, manifest);
  return parsed(captured);
}

function addHistory(captured: CapturedFiles, directory: FileTree): void {
  const files = historyFiles(directory);
  if ('code' in files) captured.copyDirectory(directory, '', CAPTURED_HISTORY);
  else
    for (const name of files.filter((one) => !isOversized(directory, one)))
      captured.copyFile(directory, name, `${CAPTURED_HISTORY}/${name}`);
}

/**
 * Keeps only the cgroup mounts and lxcfs' mount over /proc/meminfo. The others reveal volumes and secrets, and no command needs
 * them.
 */
function neededMounts(mounts: string): string {
  return mounts.replace(/^(?!\S+ (?:\S+ cgroup2?|\/proc\/meminfo) ).*\n?/gm, '');
}

function addInputs(
  captured: CapturedFiles,
  node: WithRoot<LoadedNode>,
  params: OnNodeParams,
  summary: TextFile | undefined,
): Parsed<CapturedInputs> {
  const { texts, nodeObject } = node;
  const { main, dropIns } = texts.kubelet;
  const unwrapped = { main: main && withoutWrapper(main), dropIns };
  const kubelet = addConfiguration(captured, unwrapped, 'var/lib/kubelet/config.yaml', KUBELET_RULES);
  if (!kubelet.ok) return kubelet;
  const nodeqos = addConfiguration(captured, texts.nodeqos, 'etc/nodeqos/nodeqos.yaml', NODEQOS_RULES);
  if (!nodeqos.ok) return nodeqos;
  // Inputs keep their original names, also when the root is itself a capture.
  const earlier: Partial<CapturedTexts> = node.root.captured ?? {};
  const nodeFile = params.machine.nodeFile ?? earlier.node?.file ?? 'node';
  return parsed({
    kubeletConfig: kubelet.value.main,
    kubeletDropIns: kubelet.value.dropIns,
    kubeletStartup: capturedStartup(node),
    nodeqosConfig: nodeqos.value.main,
    nodeqosDropIns: nodeqos.value.dropIns,
    ...addPods(captured, node, params.pods.source ?? earlier.pods?.file),
    node: nodeObject && addInput(captured, 'node.json', { file: nodeFile, text: nodeText(nodeObject) }),
    nodeMemory: node.nodeCheck.memory ?? (nodeObject && null),
    statsSummary: summary && addInput(captured, 'summary.json', summary),
    ...overridesOf(params, earlier),
    stopFile: stopFileOf(node),
  });
}

function addInput(captured: CapturedFiles, name: string, { file, text }: TextFile): CapturedInput {
  const path = `nodeqos-capture/${name}`;
  captured.add(path, text);
  return { path, name: file };
}

function addPods(
  captured: CapturedFiles,
  { podSnapshot, nodeqos }: LoadedNode,
  source = nodeqos.pods.source,
): Pick<CapturedInputs, 'pods' | 'podWarnings'> {
  if (podSnapshot === undefined) return { podWarnings: [] };
  const omitted = new Set(oldestFirst(podSnapshot.pods.filter(isFinished)).slice(0, -MAX_FINISHED_PODS));
  const kept = podSnapshot.pods.filter((pod) => !omitted.has(pod));
  const text = podListText(kept.map((pod) => withoutSecretMetadata(pod, nodeqos)));
  const pods = addInput(captured, 'pods.json', { file: withoutUrlSecrets(source), text });
  const message = `only the newest ${MAX_FINISHED_PODS} of ${MAX_FINISHED_PODS + omitted.size} finished pods were captured`;
  const ofOmitted = omitted.size === 0 ? [] : [warning('finished-pods-omitted', message)];
  return { pods, podWarnings: [...podSnapshot.warnings, ...ofOmitted] };
}

function overridesOf(
  { pods, machine }: OnNodeParams,
  earlier: Partial<CapturedTexts>,
): Pick<CapturedInputs, 'nodeName' | 'memoryCapacityBytes' | 'cgroupDriver'> {
  return {
    nodeName: pods.nodeName ?? earlier.nodeName,
    memoryCapacityBytes: machine.memoryCapacityBytes ?? earlier.memoryCapacityBytes,
    cgroupDriver: machine.cgroupDriver ?? earlier.cgroupDriver,
  };
}

interface AddedConfiguration {
  readonly main: CapturedInput | undefined;
  readonly dropIns: readonly CapturedInput[];
}

/** Stores the main file at its default path, and the drop-ins next to it, numbered in order. */
function addConfiguration(
  captured: CapturedFiles,
  texts: ConfigurationTexts,
  path: string,
  rules: FieldRules,
): Parsed<AddedConfiguration> {
  const places = [
    ...(texts.main === undefined ? [] : [{ path, input: texts.main }]),
    ...texts.dropIns.map((input, index) => ({
      path: `${path}.d/${String(index + 1).padStart(3, '0')}-${baseName(input.file)}`,
      input,
    })),
  ];
  const added: CapturedInput[] = [];
  for (const { path: place, input } of places) {
    const text = redactedConfiguration(input.text, rules);
    if (text === undefined) {
      return refused(`${input.file}: it cannot be redacted, since it is not valid YAML; fix it first`);
    }
    captured.add(place, text);
    added.push({ path: place, name: input.file });
  }
  return parsed(
    texts.main === undefined
      ? { main: undefined, dropIns: added }
      : { main: added[0], dropIns: added.slice(1) },
  );
}

/**
 * Serialises a v1 Node with capacity, allocatable, taints, conditions and kubelet version, so that it parses back to the
 * same node. Addresses, images, labels and annotations are omitted.
 */
export function nodeText(node: NodeObject): string {
  const document = {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name: node.name },
    spec: { taints: listedTaints(node), ...(node.isUnschedulable ? { unschedulable: true } : {}) },
    status: {
      capacity: quantityTexts(node.capacity),
      allocatable: node.allocatable && quantityTexts(node.allocatable),
      conditions: node.conditions,
      nodeInfo: node.kubeletVersion === undefined ? undefined : { kubeletVersion: node.kubeletVersion },
    },
  };
  return jsonText(document);
}

/** Omits a taint that is only implied by spec.unschedulable. */
function listedTaints({ taints, isCordonUnlisted }: NodeObject): readonly Taint[] {
  return isCordonUnlisted === true ? taints.filter((taint) => !isCordonTaint(taint)) : taints;
}

function quantityTexts(resources: Resources): Readonly<Record<string, string>> {
  return Object.fromEntries([...resources].map(([name, quantity]) => [name, formatQuantity(quantity)]));
}

/**
 * If the KubeletConfiguration is wrapped in another object, keeps only the configuration, since the wrapper may contain the
 * cluster's keys.
 */
function withoutWrapper(main: TextFile): TextFile {
  const inner = unwrappedConfiguration(main);
  return inner === undefined ? main : { file: main.file, text: jsonText(inner) };
}

/**
 * The kubelet's version and flags for the capture's manifest, or undefined if there is nothing to record. The entry's presence also
 * records that the node has a kubelet, even one that was detected only by its socket. A version that came from the Node is left out
 * if that Node is captured too.
 */
function capturedStartup({ texts, nodeObject, root }: WithRoot<LoadedNode>): KubeletStartup | undefined {
  const { version, flags, hasDropInDirectory = false } = texts.kubelet;
  const own = version?.source === 'node' && nodeObject !== undefined ? undefined : version;
  const isSeen = hasFoundKubelet(root.kubelet) || root.captured?.kubeletStartup !== undefined;
  if (own === undefined && flags === undefined && !hasDropInDirectory && !isSeen) return undefined;
  return { version: own, flags: flags && redactedFlags(flags), hasDropInDirectory };
}

function redactedFlags(flags: KubeletFlags): KubeletFlags {
  const fields = asRecord(parseJson(redactedConfiguration(jsonText(flags.fields), KUBELET_RULES) ?? ''));
  if (fields === undefined) throw new Error("the kubelet's flags are no longer JSON after redaction");
  return { ...flags, fields };
}

function jsonText(record: object): string {
  return `${stringify(record, undefined, 2) ?? ''}\n`;
}
