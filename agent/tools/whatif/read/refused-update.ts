// Checks whether the API server would refuse to update a cluster's object to the version in a file, and suggests what to do
// instead.

import { listed } from '#agent/text/sentences.ts';
import { compareQuantities, parseQuantity } from '#config/numbers/quantity.ts';
import { parseJson } from '#config/text/document.ts';
import { asList, asRecord, asString, isRecord, type PlainValue, valueAt } from '#config/text/plain-value.ts';
import {
  IMMUTABLE_FIELDS,
  type ImmutableField,
  scalarText,
  type Versions,
  valueAtPath,
} from './immutable-fields.ts';
import { asStored, withEmptyValuesDefaulted } from './template-defaults.ts';

const RECREATE_GROUP = 'give the group a new name, or delete it and its pods first';
const NEW_CLAIM = 'keep the present value, or create a claim with a new name';

const REMEDIES: ReadonlyMap<string, string> = new Map([
  ['PriorityClass', 'create a PriorityClass with a new name, and use that name in priorityClassName'],
  ['PodGroup', RECREATE_GROUP],
  ['CompositePodGroup', RECREATE_GROUP],
  [
    'StatefulSet',
    'keep the present value, or first delete the StatefulSet with --cascade=orphan, which keeps its pods',
  ],
  // Never advise deleting a claim or a volume, since that can destroy data.
  ['PersistentVolumeClaim', NEW_CLAIM],
  ['PersistentVolume', 'keep the present value, or create a volume with a new name'],
]);

/** Why applying the object fails; undefined if it does not. `label` is its kind and name. */
export function whyUpdateIsRefused(
  kind: string,
  label: string,
  { applied, installed }: Versions,
): string | undefined {
  if (isRecreated(applied)) return undefined;
  const versions = {
    applied: withEmptyValuesDefaulted(applied),
    installed: withEmptyValuesDefaulted(installed),
  };
  const changes = (IMMUTABLE_FIELDS.get(kind) ?? [])
    .filter((field) => isChanged(field, versions))
    .map((field) => changeText(field, versions));
  if (changes.length === 0) return undefined;
  const remedy = REMEDIES.get(kind) ?? `give the ${kind} a new name, or delete the existing one first`;
  return `applying ${label} fails, because ${listed([...new Set(changes)])} cannot be changed; ${remedy}`;
}

function annotationOf(object: PlainValue, key: string): string | undefined {
  return asString(valueAt(asRecord(valueAtPath(object, 'metadata.annotations')), key));
}

/** Helm and Argo CD delete a hook before they create it again. Argo CD and Flux can be told to do the same for any object. */
export function isRecreated(applied: PlainValue): boolean {
  return (
    annotationOf(applied, 'helm.sh/hook') !== undefined ||
    annotationOf(applied, 'argocd.argoproj.io/hook') !== undefined ||
    /Force=true/.test(annotationOf(applied, 'argocd.argoproj.io/sync-options') ?? '') ||
    /^enabled$/i.test(annotationOf(applied, 'kustomize.toolkit.fluxcd.io/force') ?? '')
  );
}

function fixedValue(
  { path, valueIfOmitted, fixedPart }: ImmutableField,
  object: PlainValue | undefined,
): PlainValue | undefined {
  const value = valueAtPath(object, path) ?? valueIfOmitted;
  return value === undefined || fixedPart === undefined ? value : fixedPart(value);
}

function isChanged(field: ImmutableField, versions: Versions): boolean {
  if (field.mayChange?.(versions) === true) return false;
  const [wanted, present] = [fixedValue(field, versions.applied), fixedValue(field, versions.installed)];
  if (wanted !== undefined && !isPartOf(wanted, present)) return true;
  return field.valueIfOmitted === undefined
    ? removesPart(field, versions)
    : !isPartOf(present ?? null, wanted);
}

/**
 * Whether applying removes a part of the field. `kubectl apply` removes the parts that its last run declared and the file no longer
 * does, unless a default puts them back.
 */
function removesPart(field: ImmutableField, { applied, installed }: Versions): boolean {
  const lastApplied = annotationOf(installed, 'kubectl.kubernetes.io/last-applied-configuration');
  const earlier = fixedValue(field, lastApplied === undefined ? undefined : parseJson(lastApplied));
  return (
    earlier !== undefined &&
    isPartOf(earlier, fixedValue(field, installed)) &&
    !isPartOf(earlier, fixedValue(field, applied)) &&
    !isPartOf(earlier, fixedValue(field, asStored(applied)))
  );
}

/** Zero values, which the API server does not store. */
const EMPTY_VALUES: ReadonlySet<string> = new Set(['', 'false', '0']);

const QUANTITY_MAPS: ReadonlySet<string> = new Set(['limits', 'overhead', 'requests']);
const QUANTITY_FIELDS: ReadonlySet<string> = new Set(['divisor', 'sizeLimit']);

/**
 * Whether `whole` has everything that `part` declares. It may have more fields, and more items in a list of objects, since defaults
 * and admission add those. `name` is the key under which both values are stored.
 */
function isPartOf(part: PlainValue, whole: PlainValue | undefined, name = ''): boolean {
  if (isRecord(part))
    return Object.entries(part).every(([key, value]) => {
      const other = valueAt(asRecord(whole), key);
      const isQuantity = QUANTITY_MAPS.has(name) || QUANTITY_FIELDS.has(key);
      return (isQuantity && isSameQuantity(value, other)) || isPartOf(value, other, key);
    });
  const [items, others] = [asList(part), asList(whole) ?? []];
  if (items === undefined) {
    if ((whole ?? null) === null) return EMPTY_VALUES.has(scalarText(part));
    return part === null || (typeof whole !== 'object' && scalarText(part) === scalarText(whole));
  }
  return items.every(isRecord)
    ? items.every((item) => others.some((other) => isPartOf(item, other, name)))
    : items.length === others.length && items.every((item, at) => isPartOf(item, others[at], name));
}

function isSameQuantity(one: PlainValue, other: PlainValue | undefined): boolean {
  const [first, second] = [parseQuantity(scalarText(one)), parseQuantity(scalarText(other))];
  return first.ok && second.ok && compareQuantities(first.value, second.value) === 0;
}

function changeText(field: ImmutableField, { applied, installed }: Versions): string {
  const present = fixedValue(field, installed) ?? 'none';
  const wanted = fixedValue(field, applied) ?? 'none';
  return typeof present === 'object' || typeof wanted === 'object'
    ? `${field.path}${firstDifference(wanted, present)}`
    : `${field.path} (${scalarText(present) || 'none'} in the cluster, ${scalarText(wanted) || 'none'} in the file)`;
}

/** The path from a field to the first part of it that differs, such as `.containers[app].image`. Empty if a part is only removed. */
function firstDifference(wanted: PlainValue, present: PlainValue | undefined, name = ''): string {
  if (isRecord(wanted)) {
    const entry = Object.entries(wanted).find(([key, value]) => !isPartOf({ [key]: value }, present, name));
    return entry === undefined
      ? ''
      : `.${entry[0]}${firstDifference(entry[1], valueAt(asRecord(present), entry[0]), entry[0])}`;
  }
  const item = asList(wanted)?.find((one) => !isPartOf([one], present, name));
  const itemName = asString(valueAtPath(item, 'name'));
  if (item === undefined || itemName === undefined) return '';
  const other = asList(present)?.find((one) => valueAtPath(one, 'name') === itemName);
  return `[${itemName}]${other === undefined ? '' : firstDifference(item, other, name)}`;
}
