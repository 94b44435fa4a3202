import type { NodeFacts } from '../../../config/eviction/derived.ts';
import type { NodeQosSettings } from '../../../config/nodeqos/settings.ts';
import { followsUsage, lendsMin, statedThresholds } from '../../../config/policy.ts';
import { defined } from '../../../config/text/defined.ts';
import { dryEvictor } from '../../act/eviction/evict-dry.ts';
import type { Processes } from '../../act/eviction/processes.ts';
import {
  type ChosenEvictor,
  chooseEvictor,
  type EvictionMode,
  evictionMode,
  evictorOf,
  evictorSetting,
  fallbackEvictors,
} from '../../decide/eviction/mode.ts';
import { evictionPolicy } from '../../decide/eviction/state/policy.ts';
import { likelyWriter, writesMemoryQos } from '../../decide/memory-qos/likely-writer.ts';
import { type TaintEvictionMode, taintEvictionMode } from '../../decide/taints/mode.ts';
import { EXIT, Failure } from '../../exit.ts';
import { loadSetup, type NodeSetup } from '../../inputs/node-setup.ts';
import { type RunParams } from '../../inputs/params.ts';
import { createClients } from '../../inputs/pods.ts';
import { withPublishedKubelet } from '../../inputs/published-kubelet.ts';
import type { RemoteClients } from '../../inputs/remote-clients.ts';
import type { InputRoot } from '../../inputs/root.ts';
import { type WatchedSummary, watchedSummary } from '../../inputs/stats-source.ts';
import { readNodeFacts } from '../../inputs/thresholds.ts';
import { type WatchedPods, watchedPods } from '../../inputs/watched-pods.ts';
import { WatchedTaints } from '../../inputs/watched-taints.ts';
import type { Io } from '../../io.ts';
import { ladderInForce } from '../../mitigation/ladder.rules.ts';
import type { MitigationRules } from '../../mitigation/mitigations.ts';
import type { PublishedKubelet } from '../../model/node.ts';
import type { Native, NativeUnavailable } from '../../native/native.ts';
import { withHonestMemory } from '../../observe/node/honest-memory.ts';
import type { KubeletDetector } from '../../observe/node/kubelet-detector.ts';
import { liveKubelet } from '../../observe/node/kubelet-process.ts';
import { readLru } from '../../observe/node/lru.ts';
import { nodeReader } from '../../observe/node/node-reader.ts';
import { countingOwnPages } from '../../observe/node/own-memory.ts';
import { withReclaimCounts } from '../../observe/node/reclaim-counts.ts';
import { tierReader } from '../../observe/node/tiers.ts';
import { withMissingListNotice } from '../../observe/pods/list-guards.ts';
import { withStrayNotice } from '../../observe/pods/stray-processes.ts';
import { KUBELET_SAMPLE_AGE_MS } from '../../peers/kubelet/kubelet-summary.ts';
import type { Clock, NodeReader } from '../../ports.ts';
import type { ActiveConfiguration } from '../../run/agent.ts';
import type { EvictionRules } from '../../run/eviction/rules.ts';
import type { MemoryQosReconciler, MemoryQosRules } from '../../run/memory-qos/reconciler.ts';
import type { Wakeup } from '../../run/wakeup.ts';
import { writablePaths } from '../limits/write-session.ts';
import { desiredLimits } from './desired-limits.ts';
import { evictorNamed } from './evictors.ts';
import {
  loadRunConfiguration,
  rejectPathsInCgroupfs,
  settingsInForce,
  withSourceErrors,
} from './settings.ts';
import type { SampleTimes } from './summary-reader.ts';
import { savedSummary, summaryReader } from './summary-reader.ts';
import type { NodeWriteAccess } from './write-access.ts';

/** What every configuration is built with. It lasts for the whole run. */
export interface AgentEnvironment {
  readonly params: RunParams;
  readonly root: InputRoot;
  readonly io: Io;
  readonly clock: Clock;
  /** When the samples of a summary were taken. */
  readonly times: SampleTimes;
  readonly kubelet: KubeletDetector;
  /** undefined on a fake tree, whose PIDs are not processes of this machine. */
  readonly processes: Processes | undefined;
  readonly native: Native | NativeUnavailable;
  readonly wakeup: Wakeup;
}

/** Everything that is read at startup, and again on a reload. */
export interface AgentInputs {
  readonly node: NodeSetup;
  /** nodeqos.yaml with the command line's overrides. */
  readonly settings: NodeQosSettings;
  readonly pods: WatchedPods;
  /** The clients that list and evict pods. */
  readonly peers: RemoteClients;
  /** Set if statistics come from a kubelet. */
  readonly summary: WatchedSummary | undefined;
  readonly taints: WatchedTaints;
  /** The eviction mode when it was last determined. */
  readonly resolvedMode: AgentEvictionMode;
}

