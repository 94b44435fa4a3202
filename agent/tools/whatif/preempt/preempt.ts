import { podName } from '#agent/decide/pods/pod.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { ClusterSnapshot } from '#agent/model/cluster.ts';
import { limitRangeWarnings } from '#agent/observe/pods/limit-ranges.ts';
import { listed } from '#agent/text/sentences.ts';
import { type Parsed, parsed } from '#config/result.ts';
import type { SnapshotWorkload } from '../read/collector.ts';
import { isOnlyPreHook } from '../read/helm-hooks.ts';
import type { SnapshotRead } from '../read/read-snapshot.ts';
import { changeOf, isChanged, oneMorePod } from '../read/workload-change.ts';
import { type GroupParams, planGroupPreemption } from '../rules/group/plan-group.ts';
import { hierarchyWarnings } from '../rules/group/warnings.ts';
import { planKubeletPreemption } from '../rules/kubelet/plan-preemption.ts';
import { asRemark, blocker, type Notice } from '../rules/notice.ts';
import { planPodPreemption } from '../rules/preempt/plan-pod.ts';
import { planWorkload } from '../rules/preempt/plan-workload.ts';
import type { PreemptionPlan } from '../rules/preempt/preemption-plan.ts';
import { MAX_REPLICAS, ONE_REPLICA, type Planner } from '../rules/preempt/replicas.ts';
import { resizePlan } from '../rules/preempt/resize-plan.ts';
import { changeOfPod, type WorkloadChange, withPods } from '../rules/preempt/workload-change.ts';
import {
  assumedRelease,
  SCHEDULER_RULES,
  type SchedulerRelease,
  type SchedulerRules,
} from '../rules/releases.ts';
import { beforeRelease, withAdmissionBlockers } from './api-admission.ts';
import { decidedByBlockers } from './blocked-plan.ts';
import { type ChartParams, planWorkloads } from './chart.ts';
import { customMembersPlan, customWorkloadPlan } from './custom-workloads.ts';
import { planWithMembers, rootGroupOf } from './group-members.ts';
import { limitRangeBlockers } from './limit-range-effect.ts';
import { withModelLimits } from './model-limits.ts';
import { placementNotices } from './placement-notices.ts';
import { findPreemptor, type ListedWorkload, type PreemptorReference } from './preemptor.ts';

/** Preemption by the scheduler for a pod, a group or several workloads, or by the kubelet of one node. */
export type PreemptionParams = PreemptorParams | ({ readonly kind: 'chart' } & ChartParams);

type PreemptorParams =
  | {
      readonly kind: 'pod';
      readonly pod: PreemptorReference;
      /** Set if the pod was given as a file. All replicas of a workload are then simulated. */
      readonly isManifest?: boolean;
      /** Set if Helm creates the pod before the quotas in its file. */
      readonly isPreHook?: boolean;
      readonly release?: SchedulerRelease;
      readonly schedulerName?: string;
    }
  | ({ readonly kind: 'group' } & Omit<GroupParams, 'release'> & { readonly release?: SchedulerRelease })
  | { readonly kind: 'kubelet'; readonly pod: PreemptorReference; readonly node: string };

/** The parameters for a file: one pod or workload, or a chart if it has several. */
export function manifestParams(
  workloads: readonly ListedWorkload[],
  scheduler: Omit<ChartParams, 'workloads'>,
): PreemptionParams {
  const [pod] = workloads;
  return pod !== undefined && workloads.length === 1
    ? { kind: 'pod', pod, isManifest: true, isPreHook: isOnlyPreHook(pod.hook), ...scheduler }
    : { kind: 'chart', workloads, ...scheduler };
}

/** A plan, and the parameters that it was made for. If the workload is in a pod group, the parameters name the group. */
export interface Simulation {
  readonly params: PreemptionParams;
  readonly plan: PreemptionPlan;
}

/**
 * `nodeqos preempt`: plans on a cluster snapshot, whose warnings are added to the plan's. `source` names it in errors. Without
 * a `release`, that of the control plane applies. Throws Failure 65.
 */
export function simulatePreemption(asked: PreemptionParams, read: SnapshotRead, source: string): Simulation {
  const { params, plan } = simulateUnchecked(asked, read, source);
  const warnings = [
    ...plan.warnings,
    ...limitRangeBlockers(plan, read, (other) => simulateUnchecked(asked, other, source).plan),
    ...defaultClassBlockers(read),
    ...placementNotices(plan, read.snapshot),
  ];
  return { params, plan: decidedByBlockers({ ...plan, placed: undefined, warnings }) };
}

/**
 * Blocks a file whose PriorityClasses leave the cluster with several defaults. The outcome is `not-known` and not `not-eligible`,
 * since a race can leave a cluster with several defaults of its own.
 */
function defaultClassBlockers({ snapshot, appliedKinds }: SnapshotRead): readonly Notice[] {
  const names = snapshot.priorityClasses.filter(({ globalDefault }) => globalDefault).map(({ name }) => name);
  if (names.length < 2 || !appliedKinds.has('PriorityClass')) return [];
  const message = `the PriorityClasses ${listed(names.sort())} each set globalDefault, and the API rejects a file that adds a second default; keep it on only one of them`;
  return [blocker('several-default-classes', 'not-known', message)];
}

