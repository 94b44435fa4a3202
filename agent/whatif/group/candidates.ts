import type { SchedulingPod } from '../../model/cluster.ts';
import { truncatedList } from '../../text/sentences.ts';
import type { Loads } from '../fit/load.ts';
import { type NodeFit, nodeFit } from '../fit/node-fit.ts';
import { groupedBy } from '../grouped-by.ts';
import { feasible, infeasible } from '../preempt/candidate.ts';
import type { NodeVictims } from '../preempt/node-victims.ts';
import type { PreemptionCandidate } from '../preempt/preemption-plan.ts';
import type { PreemptionUnit } from '../preempt/units.ts';
import type { ClusterVictims } from './cluster-victims.ts';
import type { GroupNode } from './context.ts';
import type { PlacedMember } from './placement.ts';

/** The member used to explain why a node gets no placement. */
export interface Representative {
  readonly pod: SchedulingPod;
  readonly loads: Loads;
}

/** Each node's part in a placement: its members, victims and reprieved pods. */
export function placedCandidates(
  nodes: readonly GroupNode[],
  found: ClusterVictims,
  representative: Representative,
): readonly PreemptionCandidate[] {
  const members = groupedBy(found.placed, ({ host }) => host.occupied.node.name);
  const victims = unitsByNode(found.victims);
  const spared = unitsByNode(found.spared);
  return nodes.map((node) => {
    const { name } = node.occupied.node;
    const here = members.get(name) ?? [];
    const there: NodeVictims = {
      victims: victims.get(name) ?? [],
      spared: here.length === 0 ? [] : (spared.get(name) ?? []),
      violatingPods: found.violatingPods,
    };
    const candidate = feasible(name, there);
    if (here.length > 0) return { ...candidate, reason: `${takes(here)}; ${candidate.reason}` };
    const reason = unusedNodeReason(node, representative, there.victims.length > 0);
    return { ...candidate, feasible: false, reason };
  });
}

/** Why a group does not fit, and the representative for each node: none if an explicit placement assigns it no member. */
export interface GroupFailure {
  readonly shortOf: 'minimum' | 'more-members';
  readonly representativeOn: (node: string) => Representative | undefined;
}

/** Why each node is infeasible, evaluated with all potential victims removed. */
export function infeasibleCandidates(
  nodes: readonly GroupNode[],
  { shortOf, representativeOn }: GroupFailure,
): readonly PreemptionCandidate[] {
  const but = shortOf === 'minimum' ? 'too few members find' : 'no more members find';
  return nodes.map((node) => {
    const { name } = node.occupied.node;
    const representative = representativeOn(name);
    if (representative === undefined) return infeasible(name, 'the placement puts no member there');
    const fit = fitOf(node, representative);
    switch (fit.kind) {
      case 'fits':
        return infeasible(
          name,
          `it would have room for ${representative.pod.name}, but ${but} room in the cluster`,
        );
      case 'unschedulable':
        return infeasible(
          name,
          `${fit.reasons.join('; ')} for ${representative.pod.name}, even without all pods of lower priority`,
        );
      case 'unresolvable':
        return infeasible(name, `${fit.reasons.join('; ')}: preemption would not help`);
    }
  });
}

function fitOf({ occupied, resources }: GroupNode, { pod, loads }: Representative): NodeFit {
  return nodeFit({ pod, load: loads.of(pod) }, occupied.node, resources);
}

function unusedNodeReason(node: GroupNode, representative: Representative, hasVictims: boolean): string {
  const fit = fitOf(node, representative);
  const why =
    fit.kind === 'unresolvable'
      ? `no member is placed there: ${fit.reasons.join('; ')}`
      : 'no member is placed there, and its pods may stay';
  return hasVictims
    ? 'no member is placed there; its victims belong to groups that are preempted as a whole'
    : why;
}

function takes(members: readonly PlacedMember[]): string {
  return `it takes ${truncatedList(members.map(({ pod }) => pod.name))}`;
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
