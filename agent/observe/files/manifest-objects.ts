import type { ConfigProblem, Diagnostic } from '#config/diagnostic.ts';
import type { KeyPath, StructuredDocument } from '#config/text/document.ts';
import { asRecord, asString, type PlainValue, valueAt } from '#config/text/plain-value.ts';
import { InvalidFieldError, ObjectFields } from './fields.ts';

/** One Kubernetes object of a file: its kind, and where it is. */
export interface ManifestObject {
  readonly kind: string;
  /** The object's own apiVersion, or the one that it inherits from a typed list. */
  readonly apiVersion?: string;
  readonly value: PlainValue;
  /** The object's path in its document: empty if it is the document itself, or for example `['items', 3]` in a list. */
  readonly path: KeyPath;
}

/**
 * Yields the objects of one document: the document itself, or the items of a list, which may be nested. Items of a typed list such as
 * a DeploymentList need no kind. `hint` describes the expected input in error messages, and `streamed` supplies the items of a list
 * that is read item by item. Throws InvalidFieldError during iteration for a value that is not a Kubernetes object.
 */
export function objectsOf(
  document: PlainValue,
  hint: string,
  streamed?: Iterable<PlainValue>,
): Iterable<ManifestObject> {
  function* walk(
    value: PlainValue,
    path: KeyPath,
    implied: Partial<ManifestObject>,
  ): Generator<ManifestObject> {
    const fields = new ObjectFields(value, path);
    const kind = fields.text('kind') ?? implied.kind;
    if (kind === undefined) throw new InvalidFieldError([...path, 'kind'], `the object has no kind; ${hint}`);
    const declaredVersion = fields.text('apiVersion');
    const list = listType(value);
    if (list === undefined) {
      yield {
        kind,
        apiVersion: declaredVersion ?? (kind === implied.kind ? implied.apiVersion : undefined),
        value,
        path,
      };
      return;
    }
    let at = 0;
    for (const item of (path.length === 0 ? streamed : undefined) ?? fields.items('items')) {
      yield* walk(item, [...path, 'items', at], { kind: list.itemKind, apiVersion: declaredVersion });
      at += 1;
    }
  }
  return document === null ? [] : walk(document, [], {});
}

/** Undefined unless the value is a list. A custom resource's kind may end in List too, but it has no `items`. */
export function listType(value: PlainValue): { readonly itemKind?: string } | undefined {
  const record = asRecord(value) ?? {};
  const kind = asString(valueAt(record, 'kind')) ?? '';
  if (kind === 'List') return {};
  const isTyped =
    kind.endsWith('List') && (Object.hasOwn(record, 'items') || kind === 'PodList' || kind === 'NodeList');
  return isTyped ? { itemKind: kind.slice(0, -'List'.length) } : undefined;
}

/**
 * Returns undefined instead of throwing InvalidFieldError. It is for fields that only a warning depends on, where a mistake must not
 * end the command.
 */
export function unlessMalformed<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof InvalidFieldError) return undefined;
    throw error;
  }
}

/** Rejects an apiVersion other than v1; an absent one is accepted. */
export function requireV1(object: ObjectFields, kind: string): void {
  const apiVersion = object.text('apiVersion');
  if (apiVersion !== undefined && apiVersion !== 'v1') {
    throw new InvalidFieldError(
      [...object.path, 'apiVersion'],
      `${kind} is read in version v1, not ${apiVersion}`,
    );
  }
}

/** The problem as a diagnostic, positioned at the field or its nearest existing ancestor. */
export function diagnosticOf(
  file: string,
  document: StructuredDocument,
  problem: Pick<ConfigProblem, 'path' | 'message'>,
): Diagnostic {
  const place = nearestPlace(document, problem.path);
  return { file, ...place, path: keyPathText(problem.path), message: problem.message };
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

/** The name of an object; `kind` is for the message. Throws InvalidFieldError where it has none. */
export function requiredName(object: ObjectFields, kind: string): string {
  const metadata = object.map('metadata');
  const name = metadata.text('name');
  if (name === undefined) throw new InvalidFieldError([...metadata.path, 'name'], `a ${kind} needs a name`);
  return name;
}

/** Namespace and name of an object that lives in a namespace; without one it is in `default`, as for kubectl. */
export function namespacedName(
  object: ObjectFields,
  kind: string,
): { readonly namespace: string; readonly name: string } {
  return {
    namespace: object.map('metadata').text('namespace') ?? 'default',
    name: requiredName(object, kind),
  };
}
