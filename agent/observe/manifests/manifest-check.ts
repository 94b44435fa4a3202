import { INVALID_TOLERATION } from '#agent/decide/taints/toleration-warnings.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { formatDiagnostic } from '#config/diagnostic.ts';
import { DEFAULT_MINOR, NEWEST_MINOR } from '#config/kubelet/version.ts';
import type { StructuredDocument } from '#config/text/document.ts';
import { asRecord, asString, type PlainRecord, valueAt } from '#config/text/plain-value.ts';
import { withoutPositions } from '#config/text/position.ts';
import { ObjectFields } from '../files/fields.ts';
import { diagnosticOf, type ManifestObject } from '../files/manifest-objects.ts';
import { templatePod } from '../pods/workloads.ts';
import { catchingInvalidField, type ManifestProblem, problemsIn } from './manifest-schema.ts';
import { OBJECT_SCHEMAS } from './object-schemas.ts';
import { versionIndependentErrors } from './resource-schemas.ts';

/** An object with the place that it was read from. */
export interface PlacedObject {
  readonly file: string;
  readonly document: StructuredDocument;
  readonly object: ManifestObject;
}

/** Further mistakes are only counted, and get no line number: finding one means scanning all the text before it. */
const MAX_WARNINGS = 20;

const UNKNOWN_IN_NEWER = `nodeqos does not know this field, which Kubernetes 1.${NEWEST_MINOR + 1} or later may have`;

/** Whether an object's mistakes depend on the release that it is meant for. */
export function dependsOnRelease(placed: PlacedObject): boolean {
  const usual = problemsOf(placed, DEFAULT_MINOR);
  if (usual.some(({ mayBeNew }) => mayBeNew)) return true;
  // Only pod-level resources can make a valid object invalid in a later release, so most objects need no second check.
  const { object } = placed;
  if (
    usual.length === 0 &&
    (isFromCluster(object) || valueAt(specOf(podOf(object)), 'resources') === undefined)
  )
    return false;
  const messages = (problems: readonly ManifestProblem[]): string =>
    problems.map(({ message }) => message).join('\n');
  return messages(usual) !== messages(problemsOf(placed, NEWEST_MINOR));
}

/**
 * The fields of a manifest whose effect on scheduling is not known: those that a release after the newest may have, and a
 * Deployment's `scheduling`, which puts its pods into a group.
 */
export function unmodelledFields(placed: PlacedObject, minor: number): readonly string[] {
  const { object } = placed;
  const isGrouped = object.kind === 'Deployment' && valueAt(specOf(object), 'scheduling') !== undefined;
  const unknown = minor > NEWEST_MINOR ? problemsOf(placed, minor).filter(({ mayBeNew }) => mayBeNew) : [];
  return [
    ...(isGrouped && !isFromCluster(object) ? ['scheduling'] : []),
    ...unknown.map(({ path }) => String(path.at(-1))),
  ];
}

/**
 * Finds the mistakes in one input's manifests: those that an API server would reject, and values that are valid but almost certainly
 * unintended. Throws nothing.
 */
export class ManifestCheck {
  readonly #warnings: (readonly [Warning, ManifestProblem])[] = [];
  #count = 0;
  readonly #generatedNames = new Map<string, number>();
  readonly #minor: number;

  /** `minor` is the release that the manifests are meant for. */
  constructor(minor = DEFAULT_MINOR) {
    this.#minor = minor;
  }

  get warnings(): readonly Warning[] {
    return this.warningsGiven(new Set());
  }

  /** The warnings, without those about the overhead of a RuntimeClass that the input turned out to contain. */
  warningsGiven(runtimeClasses: ReadonlySet<string>): readonly Warning[] {
    const shown = this.#warnings.flatMap(([found, { uncountedRuntimeClass: name }]) =>
      name !== undefined && runtimeClasses.has(name) ? [] : [found],
    );
    const more = this.#count - this.#warnings.length;
    return more === 0
      ? shown
      : [...shown, warning('manifest-mistakes', `the manifests have ${more} more of such mistakes`)];
  }

  /**
   * Records a warning for each mistake, and returns why the API would reject the object, if it would. `minor` is the target release.
   * One that is newer than these schemas may accept fields that they lack.
   */
  check(placed: PlacedObject, minor = this.#minor): string | undefined {
    let refusal: string | undefined;
    for (const found of problemsOf(placed, minor)) {
      const manifestError: ManifestProblem =
        minor > NEWEST_MINOR && found.mayBeNew
          ? { ...found, message: UNKNOWN_IN_NEWER, isAccepted: true }
          : found;
      const isShown = this.#warnings.length < MAX_WARNINGS;
      const message = problemText(
        isShown ? placed : { ...placed, document: withoutPositions(null) },
        manifestError,
      );
      if (isShown) this.#warnings.push([warning(warningCode(manifestError), message), manifestError]);
      if (manifestError.isAccepted !== true) refusal ??= message;
      this.#count += 1;
    }
    return refusal;
  }

  /** An object with only a generateName is named by that prefix, and further ones are numbered: `job-`, `job-2`. */
  named<T extends ManifestObject>(object: T): T {
    const metadata = metadataOf(object);
    const prefix = asString(valueAt(metadata, 'generateName')) ?? '';
    if (prefix === '' || (valueAt(metadata, 'name') ?? '') !== '') return object;
    const key = `${asString(valueAt(metadata, 'namespace')) ?? 'default'}/${prefix}`;
    const count = (this.#generatedNames.get(key) ?? 0) + 1;
    this.#generatedNames.set(key, count);
    const name = count === 1 ? prefix : `${prefix}${count}`;
    return { ...object, value: { ...asRecord(object.value), metadata: { ...metadata, name } } };
  }
}