/** Whether and how pods are evicted, for node pressure and for taints. */
export interface AgentEvictionMode extends EvictionMode {
  readonly taints: TaintEvictionMode;
  /** The evictor that is used when evictions are enabled. */
  readonly evictor: ChosenEvictor['name'];
  /** The evictors that are used while its peer is unreachable. */
  readonly fallbacks: readonly ChosenEvictor['name'][];
  /** How a running kubelet was detected, as a sentence; undefined if there is none. */
  readonly kubelet: string | undefined;
  /** The name of the source that the pods are from, as far as that is known. */
  readonly podSource: string;
  /** What the thresholds are derived from. */
  readonly node: NodeFacts;
}

/** A sample older than this many intervals is stale. */
const MAX_SAMPLE_AGE_INTERVALS = 3;

/**
 * Reads the configuration and the machine. Throws Failure: 78 for a configuration that `check` rejects, that must not run
 * alongside a kubelet, or that puts nodeqos' own files in the cgroup filesystem; 64, 66 and 77 like every command.
 */
export function readAgentInputs(env: AgentEnvironment, published?: PublishedKubelet): AgentInputs {
  const { params, root, io, clock } = env;
  const read = loadSetup(params, root, (object) => loadRunConfiguration(params, root, io, object));
  const node = withPublishedKubelet(read, published, params);
  const statistics = node.stats;
  const settings = settingsInForce(node.nodeqos, params);
  rejectPathsInCgroupfs(settings, params, writablePaths(root, settings.stateDir), node.files.nodeqos);
  const peers = createClients(node, io.env, clock);
  const { pods, summary } = withSourceErrors(params, () => ({
    pods: watchedPods(node, peers, env.wakeup.wakeSoon, io.warn.bind(io)),
    summary: watchedSummary(statistics, peers),
  }));
  const resolvedMode = currentEvictionMode({ node, settings, peers, pods }, env);
  if (resolvedMode.refusal !== undefined) throw new Failure(EXIT.badConfiguration, resolvedMode.refusal);
  const taints = new WatchedTaints(settings.taints, { root, nodeName: node.nodeName });
  return { node, settings, pods, peers, summary, taints, resolvedMode };
}

/** Stops the watches of these inputs and closes their connections. */
export function closeClients({
  pods,
  peers,
  summary,
}: Pick<AgentInputs, 'pods' | 'peers' | 'summary'>): void {
  pods.stop();
  summary?.stop();
  peers.close();
}

/** The eviction mode for these settings, the current pod source, and the kubelet if the node has one. */
export function currentEvictionMode(
  { node, settings, peers, pods }: Pick<AgentInputs, 'node' | 'settings' | 'peers' | 'pods'>,
  { params, clock, kubelet: detector }: AgentEnvironment,
): AgentEvictionMode {
  const kubelet = detector.scanProcesses();
  const named = params.pods.source ?? node.nodeqos.pods.source;
  const { from } = pods.list.read(clock.nowMs());
  const podSource = from ?? named;
  // `auto` has not chosen a source yet.
  const isOpen = pods.isRemote && named === 'auto' && from === undefined;
  const { eviction, mode } = settings;
  const facts = readNodeFacts(node, kubelet !== undefined);
  const setting = evictorSetting(eviction, kubelet !== undefined || evictorOf(podSource) === 'api');
  const evictor = chooseEvictor(setting, isOpen ? undefined : podSource, peers.unavailableReasons);
  const resolvedMode = evictionMode({ eviction, mode, kubelet, evictor });
  const taints = taintEvictionMode(resolvedMode, { kubelet, podSource });
  const fallbacks = fallbackEvictors(setting, evictor.name, {
    hasRuntime: peers.unavailableReasons.cri === undefined,
    hasKubelet: kubelet !== undefined,
  });
  return { ...resolvedMode, taints, evictor: evictor.name, fallbacks, kubelet, podSource, node: facts };
}

/** The reconciler's rules for these inputs. */
export function memoryQosRules(
  { node, settings }: AgentInputs,
  { root, params }: AgentEnvironment,
): MemoryQosRules {
  const { kubelet, policy, machine, nodeObject, layout } = node;
  const thresholds = statedThresholds(kubelet, settings);
  // After a single tick nobody would take a loan back.
  const needsLoans = (): boolean => !params.once && readLru(root.files) === 'multi-generational';
  return {
    mode: settings.mode,
    // A single tick does all that there is to do.
    maxWritesPerTick: params.once ? Number.POSITIVE_INFINITY : settings.memoryQos.maxWritesPerTick,
    desired: desiredLimits(
      { kubelet, policy, thresholds, machine, nodeObject, layout },
      root.cgroups,
      needsLoans,
    ),
    likelyWriter: (cgroup) =>
      likelyWriter(cgroup, {
        kubeletWrites: writesMemoryQos(kubelet) && liveKubelet(root) !== undefined,
        driver: layout.driver,
      }),
  };
}

