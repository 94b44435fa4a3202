import { resolvedGroup } from '#agent/decide/pods/group-priority.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import {
  defaultClassWarnings,
  knownClasses,
  type Resolved,
  resolvedPod,
} from '#agent/decide/pods/priority.ts';
import { workloadLabel } from '#agent/decide/pods/templates.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type {
  ClusterNode,
  ClusterSnapshot,
  PodDisruptionBudget,
  SchedulingPod,
} from '#agent/model/cluster.ts';
import type { Pod, Resources } from '#agent/model/pod.ts';
import { InvalidFieldError } from '#agent/observe/files/fields.ts';
import { type ListFile, readListFile } from '#agent/observe/files/list-file.ts';
import { diagnosticOf, type ManifestObject, objectsOf } from '#agent/observe/files/manifest-objects.ts';
import { limitRangeWarnings } from '#agent/observe/pods/limit-ranges.ts';
import { leftOutLabel } from '#agent/observe/pods/workloads.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { progressOfFiles } from '#agent/tools/shared/progress.ts';
import { formatDiagnostic } from '#config/diagnostic.ts';
import { DEFAULT_MINOR, parseMinor } from '#config/kubelet/version.ts';
import { scaledUp } from '#config/numbers/quantity.ts';
import type { StructuredDocument } from '#config/text/document.ts';
import { asRecord, asString, valueAt } from '#config/text/plain-value.ts';
import { matchesLabelSelector } from '../rules/fit/selectors.ts';
import { asRemark, type Notice, remark } from '../rules/notice.ts';
import type { Quotas } from '../rules/quota.ts';
import { SnapshotCollector, type SnapshotWorkload } from './collector.ts';
import { type CustomWorkload, customWorkloadOf } from './custom-resources.ts';
import { inNamespace, type Origin } from './precedence.ts';
import { quotasOf } from './quotas.ts';
import { RefusedPods } from './refused-pods.ts';
import { withRuntimeClass } from './runtime-classes.ts';
import { InvalidListItem, SNAPSHOT_HINT, snapshotDocuments } from './snapshot-documents.ts';
import { withCreatedClaims } from './storage-collector.ts';

/** A snapshot with the warnings from reading it. */
export interface SnapshotRead extends Quotas {
  readonly snapshot: ClusterSnapshot;
  /** The minor release of the control plane. */
  readonly minor: number;
  /** The workloads' new pods are not in `snapshot`: they are created only for the workload that is simulated. */
  readonly workloads: readonly SnapshotWorkload[];
  /** LimitRange defaults count for quotas. For scheduling they only cause a warning. */
  readonly limitRanges: readonly ManifestObject[];
  readonly customWorkloads: readonly CustomWorkload[];
  /** The kinds of the objects in manifests. */
  readonly appliedKinds: ReadonlySet<string>;
  readonly warnings: readonly Notice[];
}

/**
 * Reads the files of a snapshot: objects, Lists or multiple documents, in JSON or YAML. Unused kinds are skipped with a
 * warning. Throws Failure: 66 and 77 for unreadable files, 65 for malformed objects, and for a name that one file has twice.
 * A pod that the API would reject gets a `refusal` and a warning.
 */
export function readSnapshot(paths: readonly string[], wanted = SNAPSHOT_HINT): SnapshotRead {
  return readSnapshotTexts(snapshotFiles(paths), wanted);
}

/** Reads the files without parsing them. Throws Failure 65, 66 and 77. */
export function snapshotFiles(
  paths: readonly string[],
  onProgress?: (done: number) => void,
): readonly ListFile[] {
  const progress = onProgress && progressOfFiles(paths, onProgress);
  return paths.map((path, index) => readListFile(path, undefined, progress?.[index]));
}

/** A file of a snapshot, or a manifest that is read with it. */
export type SnapshotFile = ListFile & Origin;

