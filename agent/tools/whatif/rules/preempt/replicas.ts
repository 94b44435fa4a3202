// Whether all the replicas of a manifest fit. They are queued one after another.

import { isFinished } from '#agent/decide/pods/pod.ts';
import { isReplicaOf } from '#agent/decide/pods/templates.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import { warning } from '#cgroup/warning.ts';
import type { Parsed } from '#config/result.ts';
import type { PreemptionOutcome, PreemptionPlan } from './preemption-plan.ts';

export const ONE_REPLICA = warning(
  'one-replica',
  'the result is for one new pod of this workload; further replicas were not simulated',
);

const MAX_REPLICAS = 1000;
/** After every pod that exists, and before one that has no time of creation. */
export const JUST_CREATED: bigint = 1n << 100n;

/** How many replicas a workload lacks; undefined if it lacks none, or if that cannot be told. */
export function missingReplicas(template: SchedulingPod, { pods }: ClusterSnapshot): number | undefined {
  if (template.replicas === undefined) return undefined;
  const running = pods.filter((pod) => isReplicaOf(pod, template) && !pod.terminating && !isFinished(pod));
  const missing = template.replicas - running.length;
  return missing >= 1 ? missing : undefined;
}

/** The plan for the first replica that gets no node, else for the last that is tried. */
export function planReplicas(
  template: SchedulingPod,
  count: number,
  planWith: (newPods: readonly SchedulingPod[]) => Parsed<PreemptionPlan>,
): Parsed<PreemptionPlan> {
  const tried = Math.min(count, MAX_REPLICAS);
  const earlier = Array.from({ length: tried - 1 }, (_, index) => ({
    ...template,
    name: `${template.name}#${index + 1}`,
    createdAt: JUST_CREATED + BigInt(index),
  }));
  const planOf = (index: number): Parsed<PreemptionPlan> => {
    const plan = planWith([...earlier.slice(0, index), template]);
    if (!plan.ok) return plan;
    // A higher priority for one replica would only take the room of another.
    const advice = plan.value.advice?.filter(({ kind }) => index === 0 || kind !== 'priority');
    return { ...plan, value: { ...plan.value, advice, replica: { number: index + 1, of: count } } };
  };
  const last = planOf(tried - 1);
  if (!last.ok) return last;
  const queued = new Map(last.value.queue?.map(({ name, outcome }) => [name, outcome]));
  const unplaced = earlier.findIndex(({ name }) => isUnplaced(queued.get(name)));
  if (unplaced !== -1) return planOf(unplaced);
  if (tried === count || isUnplaced(last.value.outcome)) return last;
  const untried = warning(
    'replicas-not-simulated',
    `only the first ${tried} of ${count} new replicas were simulated; the others may not fit`,
  );
  return { ...last, value: { ...last.value, warnings: [untried, ...last.value.warnings] } };
}

function isUnplaced(outcome: PreemptionOutcome | undefined): boolean {
  return outcome !== undefined && outcome !== 'not-needed' && outcome !== 'planned';
}
