// The reasons why a group is never scheduled, however much free capacity the cluster has.

import type { AnyGroup } from '#agent/decide/pods/group-tree.ts';
import { admitPriority, hasUnresolvedClass, knownClasses, priorityOf } from '#agent/decide/pods/priority.ts';
import {
  type ClusterSnapshot,
  DEFAULT_SCHEDULER,
  type PreemptionPolicy,
  type PriorityClass,
} from '#agent/model/cluster.ts';
import { type Blocker, blocker } from '../notice.ts';
import type { GroupRules } from '../releases.ts';
import { branchesOf, type GroupBranch, groupLabel, pendingMembersOf, runningMembersOf } from './hierarchy.ts';

/** The blockers of the first stage that has any: the API server, the scheduler's queue, then the scheduler's validation. */
export function groupBlockers(
  root: GroupBranch,
  snapshot: ClusterSnapshot,
  rules: GroupRules,
): readonly Blocker[] {
  const classes = knownClasses(snapshot.priorityClasses);
  const groups = branchesOf(root).map(({ group }) => group);
  const rejections = groups.flatMap((group) => apiRejection(group, classes, rules) ?? []);
  if (rejections.length > 0 || !rules.validatesMembers) return rejections;
  const { parent } = root.group;
  // A group from the cluster shows whether the gate is on, but a manifest whose policy comes from its class does not.
  const dependsOnGate = rules.hasGateForPolicy && !isFromCluster(root.group) && classes.length > 0;
  if (parent !== undefined) return [missingParent(root.group, parent, snapshot)];
  return [
    ...memberSchedulers(root),
    ...memberPriorities(root),
    ...memberPolicies(root, dependsOnGate),
    ...(rules.validatesHierarchy ? groups.flatMap((group) => childDisagreement(group, root.group)) : []),
    ...(rules.validatesHierarchy ? branchesOf(root).flatMap(invalidChildren) : []),
  ];
}

function isFromCluster({ createdAtMs }: AnyGroup): boolean {
  return createdAtMs !== undefined;
}

function apiRejection(
  group: AnyGroup,
  classes: readonly PriorityClass[],
  rules: GroupRules,
): Blocker | undefined {
  if (isFromCluster(group)) return undefined;
  const { priorityClassName, priority } = group;
  const rejected = (code: string, why: string): Blocker =>
    blocker(code, 'not-eligible', `the API rejects ${groupLabel(group)}, because ${why}`);
  if (group.policy === undefined)
    return rejected('policy-unknown', 'it has no schedulingPolicy; add basic or gang');
  if (rules.validatesHierarchy && group.policy.kind === 'basic' && group.disruptionMode === 'all')
    return rejected(
      'mode-without-gang',
      'the disruption mode all requires the policy gang; change one of them',
    );
  if (hasUnresolvedClass(group) && !classes.some(({ name }) => name === priorityClassName)) {
    const message = `the input has no PriorityClass ${priorityClassName ?? ''}, and the API rejects ${groupLabel(group)} unless that class exists; correct the name, or add the output of kubectl get priorityclasses -o yaml`;
    return blocker(
      classes.length === 0 ? 'priority-not-resolved' : 'priority-not-admitted',
      'not-known',
      message,
    );
  }
  // A group that passes admission has been given its priority already.
  const admitted = priority === undefined && classes.length > 0 ? admitPriority(group, classes) : undefined;
  if (admitted?.ok === false) return rejected('priority-not-admitted', admitted.message);
  const highest = rules.highestPriority;
  return priorityOf(group) > highest
    ? rejected(
        'group-priority-too-high',
        `its priority ${priorityOf(group)} is above the maximum of ${highest} for a group`,
      )
    : undefined;
}

/** The queue holds a group back until its root is known (scheduler: workloadForest, and PreEnqueue of GangScheduling). */
function missingParent(group: AnyGroup, parent: string, snapshot: ClusterSnapshot): Blocker {
  const areParentsListed =
    snapshot.hasAllGroups === true ||
    snapshot.compositePodGroups.some((one) => isFromCluster(one) && one.namespace === group.namespace);
  const waits = `the scheduler leaves ${groupLabel(group)} pending until its parent ${parent} exists`;
  return areParentsListed
    ? blocker('parent-not-in-snapshot', 'not-eligible', `${waits}; create that CompositePodGroup`)
    : blocker(
        'parent-not-in-snapshot',
        'not-known',
        `${waits}, which the snapshot does not show; create it, or add the output of kubectl get compositepodgroups -A -o yaml`,
      );
}

/**
 * The members that the scheduler validates: pending and running ones, but not those with scheduling gates (scheduler:
 * validatePodGroup).
 */
function validatedMembers(root: GroupBranch): GroupBranch['pending'] {
  return [...pendingMembersOf(root), ...runningMembersOf(root)];
}

