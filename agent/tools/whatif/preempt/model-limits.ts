// The limits of the simulation, which models only the scheduler. The effects of controllers and admission are listed as
// assumptions, and only if they could change the answer.

import { isFinished, podName } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import { withLimitRanges } from '#agent/observe/pods/limit-ranges.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import type { SnapshotRead } from '../read/read-snapshot.ts';
import { podList } from '../rules/fit/filter.ts';
import type { PreemptionPlan } from '../rules/preempt/preemption-plan.ts';
import type { WorkloadChange } from '../rules/preempt/workload-change.ts';
import { exceededQuota, exhaustedObjectQuotas } from '../rules/quota.ts';
import { newPodsOf } from './api-admission.ts';

/** Adds the plan's assumptions about controllers and admission. `changes` are the workloads that the plan has placed. */
export function withModelLimits<Plan extends PreemptionPlan>(
  plan: Plan,
  changes: readonly WorkloadChange[],
  { snapshot, quotas, limitRanges }: SnapshotRead,
): Plan {
  const victims = plan.workloadVictims ?? plan.victims.map(podName);
  const pods = changes.map((one) => ({
    ...newPodsOf(one),
    template: withLimitRanges(one.template, limitRanges),
  }));
  const exceeded = exceededQuota(quotas, pods);
  const tight = exhaustedObjectQuotas(quotas, pods);
  const assumptions = [
    ...(exceeded === undefined
      ? []
      : [`its quota admits all new pods, although it is too small now (${exceeded})`]),
    ...tight.map(
      (limit) => `${limit} refuses nothing, although it may be used up: only quotas on pods are modelled`,
    ),
    ...changes.flatMap(leavingAssumption),
    ...replacementAssumption(new Set(victims), snapshot),
    ...(victims.length > 0 && !('workloads' in plan) ? changes.flatMap(autoscalerAssumption) : []),
  ];
  if (assumptions.length === 0) return plan;
  const atRisk = exceeded === undefined && tight.length === 0 ? plan.atRisk : withNothingCertain(plan.atRisk);
  return { ...plan, atRisk, assumptions: [...(plan.assumptions ?? []), ...assumptions] };
}

function withNothingCertain(atRisk: PreemptionPlan['atRisk']): PreemptionPlan['atRisk'] {
  return atRisk && { preempts: false, certain: [], possible: [...atRisk.certain, ...atRisk.possible] };
}

function leavingAssumption({ template, leavingPods = [] }: WorkloadChange): readonly string[] {
  if (leavingPods.length === 0) return [];
  const have = leavingPods.length === 1 ? 'has' : 'have';
  return [
    `${podList(leavingPods)} ${have} finished terminating, which the ${template.controllerKind ?? ''} waits for`,
  ];
}

/** DaemonSet pods and static pods can be recreated only on the node that they were preempted from. */
function isRecreatedElsewhere({ controllerKind, preemptionPolicy }: SchedulingPod): boolean {
  return ![undefined, 'DaemonSet', 'Node'].includes(controllerKind) && preemptionPolicy !== 'Never';
}

function replacementAssumption(victims: ReadonlySet<string>, { pods }: ClusterSnapshot): readonly string[] {
  if (victims.size === 0) return [];
  const lowest = pods
    .filter((pod) => pod.nodeName !== undefined && !isFinished(pod) && !victims.has(podName(pod)))
    .reduce((priority, pod) => Math.min(priority, priorityOf(pod)), Infinity);
  const names = pods
    .filter((pod) => victims.has(podName(pod)) && isRecreatedElsewhere(pod) && priorityOf(pod) > lowest)
    .map(podName);
  return names.length === 0
    ? []
    : [`what a controller creates in place of ${truncatedList(names)} does not preempt a lower pod in turn`];
}

/**
 * The assumption that autoscaled replicas all arrive at once. A chart does not need it, since its shuffled orders already vary the
 * arrivals.
 */
function autoscalerAssumption({ isAutoscaled, count }: WorkloadChange): readonly string[] {
  return isAutoscaled === true && count > 1
    ? [
        'all replicas arrive at once; if its autoscaler adds some after the first victims have gone, others may be chosen',
      ]
    : [];
}