/** Like `readSnapshot`, for texts that are already in memory. */
export function readSnapshotTexts(inputs: readonly SnapshotFile[], wanted = SNAPSHOT_HINT): SnapshotRead {
  try {
    return readAll(inputs, { wanted, how: 'by-pieces' });
  } catch (error) {
    if (error instanceof InvalidListItem) return readAll(inputs, { wanted, how: 'whole' });
    throw error;
  }
}

/** The parsing mode, and the hint for error messages. */
interface Reading {
  readonly how: 'by-pieces' | 'whole';
  readonly wanted: string;
}

/** The latest release that an input or a node names, since a control plane is upgraded before its nodes. */
function apiServerMinor(inputs: readonly SnapshotFile[], nodes: readonly ClusterNode[]): number {
  const named = [
    ...inputs.map(({ minor }) => minor),
    ...nodes.map(({ kubeletVersion = '' }) => parseMinor(kubeletVersion)),
  ];
  return named.reduce<number>((latest, minor = latest) => Math.max(latest, minor), DEFAULT_MINOR);
}

function readAll(inputs: readonly SnapshotFile[], reading: Reading): SnapshotRead {
  const collected = new SnapshotCollector();
  const refused = new RefusedPods();
  const warnings = inputs.flatMap((input) => collectFile(input, reading, collected, refused));
  const nodes = [...collected.nodes.values()];
  const minor = apiServerMinor(inputs, nodes);
  refused.checkForRelease(minor);
  const declared = [...collected.pods.values()];
  const priorityClasses = [...collected.priorityClasses.values()];
  const classes = knownClasses(priorityClasses);
  const { runtimeClasses, autoscalers, limitRanges } = collected;
  const admitted = (pod: SchedulingPod): Resolved<SchedulingPod> => {
    const marked = refused.marked(pod, classes);
    const awaited = collected.withRuntimeClass.get(pod);
    return resolvedPod(
      awaited ? withRuntimeClass(marked, runtimeClasses, awaited.declaresOverhead) : marked,
      classes,
    );
  };
  const pods = declared.map(admitted);
  const { existingPods } = collected.updates;
  const workloads = [...collected.workloads.values()];
  const podGroups = [...collected.podGroups.values()].map((group) => resolvedGroup(group, classes));
  const compositePodGroups = [...collected.compositePodGroups.values()].map((group) =>
    resolvedGroup(group, classes),
  );
  const toApply = workloads.flatMap(({ isToApply, template }) => (isToApply ? template : []));
  return {
    minor,
    snapshot: {
      nodes,
      pods: pods.map(({ value }) =>
        existingPods.has(podName(value)) ? { ...value, isInCluster: true } : value,
      ),
      budgets: [...collected.budgets.values()],
      priorityClasses,
      podGroups: podGroups.map(({ value }) => value),
      compositePodGroups: compositePodGroups.map(({ value }) => value),
      namespaces: collected.namespaces,
      podSelectors: collected.podSelectors,
      images: collected.images,
      storage: withCreatedClaims(collected.storage, collected.createdClaims),
      devices: collected.devices.collected(),
    },
    workloads: workloads.map((one) => ({
      ...one,
      template: admitted(one.template).value,
      autoscaler: autoscalers.get(workloadLabel(one.template)),
    })),
    ...quotasOf([...collected.quotas.values()], declared),
    limitRanges,
    customWorkloads: collected.customWorkloads,
    appliedKinds: collected.updates.appliedKinds,
    warnings: [
      ...collected.updates.blockers,
      ...refused.manifests.warningsGiven(new Set(runtimeClasses.keys())).map(asRemark),
      ...warnings,
      ...limitRangeWarnings(limitRanges, [...declared, ...toApply]).map(asRemark),
      ...[pods, podGroups, compositePodGroups].flat().flatMap((resolved) => resolved.warnings.map(asRemark)),
      ...defaultClassWarnings(classes).map(asRemark),
      ...budgetWarnings(collected, declared),
      ...autoscalerWarnings(collected),
      ...unknownNodes(nodes, declared),
      ...saturatedAmounts(nodes, declared),
    ],
  };
}

