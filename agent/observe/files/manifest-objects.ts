import type { Fault, Finding } from '#config/finding.ts';
import type { KeyPath, StructuredDocument } from '#config/text/document.ts';
import type { PlainValue } from '#config/text/plain-value.ts';
import { FieldFault, Fields } from './fields.ts';

/** One Kubernetes object of a file: its kind, and where it is. */
export interface ManifestObject {
  readonly kind: string;
  readonly value: PlainValue;
  /** Below the document: empty for a document that is the object, `items`, 3 for one in a list. */
  readonly path: KeyPath;
}

/** What one document of a file holds. */
export interface DocumentObjects {
  readonly objects: Iterable<ManifestObject>;
  /** Whether the document is an empty list, which validly means no pods. */
  readonly isEmptyList: boolean;
}

/** What a pod file should contain, and how to get one: the hint in every error here. */
export const POD_FILE_HINT =
  'expected a Pod, a PodList or a List with pods, as printed by: kubectl get pods --all-namespaces -o yaml';

/**
 * The objects of one document: itself, or the items of a List or PodList (which need no kind in a PodList). An empty
 * document holds none. `streamed` are the items of a List that is read item by item. Throws FieldFault, also during
 * iteration, where something is not a Kubernetes object.
 */
export function objectsOf(document: StructuredDocument, streamed?: Iterable<PlainValue>): DocumentObjects {
  if (document.value === null) {
    return { objects: [], isEmptyList: false };
  }
  const root = new Fields(document.value);
  const kind = kindOf(root);
  if (kind !== 'List' && kind !== 'PodList') {
    return { objects: [{ kind, value: document.value, path: [] }], isEmptyList: false };
  }
  requireV1(root, kind);
  const items = root.items('items');
  return {
    objects: itemObjects(streamed ?? items, kind),
    isEmptyList: streamed === undefined && items.length === 0,
  };
}

function* itemObjects(items: Iterable<PlainValue>, listKind: string): Generator<ManifestObject> {
  let at = 0;
  for (const value of items) {
    const path = ['items', at];
    const item = new Fields(value, path);
    yield { kind: listKind === 'PodList' && !item.has('kind') ? 'Pod' : kindOf(item), value, path };
    at += 1;
  }
}

/** Rejects an apiVersion other than v1; an absent one is accepted. */
export function requireV1(object: Fields, kind: string): void {
  const apiVersion = object.text('apiVersion');
  if (apiVersion !== undefined && apiVersion !== 'v1') {
    throw new FieldFault([...object.path, 'apiVersion'], `${kind} is read in version v1, not ${apiVersion}`);
  }
}

/** The fault as a finding, positioned at the field or its nearest existing ancestor. */
export function findingOf(
  file: string,
  document: StructuredDocument,
  fault: Pick<Fault, 'path' | 'message'>,
): Finding {
  const place = nearestPlace(document, fault.path);
  return { file, ...place, path: keyPathText(fault.path), message: fault.message };
}

/** A path as people write it: `items[3].metadata.annotations["kubernetes.io/config.hash"]`. */
function keyPathText(path: KeyPath): string {
  return path.map(keyText).join('').replace(/^\./, '');
}

function keyText(key: string | number): string {
  if (typeof key === 'number') {
    return `[${key}]`;
  }
  return /^[A-Za-z0-9_-]+$/.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`;
}

function nearestPlace(
  document: StructuredDocument,
  path: KeyPath,
): { line: number; column: number } | undefined {
  const place = document.positionOf(path);
  return place !== undefined || path.length === 0 ? place : nearestPlace(document, path.slice(0, -1));
}

function kindOf(object: Fields): string {
  const kind = object.text('kind');
  if (kind === undefined) {
    throw new FieldFault([...object.path, 'kind'], `the object has no kind; ${POD_FILE_HINT}`);
  }
  return kind;
}

/** The name of an object; `kind` is for the message. Throws FieldFault where it has none. */
export function requiredName(object: Fields, kind: string): string {
  const metadata = object.map('metadata');
  const name = metadata.text('name');
  if (name === undefined) throw new FieldFault([...metadata.path, 'name'], `a ${kind} needs a name`);
  return name;
}

/** Namespace and name of an object that lives in a namespace; without one it is in `default`, as for kubectl. */
export function namespacedName(
  object: Fields,
  kind: string,
): { readonly namespace: string; readonly name: string } {
  return {
    namespace: object.map('metadata').text('namespace') ?? 'default',
    name: requiredName(object, kind),
  };
}
