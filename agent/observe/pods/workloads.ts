// Derives the objects that a controller creates for a workload: its pods, their volume claims and their group. All readers of
// manifests use it.

import { podName } from '#agent/decide/pods/pod.ts';
import { REVISION_LABELS } from '#agent/decide/pods/templates.ts';
import type { Pod } from '#agent/model/pod.ts';
import { defined } from '#config/text/defined.ts';
import {
  asRecord,
  isList,
  isRecord,
  type PlainRecord,
  type PlainValue,
  valueAt,
} from '#config/text/plain-value.ts';
import { ObjectFields } from '../files/fields.ts';
import { type ManifestObject, namespacedName, unlessMalformed } from '../files/manifest-objects.ts';

/** Where each kind of workload keeps its pod template. */
const TEMPLATE_PATHS: ReadonlyMap<string, readonly string[]> = new Map<string, readonly string[]>([
  ...['Deployment', 'ReplicaSet', 'ReplicationController', 'StatefulSet', 'DaemonSet', 'Job'].map(
    (kind) => [kind, ['spec', 'template']] as const,
  ),
  ['CronJob', ['spec', 'jobTemplate', 'spec', 'template']],
]);

/** Identifies one pod of a workload. */
export interface Replica {
  /** Defaults to the workload's name. */
  readonly name?: string;
  /** Counted from 0. */
  readonly index?: number;
  /** The value of its label in REVISION_LABELS. By default one that no existing pod has. */
  readonly revision?: string;
}

/** Cannot collide with a real revision hash, which has no vowels. */
const NEW_REVISION = 'unapplied';

/**
 * A Pod that a workload's controller would create, positioned at its template. Undefined for any other object. Throws
 * InvalidFieldError.
 */
export function templatePod(object: ManifestObject, replica: Replica = {}): ManifestObject | undefined {
  const { kind } = object;
  const template = templateOf(object);
  const declared = template?.plain('spec');
  if (template === undefined || declared === undefined) return undefined;
  const { namespace, name } = namespacedName(new ObjectFields(object.value, object.path), kind);
  const labels = template.map('metadata').plain('labels') ?? {};
  const metadata = {
    ...asRecord(template.plain('metadata')),
    namespace,
    name: replica.name ?? name,
    labels: extended(labels, (own) => ({ ...controllerLabels(object, name, replica), ...own })),
    ownerReferences: [{ kind, name, controller: true }],
  };
  const spec = extended(declared, (own) => ({
    ...own,
    ...withClaimVolumes(object, template, replicaName(object, replica.index ?? 0)),
    ...(podGroupOf(object) && { schedulingGroup: { podGroupName: name } }),
  }));
  return { kind: 'Pod', value: { apiVersion: 'v1', kind: 'Pod', metadata, spec }, path: template.path };
}

/** The pod template as it is written. Throws InvalidFieldError. */
function templateOf({ kind, value, path }: ManifestObject): ObjectFields | undefined {
  return TEMPLATE_PATHS.get(kind)?.reduce((fields, key) => fields.map(key), new ObjectFields(value, path));
}

/** Extends a map. Any other value is returned unchanged, so that its reader rejects it. */
function extended(value: PlainValue, extend: (record: PlainRecord) => PlainRecord): PlainValue {
  const record = asRecord(value);
  return record === undefined ? value : extend(record);
}

/** The spec that holds the template: for a CronJob, that of its Jobs. */
function controllerSpec({ kind, value, path }: ManifestObject): ObjectFields {
  const spec = new ObjectFields(value, path).map('spec');
  return kind === 'CronJob' ? spec.map('jobTemplate').map('spec') : spec;
}

/** A StatefulSet's pod has exactly this name. Other controllers append a random suffix. Throws InvalidFieldError. */
export function replicaName(object: ManifestObject, index: number): string {
  return `${namespacedName(new ObjectFields(object.value, object.path), object.kind).name}-${ordinalOf(object, index)}`;
}

function ordinalOf(object: ManifestObject, index: number): number {
  return Number(controllerSpec(object).map('ordinals').integer('start', 32) ?? 0n) + index;
}

