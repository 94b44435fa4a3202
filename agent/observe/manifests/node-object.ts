import { isCordonTaint, isSameTaint, withCordon } from '#agent/decide/taints/taint.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { ClusterNode } from '#agent/model/cluster.ts';
import type { NodeObject, ReportedCondition, Taint } from '#agent/model/node.ts';
import { isDnsSubdomain } from '#agent/text/dns-subdomain.ts';
import { nearNames } from '#agent/text/near-names.ts';
import { byText } from '#agent/text/ordered-by.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { formatDiagnostic, type TextFile } from '#config/diagnostic.ts';
import { rancherNodeOf } from '#config/kubelet/rancher.ts';
import { type Quantity, quantityToInteger } from '#config/numbers/quantity.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import { taintProblem } from '#config/taints/taint.ts';
import { defined } from '#config/text/defined.ts';
import { readObjectDocuments } from '#config/text/document.ts';
import { asList, asRecord, asString, type PlainValue, valueAt } from '#config/text/plain-value.ts';
import { InvalidFieldError, ObjectFields } from '../files/fields.ts';
import { CONFIGURATION_PATHS, readInputFile } from '../files/input-file.ts';
import { listType, requiredName } from '../files/manifest-objects.ts';

/** Reads a file given as --node. Throws Failure 65, 66 or 77 that names it. */
export function readNodeFile(path: string, name?: string): NodeObject {
  try {
    return readNodeText(readInputFile(path, CONFIGURATION_PATHS), name);
  } catch (error) {
    const isName = isDnsSubdomain(path) && !/\.(?:json|ya?ml)$/.test(path);
    if (!isName || !(error instanceof Failure) || error.status !== EXIT.noInput) throw error;
    const remedy = `for the node of that name, save it with kubectl get node ${path} -o json, or use --from-cluster ${path} if this command has it`;
    throw new Failure(error.status, `--node ${path}: there is no such file; ${remedy}`);
  }
}

/** Reads a Node from JSON or YAML; `name` selects one of several. Throws Failure 65 that names the file. */
export function readNodeText(input: TextFile, name?: string): NodeObject {
  const reading = readObjectDocuments(input);
  if ('diagnostic' in reading) throw new Failure(EXIT.badData, formatDiagnostic(reading.diagnostic));
  const values = reading.documents.map(({ value }) => value).filter((value) => value !== null);
  const [first] = values;
  if (first === undefined) {
    throw new Failure(
      EXIT.badData,
      `${input.file}: the file is empty; give a v1 Node (kubectl get node NAME -o yaml)`,
    );
  }
  const node = readNodeObject(
    values.length === 1 ? first : { kind: 'List', items: values.flatMap(itemsOf) },
    name,
  );
  if (!node.ok) throw new Failure(EXIT.badData, `${input.file}: ${node.message}`);
  return node.value;
}

/**
 * Reads a v1 Node, or the only or named Node of a list, as far as nodeqos needs it: name, memory, hugepages, what pods may
 * request, taints and conditions. A node that is unschedulable has the taint for it, whether it is listed or not.
 */
export function readNodeObject(value: PlainValue, name?: string): Parsed<NodeObject> {
  const found = selectNode(value, name);
  if (!found.ok) return found;
  try {
    return parsed(nodeOf(found.value));
  } catch (error) {
    if (error instanceof InvalidFieldError) return refused(`${error.path.join('.')}: ${error.message}`);
    throw error;
  }
}

function selectNode(value: PlainValue, name: string | undefined): Parsed<PlainValue> {
  const items = itemsOf(value);
  const nodes = items.filter((item) => kindOf(item) === 'Node');
  const [only, second] = nodes;
  if (only === undefined) {
    const [item] = items;
    if (item === undefined) return refused('expected a v1 Node, but the list is empty');
    return refused(
      `expected a v1 Node, but ${item === value ? 'this is' : 'the list holds'} ${kindText(kindOf(item))}`,
    );
  }
  if (second === undefined) return parsed(only);
  const names = nodes.map(nameOf);
  const holds = `it holds ${nodes.length} Nodes (${truncatedList(names)})`;
  if (name === undefined) return refused(`${holds}; say which one with --node-name`);
  const [named, again] = nodes.filter((node) => nameOf(node) === name);
  if (again !== undefined) return refused(`it holds the Node ${name} more than once; keep one`);
  if (named !== undefined) return parsed(named);
  const [near] = nearNames(name, names);
  return refused(
    `${holds}, and none is named ${name}; ${near === undefined ? 'check --node-name' : `did you mean ${near}?`}`,
  );
}

/** The items of a list, or the value itself. The items of a NodeList may omit their kind. */
function itemsOf(value: PlainValue): readonly PlainValue[] {
  const list = listType(value);
  if (list === undefined) return [value];
  const items = asList(valueAt(asRecord(value), 'items')) ?? [];
  return items.flatMap((item) => itemsOf({ kind: list.itemKind ?? null, ...asRecord(item) }));
}

function kindOf(value: PlainValue): string | undefined {
  return asString(valueAt(asRecord(value), 'kind'));
}

function nameOf(node: PlainValue): string {
  return asString(valueAt(asRecord(valueAt(asRecord(node), 'metadata')), 'name')) ?? '(no name)';
}

function kindText(kind: string | undefined): string {
  return kind === undefined ? 'something without a kind' : `a ${kind}`;
}

