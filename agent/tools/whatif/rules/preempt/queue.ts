import { podName } from '#agent/decide/pods/pod.ts';
import { priorityOf, whyCreationIsRefused } from '#agent/decide/pods/priority.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { byNumber, orderedBy, reversed } from '#agent/text/ordered-by.ts';
import { type Cluster, withNomination, withPodBound, withPodsGone, withPreemption } from '../fit/cluster.ts';
import { keyOf } from '../fit/filter.ts';
import { isQueued } from '../fit/node-fit.ts';
import { bestNodes } from '../score/score-nodes.ts';
import { type Cycle, decisiveUnknowns, isPlaced, runCycle, victimsOf } from './cycle.ts';
import type { QueuedPod } from './preemption-plan.ts';
import { BY_NAME, byStart } from './units.ts';

/**
 * Priority, then the time of entering the queue (scheduler: PrioritySort). A snapshot only shows the time of creation; a
 * pod without one has not been created yet, and comes last.
 */
const QUEUE_ORDER = orderedBy<SchedulingPod>(
  reversed(byNumber(priorityOf)),
  byStart(({ createdAt }) => createdAt),
);

/** The other pods in the same scheduler's queue: those ahead of a pod, in order, and those that tie with it. */
export function queueOf(
  pod: SchedulingPod,
  { snapshot }: Cluster,
): { readonly ahead: readonly SchedulingPod[]; readonly level: readonly SchedulingPod[] } {
  const others = snapshot.pods.filter(
    (one) =>
      isQueued(one, pod.schedulerName) &&
      !one.terminating &&
      BY_NAME(one, pod) !== 0 &&
      whyCreationIsRefused(one) === undefined,
  );
  return {
    ahead: others.filter((one) => QUEUE_ORDER(one, pod) < 0).sort(orderedBy(QUEUE_ORDER, BY_NAME)),
    level: others.filter((one) => QUEUE_ORDER(one, pod) === 0),
  };
}

/** The cluster after some pods have had their turn. */
export interface QueueRun {
  readonly cluster: Cluster;
  readonly entries: readonly QueuedPod[];
  /** Pods that were given a node but may not get it: members of groups, and pods with unknowns of their own. */
  readonly uncertain: readonly SchedulingPod[];
  /** Pods for which the scheduler could equally pick another node. */
  readonly ambiguous: readonly SchedulingPod[];
  /** How many pods at the end were not tried, to bound the time. */
  readonly untried: number;
}

/** A cycle visits every pod of the cluster. This allows 300 cycles at 30,000 pods, and a whole queue of 3,000 pods. */
export const MAX_POD_VISITS = 9_000_000;
/** The cost of a cycle with preemption, in ordinary cycles. */
const PREEMPTION_COST = 3;

/** Gives each pod one cycle, in order. */
export function runQueue(pods: readonly SchedulingPod[], start: Cluster): QueueRun {
  const entries: QueuedPod[] = [];
  const uncertain: SchedulingPod[] = [];
  const ambiguous: SchedulingPod[] = [];
  /** The results of pods that changed nothing, by `replicaKey`. Their replicas get the same result until the cluster changes. */
  const stuck = new Map<string, QueuedPod>();
  let cluster = start;
  let cyclesLeft = MAX_POD_VISITS / start.snapshot.pods.length;
  for (const pod of pods) {
    const key = replicaKey(pod);
    const same = stuck.get(key);
    if (same !== undefined) {
      entries.push({ ...same, name: pod.name });
      continue;
    }
    if (cyclesLeft <= 0) break;
    const { cycle, alternatives } = withAlternatives(runCycle(withCurrentNomination(pod, cluster), cluster));
    if (alternatives.length > 1) ambiguous.push(pod);
    cyclesLeft -= 'search' in cycle ? PREEMPTION_COST : 1;
    const isUncertain =
      isPlaced(cycle) && (pod.podGroupName !== undefined || decisiveUnknowns(cycle).length > 0);
    if (isUncertain) uncertain.push(pod);
    const entry = entryOf(cycle, isUncertain);
    entries.push(entry);
    cluster = clusterAfter(cycle);
    if (cluster === cycle.cluster) stuck.set(key, entry);
    else stuck.clear();
  }
  return { cluster, entries, uncertain, ambiguous, untried: pods.length - entries.length };
}

/**
 * Lists the nodes that the pod could equally get. Under `--compat 1.36` the pre-1.36 scores choose the node, since most releases
 * that the option covers use them.
 */
export function withAlternatives(cycle: Cycle): {
  readonly cycle: Cycle;
  readonly alternatives: readonly string[];
} {
  if (cycle.outcome === 'planned') return { cycle, alternatives: cycle.choice.tiedNodes };
  if (cycle.outcome !== 'not-needed' || cycle.node.name === cycle.pod.nominatedNodeName)
    return { cycle, alternatives: [] };
  const legacy = cycle.cluster.rules.mayUseLegacyScores ? bestNodes(cycle.scores, 'legacyTotal') : [];
  const { node } = cycle.cluster.nodes.get(legacy[0] ?? '') ?? cycle;
  return {
    cycle: { ...cycle, node },
    alternatives: [...new Set([...legacy, ...bestNodes(cycle.scores, 'total')])],
  };
}

/** The pod without its nomination, if a preemptor of higher priority has taken that node. */
export function withCurrentNomination(pod: SchedulingPod, cluster: Cluster): SchedulingPod {
  const { nominatedNodeName = '', ...rest } = pod;
  return cluster.nodes.get(nominatedNodeName)?.nominated.includes(pod) === false ? rest : pod;
}

function clusterAfter(cycle: Cycle): Cluster {
  const { cluster, pod } = cycle;
  switch (cycle.outcome) {
    case 'not-needed':
      return withPodBound(cluster, pod, cycle.node.name);
    case 'planned':
      return pod.isAwaited === true
        ? withPodBound(withPodsGone(cluster, victimsOf(cycle)), pod, cycle.node.name)
        : withPreemption(cluster, pod, cycle.node.name, victimsOf(cycle));
    case 'no-candidate':
      return withNomination(cluster, pod, undefined);
    case 'not-eligible':
      return cluster;
  }
}

function entryOf(cycle: Cycle, isUncertain: boolean): QueuedPod {
  const { namespace, name, nominatedNodeName = null } = cycle.pod;
  const awaited = cycle.outcome === 'not-eligible' ? nominatedNodeName : null;
  return {
    namespace,
    name,
    priority: priorityOf(cycle.pod),
    outcome: isUncertain ? 'not-known' : cycle.outcome,
    node: isPlaced(cycle) ? cycle.node.name : awaited,
    victims: victimsOf(cycle).map(podName),
  };
}

/** A key that is the same for all replicas: the whole pod except for its identity. */
function replicaKey(pod: SchedulingPod): string {
  const anonymous = {
    ...pod,
    name: undefined,
    uid: undefined,
    cgroupUid: undefined,
    createdAt: undefined,
    volumes: undefined,
  };
  return keyOf(anonymous);
}
