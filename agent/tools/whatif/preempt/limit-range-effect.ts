import { podName } from '#agent/decide/pods/pod.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { withLimitRanges } from '#agent/observe/pods/limit-ranges.ts';
import type { SnapshotRead } from '../read/read-snapshot.ts';
import { type Blocker, blocker } from '../rules/notice.ts';
import { isSuccess, type PreemptionPlan } from '../rules/preempt/preemption-plan.ts';

const CODE = 'limit-range-not-applied';

/**
 * Makes the outcome `not-known` if a plan places its pods, but LimitRange defaults would change its outcome or its victims. Plans
 * are made without those defaults, since a LimitRange in a manifest may be created after the pods.
 */
export function limitRangeBlockers(
  plan: PreemptionPlan,
  read: SnapshotRead,
  planFor: (read: SnapshotRead) => PreemptionPlan,
): readonly Blocker[] {
  const ranges = plan.warnings.filter(({ code }) => code === CODE).map(({ message }) => message);
  if (ranges.length === 0 || !isSuccess(plan.outcome)) return [];
  return summaryOf(planFor(withDefaults(read))) === summaryOf(plan)
    ? []
    : [blocker(CODE, 'not-known', `the result depends on default requests; ${ranges.join('; ')}`)];
}

function summaryOf({ outcome, victims, workloadVictims = victims.map(podName) }: PreemptionPlan): string {
  return [outcome, ...workloadVictims].join();
}

function withDefaults(read: SnapshotRead): SnapshotRead {
  const admitted = (pod: SchedulingPod): SchedulingPod =>
    (pod.phase ?? pod.nodeName) === undefined ? withLimitRanges(pod, read.limitRanges) : pod;
  return {
    ...read,
    snapshot: { ...read.snapshot, pods: read.snapshot.pods.map(admitted) },
    workloads: read.workloads.map((one) => ({ ...one, template: admitted(one.template) })),
  };
}
