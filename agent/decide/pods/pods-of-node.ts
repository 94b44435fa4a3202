import { podWarning, type Warning, warning } from '../../../cgroup/warning.ts';
import { type Parsed, parsed, refused } from '../../../config/result.ts';
import type { Pod, PodSnapshot } from '../../model/pod.ts';
import { asAllocated } from './allocated.ts';
import { isFinished, isStaticOrMirror, podName } from './pod.ts';
import { hasUnresolvedClass } from './priority.ts';
import { computeQosClass } from './qos-class.ts';

/** The pods that count on a node, in the order of the input, and what a person should know about them. */
export interface CountedPods {
  readonly pods: readonly Pod[];
  readonly warnings: readonly Warning[];
}

/**
 * The pods that hold something of one node: those that are scheduled to it or name no node because they come from files,
 * each once (a static pod stands for its mirror), until they have succeeded or failed; a terminating one still counts.
 * Each has the resources that are allocated to it, whatever a pending resize asks for.
 * `nodeName` says which node; without it the pods may name one node only. Refused: pods of several nodes without a
 * choice, and a UID that occurs twice.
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
  const counted = distinct.value.filter((pod) => !isFinished(pod) && !isUnscheduled(pod)).map(asAllocated);
  return parsed({
    pods: counted,
    warnings: [
      ...otherNodeWarning(pods, selected.value, nodeName),
      ...distinct.value.filter(isUnscheduled).map(unscheduledWarning),
      ...counted.flatMap((pod) => [...podWarnings(pod), ...missingUid(pod)]),
    ],
  });
}

/** The pods that are on a node of this name, and those that name none. */
export function podsNamingNode(pods: readonly Pod[], nodeName: string): readonly Pod[] {
  return pods.filter((pod) => pod.nodeName === undefined || pod.nodeName === nodeName);
}

function selectNode(pods: readonly Pod[], nodeName: string | undefined): Parsed<readonly Pod[]> {
  if (nodeName !== undefined) {
    return parsed(podsNamingNode(pods, nodeName));
  }
  const nodes = nodeNames(pods);
  return nodes.length > 1
    ? refused(`the pods are on ${nodes.length} nodes (${listed(nodes)}); say which one with --node-name`)
    : parsed(pods);
}

/** A warning where the choice of a node leaves out every pod that names one: most likely its name is mistyped. */
export function otherNodeWarning(
  pods: readonly Pod[],
  selected: readonly Pod[],
  nodeName: string | undefined,
): readonly Warning[] {
  const nodes = nodeNames(pods);
  if (nodeName === undefined || nodes.length === 0 || selected.some((pod) => pod.nodeName !== undefined)) {
    return [];
  }
  const message = `no pod is on node ${nodeName}; the pods are on ${listed(nodes)}`;
  return [warning('no-pods-of-node', message)];
}

/** Whether the API knows the pod and no scheduler has found a node for it: it holds nothing anywhere. */
export function isUnscheduled(pod: Pod): boolean {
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

/** Up to five names; a list of a whole cluster would hide the sentence. */
function listed(names: readonly string[]): string {
  return names.length > 5 ? `${names.slice(0, 5).join(', ')} and ${names.length - 5} more` : names.join(', ');
}

/**
 * The pods, each once, in the order of the input. A static pod and its mirror, which have one cgroup, are one pod: the
 * static one. Any other UID that occurs twice is refused, since neither cgroups nor statistics could be told apart; only
 * static pods of different nodes may share one, for it is made from the manifest. Pods without UID are all different.
 */
export function distinctPods(pods: readonly Pod[]): Parsed<readonly Pod[]> {
  const mirrors = new Set<Pod>();
  for (const [cgroupUid, group] of sharing(pods, (pod) => pod.cgroupUid)) {
    const mirror = mirrorOfPair(group);
    if (mirror === undefined) {
      return doubledUid(cgroupUid, group);
    }
    mirrors.add(mirror);
  }
  const distinct = pods.filter((pod) => !mirrors.has(pod));
  for (const [uid, group] of sharing(distinct, (pod) => pod.uid)) {
    return doubledUid(uid, group);
  }
  return parsed(distinct);
}

/** Captures by earlier versions hold a static pod once for each copy of its manifest; the first one counts. */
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

/** The mirror among two pods of which the other one is its static pod; undefined for any other group. */
function mirrorOfPair(group: readonly Pod[]): Pod | undefined {
  const isPair = group.length === 2 && group.some((pod) => pod.isStatic && !pod.isMirror);
  return isPair ? group.find((pod) => pod.isMirror) : undefined;
}

/** The groups of two and more pods that share a UID on one node, in the order of the input. */
function sharing(
  pods: readonly Pod[],
  uidOf: (pod: Pod) => string | undefined,
): readonly (readonly [string, readonly Pod[]])[] {
  return [...groupedBy(pods, uidOf)].flatMap(([uid, group]) =>
    byNode(group)
      .filter((ofNode) => ofNode.length > 1)
      .map((ofNode) => [uid, ofNode] as const),
  );
}

/**
 * Pods that share a UID, split by node where they may: all are static or mirror ones, of two nodes and more. A manifest
 * that names no node and a mirror that names one still belong together.
 */
function byNode(group: readonly Pod[]): readonly (readonly Pod[])[] {
  const nodes = groupedBy(group, (pod) => pod.nodeName);
  return group.every(isStaticOrMirror) && nodes.size > 1
    ? [...nodes.values(), group.filter((pod) => pod.nodeName === undefined)]
    : [group];
}

/** The pods by a text of theirs; those that have none are in no group. */
function groupedBy(
  pods: readonly Pod[],
  keyOf: (pod: Pod) => string | undefined,
): ReadonlyMap<string, readonly Pod[]> {
  const groups = new Map<string, Pod[]>();
  for (const pod of pods) {
    const key = keyOf(pod);
    if (key !== undefined) {
      groups.set(key, [...(groups.get(key) ?? []), pod]);
    }
  }
  return groups;
}

function doubledUid(uid: string, group: readonly Pod[]): ReturnType<typeof refused> {
  const names = group.map(podName).sort().join(', ');
  return refused(`the UID ${uid} occurs ${group.length} times (${names}); each pod must be there once`);
}

/**
 * What a person should know about what a pod says of itself: a class in its status that its resources do not give, and
 * a priority class whose number is nowhere in the input.
 */
export function podWarnings(pod: Pod): readonly Warning[] {
  const name = podName(pod);
  const warnings: Warning[] = [];
  const computed = computeQosClass(pod);
  if (pod.reportedQosClass !== undefined && pod.reportedQosClass !== computed) {
    const message = `pod ${name}: its status says ${pod.reportedQosClass}, its resources make it ${computed}; plan and rank go by the status`;
    warnings.push(podWarning('qos-class-differs', name, message));
  }
  if (hasUnresolvedClass(pod)) {
    const message = `pod ${name}: no priority is given for its priority class ${pod.priorityClassName ?? ''}, so 0 is taken, and it is evicted after pods of known priority; add the PriorityClass objects to the pods to have it resolved`;
    warnings.push(podWarning('priority-not-resolved', name, message));
  }
  return warnings;
}
