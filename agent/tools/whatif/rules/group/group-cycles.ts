import { podName } from '#agent/decide/pods/pod.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import {
  type Cluster,
  withNominations,
  withoutLowerNominations,
  withPodsGone,
  withPodsTerminating,
} from '../fit/cluster.ts';
import { strandsPods } from '../fit/node-fit.ts';
import type { NodeVictims } from '../preempt/node-victims.ts';
import { runQueue } from '../preempt/queue.ts';
import { BY_IMPORTANCE, type PreemptionUnit } from '../preempt/units.ts';
import { type GroupAttempt, tryGroup } from './attempt.ts';
import { type ClusterVictims, type GroupPreemption, possibleVictims, preemptFor } from './cluster-victims.ts';
import { type GroupContext, whyGroupNotEligibleToPreempt } from './context.ts';
import { type GroupBranch, pendingMembersOf } from './hierarchy.ts';
import { MemberPlacer, type PlacedMember } from './placement.ts';

/** One scheduling cycle for a root group. It binds members or preempts, never both: it preempts only if it places none. */
export interface GroupCycle {
  readonly placer: MemberPlacer;
  readonly attempt: GroupAttempt;
  readonly whyNotEligible?: string;
  readonly preemption?: GroupPreemption;
}

const NOT_FOLLOWED = 'only the first preemption is simulated for 1.36; a later one may have more victims';

function runGroupCycle(context: GroupContext, earlier: readonly GroupCycle[]): GroupCycle {
  const placer = new MemberPlacer(context, context.cluster);
  const attempt = tryGroup(placer);
  if (attempt.placed.length > 0 || attempt.verdict === 'unresolvable') return { placer, attempt };
  const whyNotEligible = whyGroupNotEligibleToPreempt(context);
  if (whyNotEligible !== undefined) return { placer, attempt, whyNotEligible };
  if (possibleVictims(context).units.length === 0) return { placer, attempt };
  const hasPreempted = earlier.some(({ preemption }) => (preemption?.found?.victims.length ?? 0) > 0);
  if (hasPreempted && !context.rules.simulatesLaterPreemptions)
    return { placer, attempt, whyNotEligible: NOT_FOLLOWED };
  return { placer, attempt, preemption: preemptFor(context) };
}

/** All scheduling cycles of a group, and their result. */
export interface GroupRun {
  readonly cycles: readonly GroupCycle[];
  readonly last: GroupCycle;
  /** In the order of binding. */
  readonly bound: readonly PlacedMember[];
  /** The names of all victims, sorted. */
  readonly victims: readonly string[];
  /** The pods that had ended before each cycle that bound members. */
  readonly endedBefore: ReadonlyMap<GroupCycle, readonly SchedulingPod[]>;
}

/** The other pending pods, in the order of the queue. */
export interface OtherPods {
  /** These have had their first cycle. */
  readonly ahead: readonly SchedulingPod[];
  readonly behind: readonly SchedulingPod[];
}

/**
 * Runs a group's cycles until nothing moves. A cycle that binds members is followed by the next at once. After any other, the rest
 * of the queue has its turn. When nobody gets any further, the terminating pods end, all together.
 */
export function runGroupCycles(start: GroupContext, others: OtherPods): GroupRun {
  const cycles: GroupCycle[] = [];
  const ended: SchedulingPod[] = [];
  const endedBefore = new Map<GroupCycle, readonly SchedulingPod[]>();
  let context = start;
  let { ahead, behind } = others;
  let lastProgress = progressOf(start.cluster);
  for (;;) {
    const last = runGroupCycle(context, cycles);
    const found = last.preemption?.found;
    // Nominations alone are a step forward only once, or they could change for ever.
    const isNominated = found !== undefined && cycles.at(-1)?.preemption?.found === undefined;
    cycles.push(last);
    if (found !== undefined) context = afterPreemption(context, found);
    if (last.attempt.placed.length > 0) {
      context = afterBinding(context, last.attempt);
      endedBefore.set(last, [...ended]);
      if (context.pending.length === 0) return runOf(cycles, last, endedBefore);
      continue;
    }
    context.effort.steps += (ahead.length + behind.length) * context.cluster.snapshot.pods.length;
    const turns = takeTurns(behind, context.cluster);
    const hasMoved = isNominated || progressOf(turns.cluster) !== lastProgress;
    const ending = hasMoved ? [] : endingPods(turns.cluster);
    if (!hasMoved && ending.length === 0) return runOf(cycles, last, endedBefore);
    ended.push(...ending);
    const cleared = withPodsGone(turns.cluster, ending);
    lastProgress = progressOf(cleared);
    const next = takeTurns(ahead, cleared);
    [ahead, behind, context] = [next.waiting, turns.waiting, { ...context, cluster: next.cluster }];
  }
}