function controllerLabels(
  object: ManifestObject,
  name: string,
  { index = 0, revision = NEW_REVISION }: Replica,
): PlainRecord {
  const { kind } = object;
  const key = REVISION_LABELS.get(kind);
  if (key === undefined) return {};
  if (kind === 'StatefulSet')
    return {
      [key]: revision,
      'statefulset.kubernetes.io/pod-name': replicaName(object, index),
      'apps.kubernetes.io/pod-index': String(ordinalOf(object, index)),
    };
  if (kind !== 'Job' && kind !== 'CronJob') return { [key]: revision };
  const spec = controllerSpec(object);
  const job = kind === 'Job' ? name : `${name}-${NEW_REVISION}`;
  return {
    ...(spec.plain('manualSelector') !== true && {
      [key]: revision,
      'controller-uid': revision,
      'batch.kubernetes.io/job-name': job,
      'job-name': job,
    }),
    ...(spec.plain('completionMode') === 'Indexed' && {
      'batch.kubernetes.io/job-completion-index': String(index),
    }),
  };
}

/** Each of a StatefulSet's volumeClaimTemplates becomes a volume, in place of the template's own of that name. */
function withClaimVolumes(object: ManifestObject, template: ObjectFields, pod: string): PlainRecord {
  const names = claimTemplatesOf(object).map(({ name }) => name);
  if (names.length === 0) return {};
  const own = template.map('spec').items('volumes');
  return {
    volumes: [
      ...own.filter((volume) => !names.some((name) => name === asRecord(volume)?.['name'])),
      ...names.map((name) => ({ name, persistentVolumeClaim: { claimName: `${name}-${pod}` } })),
    ],
  };
}

function claimTemplatesOf(object: ManifestObject): readonly { name: string; template: ObjectFields }[] {
  const templates = object.kind === 'StatefulSet' ? controllerSpec(object).maps('volumeClaimTemplates') : [];
  return templates.map((template) => ({ name: template.map('metadata').text('name') ?? '', template }));
}

/**
 * The PersistentVolumeClaims that are created with a pod: those of its ephemeral volumes, and of a StatefulSet's
 * volumeClaimTemplates. Throws InvalidFieldError.
 */
export function createdClaims(
  pod: ManifestObject,
  owner?: ManifestObject,
  index = 0,
): readonly ManifestObject[] {
  const fields = new ObjectFields(pod.value, pod.path);
  const { namespace, name: ofPod } = namespacedName(fields, 'Pod');
  const claim = (name: string, template: ObjectFields): ManifestObject => ({
    kind: 'PersistentVolumeClaim',
    value: {
      metadata: { ...asRecord(template.plain('metadata')), namespace, name },
      spec: template.plain('spec') ?? {},
    },
    path: template.path,
  });
  const ephemeral = fields
    .map('spec')
    .maps('volumes')
    .filter((volume) => volume.has('ephemeral'))
    .map((volume) =>
      claim(`${ofPod}-${volume.text('name') ?? ''}`, volume.map('ephemeral').map('volumeClaimTemplate')),
    );
  if (owner === undefined) return ephemeral;
  const replica = replicaName(owner, index);
  return [
    ...ephemeral,
    ...claimTemplatesOf(owner).map(({ name, template }) => claim(`${name}-${replica}`, template)),
  ];
}

/**
 * The PodGroup that the Job controller of 1.37 creates for `spec.scheduling`, here named after the Job. It creates none for
 * a Job that another controller owns, such as a CronJob. A gang's minimum is by default the parallelism, even if there are fewer
 * completions. Throws InvalidFieldError.
 */
export function podGroupOf(object: ManifestObject): ManifestObject | undefined {
  if (object.kind !== 'Job' || hasController(object)) return undefined;
  const scheduling = controllerSpec(object).map('scheduling');
  const pod = templateOf(object)?.map('spec');
  if (scheduling.keys().length === 0 || pod === undefined || pod.has('schedulingGroup')) return undefined;
  const policy = scheduling.map('schedulingPolicy');
  const minCount = policy.map('gang').plain('minCount') ?? controllerSpec(object).plain('parallelism') ?? 1;
  const schedulingPolicy: PlainRecord = policy.has('gang') ? { gang: { minCount } } : { basic: {} };
  const spec = defined({
    schedulingPolicy,
    schedulingConstraints: scheduling.plain('schedulingConstraints'),
    disruptionMode: scheduling.plain('disruptionMode'),
    priorityClassName: pod.plain('priorityClassName'),
    priority: pod.plain('priority'),
  });
  const metadata = namespacedName(new ObjectFields(object.value, object.path), object.kind);
  return { kind: 'PodGroup', value: { metadata, spec }, path: scheduling.path };
}

