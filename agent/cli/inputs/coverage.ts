import { isFinished } from '../../decide/critical.ts';
import { type ListCoverage, listCoverage } from '../../decide/list-coverage.ts';
import type { UsageByUid } from '../../model/pod.ts';
import { podsInTree } from '../../observe/pods/pods-in-tree.ts';
import type { NodeInputs } from './inputs.ts';

/**
 * Compares the list of pods with the cgroup tree. Where that has no pods, or there is none, the pods of a summary (`usage`)
 * stand in for it.
 */
export function coverageOf(
  { root, layout, pods, podsRead }: Pick<NodeInputs, 'root' | 'layout' | 'pods' | 'podsRead'>,
  usage: UsageByUid = new Map(),
): ListCoverage {
  const inTree = root === undefined ? undefined : podsInTree({ tree: root.cgroups, layout });
  const measured = new Set(usage.keys());
  const observed =
    inTree !== undefined && inTree.here.size > 0 ? inTree : { here: measured, running: measured };
  return listCoverage(pods, observed, podsRead?.pods.filter(isFinished));
}