/** The scheduler's plan, before any blocker has overruled it. */
function simulateUnchecked(asked: PreemptionParams, read: SnapshotRead, source: string): Simulation {
  const { snapshot } = read;
  const { params, workload, warnings } = resolvePreemptor(asked, read);
  const release = (params.kind === 'kubelet' ? undefined : params.release) ?? assumedRelease(read.minor);
  const rules = SCHEDULER_RULES[release];
  const answer = (): Parsed<PreemptionPlan> => {
    if (params.kind === 'chart') return planWorkloads(params, read, release);
    const custom = customPlan(params, read, workload);
    if (custom !== undefined) return parsed(custom);
    const planOn: Planner = (cluster) => planFor(params, cluster, release);
    if (params.kind === 'group') return planWithMembers(params.group, read, planOn);
    const pod = snapshot.pods.find((one) => podName(one) === podName(params.pod));
    const resize =
      params.kind === 'pod' ? pod && resizePlan(pod, snapshot, release, params.schedulerName) : undefined;
    if (resize !== undefined) return parsed(withModelLimits(resize, [], read));
    const change = changeToSimulate(params, workload, snapshot);
    const plan = change === undefined ? planOn(snapshot) : planChange(change, planOn, rules);
    const created = change?.change ?? (pod && changeOfPod(pod, snapshot));
    return plan.ok && created !== undefined && params.kind === 'pod'
      ? parsed(withAdmission(plan.value, created, params.isPreHook === true ? beforeRelease(read) : read))
      : plan;
  };
  const plan = answer();
  if (!plan.ok) {
    const pods = [...snapshot.pods, ...read.workloads.map(({ template }) => template)];
    const isLocatedMessage = pods.some(({ refusal }) => refusal === plan.message);
    throw new Failure(EXIT.badData, isLocatedMessage ? plan.message : `${source}: ${plan.message}`);
  }
  const isOneReplica = (one: Notice): boolean => one === ONE_REPLICA;
  const all = [
    ...plan.value.warnings.filter(isOneReplica),
    ...warnings,
    ...read.warnings,
    ...(workload?.isToApply === false
      ? limitRangeWarnings(read.limitRanges, [workload.template]).map(asRemark)
      : []),
    ...plan.value.warnings.filter((one) => !isOneReplica(one)),
    ...(params.kind !== 'kubelet' && rules.victims.formsGroups ? hierarchyWarnings(snapshot, rules) : []),
  ];
  return { params, plan: { ...plan.value, warnings: all } };
}

function resolvePreemptor(
  asked: PreemptionParams,
  read: SnapshotRead,
): { params: PreemptionParams; workload?: SnapshotWorkload; warnings: readonly Notice[] } {
  if (asked.kind === 'group' || asked.kind === 'chart') return { params: asked, warnings: [] };
  const { pod, workload, warnings } = findPreemptor(asked.pod, read);
  const root = workload?.isToApply === true ? rootGroupOf(workload, read.snapshot) : undefined;
  if (root === undefined || asked.kind === 'kubelet')
    return { params: { ...asked, pod }, workload, warnings };
  const { release, schedulerName } = asked;
  return { params: { kind: 'group', group: root, release, schedulerName }, warnings };
}

/**
 * The `not-known` plan if the result depends on the pods of a custom resource. A pod or workload of the same name takes precedence.
 */
function customPlan(
  params: PreemptorParams,
  read: SnapshotRead,
  workload: SnapshotWorkload | undefined,
): PreemptionPlan | undefined {
  if (params.kind === 'group') return customMembersPlan(params.group, read);
  // The reference to a pod that was found has no `kind`, so a `kind` here belongs to a custom resource.
  const isPod =
    params.pod.kind === undefined && read.snapshot.pods.some((one) => podName(one) === podName(params.pod));
  return workload !== undefined || isPod ? undefined : customWorkloadPlan(params.pod, read);
}

interface SimulatedChange {
  readonly change: WorkloadChange;
  /** Whether only one of the workload's new pods is simulated. */
  readonly isOnePod: boolean;
}

/** For a workload given by name, simulates one more pod, unless the workload is an update or a DaemonSet. */
function changeToSimulate(
  params: PreemptionParams,
  workload: SnapshotWorkload | undefined,
  snapshot: ClusterSnapshot,
): SimulatedChange | undefined {
  if (workload === undefined) return undefined;
  if (params.kind === 'pod' && (params.isManifest === true || isChanged(workload)))
    return { change: changeOf(workload, snapshot, MAX_REPLICAS), isOnePod: false };
  const isDaemonSet = params.kind === 'pod' && workload.template.controllerKind === 'DaemonSet';
  return { change: oneMorePod(workload, snapshot), isOnePod: !isDaemonSet };
}

function planChange(
  { change, isOnePod }: SimulatedChange,
  planOn: Planner,
  rules: SchedulerRules,
): Parsed<PreemptionPlan> {
  if (!isOnePod) return planWorkload(change, planOn, rules.requests);
  const { name } = change.template;
  const plan = planOn(
    withPods(
      change.snapshot,
      change.newPods.map((pod) => ({ ...pod, name })),
    ),
  );
  return plan.ok ? parsed({ ...plan.value, warnings: [ONE_REPLICA, ...plan.value.warnings] }) : plan;
}

/** Adds the effects of API server admission, such as quotas, since the scheduler sees only the pods that were admitted. */
function withAdmission(plan: PreemptionPlan, change: WorkloadChange, read: SnapshotRead): PreemptionPlan {
  return withAdmissionBlockers(withModelLimits(plan, [change], read), [change], [change], read);
}

function planFor(
  params: PreemptorParams,
  snapshot: ClusterSnapshot,
  release: SchedulerRelease,
): Parsed<PreemptionPlan> {
  switch (params.kind) {
    case 'pod':
      return planPodPreemption(snapshot, params.pod, release, params.schedulerName);
    case 'group':
      return planGroupPreemption(snapshot, { ...params, release });
    case 'kubelet':
      return planKubeletPreemption(snapshot, params.pod, params.node);
  }
}
