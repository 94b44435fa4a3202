import { type Warning, warning } from '../../../cgroup/warning.ts';
import {
  brokenHierarchyWarnings,
  type GroupAncestry,
  sortedNameList,
} from '../../decide/pods/group-priority.ts';
import { type AnyGroup, effectivePriority, GroupTree } from '../../decide/pods/group-tree.ts';
import { isFinished, podName } from '../../decide/pods/pod.ts';
import { priorityOf } from '../../decide/pods/priority.ts';
import type { ClusterSnapshot, PodGroup, SchedulingPod } from '../../model/cluster.ts';
import type { SchedulerRelease } from '../preempt/preemption-plan.ts';
import { branchesOf, type GroupBranch, groupLabel, pendingOf } from './hierarchy.ts';

type Groups = Pick<ClusterSnapshot, 'pods' | 'podGroups' | 'compositePodGroups'>;

/**
 * What is missing or wrong about the groups of pods that may be victims, and what is made of that (of the pod or group that
 * preempts its plan tells itself). Groups that ask for what does not go together are told of, whoever is in them.
 */
export function hierarchyWarnings({ pods, podGroups, compositePodGroups }: Groups): readonly Warning[] {
  const tree = new GroupTree({ podGroups, compositePodGroups });
  const named = namedBy(pods.filter((pod) => pod.nodeName !== undefined && !isFinished(pod)));
  const occupied = podGroups.filter((group) => named.has(podName(group)));
  const known = new Set(occupied.map(podName));
  const roots = new Set(occupied.flatMap((group) => tree.withAncestors(group).at(-1) ?? []));
  const torn = [...podGroups, ...compositePodGroups].filter(
    ({ policy, disruptionMode }) => policy?.kind === 'basic' && disruptionMode === 'all',
  );
  return [
    ...missingGroups([...named].filter((name) => !known.has(name))),
    ...missingParents(
      [...roots].filter((root) => root.parent !== undefined && tree.parentOf(root) === undefined),
    ),
    ...brokenHierarchyWarnings(occupied.map((group) => endOfWalk(group, tree))),
    ...torn.map(allWithBasic),
  ];
}

function namedBy(pods: Groups['pods']): ReadonlySet<string> {
  return new Set(
    pods.flatMap(({ namespace, podGroupName }) =>
      podGroupName === undefined ? [] : [podName({ namespace, name: podGroupName })],
    ),
  );
}

function missingGroups(names: readonly string[]): readonly Warning[] {
  if (names.length === 0) return [];
  const message = `pods that run are in groups that the snapshot does not hold (${sortedNameList(names)}), so that each stands alone with its own priority; add what this prints: kubectl get podgroups -A -o yaml`;
  return [warning('group-not-in-snapshot', message)];
}

function missingParents(roots: readonly AnyGroup[]): readonly Warning[] {
  if (roots.length === 0) return [];
  const message = `groups of pods that run name parents that the snapshot does not hold (${sortedNameList(roots.map(groupLabel))}), so that they are taken to be roots; add what this prints: kubectl get compositepodgroups -A -o yaml`;
  return [warning('parent-not-in-snapshot', message)];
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

/** With basic, members come one by one, and so they go (KEP-5710). */
function allWithBasic(group: AnyGroup): Warning {
  const message = `${groupLabel(group)}: its disruption mode all goes with the policy gang and not with basic (KEP-5710), so that an API server may refuse it; the plan goes by what it states`;
  return warning('mode-without-gang', message);
}

/** What is missing about a group or does not go together in it, and what is made of that. */
export function groupWarnings(root: GroupBranch, release: SchedulerRelease): readonly Warning[] {
  const called = groupLabel(root.group);
  const branches = branchesOf(root);
  const pending = pendingOf(root);
  const priority = root.group.priority ?? 0;
  const silent = branches.filter(({ group }) => group.policy === undefined);
  const others = pending.filter((pod) => priorityOf(pod) !== priority);
  const never = pending.filter(({ preemptionPolicy }) => preemptionPolicy === 'Never');
  return [
    ...(release === '1.37' && root.group.parent !== undefined
      ? [
          warning(
            'parent-not-in-snapshot',
            `${called}: its parent ${root.group.parent} is not in the snapshot, so it is taken to be the root`,
          ),
        ]
      : []),
    ...silent.map(({ group }) =>
      warning(
        'policy-unknown',
        `${groupLabel(group)}: it states no scheduling policy, so each of its members is taken for itself, as with basic`,
      ),
    ),
    ...(release === '1.37' && others.length > 0
      ? [
          warning(
            'member-priority-differs',
            `${called}: ${some(others)} of another priority than its ${priority}, for which a 1.37 scheduler may fail the group; the plan goes by that of the group`,
          ),
        ]
      : []),
    ...(release === '1.37' && root.group.preemptionPolicy !== 'Never' && never.length > 0
      ? [
          warning(
            'member-policy-ignored',
            `${called}: ${some(never)} of the preemption policy Never, and that of the group counts; without the gate PodGroupPreemptionPolicy the group would not preempt`,
          ),
        ]
      : []),
  ];
}

function some(pods: readonly SchedulingPod[]): string {
  const [first] = pods;
  return pods.length === 1 ? `its pod ${first?.name ?? ''} is` : `${pods.length} of its pods are`;
}

/** What the groups of a hierarchy ask for that a plan does not look at. */
export function unmodelledOfGroups(root: GroupBranch): readonly string[] {
  return branchesOf(root).some(({ group }) => group.hasTopologyConstraint)
    ? ['topology constraints of groups']
    : [];
}
