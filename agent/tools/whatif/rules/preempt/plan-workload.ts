// What applying a workload does. A rollout is not simulated: an answer is given only if it holds in any order of its steps.

import { workloadLabel } from '#agent/decide/pods/templates.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { type Parsed, parsed } from '#config/result.ts';
import { Loads, resourcesOf } from '../fit/load.ts';
import { planDaemonSet } from './daemon-set.ts';
import { emptyPlan, type PreemptionPlan } from './preemption-plan.ts';
import { type Planner, planReplicas } from './replicas.ts';
import {
  isInSteps,
  noPodReason,
  startOf,
  type WorkloadChange,
  withoutPods,
  withPods,
} from './workload-change.ts';

export const ROLLOUT = 'the rollout';

export function planWorkload(change: WorkloadChange, planOn: Planner): Parsed<PreemptionPlan> {
  const { template, oldPods, state } = change;
  const plan =
    template.controllerKind === 'DaemonSet' ? planDaemonSet(change, planOn) : planPods(change, planOn);
  if (plan === undefined) return planNothing(change, planOn);
  if (!plan.ok || state !== 'unknown' || oldPods.length === 0) return plan;
  const assumption = `its pod template has changed; the snapshot contains no ${workloadLabel(template)} to compare it with`;
  return parsed({ ...plan.value, assumptions: [...(plan.value.assumptions ?? []), assumption] });
}

/** Its manifest is still checked. */
function planNothing(change: WorkloadChange, planOn: Planner): Parsed<PreemptionPlan> {
  const { template, snapshot, unknown } = change;
  const checked = planOn(withPods(snapshot, [template]));
  if (!checked.ok) return checked;
  const { warnings } = checked.value;
  if (unknown !== undefined)
    return parsed({ ...emptyPlan('not-known', unknown), notModelled: [ROLLOUT], warnings });
  return parsed({
    ...emptyPlan('not-needed', noPodReason(change)),
    workloadVictims: [],
    notModelled: [],
    warnings,
  });
}

function planPods(change: WorkloadChange, planOn: Planner): Parsed<PreemptionPlan> | undefined {
  if (change.count === 0 || change.unknown !== undefined) return undefined;
  const plan = planReplicas(change, startOf(change), planOn);
  if (!plan.ok || !isInSteps(change) || plan.value.outcome === 'not-needed') return plan;
  const inPlace = planInPlace(change, planOn);
  if (inPlace !== undefined) return parsed(inPlace);
  const after = planReplicas(change, withoutPods(change.snapshot, change.oldPods), planOn);
  if (!after.ok) return after;
  const { outcome, replica, warnings } = after.value;
  const fitsNowhere = replica?.number === 1 && (outcome === 'no-candidate' || outcome === 'not-eligible');
  if (outcome === 'not-known' || (fitsNowhere && change.rollout === 'gradual')) return after;
  const reason = `the result depends on the order of its rolling update, which is not simulated; the new pods ${FATES[plan.value.outcome]} beside the old ones, and ${FATES[outcome]} once those have gone`;
  return parsed({ ...emptyPlan('not-known', reason), notModelled: [ROLLOUT], warnings });
}

const FATES = {
  'not-needed': 'would fit',
  planned: 'would have to preempt',
  'no-candidate': 'would not all fit',
  'not-eligible': 'would not all fit',
  'not-known': 'may not fit',
} as const;

/** Each new pod of a StatefulSet can take the place of the old one, if it asks for no more and is allowed on that node. */
function planInPlace(change: WorkloadChange, planOn: Planner): PreemptionPlan | undefined {
  const { rollout, oldPods, snapshot } = change;
  if (rollout !== 'in-turn') return undefined;
  const loads = new Loads(resourcesOf([change.template]));
  const byName = new Map(oldPods.map((pod) => [pod.name, pod]));
  const placeOf = (pod: SchedulingPod): string | undefined => {
    const old = byName.get(pod.name);
    const held = old === undefined ? [] : loads.of(old).amounts;
    return loads.of(pod).amounts.every((amount, at) => amount <= (held[at] ?? 0)) ? old?.nodeName : undefined;
  };
  const newPods = change.newPods.map((pod) => ({ ...pod, nominatedNodeName: placeOf(pod) }));
  const places = newPods.map(({ nominatedNodeName }) => nominatedNodeName);
  if (places.includes(undefined)) return undefined;
  const plan = planReplicas({ ...change, newPods }, withoutPods(snapshot, oldPods), planOn);
  if (!plan.ok || plan.value.outcome !== 'not-needed') return undefined;
  const { queue = [], nominatedNode } = plan.value;
  const ahead = queue.filter(({ name }) => name.startsWith(`${change.template.name}#`));
  const isInPlace = [...ahead.map(({ node }) => node), nominatedNode].every(
    (node, at) => node === places[at],
  );
  return isInPlace ? { ...plan.value, reason: 'each new pod fits in the place of the old one' } : undefined;
}
