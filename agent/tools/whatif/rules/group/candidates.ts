import { podName } from '#agent/decide/pods/pod.ts';
import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { listed, truncatedList } from '#agent/text/sentences.ts';
import { obstaclesText, podList, type SchedulingObstacle } from '../fit/filter.ts';
import { feasible, infeasible } from '../preempt/candidate.ts';
import type { NodeVictims } from '../preempt/node-victims.ts';
import type { ExplainedPod, PreemptionCandidate } from '../preempt/preemption-plan.ts';
import type { PreemptionUnit } from '../preempt/units.ts';
import { explainReprieved } from '../preempt/victim-reasons.ts';
import type { GroupAttempt } from './attempt.ts';
import type { GroupContext } from './context.ts';
import { domainOf, domainsInUse } from './domains.ts';
import { branchesOf, groupLabel, pendingMembersOf } from './hierarchy.ts';
import type { MemberPlacer, PlacedMember } from './placement.ts';

/**
 * Lists each node with the members, victims and reprieved pods that a placement gives it. For a node that gets no member, the
 * reason is based on its victims and on the obstacles for the first member.
 */
export function placedCandidates(
  placer: MemberPlacer,
  placed: readonly PlacedMember[],
  found: NodeVictims,
  explained: readonly ExplainedPod[],
  nominated: ReadonlySet<string>,
): readonly PreemptionCandidate[] {
  const members = groupedBy(placed, ({ node }) => node.name);
  const units = unitsByNode(found.victims);
  const victims = groupedBy(explained, ({ node }) => node);
  const spared = groupedBy(explainReprieved(found), ({ node }) => node);
  const [first] = placer.context.pending;
  const filters = first && placer.filtersFor(first, placer.start);
  return [...placer.start.cluster.nodes].map(([name, { node }]) => {
    const cost = feasible(name, { ...found, victims: units.get(name) ?? [], spared: [] });
    const candidate = { ...cost, victims: victims.get(name) ?? [] };
    const here = members.get(name)?.map(({ pod }) => pod.name);
    return here === undefined
      ? {
          ...candidate,
          feasible: false,
          reason:
            nominated.has(name) && candidate.victims.length > 0
              ? 'its victims made room for a member that ends up elsewhere or stays pending'
              : unusedNodeReason(candidate.victims, filters?.obstacles(node) ?? []),
        }
      : {
          ...candidate,
          spared: spared.get(name) ?? [],
          reason: `it takes ${truncatedList(here)}; ${cost.reason}`,
        };
  });
}

function unusedNodeReason(
  victims: readonly ExplainedPod[],
  obstacles: readonly SchedulingObstacle[],
): string {
  if (victims.some(({ decidedBy }) => decidedBy !== 'whole-group')) {
    return 'no member is placed there; its victims block members on other nodes';
  }
  if (victims.length > 0)
    return 'no member is placed there; its victims belong to groups that are preempted as a whole';
  const permanent = obstacles.filter(({ resolvable }) => !resolvable);
  return permanent.length > 0
    ? `no member is placed there: ${obstaclesText(permanent)}`
    : 'no member is placed there, and its pods may stay';
}

/**
 * Why the first member that cannot be placed fails on each node, with the earlier members placed. `despite` ends the sentence about
 * obstacles that preemption could remove.
 */
export function infeasibleCandidates(
  placer: MemberPlacer,
  { unplaced }: GroupAttempt,
  despite: string,
): readonly PreemptionCandidate[] {
  if (unplaced === undefined) return [];
  const { pod, placing } = unplaced;
  const { given } = placer.context;
  const filters = placer.filtersFor(pod, placing);
  const outsideDomain = domainCheck(pod, placer.context);
  return [...placing.cluster.nodes].map(([name, { node }]) => {
    const obstacles = filters.obstacles(node);
    const reason =
      given === undefined || given.get(podName(pod)) === name
        ? (outsideDomain(node) ?? failureReason(pod, filters.nominatedOn(node), obstacles, despite))
        : `the placement does not put ${pod.name} there`;
    return { ...infeasible(name, reason), obstacles };
  });
}

/** Gives the reason why a topology constraint of the pod's groups rules out a node, if one does. */
function domainCheck(
  pod: SchedulingPod,
  { root, cluster }: GroupContext,
): (node: ClusterNode) => string | undefined {
  const constraints = branchesOf(root).flatMap((branch) => {
    const { topologyKey: key } = branch.group;
    if (key === undefined || !pendingMembersOf(branch).includes(pod)) return [];
    return { branch, key, inUse: domainsInUse(branch, cluster), group: groupLabel(branch.group) };
  });
  return (node) => {
    for (const { branch, key, inUse, group } of constraints) {
      const domain = domainOf(branch, node);
      if (domain === undefined)
        return `it lacks the label ${key}, which the topology constraint of ${group} needs`;
      if (inUse.every((other) => other === domain)) continue;
      const domains = inUse.map((one) => (one === undefined ? `nodes without ${key}` : `${key}=${one}`));
      return `${group} is bound to ${listed(domains)}, where its members already run`;
    }
    return undefined;
  };
}

function failureReason(
  pod: SchedulingPod,
  nominated: readonly SchedulingPod[],
  obstacles: readonly SchedulingObstacle[],
  despite: string,
): string {
  if (obstacles.length === 0)
    return `it would have room for ${pod.name}, but too few members fit in its topology domain`;
  const permanent = obstacles.filter(({ resolvable }) => !resolvable);
  // Pod affinity can fail only because the pod that it needs was removed as a potential victim.
  if (permanent.some(({ kind }) => kind !== 'pod-affinity'))
    return `${obstaclesText(permanent)}: preemption would not help`;
  const reserved =
    nominated.length === 0 ? '' : `; capacity is reserved for the nominated ${podList(nominated)}`;
  return `for ${pod.name}, ${obstaclesText(obstacles)}${despite}${reserved}`;
}

/** Splits units by node, keeping their order. */
function unitsByNode(units: readonly PreemptionUnit[]): ReadonlyMap<string, readonly PreemptionUnit[]> {
  const parts = units.flatMap((unit) =>
    [...groupedBy(unit.pods, ({ nodeName }) => nodeName)].map(([node, pods]) => ({
      node,
      part: { ...unit, pods },
    })),
  );
  const byNode = [...groupedBy(parts, ({ node }) => node)];
  return new Map(byNode.map(([node, ofNode]) => [node, ofNode.map(({ part }) => part)]));
}
