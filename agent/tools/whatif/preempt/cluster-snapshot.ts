// Fetches the objects that the scheduler would look at from a live cluster.

import { qualifiedName } from '#agent/decide/pods/templates.ts';
import { Failure } from '#agent/exit.ts';
import type { ClusterAccess, LoadContext } from '#agent/inputs/params.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { ListFile } from '#agent/observe/files/list-file.ts';
import { fetchKinds } from '#agent/tools/shared/from-cluster.ts';
import { readSnapshotTexts, type SnapshotFile, type SnapshotRead } from '../read/read-snapshot.ts';
import { remark } from '../rules/notice.ts';
import type { PodReference } from '../rules/preempt/pending-pod.ts';

/** Kinds needed for default topology spreading. `--pod` can also name a workload of one of these kinds. */
const WORKLOADS = 'services,deployments,replicasets,statefulsets';

/** Kinds that decide which pods are created. Each is fetched separately, since a role may allow only some. */
const FOR_NEW_PODS = ['horizontalpodautoscalers', 'resourcequotas', 'limitranges', 'jobs'];

/**
 * Kinds that are fetched only if a pod needs them, or if a file applies an object of a kind in `updated`. Each entry of `lists` is
 * one request, so that a kind that the cluster does not serve cannot fail the others.
 */
const FOR_PODS: readonly {
  readonly lists: readonly string[];
  readonly updated: readonly string[];
  readonly isNeeded: (pod: SchedulingPod) => boolean;
}[] = [
  {
    lists: ['pvc,pv,storageclasses,csinodes,volumeattachments,csidrivers,csistoragecapacities'],
    updated: ['PersistentVolumeClaim', 'PersistentVolume', 'StorageClass', 'CSIDriver'],
    isNeeded: (pod) => pod.nodeName === undefined && (pod.volumeClaims ?? pod.inlineStorage) !== undefined,
  },
  {
    lists: ['resourceclaims,resourceclaimtemplates,resourceslices,deviceclasses', 'devicetaintrules'],
    updated: ['ResourceClaim', 'ResourceClaimTemplate'],
    isNeeded: (pod) => pod.nodeName === undefined && pod.resourceClaims !== undefined,
  },
  {
    lists: ['runtimeclasses'],
    updated: ['RuntimeClass'],
    isNeeded: (pod) => pod.runtimeClassUnknown !== undefined,
  },
  {
    lists: ['podgroups', 'compositepodgroups'],
    updated: ['PodGroup', 'CompositePodGroup'],
    isNeeded: (pod) => pod.podGroupName !== undefined,
  },
];

/** The cluster with the objects of `files` added. Throws Failure 65, 69 and 77. */
export async function clusterSnapshot(
  files: readonly SnapshotFile[],
  preemptors: readonly PodReference[],
  access: ClusterAccess,
  context: LoadContext,
): Promise<SnapshotRead> {
  const failures: Failure[] = [];
  const required = async (kinds: string): Promise<ListFile> => {
    const answer = await fetchKinds({ kinds }, access, context);
    if (answer instanceof Failure) throw answer;
    return answer;
  };
  const optional = async (kinds: string, namespace?: string): Promise<readonly ListFile[]> => {
    const answer = await fetchKinds({ kinds, namespace, isOptional: true }, access, context);
    if (!(answer instanceof Failure)) return [answer];
    failures.push(answer);
    return [];
  };
  const inNamespaces = async (
    kinds: string,
    objects: readonly PodReference[],
  ): Promise<readonly ListFile[]> => {
    const lists: ListFile[] = [];
    for (const namespace of new Set(objects.map((one) => one.namespace)))
      lists.push(...(await optional(kinds, namespace)));
    return lists;
  };
  const forNewPods = async (): Promise<readonly ListFile[]> => {
    const lists: ListFile[] = [];
    for (const kind of FOR_NEW_PODS) lists.push(...(await inNamespaces(kind, preemptors)));
    return lists;
  };
  const inputs = [
    await required('nodes,pdb,priorityclasses,namespaces'),
    ...files,
    await required('pods'),
    ...(await inNamespaces(WORKLOADS, preemptors)),
    ...(files.length > 0 ? await forNewPods() : []),
  ];
  const first = readSnapshotTexts(inputs);
  const templates = first.workloads
    .filter(
      ({ isToApply, template }) =>
        preemptors.some(({ name }) => [template.name, qualifiedName(template)].includes(name)) ||
        (isToApply && template.podGroupName !== undefined),
    )
    .map(({ template }) => template);
  const pods = [...first.snapshot.pods, ...templates];
  // Only now is it known whether `--pod` names a workload. A pending pod needs none of these kinds, since it already exists.
  const more: ListFile[] = files.length === 0 && templates.length > 0 ? [...(await forNewPods())] : [];
  // Fetch the installed DaemonSets, to tell whether the manifest changes one.
  if (templates.some(({ controllerKind }) => controllerKind === 'DaemonSet'))
    more.push(...(await inNamespaces('daemonsets', preemptors)));
  const needed = FOR_PODS.filter(
    ({ isNeeded, updated }) => pods.some(isNeeded) || updated.some((kind) => first.appliedKinds.has(kind)),
  );
  for (const kinds of needed.flatMap(({ lists }) => lists)) more.push(...(await optional(kinds)));
  const read = more.length === 0 ? first : readSnapshotTexts([...more, ...inputs]);
  const unread = failures.map(({ message }) => remark('kinds-unavailable', message));
  const snapshot = { ...read.snapshot, hasAllGroups: failures.length === 0 };
  return { ...read, snapshot, warnings: [...unread, ...read.warnings] };
}
