// Preemption for a running pod whose resize the kubelet has deferred. The scheduler tries only the pod's own node, checks only
// resources, and treats a member of a group as a single pod.

import { asAllocated } from '#agent/decide/pods/allocated.ts';
import { pendingResizeOf } from '#agent/decide/pods/pending-resize.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import { type ClusterSnapshot, DEFAULT_SCHEDULER, type SchedulingPod } from '#agent/model/cluster.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Cluster, clusterOf } from '../fit/cluster.ts';
import { obstaclesText, podList } from '../fit/filter.ts';
import { reservedRequest, resourcesOf } from '../fit/load.ts';
import type { OccupiedNode } from '../fit/node-fit.ts';
import { SCHEDULER_RULES, type SchedulerRelease } from '../releases.ts';
import { type Cycle, runCycle } from './cycle.ts';
import { explainCycle } from './explain-cycle.ts';
import { BACKOFF_ASSUMPTION, inputWarnings, unmodelledIn, victimGates } from './plan-pod.ts';
import { emptyPlan, type PlanCore, type PreemptionOutcome, type PreemptionPlan } from './preemption-plan.ts';
import { queueOf, runQueue } from './queue.ts';

const REMEDY = 'move other pods off the node, or recreate the pod with the new size';

/** The answer for a running pod whose resize has not been granted. Undefined for any other pod. */
export function resizePlan(
  pod: SchedulingPod,
  snapshot: ClusterSnapshot,
  release: SchedulerRelease,
  schedulerName = DEFAULT_SCHEDULER,
): PreemptionPlan | undefined {
  const resize = pendingResizeOf(pod);
  if (resize === undefined) return undefined;
  const node = pod.nodeName ?? 'its node';
  if (resize.reason === 'Infeasible')
    return answer(
      'not-eligible',
      `${resize.description} is infeasible on ${node}, even with preemption; ask for less, or recreate the pod with the new size so that it is scheduled again`,
    );
  const waiting = `${resize.description} is deferred until ${node} has room`;
  if (!SCHEDULER_RULES[release].preemptsForResize)
    return answer(
      'not-eligible',
      `${waiting}, and by default the scheduler does not preempt for a resize; ${REMEDY}`,
    );
  const [unknown] = unmodelledIn(pod, schedulerName);
  const plan =
    unknown === undefined
      ? planDeferred(pod, clusterOf(snapshot, release, pod.schedulerName), release)
      : answer('not-known', unknown.detail, [unknown.subject]);
  return { ...plan, reason: `${waiting}; ${plan.reason}` };
}

function answer(
  outcome: PreemptionOutcome,
  reason: string,
  notModelled: readonly string[] = [],
): PreemptionPlan {
  return { ...emptyPlan(outcome, reason), isResize: true, notModelled, warnings: [] };
}

function planDeferred(pod: SchedulingPod, start: Cluster, release: SchedulerRelease): PreemptionPlan {
  // A resize enters the queue when it is deferred.
  const { ahead } = queueOf({ ...pod, createdAt: pod.resizeDeferredAt ?? pod.startedAt }, start);
  const { cluster, entries } = runQueue(ahead, start);
  const host = cluster.nodes.get(pod.nodeName ?? '');
  if (host === undefined)
    return answer('not-known', 'the snapshot does not contain that Node (add: kubectl get nodes -o json)', [
      'its node',
    ]);
  const disabledBy = host.node.resizePreemptionDisabledBy;
  if (disabledBy !== undefined)
    return answer(
      'not-eligible',
      `the Node forbids preemption for resizes, since its spec.podPreemptionPolicy.disableResizePreemption lists ${truncatedList(disabledBy)}; ${REMEDY}`,
    );
  const preemptor = entries.find(({ victims }) => victims.includes(podName(pod)));
  if (preemptor !== undefined) {
    const reason = `${podName(preemptor)} is ahead in the queue, and is expected to preempt the pod itself`;
    return { ...answer('not-eligible', reason), queue: entries };
  }
  const growing = asPending(pod, cluster);
  const cycle = runCycle(
    growing,
    clusterOf(seenByResize(growing, host, cluster), release, pod.schedulerName),
  );
  const rivals = host.pods.filter(
    (one) => one !== pod && one.isResizeDeferred === true && priorityOf(one) >= priorityOf(pod),
  );
  return {
    ...explainResize(cycle),
    isResize: true,
    queue: entries,
    featureGates: victimGates(cycle),
    assumptions: [
      ...cycle.filters.caveats.assumptions,
      ...(entries.length === 0 ? [] : [BACKOFF_ASSUMPTION]),
      ...(rivals.length === 0
        ? []
        : [`it is tried before the deferred resize of ${podList(rivals)}, on the same node`]),
    ],
    notModelled: [],
    warnings: inputWarnings([], { ...start.snapshot, nodes: [host.node] }),
  };
}

