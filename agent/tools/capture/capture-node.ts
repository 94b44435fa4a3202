import { stringify } from 'lossless-json';
import type { FileTree } from '../../../cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '../../../cgroup/tree/layout.ts';
import type { Warning } from '../../../cgroup/warning.ts';
import type { TextFile } from '../../../config/finding.ts';
import type { KubeletFlags } from '../../../config/kubelet/flags.ts';
import { unwrappedConfiguration } from '../../../config/kubelet/wrappers.ts';
import { formatQuantity } from '../../../config/numbers/quantity.ts';
import { type Parsed, parsed, refused } from '../../../config/result.ts';
import { defined } from '../../../config/text/defined.ts';
import { parseJson } from '../../../config/text/document.ts';
import { asRecord } from '../../../config/text/plain-value.ts';
import { isCordonTaint } from '../../decide/taints/taint.ts';
import type { HostFacts, NodeFilesystems, NodeObject, Taint } from '../../model/node.ts';
import type { Pod, Resources } from '../../model/pod.ts';
import {
  CAPTURED_HISTORY,
  type CapturedInput,
  type CapturedInputs,
  formatManifest,
  type KubeletStartup,
} from '../../observe/captured/manifest.ts';
import { LRU_FILE, MM_DIRECTORY } from '../../observe/node/lru.ts';
import { cgroupMountPoint } from '../../observe/node/machine.ts';
import { FAKE_MARKER, MANIFEST_FILE, type NodeRoot } from '../../observe/node/root.ts';
import { historyFiles, isOversized } from '../../observe/sizing/history-files.ts';
import { podListText } from '../../report/trace/pod-document.ts';
import { baseName } from '../../text/paths.ts';
import { CAPTURED_PROC_FILES, CapturedFiles, captureCgroups } from './captured-files.ts';
import { redactedConfiguration } from './redacted-configuration.ts';
import { type FieldRules, KUBELET_RULES, NODEQOS_RULES } from './secret-fields.ts';

/** A configuration's texts: its main file where there is one, and its drop-ins in order. */
interface CapturedConfiguration {
  readonly main?: TextFile;
  readonly dropIns: readonly TextFile[];
}

/** The source of a capture: a root and the inputs that were loaded for it. */
export interface CaptureSource {
  readonly root: NodeRoot;
  readonly layouts: readonly CgroupLayout[];
  /** Paths of the reserved cgroups. */
  readonly reserved: readonly string[];
  readonly pageSizeBytes: number;
  readonly filesystems: NodeFilesystems;
  readonly host: HostFacts | undefined;
  readonly kubelet: CapturedConfiguration & KubeletStartup;
  readonly nodeqos: CapturedConfiguration;
  readonly pods?: {
    readonly name: string;
    readonly pods: readonly Pod[];
    readonly warnings: readonly Warning[];
  };
  readonly node?: { readonly name: string; readonly node: NodeObject };
  readonly statsSummary?: TextFile;
  readonly nodeName?: string;
  readonly memoryCapacityBytes?: bigint;
  readonly cgroupDriver?: 'systemd' | 'cgroupfs';
  readonly stopFile?: string | null;
  /** The directory of the agent's history. */
  readonly history?: FileTree;
}

/**
 * Collects the contents of an archive, including its manifest. Files are read one by one, since tar would trust the size
 * of a kernel file, which is 0. Fails if a configuration cannot be redacted.
 */
export function captureNode(source: CaptureSource): Parsed<CapturedFiles> {
  const { root } = source;
  const captured = new CapturedFiles();
  if (root.isFake) {
    captured.add(FAKE_MARKER, '');
  }
  for (const file of CAPTURED_PROC_FILES) {
    captured.copyFile(root.files, file, file);
  }
  captured.copyFile(root.files, 'proc/mounts', 'proc/mounts', neededMounts);
  captured.copyDirectory(root.files, MM_DIRECTORY, MM_DIRECTORY);
  captured.copyFile(root.files, LRU_FILE, LRU_FILE);
  captureCgroups(captured, root.cgroups, source.layouts, source.reserved);
  if (source.history !== undefined) addHistory(captured, source.history);
  const inputs = addInputs(captured, source);
  if (!inputs.ok) return inputs;
  const manifest = formatManifest({
    root: root.files.nameOf(''),
    cgroupRoot: root.cgroups.nameOf(''),
    cgroupMountPoint: cgroupMountPoint(root),
    pageSizeBytes: source.pageSizeBytes,
    inputs: inputs.value,
    ...(source.filesystems.size === 0 ? {} : { filesystems: source.filesystems }),
    ...defined({ host: source.host }),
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

/** Those of cgroups, and that of lxcfs over /proc/meminfo. Other mounts reveal volumes and secrets, and no command needs them. */
function neededMounts(mounts: string): string {
  return mounts.replace(/^(?!\S+ (?:\S+ cgroup2?|\/proc\/meminfo) ).*\n?/gm, '');
}

function addInputs(captured: CapturedFiles, source: CaptureSource): Parsed<CapturedInputs> {
  const { pods, node, statsSummary } = source;
  const { main, dropIns } = source.kubelet;
  const unwrapped = { ...defined({ main: main && withoutWrapper(main) }), dropIns };
  const kubelet = addConfiguration(captured, unwrapped, 'var/lib/kubelet/config.yaml', KUBELET_RULES);
  if (!kubelet.ok) return kubelet;
  const nodeqos = addConfiguration(captured, source.nodeqos, 'etc/nodeqos/nodeqos.yaml', NODEQOS_RULES);
  if (!nodeqos.ok) return nodeqos;
  const put = (path: string, name: string, text: string): CapturedInput => {
    captured.add(path, text);
    return { path, name };
  };
  return parsed({
    kubeletConfig: kubelet.value.main,
    kubeletDropIns: kubelet.value.dropIns,
    kubeletStartup: capturedStartup(source.kubelet),
    nodeqosConfig: nodeqos.value.main,
    nodeqosDropIns: nodeqos.value.dropIns,
    ...defined({ pods: pods && put('nodeqos-capture/pods.json', pods.name, podListText(pods.pods)) }),
    podWarnings: pods?.warnings ?? [],
    ...defined({ node: node && put('nodeqos-capture/node.json', node.name, nodeText(node.node)) }),
    statsSummary: statsSummary && put('nodeqos-capture/summary.json', statsSummary.file, statsSummary.text),
    ...defined({ nodeName: source.nodeName, memoryCapacityBytes: source.memoryCapacityBytes }),
    cgroupDriver: source.cgroupDriver,
    stopFile: source.stopFile,
  });
}

interface AddedConfiguration {
  readonly main: CapturedInput | undefined;
  readonly dropIns: readonly CapturedInput[];
}

/** Stores the main file at its default path, and the drop-ins next to it, numbered in order. */
function addConfiguration(
  captured: CapturedFiles,
  texts: CapturedConfiguration,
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

/** Drops a wrapper, which may contain the cluster's keys, and keeps the configuration inside it. */
function withoutWrapper(main: TextFile): TextFile {
  const inner = unwrappedConfiguration(main);
  return inner === undefined ? main : { file: main.file, text: jsonText(inner) };
}

/** undefined if there is nothing to record. A Node's version is captured with the Node. */
function capturedStartup({
  version,
  flags,
  hasDropInDirectory = false,
}: KubeletStartup): KubeletStartup | undefined {
  const own = version?.source === 'node' ? undefined : version;
  if (own === undefined && flags === undefined && !hasDropInDirectory) return undefined;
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
