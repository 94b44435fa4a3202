// Turns the scheduling cycles of a group into its plan.

import { podName } from '#agent/decide/pods/pod.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { byNumber, reversed } from '#agent/text/ordered-by.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { podList, type SchedulingObstacle } from '../fit/filter.ts';
import type { ExplainedPod, PreemptionOutcome } from '../preempt/preemption-plan.ts';
import type { PreemptionUnit } from '../preempt/units.ts';
import { explainVictims, roomFreeAfterSeconds } from '../preempt/victim-reasons.ts';
import { type Conflict, FixedAssignment } from './assignment.ts';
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
  if (outcome === 'no-candidate' || outcome === 'not-eligible')
    return { ...plan(whyStuck(run)), ...nodeFields(run.last) };
  const awaited = awaitedPods(run);
  const waits = awaited.length === 0 ? '' : `; it waits for ${podList(awaited)} to terminate`;
  const seconds = roomFreeAfterSeconds(awaited);
  if (outcome === 'not-needed')
    return { ...plan(`${fittingReason(run, context)}${waits}`), roomFreeAfterSeconds: seconds };
  const fields = victimFields(run, context);
  return {
    ...plan(`${preemptingReason(run, context)}${waits}`),
    ...fields,
    roomFreeAfterSeconds: Math.max(seconds, fields.roomFreeAfterSeconds ?? 0),
    ...(run.bound.length === 0 && {
      candidates: [],
      roomFreeAfterSeconds: undefined,
      ...nodeFields(run.last),
    }),
  };
}

/** The terminating pods, other than the group's own victims, that would have been in the way of a member. */
function awaitedPods({ endedBefore, victims }: GroupRun): readonly SchedulingPod[] {
  const own = new Set(victims);
  const awaited = [...endedBefore].flatMap(([{ placer, attempt }, ended]) => {
    const others = ended.filter((pod) => !own.has(podName(pod)));
    if (others.length === 0) return [];
    const assignment = new FixedAssignment(
      placer,
      attempt.placed.map((one) => ({ ...one, skipsPodAffinity: false })),
    );
    // Of pods that only block a member together, it waits for those that end first.
    return others
      .sort(reversed(byNumber((pod) => roomFreeAfterSeconds([pod]))))
      .filter((pod) => !assignment.tryReprieve({ ...pod, rank: 1, priority: 0, pods: [pod] }));
  });
  return [...new Set(awaited)];
}

function fittingReason(run: GroupRun, context: GroupContext): string {
  const [placed, waiting] = [run.bound.length, context.pending.length];
  const who = `${placed} of ${waiting} pending ${waiting === 1 ? 'member' : 'members'}`;
  return `${who} ${placed === 1 ? 'fits' : 'fit'} without preemption, and that is enough${restText(run, context)}`;
}

function preemptingReason(run: GroupRun, context: GroupContext): string {
  return `${preemptionText(run, context)}${excessText(run)}${newcomersText(run)}${restText(run, context)}`;
}

function preemptionText({ cycles, bound, victims }: GroupRun, context: GroupContext): string {
  const group = groupLabel(context.root.group);
  const preempted = victims.length === 1 ? '1 pod is preempted' : `${victims.length} pods are preempted`;
  if (bound.length === 0) return `${preempted} for ${group} in vain`;
  const firstWithVictims = cycles.findIndex(({ preemption }) => (preemption?.found?.victims.length ?? 0) > 0);
  const early = cycles.slice(0, firstWithVictims).flatMap(({ attempt }) => attempt.placed).length;
  if (early === 0) return `room is made for ${members(bound.length)} of ${group}, and ${preempted}`;
  const effect =
    bound.length === early ? 'for them in vain' : `to make room for ${bound.length - early} of them`;
  return `${group} starts with ${members(early)}, without the rest; then ${preempted} ${effect}`;
}

/** Says so if the scheduler preempts pods that are in no member's way. */
function excessText({ cycles }: GroupRun): string {
  return cycles.every(({ preemption }) => preemption?.found?.assignment.ownConflict === undefined)
    ? ''
    : '; the scheduler reprieves no pod of lower priority on any node, since the members that it tries to make room for do not fit together';
}

/** Names the victims that have no node in the snapshot. */
function newcomersText(run: GroupRun): string {
  const victims = new Set(run.victims);
  const pods = run.last.placer.start.cluster.assumed.filter((pod) => victims.has(podName(pod)));
  if (pods.length === 0) return '';
  return `; ${podList(pods)} ${pods.length === 1 ? 'is still pending, but gets' : 'are still pending, but get'} a node before that`;
}

/** Names the members that stay pending, with the reason. */
function restText(run: GroupRun, { pending, given }: GroupContext): string {
  const placed = new Set(run.bound.map(({ pod }) => pod.name));
  const rest = pending.filter(({ name }) => !placed.has(name));
  if (rest.length === 0) return '';
  const isLeftOut = given !== undefined && rest.every((pod) => !given.has(podName(pod)));
  const why = isLeftOut ? `the placement gives ${rest.length === 1 ? 'it' : 'them'} no node` : whyStuck(run);
  return `; ${truncatedList(rest.map(({ name }) => name))} ${rest.length === 1 ? 'stays' : 'stay'} pending, because ${why}`;
}

const DESPITE = 'even if all lower-priority pods were preempted';

function whyStuck({ last, victims }: GroupRun): string {
  const { placer, attempt, whyNotEligible, preemption } = last;
  if (attempt.verdict === 'unresolvable')
    return `it has fewer members than its minimum size, so preemption cannot help${gatedText(placer.context)}`;
  if (preemption === undefined)
    return (
      whyNotEligible ?? `no ${victims.length > 0 ? 'other pod' : 'pod in the cluster'} has a lower priority`
    );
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
    candidates: first === undefined ? [] : placedCandidates(first.placer, run.bound, found, victims, nodes),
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
