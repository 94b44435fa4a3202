// Whether the pods of a plan are created: by their controller, and despite the LimitRanges and ResourceQuotas.

import { podName } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import { isReplicaOf, workloadLabel } from '#agent/decide/pods/templates.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { withLimitRanges } from '#agent/observe/pods/limit-ranges.ts';
import type { SnapshotRead } from '../read/read-snapshot.ts';
import { type Blocker, blocker } from '../rules/notice.ts';
import { daemonWorkOf } from '../rules/preempt/daemon-set.ts';
import { isSuccess, type PreemptionPlan } from '../rules/preempt/preemption-plan.ts';
import type { WorkloadChange } from '../rules/preempt/workload-change.ts';
import {
  exceededQuota,
  exhaustedObjectQuotas,
  missingAmountForQuota,
  type NewPods,
  type ResourceQuota,
} from '../rules/quota.ts';
import { limitRangeRejection } from './limit-range-bounds.ts';

/** The cluster as a Helm pre-hook sees it, before the release has changed any quota. */
export function beforeRelease(read: SnapshotRead): SnapshotRead {
  return { ...read, quotas: read.earlierQuotas };
}

/** Why the API server would create none of a workload's new pods; undefined if it may. `all` is everything that is applied with it. */
export function quotaRefusal(
  change: WorkloadChange,
  all: readonly WorkloadChange[],
  { quotas, limitRanges }: Pick<SnapshotRead, 'quotas' | 'limitRanges'>,
): string | undefined {
  const { template } = change;
  if (newPodsOf(change).count === 0) return undefined;
  const atBest = mayUsageFall(change, all) ? quotas.map(unused) : quotas;
  const refusalOf = (pod: SchedulingPod): string | undefined =>
    missingAmountForQuota(quotas, pod) ?? exceededQuota(atBest, [{ template: pod, count: 1 }]);
  // A LimitRange in the manifest may be created after the pod, so a refusal is certain only if it holds with and without its
  // defaults.
  const why = refusalOf(template) && refusalOf(withLimitRanges(template, limitRanges));
  return why && `a quota admits no such pod, so none is created (${why})`;
}

/** Whether quota usage may fall: a pod releases its quota if it is replaced, is terminating, or is preempted by another workload. */
function mayUsageFall(change: WorkloadChange, all: readonly WorkloadChange[]): boolean {
  const others = all.filter((one) => one !== change && newPodsOf(one).count > 0);
  const highest = Math.max(...others.map(({ template }) => priorityOf(template)));
  return (
    all.some(
      ({ oldPods, surplusPods, leavingPods = [] }) =>
        oldPods.length + surplusPods.length + leavingPods.length > 0,
    ) ||
    change.snapshot.pods.some(
      (pod) =>
        pod.namespace === change.template.namespace &&
        (pod.terminating || (pod.nodeName !== undefined && priorityOf(pod) < highest)),
    )
  );
}

export function isCreated({ phase, createdAt, isInCluster }: SchedulingPod): boolean {
  return phase !== undefined || createdAt !== undefined || isInCluster === true;
}

export function newPodsOf(change: WorkloadChange): NewPods {
  const { template, count } = change;
  // A pod that already exists in the cluster has passed quota admission.
  if (isCreated(template)) return { template, count: 0 };
  const isDaemon = template.controllerKind === 'DaemonSet';
  return { template, count: isDaemon ? (daemonWorkOf(change)?.targets.length ?? 0) : count };
}

function unused(quota: ResourceQuota): ResourceQuota {
  return { ...quota, used: new Map() };
}

/** Adds a blocker if not all pods of `changes`, which run at the same time, are created. `all` is everything that is applied. */
export function withAdmissionBlockers<Plan extends PreemptionPlan>(
  plan: Plan,
  changes: readonly WorkloadChange[],
  all: readonly WorkloadChange[],
  read: SnapshotRead,
): Plan {
  const newPods = changes.filter((change) => newPodsOf(change).count > 0).map(({ template }) => template);
  const found =
    stuckPodBlocker(plan, changes) ??
    limitRangeRejection(newPods, read) ??
    podQuotaBlocker(plan, changes, all, read) ??
    objectQuotaBlocker(plan, changes, read);
  return found === undefined ? plan : { ...plan, warnings: [...plan.warnings, found] };
}

