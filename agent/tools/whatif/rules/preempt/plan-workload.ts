// Simulates applying a workload. Only the first step of a rollout is simulated, and an answer is given only if it holds for any
// order of the later steps.

import { podName } from '#agent/decide/pods/pod.ts';
import { workloadLabel } from '#agent/decide/pods/templates.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { type Parsed, parsed } from '#config/result.ts';
import { Loads, resourcesOf } from '../fit/load.ts';
import type { RequestRules } from '../releases.ts';
import { planDaemonSet } from './daemon-set.ts';
import { atRiskIn, emptyPlan, type PreemptionPlan } from './preemption-plan.ts';
import { type Planner, planReplicas } from './replicas.ts';
import {
  dependsOnRolloutProgress,
  noPodReason,
  ROLLOUT,
  startOf,
  surgeCount,
  type WorkloadChange,
  withoutPods,
  withPods,
} from './workload-change.ts';

export function planWorkload(
  change: WorkloadChange,
  planOn: Planner,
  rules: RequestRules,
): Parsed<PreemptionPlan> {
  const { template, oldPods, state } = change;
  const plan =
    template.controllerKind === 'DaemonSet' ? planDaemonSet(change, planOn) : planPods(change, planOn, rules);
  if (plan === undefined) return planWithoutNewPods(change, planOn);
  if (!plan.ok || state !== 'unknown' || oldPods.length === 0) return plan;
  const assumption = `its pod template has changed; the snapshot contains no ${workloadLabel(template)} to compare it with`;
  return parsed({ ...plan.value, assumptions: [...(plan.value.assumptions ?? []), assumption] });
}

/** The plan for a workload that creates no pod. Its manifest is still validated. */
function planWithoutNewPods(change: WorkloadChange, planOn: Planner): Parsed<PreemptionPlan> {
  const { template, snapshot, unknown } = change;
  const checked = planOn(withPods(snapshot, [template]));
  if (!checked.ok) return checked;
  const { warnings } = checked.value;
  if (unknown !== undefined)
    return parsed({ ...emptyPlan('not-known', unknown.detail), notModelled: [unknown.subject], warnings });
  return parsed({
    ...emptyPlan('not-needed', noPodReason(change)),
    workloadVictims: [],
    notModelled: [],
    warnings,
  });
}

function planPods(
  change: WorkloadChange,
  planOn: Planner,
  rules: RequestRules,
): Parsed<PreemptionPlan> | undefined {
  if (change.count === 0 || change.unknown !== undefined) return undefined;
  const plan = planReplicas(change, startOf(change), planOn);
  if (!plan.ok || !dependsOnRolloutProgress(change) || plan.value.outcome === 'not-needed') return plan;
  const inPlace = planInPlace(change, planOn, rules);
  if (inPlace !== undefined) return parsed(inPlace);
  const after = planReplicas(change, withoutPods(change.snapshot, change.oldPods), planOn);
  if (!after.ok) return after;
  const { outcome, replica, warnings } = after.value;
  const fitsNowhere = replica?.number === 1 && (outcome === 'no-candidate' || outcome === 'not-eligible');
  if (outcome === 'not-known' || (fitsNowhere && change.rollout === 'gradual')) return after;
  const first = planFirstStep(change, planOn);
  const reason = `${firstStepText(first)}the result depends on the order of its rolling update, which is not simulated; the new pods ${OUTCOME_WORDS[plan.value.outcome]} beside the old ones, and ${OUTCOME_WORDS[outcome]} once those have gone`;
  // Later steps can only add victims, so each case includes those of the first.
  const later = [[], plan.value.workloadVictims ?? [], after.value.workloadVictims ?? []];
  const cases = victimChoices(first).flatMap((victims) => later.map((more) => [...victims, ...more]));
  return parsed({
    ...emptyPlan('not-known', reason),
    atRisk: atRiskIn(cases),
    notModelled: [ROLLOUT],
    warnings,
  });
}

/**
 * Plans the first step of a rollout. A Deployment creates its surge beside all old pods. A StatefulSet creates a missing ordinal,
 * or else replaces its last pod.
 */
function planFirstStep(change: WorkloadChange, planOn: Planner): PreemptionPlan | undefined {
  const { rollout, newPods, oldPods, snapshot } = change;
  const oldOf = (pod: SchedulingPod): readonly SchedulingPod[] =>
    oldPods.filter(({ name }) => name === pod.name);
  const gaps = newPods.filter((pod) => oldOf(pod).length === 0).slice(0, 1);
  const inTurn = gaps.length > 0 ? gaps : newPods.slice(-1);
  const pods = rollout === 'in-turn' ? inTurn : newPods.slice(0, surgeCount(change));
  if (pods.length === 0) return undefined;
  const start = withoutPods(snapshot, rollout === 'in-turn' ? pods.flatMap(oldOf) : []);
  const plan = planReplicas({ ...change, newPods: pods, count: pods.length }, start, planOn);
  return plan.ok ? plan.value : undefined;
}

function firstStepText(first: PreemptionPlan | undefined): string {
  if (first?.outcome === 'planned') return 'its first step already has to preempt, and the rest of ';
  const isStuck = first?.outcome === 'no-candidate' || first?.outcome === 'not-eligible';
  return isStuck ? 'a pod of its first step stays pending until an old one goes, and the rest of ' : '';
}

/** The victims of a plan, once for each tied node that the scheduler might pick. */
function victimChoices(plan: PreemptionPlan | undefined): readonly (readonly string[])[] {
  const { workloadVictims = [], victims = [], candidates = [], tiedNodes = [] } = plan ?? {};
  const ofSiblings = workloadVictims.filter((name) => !victims.some((pod) => podName(pod) === name));
  const tied = candidates.filter(({ node }) => tiedNodes.includes(node));
  return [workloadVictims, ...tied.map((one) => [...ofSiblings, ...one.victims.map(podName)])];
}

const OUTCOME_WORDS = {
  'not-needed': 'would fit',
  planned: 'would have to preempt',
  'no-candidate': 'would not all fit',
  'not-eligible': 'would not all fit',
  'not-known': 'may not fit',
} as const;

/** Each new pod of a StatefulSet can take the place of the old one, if it asks for no more and is allowed on that node. */
function planInPlace(
  change: WorkloadChange,
  planOn: Planner,
  rules: RequestRules,
): PreemptionPlan | undefined {
  const { rollout, oldPods, snapshot } = change;
  if (rollout !== 'in-turn') return undefined;
  const loads = new Loads(resourcesOf([change.template]), rules);
  const byName = new Map(oldPods.map((pod) => [pod.name, pod]));
  const placeOf = (pod: SchedulingPod): string | undefined => {
    const old = byName.get(pod.name);
    const oldAmounts = old === undefined ? [] : loads.of(old).amounts;
    return loads.of(pod).amounts.every((amount, at) => amount <= (oldAmounts[at] ?? 0))
      ? old?.nodeName
      : undefined;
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
