import { consumptionText, groundsOf, type RankedPod } from '#agent/decide/eviction/ranking/entries.ts';
import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import { skipText } from '#agent/decide/eviction/verdict/reasons.ts';
import { overStorageLimit } from '#agent/decide/overview/over-storage-limit.ts';
import {
  type EvictionQueue,
  type EvictionSituation,
  evictionQueue,
  queueEntries,
  situationOf,
  verdictEntry,
} from '#agent/decide/overview/queue.ts';
import { isFinished, podName } from '#agent/decide/pods/pod.ts';
import { priorityOf, shutdownGraceSeconds } from '#agent/decide/pods/priority.ts';
import { starvedResource } from '#agent/decide/signals/usage.ts';
import { withTolerationWarnings } from '#agent/decide/taints/toleration-warnings.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { LoadContext, NodeParams } from '#agent/inputs/params.ts';
import type { LimitedPod, ReclaimedFrom, ReportedAgentState } from '#agent/model/agent-state.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { VerdictEntry } from '#agent/model/verdict.ts';
import { nearNames } from '#agent/text/near-names.ts';
import { visible } from '#agent/text/visible.ts';
import { hasEnforcingAgent, planOfNode } from '#agent/tools/limits/load-plan.ts';
import { podEntry } from '#agent/tools/limits/pod-entry.rules.ts';
import { agentPlanWarnings, stoppedAgentWarnings } from '#agent/tools/shared/agent-options.ts';
import { firstTickOf, stateDirectoryOf } from '#agent/tools/shared/first-tick.ts';
import { type LoadedNode, loadNode } from '#agent/tools/shared/load-node.ts';
import { loadOutsidePods, loadPodMemory } from '#agent/tools/shared/outside-containers.ts';
import { addressInLock, findRunningAgent } from '#agent/tools/shared/running-agent.ts';
import { areEvictionsHypothetical } from '#agent/tools/shared/who-evicts.ts';
import { podTaintEntry } from '#agent/tools/whatif/rules/taints/taint-match.ts';
import { effectiveProtection } from '#cgroup/memory-qos/effective.ts';
import { isProtectionFile } from '#cgroup/tree/memory-files.ts';
import type { Warning } from '#cgroup/warning.ts';
import { protectsRequests } from '#config/scheme.ts';
import type { Signal } from '#config/signal.ts';
import { type PodHistory, podHistory, readPodPast, recordedPast } from './pod-past.ts';
import { floodLimitOf, reclaimedFromPod, reclaimSections } from './pod-reclaim.ts';
import { readPodRereads } from './pod-rereads.ts';
import {
  belongsTo,
  cgroupsOfPod,
  explanationSections,
  type PodFacts,
  type QueuePosition,
  type Section,
  warningConcernsPod,
} from './rules/explain.ts';
import { happenedLines } from './rules/happened.ts';
import {
  type UsageOutsideContainers,
  usageOutsideContainers,
  usageOutsideContainersLines,
} from './rules/outside-containers.ts';
import type { PodPast } from './rules/pod-past.ts';
import {
  type ContainerRereads,
  type RereadContext,
  rereadSections,
  throttlingRemedy,
} from './rules/rereads.ts';
import { resizeSections } from './rules/resize.ts';
import { valuesSinceLines } from './rules/values-since.ts';

/** The signals for which a pod's rank is shown. containerfs is left out, since it ranks like imagefs or nodefs. */
const EXPLAINED_SIGNALS = [
  'memory.available',
  'allocatableMemory.available',
  'pid.available',
  'nodefs.available',
  'nodefs.inodesFree',
  'imagefs.available',
  'imagefs.inodesFree',
] as const satisfies readonly Signal[];

const SEE_ADVICE = 'Run nodeqos advise to check its request and limit.';
const NOTHING_HAPPENED = 'No OOM kill, restart, throttling or eviction is on record.';

