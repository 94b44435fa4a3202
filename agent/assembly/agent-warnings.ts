// The warnings that the agent logs at startup and after a reload, in addition to those from parsing the configuration files.

import { statSync } from 'node:fs';
import { warningsOfPlan } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { writingKubelet } from '#agent/decide/memory-qos/writing-kubelet.ts';
import { podGroupWarnings } from '#agent/decide/pods/group-priority.ts';
import { tolerationWarnings } from '#agent/decide/taints/toleration-warnings.ts';
import { configurationWarnings } from '#agent/inputs/configuration-warnings.ts';
import { KUBELET_DIFFERS } from '#agent/inputs/effective-kubelet.ts';
import { factorWarnings, type NodeSetup, profileWarnings } from '#agent/inputs/node-setup.ts';
import { namedPodFile } from '#agent/inputs/pods.ts';
import { treeWarnings } from '#agent/inputs/tree-warnings.ts';
import { isPlainDirectory } from '#agent/observe/node/cgroup2.ts';
import { humanDuration } from '#agent/text/human.ts';
import { readCgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { configuredThresholds, isMemoryQosOff, type MemoryQosPolicy } from '#config/policy.ts';
import type { Daemon } from './agent/daemon.ts';
import type { AgentEnvironment, AgentEvictionMode, AgentInputs } from './agent/node/inputs.ts';

/** Omitted when the reconciler warns that the kubelet rewrites the parents' sums: that says the same, and lists all the steps. */
const KUBELET_SUMS_CODES: readonly string[] = ['memory-qos-gate', 'older-kubelet-rules'];
/** Omitted because the reconciler reports these as failures, and also reports when they end. */
const REPORTED_AS_FAILURES: readonly string[] = ['kubepods-not-found', 'values-left'];

/** The warnings about the settings in force. */
export function warningsInForce({ inputs, env, capacities }: Daemon): readonly Warning[] {
  const { node, settings, taints, resolvedMode } = inputs;
  const { machineWarnings, driverWarnings } = node;
  const { warning: kubeletWarning } = node.nodeCheck;
  const context = { capacities, facts: resolvedMode.node, whatIf: env.params.policy };
  return [
    ...(kubeletWarning === undefined || kubeletWarning.code === KUBELET_DIFFERS ? [] : [kubeletWarning]),
    ...machineWarnings,
    ...driverWarnings,
    ...configurationWarnings({ ...node, nodeqos: settings }, context),
    ...(isPlainDirectory(env.root) ? noKubeletWarning(settings, resolvedMode) : []),
    ...(settings.memoryQos.enabled ? memoryQosWarnings(inputs, env) : []),
    ...dryTaintsWarning(settings, resolvedMode),
    ...kubeletRestartWarning(resolvedMode),
    ...taints.warnings(),
  ];
}

/** The warnings about the first list of pods. */
export function firstPodsWarnings({
  inputs: { node, settings, pods },
  env: { clock },
}: Daemon): readonly Warning[] {
  const listed = pods.list.read(clock.nowMs()).pods;
  return [
    ...treeWarnings(node, listed),
    ...pods.warnings(),
    ...oldPodsWarning(node, settings.pods.maxAgeMs, clock.wallMs()),
    ...podGroupWarnings(listed ?? [], { groups: settings.eviction.groups, compat: 'nodeqos' }),
    ...(settings.taints.evict ? (listed ?? []).flatMap(tolerationWarnings) : []),
  ];
}

function memoryQosWarnings(
  { node, settings, pods, resolvedMode }: AgentInputs,
  { params, clock, root }: AgentEnvironment,
): readonly Warning[] {
  const { kubelet, policy, machine, layout } = node;
  // Only the warnings about memory.min are worth reading every cgroup for.
  const plansMin = policy.scheme.min !== 'none';
  const ofPlan = warningsOfPlan({
    ...node,
    pods: pods.list.read(clock.nowMs()).pods ?? [],
    thresholds: configuredThresholds(kubelet, settings),
    snapshot: plansMin
      ? readCgroupSnapshot(root.cgroups, { layout, reserved: [], workingSets: false })
      : undefined,
    tree: root.cgroups,
    hasAgent: true,
    isFake: root.isFake || (isPlainDirectory(root) && !resolvedMode.node.hasKubelet),
    warnings: [],
  });
  const isKubeletReported = resolvedMode.node.hasKubelet && (writingKubelet(node)?.warnings.length ?? 0) > 0;
  const toldElsewhere = [...REPORTED_AS_FAILURES, ...(isKubeletReported ? KUBELET_SUMS_CODES : [])];
  return [
    ...ofPlan.filter(({ code }) => !toldElsewhere.includes(code)),
    ...capacityWarning(machine.memoryCapacityBytes),
    ...profileWarnings(node, params.policy),
    ...factorWarnings(node, params.policy),
    ...(settings.profile === 'protect' ? [] : noPolicyWarning(policy)),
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

/** Warns that `taints.evict` evicts nothing in dry-run. In enforce mode, the reported eviction mode says so instead. */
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

/** Warns that `protect` evicts more broadly without a kubelet, so that nobody expects a cluster to behave like a local test. */
function noKubeletWarning(
  { profile, eviction }: NodeQosSettings,
  { node }: AgentEvictionMode,
): readonly Warning[] {
  if (profile !== 'protect' || !eviction.enabled || node.hasKubelet) return [];
  const message =
    'this node has no kubelet, so profile protect also evicts in a shortage that no growing pod explains; in a cluster, it leaves those to the kubelet';
  return [warning('no-kubelet', message)];
}

function noPolicyWarning(policy: MemoryQosPolicy): readonly Warning[] {
  if (!isMemoryQosOff(policy)) return [];
  const message = `Memory QoS neither throttles nor protects any pod; set ${recommendedSettings()} in nodeqos.yaml`;
  return [warning('memory-qos-unset', message)];
}

function capacityWarning(capacityBytes: bigint | undefined): readonly Warning[] {
  const message =
    'the memory capacity of this machine is not known: values that depend on it are not written; give --memory-capacity Q or --node FILE';
  return capacityBytes === undefined ? [warning('capacity-not-known', message)] : [];
}
