// Computes which pods a workload creates, and which it replaces, when it is applied to a cluster.

import { isFinished } from '#agent/decide/pods/pod.ts';
import { isReplicaOf, REVISION_LABELS } from '#agent/decide/pods/templates.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import type { Container } from '#agent/model/pod.ts';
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
import { asString, type PlainValue } from '#config/text/plain-value.ts';
import {
  ROLLOUT,
  type Rollout,
  type TemplateState,
  type WorkloadChange,
} from '../rules/preempt/workload-change.ts';
import { withAwaitedPods } from './awaited-pods.ts';
import type { SnapshotWorkload } from './collector.ts';
import {
  hasFinished,
  isPaused,
  isSuspended,
  isUpdated,
  partitionOf,
  resumesRollout,
  specOf,
} from './rollout-holds.ts';
import { isSameTemplate } from './same-template.ts';
import { SchedulingPodReader } from './scheduling-pod.ts';
import { withCreatedClaims } from './storage-collector.ts';

/** The effect of applying the workload. At most `limit` of its new pods are built. */
export function changeOf(
  workload: SnapshotWorkload,
  snapshot: ClusterSnapshot,
  limit: number,
): WorkloadChange {
  const { object } = workload;
  const own = runningPods(workload, snapshot);
  const declared = declaredReplicas(workload, own);
  const wanted = scaledReplicas(workload, declared);
  const state = templateState(workload, own);
  const isUpdate = state === 'changed' || (state === 'unknown' && own.length >= wanted);
  const outdated = isUpdate ? outdatedPods(workload, own) : [];
  const rollout = rolloutOf(object, wanted - own.length + outdated.length, outdated.length);
  const oldPods = rollout === 'none' ? [] : outdated;
  const replaced = new Set(oldPods);
  const kept = own.filter((pod) => !replaced.has(pod));
  const count = object.kind === 'DaemonSet' ? 1 : Math.max(0, wanted - kept.length);
  const indexes = freeIndexes(workload, kept, Math.min(count, limit), wanted);
  const change: WorkloadChange = {
    ...newPodsOf(workload, snapshot, indexes, isUpdate),
    count,
    oldPods,
    surplusPods: object.kind !== 'DaemonSet' && kept.length + count > wanted ? kept : [],
    rollout,
    state,
    whyNoNewPods: hasFinished(workload) ? 'it has already finished' : whyNoNewPods(object, isUpdate),
    unknown:
      otherController(object) ?? (state === 'changed' ? oldTemplateUnknown(object, indexes) : undefined),
    bounds: object.kind === 'Deployment' ? unlessMalformed(() => boundsOf(object, wanted)) : undefined,
    isAutoscaled: wanted > Math.max(declared ?? 0, own.length),
  };
  return withAwaitedPods(change, object);
}

/** The pods that a new template replaces, if the strategy replaces any. */
function outdatedPods(workload: SnapshotWorkload, own: readonly SchedulingPod[]): readonly SchedulingPod[] {
  const { object, installed } = workload;
  if (isPaused(object)) return [];
  const held = firstNames(object, Math.min(partitionOf(object), MAX_HELD));
  const isResumed = installed !== undefined && !isChanged(workload);
  return own.filter((pod) => !held.has(pod.name) && !(isResumed && isUpdated(pod, installed)));
}

/** A cap above the size of any StatefulSet, since a partition can be any number. */
const MAX_HELD = 100_000;

function firstNames(object: ManifestObject, count: number): ReadonlySet<string> {
  return new Set(Array.from({ length: Math.max(0, count) }, (_, index) => replicaName(object, index)));
}

function whyNoNewPods(object: ManifestObject, isUpdate: boolean): string | undefined {
  if (isSuspended(object)) return 'it is suspended';
  if (isPaused(object)) return 'it is paused';
  const partition = partitionOf(object);
  return isUpdate && partition > 0 ? `its partition of ${partition} holds the update back` : undefined;
}

/**
 * Makes the result unknown if a pause or a partition gives a missing pod the old template, which only a ReplicaSet or a
 * ControllerRevision stores.
 */
function oldTemplateUnknown(object: ManifestObject, indexes: readonly number[]): WorkloadChange['unknown'] {
  const isHeld = (index: number): boolean => isPaused(object) || index < partitionOf(object);
  const detail = `${whyNoNewPods(object, true) ?? ''}, so its missing pods get the earlier pod template, which is not simulated`;
  return indexes.some(isHeld) ? { subject: ROLLOUT, detail } : undefined;
}

function otherController(object: ManifestObject): WorkloadChange['unknown'] {
  const manager = object.kind === 'Job' ? asString(specOf(object).plain('managedBy')) : undefined;
  return manager === undefined || manager === 'kubernetes.io/job-controller'
    ? undefined
    : { subject: 'another controller', detail: `it is managed by ${manager}, which is not modelled` };
}

/** A percentage is rounded up for the surge, and down for the pods that may be unavailable. Throws InvalidFieldError. */
function boundsOf(object: ManifestObject, replicas: number): WorkloadChange['bounds'] {
  const pods = (key: string, round: (share: number) => number): number => {
    const value = specOf(object).map('strategy').map('rollingUpdate').plain(key) ?? '25%';
    const count =
      typeof value === 'string' ? round((Number.parseInt(value, 10) * replicas) / 100) : Number(value);
    return Number.isNaN(count) ? 0 : count;
  };
  return { surge: pods('maxSurge', Math.ceil), unavailable: pods('maxUnavailable', Math.floor) };
}

