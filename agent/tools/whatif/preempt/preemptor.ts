// Which pod or workload `--pod` means.

import { podName } from '#agent/decide/pods/pod.ts';
import { qualifiedName, workloadLabel } from '#agent/decide/pods/templates.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { ListFile } from '#agent/observe/files/list-file.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { readSnapshotTexts, type SnapshotRead } from '../read/read-snapshot.ts';
import type { PodReference } from '../rules/preempt/pending-pod.ts';

export interface PreemptorReference extends PodReference {
  /** Known if it was given as a manifest. */
  readonly kind?: string;
}

interface Preemptor {
  readonly pod: PodReference;
  /** Set for a workload: its new pod, which is not in the snapshot. */
  readonly template?: SchedulingPod;
  readonly warnings: readonly Warning[];
}

const ALL_REPLICAS =
  '. That tries one replica; to try them all, save the workload to a file of its own, as helm template --show-only does';

/** The one pod or workload of a manifest. Throws Failure 65. */
export function preemptorIn(manifest: ListFile): PreemptorReference {
  const { snapshot, templates } = readSnapshotTexts([manifest], 'pass the manifest of a pod or a workload');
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

function named(wanted: PreemptorReference, { snapshot, templates }: SnapshotRead): Preemptor | undefined {
  const { namespace, name, kind } = wanted;
  const isNamed = (one: PodReference): boolean => one.namespace === namespace && one.name === name;
  const pod = snapshot.pods.find(isNamed);
  const workloads = templates.filter(
    (one) => (isNamed(one) || isNamed(qualified(one))) && (kind === undefined || one.controllerKind === kind),
  );
  const optionFor = (one: SchedulingPod): string => `--pod ${podName(qualified(one))}`;
  if (pod !== undefined && (kind ?? 'Pod') === 'Pod') {
    const messages = workloads.map(
      (one) => `the result is for the Pod; for ${workloadLabel(one)}, use ${optionFor(one)}`,
    );
    return { pod, warnings: messages.map((message) => warning('name-shared', message)) };
  }
  const options = [...new Set(workloads.map(optionFor))];
  if (options.length > 1)
    throw new Failure(
      EXIT.badData,
      `${options.length} workloads are named ${podName(wanted)}; choose one with ${options.join(' or ')}`,
    );
  // A manifest is read before the cluster's version of the same workload.
  const [first] = workloads;
  if (first === undefined) return undefined;
  const template = pod === undefined ? { ...first, name } : qualified(first);
  return { pod: template, template, warnings: [] };
}

function qualified(template: SchedulingPod): SchedulingPod {
  return { ...template, name: qualifiedName(template) };
}
