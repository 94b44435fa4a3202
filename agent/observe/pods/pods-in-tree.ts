import { type ObservedPods, whyPodListIsForeign } from '#agent/decide/pods/list-coverage.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import type { Pod } from '#agent/model/pod.ts';
import { directoriesIn, type FileTree } from '#cgroup/tree/file-tree.ts';
import { type CgroupLayout, parsePodCgroup } from '#cgroup/tree/layout.ts';
import { isPopulated } from '#cgroup/tree/placement.ts';

/** The cgroup tree in which pods are looked up. */
export interface PodTree {
  readonly tree: Pick<FileTree, 'readDirectory' | 'readFile' | 'inodeOf'>;
  readonly layout: CgroupLayout;
}

/** The cgroups of pods below kubepods and its tiers, as the tree has them now. */
export function podCgroups({
  tree,
  layout: { kubepods, burstable, besteffort },
}: {
  readonly tree: Pick<FileTree, 'readDirectory'>;
  readonly layout: Pick<CgroupLayout, 'kubepods' | 'burstable' | 'besteffort'>;
}): readonly { readonly cgroup: string; readonly cgroupUid: string }[] {
  return [kubepods, burstable, besteffort].flatMap((tier) => {
    return directoriesIn(tree, tier).flatMap((name) => {
      const cgroup = `${tier}/${name}`;
      const pod = parsePodCgroup(cgroup);
      return pod === undefined ? [] : [{ cgroup, cgroupUid: pod.cgroupUid }];
    });
  });
}

/** Whether any pod's cgroup has processes. The cgroup of a finished pod remains for a while, but is empty. */
export function hasRunningPods(where: PodTree): boolean {
  return podCgroups(where).some(({ cgroup }) => isPopulated(where.tree, cgroup));
}

/** Whether any pod of a list has a cgroup here, where its own QoS class puts it. */
export function anyHasCgroup(pods: readonly Pod[], { tree, layout }: PodTree): boolean {
  return pods.some((pod) => {
    const cgroup =
      pod.cgroupUid === undefined ? undefined : layout.podCgroup(qosClassInForce(pod), pod.cgroupUid);
    return cgroup !== undefined && tree.inodeOf(cgroup) !== undefined;
  });
}

/** An error message if the cgroup tree shows that the list is another node's. */
export function foreignListHere(pods: readonly Pod[], where: PodTree): string | undefined {
  if (pods.length === 0 || anyHasCgroup(pods, where)) return undefined;
  return whyPodListIsForeign(pods, podsInTree(where));
}

/** The pods that have a cgroup now. Those in `presumedRunning` are not checked for processes. */
export function podsInTree(where: PodTree, presumedRunning: readonly Pod[] = []): ObservedPods {
  const presumed = new Set(presumedRunning.map(({ cgroupUid }) => cgroupUid));
  const found = podCgroups(where);
  const populated = found.filter(
    ({ cgroup, cgroupUid }) => presumed.has(cgroupUid) || isPopulated(where.tree, cgroup),
  );
  const uids = (of: typeof found): ReadonlySet<string> => new Set(of.map(({ cgroupUid }) => cgroupUid));
  return { here: uids(found), running: uids(populated) };
}

/** How many pods have processes in the tree and are missing from a list. */
export function unlistedPodCount(pods: readonly Pod[], where: PodTree): number {
  const listed = new Set(pods.map(({ cgroupUid }) => cgroupUid));
  return podCgroups(where).filter(
    ({ cgroup, cgroupUid }) => !listed.has(cgroupUid) && isPopulated(where.tree, cgroup),
  ).length;
}
