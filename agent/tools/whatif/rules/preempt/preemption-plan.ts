import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { SchedulingObstacle } from '../fit/filter.ts';
import { type Notice } from '../notice.ts';
import type { NodeScore } from '../score/score-nodes.ts';

export type PreemptionOutcome = 'not-needed' | 'planned' | 'no-candidate' | 'not-eligible' | 'not-known';

/** Whether the preemptor gets a node, with or without victims. */
export function isSuccess(outcome: PreemptionOutcome): boolean {
  return outcome === 'not-needed' || outcome === 'planned';
}

/** A new pod and the node that it gets. The replicas of a workload are represented by its template. */
export interface PlacedPod {
  readonly pod: SchedulingPod;
  readonly node: string;
}

/** A victim or a reprieved pod in the output of `preempt`. */
export interface PlannedVictim {
  readonly namespace: string;
  readonly name: string;
  readonly node: string;
  /** Its priority as a victim, which may be that of its group. */
  readonly priority: number;
  /** Whether preempting it would violate a disruption budget. */
  readonly violatesPdb: boolean;
}

/**
 * The reason why a pod became a victim. `conflict`: the pod itself is in the way, by a port, a volume, affinity or spread. `room`:
 * its resources are needed, and no pod was reprieved ahead of it. `whole-group`: another member of its group is in the way. The
 * other values name the criterion by which a reprieved pod came first.
 */
export type VictimCriterion =
  | 'conflict'
  | 'room'
  | 'whole-group'
  | 'budget'
  | 'priority'
  | 'group'
  | 'size'
  | 'start'
  | 'uid'
  | 'tie';

/** A victim or a reprieved pod of the chosen plan, with all the facts that decided its rank. */
export interface ExplainedPod extends PlannedVictim {
  /** The budgets that preempting it would break, as `namespace/name`. */
  readonly budgets: readonly string[];
  readonly group: string | null;
  readonly disruptedAsWhole: boolean;
  /** How many pods are preempted or reprieved together with it, itself included. */
  readonly size: number;
  readonly startTime: string | null;
  readonly gracePeriodSeconds: number;
  /** Only for victims. */
  readonly decidedBy?: VictimCriterion;
  readonly why: string;
}

/** Only the pods of the chosen plan are explained, since the other candidates can list every pod of the cluster. */
export type ListedPod = PlannedVictim & Partial<ExplainedPod>;

/** A node on which the pod does not fit as things are. */
export interface RejectedNode {
  readonly node: string;
  readonly reason: string;
  readonly obstacles: readonly SchedulingObstacle[];
}

/** A pod ahead in the queue, and the result of its own cycle. */
export interface QueuedPod {
  readonly namespace: string;
  readonly name: string;
  readonly priority: number;
  readonly outcome: PreemptionOutcome;
  /** The node that the pod is bound or nominated to. */
  readonly node: string | null;
  /** As `namespace/name`. */
  readonly victims: readonly string[];
}

/** A feature gate that is off by default, and that the answer assumes to be on. */
export interface FeatureGate {
  readonly name: string;
  readonly why: string;
}

/** One change, and what the scheduler would do after it. */
export interface PreemptionAdvice {
  readonly kind: 'request' | 'toleration' | 'priority' | 'budget' | 'constraint' | 'node' | 'gate';
  readonly change: string;
  readonly result: string;
  readonly node: string;
  readonly victimCount: number;
  readonly pdbViolations: number;
}

/** The cost of preemption on one node; an infeasible node has only a reason. */
export interface PreemptionCandidate {
  readonly node: string;
  readonly feasible: boolean;
  readonly reason: string;
  /** Most important first; pods of one unit by namespace and name. */
  readonly victims: readonly ListedPod[];
  /** Reprieved pods, in reprieve order. */
  readonly spared: readonly ListedPod[];
  readonly pdbViolations: number;
  readonly highestVictimPriority: number | null;
  /** The plain sum of the victims' priorities. */
  readonly prioritySum: number;
  readonly victimCount: number;
  /** RFC 3339: the earliest start among the victims of highest priority; null if none of them has started. */
  readonly latestStartTime: string | null;
  /** The obstacles for the pod before any preemption. */
  readonly obstacles?: readonly SchedulingObstacle[];
}

/** The possible victims of a plan whose outcome is not known. Pods are `namespace/name`, sorted. */
export interface VictimsAtRisk {
  /** Some pod is preempted in every case. */
  readonly preempts: boolean;
  /** The pods that are preempted in every case. */
  readonly certain: readonly string[];
  /** The pods that are preempted only in some cases. */
  readonly possible: readonly string[];
}

/** Sums up the victims of all the cases that were tried. */
export function atRiskIn(cases: readonly (readonly string[])[]): VictimsAtRisk {
  const all = [...new Set(cases.flat())].sort();
  const isCertain = (name: string): boolean => cases.every((victims) => victims.includes(name));
  return {
    preempts: cases.every((victims) => victims.length > 0),
    certain: all.filter(isCertain),
    possible: all.filter((name) => !isCertain(name)),
  };
}

/** What the scheduler would do for an unschedulable pod or group. */
export interface PreemptionPlan {
  /** For a manifest of a workload: which of its new replicas the plan is for. The earlier ones are in `queue`. */
  readonly replica?: { readonly number: number; readonly of: number };
  /** For a workload: the pods that its new pods preempt in all, as `namespace/name`. Absent if that is not known. */
  readonly workloadVictims?: readonly string[];
  /** Set only if the outcome is `not-known` because it depends on the order of the pods or of a rollout. */
  readonly atRisk?: VictimsAtRisk;
  /** Set if the plan is for the resize of a running pod. */
  readonly isResize?: true;
  readonly outcome: PreemptionOutcome;
  readonly reason: string;
  /** The node that the scheduler picks, with or without preemption. Null for groups, and if there is none. */
  readonly nominatedNode: string | null;
  /** Nodes as good as the nominated one, itself included, by name; empty without a tie. */
  readonly tiedNodes: readonly string[];
  /** Most important first. */
  readonly victims: readonly ListedPod[];
  /** Sorted by node name; empty if no node was tried. */
  readonly candidates: readonly PreemptionCandidate[];
  /** The nodes on which the pod fits, best first. */
  readonly scores?: readonly NodeScore[];
  /** The nodes on which the pod does not fit, if preemption was not tried there. */
  readonly rejectedNodes?: readonly RejectedNode[];
  /** The longest grace period that the preemptor has to wait for. */
  readonly roomFreeAfterSeconds?: number;
  readonly queue?: readonly QueuedPod[];
  /** The change that helps most comes first. */
  readonly advice?: readonly PreemptionAdvice[];
  readonly featureGates?: readonly FeatureGate[];
  /** All the pods that were asked about and get a node. This is not printed, but the placement problems are computed from it. */
  readonly placed?: readonly PlacedPod[];
  /** Facts that the simulation assumes because it cannot tell. Like a remark, an assumption never says that a pod will not run. */
  readonly assumptions?: readonly string[];
  /** Features that the pods use and the plan does not model. */
  readonly notModelled: readonly string[];
  readonly warnings: readonly Notice[];
}

export type PlanCore = Omit<PreemptionPlan, 'notModelled' | 'warnings'>;

export function emptyPlan(outcome: PreemptionOutcome, reason: string): PlanCore {
  return { outcome, reason, nominatedNode: null, tiedNodes: [], victims: [], candidates: [] };
}
