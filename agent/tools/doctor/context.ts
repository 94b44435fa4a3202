import { hostname } from 'node:os';
import { nodeNameOf } from '#agent/decide/node/node-name.ts';
import { Failure } from '#agent/exit.ts';
import { nodeqosConfigurationTexts, withPodsFromApi } from '#agent/inputs/configuration.ts';
import { type KubeletInputs, kubeletInputs, readKubeletInputs } from '#agent/inputs/kubelet-configuration.ts';
import { driverOf, machineOf, nodeObjectOf, withKubeletsCapacity } from '#agent/inputs/machine.ts';
import { missingFiles } from '#agent/inputs/named-files.ts';
import type { OnNodeParams } from '#agent/inputs/params.ts';
import { hostPath, type InputRoot, loadRoot } from '#agent/inputs/root.ts';
import type { Io } from '#agent/io.ts';
import type { NodeObject } from '#agent/model/node.ts';
import { loadNative } from '#agent/native/load-native.ts';
import type { Native, NativeUnavailable } from '#agent/native/native.ts';
import { stateDirectoryIn } from '#agent/observe/agent/state-directory.ts';
import type { ConfigurationTexts } from '#agent/observe/files/configuration-files.ts';
import type { MachineObservation } from '#agent/observe/node/machine.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { type CgroupLayout, cgroupLayout } from '#cgroup/tree/layout.ts';
import { type Finding, formatFinding } from '#config/finding.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { adoptableOptions, agentOptionWarnings } from '../shared/agent-options.ts';
import { readOwnUser } from './probes/access.ts';
import { listProcesses, type ProcessList } from './probes/processes.ts';
import type { ConfigurationFacts, OwnUser, SystemdFacts } from './rules/facts.ts';

/** The node as all of the doctor's probes share it. An invalid configuration is replaced by the defaults. */
export interface DoctorContext {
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
 * Uses the loader's parts one by one, since it continues whatever is broken. Beside a running agent it takes that agent's options.
 * Throws Failure for an unusable root or Node file.
 */
export async function loadContext(params: OnNodeParams, env: Io['env']): Promise<DoctorContext> {
  const root = await loadRoot(params.location);
  const nodeObject = nodeObjectOf(params.machine, root.captured);
  const own = lenient(
    () => nodeqosConfigurationTexts(params.files, root),
    (texts) => {
      const reading = readNodeQosConfiguration(texts.main, texts.dropIns);
      const { settings: nodeqos } = reading;
      const missing = nodeqos && missingFiles({ nodeqos, texts: { nodeqos: texts }, root }, params);
      return { ...reading, errors: [...reading.errors, ...(missing ?? []).map(({ finding }) => finding)] };
    },
    { place: root.files.nameOf('etc/nodeqos/nodeqos.yaml'), defaults: readNodeQosConfiguration },
  );
  const { settings: kubelet, facts: kubeletFacts } = lenient(
    () => kubeletInputs(params.files, root, own.settings, nodeObject),
    (inputs) => readKubeletInputs(inputs, 'lenient'),
    { place: hostPath(root, own.settings.kubeletConfiguration.file), defaults: readKubeletConfiguration },
  );
  const nodeqos = withPodsFromApi(own.settings, root, env);
  const read = { root, nodeqos, files: { nodeqos: fileOf(own.facts), kubelet: fileOf(kubeletFacts) } };
  const adopted = adoptableOptions(read, params.files);
  if (adopted !== undefined)
    return await loadContext({ ...params, files: { ...params.files, ...adopted } }, env);
  const { driver: used, found, misplaced } = driverOf(params.machine, root, kubelet);
  const layout = cgroupLayout(used, kubelet.cgroupRoot);
  const machine = machineOf(params.machine, root, nodeObject, root.captured);
  const user = readOwnUser(diskTree('/'));
  return {
    root,
    nodeObject,
    nodeName: nodeNameOf({ named: params.pods.nodeName ?? nodeObject?.name, env, hostname: hostname() }),
    nodeqos,
    nodeqosFacts: own.facts,
    unlikeAgent: agentOptionWarnings(read, params.files)[0]?.message,
    kubelet,
    kubeletFacts,
    driver: {
      found,
      configured: kubelet.cgroupDriver,
      isStated: kubelet.cgroupDriverStated,
      used,
      misplaced,
    },
    layout,
    machine: withKubeletsCapacity(machine, { root, layout, kubelet }),
    native: await loadNative(),
    env,
    stateDirectory: stateDirectoryIn(root, nodeqos.stateDir),
    processes: root.kind === 'host' ? listProcesses(root.files) : undefined,
    user,
    hasDacOverride: user?.capabilities.includes('CAP_DAC_OVERRIDE') === true,
  };
}

function fileOf(facts: ConfigurationFacts): string | undefined {
  return facts.kind === 'valid' ? facts.file : undefined;
}

interface Reading<S> {
  readonly errors: readonly Finding[];
  readonly warnings: readonly Finding[];
  readonly settings?: S;
}

type Reader<S> = (main: ConfigurationTexts['main'], dropIns: ConfigurationTexts['dropIns']) => Reading<S>;

/** Reads a configuration like the other commands, but falls back to the defaults if it is invalid or unreadable. */
function lenient<T extends Pick<KubeletInputs, 'main' | 'dropIns' | 'flags'>, S>(
  texts: () => T,
  read: (texts: T) => Reading<S>,
  { place, defaults }: { readonly place: string; readonly defaults: Reader<S> },
): { readonly settings: S; readonly facts: ConfigurationFacts } {
  let found: T;
  try {
    found = texts();
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { settings: defaultsOf(defaults), facts: { kind: 'unreadable', message: error.message } };
  }
  const { settings, errors, warnings } = read(found);
  const [first] = errors;
  if (settings === undefined || first !== undefined) {
    const message = first === undefined ? `${place} is refused` : formatFinding(first);
    return {
      settings: settings ?? defaultsOf(defaults),
      facts: { kind: 'refused', message, more: Math.max(0, errors.length - 1) },
    };
  }
  const file = (found.main ?? found.dropIns[0] ?? found.flags)?.file;
  const facts: ConfigurationFacts =
    file === undefined ? { kind: 'absent', place } : { kind: 'valid', file, warnings: warnings.length };
  return { settings, facts };
}

/** An empty configuration is always valid. */
function defaultsOf<S>(read: Reader<S>): S {
  const { settings } = read(undefined, []);
  if (settings === undefined) throw new Error('the defaults are refused');
  return settings;
}
