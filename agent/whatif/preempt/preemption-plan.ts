import type { Warning } from '../../../cgroup/warning.ts';

/** The scheduler release to simulate: 1.37 honours the priority and disruption mode of groups, 1.36 does not. */
export type SchedulerRelease = '1.37' | '1.36';

export type PreemptionOutcome = 'not-needed' | 'planned' | 'no-candidate' | 'not-eligible';

/** A victim or a reprieved pod in the output of `preempt`. */
export interface PlannedVictim {
  readonly namespace: string;
  readonly name: string;
  readonly node: string;
  /** The effective priority. */
  readonly priority: number;
  /** Whether preempting it would violate a disruption budget. */
  readonly violatesPdb: boolean;
}

/** The cost of preemption on one node; an infeasible node has only a reason. */
export interface PreemptionCandidate {
  readonly node: string;
  readonly feasible: boolean;
  readonly reason: string;
  /** Most important first; pods of one unit by namespace and name. */
  readonly victims: readonly PlannedVictim[];
  /** Reprieved pods, in reprieve order. */
  readonly spared: readonly PlannedVictim[];
  readonly pdbViolations: number;
  readonly highestVictimPriority: number | null;
  /** The plain sum of the victims' priorities. */
  readonly prioritySum: number;
  readonly victimCount: number;
  /** RFC 3339: the earliest start among the victims of highest priority; null if none of them has started. */
  readonly latestStartTime: string | null;
}

/** What the scheduler would do for an unschedulable pod or group. */
export interface PreemptionPlan {
  readonly outcome: PreemptionOutcome;
  readonly reason: string;
  /** Null for groups, and where nothing is planned. */
  readonly nominatedNode: string | null;
  /** Nodes as good as the nominated one, itself included, by name; empty without a tie. */
  readonly tiedNodes: readonly string[];
  /** Most important first. */
  readonly victims: readonly PlannedVictim[];
  /** Sorted by node name; empty if no node was tried. */
  readonly candidates: readonly PreemptionCandidate[];
  /** Features that the pods use and the plan does not model. */
  readonly notModelled: readonly string[];
  readonly warnings: readonly Warning[];
}
