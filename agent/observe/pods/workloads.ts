import { podName } from '#agent/decide/pods/pod.ts';
import type { Pod } from '#agent/model/pod.ts';
import { asRecord } from '#config/text/plain-value.ts';
import { Fields } from '../files/fields.ts';
import { type ManifestObject, namespacedName, unlessMalformed } from '../files/manifest-objects.ts';

/** Where each kind of workload keeps its pod template. */
const TEMPLATE_PATHS: ReadonlyMap<string, readonly string[]> = new Map<string, readonly string[]>([
  ...['Deployment', 'ReplicaSet', 'ReplicationController', 'StatefulSet', 'DaemonSet', 'Job'].map(
    (kind) => [kind, ['spec', 'template']] as const,
  ),
  ['CronJob', ['spec', 'jobTemplate', 'spec', 'template']],
]);

/**
 * The Pod that a workload's controller would create, named after the workload and positioned at its template. Undefined for
 * any other object. Throws FieldFault.
 */
export function templatePod({ kind, value, path }: ManifestObject): ManifestObject | undefined {
  const workload = new Fields(value, path);
  const template = TEMPLATE_PATHS.get(kind)?.reduce((fields, key) => fields.map(key), workload);
  const spec = template?.plain('spec');
  if (template === undefined || spec === undefined) return undefined;
  const { namespace, name } = namespacedName(workload, kind);
  const metadata = {
    ...asRecord(template.plain('metadata')),
    namespace,
    name,
    ownerReferences: [{ kind, name, controller: true }],
  };
  return { kind: 'Pod', value: { apiVersion: 'v1', kind: 'Pod', metadata, spec }, path: template.path };
}

/** How many pods a workload runs at once; undefined where its manifest does not tell. Throws FieldFault. */
export function replicasOf({ kind, value, path }: ManifestObject): number | undefined {
  if (kind === 'DaemonSet' || kind === 'CronJob') return undefined;
  const spec = new Fields(value, path).map('spec');
  const count = (key: string, unstated: number): number => Number(spec.integer(key, 32) ?? unstated);
  return kind === 'Job'
    ? Math.min(count('parallelism', 1), count('completions', Infinity))
    : count('replicas', 1);
}

/** What a warning calls an object that is left out: its kind, and also its name if it looks like a workload. */
export function leftOutLabel({ kind, value }: ManifestObject): string {
  const label = unlessMalformed(() => {
    const object = new Fields(value);
    const isWorkload =
      TEMPLATE_PATHS.has(kind) || object.map('spec').map('template').map('spec').has('containers');
    return isWorkload ? `${kind} ${podName(namespacedName(object, kind))}` : kind;
  });
  return label ?? kind;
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

/** Throws FieldFault. */
export function workloadOf(object: ManifestObject, template: Pod): Workload {
  const metadata = new Fields(object.value, object.path).map('metadata');
  const owners = metadata
    .maps('ownerReferences')
    .map((owner) => `${owner.text('kind') ?? ''} ${template.namespace}/${owner.text('name') ?? ''}`);
  return {
    template,
    owners,
    hasUid: metadata.has('uid'),
    replicas: unlessMalformed(() => replicasOf(object)),
  };
}