function collectFile(
  input: SnapshotFile,
  { how, wanted }: Reading,
  collected: SnapshotCollector,
  refused: RefusedPods,
): readonly Notice[] {
  const skipped: string[] = [];
  const operated: string[] = [];
  const documents = snapshotDocuments(input, how);
  if (documents.every(({ document }) => document.value === null)) {
    throw new Failure(EXIT.badData, `${input.file}: the file is empty; ${wanted}`);
  }
  for (const { document, items } of documents) {
    withErrorPosition({ input, document, wanted }, () => {
      for (const declared of objectsOf(document.value, wanted, items)) {
        const object = refused.manifests.named(inNamespace(declared, input));
        const added = withName(object, () => collected.add(object, input));
        const custom = added === 'unused' ? customWorkloadOf(object, input) : undefined;
        if (custom !== undefined) collected.customWorkloads.push(custom);
        if (custom?.hasPodTemplate === false) operated.push(`${object.kind} ${displayName(object) ?? ''}`);
        else if (added === 'unused') skipped.push(leftOutLabel(object));
        if (added !== 'superseded')
          refused.check(
            { file: input.file, document, object },
            typeof added === 'string' ? undefined : added,
            input.isManifest === true,
          );
      }
    });
  }
  return [...operatorWarnings(input, operated), ...leftOutWarnings(input, skipped)];
}

function operatorWarnings({ file }: SnapshotFile, labels: readonly string[]): readonly Notice[] {
  const message = `${file}: the pods that an operator may create for ${truncatedList(labels)} are not part of this answer`;
  return labels.length === 0 ? [] : [remark('objects-left-out', message)];
}

function leftOutWarnings({ file }: SnapshotFile, skipped: readonly string[]): readonly Notice[] {
  if (skipped.length === 0) return [];
  const kinds = [...new Set(skipped)].sort().join(', ');
  const objects = skipped.length === 1 ? '1 object was' : `${skipped.length} objects were`;
  const message = `${file}: ${objects} ignored, because the simulation does not use these kinds (${kinds})`;
  return [remark('objects-left-out', message)];
}

/** Runs `work`, turning an InvalidFieldError into a Failure with its position in the document. */
function withErrorPosition(
  { input, document, wanted }: { input: ListFile; document: StructuredDocument; wanted: string },
  work: () => void,
): void {
  try {
    work();
  } catch (error) {
    if (!(error instanceof InvalidFieldError)) throw error;
    const remedy = error.path.length === 0 ? `; ${wanted}` : '';
    const problem = new InvalidFieldError(error.path, `${error.message}${remedy}`);
    throw new Failure(EXIT.badData, formatDiagnostic(diagnosticOf(input.file, document, problem)));
  }
}

/** Prefixes errors with the object's name, if it has one. */
function withName<T>(object: ManifestObject, read: () => T): T {
  try {
    return read();
  } catch (error) {
    const called = displayName(object);
    if (!(error instanceof InvalidFieldError) || called === undefined) throw error;
    throw new InvalidFieldError(error.path, `${object.kind} ${called}: ${error.message}`);
  }
}

function displayName({ value }: ManifestObject): string | undefined {
  const metadata = asRecord(valueAt(asRecord(value), 'metadata'));
  const namespace = asString(valueAt(metadata, 'namespace'));
  const name = asString(valueAt(metadata, 'name'));
  return namespace === undefined || name === undefined ? name : `${namespace}/${name}`;
}

/**
 * Warns about budgets without a status, since the scheduler reads only the status. A budget from a manifest is reported only if it
 * already covers a pod.
 */
function budgetWarnings(
  { budgets, budgetsWithoutStatus }: SnapshotCollector,
  pods: readonly Pod[],
): readonly Notice[] {
  const coversPod = ({ namespace, selector }: PodDisruptionBudget): boolean =>
    pods.some(
      (pod) => pod.namespace === namespace && (!selector || matchesLabelSelector(selector, pod.labels)),
    );
  const names = [...budgets].flatMap(([name, budget]) => {
    const isNew = budgetsWithoutStatus.get(name);
    return isNew === false || (isNew === true && coversPod(budget)) ? name : [];
  });
  if (names.length === 0) return [];
  const message = `a PodDisruptionBudget without a status allows no disruption, whatever its spec says (${truncatedList(names)}); export it from the cluster, or add status.disruptionsAllowed`;
  return [remark('budget-without-status', message)];
}

