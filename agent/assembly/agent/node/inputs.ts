import type { Processes } from '#agent/act/eviction/processes.ts';
import { writablePaths } from '#agent/assembly/limits/write-session.ts';
import { configurationSummary, expectedPodSource } from '#agent/decide/node/configuration-summary.ts';
import {
  type ChosenEvictor,
  chooseEvictor,
  type EvictionMode,
  evictionMode,
  evictorSetting,
  fallbackEvictors,
  type UnavailableEvictors,
} from '#agent/decide/node/eviction-mode.ts';
import { type TaintEvictionMode, taintEvictionMode } from '#agent/decide/taints/mode.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { kubeletEvidenceOf } from '#agent/inputs/kubelet-evidence.ts';
import { awaitedFiles, type MissingFile } from '#agent/inputs/named-files.ts';
import { readNodeName, readNodeNameFromCertificate } from '#agent/inputs/node-name.ts';
import { loadSetup, type NodeSetup } from '#agent/inputs/node-setup.ts';
import type { ConfigurationFiles, RunParams } from '#agent/inputs/params.ts';
import { lacksClusterAccess } from '#agent/inputs/pod-source.ts';
import { createClients } from '#agent/inputs/pods.ts';
import type { RemoteClients } from '#agent/inputs/remote-clients.ts';
import type { InputRoot } from '#agent/inputs/root.ts';
import { readNodeFacts } from '#agent/inputs/thresholds.ts';
import { type WatchedPods, watchedPods } from '#agent/inputs/watched-pods.ts';
import { WatchedTaints } from '#agent/inputs/watched-taints.ts';
import type { Io } from '#agent/io.ts';
import type { PublishedKubelet } from '#agent/model/node.ts';
import type { Native, NativeUnavailable } from '#agent/native/native.ts';
import type { KubeletTracker } from '#agent/observe/kubelet/tracker.ts';
import type { OwnReclaims } from '#agent/observe/node/reclaim-counts.ts';
import type { Clock } from '#agent/ports.ts';
import type { Wakeup } from '#agent/run/wakeup.ts';
import { formatDiagnostic } from '#config/diagnostic.ts';
import type { NodeFacts } from '#config/eviction/derived.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import type { ConfigurationSummary } from '#config/summary.ts';
import type { SampleTimes } from './sample-times.ts';
import { loadRunConfiguration, onHold, rejectPathsInCgroupfs, settingsInForce } from './settings.ts';
import type { SummarySource } from './summary-reader.ts';

/** The dependencies that all configurations share. They last for the whole run. */
export interface AgentEnvironment {
  readonly params: RunParams;
  readonly root: InputRoot;
  readonly io: Io;
  readonly clock: Clock;
  /** Converts the sample times of summaries to the monotonic clock. */
  readonly times: SampleTimes;
  readonly kubelet: KubeletTracker;
  readonly ownReclaims: OwnReclaims;
  /** undefined on a fake tree, whose PIDs are not processes of this machine. */
  readonly processes: Processes | undefined;
  readonly native: Native | NativeUnavailable;
  readonly wakeup: Wakeup;
}

/** Everything that is read at startup, and again on a reload. */
export interface AgentInputs {
  readonly node: NodeSetup;
  /** The Node's name: the configured one, else the one in the kubelet's certificate, else the hostname. */
  readonly nodeName: string;
  /** The Node name that was last read from the kubelet's certificate. */
  readonly certifiedName: string | undefined;
  /** nodeqos.yaml with the command line's overrides. */
  readonly settings: NodeQosSettings;
  /** Required files that are missing. While there are any, `settings` has all writes and evictions disabled (see `onHold`). */
  readonly missing: readonly MissingFile[];
  readonly pods: WatchedPods;
  /** The clients that list and evict pods. */
  readonly peers: RemoteClients;
  /** undefined if statistics come from the cgroup tree. */
  readonly summary: SummarySource | undefined;
  readonly taints: WatchedTaints;
  /** The eviction mode when it was last determined. */
  readonly resolvedMode: AgentEvictionMode;
}

/** Whether and how pods are evicted, for node pressure and for taints. */
export interface AgentEvictionMode extends EvictionMode {
  readonly taints: TaintEvictionMode;
  /** The evictor that is used when evictions are enabled. */
  readonly evictor: ChosenEvictor['name'];
  /** The evictors that are used while the peer of `evictor` is unreachable. */
  readonly fallbacks: readonly ChosenEvictor['name'][];
  /** A message with the evidence that a kubelet manages this node; undefined if none does. */
  readonly kubelet: string | undefined;
  /** The name of the source that the pods are from, as far as that is known. */
  readonly podSource: string;
  /** The facts about the node from which the thresholds are derived. */
  readonly node: NodeFacts;
  /** The summary depends on the evictor and the kubelet, so it is updated together with them. Absent while the agent is on hold. */
  readonly summary?: ConfigurationSummary;
  /** The summary once every source that is late has answered. The start-up log shows this one, since it is not repeated. */
  readonly expectedSummary?: ConfigurationSummary;
}

export type AgentSettings = Pick<AgentInputs, 'node' | 'nodeName' | 'certifiedName' | 'settings' | 'missing'>;
export type AgentSources = Omit<AgentInputs, 'resolvedMode'>;

/** The last known facts about peers that may be unavailable now. `KubeletTracker` remembers the kubelet's process likewise. */
export interface LastKnown {
  readonly published?: PublishedKubelet;
  readonly certifiedName?: string;
  readonly kubeletFiles?: ConfigurationFiles['lastKubeletFiles'];
  /** If set, the kubelet's settings are taken from this setup instead of being read again. */
  readonly kept?: NodeSetup;
}

