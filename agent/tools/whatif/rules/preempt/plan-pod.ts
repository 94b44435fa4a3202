import { GroupTree } from '#agent/decide/pods/group-tree.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { tolerationWarnings } from '#agent/decide/taints/toleration-warnings.ts';
import { type ClusterSnapshot, DEFAULT_SCHEDULER, type SchedulingPod } from '#agent/model/cluster.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Parsed, parsed } from '#config/result.ts';
import { groupGates, tolerationGates } from '../feature-gates.ts';
import { type Cluster, clusterOf } from '../fit/cluster.ts';
import { podList, type Unknown } from '../fit/filter.ts';
import { nodeWarnings } from '../fit/node-fit.ts';
import { affinityWarnings, budgetWarnings } from '../fit/selectors.ts';
import { asRemark } from '../notice.ts';
import type { SchedulerRelease } from '../releases.ts';
import { adviceFor, gateAdvice } from './advice.ts';
import { type Cycle, decisiveUnknowns, isPlaced, runCycle, victimsOf } from './cycle.ts';
import { explainCycle, rejectedNodes } from './explain-cycle.ts';
import { type PodReference, pendingPod, whyNotAttempted } from './pending-pod.ts';
import { emptyPlan, type FeatureGate, type PlanCore, type PreemptionPlan } from './preemption-plan.ts';
import { type QueueRun, queueOf, runQueue, withCurrentNomination } from './queue.ts';

/**
 * Predicts what the scheduler does with one pending pod, after the pods ahead of it in the queue: the node that it gets,
 * the victims if it has to preempt, or what would help if it gets none. `schedulerName` names the scheduler that follows
 * the default rules. Rejects a pod that is missing or not pending, and a snapshot without nodes.
 */
export function planPodPreemption(
  snapshot: ClusterSnapshot,
  wanted: PodReference,
  release: SchedulerRelease,
  schedulerName = DEFAULT_SCHEDULER,
): Parsed<PreemptionPlan> {
  const found = pendingPod(snapshot, wanted);
  if (!found.ok) return found;
  const pod = found.value;
  const warnings = inputWarnings([pod], snapshot);
  const start = clusterOf(snapshot, release, pod.schedulerName);
  const groups = new GroupTree(snapshot, start.rules.groups.maxScheduledDepth);
  const skipReason = whyNotAttempted(pod, groups);
  if (skipReason !== undefined) {
    const advice = gateAdvice(pod, start);
    return parsed({ ...emptyPlan('not-eligible', skipReason), advice, notModelled: [], warnings });
  }
  return parsed({ ...planFor({ pod, start }, schedulerName), warnings });
}

/** Warnings about invalid or missing fields in the pending pods, the nodes and the budgets. */
export function inputWarnings(
  pending: readonly SchedulingPod[],
  snapshot: ClusterSnapshot,
): PreemptionPlan['warnings'] {
  return [
    ...pending.flatMap(tolerationWarnings).map(asRemark),
    ...pending.flatMap(affinityWarnings),
    ...nodeWarnings(snapshot.nodes),
    ...budgetWarnings(snapshot.budgets),
  ];
}

interface Params {
  readonly pod: SchedulingPod;
  /** The cluster before any pod has had its turn. */
  readonly start: Cluster;
}

type Uncertainty = Pick<Unknown, 'subject' | 'detail'>;

function planFor(params: Params, schedulerName: string): Omit<PreemptionPlan, 'warnings'> {
  const { pod, start } = params;
  const { ahead, level } = queueOf(pod, start);
  const queue = runQueue(ahead, start);
  const cycle = cycleAfter(queue, params);
  const decisive = [
    ...decisiveUnknowns(cycle),
    ...queueUnknowns(cycle, queue, params),
    ...unmodelledIn(pod, schedulerName),
  ];
  return {
    ...(decisive.length > 0 ? unknownPlan(cycle, decisive) : knownPlan(cycle, queue, params)),
    placed: decisive.length === 0 && isPlaced(cycle) ? [{ pod, node: cycle.node.name }] : [],
    queue: queue.entries,
    featureGates: [...victimGates(cycle), ...tolerationGates([pod])],
    assumptions: [...cycle.filters.caveats.assumptions, ...orderAssumptions(cycle, queue, level)],
    notModelled: [...new Set([...cycle.filters.caveats.unknowns, ...decisive].map(({ subject }) => subject))],
  };
}

/** The gates that the choice of victims depends on. A group that changes neither a pod's priority nor its rank or unit needs none. */
export function victimGates(cycle: Cycle): readonly FeatureGate[] {
  const { snapshot, rules } = cycle.cluster;
  if (!rules.victims.formsGroups || !('search' in cycle)) return [];
  const tree = new GroupTree(snapshot, rules.groups.maxScheduledDepth);
  const matters = (pod: SchedulingPod): boolean =>
    rules.victims.groupPriorityFor !== 'none' ||
    tree.groupsOf(pod).some(({ disruptionMode }) => disruptionMode === 'all');
  return groupGates(
    snapshot.pods.filter((pod) => pod.nodeName !== undefined && matters(pod)),
    snapshot,
    rules.victims,
  );
}