interface PodExplanation extends PodFacts {
  readonly happened: PodPast;
  /** Absent if no container has reread more than a few pages. */
  readonly rereads?: readonly ContainerRereads[];
  /** Absent unless the agent has reclaimed page cache from a container within the last minute. */
  readonly reclaimedFrom?: readonly ReclaimedFrom[];
  readonly floodLimit?: LimitedPod;
  readonly outsideContainers?: UsageOutsideContainers;
  readonly sections: readonly Section[];
  readonly warnings: readonly Warning[];
}

/** `nodeqos explain`: what happened to a pod and, while it is active, its resources, limits, rankings and taints.
 * If nothing is known of `name`, the only pod whose name starts with `prefix` is explained. Throws Failure; 65 for an unknown pod. */
export async function explainPod(
  params: NodeParams,
  name: string,
  context: LoadContext,
  prefix?: string,
): Promise<PodExplanation | PodHistory> {
  // Many users lack permission to read a cluster's statistics, and a pod's history does not need them.
  const statistics = params.cluster === undefined ? 'required' : 'optional';
  const node = await loadNode(
    params,
    { pods: 'required', cgroups: 'required', statistics, withFinishedPods: true },
    context,
  );
  const pod = node.pods.find((one) => podName(one) === name);
  if (pod !== undefined) return await explainActive(pod, node, params, context);
  const history = await podHistory(name, { node, params }, context);
  if (history !== undefined) return withHiddenUse(history, node);
  const [match, ...others] = prefix ? node.pods.filter((one) => one.name.startsWith(prefix)) : [];
  if (match === undefined || others.length > 0) return unknownPod(name, node, params);
  context.warn(`there is no pod ${name}; explaining the only match, ${podName(match)}`);
  return await explainActive(match, node, params, context);
}

function hiddenUseOn(node: LoadedNode, pods: readonly Pod[]): UsageOutsideContainers | undefined {
  return usageOutsideContainers(
    loadPodMemory(node, pods)[0]?.outside,
    loadOutsidePods(node),
    node.machine.memoryCapacityBytes,
  );
}

/** Adds the memory that is now in use outside pods, since whatever caused the pod's end may still be on the node. */
function withHiddenUse(history: PodHistory, node: LoadedNode): PodHistory {
  const { phase, sentences, report } = history;
  const lines = phase === 'Succeeded' ? [] : usageOutsideContainersLines(hiddenUseOn(node, []));
  if (lines.length === 0) return history;
  const now = `The node now has memory outside its pods. ${lines.join(' ')}`;
  return {
    ...history,
    sentences: [...sentences, now],
    report: report && { ...report, happened: [...report.happened, now] },
  };
}

/**
 * Whether the pod was throttled but never killed, restarted or evicted. `advise` cannot help then, since it does not judge
 * throttling below the limit.
 */
function isOnlyThrottled({ strain, containers, oomKills, evictions }: PodPast): boolean {
  const hasEnded =
    containers.length + oomKills.length + evictions.length > 0 ||
    strain.some((one) => one.oomKills !== undefined);
  return !hasEnded && strain.some(({ highEvents = 0n }) => highEvents > 0n);
}

/**
 * Suggests what to do next. A pod that was only throttled gets no suggestion here if the cause of its rereads is known, since the
 * section on rereads gives the remedy.
 */
function nextStep(
  happened: PodPast,
  rereads: readonly ContainerRereads[],
  present: RereadContext,
): readonly string[] {
  if (!isOnlyThrottled(happened)) return [SEE_ADVICE];
  return rereads.some(({ cause }) => cause !== undefined) ? [] : [throttlingRemedy(present)];
}

/** Undefined unless the agent that holds the node's lock answers. */
async function answeringAgent(
  node: LoadedNode,
): Promise<{ readonly address: string; readonly state: ReportedAgentState } | undefined> {
  const stateDirectory = stateDirectoryOf(node);
  const address = stateDirectory && addressInLock(stateDirectory);
  if (stateDirectory === undefined || address === undefined) return undefined;
  const found = await findRunningAgent(stateDirectory, address);
  return found.kind === 'answers' ? { address, state: found.memory } : undefined;
}

