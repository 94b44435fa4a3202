// What applying a workload changes in a cluster: which pods it creates, and which it replaces.

import { isFinished } from '#agent/decide/pods/pod.ts';
import { isReplicaOf, REVISION_LABELS } from '#agent/decide/pods/templates.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import type { Container } from '#agent/model/pod.ts';
import { Fields } from '#agent/observe/files/fields.ts';
import { type ManifestObject, unlessMalformed } from '#agent/observe/files/manifest-objects.ts';
import {
  createdClaims,
  isZero,
  replicaName,
  replicasOf,
  templatePod,
} from '#agent/observe/pods/workloads.ts';
import { byNumber } from '#agent/text/ordered-by.ts';
import { compareQuantities, ZERO } from '#config/numbers/quantity.ts';
import type { PlainValue } from '#config/text/plain-value.ts';
import type { Rollout, TemplateState, WorkloadChange } from '../rules/preempt/workload-change.ts';
import type { SnapshotWorkload } from './collector.ts';
import { isSameTemplate } from './same-template.ts';
import { SchedulingPodReader } from './scheduling-pod.ts';
import { withCreatedClaims } from './storage-collector.ts';

/** What happens when the workload is applied. At most `limit` of its new pods are made. */
export function changeOf(
  workload: SnapshotWorkload,
  snapshot: ClusterSnapshot,
  limit: number,
): WorkloadChange {
  const own = runningPods(workload, snapshot);
  const wanted = wantedReplicas(workload);
  const state = templateState(workload, own);
  const isUpdate = state === 'changed' || (state === 'unknown' && own.length >= wanted);
  const rollout = rolloutOf(workload.object, wanted, own.length);
  const oldPods = isUpdate && rollout !== 'none' ? own : [];
  const kept = oldPods.length > 0 ? [] : own;
  const count = workload.object.kind === 'DaemonSet' ? 1 : Math.max(0, wanted - kept.length);
  return {
    ...newPodsOf(workload, snapshot, freeIndexes(workload, kept, Math.min(count, limit), wanted), isUpdate),
    count,
    oldPods,
    rollout,
    state,
  };
}

/** What happens when the workload gets one more pod. */
export function oneMorePod(workload: SnapshotWorkload, snapshot: ClusterSnapshot): WorkloadChange {
  const own = runningPods(workload, snapshot);
  return {
    ...newPodsOf(workload, snapshot, freeIndexes(workload, own, 1, Infinity), false),
    count: 1,
    oldPods: [],
    rollout: rolloutOf(workload.object, 1, 0),
    state: 'unknown',
  };
}

/** Whether the snapshot has another version of the workload, which this one would replace. */
export function isChanged({ object, installed }: SnapshotWorkload): boolean {
  const templateOf = (one: ManifestObject): PlainValue | undefined => specOf(one).plain('template');
  return installed !== undefined && !isSameTemplate(templateOf(object), templateOf(installed));
}

function specOf({ value, path }: ManifestObject): Fields {
  return new Fields(value, path).map('spec');
}

/** A CronJob's next Job gets all of its pods anew. */
function runningPods({ template }: SnapshotWorkload, { pods }: ClusterSnapshot): readonly SchedulingPod[] {
  if (template.controllerKind === 'CronJob') return [];
  return pods.filter((pod) => isReplicaOf(pod, template) && !pod.terminating && !isFinished(pod));
}

/** A manifest that leaves the number to an autoscaler keeps the cluster's. A DaemonSet's depends on the nodes. */
function wantedReplicas({ object, installed = object }: SnapshotWorkload): number {
  const isStated = specOf(object).has('replicas') || !specOf(installed).has('replicas');
  return unlessMalformed(() => replicasOf(isStated ? object : installed)) ?? 1;
}

/** Without the cluster's version of the workload, only a change of resources or priority shows in its pods. */
function templateState(workload: SnapshotWorkload, own: readonly SchedulingPod[]): TemplateState {
  if (workload.installed !== undefined) return isChanged(workload) ? 'changed' : 'same';
  const { containers, priorityClassName } = workload.template;
  const isAlike = (pod: SchedulingPod): boolean =>
    (priorityClassName ?? pod.priorityClassName) === pod.priorityClassName &&
    containers.every((stated) => pod.containers.some((one) => hasRequestsOf(one, stated)));
  return own.length === 0 || own.some(isAlike) ? 'unknown' : 'changed';
}