/** Compares the running members with a pending one. Pending members have to agree in every release, which the plan itself checks. */
function memberSchedulers(root: GroupBranch): readonly Blocker[] {
  const [pending] = pendingMembersOf(root);
  const odd = runningMembersOf(root).find(({ schedulerName }) => schedulerName !== pending?.schedulerName);
  if (pending === undefined || odd === undefined) return [];
  const message = `the scheduler rejects ${groupLabel(root.group)}, because its pod ${pending.name} uses ${pending.schedulerName ?? DEFAULT_SCHEDULER} and its running pod ${odd.name} uses ${odd.schedulerName ?? DEFAULT_SCHEDULER}; create all its pods with the same schedulerName`;
  return [blocker('member-scheduler-differs', 'not-eligible', message)];
}

function memberPriorities(root: GroupBranch): readonly Blocker[] {
  const priority = priorityOf(root.group);
  const others = validatedMembers(root).filter(
    (pod) => !hasUnresolvedClass(pod) && priorityOf(pod) !== priority,
  );
  const [first] = others;
  if (first === undefined) return [];
  const pod = `${first.nodeName === undefined ? 'pod' : 'running pod'} ${first.name}`;
  const more = others.length === 1 ? '' : ` (${others.length} pods differ in all)`;
  const message = `the scheduler rejects ${groupLabel(root.group)}, because the group has priority ${priority} and its ${pod} has ${priorityOf(first)}${more}; create the group and all its pods with the same priorityClassName`;
  return [blocker('member-priority-differs', 'not-eligible', message)];
}

function policyOf({ preemptionPolicy }: Pick<AnyGroup, 'preemptionPolicy'>): PreemptionPolicy {
  return preemptionPolicy ?? 'PreemptLowerPriority';
}

/** Checks the preemption policies. The pods must always agree with each other, and with the group too if it has a policy. */
function memberPolicies(root: GroupBranch, dependsOnGate: boolean): readonly Blocker[] {
  const [first, ...others] = validatedMembers(root).filter((pod) => !hasUnresolvedClass(pod));
  if (first === undefined) return [];
  const { group } = root;
  const odd = others.find((pod) => policyOf(pod) !== policyOf(first));
  const ofPod = `its pod ${first.name} has the preemption policy ${policyOf(first)}`;
  if (odd !== undefined) {
    const message = `the scheduler rejects ${groupLabel(group)}, because ${ofPod} and its pod ${odd.name} has ${policyOf(odd)}; create all its pods with the same priorityClassName`;
    return [blocker('member-policy-ignored', 'not-eligible', message)];
  }
  return group.preemptionPolicy === undefined || group.preemptionPolicy === policyOf(first)
    ? []
    : [policyBlocker(group, `${ofPod} and the group has ${group.preemptionPolicy}`, dependsOnGate)];
}

/** From 1.38, every child group must have the same priority and preemption policy as the root. */
function childDisagreement(child: AnyGroup, root: AnyGroup): readonly Blocker[] {
  if (priorityOf(child) !== priorityOf(root)) {
    const message = `the scheduler rejects ${groupLabel(root)}, because it has priority ${priorityOf(root)} and its ${groupLabel(child)} has ${priorityOf(child)}; create all its groups with the same priorityClassName`;
    return [blocker('member-priority-differs', 'not-eligible', message)];
  }
  const difference = `it has the preemption policy ${policyOf(root)} and its ${groupLabel(child)} has ${policyOf(child)}`;
  return policyOf(child) === policyOf(root) ? [] : [policyBlocker(root, difference, false)];
}

/** From 1.38, a child group has to belong to its parent's workload, and may not be less strict than its parent. */
function invalidChildren({ group: parent, children }: GroupBranch): readonly Blocker[] {
  return children.flatMap(({ group: child }) => {
    const problem = childProblem(parent, child);
    return problem === undefined
      ? []
      : blocker(
          'invalid-hierarchy',
          'not-eligible',
          `the scheduler rejects ${groupLabel(parent)}, because ${problem}`,
        );
  });
}

function childProblem(parent: AnyGroup, child: AnyGroup): string | undefined {
  const its = `its ${groupLabel(child)}`;
  if (parent.policy?.kind === 'gang' && child.policy?.kind === 'basic')
    return `it is a gang and ${its} is basic; make that child a gang too`;
  if (parent.disruptionMode === 'all' && child.disruptionMode !== 'all')
    return `it has the disruption mode all and ${its} has single; give that child the mode all too`;
  const { workloadName = child.workloadName } = parent;
  return child.workloadName === undefined || child.workloadName === workloadName
    ? undefined
    : `it belongs to the Workload ${workloadName ?? ''} and ${its} to ${child.workloadName}; give them the same workloadRef.workloadName`;
}

function policyBlocker(root: AnyGroup, difference: string, dependsOnGate: boolean): Blocker {
  const condition = dependsOnGate ? 'if the feature gate PodGroupPreemptionPolicy is on, ' : '';
  const message = `${condition}the scheduler rejects ${groupLabel(root)}, because ${difference}; create the group and all its members with the same priorityClassName`;
  return blocker('member-policy-ignored', dependsOnGate ? 'not-known' : 'not-eligible', message);
}
