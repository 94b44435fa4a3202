import { statSync } from 'node:fs';
import { type Warning, warning } from '../../../cgroup/warning.ts';
import type { NodeQosSettings } from '../../../config/nodeqos/settings.ts';
import {
  evictionThresholds,
  type MemoryQosPolicy,
  protectsRequests,
  statedThresholds,
} from '../../../config/policy.ts';
import type { Signal } from '../../../config/signal.ts';
import { defined } from '../../../config/text/defined.ts';
import { thresholdsBehindKubelet } from '../../decide/eviction/thresholds/behind-kubelet.ts';
import { alwaysMetWarnings } from '../../decide/eviction/thresholds/thresholds.ts';
import { planWarnings } from '../../decide/memory-qos/plan-warnings.ts';
import { podGroupWarnings } from '../../decide/pods/group-priority.ts';
import { tolerationWarnings } from '../../decide/taints/toleration-warnings.ts';
import { type NodeSetup, profileWarnings } from '../../inputs/load-node.ts';
import { namedPodFile } from '../../inputs/pod-files.ts';
import { reportWarnings } from '../../io.ts';
import { hostFactsOf } from '../../observe/node/host.ts';
import type { NodeRoot } from '../../observe/node/root.ts';
import type { NodeReader } from '../../ports.ts';
import { humanDuration } from '../../text/human.ts';
import { VERSION } from '../../version.ts';
import { chooseLimitWriter, type LimitWriterChoice } from '../limits/limit-writer.ts';
import type { Assembly } from './assembly.ts';
import { reportedEvictionMode } from './eviction-mode.ts';
import type { AgentEnvironment, AgentEvictionMode, AgentInputs } from './setup.ts';

/** Prints the startup warnings, then records the start and the eviction mode. */
export async function reportStart({ env, first, reporter, modeReporter, agent }: Assembly): Promise<void> {
  reportWarnings(env.io, startWarnings(first, env, agent.config.reader));
  const host = await startFacts(first, env);
  const mode = reportedEvictionMode(agent.config);
  await reporter.event({ kind: 'start', pid: process.pid, version: VERSION, host, standing: mode });
  await modeReporter.report(agent.config);
}

/** The warnings beyond those that loading the configuration has printed. */
function startWarnings(
  { node, settings, pods, taints, resolvedMode }: AgentInputs,
  { clock, params }: AgentEnvironment,
  reader: NodeReader,
): readonly Warning[] {
  const { kubelet, policy, machine, nodeObject, layout, machineWarnings, driverWarnings } = node;
  const inputs = {
    pods: pods.list.read(clock.nowMs()).pods ?? [],
    kubelet,
    policy,
    thresholds: statedThresholds(kubelet, settings),
    machine,
    nodeObject,
    layout,
    snapshot: undefined,
    hasAgent: true,
    warnings: [],
  };
  const ofPlan = settings.memoryQos.enabled
    ? [
        ...planWarnings(inputs, undefined),
        ...capacityWarning(machine.memoryCapacityBytes),
        ...profileWarnings(node, params.policy),
        ...(settings.profile === 'protect' ? [] : noPolicyWarning(policy)),
      ]
    : [];
  const { readings } = reader.signals(clock.nowMs());
  const capacityOf = (signal: Signal): bigint | undefined =>
    (settings.eviction.availability === 'honest' ? readings.get(signal)?.limitBytes : undefined) ??
    readings.get(signal)?.capacity ??
    (signal === 'memory.available' ? machine.memoryCapacityBytes : undefined);
  return [
    ...machineWarnings,
    ...pods.warnings(),
    ...oldPodsWarning(node, settings.pods.maxAgeMs, clock.wallMs()),
    ...driverWarnings,
    ...podGroupWarnings(inputs.pods, { groups: settings.eviction.groups, compat: 'nodeqos' }),
    ...ofPlan,
    ...dryTaintsWarning(settings, resolvedMode),
    ...kubeletRestartWarning(resolvedMode),
    ...thresholdsBehindKubelet(kubelet, settings, resolvedMode.node).map(({ path, message }) =>
      warning('threshold-behind-kubelet', `${path}: ${message}`),
    ),
    ...taints.warnings(),
    ...(settings.taints.evict ? inputs.pods.flatMap(tolerationWarnings) : []),
    ...(settings.eviction.enabled
      ? alwaysMetWarnings(evictionThresholds(kubelet, settings, resolvedMode.node), capacityOf)
      : []),
  ];
}