async function explainActive(
  pod: Pod,
  node: LoadedNode,
  params: NodeParams,
  context: LoadContext,
): Promise<PodExplanation> {
  const recorded = await recordedPast(podName(pod), node, context);
  const happened = await readPodPast(podName(pod), pod, { node, params, recorded }, context);
  const events = happenedLines(pod, happened);
  if (events.length === 0 && node.summaryFailure !== undefined) throw node.summaryFailure;
  const hasAgent = await hasEnforcingAgent(node);
  const { facts, positions, policy, warnings } = currentStateOf(pod, { ...node, hasAgent }, context);
  const isHypothetical = await areEvictionsHypothetical(node, policy);
  const agent = await answeringAgent(node);
  const reclaimedFrom = reclaimedFromPod(pod, agent?.state);
  const floodLimit = floodLimitOf(pod, agent?.state);
  const { rereads, agentMode } = await readPodRereads(pod, happened.strain, agent?.address, context.signal);
  const present = {
    pod,
    cgroups: facts.cgroups,
    protectsRequests: protectsRequests(node.policy.scheme),
    agentMode,
    protection: agent?.state.protection,
  };
  const past = {
    heading: 'What happened',
    sentences: [
      ...(events.length > 0 ? [...events, ...nextStep(happened, rereads, present)] : [NOTHING_HAPPENED]),
      ...valuesSinceLines(facts.cgroups, recorded.writes ?? []),
    ],
  };
  const outsideContainers = hiddenUseOn(node, [pod]);
  const hidden = outsideContainers && {
    heading: 'Memory outside containers',
    sentences: usageOutsideContainersLines(outsideContainers),
  };
  return {
    ...facts,
    happened,
    rereads: rereads.length === 0 ? undefined : rereads,
    reclaimedFrom,
    floodLimit,
    outsideContainers,
    sections: [
      past,
      ...rereadSections(rereads, present),
      ...reclaimSections(reclaimedFrom, floodLimit),
      ...(hidden === undefined ? [] : [hidden]),
      ...resizeSections(pod, node.podSnapshot?.pods),
      ...explanationSections({ ...facts, isHypothetical }, positions, node.machine.kernelRelease),
    ],
    warnings: [
      ...(params.files.profile === undefined ? stoppedAgentWarnings(node, recorded.profile) : []),
      ...agentPlanWarnings(node, params),
      ...warnings,
    ],
  };
}

function currentStateOf(
  pod: Pod,
  node: LoadedNode & { readonly hasAgent: boolean },
  context: LoadContext,
): {
  readonly facts: PodFacts;
  readonly positions: readonly QueuePosition[];
  readonly policy: EvictionPolicy;
  readonly warnings: readonly Warning[];
} {
  const tick = firstTickOf(node, context);
  const { plan, snapshot } = planOfNode(node);
  const { memoryRecursiveProt: recursive, pageSizeBytes } = node.machine;
  const effectiveNow =
    snapshot && effectiveProtection(snapshot, { recursive, pageSizeBytes, planned: () => undefined });
  const warnings = withTolerationWarnings(
    [...plan.warnings, ...withoutDuplicates(tick.warnings.ofUsage, plan.warnings)],
    [pod],
  );
  const graceSeconds = shutdownGraceSeconds(priorityOf(pod), node.kubelet.shutdownGraceByPriority ?? []);
  const { positions, ...rankings } = rankingsOf(pod, situationOf(tick));
  const isProtected = plan.entries.some(
    (one) => belongsTo(pod, one) && isProtectionFile(one.file) && one.desired !== '0',
  );
  const facts: PodFacts = {
    pod: podEntry(pod, node.machine.memoryCapacityBytes),
    cgroups: cgroupsOfPod(pod, plan.entries, plan.effective, effectiveNow),
    lru: isProtected ? node.machine.lru : undefined,
    throttling: { ...plan.throttling, cgroups: plan.throttling.cgroups.filter((one) => belongsTo(pod, one)) },
    ...rankings,
    assumes: tick.assumes,
    taints: node.nodeObject === undefined ? null : podTaintEntry(pod, node.nodeObject.taints),
    shutdownGraceSeconds: graceSeconds,
  };
  return {
    facts,
    positions,
    policy: tick.policy,
    warnings: warnings.filter((one) => warningConcernsPod(one, facts)),
  };
}

