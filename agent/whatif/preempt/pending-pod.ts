import { type Parsed, parsed, refused } from '../../../config/result.ts';
import { isFinished, podName } from '../../decide/pods/pod.ts';
import { unresolvedClassRefusal } from '../../decide/pods/priority.ts';
import type { ClusterSnapshot, SchedulingPod, UnmodelledUse } from '../../model/cluster.ts';
import type { NodeFit } from '../fit/node-fit.ts';

/** A pod's namespace and name. */
export interface PodReference {
  readonly namespace: string;
  readonly name: string;
}

/** Why a snapshot without nodes is refused. */
export const NO_NODES =
  'the snapshot holds no Node, so nothing can be said; add what this prints: kubectl get nodes -o yaml';

/** The pod of a snapshot that waits for a node. Refused where it is missing, not pending or of an unknown class, or no node is. */
export function pendingPod(snapshot: ClusterSnapshot, wanted: PodReference): Parsed<SchedulingPod> {
  const called = podName(wanted);
  const pod = snapshot.pods.find(
    ({ namespace, name }) => namespace === wanted.namespace && name === wanted.name,
  );
  if (pod === undefined) return refused(`the snapshot holds no pod ${called}; name one that is pending`);
  const why = notPending(pod);
  if (why !== undefined) return refused(`pod ${called} is not pending: ${why}; name one that is`);
  const refusal = unresolvedClassRefusal(pod);
  if (refusal !== undefined) return refused(refusal);
  return snapshot.nodes.length === 0 ? refused(NO_NODES) : parsed(pod);
}

function notPending({ nodeName, phase, terminating }: SchedulingPod): string | undefined {
  if (nodeName !== undefined) return `it is on node ${nodeName}`;
  if (phase !== undefined && phase !== 'Pending') return `its phase is ${phase}`;
  return terminating ? 'it is being deleted' : undefined;
}

/** What is known of the node that is being made free for a pod already; absent where the snapshot does not hold it. */
export interface NominatedNode {
  readonly fit: NodeFit;
  /** Its pods of lower effective priority than the pending one. */
  readonly lower: readonly SchedulingPod[];
}

/** Why a pod is not let through to preemption before the scheduler tries any; undefined where it may. */
export function whyNotAttempted(pod: SchedulingPod): string | undefined {
  if (pod.podGroupName !== undefined) {
    return `it belongs to the PodGroup ${pod.namespace}/${pod.podGroupName}, which preempts as a whole; ask with --group ${pod.namespace}/${pod.podGroupName}`;
  }
  return pod.unmodelledUses.includes('scheduling gates')
    ? 'its scheduling gates hold it back, and the scheduler does not look at it'
    : undefined;
}

/**
 * Why a pod that fits nowhere may not preempt (scheduler: PodEligibleToPreemptOthers); undefined where it may. While a
 * pod that was preempted for it is still ending on its nominated node, it waits, unless that node became impossible for
 * other reasons. A pod that ends for any other reason does not make it wait.
 */
export function notEligible(pod: SchedulingPod, nominated: NominatedNode | undefined): string | undefined {
  if (pod.preemptionPolicy === 'Never') return 'its preemption policy is Never';
  if (nominated === undefined || nominated.fit.kind === 'unresolvable') return undefined;
  const ending = nominated.lower.find((one) => one.terminating && one.isPreemptedByScheduler);
  return ending === undefined
    ? undefined
    : `${pod.nominatedNodeName ?? 'its node'} is being made free for it: pod ${podName(ending)} was preempted and is still ending`;
}

/**
 * What the pods that look for a place ask for, and what others forbid them, that a plan does not look at. Each once, in the
 * order of first use by name; `others` are all pods of the snapshot. Scheduling gates are looked at: who has them is not tried.
 */
export function notModelled(
  incoming: readonly SchedulingPod[],
  others: readonly SchedulingPod[],
): readonly string[] {
  const own = ORDER.filter((use) => incoming.some(({ unmodelledUses }) => unmodelledUses.includes(use)));
  const isForbidden = others.some(
    (pod) =>
      pod.unmodelledUses.includes('inter-pod anti-affinity') &&
      pod.nodeName !== undefined &&
      !isFinished(pod) &&
      !incoming.includes(pod),
  );
  return [...own, ...(isForbidden ? ['inter-pod anti-affinity of pods that run'] : [])];
}

const ORDER: readonly UnmodelledUse[] = [
  'inter-pod affinity',
  'inter-pod anti-affinity',
  'topology spread constraints',
  'volumes',
  'resource claims',
  'another scheduler',
];
