import {
  brokenHierarchyWarnings,
  type GroupAncestry,
  sortedNameList,
} from '#agent/decide/pods/group-priority.ts';
import { type AnyGroup, effectivePriority, GroupTree } from '#agent/decide/pods/group-tree.ts';
import { isFinished, podName } from '#agent/decide/pods/pod.ts';
import type { PodGroup } from '#agent/model/cluster.ts';
import { asRemark, type Notice, remark } from '../notice.ts';
import type { SchedulerRules } from '../releases.ts';
import { type Groups, groupLabel } from './hierarchy.ts';

/**
 * Warns about missing or invalid groups of potential victims, and names the assumption made; the preemptor is covered by
 * its plan. A group with contradictory settings is reported regardless of its members.
 */
export function hierarchyWarnings(
  { pods, podGroups, compositePodGroups }: Groups,
  rules: SchedulerRules,
): readonly Notice[] {
  const tree = new GroupTree({ podGroups, compositePodGroups }, rules.groups.maxDepth);
  const named = namedBy(pods.filter((pod) => pod.nodeName !== undefined && !isFinished(pod)));
  const occupied = podGroups.filter((group) => named.has(podName(group)));
  const known = new Set(occupied.map(podName));
  const roots = new Set(occupied.flatMap((group) => tree.withAncestors(group).at(-1) ?? []));
  const contradictory = [...podGroups, ...compositePodGroups].filter(
    ({ policy, disruptionMode }) => policy?.kind === 'basic' && disruptionMode === 'all',
  );
  return [
    ...missingGroups([...named].filter((name) => !known.has(name))),
    ...missingParents(
      [...roots].filter((root) => root.parent !== undefined && tree.parentOf(root) === undefined),
    ),
    ...brokenHierarchyWarnings(
      occupied.map((group) => endOfWalk(group, tree)),
      tree.maxDepth,
    ).map(asRemark),
    ...contradictory.map(allWithBasic),
  ];
}

function namedBy(pods: Groups['pods']): ReadonlySet<string> {
  return new Set(
    pods.flatMap(({ namespace, podGroupName }) =>
      podGroupName === undefined ? [] : [podName({ namespace, name: podGroupName })],
    ),
  );
}

function missingGroups(names: readonly string[]): readonly Notice[] {
  if (names.length === 0) return [];
  const message = `running pods are in groups missing from the snapshot (${sortedNameList(names)}), so each is treated as a single pod with its own priority; add the output of: kubectl get podgroups -A -o yaml`;
  return [remark('group-not-in-snapshot', message)];
}

function missingParents(roots: readonly AnyGroup[]): readonly Notice[] {
  if (roots.length === 0) return [];
  const message = `groups of running pods refer to parents missing from the snapshot (${sortedNameList(roots.map(groupLabel))}), so they are treated as root groups; add the output of: kubectl get compositepodgroups -A -o yaml`;
  return [remark('parent-not-in-snapshot', message)];
}

function endOfWalk(group: PodGroup, tree: GroupTree): GroupAncestry {
  const groups = tree.withAncestors(group);
  return {
    name: podName(group),
    root: podName(groups.at(-1) ?? group),
    priority: effectivePriority({}, groups),
    broken: tree.brokenAbove(group),
  };
}

/** Members of a basic group are scheduled individually, so they are also disrupted individually (KEP-5710). */
function allWithBasic(group: AnyGroup): Notice {
  const message = `${groupLabel(group)}: its disruption mode all requires the policy gang, not basic (KEP-5710), so an API server may reject it; the plan uses it as written`;
  return remark('mode-without-gang', message);
}