/**
 * Warns about an autoscaler whose target is missing. Charts often declare an autoscaler's namespace, but leave the target's to
 * `-n`.
 */
function autoscalerWarnings({ scaledByManifests, workloads }: SnapshotCollector): readonly Notice[] {
  const missing = scaledByManifests.filter((label) => !workloads.has(label));
  if (missing.length === 0) return [];
  const message = `an autoscaler's minimum is not counted, because its target is not in the input (${truncatedList(missing)}); if the manifest has that workload, give its namespace with -n`;
  return [remark('autoscaler-without-target', message)];
}

/** Warns about pods on nodes that the snapshot does not contain. They count in groups and budgets, but use no node's resources. */
function unknownNodes(nodes: readonly ClusterNode[], pods: readonly Pod[]): readonly Notice[] {
  const known = new Set(nodes.map(({ name }) => name));
  const elsewhere = pods.filter(({ nodeName }) => nodeName !== undefined && !known.has(nodeName));
  if (elsewhere.length === 0) return [];
  const shown = truncatedList([...new Set(elsewhere.map(({ nodeName }) => nodeName ?? ''))].sort());
  const count = elsewhere.length === 1 ? '1 pod is' : `${elsewhere.length} pods are`;
  const message = `${count} on nodes that are not in the snapshot (${shown}); such pods count only towards pod groups and disruption budgets`;
  return [remark('node-not-in-snapshot', message)];
}

/** Warns of amounts beyond int64, which are capped as the API does (Quantity: cap at max size). */
function saturatedAmounts(nodes: readonly ClusterNode[], pods: readonly Pod[]): readonly Notice[] {
  // Replicas share their maps of amounts, so each is checked once.
  const checked = new Set<Resources>();
  const isSaturated = (resources: Resources): boolean => {
    if (!checked.has(resources) && beyondInt64([resources]).length === 0) checked.add(resources);
    return !checked.has(resources);
  };
  const mayBeSaturated = ({ podLevel, overhead, containers }: Pod): boolean =>
    podLevel !== undefined ||
    isSaturated(overhead) ||
    containers.some(({ requests, limits }) => isSaturated(requests) || isSaturated(limits));
  const found = [
    ...nodes.flatMap(({ name, allocatable = NOTHING }) =>
      beyondInt64([allocatable]).map((resource) => `${resource} of node ${name}`),
    ),
    ...pods
      .filter(mayBeSaturated)
      .flatMap((pod) => beyondInt64(amountsOf(pod)).map((resource) => `${resource} of pod ${podName(pod)}`)),
  ];
  if (found.length === 0) return [];
  const message = `amounts beyond 64 bits are capped: ${truncatedList(found)}`;
  return [remark('amount-saturated', message)];
}

const NOTHING: Resources = new Map();

function amountsOf({ containers, overhead, podLevel }: Pod): readonly Resources[] {
  const own = podLevel === undefined ? [] : [podLevel.requests, podLevel.limits];
  return [...containers.flatMap(({ requests, limits }) => [requests, limits]), overhead, ...own];
}

/** The distinct resources whose amount overflows int64; cpu is counted in millicores, as in the scheduler. */
function beyondInt64(amounts: readonly Resources[]): readonly string[] {
  const names = new Set<string>();
  for (const resources of amounts) {
    for (const [resource, { unscaled, exponent }] of resources) {
      const scale = resource === 'cpu' ? exponent + 3 : exponent;
      const isSurelySmall = unscaled <= SURELY_SMALL && scale <= 3;
      if (!isSurelySmall && scaledUp(unscaled, scale) > INT64_MAX) names.add(resource);
    }
  }
  return [...names];
}

const INT64_MAX = (1n << 63n) - 1n;
/** Even a thousand times this is far below the int64 maximum. */
const SURELY_SMALL = 1n << 52n;
