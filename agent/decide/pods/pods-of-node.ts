import type { Pod, PodSnapshot } from '#agent/model/pod.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { podWarning, type Warning, warning } from '#cgroup/warning.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import { asAllocated } from './allocated.ts';
import { oncePerPod } from './per-pod.ts';
import { isFinished, isStaticOrMirror, podName } from './pod.ts';
import { hasUnresolvedClass } from './priority.ts';
import { computeQosClass } from './qos-class.ts';

/** A node's active pods in input order, with warnings. */
export interface CountedPods {
  readonly pods: readonly Pod[];
  readonly warnings: readonly Warning[];
}

const allocatedOf = oncePerPod(asAllocated);
const warningsOf = oncePerPod((pod) => [...podWarnings(pod), ...missingUid(pod)]);

/**
 * The pods that hold resources on one node: those scheduled to it, and those from files that name no node. Terminating
 * pods count, finished ones do not, and a static pod replaces its mirror. Each has its allocated resources, regardless
 * of a pending resize. Rejects duplicate UIDs, and pods of several nodes unless `nodeName` selects one.
 */
export function podsOfNode(pods: readonly Pod[], nodeName: string | undefined): Parsed<CountedPods> {
  const selected = selectNode(pods, nodeName);
  if (!selected.ok) {
    return selected;
  }
  const distinct = distinctPods(selected.value);
  if (!distinct.ok) {
    return distinct;
  }
  const counted = distinct.value.filter((pod) => !isFinished(pod) && !isUnscheduled(pod)).map(allocatedOf);
  return parsed({
    pods: counted,
    warnings: [
      ...otherNodeWarning(pods, selected.value, nodeName),
      ...distinct.value.filter(isUnscheduled).map(unscheduledWarning),
      ...counted.flatMap(warningsOf),
    ],
  });
}

/** The pods whose spec.nodeName is this node or is not set. */
export function podsNamingNode(pods: readonly Pod[], nodeName: string): readonly Pod[] {
  return pods.filter((pod) => pod.nodeName === undefined || pod.nodeName === nodeName);
}

function selectNode(pods: readonly Pod[], nodeName: string | undefined): Parsed<readonly Pod[]> {
  if (nodeName !== undefined) {
    return parsed(podsNamingNode(pods, nodeName));
  }
  const nodes = nodeNames(pods);
  return nodes.length > 1
    ? refused(
        `the pods are on ${nodes.length} nodes (${truncatedList(nodes)}); say which one with --node-name`,
      )
    : parsed(pods);
}

/** Warns if the node name matches none of the scheduled pods, which is probably a typo. */
export function otherNodeWarning(
  pods: readonly Pod[],
  selected: readonly Pod[],
  nodeName: string | undefined,
): readonly Warning[] {
  if (nodeName === undefined || selected.some((pod) => pod.nodeName !== undefined)) return [];
  const nodes = nodeNames(pods);
  if (nodes.length === 0) return [];
  const message = `no pod is on node ${nodeName}; the pods are on ${truncatedList(nodes)}`;
  return [warning('no-pods-of-node', message)];
}

/** Whether the pod exists in the API but is not scheduled, and so holds no resources. */
function isUnscheduled(pod: Pod): boolean {
  return pod.nodeName === undefined && pod.phase === 'Pending' && pod.uid !== undefined && !pod.isStatic;
}

function unscheduledWarning(pod: Pod): Warning {
  const message = `pod ${podName(pod)} is waiting for a node and is left out; to count it, give its manifest without a status`;
  return podWarning('pods-without-node', podName(pod), message);
}

function missingUid(pod: Pod): readonly Warning[] {
  if (pod.cgroupUid !== undefined) {
    return [];
  }
  const message = `pod ${podName(pod)} has no UID: it counts in sums, but its cgroup is not known`;
  return [podWarning('pod-without-uid', podName(pod), message)];
}

function nodeNames(pods: readonly Pod[]): readonly string[] {
  return [...new Set(pods.flatMap((pod) => pod.nodeName ?? []))].sort();
}

/**
 * Deduplicates pods, keeping input order. A static pod and its mirror share a cgroup, and only the static one is kept.
 * Any other duplicate UID is rejected, since cgroups and statistics would be ambiguous; only static pods on different
 * nodes may share one, as it is derived from the manifest. Pods without a UID are all distinct.
 */
