import { withGroupPriority } from '#agent/decide/pods/group-priority.ts';
import {
  defaultClassWarnings,
  hasUnresolvedClass,
  knownClasses,
  resolvedPod,
} from '#agent/decide/pods/priority.ts';
import type { PriorityClass } from '#agent/model/cluster.ts';
import type { Pod, PodSnapshot } from '#agent/model/pod.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { type Diagnostic, formatDiagnostic } from '#config/diagnostic.ts';
import { readObjectDocuments, type StructuredDocument } from '#config/text/document.ts';
import { asRecord, asString, type PlainValue, valueAt } from '#config/text/plain-value.ts';
import { withoutPositions } from '#config/text/position.ts';
import { InvalidFieldError, ObjectFields, SharedAmounts } from '../files/fields.ts';
import type { ListFile } from '../files/list-file.ts';
import {
  diagnosticOf,
  listType,
  type ManifestObject,
  objectsOf,
  requireV1,
} from '../files/manifest-objects.ts';
import { ManifestCheck } from '../manifests/manifest-check.ts';
import { countWorkloads } from './counted-workloads.ts';
import { limitRangeWarnings } from './limit-ranges.ts';
import { PodGroupCollector } from './pod-groups.ts';
import { readPod } from './podspec.ts';
import { readPriorityClass } from './priority-classes.ts';
import { isPodOrWorkload, leftOutLabel, templatePod, type Workload, workloadOf } from './workloads.ts';

/** What a pod file should contain, and how to get one. */
const POD_FILE_HINT =
  'expected a Pod, a PodList or a List with pods, as printed by: kubectl get pods --all-namespaces -o yaml';

/** The pods, or the first error; `message` is the formatted diagnostic. Assignable to Parsed<PodSnapshot>. */
export type PodDocumentsReading =
  | { readonly ok: true; readonly value: PodSnapshot }
  | { readonly ok: false; readonly message: string; readonly diagnostic: Diagnostic };

/** The objects collected so far. */
interface Collected {
  /** Pods and the templates of workloads, in input order. */
  readonly pods: Pod[];
  readonly workloads: Workload[];
  readonly priorityClasses: Map<string, PriorityClass>;
  readonly groups: PodGroupCollector;
  readonly others: {
    readonly file: string;
    readonly document: StructuredDocument;
    readonly object: ManifestObject;
  }[];
  readonly amounts: SharedAmounts;
  readonly manifests: ManifestCheck;
  holdsEmptyList: boolean;
}

/**
 * Reads the pods of a file: objects and lists of them, in any number of documents. A workload counts as one pod, unless its
 * own pods are there. PriorityClasses resolve priorities, and PodGroups and CompositePodGroups provide those of groups. Nodes
 * are skipped. Other kinds cause a warning, or an error if there are no pods. One malformed pod invalidates the file; other
 * mistakes in a manifest cause a warning. The files in `more` are read as further documents. `minor` is the release whose
 * API server the manifests are checked against.
 */
export function readPodDocuments(
  input: ListFile,
  more: readonly ListFile[] = [],
  minor?: number,
): PodDocumentsReading {
  const inputs = [input, ...more];
  const collected: Collected = {
    pods: [],
    workloads: [],
    priorityClasses: new Map(),
    groups: new PodGroupCollector(),
    others: [],
    amounts: new SharedAmounts(),
    manifests: new ManifestCheck(minor),
    holdsEmptyList: false,
  };
  for (const one of inputs) {
    const diagnostic = collectFile(one, collected);
    if (diagnostic !== undefined) return refusal(diagnostic);
  }
  if (collected.pods.length === 0 && !collected.holdsEmptyList) {
    // Include the manifest warnings, since a misspelt template is one reason for finding no pod.
    const diagnostic = noPods(input.file, collected);
    const problems = collected.manifests.warnings.map(({ message }) => message);
    return { ok: false, message: [formatDiagnostic(diagnostic), ...problems].join('\n'), diagnostic };
  }
  return { ok: true, value: snapshotOf(truncatedList(inputs.map(({ file }) => file)), collected) };
}

function snapshotOf(
  file: string,
  { pods, workloads, priorityClasses, groups, others, manifests }: Collected,
): PodSnapshot {
  const counted = countWorkloads(file, pods, workloads);
  const unused = others.map(({ object }) => object);
  const classes = knownClasses([...priorityClasses.values()]);
  const tree = groups.tree(classes);
  const resolved = counted.pods.map((pod) => resolvedPod(pod, classes));
  return {
    ...counted,
    pods: resolved.map(({ value }) => withGroupPriority(value, tree.value)),
    warnings: [
      ...manifests.warnings,
      ...skipped(others),
      ...counted.warnings,
      ...limitRangeWarnings(unused, counted.pods),
      ...defaultClassWarnings(classes),
      // An unknown class is warned of later, and only for the pods of the node.
      ...resolved.flatMap(({ value, warnings }) => (hasUnresolvedClass(value) ? [] : warnings)),
      ...tree.warnings,
    ],
  };
}

/** Reads a document that must be a single Pod, as the kubelet requires of a manifest. Throws InvalidFieldError. */
export function podOfDocument(value: PlainValue): Pod {
  const root = new ObjectFields(value);
  const kind = root.text('kind');
  if (kind !== 'Pod') {
    throw new InvalidFieldError(
      ['kind'],
      `a manifest holds one Pod, not ${kind ?? 'an object without kind'}`,
    );
  }
  return podOf({ kind, value, path: [] });
}

