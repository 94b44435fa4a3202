import { defined } from '#config/text/defined.ts';
import type { SchedulingObstacle } from '../fit/filter.ts';
import type { ExplainedPod } from '../preempt/preemption-plan.ts';
import type { PreemptionUnit } from '../preempt/units.ts';
import { explainVictims, roomFreeAfterSeconds } from '../preempt/victim-reasons.ts';
import { FixedAssignment, movingAssignment, recomputedAssignment } from './assignment.ts';
import { type GroupAttempt, tryGroup } from './attempt.ts';
import { infeasibleCandidates, placedCandidates } from './candidates.ts';
import { type ClusterVictims, cheaperPlacement, victimsInCluster } from './cluster-victims.ts';
import { type GroupContext, whyGroupNotEligibleToPreempt } from './context.ts';
import type { GivenPlacement } from './given-placement.ts';
import { emptyGroupPlan, type GroupPlanCore, placementOf } from './group-plan.ts';
import { groupLabel, minimumOf } from './hierarchy.ts';
import { ClusterPlacer } from './placement.ts';

/** Bounds the time for a large group under 1.36, which is placed again for each of thousands of reprieved pods. */
const MAX_STEPS = 3_000_000;

/** One scheduling cycle for a root group. It binds members or preempts, never both: it preempts only if it places none. */
export function runGroupCycle(context: GroupContext, given: GivenPlacement | undefined): GroupPlanCore {
  const placer = new ClusterPlacer(context, given);
  const attempt = tryGroup(context.root, placer);
  if (attempt.placed.length > 0) return fittingPlan(placer, attempt);
  const { shortfalls } = attempt;
  if (attempt.verdict === 'unresolvable') {
    const reason = `it has fewer members than its minimum size, so preemption cannot help${gatedText(context)}`;
    return { ...emptyGroupPlan('not-eligible', reason), shortfalls };
  }
  const why = whyGroupNotEligibleToPreempt(context);
  if (why === undefined && context.lower.length > 0) return preempt(placer);
  const plan =
    why === undefined
      ? emptyGroupPlan('no-candidate', `no pod in the cluster has a lower priority; ${assumedText(placer)}`)
      : emptyGroupPlan('not-eligible', why);
  const rejectedNodes = infeasibleCandidates(placer, '').map(({ node, reason, obstacles = [] }) => ({
    node,
    reason,
    obstacles,
  }));
  return { ...plan, shortfalls, rejectedNodes };
}

/**
 * Preempts for the group. 1.37 keeps the first placement. 1.36 places the group again for each reprieve, and requires only its
 * minimum.
 */
function preempt(placer: ClusterPlacer): GroupPlanCore {
  const { context, given } = placer;
  const { root, rules } = context;
  const required = Math.max(1, minimumOf(root.group) - root.running.length);
  const found = victimsInCluster(placer, (placed) => {
    if (!rules.movesMembersToReprieve) return new FixedAssignment(placer, placed);
    return given === undefined
      ? movingAssignment(placer, placed, { root, required, maxSteps: MAX_STEPS })
      : recomputedAssignment(placer, placed, { root, required, maxSteps: Number.POSITIVE_INFINITY });
  });
  if (found === undefined) return noCandidate(placer);
  if (rules.movesMembersToReprieve && given === undefined && placer.steps > MAX_STEPS) {
    context.caveats.unknown(
      'placement of a large group',
      'recomputing its placement for each reprieved pod takes too long (use --placement)',
    );
  }
  if (found.victims.length === 0) {
    const reason = `${members(found.placed.length)} would fit without preemption, although first fit does not find that placement; ${assumedText(placer)}`;
    return { ...emptyGroupPlan('not-needed', reason), placement: placementOf(found.placed) };
  }
  const cheaper =
    !rules.movesMembersToReprieve && given === undefined ? cheaperPlacement(context, found) : undefined;
  return { ...preemptingPlan(placer, found), ...defined({ cheaperPlacement: cheaper }) };
}

