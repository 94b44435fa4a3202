import { priorityOf } from '#agent/decide/pods/priority.ts';
import type { ClusterNode } from '#agent/model/cluster.ts';
import { counted } from '#agent/text/human.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { obstaclesText, podList, type SchedulingObstacle } from '../fit/filter.ts';
import { advantageOver, bestNodes } from '../score/score-nodes.ts';
import { infeasible } from './candidate.ts';
import { type Cycle, type FittingCycle, type PreemptingCycle, victimsOf } from './cycle.ts';
import type { VictimSearch } from './node-victims.ts';
import { emptyPlan, type PlanCore, type PreemptionCandidate, type RejectedNode } from './preemption-plan.ts';
import { explainReprieved, explainVictims, roomFreeAfterSeconds } from './victim-reasons.ts';

/** Puts the result of a cycle into words: why this node, why these victims, and what is in the way elsewhere. */
export function explainCycle(cycle: Cycle): PlanCore {
  switch (cycle.outcome) {
    case 'not-needed':
      return fittingPlan(cycle);
    case 'planned':
      return preemptingPlan(cycle);
    case 'not-eligible':
      return {
        ...emptyPlan('not-eligible', cycle.why),
        rejectedNodes: rejectedNodes(cycle),
        ...waitForEarlierVictims(cycle),
      };
    case 'no-candidate': {
      const nodes = nodesOf(cycle);
      const wasTried = nodes.some((node) => cycle.filters.status(node) === 'unschedulable');
      const despite = wasTried
        ? ' even if all lower-priority pods were preempted'
        : ', regardless of preemption';
      return {
        ...emptyPlan(
          'no-candidate',
          `it would not fit on ${nodes.length === 1 ? 'the only node' : `any of the ${nodes.length} nodes`}${despite}`,
        ),
        candidates: nodes.map((node) => infeasibleCandidate(node, cycle, cycle.search)),
      };
    }
  }
}

function nodesOf({ cluster }: Cycle): readonly ClusterNode[] {
  return [...cluster.nodes.values()].map(({ node }) => node);
}

function nodeCount(count: number): string {
  return counted(BigInt(count), 'node', 'nodes');
}

function tieText(nodes: readonly string[]): string {
  return nodes.length < 2 ? '' : `; ${truncatedList(nodes)} are tied, so the scheduler may pick any of them`;
}

function fittingPlan(cycle: FittingCycle): PlanCore {
  const { pod, cluster, scores } = cycle;
  const { name } = cycle.node;
  const fits = `it fits on ${name} (on ${scores.length} of ${nodeCount(cluster.nodes.size)})`;
  const plan = {
    ...emptyPlan('not-needed', fits),
    nominatedNode: name,
    scores,
    rejectedNodes: rejectedNodes(cycle),
    roomFreeAfterSeconds: 0,
  };
  if (name === pod.nominatedNodeName)
    return { ...plan, reason: `${fits}; that is its nominated node, which is tried first` };
  const best = bestNodes(scores, 'total');
  const legacy = cluster.rules.mayUseLegacyScores
    ? bestNodes(scores, 'legacyTotal').filter((node) => !best.includes(node))
    : [];
  const tied = [...best, ...legacy].sort();
  const [winner] = scores;
  const next = scores[best.length];
  const lead =
    winner &&
    next &&
    `; that node scores ${winner.total} and the next best ${next.total}, mainly because of ${advantageOver(winner, next)}`;
  const older = legacy.length === 0 ? '' : `; a scheduler before 1.36 may pick ${truncatedList(legacy)}`;
  return {
    ...plan,
    reason: `${fits}${lead ?? ''}${tieText(best)}${older}`,
    tiedNodes: tied.length > 1 ? tied : [],
  };
}

