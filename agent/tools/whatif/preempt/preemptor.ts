// Which pod or workload `--pod` means.

import { podName } from '#agent/decide/pods/pod.ts';
import { qualifiedName, workloadLabel } from '#agent/decide/pods/templates.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { ListFile } from '#agent/observe/files/list-file.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { SnapshotWorkload } from '../read/collector.ts';
import { readSnapshotTexts, type SnapshotRead } from '../read/read-snapshot.ts';
import type { PodReference } from '../rules/preempt/pending-pod.ts';

export interface PreemptorReference extends PodReference {
  /** Known if it was given as a manifest. */
  readonly kind?: string;
}

interface Preemptor {
  readonly pod: PodReference;
  /** Set for a workload, whose template then has the name in `pod`. */
  readonly workload?: SnapshotWorkload;
  readonly warnings: readonly Warning[];
}

const ALL_REPLICAS =
  '. That tries one replica; to try them all, save the workload to a file of its own, as helm template --show-only does';

/** The one pod or workload of a manifest. Throws Failure 65. */
export function preemptorIn(manifest: ListFile): PreemptorReference {
  const { snapshot, workloads } = readSnapshotTexts([manifest], 'pass the manifest of a pod or a workload');
  const templates = workloads.map(({ template }) => template);
  const pods = [...snapshot.pods, ...templates];
  const [pod] = pods;
  if (pod !== undefined && pods.length === 1)
    return { namespace: pod.namespace, name: pod.name, kind: templates[0]?.controllerKind ?? 'Pod' };
  const names = pods.map(podName);
  const isShared = (name: string): boolean => names.indexOf(name) !== names.lastIndexOf(name);
  const choices = [
    ...snapshot.pods,
    ...templates.map((one) => (isShared(podName(one)) ? qualified(one) : one)),
  ];
  const remedy =
    pod === undefined
      ? 'the file contains no pod or workload; check its apiVersion and kind'
      : `the file contains ${truncatedList(choices.map(podName))}; pass it with --snapshot, and choose one of them with --pod${templates.length === 0 ? '' : ALL_REPLICAS}`;
  throw new Failure(EXIT.badData, `${manifest.file}: ${remedy}`);
}

/** The one group of a manifest that has no parent there. A Job with `spec.scheduling` makes one. Throws Failure 65. */
export function groupIn(manifest: ListFile): PodReference {
  const { snapshot } = readSnapshotTexts([manifest], 'pass the manifest of a group and its members');
  const groups = [...snapshot.podGroups, ...snapshot.compositePodGroups];
  const roots = groups.filter(({ parent }) => !groups.some(({ name }) => name === parent));
  const [root] = roots;
  if (root !== undefined && roots.length === 1) return { namespace: root.namespace, name: root.name };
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

/** The namespace of a name that was given without one: `default`, or else the only one that has it. Throws Failure 65. */
export function inItsNamespace(wanted: PodReference, objects: readonly PodReference[]): PodReference {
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
    return { pod, warnings: messages.map((message) => warning('name-shared', message)) };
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
