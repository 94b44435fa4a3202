import { InvalidFieldError, ObjectFields } from '#agent/observe/files/fields.ts';
import { type ManifestObject, namespacedName } from '#agent/observe/files/manifest-objects.ts';
import { isFromCluster } from '#agent/observe/manifests/manifest-check.ts';
import { isPodOrWorkload } from '#agent/observe/pods/workloads.ts';
import { asRecord, valueAt } from '#config/text/plain-value.ts';

/** The file that an object is read from. */
export interface Origin {
  readonly file: string;
  /** The file is about to be applied, wherever its objects were copied from. */
  readonly isManifest?: boolean;
  /** The default namespace for the file's objects. */
  readonly namespace?: string;
  /** The minor release of Kubernetes that the file is for, unless a node has a later one. */
  readonly minor?: number;
}

/** Whether an object is about to be applied, as opposed to already stored in a cluster. */
export function isToApply(object: ManifestObject, { isManifest }: Origin): boolean {
  return isManifest === true || !isFromCluster(object);
}

/** 2 for an object of a manifest, 1 for a hand-written object of a snapshot, and 0 for one that a cluster has stored. */
export function rankOf(object: ManifestObject, origin: Origin): number {
  return Number(origin.isManifest === true) + Number(isToApply(object, origin));
}

export function isClusterScoped(kind: string): boolean {
  return CLUSTER_SCOPED.has(kind);
}

/** Gives the object its file's default namespace, unless it declares one or is cluster-scoped. */
export function inNamespace(object: ManifestObject, { namespace }: Origin): ManifestObject {
  if (namespace === undefined || CLUSTER_SCOPED.has(object.kind)) return object;
  const record = asRecord(object.value);
  const metadata = asRecord(valueAt(record, 'metadata'));
  if (metadata === undefined || (valueAt(metadata, 'namespace') ?? '') !== '') return object;
  return { ...object, value: { ...record, metadata: { ...metadata, namespace } } };
}

/** Whether one file may contain the same object of this kind twice. */
function isRepeatable(kind: string): boolean {
  return kind === 'Service' || (kind !== 'Pod' && isPodOrWorkload(kind));
}

function isReplacedByManifest(kind: string): boolean {
  return isPodOrWorkload(kind) || ['HorizontalPodAutoscaler', 'ScaledObject', 'RuntimeClass'].includes(kind);
}

/**
 * Decides between objects of the same kind and name. For a pod, workload, autoscaler or RuntimeClass, a manifest wins over the
 * cluster. For other kinds the cluster's object wins, since it has a status; `Updates` then merges the manifest into most of them. On a
 * tie, the first wins.
 */
export class Precedence {
  /** By kind and namespace, then by name. */
  readonly #seen = new Map<string, Map<string, { readonly rank: number; readonly origin: Origin }>>();

  /** Whether the object is used, replacing any earlier one. Throws InvalidFieldError if a snapshot's file has it twice. */
  admits(object: ManifestObject, origin: Origin): boolean {
    const { kind, value, path } = object;
    const { namespace, name } = namespacedName(new ObjectFields(value, path), kind);
    // Ignore the namespace of cluster-scoped objects, since charts often set one.
    const place = CLUSTER_SCOPED.has(kind) ? kind : `${kind} ${namespace}`;
    const names =
      this.#seen.get(place) ?? new Map<string, { readonly rank: number; readonly origin: Origin }>();
    const rank = rankOf(object, origin);
    const earlier = names.get(name);
    if (
      earlier?.origin === origin &&
      earlier.rank === rank &&
      origin.isManifest !== true &&
      !isRepeatable(kind)
    ) {
      throw new InvalidFieldError(
        [...path, 'metadata', 'name'],
        'it is defined twice; each object may appear only once in a snapshot',
      );
    }
    if (earlier !== undefined && (isReplacedByManifest(kind) ? rank <= earlier.rank : rank >= earlier.rank))
      return false;
    this.#seen.set(place, names.set(name, { rank, origin }));
    return true;
  }
}

const CLUSTER_SCOPED: ReadonlySet<string> = new Set([
  'Node',
  'RuntimeClass',
  'CSINode',
  'VolumeAttachment',
  'ResourceSlice',
  'DeviceTaintRule',
  'Namespace',
  'PriorityClass',
  'PersistentVolume',
  'StorageClass',
  'CSIDriver',
  'DeviceClass',
]);
