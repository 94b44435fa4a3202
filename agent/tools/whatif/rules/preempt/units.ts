import { type AnyGroup, effectivePriority, type GroupTree } from '#agent/decide/pods/group-tree.ts';
import { isFinished } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import {
  byNumber,
  byText,
  type Comparator,
  orderedBy,
  reversed,
  whereFirst,
} from '#agent/text/ordered-by.ts';
import type { VictimRules } from '../releases.ts';

/** At equal priority a composite group (3) outranks a group (2), which outranks a pod (1). */
type UnitRank = 1 | 2 | 3;

/** Pods that are preempted or reprieved together: one pod, or all scheduled pods of a group that is disrupted as a whole. */
export interface PreemptionUnit {
  readonly namespace: string;
  /** The name of the group or pod. */
  readonly name: string;
  readonly rank: UnitRank;
  /** Set for a group that is disrupted as a whole. */
  readonly isWhole?: true;
  /** The effective priority of its pods. */
  readonly priority: number;
  /** Across all nodes, sorted by namespace and name. */
  readonly pods: readonly SchedulingPod[];
  /** The earliest start among its pods; absent if none has started. */
  readonly startedAt?: bigint;
}

/** The default order of pods. */
export const BY_NAME = orderedBy<{ readonly namespace: string; readonly name: string }>(
  byText(({ namespace }) => namespace),
  byText(({ name }) => name),
);

/** Groups scheduled, unfinished pods into units. A pod's unit is its highest ancestor with mode `all`, or else the pod itself. */
export function preemptionUnits(
  pods: readonly SchedulingPod[],
  tree: GroupTree,
  rules: VictimRules,
): readonly PreemptionUnit[] {
  const alone: PreemptionUnit[] = [];
  const whole = new Map<AnyGroup, { readonly priority: number; readonly pods: SchedulingPod[] }>();
  for (const pod of pods) {
    if (pod.nodeName === undefined || isFinished(pod)) continue;
    const groups = rules.formsGroups ? tree.groupsOf(pod) : [];
    const group = groups.findLast(({ disruptionMode }) => disruptionMode === 'all');
    const priority = priorityFor(pod, tree, rules);
    if (group === undefined) {
      // A pod that names a group has its rank even if the group is missing.
      const rank = rules.membersOutrankPods && pod.podGroupName !== undefined ? 2 : 1;
      const { namespace, name } = pod;
      alone.push({ namespace, name, rank, priority, pods: [pod], ...earliestStart([pod]) });
    } else {
      const unit = whole.get(group) ?? { priority, pods: [] };
      unit.pods.push(pod);
      whole.set(group, unit);
    }
  }
  return [
    ...alone,
    ...[...whole].map(([group, { priority, pods: members }]) => wholeUnit(group, priority, members)),
  ];
}

function wholeUnit(group: AnyGroup, priority: number, pods: readonly SchedulingPod[]): PreemptionUnit {
  return {
    namespace: group.namespace,
    name: group.name,
    rank: group.kind === 'CompositePodGroup' ? 3 : 2,
    isWhole: true,
    priority,
    pods: pods.toSorted(BY_NAME),
    ...earliestStart(pods),
  };
}

/** The earliest start among pods in nanoseconds since the epoch, as a part of a unit: empty if none has started. */
export function earliestStart(pods: readonly SchedulingPod[]): Pick<PreemptionUnit, 'startedAt'> {
  let startedAt: bigint | undefined;
  for (const { startedAt: start } of pods) {
    if (start !== undefined && (startedAt === undefined || start < startedAt)) startedAt = start;
  }
  return startedAt === undefined ? {} : { startedAt };
}

/** The priority that a pod has as a victim. */
export function priorityFor(pod: SchedulingPod, tree: GroupTree, { groupPriorityFor }: VictimRules): number {
  const groups = groupPriorityFor === 'none' ? [] : tree.groupsOf(pod);
  const isOwn =
    groupPriorityFor === 'whole-groups' && groups.every(({ disruptionMode }) => disruptionMode !== 'all');
  return isOwn ? priorityOf(pod) : effectivePriority(pod, groups);
}

/** Earliest start first; not yet started sorts last. */
export function byStart<T>(startOf: (thing: T) => bigint | undefined): Comparator<T> {
  return orderedBy<T>(
    whereFirst((thing) => startOf(thing) !== undefined),
    byNumber((thing) => startOf(thing) ?? 0n),
  );
}

/**
 * The most important unit first (scheduler 1.37: MoreImportantVictim): priority, rank, number of pods, earliest start. In
 * 1.36, where every unit is a pod of rank 1, that is MoreImportantPod. The scheduler leaves ties unordered; here they
 * break by namespace and name.
 */
export const BY_IMPORTANCE: Comparator<PreemptionUnit> = orderedBy<PreemptionUnit>(
  reversed(byNumber(({ priority }) => priority)),
  reversed(byNumber(({ rank }) => rank)),
  reversed(byNumber(({ pods }) => pods.length)),
  byStart(({ startedAt }) => startedAt),
  BY_NAME,
  byText(({ pods }) => pods[0]?.name ?? ''),
);
