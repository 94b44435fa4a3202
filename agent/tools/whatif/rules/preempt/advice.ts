import { isReplicaOf } from '#agent/decide/pods/templates.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { byNumber, orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import type { Cluster } from '../fit/cluster.ts';
import { podList } from '../fit/filter.ts';
import {
  blockedNodes,
  budgetChanges,
  constraintChanges,
  priorityChanges,
  type SuggestedChange,
  suggestLowerRequests,
  tolerationChanges,
} from './changes.ts';
import { type Cycle, decisiveUnknowns, isPlaced, runCycle, victimsOf } from './cycle.ts';
import type { PreemptionAdvice } from './preemption-plan.ts';
import { queueOf, runQueue } from './queue.ts';

/**
 * Single changes that get a node for a pod without one, or keep its preemption within the budgets. Each is verified by
 * running the cycle again. The one that does the least harm comes first; `start` is the cluster before the queue.
 */
export function adviceFor(cycle: Cycle, start: Cluster): readonly PreemptionAdvice[] {
  const changes = changesFor(cycle, start).map((one) =>
    FIXED_IN_PODS.includes(one.kind)
      ? { ...one, change: `${one.change}${whereToChange(cycle.pod, start)}` }
      : one,
  );
  const distinct = new Map(changes.map((one) => [one.change, one]));
  const violations =
    cycle.outcome === 'planned' ? cycle.choice.chosen.pdbViolations : Number.POSITIVE_INFINITY;
  return [...distinct.values()]
    .flatMap((change) => tryChange(change, cycle.cluster))
    .filter(({ pdbViolations }) => pdbViolations < violations)
    .sort(
      orderedBy<PreemptionAdvice>(
        whereFirst(({ change }) => distinct.get(change)?.isDrastic !== true),
        byNumber(({ pdbViolations }) => pdbViolations),
        byNumber(({ victimCount }) => victimCount),
      ),
    );
}

/** Advises removing a pod's scheduling gates, if it would then get a node. */
export function gateAdvice(gated: SchedulingPod, start: Cluster): readonly PreemptionAdvice[] {
  const { schedulingGates, ...pod } = gated;
  if (schedulingGates === undefined || pod.podGroupName !== undefined) return [];
  const { cluster } = runQueue(queueOf(pod, start).ahead, start);
  return tryChange(
    { kind: 'gate', change: `remove its scheduling gates (${schedulingGates.join(', ')})`, pod },
    cluster,
  );
}

/** The changes to try. Among changes that do equal harm, an earlier one is preferred. */
function changesFor(cycle: Cycle, start: Cluster): readonly SuggestedChange[] {
  const { pod } = cycle;
  if (cycle.outcome === 'planned') return budgetChanges(cycle);
  const mayNotPreempt = pod.preemptionPolicy === 'Never';
  // No advice for a pod that has a node, or that only has to wait for its victims.
  if (cycle.outcome === 'not-needed' || (cycle.outcome === 'not-eligible' && !mayNotPreempt)) return [];
  const views = blockedNodes(cycle);
  const preempting: SuggestedChange = {
    kind: 'priority',
    change: 'give it another PriorityClass, whose preemptionPolicy is PreemptLowerPriority',
    pod: { ...pod, preemptionPolicy: 'PreemptLowerPriority' },
  };
  return [
    ...views.flatMap((nodes) => tolerationChanges(pod, nodes)),
    ...views.flatMap((nodes) => suggestLowerRequests(pod, nodes)),
    ...(mayNotPreempt ? [preempting] : []),
    ...priorityChanges(cycle, start),
    ...constraintChanges(pod, views.flat()),
  ];
}

/** Runs a cycle with the change applied. Returns its advice, or nothing if the pod still gets no node. */
function tryChange(
  { kind, change, pod, cluster }: SuggestedChange,
  unchanged: Cluster,
): readonly PreemptionAdvice[] {
  const cycle = runCycle(pod, cluster ?? unchanged);
  if (!isPlaced(cycle)) return [];
  const node = cycle.node.name;
  const victims = victimsOf(cycle);
  const pdbViolations = cycle.outcome === 'planned' ? cycle.choice.chosen.pdbViolations : 0;
  const open = [...new Set(decisiveUnknowns(cycle).map(({ subject }) => subject))];
  const result = [
    victims.length === 0
      ? `it then fits on ${node} without preemption`
      : `it then preempts ${podList(victims)} on ${node}`,
    ...(pdbViolations > 0 ? ['in violation of a disruption budget'] : []),
    ...(kind === 'budget' && pdbViolations === 0 ? ['within all budgets'] : []),
    ...(open.length > 0 ? [`subject to its ${open.join(' and ')}`] : []),
  ].join(', ');
  return [{ kind, change, result, node, victimCount: victims.length, pdbViolations }];
}

/**
 * The kinds of change that need a new pod. In contrast, a toleration can be added to an existing pod, and a scheduling gate
 * removed.
 */
const FIXED_IN_PODS: readonly SuggestedChange['kind'][] = ['request', 'priority', 'constraint'];

/**
 * A clause that says what must be recreated, since the API server refuses such a change to an existing pod or Job. It is empty for
 * a manifest that can simply be edited.
 */
function whereToChange(pod: SchedulingPod, { snapshot }: Cluster): string {
  const exists = ({ phase, isInCluster }: SchedulingPod): boolean =>
    phase !== undefined || isInCluster === true;
  if (pod.controllerKind === 'Job')
    return snapshot.pods.some((one) => exists(one) && isReplicaOf(one, pod)) ? ', and recreate its Job' : '';
  if (!exists(pod)) return '';
  return pod.controllerKind === undefined
    ? ', and recreate the pod'
    : ", in its workload's pod template, and let the pod be replaced";
}
