import { type Warning, warning } from '../../../cgroup/warning.ts';
import { type Finding, formatFinding } from '../../../config/finding.ts';
import { readDocuments, type StructuredDocument } from '../../../config/text/document.ts';
import { asRecord, asString, type PlainValue, valueAt } from '../../../config/text/plain-value.ts';
import { withoutPositions } from '../../../config/text/position.ts';
import { withGroupPriority } from '../../decide/pods/group-priority.ts';
import { podName } from '../../decide/pods/pod.ts';
import { knownClasses, resolvePriority } from '../../decide/pods/priority.ts';
import type { PriorityClass } from '../../model/cluster.ts';
import type { Pod, PodSnapshot } from '../../model/pod.ts';
import { FieldFault, Fields } from '../files/fields.ts';
import type { ListFile } from '../files/list-file.ts';
import {
  findingOf,
  type ManifestObject,
  objectsOf,
  POD_FILE_HINT,
  requireV1,
} from '../files/manifest-objects.ts';
import { PodGroupCollector } from './pod-groups.ts';
import { readPod } from './podspec.ts';

/** Pods, or the first thing that is wrong: `message` is the finding as a message. Assignable to Parsed<PodSnapshot>. */
export type PodDocumentsReading =
  | { readonly ok: true; readonly value: PodSnapshot }
  | { readonly ok: false; readonly message: string; readonly finding: Finding };

/** The objects collected so far. */
interface Collected {
  readonly pods: Pod[];
  readonly priorityClasses: Map<string, PriorityClass>;
  readonly groups: PodGroupCollector;
  readonly others: { readonly document: StructuredDocument; readonly object: ManifestObject }[];
  holdsEmptyList: boolean;
}

/**
 * Reads the pods of a file: a Pod, a PodList, a List, or several such documents. PriorityClasses in it resolve pods that
 * name a class and have no priority (the global default does not: it applies only to pods created later). PodGroups and
 * CompositePodGroups provide group priorities. Nodes are skipped. Other kinds cause a warning, or an error if there are no
 * pods. One malformed pod invalidates the file.
 */
export function readPodDocuments(input: ListFile): PodDocumentsReading {
  const reading = readDocuments(input);
  if ('finding' in reading) {
    return refusal(reading.finding);
  }
  const collected: Collected = {
    pods: [],
    priorityClasses: new Map(),
    groups: new PodGroupCollector(),
    others: [],
    holdsEmptyList: false,
  };
  for (const document of reading.documents) {
    const finding = collect(
      input,
      input.items === undefined ? document : withoutPositions(document.value),
      collected,
    );
    if (finding !== undefined) {
      return refusal(finding);
    }
  }
  if (collected.pods.length === 0 && !collected.holdsEmptyList) {
    return refusal(noPods(input.file, collected));
  }
  const classes = knownClasses([...collected.priorityClasses.values()]);
  const tree = collected.groups.tree(classes);
  const pods = collected.pods.map((pod) => withGroupPriority(withPriority(pod, classes), tree.value));
  return { ok: true, value: { pods, warnings: [...skipped(input.file, collected), ...tree.warnings] } };
}

/** Reads a document that must be a single Pod, as the kubelet requires of a manifest. Throws FieldFault. */
export function podOfDocument(value: PlainValue): Pod {
  const root = new Fields(value);
  const kind = root.text('kind');
  if (kind !== 'Pod') {
    throw new FieldFault(['kind'], `a manifest holds one Pod, not ${kind ?? 'an object without kind'}`);
  }
  return podOf({ kind, value, path: [] });
}

function refusal(finding: Finding): PodDocumentsReading {
  return { ok: false, message: formatFinding(finding), finding };
}

function collect(
  { file, items }: ListFile,
  document: StructuredDocument,
  collected: Collected,
): Finding | undefined {
  try {
    const { objects, isEmptyList } = objectsOf(document, items);
    collected.holdsEmptyList ||= isEmptyList;
    for (const object of objects) {
      collectObject(object, document, collected);
    }
    return undefined;
  } catch (error) {
    if (error instanceof FieldFault) {
      // If the document is not an object at all, the expected format helps more than a position.
      const wanted = error.path.length === 0 ? `; ${POD_FILE_HINT}` : '';
      return findingOf(file, document, new FieldFault(error.path, `${error.message}${wanted}`));
    }
    throw error;
  }
}

function collectObject(object: ManifestObject, document: StructuredDocument, collected: Collected): void {
  switch (object.kind) {
    case 'Pod':
      collected.pods.push(podOf(object));
      break;
    case 'PriorityClass':
      collectPriorityClass(new Fields(object.value, object.path), collected);
      break;
    default:
      if (!collected.groups.add(object)) collected.others.push({ document, object });
  }
}

function podOf({ value, path }: ManifestObject): Pod {
  requireV1(new Fields(value, path), 'Pod');
  const pod = readPod(value);
  if (!pod.ok) {
    throw new FieldFault([...path, ...pod.path], `${displayName(value)}${pod.message}`);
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

function collectPriorityClass(object: Fields, collected: Collected): void {
  const name = object.map('metadata').text('name');
  const value = object.integer('value', 32);
  if (name !== undefined && value !== undefined) {
    collected.priorityClasses.set(name, { name, value: Number(value), globalDefault: false });
  }
}

/** Only the value is needed here; decide/pods/pods-of-node.ts warns of an unknown class. */
function withPriority(pod: Pod, classes: readonly PriorityClass[]): Pod {
  const { priority } = resolvePriority(pod, { called: () => podName(pod), isNew: false }, classes).value;
  return priority === undefined ? pod : { ...pod, priority };
}

/** The error for a file without pods, positioned at its first other object. */
function noPods(file: string, collected: Collected): Finding {
  const [first] = collected.others;
  if (first === undefined) {
    const isNothing = collected.priorityClasses.size === 0 && collected.groups.isEmpty;
    const holds = isNothing ? 'is empty' : 'holds no pods';
    return { file, path: '', message: `the file ${holds}; ${POD_FILE_HINT}` };
  }
  const { document, object } = first;
  const fault = new FieldFault([...object.path, 'kind'], `found a ${object.kind}; ${POD_FILE_HINT}`);
  return findingOf(file, document, fault);
}

/** One warning for all objects of a file that nodeqos has no use for. */
function skipped(file: string, collected: Collected): readonly Warning[] {
  const kinds = collected.others.map(({ object }) => object.kind).filter((kind) => kind !== 'Node');
  if (kinds.length === 0) {
    return [];
  }
  const objects =
    kinds.length === 1 ? '1 object that is not a pod was' : `${kinds.length} objects that are not pods were`;
  const message = `${file}: ${objects} left out (${[...new Set(kinds)].sort().join(', ')})`;
  return [warning('objects-left-out', message)];
}
