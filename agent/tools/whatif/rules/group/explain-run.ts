// Turns the scheduling cycles of a group into its plan.

import type { SchedulingPod } from '#agent/model/cluster.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { podList, type SchedulingObstacle } from '../fit/filter.ts';
import type { ExplainedPod, PreemptionOutcome } from '../preempt/preemption-plan.ts';
import type { PreemptionUnit } from '../preempt/units.ts';
import { explainVictims, roomFreeAfterSeconds } from '../preempt/victim-reasons.ts';
import type { Conflict } from './assignment.ts';
import { infeasibleCandidates, placedCandidates } from './candidates.ts';
import type { GroupContext } from './context.ts';
import {
  type GroupCycle,
  type GroupRun,
  joinedVictims,
  type Preempted,
  preemptionsOf,
} from './group-cycles.ts';
import { emptyGroupPlan, type GroupPlanCore, placementOf } from './group-plan.ts';
import { branchesOf, groupLabel } from './hierarchy.ts';

export function outcomeOf({ victims, bound, last }: GroupRun): PreemptionOutcome {
  if (victims.length > 0) return 'planned';
  if (bound.length > 0) return 'not-needed';
  return last.attempt.verdict === 'unresolvable' || last.whyNotEligible !== undefined
    ? 'not-eligible'
    : 'no-candidate';
}

/** `context` is that of the first cycle. */
export function explainRun(run: GroupRun, context: GroupContext): GroupPlanCore {
  const outcome = outcomeOf(run);
  const source = context.given === undefined ? '' : '; the placement comes from --placement';
  const { shortfalls } = run.last.preemption?.attempt ?? run.last.attempt;
  const plan = (reason: string): GroupPlanCore => ({
    ...emptyGroupPlan(outcome, `${reason}${source}`),
    placement: placementOf(run.bound),
    shortfalls,
  });
  if (outcome === 'planned')
    return { ...plan(preemptingReason(run, context)), ...victimFields(run, context) };
  if (outcome === 'not-needed')
    return {
      ...plan(fittingReason(run, context)),
      roomFreeAfterSeconds: roomFreeAfterSeconds(run.awaited),
    };
  return { ...plan(whyStuck(run.last)), ...nodeFields(run.last) };
}

function fittingReason(run: GroupRun, context: GroupContext): string {
  const [placed, waiting] = [run.bound.length, context.pending.length];
  const who = `${placed} of ${waiting} pending ${waiting === 1 ? 'member' : 'members'}`;
  const when =
    run.awaited.length === 0
      ? ''
      : ` once ${podList(run.awaited)} ${run.awaited.length === 1 ? 'has' : 'have'} terminated`;
  return `${who} ${placed === 1 ? 'fits' : 'fit'} without preemption${when}, and that is enough${restText(run, context)}`;
}

function preemptingReason(run: GroupRun, context: GroupContext): string {
  const { cycles, bound, victims } = run;
  const group = groupLabel(context.root.group);
  const preempted = victims.length === 1 ? '1 pod is preempted' : `${victims.length} pods are preempted`;
  const beforeVictims = cycles.slice(
    0,
    cycles.findIndex(({ preemption }) => (preemption?.found?.victims.length ?? 0) > 0),
  );
  const early = beforeVictims.flatMap(({ attempt }) => attempt.placed).length;
  const room =
    bound.length === early
      ? `${preempted} for them in vain`
      : `${preempted} to make room for ${bound.length - early} of them`;
  const story =
    early === 0
      ? bound.length === 0
        ? `${preempted} for ${group} in vain`
        : `room is made for ${members(bound.length)} of ${group}, and ${preempted}`
      : `${group} starts with ${members(early)}, without the rest; then ${room}`;
  return `${story}${excessText(run)}${restText(run, context)}`;
}