export function distinctPods(pods: readonly Pod[]): Parsed<readonly Pod[]> {
  const mirrors = new Set<Pod>();
  for (const [cgroupUid, group] of sharing(pods, (pod) => pod.cgroupUid)) {
    const mirror = mirrorOfPair(group);
    if (mirror === undefined) {
      return duplicateUid(cgroupUid, group);
    }
    mirrors.add(mirror);
  }
  const distinct = pods.filter((pod) => !mirrors.has(pod));
  for (const [uid, group] of sharing(distinct, (pod) => pod.uid)) {
    return duplicateUid(uid, group);
  }
  return parsed(distinct);
}

/** Keeps only the first copy of each static pod. Captures by earlier versions list such a pod once for each copy of its manifest. */
export function withoutManifestCopies({ pods, warnings }: PodSnapshot): PodSnapshot {
  const manifests = pods.filter(({ isStatic, isMirror }) => isStatic && !isMirror);
  const copies = sharing(manifests, podName).flatMap(([, group]) =>
    group.slice(1).filter(({ uid }) => uid === undefined),
  );
  const ofCopies = copies
    .map(podName)
    .map((name) => podWarning('manifest-duplicate', name, `a second manifest of pod ${name} is left out`));
  return { pods: pods.filter((pod) => !copies.includes(pod)), warnings: [...warnings, ...ofCopies] };
}

/** The mirror, if the group is exactly a static pod and its mirror. */
function mirrorOfPair(group: readonly Pod[]): Pod | undefined {
  const isPair = group.length === 2 && group.some((pod) => pod.isStatic && !pod.isMirror);
  return isPair ? group.find((pod) => pod.isMirror) : undefined;
}

/** The groups of two or more pods that share a UID on one node, in input order. */
function sharing(
  pods: readonly Pod[],
  uidOf: (pod: Pod) => string | undefined,
): readonly (readonly [string, readonly Pod[]])[] {
  if (new Set(pods.map(uidOf)).size === pods.length) return [];
  return [...groupedBy(pods, uidOf)].flatMap(([uid, group]) =>
    byNode(group)
      .filter((ofNode) => ofNode.length > 1)
      .map((ofNode) => [uid, ofNode] as const),
  );
}

/**
 * Splits pods that share a UID by node, if all are static or mirror pods on several nodes. A manifest without a node
 * and a mirror with one still belong together.
 */
function byNode(group: readonly Pod[]): readonly (readonly Pod[])[] {
  const nodes = groupedBy(group, (pod) => pod.nodeName);
  return group.every(isStaticOrMirror) && nodes.size > 1
    ? [...nodes.values(), group.filter((pod) => pod.nodeName === undefined)]
    : [group];
}

function duplicateUid(uid: string, group: readonly Pod[]): ReturnType<typeof refused> {
  const names = group.map(podName).sort().join(', ');
  return refused(`the UID ${uid} occurs ${group.length} times (${names}); each pod must be there once`);
}

/** Warns of a status.qosClass that contradicts the pod's resources, and of an unresolved priority class. */
export function podWarnings(pod: Pod): readonly Warning[] {
  const name = podName(pod);
  const warnings: Warning[] = [];
  const computed = computeQosClass(pod);
  // Do not compare the QoS class of static and possibly critical pods, since a container runtime reports them without their
  // requests.
  const isWhole = pod.mayBeCritical !== true && !pod.isStatic;
  if (isWhole && pod.reportedQosClass !== undefined && pod.reportedQosClass !== computed) {
    const message = `pod ${name}: its status says ${pod.reportedQosClass}, its resources make it ${computed}; plan and rank use the status`;
    warnings.push(podWarning('qos-class-differs', name, message));
  }
  if (hasUnresolvedClass(pod)) {
    const message = `pod ${name}: no priority is given for its priority class ${pod.priorityClassName ?? ''}, so 0 is assumed, and it is evicted after pods of known priority; add that PriorityClass to the input or correct the name: the API rejects a pod whose class does not exist`;
    warnings.push(podWarning('priority-not-resolved', name, message));
  }
  return warnings;
}
