import { Failure } from '#agent/exit.ts';
import {
  loadSettingsLeniently,
  nodeqosConfigurationTexts,
  withPodsFromApi,
} from '#agent/inputs/configuration.ts';
import { effectiveKubelet, type NodeCheck } from '#agent/inputs/effective-kubelet.ts';
import { kubeletEvidenceOf } from '#agent/inputs/kubelet-evidence.ts';
import { driverOf, machineOf, nodeObjectOf, withKubeletsCapacity } from '#agent/inputs/machine.ts';
import { missingFiles } from '#agent/inputs/named-files.ts';
import { readNodeName } from '#agent/inputs/node-name.ts';
import type { LoadContext, OnNodeParams } from '#agent/inputs/params.ts';
import { hostPath, type InputRoot, loadRoot, withSeenKubelet } from '#agent/inputs/root.ts';
import type { Io } from '#agent/io.ts';
import type { NodeObject } from '#agent/model/node.ts';
import { loadNative } from '#agent/native/load-native.ts';
import type { Native, NativeUnavailable } from '#agent/native/native.ts';
import { stateDirectoryIn } from '#agent/observe/agent/state-directory.ts';
import type { ConfigurationTexts } from '#agent/observe/files/configuration-files.ts';
import { readMovedDirectories } from '#agent/observe/node/disk.ts';
import type { MachineObservation } from '#agent/observe/node/machine.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { type CgroupLayout, cgroupLayout } from '#cgroup/tree/layout.ts';
import { type Diagnostic, formatDiagnostic } from '#config/diagnostic.ts';
import { hasEvictionHardFlag } from '#config/kubelet/flags.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { settingsOnNode } from '#config/nodeqos/profile.ts';
import { type NodeQosReading, readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { adoptableOptions, agentOptionWarnings } from '../shared/agent-options.ts';
import { withBriefDeadline, withOwnNode } from '../shared/with-own-node.ts';
import { readOwnUser } from './probes/access.ts';
import { listProcesses, type ProcessList } from './probes/processes.ts';
import type { ConfigurationFacts, OwnUser, SystemdFacts } from './rules/facts.ts';

/** The inputs that all of the doctor's probes share. An invalid configuration is replaced by the defaults. */
export interface DoctorContext {
  /** Includes the running agent's options, and the Node if it was requested. */
  readonly params: OnNodeParams;
  readonly root: InputRoot;
  readonly nodeObject: NodeObject | undefined;
  /** The node whose pods would be requested from the API server. */
  readonly nodeName: string;
  readonly nodeqos: NodeQosSettings;
  readonly nodeqosFacts: ConfigurationFacts;
  /** Set if a running agent has settings that cannot be read from here. */
  readonly unlikeAgent: string | undefined;
  readonly kubelet: KubeletSettings;
  readonly kubeletFacts: ConfigurationFacts;
  readonly nodeCheck: NodeCheck;
  /** Whether a flag sets the hard thresholds, so that `evictionHard` has no effect. */
  readonly hasEvictionHardFlag: boolean;
  readonly driver: SystemdFacts['driver'];
  readonly layout: CgroupLayout;
  readonly machine: MachineObservation;
  readonly native: Native | NativeUnavailable;
  readonly env: Io['env'];
  /** undefined for a capture, which has no state. */
  readonly stateDirectory: string | undefined;
  /** undefined unless the root is this machine. */
  readonly processes: ProcessList | undefined;
  readonly user: OwnUser | undefined;
  /** Whether this user bypasses file permissions (CAP_DAC_OVERRIDE). */
  readonly hasDacOverride: boolean;
}

/**
 * Loads each input separately, so that the doctor can continue when one is broken. If an agent is running, uses that agent's
 * options. Throws Failure for an unusable root or Node file.
 */
export async function loadContext(asked: OnNodeParams, io: LoadContext): Promise<DoctorContext> {
  const { env } = io;
  const root = await loadRoot(asked.location);
  const nodeObject = nodeObjectOf(asked.machine, root.captured);
  const own = readOrFallBack(() => readOwnConfiguration(asked, root), {
    place: root.files.nameOf('etc/nodeqos/nodeqos.yaml'),
    fallback: () => salvagedOwnSettings(asked, root),
  });
  const nodeqos = withPodsFromApi(own.settings, root, env);
  const seen = withSeenKubelet(root, nodeqos.stateDir);
  const params = await withOwnNode(asked, { root, nodeqos: withBriefDeadline(nodeqos) }, io);
  const {
    settings: kubelet,
    facts: kubeletFacts,
    reading,
  } = readOrFallBack(
    () => {
      const effective = effectiveKubelet({ files: params.files, root: seen, nodeqos }, nodeObject, 'lenient');
      const { main, dropIns, flags } = effective.inputs;
      return { ...effective, file: (main ?? dropIns[0] ?? flags)?.file };
    },
    {
      place: hostPath(root, nodeqos.kubeletConfiguration.file),
      fallback: () => defaultsOf(readKubeletConfiguration),
    },
  );
  const read = { root, nodeqos, files: { nodeqos: fileOf(own.facts), kubelet: fileOf(kubeletFacts) } };
  const adopted = adoptableOptions(read, params.files);
  if (adopted !== undefined)
    return await loadContext({ ...asked, files: { ...asked.files, ...adopted } }, io);
  const { driver: used, found, misplaced } = driverOf(params.machine, root, kubelet);
  const layout = cgroupLayout(used, kubelet.cgroupRoot);
  const machine = machineOf(params.machine, root, nodeObject, root.captured);
  const { flags, paths } = reading?.inputs ?? {};
  const movedDirectories = readMovedDirectories(root.files, flags, paths?.dropInDir);
  const user = readOwnUser(diskTree('/'));
  const evidence = kubeletEvidenceOf({ root: seen, nodeqos, nodeObject, namedSource: params.pods.source });
  return {
    params,
    root: seen,
    nodeObject,
    nodeName: readNodeName({ root, nodeqos, nodeName: params.pods.nodeName ?? nodeObject?.name, env }),
    nodeqos: settingsOnNode(nodeqos, own.reading?.withoutKubelet, evidence !== undefined),
    nodeqosFacts: own.facts,
    unlikeAgent: agentOptionWarnings(read, params.files)[0]?.message,
    kubelet,
    kubeletFacts,
    nodeCheck: reading?.nodeCheck ?? {},
    hasEvictionHardFlag: hasEvictionHardFlag(flags),
    driver: {
      found,
      configured: kubelet.cgroupDriver,
      isExplicit: kubelet.isCgroupDriverExplicit,
      used,
      misplaced,
    },
    layout,
    machine: { ...withKubeletsCapacity(machine, { root, layout, kubelet }), movedDirectories },
    native: await loadNative(),
    env,
    stateDirectory: stateDirectoryIn(root, nodeqos.stateDir),
    processes: root.kind === 'host' ? listProcesses(root.files) : undefined,
    user,
    hasDacOverride: user?.capabilities.includes('CAP_DAC_OVERRIDE') === true,
  };
}

function readOwnConfiguration(
  params: OnNodeParams,
  root: InputRoot,
): NodeQosReading & Reading<NodeQosSettings> {
  const texts = nodeqosConfigurationTexts(params.files, root);
  const reading = readNodeQosConfiguration(texts.main, texts.dropIns);
  const { settings: nodeqos } = reading;
  const missing = nodeqos && missingFiles({ nodeqos, texts: { nodeqos: texts }, root }, params);
  const errors = [...reading.errors, ...(missing ?? []).map(({ diagnostic }) => diagnostic)];
  return { ...reading, errors, file: (texts.main ?? texts.dropIns[0])?.file };
}

/**
 * The default settings, but with the paths of the state directory and the kubelet's files if those can still be read from an
 * invalid nodeqos.yaml.
 */
function salvagedOwnSettings({ files }: OnNodeParams, root: InputRoot): NodeQosSettings {
  try {
    return loadSettingsLeniently(files, root).settings;
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return defaultsOf(readNodeQosConfiguration);
  }
}

function fileOf(facts: ConfigurationFacts): string | undefined {
  return facts.kind === 'valid' ? facts.file : undefined;
}

interface Reading<S> {
  readonly errors: readonly Diagnostic[];
  readonly warnings: readonly Diagnostic[];
  readonly settings?: S;
  /** The first place that settings were read from; absent if there is none. */
  readonly file?: string;
}

type Reader<S> = (main: ConfigurationTexts['main'], dropIns: ConfigurationTexts['dropIns']) => Reading<S>;

/** Reads a configuration like the other commands, but uses `fallback` if it is invalid or unreadable. */
function readOrFallBack<S, R extends Reading<S>>(
  read: () => R,
  { place, fallback }: { readonly place: string; readonly fallback: () => S },
): { readonly settings: S; readonly facts: ConfigurationFacts; readonly reading?: R } {
  let reading: R;
  try {
    reading = read();
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { settings: fallback(), facts: { kind: 'unreadable', message: error.message } };
  }
  const { settings, errors, warnings, file } = reading;
  const [first] = errors;
  if (settings === undefined || first !== undefined) {
    const message = first === undefined ? `${place} is refused` : formatDiagnostic(first);
    return {
      settings: settings ?? fallback(),
      facts: {
        kind: 'refused',
        message,
        more: Math.max(0, errors.length - 1),
        hasSettings: settings !== undefined,
      },
    };
  }
  const facts: ConfigurationFacts =
    file === undefined
      ? { kind: 'absent', place }
      : { kind: 'valid', file, warnings: warnings.map(formatDiagnostic) };
  return { settings, facts, reading };
}

/** An empty configuration is always valid. */
function defaultsOf<S>(read: Reader<S>): S {
  const { settings } = read(undefined, []);
  if (settings === undefined) throw new Error('the defaults are refused');
  return settings;
}