/** The rules of the ladder and of relief for these inputs. */
export function mitigationRules(
  { settings, node, resolvedMode }: AgentInputs,
  { params }: AgentEnvironment,
): MitigationRules {
  const { reclaim, stuckContainers, eviction } = settings;
  // A single tick cannot wait for a result.
  const canReclaim = node.stats.kind === 'cgroup' && !params.once;
  const isBesideKubelet =
    resolvedMode.kubelet !== undefined ||
    (eviction.actsByProfile === true ? resolvedMode.node.hasKubelet : eviction.alongsideKubelet === 'act');
  return {
    reclaim: ladderInForce(reclaim, canReclaim ? resolvedMode.evictions : 'off'),
    stuckContainers,
    mode: settings.mode,
    liftsThrottles: settings.profile === 'protect' && settings.mode === 'enforce',
    kubeletThresholds: isBesideKubelet ? node.kubelet.evictionThresholds : [],
  };
}

/** The loop's configuration for these inputs. */
export function activeConfiguration(
  inputs: AgentInputs,
  env: AgentEnvironment,
  access: NodeWriteAccess,
  memoryQos: MemoryQosReconciler | undefined,
): ActiveConfiguration {
  const { node, settings, resolvedMode } = inputs;
  const { root } = env;
  const eviction = evictionRules(inputs, env, access, resolvedMode);
  return {
    mode: settings.mode,
    reader: readerFor(inputs, env, eviction),
    eviction,
    forecast: settings.forecast,
    evictionsBecause: resolvedMode.because,
    intervals: settings.loop,
    remoteInputs: { pods: inputs.pods.isRemote, statistics: inputs.summary !== undefined },
    memoryQos: settings.memoryQos.enabled ? memoryQos : undefined,
    tiers: tierReader(root, node.layout),
  };
}

/** The node's reader; how often it scans depends on the thresholds. */
export function readerFor(
  inputs: AgentInputs,
  env: AgentEnvironment,
  { policy, isTraced }: EvictionRules,
): NodeReader {
  const { root } = env;
  const { node, settings } = inputs;
  const isBounded = followsUsage(node.policy) && settings.mode === 'enforce' && settings.memoryQos.enabled;
  const reader = withHonestMemory(
    countingOwnPages(withStrayNotice(createReader(inputs, env), root.cgroups), root),
    { ...node, root, podsGiveWay: isBounded || lendsMin(node.policy) },
    { ...policy, isTraced },
  );
  return policy.accounting !== undefined || isTraced
    ? withReclaimCounts(reader, root, inputs.node.layout)
    : reader;
}

/** Statistics come from the cgroup tree, a saved summary or a kubelet. */
function createReader(
  { node, pods, summary }: AgentInputs,
  { params, root, clock, times }: AgentEnvironment,
): NodeReader {
  const { layout, machine, nodeqos } = node;
  const options = { clock, times, nodeName: node.nodeName };
  const named = params.pods.source !== undefined || nodeqos.pods.source !== 'auto' ? 'named' : 'auto';
  const reader = withMissingListNotice(nodeReader({ root, layout, machine, pods: pods.list }), {
    tree: root.cgroups,
    layout,
    source: named,
  });
  const feed = summary ?? (node.stats.kind === 'summary' ? savedSummary(node.stats.path, clock) : undefined);
  return feed === undefined ? reader : summaryReader(reader, feed, options);
}

/** The eviction step's rules for these inputs and this eviction mode. */
export function evictionRules(
  inputs: AgentInputs,
  env: AgentEnvironment,
  access: NodeWriteAccess,
  { evictions, because, evictor, fallbacks, taints: ofTaints, kubelet, node: facts }: AgentEvictionMode,
): EvictionRules {
  const { node, settings, taints, peers } = inputs;
  const forTaints = { ...ofTaints, read: (nowMs: number) => taints.read(nowMs) };
  const { root, clock, processes, params } = env;
  const { budgetRefused } = settings.eviction;
  const deps = { root, clock, processes, peers, access, budgetRefused, isOnce: params.once };
  // Not for a fallback, which is used because the runtime is unreachable.
  const signalsThroughRuntime = settings.eviction.evictor === 'auto';
  return {
    ...(settings.taints.evict ? { taints: forTaints } : {}),
    policy: evictionPolicy(node.kubelet, settings, 'nodeqos', facts),
    evictor: evictions === 'on' ? evictorNamed(evictor, { ...deps, signalsThroughRuntime }) : dryEvictor,
    fallbacks: fallbacks.map((name) => evictorNamed(name, deps)),
    mayKill: evictions === 'on' && evictor === 'api' && settings.eviction.evictor === 'auto',
    evictions,
    ...defined({ because }),
    ...(evictions === 'on' && kubelet === undefined && { newKubelet: () => env.kubelet.checkSockets() }),
    isTraced: settings.trace.enabled,
    node: facts,
    maxSampleAgeMs: Math.max(
      settings.loop.intervalMs * MAX_SAMPLE_AGE_INTERVALS,
      inputs.summary === undefined ? 0 : KUBELET_SAMPLE_AGE_MS,
    ),
  };
}
