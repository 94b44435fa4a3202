// Compares the directories of a hand-made cgroup tree with those that a kubelet would create for the pods.

import type { Container, Pod } from '#agent/model/pod.ts';
import { isStopped } from '#agent/model/pod.ts';
import { parentPath } from '#agent/text/paths.ts';
import { type CgroupLayout, parsePodCgroup } from '#cgroup/tree/layout.ts';
import { podName } from '../pods/pod.ts';
import { qosClassInForce } from '../pods/qos-class.ts';

/** The runtimes' prefixes, as they look after `plainName`. */
const RUNTIME_PREFIX = /^(?:cricontainerd|containerd|crio|docker)/;
const TIER_PREFIX =
  /^(?:kubepods)?(?:burstable|besteffort|guaranteed)$|^kubepods(?:burstable|besteffort|guaranteed)?/;

export interface TreeRepairs {
  /** The directories to move, in order. Each move's paths assume that the earlier moves have been made. */
  readonly moves: readonly { readonly from: string; readonly to: string }[];
  /** The cgroups that nodeqos would read, parents first. `foundAt` is the directory before any move, if there is one. */
  readonly cgroups: readonly { readonly cgroup: string; readonly foundAt: string | undefined }[];
  /** A message for each pod or container that lacks the UID or ID from which its cgroup's name is derived. */
  readonly unnamed: readonly string[];
}

/**
 * Plans the moves that give the directories the kubelet's names. `directories` are relative to the cgroup mount, parents first.
 * `pods` is undefined if the pods are not known.
 */
export function treeRepairs(
  directories: readonly string[],
  layout: CgroupLayout,
  pods: readonly Pod[] | undefined,
): TreeRepairs {
  const tree = new RearrangedTree(directories);
  const listed = (pods ?? []).map((pod) => ({
    pod,
    cgroup: layout.podCgroup(qosClassInForce(pod), pod.cgroupUid ?? ''),
  }));
  tree.require(layout.kubepods, (path) => /^kube.?pod[^/]*$/.test(path));
  for (const tier of ['burstable', 'besteffort'] as const) {
    const isTier = (path: string): boolean => [tier, `kubepods${tier}`].includes(plainName(path));
    if (tree.paths.some(isTier) || pods?.some((pod) => qosClassInForce(pod).toLowerCase() === tier) === true)
      tree.require(layout[tier], isTier);
  }
  const isInPod = (path: string): boolean =>
    parsePodCgroup(parentPath(path)) !== undefined ||
    listed.some(({ pod }) => isNamedAfter(pod, parentPath(path)));
  const expected = new Set(listed.map(({ cgroup }) => cgroup));
  const unnamed = listed.flatMap(({ pod, cgroup }) => {
    if (cgroup !== undefined) {
      tree.require(cgroup, (path) => isNamedAfter(pod, path) && !expected.has(path) && !isInPod(path));
      requireContainers(tree, layout, pod, cgroup);
    }
    return missingNames(pod, layout, cgroup);
  });
  if (pods === undefined || expected.has(undefined)) requireOtherPods(tree, layout);
  return { moves: tree.moves, cgroups: tree.cgroups, unnamed };
}

/** The directories, as the moves so far would leave them. */
class RearrangedTree {
  readonly moves: { from: string; to: string }[] = [];
  readonly #required = new Set<string>();
  /** Maps each path after the moves to its present path on disk. */
  readonly #origins: Map<string, string>;

  constructor(directories: readonly string[]) {
    this.#origins = new Map(directories.map((path) => [path, path]));
  }

