// Pairs each object that is about to be applied with the cluster's object of the same name.

import { podName } from '#agent/decide/pods/pod.ts';
import { ObjectFields } from '#agent/observe/files/fields.ts';
import { type ManifestObject, namespacedName } from '#agent/observe/files/manifest-objects.ts';
import { asRecord, type PlainValue, valueAt } from '#config/text/plain-value.ts';
import { type Blocker, blocker } from '../rules/notice.ts';
import { IMMUTABLE_FIELDS, type Versions } from './immutable-fields.ts';
import { isClusterScoped, type Origin, rankOf } from './precedence.ts';
import { isRecreated, whyUpdateIsRefused } from './refused-update.ts';

/** For these kinds, the file's version is merged into the cluster's, since only the cluster's has a status and server-added fields. */
const MERGED_KINDS: ReadonlySet<string> = new Set([
  'PriorityClass',
  'PodGroup',
  'CompositePodGroup',
  'Namespace',
  'PersistentVolumeClaim',
  'PersistentVolume',
  'StorageClass',
  'CSIDriver',
  'DeviceClass',
]);

interface Version {
  readonly rank: number;
  readonly value: PlainValue;
}

/** Finds the objects that an input has both as a manifest and from the cluster. */
export class Updates {
  /** The kinds of the manifests' objects. */
  readonly appliedKinds = new Set<string>();
  /** The manifests' pods that the cluster has too, and that are not recreated, by namespace and name. */
  readonly existingPods = new Set<string>();
  /** Both maps are keyed by kind and name. */
  readonly #first = new Map<string, Version>();
  readonly #refusals = new Map<string, string>();

  get blockers(): readonly Blocker[] {
    return [...this.#refusals.values()].map((why) => blocker('immutable-field', 'not-eligible', why));
  }

  /**
   * Records an object. Once both versions of an object in MERGED_KINDS are known, returns the updated object. Throws
   * InvalidFieldError.
   */
  add(object: ManifestObject, origin: Origin): PlainValue | undefined {
    const { kind, value, path } = object;
    if (origin.isManifest === true) this.appliedKinds.add(kind);
    // A cluster has too many pods to keep them as documents. A manifest's pods are read before the cluster's.
    const isClustersPod = kind === 'Pod' && origin.isManifest !== true;
    if (isClustersPod && !this.appliedKinds.has(kind)) return undefined;
    if (!IMMUTABLE_FIELDS.has(kind) && !MERGED_KINDS.has(kind)) return undefined;
    const id = namespacedName(new ObjectFields(value, path), kind);
    const label = `${kind} ${isClusterScoped(kind) ? id.name : podName(id)}`;
    const version = { rank: rankOf(object, origin), value };
    const first = this.#first.get(label);
    if (first === undefined && !isClustersPod) this.#first.set(label, version);
    if (first === undefined || first.rank === version.rank) return undefined;
    const versions =
      first.rank > version.rank
        ? { applied: first.value, installed: value }
        : { applied: value, installed: first.value };
    if (kind === 'Pod' && !isRecreated(versions.applied)) this.existingPods.add(podName(id));
    return this.#update(kind, label, versions);
  }

  #update(kind: string, label: string, versions: Versions): PlainValue | undefined {
    const refusal = whyUpdateIsRefused(kind, label, versions);
    if (refusal !== undefined) this.#refusals.set(label, refusal);
    if (!MERGED_KINDS.has(kind)) return undefined;
    // Use the file's version even if the update is refused, since the other objects of the file may rely on its values.
    if (refusal !== undefined || isRecreated(versions.applied)) return versions.applied;
    const { status: _, ...declared } = asRecord(versions.applied) ?? {};
    return merged(declared, versions.installed);
  }
}

/** Adds to `declared` the fields that only `stored` has. A list is replaced as a whole. */
function merged(declared: PlainValue, stored: PlainValue | undefined): PlainValue {
  const [own, other] = [asRecord(declared), asRecord(stored)];
  if (own === undefined || other === undefined) return declared ?? stored ?? null;
  const fields = Object.entries(own).map(
    ([key, value]) => [key, merged(value, valueAt(other, key))] as const,
  );
  return { ...other, ...Object.fromEntries(fields) };
}
