// Reads the fields that keep a controller from creating or replacing pods: `suspend`, `paused`, `partition`, and a finished Job's
// status.

import { REVISION_LABELS } from '#agent/decide/pods/templates.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { ObjectFields } from '#agent/observe/files/fields.ts';
import { type ManifestObject, unlessMalformed } from '#agent/observe/files/manifest-objects.ts';
import type { SnapshotWorkload } from './collector.ts';
import { helmHookOf } from './helm-hooks.ts';

export function specOf({ value, path }: ManifestObject): ObjectFields {
  return new ObjectFields(value, path).map('spec');
}

export function isSuspended(object: ManifestObject): boolean {
  const spec = specOf(object);
  return [spec, spec.map('jobTemplate').map('spec')].some((one) => one.plain('suspend') === true);
}

/**
 * Whether this Job is complete or failed in the cluster. A Helm hook never counts as finished, since Helm deletes and recreates it.
 */
export function hasFinished({ object, installed }: SnapshotWorkload): boolean {
  if (object.kind !== 'Job' || installed === undefined) return false;
  const isFinal = (condition: ObjectFields): boolean =>
    ['Complete', 'Failed'].includes(condition.text('type') ?? '') && condition.text('status') === 'True';
  const read = (): boolean =>
    helmHookOf(object) === undefined &&
    new ObjectFields(installed.value, installed.path).map('status').maps('conditions').some(isFinal);
  return unlessMalformed(read) ?? false;
}

export function isPaused(object: ManifestObject): boolean {
  return object.kind === 'Deployment' && specOf(object).plain('paused') === true;
}

/** How many of a StatefulSet's first pods keep the old template. */
export function partitionOf(object: ManifestObject): number {
  const read = (): bigint | undefined =>
    specOf(object).map('updateStrategy').map('rollingUpdate').integer('partition', 32);
  return object.kind === 'StatefulSet' ? Number(unlessMalformed(read) ?? 0n) : 0;
}

/** Whether the manifest resumes a rollout that the installed version holds back. */
export function resumesRollout({ object, installed }: SnapshotWorkload): boolean {
  const heldPods = (one: ManifestObject): number =>
    isPaused(one) || specOf(one).map('updateStrategy').plain('type') === 'OnDelete'
      ? Infinity
      : partitionOf(one);
  const read = (): boolean =>
    installed !== undefined && heldPods(object) < heldPods(installed) && !isUpToDate(installed);
  return unlessMalformed(read) ?? false;
}

/** Whether all the workload's pods have the current template; false if it has no status. */
function isUpToDate({ kind, value, path }: ManifestObject): boolean {
  const status = new ObjectFields(value, path).map('status');
  const [all, updated] =
    kind === 'DaemonSet'
      ? ['currentNumberScheduled', 'updatedNumberScheduled']
      : ['replicas', 'updatedReplicas'];
  return status.has(all) && status.integer(all, 32) === (status.integer(updated, 32) ?? 0n);
}

/** Whether a StatefulSet's pod already has the template of the cluster's version. */
export function isUpdated(pod: SchedulingPod, { kind, value, path }: ManifestObject): boolean {
  const revision = unlessMalformed(() => new ObjectFields(value, path).map('status').text('updateRevision'));
  return revision !== undefined && pod.labels.get(REVISION_LABELS.get(kind) ?? '') === revision;
}