/** Whether another object controls this one. Throws InvalidFieldError. */
function hasController({ value, path }: ManifestObject): boolean {
  const owners = new ObjectFields(value, path).map('metadata').maps('ownerReferences');
  return owners.some((owner) => owner.flag('controller') === true);
}

/** How many pods a workload runs at once; undefined for a DaemonSet, which has one on each node. Throws InvalidFieldError. */
export function replicasOf(object: ManifestObject): number | undefined {
  if (object.kind === 'DaemonSet') return undefined;
  return object.kind === 'Job' || object.kind === 'CronJob'
    ? parallelismOf(object)
    : Number(controllerSpec(object).integer('replicas', 32) ?? 1n);
}

function parallelismOf(job: ManifestObject): number {
  const count = (key: string, fallback: number): number =>
    Number(controllerSpec(job).integer(key, 32) ?? fallback);
  return Math.min(count('parallelism', 1), count('completions', Infinity));
}

/** Whether a rollout's maxSurge or maxUnavailable, a number or a percentage, is zero; undefined if it is not declared. */
export function isZero(value: PlainValue | undefined): boolean | undefined {
  return value === undefined || typeof value === 'object' ? undefined : /^0%?$/.test(String(value));
}

/** The label of a skipped object in a warning: its kind, and also its name if it looks like a workload. */
export function leftOutLabel(object: ManifestObject): string {
  const { kind, value } = object;
  const read = (): string => `${kind} ${podName(namespacedName(new ObjectFields(value), kind))}`;
  return (TEMPLATE_PATHS.has(kind) || hasPodTemplate(object) ? unlessMalformed(read) : undefined) ?? kind;
}

/** Whether an object of any kind has a pod template anywhere in its spec, as a Rollout, a JobSet or a LeaderWorkerSet does. */
export function hasPodTemplate({ value }: ManifestObject): boolean {
  return holdsPodTemplate(valueAt(asRecord(value), 'spec'), 'spec');
}

function holdsPodTemplate(value: PlainValue | undefined, key: string): boolean {
  // The rules of an admission policy describe the templates of other objects.
  if (key === 'rules') return false;
  if (isList(value)) return value.some((item) => holdsPodTemplate(item, key));
  if (!isRecord(value)) return false;
  const containers = valueAt(asRecord(valueAt(value, 'spec')), 'containers');
  return (
    (/template$/i.test(key) && containers !== undefined) ||
    Object.entries(value).some(([name, field]) => holdsPodTemplate(field, name))
  );
}

/** Whether objects of this kind are pods or create them. */
export function isPodOrWorkload(kind: string): boolean {
  return kind === 'Pod' || TEMPLATE_PATHS.has(kind);
}

/** A workload of an input, with the pod that its template makes. */
export interface Workload {
  readonly template: Pod;
  /** Each as `Kind namespace/name`. */
  readonly owners: readonly string[];
  readonly hasUid: boolean;
  readonly replicas: number | undefined;
}

/** Builds the Workload for an object and its template pod. Throws InvalidFieldError. */
export function workloadOf(object: ManifestObject, template: Pod): Workload {
  const fields = new ObjectFields(object.value, object.path);
  return {
    template,
    owners: ownersOf(fields, template.namespace),
    hasUid: fields.map('metadata').has('uid'),
    replicas: unlessMalformed(() => replicasOf(object)),
  };
}

/** The object's owners, each as `Kind namespace/name`. Throws InvalidFieldError. */
export function ownersOf(object: ObjectFields, namespace: string): readonly string[] {
  const owners = object.map('metadata').maps('ownerReferences');
  return owners.map((owner) => `${owner.text('kind') ?? ''} ${namespace}/${owner.text('name') ?? ''}`);
}
