// Which workloads of an input count as pods, and under which names.

import { isStaticOrMirror, podName } from '#agent/decide/pods/pod.ts';
import { isReplicaOf, qualifiedName, workloadLabel } from '#agent/decide/pods/templates.ts';
import type { Pod, PodSnapshot } from '#agent/model/pod.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { Workload } from './workloads.ts';

/**
 * Decides which workloads count as pods. `all` has the pods and the templates of `workloads`, in input order. A template is dropped if
 * its replicas or its owner are in the input, so that the output of `kubectl get all` counts nothing twice, or if the cluster's own
 * pods show that it runs none.
 */
export function countWorkloads(
  file: string,
  all: readonly Pod[],
  workloads: readonly Workload[],
): PodSnapshot {
  const templates = new Set(workloads.map(({ template }) => template));
  const actual = all.filter((pod) => !templates.has(pod));
  const byNamespace = groupedBy(actual, ({ namespace }) => namespace);
  const labels = new Set([...templates].map(workloadLabel));
  const hasClusterPods = actual.some(({ uid }) => uid !== undefined);
  const fates = groupedBy(workloads, ({ template, owners, hasUid }) => {
    const hasReplica =
      byNamespace.get(template.namespace)?.some((pod) => isReplicaOf(pod, template)) === true;
    if (hasReplica || owners.some((owner) => labels.has(owner))) return 'represented';
    return hasUid && hasClusterPods ? 'idle' : 'counted';
  });
  const counted = fates.get('counted') ?? [];
  const kept = new Set(counted.map(({ template }) => template));
  const remaining = all.filter((pod) => !templates.has(pod) || kept.has(pod));
  const named = withDistinctNames(file, remaining, kept);
  const namesOf = (some: readonly Workload[] = []): readonly string[] =>
    some.map(({ template }) => workloadLabel(template));
  const scaled = counted.flatMap(({ template, replicas = 1 }) =>
    replicas === 1 ? [] : `${workloadLabel(template)} has ${replicas}`,
  );
  const note = (code: string, text: string, names: string): readonly Warning[] =>
    names === '' ? [] : [warning(code, `${file}: ${text} (${names})`)];
  const counts = new Map(counted.map(({ template, replicas = 1 }) => [template, replicas]));
  return {
    pods: named.pods,
    ...(scaled.length > 0 && { replicas: remaining.map((pod) => counts.get(pod) ?? 1) }),
    warnings: [
      ...note(
        'objects-left-out',
        'a workload is left out if its pods or its owner count in its place',
        truncatedList(namesOf(fates.get('represented'))),
      ),
      ...note(
        'objects-left-out',
        "a cluster's workload is left out if none of the listed pods belongs to it",
        namesOf(fates.get('idle')).join(', '),
      ),
      ...note(
        'one-replica',
        'a workload counts as one pod, however many replicas it has',
        truncatedList(scaled),
      ),
      ...named.warnings,
    ],
  };
}

/**
 * Makes names unique, since a pod without a UID is identified only by its name. A workload that shares a name is qualified with its
 * kind, and a duplicate gets a number.
 */
function withDistinctNames(file: string, pods: readonly Pod[], templates: ReadonlySet<Pod>): PodSnapshot {
  const isManifest = (pod: Pod): boolean =>
    templates.has(pod) || ((pod.uid ?? pod.nodeName) === undefined && !isStaticOrMirror(pod));
  if (!pods.some(isManifest)) return { pods, warnings: [] };
  const byName = groupedBy(pods, podName);
  const taken = new Set(byName.keys());
  const renamed = new Map<Pod, Pod>();
  const warnings: Warning[] = [];
  for (const [shared, group] of byName) {
    if (group.length === 1 || !group.some(isManifest)) continue;
    const keeper = group.find((pod) => !isManifest(pod)) ?? group.find((pod) => !templates.has(pod));
    let copy = 1;
    for (const pod of group.filter((one) => one !== keeper && isManifest(one))) {
      const base = templates.has(pod) ? qualifiedName(pod) : pod.name;
      let name = base;
      while (taken.has(`${pod.namespace}/${name}`)) {
        copy += 1;
        name = `${base}.${copy}`;
      }
      taken.add(`${pod.namespace}/${name}`);
      renamed.set(pod, { ...pod, name });
    }
    const names = truncatedList(group.map((pod) => (renamed.get(pod) ?? pod).name));
    const remedy = copy > 1 ? '; if one is a copy of another, remove it' : '';
    warnings.push(
      warning(
        'name-shared',
        `${file}: ${group.length} objects are named ${shared}, and each counts as a pod (${names})${remedy}`,
      ),
    );
  }
  return { pods: pods.map((pod) => renamed.get(pod) ?? pod), warnings };
}
