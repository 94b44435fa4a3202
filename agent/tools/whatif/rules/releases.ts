// How the releases of kube-scheduler differ. No other code of the simulation asks which release it is.

import { HIGHEST_PRIORITY, HIGHEST_USER_PRIORITY } from '#agent/decide/pods/priority-class.ts';

/** The choices of `--compat`. 1.36 also stands for the releases before it. */
export const SCHEDULER_RELEASES = ['1.38', '1.37', '1.36'] as const;
export type SchedulerRelease = (typeof SCHEDULER_RELEASES)[number];

export interface SchedulerRules {
  /** Whether the scheduler may be older than 1.36, which changed the score for the balance of resources. */
  readonly mayUseLegacyScores: boolean;
  /** Whether a running pod preempts for a deferred resize. */
  readonly preemptsForResize: boolean;
  /** Whether a pod with scheduling gates reserves capacity on its nominated node. */
  readonly gatedPodsKeepNomination: boolean;
  /** Whether the empty selector of a spread constraint counts all pods of the namespace, or none. */
  readonly spreadsByEmptySelector: boolean;
  /** Whether free storage counts in the score of a node (feature gate StorageCapacityScoring). */
  readonly scoresStorage: boolean;
  /** Whether a pod with limits.pids needs a node that declares the feature PerPodPIDLimit. */
  readonly filtersByPidLimit: boolean;
  /** Whether a victim that is already terminating is marked as preempted too, so that pods nominated to its node wait for it. */
  readonly marksTerminatingVictims: boolean;
  readonly requests: RequestRules;
  /** How victims are formed when a single pod preempts. */
  readonly victims: VictimRules;
  readonly groups: GroupRules;
}

/** How a running pod is counted, whose spec may differ from its allocated and actuated requests. */
export interface RequestRules {
  /** Whether the largest of the three is chosen for each container, or for the pod's totals. */
  readonly compares: 'containers' | 'totals';
  /** Whether the overhead is added to the totals in a pod's status, although they include it already. */
  readonly countsOverheadTwice: boolean;
  /** Whether a pod-level request is compared with the pod's status only once that has actuated requests. */
  readonly podLevelNeedsActuated: boolean;
}

export interface VictimRules {
  /** Whether the members of a group with the disruption mode `all` are preempted together. */
  readonly formsGroups: boolean;
  /** The pods that have the priority of their root group: all members, those that are preempted together, or none. */
  readonly groupPriorityFor: 'members' | 'whole-groups' | 'none';
  /** Whether a member that can be preempted alone outranks a pod without a group. */
  readonly membersOutrankPods: boolean;
  /** Whether the lower UID is spared of two victims that are otherwise equal, or either of them. */
  readonly breaksTiesByUid: boolean;
  /**
   * Which budgets a victim consumes: all that match, each pod's up to the first that it exceeds, or none after the first that any
   * pod of the unit exceeds.
   */
  readonly consumesBudgets: 'all' | 'until-pod-exceeds' | 'until-unit-exceeds';
  /** Whether a budget with an empty selector matches every pod, and a pod without labels can match a budget. */
  readonly matchesBudgetsLiterally: boolean;
}

export interface GroupRules {
  /** How many levels a hierarchy may have. With one, there are no composite groups, and parents are ignored. */
  readonly maxDepth: number;
  /** How many levels the scheduler places in fact, unless the root has a topology constraint. */
  readonly maxScheduledDepth: number;
  /** The highest priority that the API server accepts for a group. */
  readonly highestPriority: number;
  /** Whether members have to agree with their root group. The group's own priority then places it in the queue. */
  readonly validatesMembers: boolean;
  /** Whether child groups have to agree with their parent and their root, and only a gang may have the disruption mode `all`. */
  readonly validatesHierarchy: boolean;
  /** Whether gang scheduling and preemption for groups have feature gates of their own. */
  readonly hasSeparateGates: boolean;
  /** Whether a group has a preemption policy only with the feature gate PodGroupPreemptionPolicy. */
  readonly hasGateForPolicy: boolean;
  readonly preemptsWithTopology: boolean;
  /** Whether a group does not preempt again while its earlier victims are terminating. */
  readonly waitsForVictims: boolean;
  /** Whether the answer goes beyond a group's first preemption. For 1.36, no later one was compared with a real scheduler. */
  readonly simulatesLaterPreemptions: boolean;
  /** Whether a member takes the node with the cheapest possible victims, whatever its score. */
  readonly ranksNodesByVictims: boolean;
  /** Whether the domain with the nominated nodes of a group's members is taken if they fit there, whatever its score. */
  readonly prefersNominatedDomain: boolean;
  /** Whether a child group that misses its minimum still has victims, for the members that it had placed until then. */
  readonly makesRoomForFailedGroups: boolean;
  /** Whether a pod is reprieved if the group's minimum fits when placed anew, and not only if every member keeps its node. */
  readonly movesMembersToReprieve: boolean;
  /** How victims are formed when a group preempts. */
  readonly victims: VictimRules;
}

