// Resolves `--pod` to a pod or a workload.

import { podName } from '#agent/decide/pods/pod.ts';
import { qualifiedName, workloadLabel } from '#agent/decide/pods/templates.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { ObjectFields } from '#agent/observe/files/fields.ts';
import {
  type ManifestObject,
  namespacedName,
  objectsOf,
  unlessMalformed,
} from '#agent/observe/files/manifest-objects.ts';
import { ManifestCheck } from '#agent/observe/manifests/manifest-check.ts';
import { hasPodTemplate, ownersOf } from '#agent/observe/pods/workloads.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { NEWEST_MINOR } from '#config/kubelet/version.ts';
import type { SnapshotWorkload } from '../read/collector.ts';
import { type HelmHook, helmHookOf, isNeverCreated } from '../read/helm-hooks.ts';
import { inNamespace } from '../read/precedence.ts';
import { readSnapshotTexts, type SnapshotFile, type SnapshotRead } from '../read/read-snapshot.ts';
import { snapshotDocuments } from '../read/snapshot-documents.ts';
import { type Notice, remark } from '../rules/notice.ts';
import type { PodReference } from '../rules/preempt/pending-pod.ts';

export interface PreemptorReference extends PodReference {
  /** Set if the preemptor was given as a manifest. */
  readonly kind?: string;
}

interface Preemptor {
  readonly pod: PodReference;
  /** Set for a workload, whose template then has the name in `pod`. */
  readonly workload?: SnapshotWorkload;
  readonly warnings: readonly Notice[];
}

/** A pod or workload of a manifest. */
export interface ListedWorkload extends PodReference {
  readonly kind: string;
  readonly hook?: HelmHook;
}

const WORKLOAD_HINT = 'pass the manifest of a pod or a workload';

/**
 * The pods and workloads of a manifest in file order, except those whose owner is in it too. Objects of other kinds count if they
 * have a pod template. A custom resource without one counts only if applying the file creates no other pods. Throws Failure 65 if
 * there is none, or all are hooks that applying the chart does not create.
 */
export function workloadsIn(manifest: SnapshotFile): readonly ListedWorkload[] {
  const { snapshot, workloads, customWorkloads } = readSnapshotTexts(
    [allowingUnknownFields(manifest)],
    WORKLOAD_HINT,
  );
  const known = new Set([
    ...snapshot.pods.map((pod) => `Pod ${podName(pod)}`),
    ...workloads.map(({ template }) => workloadLabel(template)),
  ]);
  if (known.size === 0 && customWorkloads.length === 0) {
    const remedy = 'the file contains no pod or workload; check its apiVersion and kind';
    throw new Failure(EXIT.badData, `${manifest.file}: ${remedy}`);
  }
  const names = new ManifestCheck();
  const found = new Map<string, { readonly listed: ListedWorkload; readonly owners: readonly string[] }>();
  for (const { document, items } of snapshotDocuments(manifest, 'whole')) {
    for (const declared of objectsOf(document.value, WORKLOAD_HINT, items)) {
      const object = names.named(inNamespace(declared, manifest));
      const one = unlessMalformed(() => listing(object));
      if (one !== undefined && (known.has(one.label) || hasPodTemplate(object))) found.set(one.label, one);
    }
  }
  const all = [...found.values()];
  if (all.every(({ listed }) => isNeverCreated(listed.hook))) {
    const operated = customWorkloads.filter((one) => !one.hasPodTemplate);
    if (operated.length > 0) return operated.map(({ kind, namespace, name }) => ({ kind, namespace, name }));
    const hooks = truncatedList([...found.keys()]);
    const message = `the file has nothing that nodeqos can place: neither an install nor an upgrade creates the Helm hook ${hooks}; to ask about a hook, pass the file with --snapshot and its name with --pod`;
    throw new Failure(EXIT.badData, `${manifest.file}: ${message}`);
  }
  const unowned = all.filter(({ owners }) => !owners.some((owner) => found.has(owner)));
  return (unowned.length > 0 ? unowned : all).map(({ listed }) => listed);
}

/** Lets the manifest parse despite unknown fields. They are checked later, once the cluster's release is known. */
function allowingUnknownFields(manifest: SnapshotFile): SnapshotFile {
  return { ...manifest, minor: NEWEST_MINOR + 1 };
}

