// Plans for a pod group that does not exist yet, taking the replicas of its workloads as its members.

import { GroupTree } from '#agent/decide/pods/group-tree.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { workloadLabel } from '#agent/decide/pods/templates.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import { type Parsed, parsed } from '#config/result.ts';
import type { SnapshotWorkload } from '../read/collector.ts';
import type { SnapshotRead } from '../read/read-snapshot.ts';
import { changeOf } from '../read/workload-change.ts';
import { emptyGroupPlan } from '../rules/group/group-plan.ts';
import type { PodReference } from '../rules/preempt/pending-pod.ts';
import type { PreemptionPlan } from '../rules/preempt/preemption-plan.ts';
import { JUST_CREATED, type Planner } from '../rules/preempt/replicas.ts';
import {
  changeOfPod,
  dependsOnRolloutProgress,
  noPodReason,
  ROLLOUT,
  startOf,
  withPods,
} from '../rules/preempt/workload-change.ts';
import { isCreated, withAdmissionBlockers } from './api-admission.ts';
import { withModelLimits } from './model-limits.ts';

/** The most members of one workload. It is high, since a gang cannot be judged from only some of its members. */
const MAX_MEMBERS = 10_000;

/** The group at the top of the hierarchy that a workload's pods belong to, if the snapshot has it. */
export function rootGroupOf(
  { template }: SnapshotWorkload,
  snapshot: ClusterSnapshot,
): PodReference | undefined {
  const root = new GroupTree(snapshot).groupsOf(template).at(-1);
  return root && { namespace: root.namespace, name: root.name };
}

/** Plans on the snapshot with the new pods of the group's workloads. */
export function planWithMembers(
  group: PodReference,
  read: SnapshotRead,
  planOn: Planner,
): Parsed<PreemptionPlan> {
  const tree = new GroupTree(read.snapshot);
  const isMember = (pod: SchedulingPod): boolean =>
    tree.groupsOf(pod).some((one) => podName(one) === podName(group));
  const workloads = read.workloads.filter(({ isToApply, template }) => isToApply && isMember(template));
  let { snapshot } = read;
  const idle: string[] = [];
  const changes = podsToAdmit(read)
    .filter(isMember)
    .map((pod) => changeOfPod(pod, read.snapshot));
  for (const workload of workloads) {
    const change = changeOf(workload, snapshot, MAX_MEMBERS);
    const label = workloadLabel(workload.template);
    if (change.count === 0 && change.whyNoNewPods !== undefined) idle.push(noPodReason(change));
    if (change.unknown !== undefined)
      return unknown(change.unknown.subject, `${label}: ${change.unknown.detail}`);
    if (dependsOnRolloutProgress(change))
      return unknown(ROLLOUT, `the result depends on the rolling update of ${label}, which is not simulated`);
    if (workload.template.controllerKind === 'DaemonSet' || change.count > MAX_MEMBERS)
      return unknown(
        'its members',
        `the members of ${label} are not simulated (create it, and ask about its pods)`,
      );
    const members = change.newPods.map((pod, index) => ({ ...pod, createdAt: JUST_CREATED + BigInt(index) }));
    snapshot = withPods(startOf(change), members);
    changes.push(change);
  }
  if (idle.length === 0 || idle.length < workloads.length) {
    const plan = planOn(snapshot);
    if (!plan.ok) return plan;
    return parsed(withAdmissionBlockers(withModelLimits(plan.value, changes, read), changes, changes, read));
  }
  const reason = [...new Set(idle)].join('; ');
  return parsed({ ...emptyGroupPlan('not-needed', reason), notModelled: [], warnings: [] });
}

/** The plain Pods that a quota or a LimitRange may still reject. */
function podsToAdmit({ snapshot, quotas, limitRanges }: SnapshotRead): readonly SchedulingPod[] {
  if (quotas.length === 0 && limitRanges.length === 0) return [];
  return snapshot.pods.filter((pod) => pod.nodeName === undefined && !isCreated(pod));
}

function unknown(subject: string, reason: string): Parsed<PreemptionPlan> {
  return parsed({ ...emptyGroupPlan('not-known', reason), notModelled: [subject], warnings: [] });
}