/** The agent never treats a pod file as stale, since it cannot know whether anything still updates it. */
function oldPodsWarning(node: NodeSetup, maxAgeMs: number, wallMs: number): readonly Warning[] {
  const file = namedPodFile(node);
  const changedMs = file === undefined ? undefined : statSync(file, { throwIfNoEntry: false })?.mtimeMs;
  if (file === undefined || changedMs === undefined || wallMs - changedMs <= maxAgeMs) return [];
  const age = humanDuration(wallMs - changedMs);
  return [warning('pods-file-old', `${file} was last changed ${age} ago; it is assumed to be current`)];
}

/** Warns that `taints.evict` evicts nothing in dry-run. In enforce, the eviction mode is reported instead. */
function dryTaintsWarning(
  { mode, taints }: NodeQosSettings,
  resolvedMode: AgentEvictionMode,
): readonly Warning[] {
  const { evictions, because } = resolvedMode.taints;
  if (!taints.evict || evictions === 'on' || mode === 'enforce') return [];
  const message = `evictions for taints (taints.evict) are dry-run only: ${because ?? 'evictions are not enabled'}`;
  return [warning('taint-evictions-dry', message)];
}

/** The configuration allows this, but a kubelet that does not know of the eviction restarts the pod's containers. */
function kubeletRestartWarning({ evictions, evictor, kubelet }: AgentEvictionMode): readonly Warning[] {
  if (evictions !== 'on' || evictor !== 'cri' || kubelet === undefined) return [];
  const message = `${kubelet}, which restarts what the evictor cri stops; eviction.evictor: api notifies the owner of the pod`;
  return [warning('evictor-beside-kubelet', message)];
}

function noPolicyWarning(policy: MemoryQosPolicy): readonly Warning[] {
  const isSet = policy.memoryThrottlingFactor !== null || protectsRequests(policy);
  if (isSet || policy.swap !== undefined || policy.overrides !== undefined) return [];
  const message = 'Memory QoS neither throttles nor protects any pod: set profile: protect in nodeqos.yaml';
  return [warning('memory-qos-unset', message)];
}

function capacityWarning(capacityBytes: bigint | undefined): readonly Warning[] {
  const message =
    'the memory capacity of this machine is not known: values that depend on it are not written; give --memory-capacity Q or --node FILE';
  return capacityBytes === undefined ? [warning('capacity-not-known', message)] : [];
}

/** The host and the main settings, for the start record. */
async function startFacts(
  { node, settings, resolvedMode }: AgentInputs,
  { root }: AgentEnvironment,
): Promise<Readonly<Record<string, unknown>>> {
  const { machine, layout } = node;
  const thresholds = evictionThresholds(node.kubelet, settings, resolvedMode.node);
  return {
    root: root.name,
    ...defined({
      kernelRelease: machine.kernelRelease,
      memoryCapacityBytes: machine.memoryCapacityBytes,
      bootId: machine.bootId,
    }),
    pageSizeBytes: machine.pageSizeBytes,
    cgroupDriver: layout.driver,
    kubepods: layout.kubepods,
    profile: settings.profile,
    thresholds: thresholds.map(({ id }) => id),
    memoryQos: settings.memoryQos.enabled,
    intervalMs: settings.loop.intervalMs,
    ...(await writerFacts({ node, settings }, root)),
    ...defined({ system: await hostFactsOf(root) }),
  };
}

/** How limits will be written. systemd is not contacted if none will be. */
async function writerFacts(
  { node, settings }: Pick<AgentInputs, 'node' | 'settings'>,
  root: NodeRoot,
): Promise<LimitWriterChoice | Record<string, never>> {
  const { mode, memoryQos } = settings;
  if (mode !== 'enforce' || !memoryQos.enabled) return {};
  return await chooseLimitWriter(root, node.layout.kubepods, memoryQos.writer);
}

/** Loads the evictions that an earlier run left pending, for run/eviction/resume.ts to continue. */
export async function loadPendingEvictions({
  pending,
  evictions,
  reporter,
  access,
  agent,
}: Assembly): Promise<void> {
  const left = pending.read();
  evictions.adopt(left.pending, left.recent);
  await access.ensure(agent.config.mode);
  await reporter.trouble('pending', left.trouble);
}