function runOf(
  cycles: readonly GroupCycle[],
  last: GroupCycle,
  endedBefore: GroupRun['endedBefore'],
): GroupRun {
  const units = cycles.flatMap(({ preemption }) => preemption?.found?.victims ?? []);
  const victims = new Set(units.flatMap(({ pods }) => pods.map(podName)));
  return {
    cycles,
    last,
    bound: cycles.flatMap(({ attempt }) => attempt.placed),
    victims: [...victims].sort(),
    endedBefore,
  };
}

/** Grows whenever a pod is bound or preempted. */
function progressOf(cluster: Cluster): number {
  return cluster.assumed.length + endingPods(cluster).length;
}

function afterBinding(context: GroupContext, { placed, after }: GroupAttempt): GroupContext {
  return withMembers(context, after.cluster, new Map(placed.map(({ pod, bound }) => [pod, bound])));
}

function afterPreemption(context: GroupContext, { victims, assignment }: ClusterVictims): GroupContext {
  const nodes = new Map(assignment.placed.map(({ pod, node }) => [pod, node.name]));
  const changes = new Map(context.pending.map((pod) => [pod, { ...pod, nominatedNodeName: nodes.get(pod) }]));
  const marked = withPodsTerminating(
    context.cluster,
    victims.flatMap(({ pods }) => pods),
  );
  return withMembers(
    context,
    withoutLowerNominations(marked, [...nodes.values()], context.priority),
    changes,
  );
}

/** Replaces pending members by their bound or newly nominated versions. */
function withMembers(
  context: GroupContext,
  cluster: Cluster,
  changes: ReadonlyMap<SchedulingPod, SchedulingPod>,
): GroupContext {
  const changed = (branch: GroupBranch): GroupBranch => {
    const pods = branch.pending.map((pod) => changes.get(pod) ?? pod);
    return {
      ...branch,
      children: branch.children.map(changed),
      running: [...branch.running, ...pods.filter(({ nodeName }) => nodeName !== undefined)],
      pending: pods.filter(({ nodeName }) => nodeName === undefined),
    };
  };
  const root = changed(context.root);
  return {
    ...context,
    root,
    pending: pendingMembersOf(root),
    cluster: withNominations(cluster, [...changes.values()]),
  };
}

function endingPods({ nodes }: Cluster): readonly SchedulingPod[] {
  return [...nodes.values()]
    .filter(({ node }) => !strandsPods(node))
    .flatMap(({ pods }) => pods.filter(({ terminating }) => terminating));
}

/** Gives each of these pods that is still pending a cycle, with the nomination that it has by now. */
function takeTurns(
  pods: readonly SchedulingPod[],
  cluster: Cluster,
): { readonly cluster: Cluster; readonly waiting: readonly SchedulingPod[] } {
  const bound = new Set(cluster.assumed.map(podName));
  const nodeOf = new Map(
    [...cluster.nodes].flatMap(([name, { nominated }]) => nominated.map((pod) => [podName(pod), name])),
  );
  const waiting = pods
    .filter((pod) => !bound.has(podName(pod)))
    .map((pod) => ({ ...pod, nominatedNodeName: nodeOf.get(podName(pod)) }));
  return { cluster: runQueue(waiting, withNominations(cluster, waiting)).cluster, waiting };
}

export type Preempted = GroupPreemption & { readonly found: ClusterVictims };

/** The preemptions that had victims. A unit that is preempted again while it terminates only counts for the first. */
export function preemptionsOf({ cycles }: GroupRun): readonly Preempted[] {
  const seen = new Set<string>();
  const isNew = ({ pods }: PreemptionUnit): boolean => pods.some((pod) => !seen.has(podName(pod)));
  return cycles.flatMap(({ preemption }) => {
    const victims = preemption?.found?.victims.filter(isNew) ?? [];
    for (const pod of victims.flatMap(({ pods }) => pods)) seen.add(podName(pod));
    return preemption?.found === undefined || victims.length === 0
      ? []
      : { ...preemption, found: { ...preemption.found, victims } };
  });
}

export function joinedVictims(preemptions: readonly Preempted[]): NodeVictims {
  return {
    victims: preemptions.flatMap(({ found }) => found.victims).sort(BY_IMPORTANCE),
    spared: preemptions.at(-1)?.found.spared ?? [],
    violatingPods: new Map(preemptions.flatMap(({ found }) => [...found.violatingPods])),
  };
}
