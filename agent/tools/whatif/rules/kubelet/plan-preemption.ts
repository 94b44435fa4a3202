import { isFinished, podName } from '#agent/decide/pods/pod.ts';
import { asAdmittedByRelease } from '#agent/decide/pods/pod-defaults.ts';
import { priorityOf, whyCreationIsRefused } from '#agent/decide/pods/priority.ts';
import type { ClusterNode, ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import { byNumber, reversed } from '#agent/text/ordered-by.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import { nodeWarnings } from '../fit/node-fit.ts';
import { amountText } from '../fit/node-resources.ts';
import { budgetWarnings } from '../fit/selectors.ts';
import { type Blocker, blocker } from '../notice.ts';
import { Budgets } from '../preempt/budgets.ts';
import { feasible, infeasible } from '../preempt/candidate.ts';
import { notPending, type PodReference } from '../preempt/pending-pod.ts';
import { emptyPlan, isSuccess, type PlanCore, type PreemptionPlan } from '../preempt/preemption-plan.ts';
import { earliestStart, type PreemptionUnit } from '../preempt/units.ts';
import { withImpliedConditions } from '../taints/expected-taints.ts';
import { minorOf, nodeRejection, pidLimitRejection, predicateRejections } from './admission.ts';
import { isSamePod, type KubeletPreemption, kubeletPreemption } from './critical-preemption.ts';

/**
 * Plans the kubelet's preemption for a critical pod that is short of resources at admission. If the kubelet rejects the pod
 * for another reason, that is a blocker. The kubelet ignores budgets, but the plan reports violations. Rejects a pod or
 * node missing from the snapshot, and a pod that is running or bound to another node.
 */
export function planKubeletPreemption(
  snapshot: ClusterSnapshot,
  wanted: PodReference,
  nodeName: string,
): Parsed<PreemptionPlan> {
  const node = snapshot.nodes.find(({ name }) => name === nodeName);
  if (node === undefined) return refused(`the snapshot contains no node ${nodeName}; check the name`);
  const label = podName(wanted);
  const pod = snapshot.pods.find((one) => podName(one) === label);
  if (pod === undefined) {
    return refused(`the snapshot contains no pod ${label}; choose a pod that is waiting for admission`);
  }
  const rejection = whyCreationIsRefused(pod);
  if (rejection !== undefined) return refused(rejection);
  const why = notPending(pod, nodeName);
  return why === undefined
    ? parsed(planFor(asAdmittedByRelease(pod, minorOf(node)), node, snapshot))
    : refused(`pod ${label} is not awaiting admission on node ${nodeName}: ${why}; choose a pod that is`);
}

function planFor(pod: SchedulingPod, node: ClusterNode, snapshot: ClusterSnapshot): PreemptionPlan {
  const base = { notModelled: [], warnings: [...nodeWarnings([node]), ...budgetWarnings(snapshot.budgets)] };
  if (node.allocatable === undefined) {
    const reason = `node ${node.name} reports no allocatable resources`;
    return { ...emptyPlan('no-candidate', reason), candidates: [infeasible(node.name, reason)], ...base };
  }
  const there = snapshot.pods.filter(({ nodeName }) => nodeName === node.name);
  const preemption = kubeletPreemption(pod, there, node.allocatable, minorOf(node));
  const plan = planOf(preemption, node.name, new Budgets(snapshot.budgets));
  return {
    ...plan,
    placed: isSuccess(plan.outcome) ? [{ pod, node: node.name }] : [],
    notModelled: [],
    warnings: [...rejections(pod, withImpliedConditions(node), there), ...base.warnings],
  };
}

function rejections(
  pod: SchedulingPod,
  node: ClusterNode,
  there: readonly SchedulingPod[],
): readonly Blocker[] {
  const others = there.filter((other) => !isFinished(other) && !isSamePod(other, pod));
  const [predicate] = predicateRejections(pod, node, others);
  const cause =
    nodeRejection(pod, node)?.cause ??
    (predicate && `it fails the check ${predicate.reason}`) ??
    pidLimitRejection(pod, node)?.cause;
  if (cause === undefined) return [];
  return [
    blocker('kubelet-rejects', 'not-eligible', `the kubelet of ${node.name} rejects it, because ${cause}`),
  ];
}

function planOf(preemption: KubeletPreemption<SchedulingPod>, node: string, budgets: Budgets): PlanCore {
  switch (preemption.outcome) {
    case 'not-needed':
      return emptyPlan('not-needed', `it already fits on ${node}`);
    case 'not-eligible': {
      const shortfall = preemption.shortages.map(({ resource, requested, used, capacity }) =>
        ofResource(resource, requested - (capacity - used)),
      );
      return emptyPlan(
        'not-eligible',
        `it is not critical, and the kubelet preempts only for critical pods; ${node} lacks ${shortfall.join(', ')}`,
      );
    }
    case 'no-candidate': {
      const shortfall = preemption.unmet.map(({ resource, amount }) => ofResource(resource, amount));
      const reason = `even with all eligible pods preempted, ${node} would lack ${shortfall.join(', ')}`;
      return { ...emptyPlan('no-candidate', reason), candidates: [infeasible(node, reason)] };
    }
    case 'planned':
      return planned(preemption.victims, node, budgets);
  }
}

/** Victims are sorted by priority, then in the kubelet's selection order. */
function planned(victims: readonly SchedulingPod[], node: string, budgets: Budgets): PlanCore {
  const units = victims.map(unitOf).toSorted(reversed(byNumber(({ priority }) => priority)));
  const { violatingPods } = budgets.split(units);
  const candidate = feasible(node, { victims: units, spared: [], violatingPods });
  const whom =
    victims.length === 1 ? 'it within its own grace period' : 'them, each within its own grace period';
  const reason = `the kubelet of ${node} terminates ${whom}, ignoring disruption budgets`;
  return { ...emptyPlan('planned', reason), victims: candidate.victims, candidates: [candidate] };
}

function unitOf(pod: SchedulingPod): PreemptionUnit {
  const { namespace, name } = pod;
  return { namespace, name, rank: 1, priority: priorityOf(pod), pods: [pod], ...earliestStart([pod]) };
}

/** For example `100m of cpu` or `1 of pods`. */
function ofResource(resource: string, amount: bigint): string {
  return `${amountText(resource, amount)} of ${resource}`;
}