  get paths(): readonly string[] {
    return [...this.#origins.keys()];
  }

  get cgroups(): TreeRepairs['cgroups'] {
    return [...this.#required].map((cgroup) => ({ cgroup, foundAt: this.#origins.get(cgroup) }));
  }

  childrenOf(parent: string): readonly string[] {
    return this.paths.filter((path) => parentPath(path) === parent);
  }

  isRequired(cgroup: string): boolean {
    return this.#required.has(cgroup);
  }

  /** Marks `cgroup` as required. If it does not exist, the first unused directory that `isMeant` accepts is moved there. */
  require(cgroup: string, isMeant: (path: string) => boolean = () => false): void {
    this.#required.add(cgroup);
    if (this.#origins.has(cgroup)) return;
    const from = this.paths.find((path) => !this.isRequired(path) && isMeant(path));
    if (from === undefined) return;
    this.moves.push({ from, to: cgroup });
    for (const [path, origin] of [...this.#origins].filter(([one]) => `${one}/`.startsWith(`${from}/`))) {
      this.#origins.delete(path);
      this.#origins.set(cgroup + path.slice(from.length), origin);
    }
  }
}

function requireContainers(tree: RearrangedTree, layout: CgroupLayout, pod: Pod, cgroup: string): void {
  const containers = runningContainers(pod);
  const children = tree.childrenOf(cgroup);
  for (const { name, containerId } of containers) {
    if (containerId === undefined) continue;
    const paths = layout
      .containerLeafNames(containerId.runtime, containerId.id)
      .map((leaf) => `${cgroup}/${leaf}`);
    const wanted = paths.find((path) => children.includes(path)) ?? paths[0];
    // Match by container name or ID, or else take the only directory for the only container. Do not take it if it has a real ID,
    // since it is then another container's, such as the pause container in a copy of a node's tree.
    const isMeant = (path: string): boolean =>
      [name, containerId.id].some(
        (word) => plainName(path).replace(RUNTIME_PREFIX, '') === plainName(word),
      ) ||
      (containers.length === 1 && children.length === 1 && !/[0-9a-f]{64}/.test(path));
    if (wanted !== undefined) tree.require(wanted, (path) => children.includes(path) && isMeant(path));
  }
  if (containers.some(({ containerId }) => containerId === undefined))
    for (const child of tree.childrenOf(cgroup)) tree.require(child);
}

/** Requires every directory that is named like a pod's cgroup. When pod UIDs are unknown, any of them may be a real pod's. */
function requireOtherPods(tree: RearrangedTree, layout: CgroupLayout): void {
  for (const path of tree.paths) {
    const isKnown = tree.isRequired(path) || parsePodCgroup(parentPath(path)) !== undefined;
    const name = isKnown ? undefined : parsePodCgroup(path);
    const cgroup = name && layout.podCgroup(name.qosClass, name.cgroupUid);
    if (cgroup === undefined) continue;
    tree.require(cgroup, (other) => other === path);
    for (const child of tree.childrenOf(cgroup)) tree.require(child);
  }
}

function missingNames(pod: Pod, layout: CgroupLayout, cgroup: string | undefined): readonly string[] {
  const directory = cgroup ?? layout.podCgroup(qosClassInForce(pod), 'UID') ?? '';
  const [leaf = ''] = layout.containerLeafNames('containerd', 'ID');
  return [
    ...(cgroup === undefined
      ? [`pod ${podName(pod)} needs metadata.uid: UID, and its cgroup must be ${directory}`]
      : []),
    ...runningContainers(pod).flatMap(({ name, type, containerId }) =>
      containerId === undefined
        ? `pod ${podName(pod)} needs {name: ${name}, containerID: "containerd://ID"} in status.${type === 'regular' ? 'containerStatuses' : 'initContainerStatuses'}, and that container's cgroup must be ${directory}/${leaf}`
        : [],
    ),
  ];
}

function runningContainers({ containers }: Pod): readonly Container[] {
  return containers.filter(
    (one) =>
      !isStopped(one) && (one.type === 'regular' || one.type === 'sidecar' || one.containerId !== undefined),
  );
}

function isNamedAfter({ cgroupUid, name }: Pod, path: string): boolean {
  const found = plainName(path).replace(TIER_PREFIX, '');
  return [cgroupUid ?? name, name].map(plainName).some((word) => found === word || found === `pod${word}`);
}

/** The last part of a path, without the punctuation in which the two drivers differ. */
function plainName(path: string): string {
  return path
    .slice(path.lastIndexOf('/') + 1)
    .toLowerCase()
    .replaceAll(/\.slice$|\.scope$|[-_.]/g, '');
}
