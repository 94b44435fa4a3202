// The topology constraint of a group: the domains that it may use, and the one that the scheduler chooses.

import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { byNumber, reversed } from '#agent/text/ordered-by.ts';
import type { Cluster } from '../fit/cluster.ts';
import { mostAllocatedScore } from '../score/resources.ts';
import { MAX_SCORE, rangeOf } from '../score/scorer.ts';
import type { GroupContext } from './context.ts';
import type { GroupShortfall } from './group-plan.ts';
import { branchesOf, type GroupBranch, pendingMembersOf, runningMembersOf } from './hierarchy.ts';

type Nodes = readonly ClusterNode[];

/** A node's domain under a group's constraint. An empty label counts as none. */
export function domainOf({ group }: GroupBranch, node: ClusterNode): string | undefined {
  const value = node.labels.get(group.topologyKey ?? '');
  return value === '' ? undefined : value;
}

/** The domains in which members of a group already run, as far as the snapshot has their nodes. */
export function domainsInUse(branch: GroupBranch, { nodes }: Cluster): readonly (string | undefined)[] {
  const hosts = runningMembersOf(branch).flatMap(({ nodeName = '' }) => nodes.get(nodeName) ?? []);
  return [...new Set(hosts.map(({ node }) => domainOf(branch, node)))];
}

/** Whether running members already break a constraint. Every cycle of the hierarchy then ends with an error. */
export function isSplit(root: GroupBranch, cluster: Cluster): boolean {
  return branchesOf(root)
    .filter(({ group }) => group.topologyKey !== undefined)
    .map((branch) => domainsInUse(branch, cluster))
    .some((inUse) => inUse.length > 1 || inUse.includes(undefined));
}

/** The sets of nodes that a group may use. Members that already run fix its domain (scheduler: TopologyPlacement). */
export function domainsOf(branch: GroupBranch, cluster: Cluster, within: Nodes): readonly Nodes[] {
  const inUse = domainsInUse(branch, cluster);
  return [...groupedBy(within, (node) => domainOf(branch, node))]
    .filter(([domain]) => inUse.every((other) => other === domain))
    .map(([, nodes]) => nodes);
}

/** What the choice of a domain needs to know of the attempt in it. */
interface DomainAttempt {
  readonly verdict: string;
  readonly placed: readonly { readonly pod: SchedulingPod }[];
  readonly proposed: readonly unknown[];
  readonly shortfalls: readonly GroupShortfall[];
}

interface DomainChoice {
  readonly branch: GroupBranch;
  readonly domains: readonly Nodes[];
  /** The cluster before the group's members are placed. */
  readonly cluster: Cluster;
}

/**
 * Tries each domain, and gives the attempt with the highest score: how full its domain would be, plus its share of members. The cost
 * of victims plays no part. If all fail, it gives the attempt that got furthest, and without a domain none.
 */
export function chooseDomain<T extends DomainAttempt>(
  { branch, domains, cluster }: DomainChoice,
  { rules, draw }: GroupContext,
  attemptIn: (nodes: Nodes) => T,
): T | undefined {
  const nominated = rules.prefersNominatedDomain ? nominatedDomain(branch, domains) : undefined;
  const preferred = nominated && attemptIn(nominated);
  if (preferred !== undefined && preferred.placed.length > 0) return preferred;
  const tried = domains.map((nodes) => ({
    nodes,
    attempt: (nodes === nominated ? preferred : undefined) ?? attemptIn(nodes),
  }));
  const successes = tried.filter(({ attempt }) => attempt.verdict === 'success');
  if (successes.length === 0) {
    const failures = tried
      .map(({ attempt }) => attempt)
      .sort(reversed(byNumber(({ shortfalls }) => shortfalls[0]?.scheduled ?? 0)));
    const isChild = branch.group.parent !== undefined;
    const matters =
      isChild && rules.makesRoomForFailedGroups && failures.some(({ proposed }) => proposed.length > 0);
    return (matters ? draw?.(failures) : undefined) ?? failures[0];
  }
  const running = runningMembersOf(branch).length;
  const most = running + rangeOf(successes.map(({ attempt }) => attempt.placed.length)).max;
  const scores = successes.map(({ nodes, attempt: { placed } }) => {
    const share = Math.trunc((MAX_SCORE * (running + placed.length)) / Math.max(most, 1));
    return (
      share +
      mostAllocatedScore(
        placed.map(({ pod }) => pod),
        nodes,
        cluster,
      )
    );
  });
  const { max } = rangeOf(scores);
  const best = successes.filter((_, at) => scores[at] === max).map(({ attempt }) => attempt);
  return draw?.(best) ?? best[0];
}

/** The domain that has the nominated nodes of all members, if any is nominated. */
function nominatedDomain(branch: GroupBranch, domains: readonly Nodes[]): Nodes | undefined {
  const names = new Set(pendingMembersOf(branch).flatMap(({ nominatedNodeName }) => nominatedNodeName ?? []));
  if (names.size === 0) return undefined;
  return domains.find((nodes) => nodes.filter(({ name }) => names.has(name)).length === names.size);
}