function fittingPlan(placer: ClusterPlacer, { placed, shortfalls }: GroupAttempt): GroupPlanCore {
  const waiting = placer.context.pending.length;
  const who = `${placed.length} of ${waiting} pending ${waiting === 1 ? 'member' : 'members'}`;
  const rest = placed.length < waiting ? ' for now: the others are tried again, and may then preempt' : '';
  const reason = `${who} ${placed.length === 1 ? 'fits' : 'fit'} without preemption, and that is enough${rest}; ${assumedText(placer)}`;
  return {
    ...emptyGroupPlan('not-needed', reason),
    placement: placementOf(placed),
    shortfalls,
    roomFreeAfterSeconds: 0,
  };
}

/** Called with all lower-priority pods removed: the group either still misses its minimum or gains no member. */
function noCandidate(placer: ClusterPlacer): GroupPlanCore {
  const { verdict, shortfalls } = tryGroup(placer.context.root, placer);
  const who = verdict === 'success' ? 'no more of its members' : 'fewer than its minimum number of members';
  const despite = 'even if all lower-priority pods were preempted';
  return {
    ...emptyGroupPlan('no-candidate', `${who} would fit ${despite}; ${assumedText(placer)}`),
    candidates: infeasibleCandidates(placer, `, ${despite}`),
    shortfalls,
  };
}

function preemptingPlan(placer: ClusterPlacer, found: ClusterVictims): GroupPlanCore {
  const victims = explainedVictims(placer, found);
  const victimsText = victims.length === 1 ? '1 pod is preempted' : `${victims.length} pods are preempted`;
  const room = `room is made for ${members(found.placed.length)} of ${groupLabel(placer.context.root.group)}`;
  const awaited = found.victims
    .flatMap(({ pods }) => pods)
    .filter(
      (pod, index) => victims[index]?.decidedBy !== 'whole-group' || placer.filters.affectsTopology(pod),
    );
  return {
    ...emptyGroupPlan('planned', `${room}, and ${victimsText}; ${assumedText(placer)}`),
    victims,
    candidates: placedCandidates(placer, found, victims),
    placement: placementOf(found.placed),
    shortfalls: found.shortfalls,
    roomFreeAfterSeconds: roomFreeAfterSeconds(awaited),
  };
}

/** Puts each victim back alone, to see which member it would displace. */
function explainedVictims(placer: ClusterPlacer, found: ClusterVictims): readonly ExplainedPod[] {
  const assignment = new FixedAssignment(placer, found.placed);
  const conflicts = new Map<PreemptionUnit, readonly SchedulingObstacle[]>();
  for (const unit of found.victims) {
    placer.reprieve(unit);
    const conflict = assignment.conflictWith(unit);
    placer.removeUnit(unit);
    if (conflict === undefined) continue;
    const member = `${conflict.pod.name} on ${conflict.host.occupied.node.name}`;
    conflicts.set(
      unit,
      conflict.obstacles.map((one) => ({ ...one, message: `${one.message} (for ${member})` })),
    );
  }
  const nodes = new Set(found.placed.map(({ host }) => host.occupied.node.name));
  return explainVictims(found, { priority: placer.context.priority, nodes, conflicts });
}

function assumedText({ context, given }: ClusterPlacer): string {
  if (given !== undefined) return 'the placement comes from --placement';
  const isNominated = context.pending.some(({ nominatedNodeName }) => nominatedNodeName !== undefined);
  return `the assumed placement is ${isNominated ? 'nominated nodes, then ' : ''}first fit, with nodes sorted by name`;
}

function gatedText({ gated }: GroupContext): string {
  if (gated === 0) return '';
  return gated === 1
    ? '; one member is blocked by a scheduling gate'
    : `; ${gated} members are blocked by scheduling gates`;
}

function members(count: number): string {
  return count === 1 ? '1 member' : `${count} members`;
}