/** Drops warnings about files and cgroups that `others` already cover: plan and usage read the same tree. */
function withoutDuplicates(warnings: readonly Warning[], others: readonly Warning[]): readonly Warning[] {
  const paths = new Set(others.flatMap(({ path }) => path ?? []));
  const withoutCgroup = new Set(others.filter(({ code }) => code === 'pod-not-found').map(({ pod }) => pod));
  return warnings.filter(
    ({ code, path, pod, message }) =>
      !others.some((other) => other.message === message) &&
      !(path !== undefined && paths.has(path)) &&
      !(code === 'no-cgroup' && withoutCgroup.has(pod)),
  );
}

/** Throws Failure 65, suggesting similar names. */
function unknownPod(wanted: string, { pods, podSnapshot }: LoadedNode, { cluster }: NodeParams): never {
  const listed = [...pods, ...(podSnapshot?.pods.filter(isFinished) ?? [])];
  const near = nearNames(wanted, listed.map(podName));
  const hint =
    near.length === 0
      ? `there are ${listed.length} pods here, and none has a similar name`
      : `did you mean ${near.join(' or ')}?`;
  const pending = cluster === undefined ? '' : ' (for a pending pod, run nodeqos preempt --cluster)';
  throw new Failure(
    EXIT.badData,
    `no pod ${visible(wanted)} is on this node or on record; ${visible(hint)}${pending}`,
  );
}

function rankingsOf(
  pod: Pod,
  situation: EvictionSituation,
): Pick<PodFacts, 'rankings' | 'verdicts' | 'next' | 'overStorageLimit'> & {
  readonly positions: readonly QueuePosition[];
} {
  const positions: QueuePosition[] = [];
  const rankings: Partial<Record<Signal, RankedPod>> = {};
  const verdicts: Partial<Record<Signal, VerdictEntry>> = {};
  for (const signal of EXPLAINED_SIGNALS) {
    const queue = evictionQueue(situation, signal);
    const own = queueEntries(queue).find((entry) => isSamePod(entry, pod));
    if (own !== undefined) rankings[signal] = own;
    verdicts[signal] = verdictEntry(queue);
    positions.push(...positionIn(queue, pod));
  }
  const next = verdictEntry(evictionQueue(situation));
  return { rankings, verdicts, next, overStorageLimit: overStorageLimit(situation), positions };
}

/**
 * The pod's position for one signal. Apart from memory.available, a signal is left out if it has no threshold, or if it is not
 * about memory and the pod's usage is unknown.
 */
function positionIn(judged: EvictionQueue, pod: Pod): readonly QueuePosition[] {
  const { queue, rules, outlook } = judged;
  const entry = queue.find(({ candidate }) => candidate.pod === pod);
  if (entry === undefined) return [];
  const isRelevant =
    outlook !== undefined &&
    (starvedResource(rules.signal) === 'memory' || entry.candidate.usage !== undefined);
  if (!isRelevant && rules.signal !== 'memory.available') return [];
  const verdict = verdictEntry(judged);
  if (entry.skipReason?.kind === 'within-request') {
    const grounds = `it ${consumptionText(entry.candidate, rules)}, and such pods are not evicted (eviction.withinRequests: never)`;
    return [{ verdict, position: undefined, grounds }];
  }
  if (entry.skipReason !== undefined)
    return [{ verdict, position: undefined, grounds: skipText(entry.skipReason) }];
  const position = queue.filter(({ skipReason }) => skipReason === undefined).indexOf(entry) + 1;
  return [{ verdict, position, grounds: groundsOf(entry, rules) }];
}

function isSamePod(entry: RankedPod, pod: Pod): boolean {
  return entry.namespace === pod.namespace && entry.name === pod.name && entry.uid === (pod.uid ?? null);
}
