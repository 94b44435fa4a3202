import { EXIT, Failure } from '#agent/exit.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import type { Warning } from '#cgroup/warning.ts';
import type { Parsed } from '#config/result.ts';
import type { SnapshotRead } from '../read/read-snapshot.ts';
import { type GroupParams, planGroupPreemption } from '../rules/group/plan-group.ts';
import { hierarchyWarnings } from '../rules/group/warnings.ts';
import { planKubeletPreemption } from '../rules/kubelet/plan-preemption.ts';
import { planDaemonSet } from '../rules/preempt/daemon-set.ts';
import {
  asNewerSchedulerReads,
  hasNewerScheduler,
  newerSchedulerWarnings,
} from '../rules/preempt/newer-scheduler.ts';
import { planPodPreemption } from '../rules/preempt/plan-pod.ts';
import type { PreemptionPlan, SchedulerRelease } from '../rules/preempt/preemption-plan.ts';
import { missingReplicas, ONE_REPLICA, planReplicas } from '../rules/preempt/replicas.ts';
import { findPreemptor, type PreemptorReference } from './preemptor.ts';

/** Preemption by the scheduler for a pod or a group, or by the kubelet of one node. */
export type PreemptionParams =
  | {
      readonly kind: 'pod';
      readonly pod: PreemptorReference;
      /** It was given as a file: all the replicas of a workload are asked about. */
      readonly isManifest?: boolean;
      readonly release: SchedulerRelease;
      readonly schedulerName?: string;
    }
  | ({ readonly kind: 'group' } & GroupParams)
  | { readonly kind: 'kubelet'; readonly pod: PreemptorReference; readonly node: string };

/**
 * `nodeqos preempt`: plans on a cluster snapshot, whose warnings are added to the plan's. `source` names it in errors.
 * Without `compat` the nodes tell whether the scheduler is of 1.38. Throws Failure 65.
 */
export function simulatePreemption(
  asked: PreemptionParams,
  read: SnapshotRead,
  source: string,
  compat?: string,
): PreemptionPlan {
  const found = asked.kind === 'group' ? undefined : findPreemptor(asked.pod, read);
  const params = found === undefined ? asked : { ...asked, pod: found.pod };
  const { template, warnings = [] } = found ?? {};
  const isNewer = compat === undefined ? hasNewerScheduler(read.snapshot) : compat === '1.38';
  const planOn = (cluster: ClusterSnapshot): Parsed<PreemptionPlan> =>
    planFor(params, isNewer ? asNewerSchedulerReads(cluster) : cluster);
  const snapshot = template === undefined ? read.snapshot : withPods(read.snapshot, [template]);
  const ofAllPods = template && planWorkload(params, template, read.snapshot, planOn);
  const plan = ofAllPods ?? planOn(snapshot);
  if (!plan.ok) {
    const hasPlace = snapshot.pods.some(({ refusal }) => refusal === plan.message);
    throw new Failure(EXIT.badData, hasPlace ? plan.message : `${source}: ${plan.message}`);
  }
  return {
    ...plan.value,
    warnings: [
      ...(template !== undefined && ofAllPods === undefined ? [ONE_REPLICA] : []),
      ...warnings,
      ...read.warnings,
      ...plan.value.warnings,
      ...groupWarnings(params, snapshot),
      ...(isNewer && params.kind !== 'kubelet' ? newerSchedulerWarnings(snapshot) : []),
    ],
  };
}

/** The plan for all the pods that a workload lacks; undefined if the question is about one more pod. */
function planWorkload(
  params: PreemptionParams,
  template: SchedulingPod,
  snapshot: ClusterSnapshot,
  planOn: (cluster: ClusterSnapshot) => Parsed<PreemptionPlan>,
): Parsed<PreemptionPlan> | undefined {
  if (params.kind !== 'pod') return undefined;
  if (template.controllerKind === 'DaemonSet') return planDaemonSet(template, snapshot, planOn);
  const count = params.isManifest ? missingReplicas(template, snapshot) : undefined;
  return count === undefined
    ? undefined
    : planReplicas(template, count, (newPods) => planOn(withPods(snapshot, newPods)));
}

function withPods(snapshot: ClusterSnapshot, newPods: readonly SchedulingPod[]): ClusterSnapshot {
  return { ...snapshot, pods: [...snapshot.pods, ...newPods] };
}

function planFor(params: PreemptionParams, snapshot: ClusterSnapshot): Parsed<PreemptionPlan> {
  switch (params.kind) {
    case 'pod':
      return planPodPreemption(snapshot, params.pod, params.release, params.schedulerName);
    case 'group':
      return planGroupPreemption(snapshot, params);
    case 'kubelet':
      return planKubeletPreemption(snapshot, params.pod, params.node);
  }
}

/** Only the 1.37 scheduler honours groups. */
function groupWarnings(params: PreemptionParams, snapshot: ClusterSnapshot): readonly Warning[] {
  return params.kind !== 'kubelet' && params.release === '1.37' ? hierarchyWarnings(snapshot) : [];
}
