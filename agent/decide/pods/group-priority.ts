import type { PriorityClass } from '#agent/model/cluster.ts';
import type { GroupPriority, Pod } from '#agent/model/pod.ts';
import { byText } from '#agent/text/ordered-by.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import {
  type AnyGroup,
  type BrokenHierarchy,
  effectivePriority,
  type GroupTree,
  MAX_GROUP_DEPTH,
} from './group-tree.ts';
import { podName } from './pod.ts';
import { hasUnresolvedClass, priorityOf, type Resolved, resolvePriority } from './priority.ts';
import { HIGHEST_PRIORITY } from './priority-class.ts';
import type { Compatibility } from './resources.ts';

/**
 * Resolves a group's priority. Admission always sets one, so a group without it is treated as new even if it has a UID.
 * Warns if the global default applies, or if the priority exceeds the API's maximum for groups.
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
  declared: AnyGroup,
  { priority, priorityClassName }: AnyGroup,
  called: string,
): readonly Warning[] {
  if (declared.priority !== undefined || declared.priorityClassName !== undefined) return [];
  if (priority === undefined || priorityClassName === undefined) return [];
  const message = `${called}: it states no priority, so that of the global default counts (${priority}, PriorityClass ${priorityClassName}), as admission gives it`;
  return [warning('priority-by-default', message)];
}

/** Warns of a group priority above the API's maximum. From 1.38 on, that maximum is the priority of the highest system class. */
function tooHigh({ priority }: AnyGroup, called: string): readonly Warning[] {
  if (priority === undefined || priority <= HIGHEST_PRIORITY) return [];
  const message = `${called}: its priority is ${priority}, and the API allows at most ${HIGHEST_PRIORITY} for a group; it counts as it is stated`;
  return [warning('group-priority-too-high', message)];
}

/** The settings that decide whether a pod in a group is ranked by its group's priority. */
export interface GroupRules {
  readonly groups: 'ignore' | 'count';
  /** Groups are ignored under `--compat kubelet`, since the kubelet does not know about them. */
  readonly compat: Compatibility;
}

/** Attaches the pod's group priority. Returns the same object if it is in no known group. */
export function withGroupPriority(pod: Pod, tree: GroupTree): Pod {
  const groups = tree.groupsOf(pod);
  const own = groups[0];
  const root = groups.at(-1);
  if (own === undefined || root === undefined) return pod;
  const broken = tree.brokenAbove(own);
  const group = {
    name: podName(own),
    root: podName(root),
    priority: effectivePriority(pod, groups),
    ...(hasUnresolvedClass(root) && { missingClass: root.priorityClassName }),
  };
  return { ...pod, group: broken === undefined ? group : { ...group, broken } };
}

/** The pod's group, if groups count under these rules. */
export function effectiveGroup(
  { group }: Pick<Pod, 'group'>,
  { groups, compat }: GroupRules,
): GroupPriority | undefined {
  return groups === 'count' && compat === 'nodeqos' ? group : undefined;
}

/** The priority used for ranking. */
export function rankingPriority(pod: Pod, rules: GroupRules): number {
  return effectiveGroup(pod, rules)?.priority ?? priorityOf(pod);
}

/** Warnings about the pods' groups, if groups count. */
export function podGroupWarnings(pods: readonly Pod[], rules: GroupRules): readonly Warning[] {
  if (rules.groups === 'ignore' || rules.compat === 'kubelet') return [];
  return [...missingGroups(pods), ...brokenGroups(pods)];
}

/** One warning for all pods whose groups are missing from the input. Such pods are ranked by their own priority. */
function missingGroups(pods: readonly Pod[]): readonly Warning[] {
  const missing = pods.filter(({ podGroupName, group }) => podGroupName !== undefined && group === undefined);
  if (missing.length === 0) return [];
  const names = missing.map(({ namespace, podGroupName }) => `${namespace}/${podGroupName}`);
  const who = missing.length === 1 ? '1 pod is' : `${missing.length} pods are`;
  const message = `${who} in groups that are missing from the input (${sortedNameList(names)}), so that their own priority counts; add the PodGroup objects`;
  return [warning('group-not-known', message)];
}

function brokenGroups(pods: readonly Pod[]): readonly Warning[] {
  const groups = pods.flatMap(({ group }) => (group === undefined ? [] : [group]));
  return brokenHierarchyWarnings(
    groups.map(({ name, root, priority, broken }) => ({ name, root, priority, broken })),
  );
}

/** A group and its topmost reachable ancestor. */
export interface GroupAncestry {
  readonly name: string;
  readonly root: string;
  readonly priority: number;
  readonly broken: BrokenHierarchy | undefined;
}

/** One warning per group without a valid root, sorted by name, stating which priority applies instead. */
export function brokenHierarchyWarnings(
  groups: readonly GroupAncestry[],
  maxDepth = MAX_GROUP_DEPTH,
): readonly Warning[] {
  const broken = new Map(groups.filter((one) => one.broken !== undefined).map((one) => [one.name, one]));
  return [...broken.values()]
    .toSorted(byText(({ name }) => name))
    .map(({ name, root, priority, broken: how }) => {
      const what = how === 'circle' ? 'form a cycle' : `exceed the ${maxDepth} levels allowed`;
      const message = `the groups above PodGroup ${name} ${what}, so the hierarchy ends at ${root}, whose priority ${priority} counts; correct parentCompositePodGroupName`;
      return warning('group-hierarchy-broken', message);
    });
}

/** Deduplicates, sorts and truncates names for a message. */
export function sortedNameList(names: readonly string[]): string {
  return truncatedList([...new Set(names)].toSorted());
}
