import { isReplicaOf } from '#agent/decide/pods/pod.ts';
import type { Pod } from '#agent/model/pod.ts';
import { asRecord } from '#config/text/plain-value.ts';
import { Fields } from '../files/fields.ts';
import { type ManifestObject, namespacedName } from '../files/manifest-objects.ts';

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

/**
 * Whether counting a workload's template would count its pods twice, as in the output of `kubectl get all`: `pods` are
 * from the same cluster or have its labels, or its owner is among the `workloads`.
 */
export function isRepresented(
  workload: Workload,
  pods: readonly Pod[],
  workloads: readonly Workload[],
): boolean {
  const { namespace } = workload.template;
  const metadata = new Fields(workload.object.value).map('metadata');
  if (metadata.has('uid') && pods.some(({ uid }) => uid !== undefined)) return true;
  const isOwner = ({ object, template }: Workload): boolean =>
    template.namespace === namespace && workload.owners.includes(`${object.kind}/${template.name}`);
  return pods.some((pod) => isReplicaOf(pod, workload.template)) || workloads.some(isOwner);
}

/** A workload of an input, with the pod that its template makes. */
export interface Workload {
  readonly object: ManifestObject;
  readonly template: Pod;
  /** Each as `Kind/name`. */
  readonly owners: readonly string[];
}

/** Throws FieldFault. */
export function workloadOf(object: ManifestObject, template: Pod): Workload {
  const references = new Fields(object.value, object.path).map('metadata').maps('ownerReferences');
  const owners = references.map((owner) => `${owner.text('kind') ?? ''}/${owner.text('name') ?? ''}`);
  return { object, template, owners };
}
