import { type AnyGroup, effectivePriority, type GroupTree } from '#agent/decide/pods/group-tree.ts';
import { isFinished } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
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
  /** Set if its pods have their own priorities, and these differ. `priority` is then that of one of them. */
  readonly isMixed?: true;
  /** Set if it has this priority only for a preemptor on this node. */
  readonly seenFrom?: string;
  /** Across all nodes, sorted by namespace and name. */
  readonly pods: readonly SchedulingPod[];
  /** The earliest start among its pods; absent if none has started. */
  readonly startedAt?: bigint;
  /** The lowest UID among its pods, if the scheduler breaks ties by UID. */
  readonly uid?: string;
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
      const uid = rules.breaksTiesByUid ? pod.uid : undefined;
      alone.push({ namespace, name, rank, priority, pods: [pod], startedAt: pod.startedAt, uid });
    } else {
      const unit = whole.get(group) ?? { priority, pods: [] };
      unit.pods.push(pod);
      whole.set(group, unit);
    }
  }
  return [
    ...alone,
    ...[...whole].map(([group, { priority, pods: members }]) => wholeUnit(group, priority, members, rules)),
  ];
}

function wholeUnit(
  group: AnyGroup,
  priority: number,
  pods: readonly SchedulingPod[],
  rules: VictimRules,
): PreemptionUnit {
  const isMixed = rules.groupPriorityFor === 'none' && pods.some((pod) => priorityOf(pod) !== priority);
  return {
    namespace: group.namespace,
    name: group.name,
    rank: group.kind === 'CompositePodGroup' ? 3 : 2,
    isWhole: true,
    priority,
    pods: pods.toSorted(BY_NAME),
    ...earliestStart(pods),
    ...(isMixed && { isMixed }),
    uid: rules.breaksTiesByUid ? pods.flatMap(({ uid }) => uid ?? []).sort()[0] : undefined,
  };
}

/** For a single preemptor, a mixed unit has the priority of its first pod on the node that is tried. So it is one unit for each node. */
export function asSeenFromNodes(unit: PreemptionUnit): readonly PreemptionUnit[] {
  if (unit.isMixed !== true) return [unit];
  return [...groupedBy(unit.pods, ({ nodeName }) => nodeName)].flatMap(([seenFrom, [first]]) =>
    first === undefined ? [] : { ...unit, seenFrom, priority: priorityOf(first) },
  );
}

/** The priority that a pod of this unit is listed with. */
export function priorityIn(pod: SchedulingPod, { isMixed, priority }: PreemptionUnit): number {
  return isMixed === true ? priorityOf(pod) : priority;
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
 * The most important unit first (scheduler: MoreImportantVictim): priority, rank, number of pods, earliest start, UID. In
 * 1.36, where every unit is a pod of rank 1, that is MoreImportantPod. Ties that the scheduler leaves unordered break by
 * namespace and name.
 */
export const BY_IMPORTANCE: Comparator<PreemptionUnit> = orderedBy<PreemptionUnit>(
  reversed(byNumber(({ priority }) => priority)),
  reversed(byNumber(({ rank }) => rank)),
  reversed(byNumber(({ pods }) => pods.length)),
  byStart(({ startedAt }) => startedAt),
  whereFirst(({ uid }) => uid !== undefined),
  byText(({ uid = '' }) => uid),
  BY_NAME,
  byText(({ pods }) => pods[0]?.name ?? ''),
);