function refusal(diagnostic: Diagnostic): PodDocumentsReading {
  return { ok: false, message: formatDiagnostic(diagnostic), diagnostic };
}

function collectFile(input: ListFile, collected: Collected): Diagnostic | undefined {
  const reading = readObjectDocuments(input);
  if ('diagnostic' in reading) return reading.diagnostic;
  for (const document of reading.documents) {
    const diagnostic = collect(
      input,
      input.items === undefined ? document : withoutPositions(document.value),
      collected,
    );
    if (diagnostic !== undefined) return diagnostic;
  }
  return undefined;
}

function collect(
  { file, items }: ListFile,
  document: StructuredDocument,
  collected: Collected,
): Diagnostic | undefined {
  try {
    const list = listType(document.value);
    if (list !== undefined) {
      const root = new ObjectFields(document.value);
      const { itemKind = 'Pod' } = list;
      if (itemKind === 'Pod') requireV1(root, `${list.itemKind ?? ''}List`);
      collected.holdsEmptyList ||=
        isPodOrWorkload(itemKind) && items === undefined && root.items('items').length === 0;
    }
    for (const declared of objectsOf(document.value, POD_FILE_HINT, items)) {
      const object = collected.manifests.named(declared);
      collectObject(object, file, document, collected);
      collected.manifests.check({ file, document, object });
    }
    return undefined;
  } catch (error) {
    if (error instanceof InvalidFieldError) {
      // If the document is not an object at all, the expected format helps more than a position.
      const wanted = error.path.length === 0 ? `; ${POD_FILE_HINT}` : '';
      return diagnosticOf(file, document, new InvalidFieldError(error.path, `${error.message}${wanted}`));
    }
    throw error;
  }
}

function collectObject(
  object: ManifestObject,
  file: string,
  document: StructuredDocument,
  collected: Collected,
): void {
  switch (object.kind) {
    case 'Pod':
      collected.pods.push(podOf(object, collected.amounts));
      break;
    case 'PriorityClass':
      collectPriorityClass(new ObjectFields(object.value, object.path), collected);
      break;
    default:
      if (!collectWorkload(object, collected) && !collected.groups.add(object))
        collected.others.push({ file, document, object });
  }
}

function podOf({ value, path }: ManifestObject, amounts?: SharedAmounts): Pod {
  requireV1(new ObjectFields(value, path), 'Pod');
  const pod = readPod(value, amounts);
  if (!pod.ok) {
    throw new InvalidFieldError([...path, ...pod.path], `${displayName(value)}${pod.message}`);
  }
  return pod.value;
}

/** The message prefix `pod namespace/name: `, if the invalid pod has a name. */
function displayName(value: PlainValue): string {
  const metadata = asRecord(valueAt(asRecord(value), 'metadata'));
  const name = asString(valueAt(metadata, 'name'));
  const namespace = asString(valueAt(metadata, 'namespace')) ?? 'default';
  return name === undefined ? '' : `pod ${namespace}/${name}: `;
}

/** Adds a workload and its template pod. Returns false if the object is not a workload. */
function collectWorkload(object: ManifestObject, { pods, workloads }: Collected): boolean {
  const template = templatePod(object);
  if (template === undefined) return false;
  const pod = podOf(template);
  pods.push(pod);
  workloads.push(workloadOf(object, pod));
  return true;
}

function collectPriorityClass(object: ObjectFields, { priorityClasses }: Collected): void {
  const priorityClass = readPriorityClass(object);
  if (priorityClasses.has(priorityClass.name)) {
    throw new InvalidFieldError(
      [...object.path, 'metadata', 'name'],
      `PriorityClass ${priorityClass.name} is defined twice; remove one`,
    );
  }
  priorityClasses.set(priorityClass.name, priorityClass);
}

/** The error for a file without pods, positioned at its first other object. */
function noPods(file: string, collected: Collected): Diagnostic {
  const [first] = collected.others;
  if (first === undefined) {
    const isNothing = collected.priorityClasses.size === 0 && collected.groups.isEmpty;
    const holds = isNothing ? 'is empty' : 'holds no pods';
    return { file, path: '', message: `the file ${holds}; ${POD_FILE_HINT}` };
  }
  const { document, object } = first;
  const problem = new InvalidFieldError([...object.path, 'kind'], `found a ${object.kind}; ${POD_FILE_HINT}`);
  return diagnosticOf(first.file, document, problem);
}

/** One warning for all objects that nodeqos has no use for, which names only the files that hold them. */
function skipped(others: Collected['others']): readonly Warning[] {
  const unused = others.filter(({ object }) => object.kind !== 'Node');
  const files = truncatedList([...new Set(unused.map(({ file }) => file))]);
  const kinds = unused.map(({ object }) => leftOutLabel(object));
  if (kinds.length === 0) {
    return [];
  }
  const objects =
    kinds.length === 1 ? '1 object that is not a pod was' : `${kinds.length} objects that are not pods were`;
  const message = `${files}: ${objects} left out (${[...new Set(kinds)].sort().join(', ')})`;
  return [warning('objects-left-out', message)];
}