/**
 * Reads the configuration, the machine and the kubelet. Throws Failure: 78 for a configuration that `check` rejects, or that puts
 * nodeqos' own files in the cgroup filesystem; 64, 66 and 77 like every command.
 */
export function readSettings(
  env: Pick<AgentEnvironment, 'params' | 'root' | 'io' | 'kubelet'>,
  known: LastKnown = {},
): AgentSettings {
  const { params, io } = env;
  const root = { ...env.root, kubelet: env.kubelet.detect() };
  const files = {
    ...params.files,
    published: known.published,
    lastKubeletFiles: known.kubeletFiles,
    keptKubelet: known.kept?.texts.kubelet,
  };
  const withNode = { ...params, files };
  const node = loadSetup(params, root, (object) => loadRunConfiguration(withNode, root, io, object));
  const settings = settingsInForce(node.nodeqos, params);
  rejectPathsInCgroupfs(settings, params, writablePaths(root, settings.stateDir), node.files.nodeqos);
  const missing = awaitedFiles(node, params, known.kept);
  const [first] = missing;
  if (first !== undefined && params.once) throw new Failure(EXIT.noInput, formatDiagnostic(first.diagnostic));
  const certifiedName = readNodeNameFromCertificate(node) ?? known.certifiedName;
  const nodeName = readNodeName({ ...node, env: io.env }, () => certifiedName);
  return {
    node,
    nodeName,
    certifiedName,
    settings: first === undefined ? settings : onHold(settings),
    missing,
  };
}

/** Imports and creates the configured sources, without reading them. Throws Failure 64 and 78. */
export async function openSources(
  read: AgentSettings,
  { params, root, io, clock, wakeup, times, kubelet }: AgentEnvironment,
): Promise<AgentSources> {
  const { node, nodeName, settings } = read;
  const peers = createClients({ ...node, nodeName }, io.env, clock);
  const taints = new WatchedTaints(settings.taints, { root, nodeName: node.nodeName });
  try {
    const setup = { ...node, detectKubelet: () => kubelet.detect() };
    const pods = await watchedPods(setup, peers, wakeup.wakeSoon, io.warn.bind(io));
    const summaries = node.stats.kind === 'cgroup' ? undefined : await import('./summary-reader.ts');
    return {
      ...read,
      peers,
      taints,
      pods,
      summary: await summaries?.summarySource(node, peers, times),
    };
  } catch (error) {
    // An invalid source is a usage error only if the command line names it.
    const isConfigured = params.pods.source === undefined && params.stats === undefined;
    if (error instanceof Failure && error.status === EXIT.usage && isConfigured)
      throw new Failure(EXIT.badConfiguration, error.message);
    throw error;
  }
}

export function withEvictionMode(sources: AgentSources, env: AgentEnvironment): AgentInputs {
  return { ...sources, resolvedMode: currentEvictionMode(sources, env) };
}

/** Stops the watches of these inputs and closes their connections. */
export function closeClients({ pods, peers, summary }: AgentSources): void {
  pods.stop();
  summary?.watched?.stop();
  peers.close();
}

/** The eviction mode for these settings, the current pod source, and the kubelet if the node has one. */
function currentEvictionMode(
  { node, settings, missing, peers, pods }: AgentSources,
  { params, root, clock, kubelet: tracker }: AgentEnvironment,
): AgentEvictionMode {
  const named = params.pods.source ?? node.nodeqos.pods.source;
  const { from } = pods.list.read(clock.nowMs());
  const podSource = from ?? named;
  // `auto` has not chosen a source yet.
  const isOpen = pods.isRemote && named === 'auto' && from === undefined;
  const now = { ...node, root: { ...root, kubelet: tracker.detection }, namedSource: podSource };
  const [kubelet, facts] = [kubeletEvidenceOf(now), readNodeFacts(now)];
  const { hasKubelet } = facts;
  const { eviction, mode } = settings;
  const setting = evictorSetting(eviction, hasKubelet);
  const unavailable = peers.unavailableEvictors(hasKubelet);
  const evictor = chooseEvictor(setting, isOpen ? undefined : podSource, unavailable);
  const resolvedMode =
    missing.length > 0
      ? ({ evictions: 'off', because: 'the agent is on hold' } as const)
      : evictionMode({ eviction, mode, kubelet, evictor });
  const taints = taintEvictionMode(resolvedMode, kubelet);
  const hasRuntime = unavailable.cri === undefined;
  const fallbacks = fallbackEvictors(setting, evictor.name, { hasRuntime, hasKubelet });
  // A hold turns everything off in `settings`, so a summary of them would misstate what the configuration does.
  const summaryWith = (source: string, without: UnavailableEvictors): ConfigurationSummary | undefined =>
    missing.length > 0
      ? undefined
      : configurationSummary(settings, node.policy, { kubelet, podSource: source, unavailable: without });
  const expected = pods.isRemote
    ? expectedPodSource(named, { hasKubelet, lacksClusterAccess: lacksClusterAccess(node), current: from })
    : podSource;
  // The runtime's socket can still appear, but credentials for the API server have to be configured.
  const expectedSummary = summaryWith(expected, { api: unavailable.api });
  return {
    ...resolvedMode,
    taints,
    evictor: evictor.name,
    fallbacks,
    kubelet,
    podSource,
    node: facts,
    summary: isOpen ? expectedSummary : summaryWith(podSource, unavailable),
    expectedSummary,
  };
}