function cycleAfter({ cluster }: QueueRun, { pod }: Params): Cycle {
  return runCycle(withCurrentNomination(pod, cluster), cluster);
}

function knownPlan(cycle: Cycle, queue: QueueRun, { pod, start }: Params): PlanCore {
  const plan = { ...explainCycle(cycle), advice: adviceFor(cycle, start) };
  if (cycle.outcome === 'not-needed' || queue.cluster === start) return plan;
  const alone = runCycle(pod, start);
  if (!isPlaced(alone) || alone.outcome === cycle.outcome) return plan;
  const takers = queue.entries.filter(({ node }) => node !== null).map(podName);
  const verbs = takers.length === 1 ? 'is ahead in the queue and takes' : 'are ahead in the queue and take';
  return { ...plan, reason: `${plan.reason}; ${truncatedList(takers)} ${verbs} the free capacity` };
}

/** A `not-known` plan. It names no node and no victim, since either could be wrong. */
function unknownPlan(cycle: Cycle, decisive: readonly Uncertainty[]): PlanCore {
  const otherwise = {
    'not-needed': 'it would fit on at least one node',
    planned: 'it would have to preempt',
    'no-candidate': 'it would not fit on any node',
    'not-eligible': 'it would not fit on any node now',
  }[cycle.outcome];
  const reason = `${decisive.map(({ detail }) => detail).join('; ')}; apart from that, ${otherwise}`;
  return { ...emptyPlan('not-known', reason), rejectedNodes: rejectedNodes(cycle) };
}

/**
 * The reasons why a pod's result is unknown on every node. `named` is a custom scheduler that follows the default rules; others may
 * not.
 */
export function unmodelledIn(pod: SchedulingPod, named: string): readonly Uncertainty[] {
  const { schedulerName = named, unknownFields } = pod;
  const ofScheduler = `its scheduler is ${schedulerName} (if that follows the default rules, add --scheduler-name ${schedulerName})`;
  const ofFields = `its manifest has ${truncatedList(unknownFields ?? [])}, which nodeqos does not know`;
  return [
    ...(schedulerName === named ? [] : [{ subject: 'another scheduler', detail: ofScheduler }]),
    ...(unknownFields === undefined ? [] : [{ subject: 'fields of a newer release', detail: ofFields }]),
  ];
}

/** Pods ahead in the queue whose own result is uncertain matter only if the outcome or the victims differ without them. */
function queueUnknowns(
  cycle: Cycle,
  { untried, uncertain }: QueueRun,
  params: Params,
): readonly Uncertainty[] {
  const subject = 'pods ahead in the queue';
  if (untried > 0 && isPlaced(cycle)) {
    return [
      { subject, detail: `the queue is too long to simulate, and ${untried} more pods are ahead of it` },
    ];
  }
  if (uncertain.length === 0) return [];
  const { pod, start } = params;
  const certain = queueOf(pod, start).ahead.filter(
    (one) => one.podGroupName === undefined && !uncertain.includes(one),
  );
  const other = cycleAfter(runQueue(certain, start), params);
  const summary = (one: Cycle): string => [one.outcome, ...victimsOf(one).map(podName)].join();
  if (summary(other) === summary(cycle)) return [];
  return [
    {
      subject,
      detail: `the result depends on ${podList(uncertain)}, ahead in the queue (simulate those first)`,
    },
  ];
}

export const BACKOFF_ASSUMPTION =
  'no pod ahead is in backoff: after a failed attempt a pod waits for the cluster to change, and for 1 to 10 s, while later pods overtake it';

/** Above this many nodes that fit, or candidates, the scheduler may stop searching. */
export const MIN_SCHEDULER_SAMPLE_SIZE = 100;
export const SAMPLE_ASSUMPTION = `all nodes are compared; the scheduler takes the best of a sample of ${MIN_SCHEDULER_SAMPLE_SIZE} or more`;

/** What the results of the pods ahead in the queue rest on. */
export function queueAssumptions({ entries, ambiguous }: QueueRun): readonly string[] {
  const others = `the pods ahead of it get the nodes shown; the scheduler may pick another for ${podList(ambiguous)}`;
  return [...(entries.length > 0 ? [BACKOFF_ASSUMPTION] : []), ...(ambiguous.length > 0 ? [others] : [])];
}

function orderAssumptions(cycle: Cycle, queue: QueueRun, level: readonly SchedulingPod[]): readonly string[] {
  const assumptions = [...queueAssumptions(queue)];
  const { untried } = queue;
  if (untried > 0)
    assumptions.push(`${untried} more pods ahead of it, which were not simulated, do not affect the result`);
  if (!isPlaced(cycle)) return assumptions;
  if (level.length > 0)
    assumptions.push(`it is tried before ${podList(level)}, whose priority and age are the same`);
  if (
    (cycle.outcome === 'planned' ? cycle.candidates.size : cycle.scores.length) > MIN_SCHEDULER_SAMPLE_SIZE
  ) {
    assumptions.push(SAMPLE_ASSUMPTION);
  }
  return assumptions;
}