/** Admission may have added requests. */
function hasRequestsOf({ name, requests }: Container, stated: Container): boolean {
  return (
    name === stated.name &&
    [...stated.requests].every(([key, amount]) => compareQuantities(amount, requests.get(key) ?? ZERO) === 0)
  );
}

function rolloutOf(object: ManifestObject, wanted: number, running: number): Rollout {
  const { kind } = object;
  const read = (): Rollout => {
    const strategy = specOf(object).map(kind === 'Deployment' ? 'strategy' : 'updateStrategy');
    const isNone = (key: string): boolean | undefined => isZero(strategy.map('rollingUpdate').plain(key));
    const isSingle = wanted === 1 && running === 1;
    if (strategy.text('type') === 'OnDelete') return 'none';
    if (strategy.text('type') === 'Recreate') return 'old-first';
    if (kind === 'DaemonSet') return isNone('maxSurge') === false ? 'new-first' : 'old-first';
    if (kind === 'StatefulSet') return isSingle ? 'old-first' : 'in-turn';
    // A percentage of one replica is rounded down, but one of the two bounds has to allow a step.
    const unavailable = strategy.map('rollingUpdate').plain('maxUnavailable') ?? '25%';
    const keepsOld =
      isZero(unavailable) === true || (typeof unavailable === 'string' && unavailable !== '100%');
    return isSingle && keepsOld && isNone('maxSurge') !== true ? 'new-first' : 'gradual';
  };
  return ['Deployment', 'StatefulSet', 'DaemonSet'].includes(kind)
    ? (unlessMalformed(read) ?? 'gradual')
    : 'none';
}

/** A StatefulSet fills the gaps among its ordinals. */
function freeIndexes(
  { object }: SnapshotWorkload,
  kept: readonly SchedulingPod[],
  count: number,
  below: number,
): readonly number[] {
  if (object.kind !== 'StatefulSet') return Array.from({ length: count }, (_, index) => kept.length + index);
  const taken = new Set(kept.map(({ name }) => name));
  return Array.from({ length: Math.min(below, kept.length + count) }, (_, index) => index)
    .filter((index) => !taken.has(replicaName(object, index)))
    .slice(0, count);
}

function newPodsOf(
  workload: SnapshotWorkload,
  snapshot: ClusterSnapshot,
  indexes: readonly number[],
  isNewRevision: boolean,
): Pick<WorkloadChange, 'template' | 'newPods' | 'snapshot'> {
  const { object, template } = workload;
  const own = runningPods(workload, snapshot).toSorted(byNumber(({ startedAt = 0n }) => startedAt));
  const revision = isNewRevision ? undefined : own.at(-1)?.labels.get(REVISION_LABELS.get(object.kind) ?? '');
  const isAwaited =
    object.kind === 'StatefulSet' && specOf(object).plain('podManagementPolicy') !== 'Parallel';
  const reader = new SchedulingPodReader();
  const claims: ManifestObject[] = [];
  const isOnePerNode = object.kind === 'DaemonSet' && template.volumeClaims !== undefined;
  const newPods = (isOnePerNode ? [...snapshot.nodes.keys()] : indexes).map((index): SchedulingPod => {
    const name = replicaName(object, index);
    const made = templatePod(object, { name, index, revision }) ?? object;
    // A pod that runs has its claims, even if the snapshot lacks them.
    claims.push(...createdClaims(made, own.some((pod) => pod.name === name) ? undefined : object, index));
    const { labels, podAffinity, spreadConstraints, volumeClaims } = reader.read(made.value, made.path);
    return {
      ...template,
      name,
      labels,
      podAffinity,
      spreadConstraints,
      volumeClaims,
      ...(isAwaited && { isAwaited }),
    };
  });
  return {
    template,
    newPods,
    snapshot: { ...snapshot, storage: withCreatedClaims(snapshot.storage, claims) },
  };
}