function warningCode({ path, isAccepted }: ManifestProblem): string {
  if (isAccepted === true) return 'manifest-doubtful';
  const isOfToleration =
    path.at(-3) === 'tolerations' && ['key', 'operator', 'value', 'effect'].includes(String(path.at(-1)));
  return isOfToleration ? INVALID_TOLERATION : 'manifest-invalid';
}

function problemsOf({ document, object }: PlacedObject, minor: number): readonly ManifestProblem[] {
  const { kind, value, path } = object;
  const [apiVersion, schema] = OBJECT_SCHEMAS.get(kind) ?? [];
  if (schema === undefined) return [];
  const isAlone = path.length === 0;
  // Of the objects saved from a cluster, check only single ones, which may have been edited. A list is assumed to be unedited, and can
  // be huge.
  if (isFromCluster(object)) {
    if (!isAlone) return [];
    const misspelt = catchingInvalidField(() =>
      problemsIn(new ObjectFields(value, path), schema, minor),
    ).filter(isMisspeltResource);
    return [...misspelt, ...catchingInvalidField(() => versionIndependentErrors(podSpecOf(object)))];
  }
  if ((valueAt(asRecord(value), 'apiVersion') ?? object.apiVersion ?? apiVersion) !== apiVersion)
    return catchingInvalidField(() => versionIndependentErrors(podSpecOf(object)));
  const twice = (isAlone ? document.duplicates : [])
    .filter((one) => one.overridesMerge !== true)
    .map(
      (one): ManifestProblem => ({
        path: one.path,
        message: 'this key is defined twice, and only the last counts; remove one',
        isAccepted: true,
      }),
    );
  return [...catchingInvalidField(() => problemsIn(new ObjectFields(value, path), schema, minor)), ...twice];
}

/** Whether an unknown field is a likely typo of `resources` or of a field in it. No newer release would add so similar a name. */
function isMisspeltResource({ path, meant }: ManifestProblem): boolean {
  return meant !== undefined && (path.includes('resources') || meant.split('.').includes('resources'));
}

function podOf(object: ManifestObject): ManifestObject | undefined {
  return object.kind === 'Pod' ? object : templatePod(object);
}

function specOf(object: ManifestObject | undefined): PlainRecord | undefined {
  return asRecord(valueAt(asRecord(object?.value), 'spec'));
}

function podSpecOf(object: ManifestObject): ObjectFields {
  const pod = podOf(object);
  return new ObjectFields(pod?.value, pod?.path).map('spec');
}

/**
 * Whether an API server or a kubelet has accepted the object. That server may be of a newer release, with other fields and rules. A
 * UID alone is no proof: people add one by hand, to name the cgroup.
 */
export function isFromCluster(object: ManifestObject): boolean {
  const metadata = metadataOf(object);
  const has = (record: PlainRecord | undefined, key: string): boolean => (valueAt(record, key) ?? '') !== '';
  return (
    has(metadata, 'creationTimestamp') ||
    has(metadata, 'resourceVersion') ||
    has(asRecord(valueAt(metadata, 'annotations')), 'kubernetes.io/config.source') ||
    (has(metadata, 'uid') &&
      Object.keys(asRecord(valueAt(asRecord(object.value), 'status')) ?? {}).length > 0)
  );
}

function metadataOf({ value }: ManifestObject): PlainRecord | undefined {
  return asRecord(valueAt(asRecord(value), 'metadata'));
}

/** `file:line:column: path: the API would reject Pod shop/web: message`. */
export function problemText(
  { file, document, object }: PlacedObject,
  { path, message, isAccepted }: ManifestProblem,
): string {
  const metadata = metadataOf(object);
  const name = ['namespace', 'name'].flatMap((key) => asString(valueAt(metadata, key)) ?? []).join('/');
  const subject = `${isAccepted === true ? '' : 'the API would reject '}${object.kind} ${name}`.trimEnd();
  return formatDiagnostic(diagnosticOf(file, document, { path, message: `${subject}: ${message}` }));
}