/** The plan assumes all new pods, so its victims are not known if a controller holds back only some. */
function stuckPodBlocker(plan: PreemptionPlan, changes: readonly WorkloadChange[]): Blocker | undefined {
  const why = changes.flatMap(({ stuck }) => stuck?.why ?? []).join('; ');
  if (why === '') return undefined;
  const isHeldBack = (change: WorkloadChange): boolean =>
    change.stuck?.holdsBackAll === true || newPodsOf(change).count === 0;
  const mayPreempt = plan.outcome === 'not-known' || (plan.workloadVictims ?? plan.victims).length > 0;
  return mayPreempt && !changes.every(isHeldBack)
    ? blocker(
        'pod-stuck-terminating',
        'not-known',
        `${why}; which pods the other new pods preempt is not simulated`,
      )
    : blocker('pod-stuck-terminating', 'not-eligible', why);
}

function podQuotaBlocker(
  plan: PreemptionPlan,
  changes: readonly WorkloadChange[],
  all: readonly WorkloadChange[],
  read: SnapshotRead,
): Blocker | undefined {
  const creating = changes.filter((change) => newPodsOf(change).count > 0);
  const refusals = creating.flatMap((change) => quotaRefusal(change, all, read) ?? []);
  const [refusal] = refusals;
  if (refusal !== undefined && refusals.length === creating.length)
    return blocker('quota-exceeded', 'not-eligible', refusal);
  if (!isSuccess(plan.outcome)) return undefined;
  const victims = plan.workloadVictims ?? plan.victims.map(podName);
  const why = refusal ?? certainShortage(creating, all, victims, read);
  if (why === undefined) return undefined;
  return victims.length === 0
    ? blocker('quota-exceeded', 'not-eligible', why)
    : blocker('quota-exceeded', 'not-known', `${why}; which pods the others preempt is not simulated`);
}

/** Why the new pods cannot all be created, even if every pod that may end releases its quota. */
function certainShortage(
  changes: readonly WorkloadChange[],
  all: readonly WorkloadChange[],
  victims: readonly string[],
  { quotas, limitRanges }: SnapshotRead,
): string | undefined {
  const mayFall = ({ namespace }: ResourceQuota): boolean =>
    victims.some((name) => name.startsWith(`${namespace}/`)) ||
    changes.some((change) => mayUsageFall(change, all));
  const atBest = quotas.map((quota) => (mayFall(quota) ? unused(quota) : quota));
  const pods = changes.map(newPodsOf);
  const defaulted = pods.map((one) => ({ ...one, template: withLimitRanges(one.template, limitRanges) }));
  const why = exceededQuota(atBest, pods) && exceededQuota(atBest, defaulted);
  return why && `a quota admits only some of the new pods (${why})`;
}

/**
 * Blocks a new workload if an object-count quota is used up. The outcome is `not-known`, since the workload may already exist
 * without being in the snapshot.
 */
function objectQuotaBlocker(
  plan: PreemptionPlan,
  changes: readonly WorkloadChange[],
  { quotas, workloads, snapshot }: SnapshotRead,
): Blocker | undefined {
  if (quotas.length === 0 || !isSuccess(plan.outcome)) return undefined;
  const existing = new Set(
    workloads
      .filter(({ installed, isToApply }) => installed !== undefined || !isToApply)
      .map(({ template }) => workloadLabel(template)),
  );
  const created = changes.filter(
    ({ template }) =>
      !existing.has(workloadLabel(template)) && !snapshot.pods.some((pod) => isReplicaOf(pod, template)),
  );
  const [limit] = exhaustedObjectQuotas(quotas, created.map(newPodsOf));
  if (limit === undefined) return undefined;
  const message = `${limit} is used up, so the API rejects a new object of that kind; raise the quota, or add the workload to the snapshot if it exists already`;
  return blocker('quota-exceeded', 'not-known', message);
}
