import { type Warning, warning } from '../../../cgroup/warning.ts';
import type { PriorityClass } from '../../model/cluster.ts';
import type { GroupPriority, Pod } from '../../model/pod.ts';
import { byText } from '../../text/ordered-by.ts';
import { truncatedList } from '../../text/sentences.ts';
import {
  type AnyGroup,
  type BrokenHierarchy,
  effectivePriority,
  type GroupTree,
  MAX_GROUP_DEPTH,
} from './group-tree.ts';
import { podName } from './pod.ts';
import { priorityOf, type Resolved, resolvePriority } from './priority.ts';
import { HIGHEST_USER_PRIORITY } from './priority-class.ts';
import type { Compatibility } from './resources.ts';

/**
 * A group with the priority that it has. One without a number has been through no admission, whatever its UID says: admission
 * always leaves one. Where the global default makes it, and where it is more than the API takes for a group, that is said.
 */
export function resolvedGroup<T extends AnyGroup>(group: T, classes: readonly PriorityClass[]): Resolved<T> {
  const called = `${group.kind} ${podName(group)}`;
  const isNew = group.priority === undefined;
  const resolved = resolvePriority(group, { called: () => called, isNew }, classes);
  const warnings = [
    ...resolved.warnings,
    ...byDefault(group, resolved.value, called),
    ...tooHigh(group, called),
  ];
  return { value: resolved.value, warnings };
}

function byDefault(
  stated: AnyGroup,
  { priority, priorityClassName }: AnyGroup,
  called: string,
): readonly Warning[] {
  if (stated.priority !== undefined || stated.priorityClassName !== undefined) return [];
  if (priority === undefined || priorityClassName === undefined) return [];
  const message = `${called}: it states no priority, so that of the global default counts (${priority}, PriorityClass ${priorityClassName}), as admission gives it`;
  return [warning('priority-by-default', message)];
}

function tooHigh({ priority }: AnyGroup, called: string): readonly Warning[] {
  if (priority === undefined || priority <= HIGHEST_USER_PRIORITY) return [];
  const message = `${called}: its priority is ${priority}, and the API takes no more than ${HIGHEST_USER_PRIORITY} for a group; it counts as it is stated`;
  return [warning('group-priority-too-high', message)];
}

/** Whether a pod in a group counts with the priority of its group. */
export interface GroupRules {
  readonly groups: 'ignore' | 'count';
  /** The kubelet knows no groups. */
  readonly compat: Compatibility;
}

/** The pod with what its groups make of it, as far as they are known; a pod in none of them is the same object. */
export function withGroupPriority(pod: Pod, tree: GroupTree): Pod {
  const groups = tree.groupsOf(pod);
  const own = groups[0];
  const root = groups.at(-1);
  if (own === undefined || root === undefined) return pod;
  const broken = tree.brokenAbove(own);
  const standing = { name: podName(own), root: podName(root), priority: effectivePriority(pod, groups) };
  return { ...pod, group: broken === undefined ? standing : { ...standing, broken } };
}

/** The pod's place among groups, where that counts. */
export function effectiveGroup(
  { group }: Pick<Pod, 'group'>,
  { groups, compat }: GroupRules,
): GroupPriority | undefined {
  return groups === 'count' && compat === 'nodeqos' ? group : undefined;
}

/** The priority that a ranking goes by. */
export function rankingPriority(pod: Pod, rules: GroupRules): number {
  return effectiveGroup(pod, rules)?.priority ?? priorityOf(pod);
}

/** What a person should know of the groups of pods, where groups count. */
export function podGroupWarnings(pods: readonly Pod[], rules: GroupRules): readonly Warning[] {
  if (rules.groups === 'ignore' || rules.compat === 'kubelet') return [];
  return [...missingGroups(pods), ...brokenGroups(pods)];
}

/** One warning for the pods in groups that the input does not hold: each counts with its own priority. */
function missingGroups(pods: readonly Pod[]): readonly Warning[] {
  const missing = pods.filter(({ podGroupName, group }) => podGroupName !== undefined && group === undefined);
  if (missing.length === 0) return [];
  const names = missing.map(({ namespace, podGroupName }) => `${namespace}/${podGroupName}`);
  const who = missing.length === 1 ? '1 pod is' : `${missing.length} pods are`;
  const message = `${who} in groups that are not among the objects beside the pods (${sortedNameList(names)}), so that their own priority counts; add the PodGroup objects`;
  return [warning('group-not-known', message)];
}

function brokenGroups(pods: readonly Pod[]): readonly Warning[] {
  const groups = pods.flatMap(({ group }) => (group === undefined ? [] : [group]));
  return brokenHierarchyWarnings(
    groups.map(({ name, root, priority, broken }) => ({ name, root, priority, broken })),
  );
}

/** A group with where the walk up from it ends. */
export interface GroupAncestry {
  readonly name: string;
  readonly root: string;
  readonly priority: number;
  readonly broken: BrokenHierarchy | undefined;
}

/** One warning for each group above which no root is found, each once and by name: which priority counts instead. */
export function brokenHierarchyWarnings(groups: readonly GroupAncestry[]): readonly Warning[] {
  const broken = new Map(groups.filter((one) => one.broken !== undefined).map((one) => [one.name, one]));
  return [...broken.values()]
    .toSorted(byText(({ name }) => name))
    .map(({ name, root, priority, broken: how }) => {
      const what =
        how === 'circle'
          ? 'go round in a circle'
          : `go up more than the ${MAX_GROUP_DEPTH} levels that there may be`;
      const message = `the groups above PodGroup ${name} ${what}, so the walk up ends at ${root}, whose priority ${priority} counts; correct parentCompositePodGroupName`;
      return warning('group-hierarchy-broken', message);
    });
}

/** The first names of some, each once and in order. */
export function sortedNameList(names: readonly string[]): string {
  return truncatedList([...new Set(names)].toSorted());
}
