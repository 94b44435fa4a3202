import type { ChartPlan } from '../rules/chart/plan-chart.ts';
import { emptyGroupPlan, type GroupPreemptionPlan } from '../rules/group/group-plan.ts';
import { remarksIn } from '../rules/notice.ts';
import { emptyPlan, type PreemptionPlan } from '../rules/preempt/preemption-plan.ts';

type AnyPlan = PreemptionPlan | GroupPreemptionPlan | ChartPlan;

/**
 * If a plan's warnings include blockers, sets its outcome from them and removes its placement and its victims. A `not-eligible`
 * blocker outweighs a `not-known` one, and remarks that have a blocker's code are dropped. A plan without blockers is returned as
 * it is.
 */
export function decidedByBlockers(plan: AnyPlan): AnyPlan {
  const blockers = plan.warnings.filter((notice) => notice.kind === 'blocker');
  if (blockers.length === 0) return plan;
  const outcome = blockers.some((one) => one.outcome === 'not-eligible') ? 'not-eligible' : 'not-known';
  const reason = blockers
    .filter((one) => one.outcome === outcome)
    .map(({ message }) => message)
    .join('; ');
  const codes = new Set(blockers.map(({ code }) => code));
  const kept = {
    workloadVictims: outcome === 'not-known' ? undefined : [],
    featureGates: plan.featureGates,
    notModelled: plan.notModelled,
    warnings: [...blockers, ...remarksIn(plan.warnings).filter(({ code }) => !codes.has(code))],
  };
  if ('placement' in plan) return { ...emptyGroupPlan(outcome, reason), ...kept };
  if (!('workloads' in plan)) return { ...emptyPlan(outcome, reason), ...kept };
  const workloads = plan.workloads.map(
    ({ kind, namespace, name }) =>
      ({
        kind,
        namespace,
        name,
        outcome,
        reason: 'it shares the outcome of the file',
        victims: [],
      }) as const,
  );
  return { ...emptyPlan(outcome, reason), workloads, ...kept };
}