/** A pending pod that needs nothing but the resources of the resized one. Its nomination makes it wait for earlier victims. */
function asPending(pod: SchedulingPod, { rules }: Cluster): SchedulingPod {
  const { namespace, name, priority, preemptionPolicy, schedulerName, nodeName, labels } = pod;
  const requests = new Map(resourcesOf([pod]).map((one) => [one, reservedRequest(pod, one, rules.requests)]));
  return {
    namespace,
    name,
    priority,
    preemptionPolicy,
    schedulerName,
    labels,
    nominatedNodeName: nodeName,
    podLevel: { requests, limits: new Map() },
    containers: [],
    overhead: new Map(),
    nodeSelector: new Map(),
    tolerations: [],
    volumes: [],
    terminating: false,
    hostNetwork: false,
    isStatic: false,
    isMirror: false,
    isPreemptedByScheduler: false,
  };
}

/**
 * The pod's node without taints, affinity or a limit on pods. Other deferred resizes count with what they have now, as they do for
 * the kubelet. The members of groups on other nodes remain, since a group may be preempted as a whole.
 */
function seenByResize(growing: SchedulingPod, host: OccupiedNode, cluster: Cluster): ClusterSnapshot {
  const { node, nominated } = host;
  const running = [...cluster.nodes.values()]
    .flatMap(({ pods }) => pods)
    .filter(
      (one) =>
        (one.nodeName === node.name || one.podGroupName !== undefined) && podName(one) !== podName(growing),
    )
    .map((one) => (one.isResizeDeferred === true ? { ...one, ...asAllocated(one) } : one));
  const others = [...running, ...nominated.map((one) => ({ ...one, nominatedNodeName: node.name }))];
  const allocatable = node.allocatable && new Map([...node.allocatable].filter(([name]) => name !== 'pods'));
  return {
    ...cluster.snapshot,
    nodes: [{ ...node, taints: [], allocatable }],
    pods: [growing, ...others.map((one) => ({ ...one, podAffinity: undefined }))],
  };
}

/** The reasons of a cycle compare nodes, and a resize has no choice of node. */
function explainResize(cycle: Cycle): PlanCore {
  const plan = explainCycle(cycle);
  switch (cycle.outcome) {
    case 'not-needed':
      return { ...plan, scores: undefined, reason: 'it fits there now, so the kubelet can grant it' };
    case 'planned':
      return {
        ...plan,
        reason: `the scheduler makes room on that node only (${obstaclesText(plan.candidates[0]?.obstacles ?? [])})`,
      };
    case 'no-candidate':
      return {
        ...plan,
        reason:
          'preempting the pods of lower priority there would not free enough; ask for less, or recreate the pod with the new size',
      };
    case 'not-eligible':
      return cycle.pod.preemptionPolicy === 'Never'
        ? { ...plan, reason: `${plan.reason}; ${REMEDY}` }
        : {
            ...plan,
            reason: 'the scheduler waits until the pods that it has already preempted there have gone',
          };
  }
}
