import { posix } from 'node:path';
import type { FileTree } from '../../../../cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '../../../../cgroup/tree/layout.ts';
import { childCgroups, processCgroup, soleOccupiedCgroup } from '../../../../cgroup/tree/placement.ts';
import { RUNTIMES } from '../../../../cgroup/tree/runtimes.ts';
import { podCgroups } from '../../../observe/pods/pods-in-tree.ts';
import type { Placements } from '../rules/facts.ts';

/** How many pods have their processes elsewhere than in their containers' cgroups, by the tree alone. */
export function countPlacements(tree: FileTree, layout: CgroupLayout): Placements {
  const pods = podCgroups({ tree, layout }).map(({ cgroup }) => cgroup);
  const hasSubgroup = (pod: string): boolean =>
    childCgroups(tree, pod).some((child) => processCgroup(tree, child) !== child);
  return {
    podsWithSubgroups: pods.filter(hasSubgroup).length,
    sandboxedPods: pods.filter((pod) => isSandbox(soleOccupiedCgroup(tree, pod))).length,
  };
}

/** Where pods have no pause container, a cgroup that is alone in its pod is most likely an ordinary container. */
function isSandbox(soleCgroup: string | undefined): boolean {
  if (soleCgroup === undefined) return false;
  const name = posix.basename(soleCgroup);
  return Object.values(RUNTIMES).every(
    ({ prefix, hasPauseContainer }) => hasPauseContainer || !name.startsWith(`${prefix}-`),
  );
}
