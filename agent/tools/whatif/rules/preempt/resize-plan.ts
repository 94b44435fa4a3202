import { pendingResizeOf } from '#agent/decide/pods/pending-resize.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { emptyPlan, type PreemptionOutcome, type PreemptionPlan } from './preemption-plan.ts';

/** The answer for a running pod whose resize has not been granted. Undefined for any other pod. */
export function resizePlan(pod: SchedulingPod, isNewerScheduler: boolean): PreemptionPlan | undefined {
  const resize = pendingResizeOf(pod);
  if (resize === undefined) return undefined;
  const node = pod.nodeName ?? 'its node';
  if (resize.reason === 'Infeasible')
    return answer(
      'not-eligible',
      `${resize.description} is infeasible on ${node}, even with preemption; ask for less, or recreate the pod with the new size so that it is scheduled again`,
    );
  const waiting = `${resize.description} is deferred until ${node} has room`;
  if (isNewerScheduler)
    return answer(
      'not-known',
      `${waiting}; the scheduler of 1.38 may preempt pods of lower priority for it, which is not simulated`,
      ['preemption for a resize'],
    );
  return answer(
    'not-eligible',
    `${waiting}, and by default the scheduler does not preempt for a resize; move other pods off the node, or recreate the pod with the new size`,
  );
}

function answer(
  outcome: PreemptionOutcome,
  reason: string,
  notModelled: readonly string[] = [],
): PreemptionPlan {
  return { ...emptyPlan(outcome, reason), notModelled, warnings: [] };
}
