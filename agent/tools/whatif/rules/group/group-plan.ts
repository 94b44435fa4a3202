import type { PlannedVictim, PreemptionOutcome, PreemptionPlan } from '../preempt/preemption-plan.ts';
import type { PlacedMember } from './placement.ts';

/** The node that a member would be scheduled to. */
interface MemberPlacement {
  readonly namespace: string;
  readonly name: string;
  readonly node: string;
}

/** A placement of at least as many members whose victims cost less. */
export interface CheaperPlacement {
  readonly placement: readonly MemberPlacement[];
  readonly victims: readonly PlannedVictim[];
}

/** What the scheduler does for a group in the end. */
export interface GroupResult {
  readonly outcome: PreemptionOutcome;
  /** As `namespace/name`, sorted. */
  readonly victims: readonly string[];
}

/** A group that misses its minimum. The members of a CompositePodGroup are its child groups. */
export interface GroupShortfall {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  readonly minimum: number;
  /** Members that run or would find a node. */
  readonly scheduled: number;
  /** The node label whose value all members must share. */
  readonly topologyKey: string | null;
}

/**
 * The plan for a group. The preemption domain is the whole cluster: a feasible candidate is a node that gets members, listed with
 * its victims and reprieved pods. Victims elsewhere are listed under their own nodes.
 */
export interface GroupPreemptionPlan extends PreemptionPlan {
  readonly nominatedNode: null;
  /** All members that get a node in the end, in the order of binding. */
  readonly placement: readonly MemberPlacement[];
  /** Set if the scheduler chooses at random between equally good nodes or domains. The plan shows one of its choices. */
  readonly isPlacementRandom?: true;
  /** The results of other choices, as far as they were tried and differ from the plan. */
  readonly otherResults?: readonly GroupResult[];
  readonly cheaperPlacement?: CheaperPlacement;
  /** Parents come before their children. */
  readonly shortfalls?: readonly GroupShortfall[];
}

export type GroupPlanCore = Omit<GroupPreemptionPlan, 'notModelled' | 'warnings'>;

export function emptyGroupPlan(outcome: PreemptionOutcome, reason: string): GroupPlanCore {
  return { outcome, reason, nominatedNode: null, tiedNodes: [], victims: [], candidates: [], placement: [] };
}

/** Whether a group has victims, and no member gets a node all the same. */
export function preemptsInVain(plan: PreemptionPlan | GroupPreemptionPlan): boolean {
  return 'placement' in plan && plan.outcome === 'planned' && plan.placement.length === 0;
}

export function placementOf(placed: readonly PlacedMember[]): readonly MemberPlacement[] {
  return placed.map(({ pod: { namespace, name }, node }) => ({
    namespace,
    name,
    node: node.name,
  }));
}
