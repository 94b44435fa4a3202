import { EXIT, Failure } from '#agent/exit.ts';
import type { ClusterSnapshot } from '#agent/model/cluster.ts';
import type { Warning } from '#cgroup/warning.ts';
import { type Parsed, parsed } from '#config/result.ts';
import type { SnapshotWorkload } from '../read/collector.ts';
import type { SnapshotRead } from '../read/read-snapshot.ts';
import { changeOf, isChanged, oneMorePod } from '../read/workload-change.ts';
import { type GroupParams, planGroupPreemption } from '../rules/group/plan-group.ts';
import { hierarchyWarnings } from '../rules/group/warnings.ts';
import { planKubeletPreemption } from '../rules/kubelet/plan-preemption.ts';
import {
  asNewerSchedulerReads,
  hasNewerScheduler,
  newerSchedulerWarnings,
} from '../rules/preempt/newer-scheduler.ts';
import { planPodPreemption } from '../rules/preempt/plan-pod.ts';
import { planWorkload } from '../rules/preempt/plan-workload.ts';
import type { PreemptionPlan, SchedulerRelease } from '../rules/preempt/preemption-plan.ts';
import { MAX_REPLICAS, ONE_REPLICA, type Planner } from '../rules/preempt/replicas.ts';
import { withPods } from '../rules/preempt/workload-change.ts';
import { type ChartParams, planWorkloads } from './chart.ts';
import { planWithMembers, rootGroupOf } from './group-members.ts';
import { findPreemptor, type ListedWorkload, type PreemptorReference } from './preemptor.ts';

/** Preemption by the scheduler for a pod, a group or several workloads, or by the kubelet of one node. */
export type PreemptionParams = PreemptorParams | ({ readonly kind: 'chart' } & ChartParams);

type PreemptorParams =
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

/** The question about the pods and workloads of a file. */
export function manifestParams(
  workloads: readonly ListedWorkload[],
  scheduler: Omit<ChartParams, 'workloads'>,
): PreemptionParams {
  const [pod] = workloads;
  return pod !== undefined && workloads.length === 1
    ? { kind: 'pod', pod, isManifest: true, ...scheduler }
    : { kind: 'chart', workloads, ...scheduler };
}

/** A plan, and the question that it answers: a workload in a group is asked about as that group. */
export interface Simulation {
  readonly params: PreemptionParams;
  readonly plan: PreemptionPlan;
}

/**
 * `nodeqos preempt`: plans on a cluster snapshot, whose warnings are added to the plan's. `source` names it in errors.
 * Without `compat` the nodes tell whether the scheduler is of 1.38. Throws Failure 65.
 */
export function simulatePreemption(
  asked: PreemptionParams,
  read: SnapshotRead,
  source: string,
  compat?: string,
): Simulation {
  const { snapshot } = read;
  const { params, workload, warnings } = questionOf(asked, read);
  const isNewer = compat === undefined ? hasNewerScheduler(snapshot) : compat === '1.38';
  const asRead = (cluster: ClusterSnapshot): ClusterSnapshot =>
    isNewer ? asNewerSchedulerReads(cluster) : cluster;
  const answer = (): Parsed<PreemptionPlan> => {
    if (params.kind === 'chart') return planWorkloads(params, { ...read, snapshot: asRead(snapshot) });
    const planOn: Planner = (cluster) => planFor(params, asRead(cluster));
    return params.kind === 'group'
      ? planWithMembers(params.group, read, planOn)
      : planPod(params, workload, snapshot, planOn);
  };
  const plan = answer();
  if (!plan.ok) {
    const pods = [...snapshot.pods, ...read.workloads.map(({ template }) => template)];
    const hasPlace = pods.some(({ refusal }) => refusal === plan.message);
    throw new Failure(EXIT.badData, hasPlace ? plan.message : `${source}: ${plan.message}`);
  }
  const isOneReplica = (one: Warning): boolean => one === ONE_REPLICA;
  const all = [
    ...plan.value.warnings.filter(isOneReplica),
    ...warnings,
    ...read.warnings,
    ...plan.value.warnings.filter((one) => !isOneReplica(one)),
    ...groupWarnings(params, snapshot),
    ...(isNewer && params.kind !== 'kubelet' ? newerSchedulerWarnings(snapshot) : []),
  ];
  return { params, plan: { ...plan.value, warnings: all } };
}

function questionOf(
  asked: PreemptionParams,
  read: SnapshotRead,
): { params: PreemptionParams; workload?: SnapshotWorkload; warnings: readonly Warning[] } {
  if (asked.kind === 'group' || asked.kind === 'chart') return { params: asked, warnings: [] };
  const { pod, workload, warnings } = findPreemptor(asked.pod, read);
  const root = workload?.isToApply === true ? rootGroupOf(workload, read.snapshot) : undefined;
  if (root === undefined || asked.kind === 'kubelet')
    return { params: { ...asked, pod }, workload, warnings };
  const { release, schedulerName } = asked;
  return { params: { kind: 'group', group: root, release, schedulerName }, warnings };
}

/** A workload that is given by name is asked about one more pod, unless it is an update or a DaemonSet. */
function planPod(
  params: PreemptionParams,
  workload: SnapshotWorkload | undefined,
  snapshot: ClusterSnapshot,
  planOn: Planner,
): Parsed<PreemptionPlan> {
  if (workload === undefined) return planOn(snapshot);
  const { name, controllerKind } = workload.template;
  if (params.kind === 'pod' && (params.isManifest === true || isChanged(workload)))
    return planWorkload(changeOf(workload, snapshot, MAX_REPLICAS), planOn);
  const change = oneMorePod(workload, snapshot);
  if (params.kind === 'pod' && controllerKind === 'DaemonSet') return planWorkload(change, planOn);
  const plan = planOn(
    withPods(
      change.snapshot,
      change.newPods.map((pod) => ({ ...pod, name })),
    ),
  );
  return plan.ok ? parsed({ ...plan.value, warnings: [ONE_REPLICA, ...plan.value.warnings] }) : plan;
}

function planFor(params: PreemptorParams, snapshot: ClusterSnapshot): Parsed<PreemptionPlan> {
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
