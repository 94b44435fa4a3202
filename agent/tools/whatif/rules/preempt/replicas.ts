// Whether all the new replicas of a workload fit. They are queued one after another.

import { podName } from '#agent/decide/pods/pod.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import { type Parsed, parsed } from '#config/result.ts';
import { remark } from '../notice.ts';
import { isSuccess, type PreemptionOutcome, type PreemptionPlan } from './preemption-plan.ts';
import { type WorkloadChange, withPods } from './workload-change.ts';

export const ONE_REPLICA = remark(
  'one-replica',
  'the result is for one new pod of this workload; further replicas were not simulated',
);

export const MAX_REPLICAS = 1000;
/** A creation time that sorts after every existing pod, and before a pod that has none. */
export const JUST_CREATED: bigint = 1n << 100n;

/** Plans for the pod that has the workload's name. */
export type Planner = (snapshot: ClusterSnapshot) => Parsed<PreemptionPlan>;

/** The plan for the first replica that gets no node, else for the last that preempts, else for the last that is tried. */
export function planReplicas(
  { template, newPods, count }: Pick<WorkloadChange, 'template' | 'newPods' | 'count'>,
  snapshot: ClusterSnapshot,
  planOn: Planner,
): Parsed<PreemptionPlan> {
  const { name } = template;
  const queued = newPods.map((pod, index) => ({
    ...pod,
    name: `${name}#${index + 1}`,
    createdAt: JUST_CREATED + BigInt(index),
  }));
  const planOf = (index: number): Parsed<PreemptionPlan> => {
    const asked = newPods.slice(index, index + 1).map((pod) => ({ ...pod, name }));
    const plan = planOn(withPods(snapshot, [...queued.slice(0, index), ...asked]));
    if (!plan.ok) return plan;
    const advice = index === 0 ? plan.value.advice : adviceAfterSiblings(plan.value);
    const workloadVictims = victimsWith(plan.value, queued);
    return parsed({ ...plan.value, advice, replica: { number: index + 1, of: count }, workloadVictims });
  };
  const last = planOf(newPods.length - 1);
  if (!last.ok) return last;
  const ahead = new Map(last.value.queue?.map((pod) => [podName(pod), pod.outcome]));
  const outcomes = [...queued.slice(0, -1).map((pod) => ahead.get(podName(pod))), last.value.outcome];
  const index = outcomes.some(isUnplaced) ? outcomes.findIndex(isUnplaced) : outcomes.lastIndexOf('planned');
  const plan = index === -1 || index === newPods.length - 1 ? last : planOf(index);
  if (!plan.ok) return plan;
  const placed = nodesOf(last.value, queued).map((node) => ({ pod: template, node }));
  if (newPods.length === count || isUnplaced(plan.value.outcome)) return parsed({ ...plan.value, placed });
  const untried = remark(
    'replicas-not-simulated',
    `only the first ${newPods.length} of ${count} new replicas were simulated; the others may not fit`,
  );
  return parsed({ ...plan.value, placed, warnings: [untried, ...plan.value.warnings] });
}

/** The nodes that a plan's pod and the `siblings` ahead of it get. */
function nodesOf(
  { queue = [], placed = [] }: PreemptionPlan,
  siblings: readonly SchedulingPod[],
): readonly string[] {
  const names = new Set(siblings.map(podName));
  const ahead = queue.filter((pod) => names.has(podName(pod)) && isSuccess(pod.outcome));
  return [...ahead, ...placed].flatMap(({ node }) => node ?? []);
}

/**
 * Advice is tested on one replica, after the earlier ones were placed unchanged. So an empty result proves nothing, and a higher
 * priority is not suggested, since it would only displace another replica.
 */
function adviceAfterSiblings({ advice = [] }: PreemptionPlan): PreemptionPlan['advice'] {
  const useful = advice
    .filter(({ kind }) => kind !== 'priority')
    .map((one) => ({
      ...one,
      result: `${one.result} (tried on this replica only; ask again with the changed manifest)`,
    }));
  return useful.length === 0 ? undefined : useful;
}

/** The victims of a plan and of the `siblings` ahead of its pod, each once; undefined if they are unknown. */
export function victimsWith(
  { outcome, victims, queue = [] }: PreemptionPlan,
  siblings: readonly SchedulingPod[],
): readonly string[] | undefined {
  const names = new Set(siblings.map(podName));
  const ahead = queue.filter((pod) => names.has(podName(pod)));
  if (outcome === 'not-known' || ahead.some((pod) => pod.outcome === 'not-known')) return undefined;
  return [...new Set([...ahead.flatMap((pod) => pod.victims), ...victims.map(podName)])].sort();
}

function isUnplaced(outcome: PreemptionOutcome | undefined): boolean {
  return outcome !== undefined && !isSuccess(outcome);
}