const OF_1_36: SchedulerRules = {
  mayUseLegacyScores: true,
  preemptsForResize: false,
  gatedPodsKeepNomination: false,
  spreadsByEmptySelector: false,
  scoresStorage: false,
  filtersByPidLimit: false,
  marksTerminatingVictims: true,
  requests: { compares: 'containers', countsOverheadTwice: false, podLevelNeedsActuated: false },
  victims: {
    formsGroups: false,
    groupPriorityFor: 'none',
    membersOutrankPods: false,
    breaksTiesByUid: false,
    consumesBudgets: 'all',
    matchesBudgetsLiterally: false,
  },
  groups: {
    maxDepth: 1,
    maxScheduledDepth: 1,
    highestPriority: HIGHEST_USER_PRIORITY,
    validatesMembers: false,
    validatesHierarchy: false,
    hasSeparateGates: true,
    hasGateForPolicy: true,
    preemptsWithTopology: false,
    waitsForVictims: false,
    simulatesLaterPreemptions: false,
    ranksNodesByVictims: false,
    prefersNominatedDomain: false,
    makesRoomForFailedGroups: false,
    movesMembersToReprieve: true,
    victims: {
      formsGroups: true,
      groupPriorityFor: 'whole-groups',
      membersOutrankPods: true,
      breaksTiesByUid: false,
      consumesBudgets: 'until-unit-exceeds',
      matchesBudgetsLiterally: false,
    },
  },
};

const VICTIMS_OF_1_37: VictimRules = {
  ...OF_1_36.groups.victims,
  groupPriorityFor: 'members',
  consumesBudgets: 'until-pod-exceeds',
};
const OF_1_37: SchedulerRules = {
  ...OF_1_36,
  mayUseLegacyScores: false,
  gatedPodsKeepNomination: true,
  scoresStorage: true,
  marksTerminatingVictims: false,
  requests: { compares: 'totals', countsOverheadTwice: true, podLevelNeedsActuated: true },
  victims: VICTIMS_OF_1_37,
  groups: {
    ...OF_1_36.groups,
    maxDepth: 4,
    maxScheduledDepth: 5,
    validatesMembers: true,
    hasSeparateGates: false,
    preemptsWithTopology: true,
    waitsForVictims: true,
    simulatesLaterPreemptions: true,
    makesRoomForFailedGroups: true,
    movesMembersToReprieve: false,
    victims: VICTIMS_OF_1_37,
  },
};

const VICTIMS_OF_1_38: VictimRules = {
  ...VICTIMS_OF_1_37,
  groupPriorityFor: 'none',
  membersOutrankPods: false,
  breaksTiesByUid: true,
  matchesBudgetsLiterally: true,
};
const OF_1_38: SchedulerRules = {
  ...OF_1_37,
  preemptsForResize: true,
  spreadsByEmptySelector: true,
  filtersByPidLimit: true,
  requests: { compares: 'totals', countsOverheadTwice: false, podLevelNeedsActuated: false },
  victims: VICTIMS_OF_1_38,
  groups: {
    ...OF_1_37.groups,
    maxDepth: 5,
    highestPriority: HIGHEST_PRIORITY,
    validatesHierarchy: true,
    hasGateForPolicy: false,
    ranksNodesByVictims: true,
    prefersNominatedDomain: true,
    makesRoomForFailedGroups: false,
    victims: VICTIMS_OF_1_38,
  },
};

export const SCHEDULER_RULES: Readonly<Record<SchedulerRelease, SchedulerRules>> = {
  '1.36': OF_1_36,
  '1.37': OF_1_37,
  '1.38': OF_1_38,
};

/** The scheduler that is assumed without `--compat`, for a control plane of this minor release. */
export function assumedRelease(minor: number): SchedulerRelease {
  return minor >= 38 ? '1.38' : '1.37';
}