/** The effect of giving the workload one more pod. */
export function oneMorePod(workload: SnapshotWorkload, snapshot: ClusterSnapshot): WorkloadChange {
  const own = runningPods(workload, snapshot);
  const change: WorkloadChange = {
    ...newPodsOf(workload, snapshot, freeIndexes(workload, own, 1, Infinity), false),
    count: 1,
    oldPods: [],
    surplusPods: [],
    rollout: rolloutOf(workload.object, 1, 0),
    state: 'unknown',
  };
  return withAwaitedPods(change, workload.object);
}

/** Whether the snapshot has another version of the workload, which this one would replace. */
export function isChanged({ object, installed }: SnapshotWorkload): boolean {
  const templateOf = (one: ManifestObject): PlainValue | undefined => specOf(one).plain('template');
  return installed !== undefined && !isSameTemplate(templateOf(object), templateOf(installed), object.kind);
}

/** The workload's active pods. A CronJob has none, since its next Job creates all of its pods again. */
function runningPods({ template }: SnapshotWorkload, { pods }: ClusterSnapshot): readonly SchedulingPod[] {
  if (template.controllerKind === 'CronJob') return [];
  return pods.filter((pod) => isReplicaOf(pod, template) && !pod.terminating && !isFinished(pod));
}

/**
 * The workload's replica count; a manifest without one keeps the cluster's. Undefined if the workload is suspended, paused from the
 * start, or finished. A DaemonSet counts as 1.
 */
function declaredReplicas(workload: SnapshotWorkload, own: readonly SchedulingPod[]): number | undefined {
  const { object, installed } = workload;
  // A Deployment that is paused from the start gets no ReplicaSet.
  const isPausedAtStart = isPaused(object) && installed === undefined && own.length === 0;
  if (isSuspended(object) || isPausedAtStart || hasFinished(workload)) return undefined;
  const isDeclared =
    installed === undefined || specOf(object).has('replicas') || !specOf(installed).has('replicas');
  return unlessMalformed(() => replicasOf(isDeclared ? object : installed)) ?? 1;
}

function scaledReplicas({ autoscaler }: SnapshotWorkload, declared: number | undefined): number {
  if (declared === undefined || autoscaler === undefined) return declared ?? 0;
  return declared === 0 && !autoscaler.raisesZero ? 0 : Math.max(declared, autoscaler.minReplicas);
}

/** Without the installed workload to compare with, only a change of requests or priority can be detected, from its pods. */
function templateState(workload: SnapshotWorkload, own: readonly SchedulingPod[]): TemplateState {
  if (workload.installed !== undefined)
    return isChanged(workload) || resumesRollout(workload) ? 'changed' : 'same';
  const { containers, priorityClassName } = workload.template;
  const isAlike = (pod: SchedulingPod): boolean =>
    (priorityClassName ?? pod.priorityClassName) === pod.priorityClassName &&
    containers.every((declared) => pod.containers.some((one) => hasRequestsOf(one, declared)));
  return own.length === 0 || own.some(isAlike) ? 'unknown' : 'changed';
}

/** Compares only the requests that the template declares, since admission may have added others. */
function hasRequestsOf({ name, requests }: Container, declared: Container): boolean {
  return (
    name === declared.name &&
    [...declared.requests].every(
      ([key, amount]) => compareQuantities(amount, requests.get(key) ?? ZERO) === 0,
    )
  );
}

function rolloutOf(object: ManifestObject, created: number, replaced: number): Rollout {
  const { kind } = object;
  const read = (): Rollout => {
    const strategy = specOf(object).map(kind === 'Deployment' ? 'strategy' : 'updateStrategy');
    const isNone = (key: string): boolean | undefined => isZero(strategy.map('rollingUpdate').plain(key));
    const isSingle = created === 1 && replaced === 1;
    if (strategy.text('type') === 'OnDelete') return 'none';
    if (strategy.text('type') === 'Recreate') return 'old-first';
    if (kind === 'DaemonSet') return isNone('maxSurge') === false ? 'new-first' : 'old-first';
    if (kind === 'StatefulSet') return isSingle ? 'old-first' : 'in-turn';
    // maxUnavailable as a percentage of one replica rounds down to 0, but counts as 1 if maxSurge is 0 too.
    const unavailable = strategy.map('rollingUpdate').plain('maxUnavailable') ?? '25%';
    const keepsOld =
      isZero(unavailable) === true || (typeof unavailable === 'string' && unavailable !== '100%');
    return isSingle && keepsOld && isNone('maxSurge') !== true ? 'new-first' : 'gradual';
  };
  return ['Deployment', 'StatefulSet', 'DaemonSet'].includes(kind)
    ? (unlessMalformed(read) ?? 'gradual')
    : 'none';
}

/** The indexes of the new pods. A StatefulSet fills the gaps among its ordinals. */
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
    // Assume that a running pod's claims exist, even if the snapshot lacks them.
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