/** Reads an object's label, identity, Helm hook and owners. Throws InvalidFieldError. */
function listing(listed: ManifestObject): {
  label: string;
  listed: ListedWorkload;
  owners: readonly string[];
} {
  const { kind, value } = listed;
  const object = new ObjectFields(value);
  const id = namespacedName(object, kind);
  const hook = helmHookOf(listed);
  return {
    label: `${kind} ${podName(id)}`,
    listed: { kind, ...id, hook },
    owners: ownersOf(object, id.namespace),
  };
}

/** The `--pod` value for each workload. Workloads that share a name get their kind appended. */
export function choicesOf(workloads: readonly ListedWorkload[]): readonly string[] {
  const names = workloads.map(podName);
  const isShared = (name: string): boolean => names.indexOf(name) !== names.lastIndexOf(name);
  return workloads.map((one) =>
    one.kind !== 'Pod' && isShared(podName(one)) ? `${podName(one)}.${one.kind.toLowerCase()}` : podName(one),
  );
}

/**
 * The manifest's only root group. A Job with `spec.scheduling` creates a group too. Undefined if only the controller of a custom
 * resource can create the group. Throws Failure 65.
 */
export function groupIn(manifest: SnapshotFile): PodReference | undefined {
  const { snapshot, customWorkloads } = readSnapshotTexts(
    [allowingUnknownFields(manifest)],
    'pass the manifest of a group and its members',
  );
  const groups = [...snapshot.podGroups, ...snapshot.compositePodGroups];
  const roots = groups.filter(({ parent }) => !groups.some(({ name }) => name === parent));
  const [root] = roots;
  if (root !== undefined && roots.length === 1) return { namespace: root.namespace, name: root.name };
  if (root === undefined && customWorkloads.length > 0) return undefined;
  const remedy =
    root === undefined
      ? 'the file contains no PodGroup or CompositePodGroup; check its apiVersion and kind, or pass it with --pod'
      : `the file contains the groups ${truncatedList(roots.map(podName))}; pass it with --snapshot, and choose one of them with --group`;
  throw new Failure(EXIT.badData, `${manifest.file}: ${remedy}`);
}

/**
 * A name means the pod if there is one, and otherwise the workload. `job` also names the object with `generateName: job-`. Throws
 * Failure 65 if workloads of several kinds have the name.
 */
export function findPreemptor(wanted: PreemptorReference, read: SnapshotRead): Preemptor {
  return (
    named(wanted, read) ??
    named({ ...wanted, name: `${wanted.name}-` }, read) ?? { pod: wanted, warnings: [] }
  );
}

/** Resolves a name given without a namespace: `default` if it has the object, else the only namespace that does. Throws Failure 65. */
export function resolveNamespace(wanted: PodReference, objects: readonly PodReference[]): PodReference {
  const matches = objects.filter(({ name }) => name === wanted.name);
  const [first] = matches;
  if (first === undefined || matches.some(({ namespace }) => namespace === wanted.namespace)) return wanted;
  const names = [...new Set(matches.map(podName))].toSorted();
  if (names.length === 1) return { namespace: first.namespace, name: first.name };
  throw new Failure(
    EXIT.badData,
    `${wanted.name} is in several namespaces; choose one of ${truncatedList(names)}`,
  );
}

function named(wanted: PreemptorReference, read: SnapshotRead): Preemptor | undefined {
  const { namespace, name, kind } = wanted;
  const isNamed = (one: PodReference): boolean => one.namespace === namespace && one.name === name;
  const pod = read.snapshot.pods.find(isNamed);
  const workloads = read.workloads.filter(
    ({ template: one }) =>
      (isNamed(one) || isNamed(qualified(one))) && (kind === undefined || one.controllerKind === kind),
  );
  const optionFor = ({ template }: SnapshotWorkload): string => `--pod ${podName(qualified(template))}`;
  if (pod !== undefined && (kind ?? 'Pod') === 'Pod') {
    const messages = workloads.map(
      (one) => `the result is for the Pod; for ${workloadLabel(one.template)}, use ${optionFor(one)}`,
    );
    return { pod, warnings: messages.map((message) => remark('name-shared', message)) };
  }
  const options = workloads.map(optionFor);
  if (options.length > 1)
    throw new Failure(
      EXIT.badData,
      `${options.length} workloads are named ${podName(wanted)}; choose one with ${options.join(' or ')}`,
    );
  const [first] = workloads;
  if (first === undefined) return undefined;
  const template = pod === undefined ? { ...first.template, name } : qualified(first.template);
  return { pod: template, workload: { ...first, template }, warnings: [] };
}

function qualified(template: SchedulingPod): SchedulingPod {
  return { ...template, name: qualifiedName(template) };
}