function preemptingPlan(cycle: PreemptingCycle): PlanCore {
  const { pod, node, found, choice, search, filters } = cycle;
  const victims = explainVictims(found, {
    priority: priorityOf(pod),
    nodes: new Set([node.name]),
    conflicts: search.conflictsOf(node, found.victims),
  });
  const candidates = nodesOf(cycle).map((one) => {
    const candidate = cycle.candidates.get(one.name);
    if (candidate === undefined) return infeasibleCandidate(one, cycle, search);
    return {
      ...candidate,
      ...(one === node ? { victims, spared: explainReprieved(found) } : {}),
      obstacles: filters.obstacles(one),
    };
  });
  // Victims on other nodes delay the preemptor only if their affinity or spread blocks it.
  const local = found.victims.map((unit) => ({
    ...unit,
    pods: unit.pods.filter(({ nodeName }) => nodeName === node.name),
  }));
  const awaited = search.without(local, () => filters.fits(node))
    ? local.flatMap(({ pods }) => pods)
    : victimsOf(cycle);
  return {
    outcome: 'planned',
    reason: `${node.name} is nominated because ${choice.because}${tieText(choice.tiedNodes)}`,
    nominatedNode: node.name,
    tiedNodes: choice.tiedNodes,
    victims,
    candidates,
    roomFreeAfterSeconds: roomFreeAfterSeconds(awaited),
  };
}

/** How long the pod has to wait for the victims of an earlier cycle to terminate. */
function waitForEarlierVictims({ pod, cluster }: Cycle): Pick<PlanCore, 'roomFreeAfterSeconds'> {
  const pods = cluster.nodes.get(pod.nominatedNodeName ?? '')?.pods ?? [];
  const victims = pods.filter((one) => one.terminating && one.isPreemptedByScheduler);
  return victims.length === 0 ? {} : { roomFreeAfterSeconds: roomFreeAfterSeconds(victims) };
}

/** The nodes that do not fit as they are. */
export function rejectedNodes(cycle: Cycle): readonly RejectedNode[] {
  return nodesOf(cycle).flatMap((node) => {
    const obstacles = cycle.filters.obstacles(node);
    return obstacles.length === 0
      ? []
      : { node: node.name, reason: `${obstaclesText(obstacles)}${pendingPodsText(node, cycle)}`, obstacles };
  });
}

function infeasibleCandidate(node: ClusterNode, cycle: Cycle, search: VictimSearch): PreemptionCandidate {
  const obstacles = cycle.filters.obstacles(node);
  const because = (reason: string): PreemptionCandidate => ({ ...infeasible(node.name, reason), obstacles });
  const permanent = obstacles.filter(({ resolvable }) => !resolvable);
  if (permanent.length > 0) return because(`${obstaclesText(permanent)}: preemption would not help`);
  const lower = search.lowerOn(node);
  const remaining = search.without(lower, () => cycle.filters.obstacles(node));
  const verdict =
    lower.length === 0 ? 'no pod on this node has a lower priority' : remainingText(remaining, obstacles);
  return because(`${obstaclesText(obstacles)}, and ${verdict}${pendingPodsText(node, cycle)}`);
}

/** Describes the obstacles that remain with all lower-priority pods removed. */
function remainingText(
  remaining: readonly SchedulingObstacle[],
  before: readonly SchedulingObstacle[],
): string {
  if (remaining.every(({ kind }) => kind === 'port')) {
    return `${remaining.length === 1 ? 'the port' : 'ports'} would still be in use after preempting all lower-priority pods`;
  }
  const others = remaining.filter(({ kind }) => kind !== 'port' && kind !== 'resource' && kind !== 'pods');
  if (others.length === 0) return 'preempting all lower-priority pods would not free enough';
  return obstaclesText(others) === obstaclesText(before)
    ? 'preempting the lower-priority pods on this node does not change that'
    : `after preempting all lower-priority pods on this node, ${obstaclesText(others)}`;
}

/** Names the pending pods that occupy a node, since no listing of the node shows them. */
function pendingPodsText(node: ClusterNode, { filters, cluster }: Cycle): string {
  const assumed = cluster.assumed.filter(({ nodeName }) => nodeName === node.name);
  const nominated = [
    ...filters.nominatedOn(node),
    ...assumed.filter((one) => one.nominatedNodeName === node.name),
  ];
  const ahead = assumed.filter((one) => !nominated.includes(one));
  return [
    nominated.length === 0 ? '' : `; capacity is reserved for the nominated ${podList(nominated)}`,
    ahead.length === 0 ? '' : `; capacity is taken by ${podList(ahead)}, ahead in the queue`,
  ].join('');
}