function nodeOf(value: PlainValue): NodeObject {
  const node = new ObjectFields(value);
  const name = node.map('metadata').text('name');
  if (name === undefined) throw new InvalidFieldError(['metadata', 'name'], 'the node has no name');
  const status = node.map('status');
  const capacity = status.map('capacity').quantity('memory');
  const allocatable = status.map('allocatable').quantity('memory');
  const operatingSystem = status.map('nodeInfo').text('operatingSystem');
  const kubeletVersion = status.map('nodeInfo').text('kubeletVersion');
  const annotations = asRecord(valueAt(asRecord(valueAt(asRecord(value), 'metadata')), 'annotations'));
  return {
    name,
    labels: node.map('metadata').texts('labels'),
    kubeletVersion,
    ...defined({ memoryCapacityBytes: capacity && quantityToInteger(capacity) }),
    memoryAllocatableBytes: allocatable && quantityToInteger(allocatable),
    hugepagesCapacityBytes: hugepages(status.quantities('capacity')),
    capacity: status.quantities('capacity'),
    ...(status.has('allocatable') ? { allocatable: status.quantities('allocatable') } : {}),
    taints: readTaints(node.map('spec')),
    isUnschedulable: node.map('spec').flag('unschedulable') === true,
    ...(isCordonUnlisted(node.map('spec')) ? { isCordonUnlisted: true } : {}),
    conditions: conditionsOf(status),
    operatingSystem,
    ...(status.map('features').flag('supplementalGroupsPolicy') === true
      ? { hasSupplementalGroupsPolicy: true }
      : {}),
    ...declaredFeatures(status),
    ...defined({ rancher: rancherNodeOf(annotations ?? {}) }),
  };
}

function declaredFeatures(status: ObjectFields): Pick<NodeObject, 'appliesPidLimits'> {
  return status.items('declaredFeatures').includes('PerPodPIDLimit') ? { appliesPidLimits: true } : {};
}

function hugepages(capacity: ReadonlyMap<string, Quantity>): bigint {
  return [...capacity]
    .filter(([resource]) => resource.startsWith('hugepages-'))
    .reduce((sum, [, quantity]) => sum + quantityToInteger(quantity), 0n);
}

function conditionsOf(status: ObjectFields): readonly ReportedCondition[] {
  return status
    .maps('conditions')
    .map((condition) => ({ type: condition.text('type') ?? '', status: condition.text('status') ?? '' }))
    .toSorted(byText(({ type }) => type));
}

/**
 * The taints of a Node in their original order, since messages name the first untolerated one. An unschedulable node always
 * has the matching taint. Throws InvalidFieldError, also for what the API would reject: an invalid key, value or effect, or a
 * duplicate key and effect.
 */
function readTaints(spec: ObjectFields): readonly Taint[] {
  return withCordon(listedTaints(spec), isCordoned(spec));
}

/** Whether a node is cordoned without a taint that says so. Throws InvalidFieldError. */
function isCordonUnlisted(spec: ObjectFields): boolean {
  return isCordoned(spec) && !listedTaints(spec).some(isCordonTaint);
}

function isCordoned(spec: ObjectFields): boolean {
  return spec.flag('unschedulable') === true;
}

function listedTaints(spec: ObjectFields): readonly Taint[] {
  const taints = spec.maps('taints').map(readTaint);
  rejectDuplicates(taints, spec);
  return taints;
}

function readTaint(fields: ObjectFields): Taint {
  const taint = {
    key: fields.text('key') ?? '',
    value: fields.text('value') ?? '',
    effect: fields.text('effect') ?? '',
  };
  // The time is validated but not used: the taint-eviction-controller counts from when it sees a taint.
  fields.timeMs('timeAdded');
  const problem = taintProblem(taint);
  if (problem === undefined) return taint;
  throw new InvalidFieldError([...fields.path, problem.field], problem.message);
}

function rejectDuplicates(taints: readonly Taint[], spec: ObjectFields): void {
  const second = taints.findIndex((taint, at) =>
    taints.slice(0, at).some((earlier) => isSameTaint(earlier, taint)),
  );
  const taint = taints[second];
  if (taint === undefined) return;
  throw new InvalidFieldError(
    [...spec.path, 'taints', second],
    `the taint ${taint.key}:${taint.effect} is defined twice; a node's taints must be unique by key and effect, so remove one`,
  );
}

/** Reads a v1 Node with what scheduling needs. Throws InvalidFieldError. */
export function readClusterNode(node: ObjectFields): ClusterNode {
  const status = node.map('status');
  const [allocatable] = [status.quantities('allocatable'), status.quantities('capacity')].filter(
    ({ size }) => size > 0,
  );
  const disabledBy = node.map('spec').map('podPreemptionPolicy').items('disableResizePreemption').map(String);
  return {
    name: requiredName(node, 'Node'),
    labels: node.map('metadata').texts('labels'),
    taints: readTaints(node.map('spec')),
    ...(isCordonUnlisted(node.map('spec')) ? { isCordonUnlisted: true } : {}),
    kubeletVersion: status.map('nodeInfo').text('kubeletVersion'),
    operatingSystem: status.map('nodeInfo').text('operatingSystem'),
    hasSupplementalGroupsPolicy: status.map('features').flag('supplementalGroupsPolicy'),
    ...declaredFeatures(status),
    ...(disabledBy.length > 0 ? { resizePreemptionDisabledBy: disabledBy } : {}),
    allocatable,
    conditions: status
      .maps('conditions')
      .map((condition) => ({ type: condition.text('type') ?? '', status: condition.text('status') ?? '' })),
  };
}