/** Says so if the scheduler preempts pods that are in no member's way. */
function excessText({ cycles }: GroupRun): string {
  return cycles.every(({ preemption }) => preemption?.found?.assignment.ownConflict === undefined)
    ? ''
    : '; the scheduler reprieves no pod of lower priority on any node, since the members that it tries to make room for do not fit together';
}

/** Names the members that stay pending, with the reason. */
function restText({ bound, last }: GroupRun, { pending }: GroupContext): string {
  const placed = new Set(bound.map(({ pod }) => pod.name));
  const rest = pending.map(({ name }) => name).filter((name) => !placed.has(name));
  if (rest.length === 0) return '';
  return `; ${truncatedList(rest)} ${rest.length === 1 ? 'stays' : 'stay'} pending, because ${whyStuck(last)}`;
}

const DESPITE = 'even if all lower-priority pods were preempted';

function whyStuck({ placer, attempt, whyNotEligible, preemption }: GroupCycle): string {
  if (attempt.verdict === 'unresolvable')
    return `it has fewer members than its minimum size, so preemption cannot help${gatedText(placer.context)}`;
  if (preemption === undefined) return whyNotEligible ?? 'no pod in the cluster has a lower priority';
  if (preemption.found !== undefined)
    return 'the scheduler keeps nominating nodes without preempting the pods that are in the way';
  const who =
    preemption.attempt.verdict === 'success'
      ? 'no more of its members'
      : 'fewer than its minimum number of members';
  return `${who} would fit ${DESPITE}`;
}

/** Why each node is of no use to a group that is not placed. */
function nodeFields({ placer, attempt, preemption }: GroupCycle): Partial<GroupPlanCore> {
  if (attempt.verdict === 'unresolvable') return {};
  if (preemption !== undefined && preemption.found === undefined)
    return { candidates: infeasibleCandidates(preemption.placer, preemption.attempt, `, ${DESPITE}`) };
  const nodes = infeasibleCandidates(placer, attempt, '');
  return { rejectedNodes: nodes.map(({ node, reason, obstacles = [] }) => ({ node, reason, obstacles })) };
}

function victimFields(run: GroupRun, { members: all, priority }: GroupContext): Partial<GroupPlanCore> {
  const preemptions = preemptionsOf(run);
  const found = joinedVictims(preemptions);
  const nodes = new Set(
    preemptions.flatMap((one) => one.found.assignment.placed.map(({ node }) => node.name)),
  );
  const conflicts = new Map(preemptions.flatMap(conflictsOf));
  const victims: readonly ExplainedPod[] = explainVictims(found, { priority, nodes, conflicts });
  const isAwaited = (pod: SchedulingPod, at: number): boolean =>
    victims[at]?.decidedBy !== 'whole-group' || all.affectsTopology(pod);
  const [first] = preemptions;
  return {
    victims,
    candidates: first === undefined ? [] : placedCandidates(first.placer, run.bound, found, victims),
    roomFreeAfterSeconds: roomFreeAfterSeconds(found.victims.flatMap(({ pods }) => pods).filter(isAwaited)),
  };
}

/** Puts each victim back alone, to see which member it would displace. */
function conflictsOf({
  found,
}: Preempted): readonly (readonly [PreemptionUnit, readonly SchedulingObstacle[]])[] {
  const described = ({ member, obstacles }: Conflict): readonly SchedulingObstacle[] =>
    obstacles.map((one) => ({
      ...one,
      message: `${one.message} (for ${member.pod.name} on ${member.node.name})`,
    }));
  return found.victims.map((unit) => {
    const conflict = found.assignment.conflictWith(unit);
    return [unit, conflict === undefined ? [] : described(conflict)];
  });
}

function gatedText({ root }: GroupContext): string {
  const gated = branchesOf(root).flatMap((branch) => branch.gated).length;
  if (gated === 0) return '';
  return gated === 1
    ? '; one member is blocked by a scheduling gate'
    : `; ${gated} members are blocked by scheduling gates`;
}

function members(count: number): string {
  return count === 1 ? '1 member' : `${count} members`;
}
