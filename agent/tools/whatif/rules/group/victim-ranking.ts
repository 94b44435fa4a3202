import type { ClusterNode } from '#agent/model/cluster.ts';
import { increase, memoized } from '#agent/text/grouped-by.ts';
import type { ViolatingPods } from '../preempt/budgets.ts';
import { type UnitsByNode, unitsOnEachNode } from '../preempt/node-victims.ts';
import type { PreemptionUnit } from '../preempt/units.ts';
import type { AddedPod } from './member-filters.ts';

/** The terms of a node's cost, in the order in which they are compared. */
type Cost = readonly number[];

/** Ranks nodes by all their possible victims, whether or not a member would need their room (scheduler: RankNodes). */
export class VictimRanking {
  readonly #units: UnitsByNode;
  readonly #violatingPods: ViolatingPods;
  readonly #fullCost = memoized((name: string) => this.#costOf(this.#units.get(name) ?? []));
  readonly #groupsOn = memoized(
    (name: string | undefined) => this.#units.get(name)?.filter(({ pods }) => pods.length > 1) ?? [],
  );

  /** `units` are the possible victims, most important first. */
  constructor(units: readonly PreemptionUnit[], violatingPods: ViolatingPods) {
    this.#violatingPods = violatingPods;
    this.#units = unitsOnEachNode(units);
  }

  /** The cheapest of the nodes that fit. A member that is already placed has claimed the victims of its node, so those are free. */
  cheapest(
    nodes: readonly ClusterNode[],
    placed: AddedPod | undefined,
    fits: (node: ClusterNode) => boolean,
  ): readonly ClusterNode[] {
    const lowered = this.#loweredCosts(placed);
    let best: ClusterNode[] = [];
    let least: Cost | undefined;
    for (const node of nodes) {
      const cost = lowered.get(node.name) ?? this.#fullCost(node.name);
      const order = least === undefined ? -1 : compareCosts(cost, least);
      if (order > 0 || !fits(node)) continue;
      if (order < 0) [best, least] = [[], cost];
      best.push(node);
    }
    return best;
  }

  /** The costs of the nodes that have claimed victims. */
  #loweredCosts(placed: AddedPod | undefined): ReadonlyMap<string | undefined, Cost> {
    const costs = new Map<string | undefined, Cost>();
    for (let one = placed; one !== undefined; one = one.below) costs.set(one.node.name, NO_VICTIMS);
    const claimedGroups = new Set([...costs.keys()].flatMap((name) => this.#groupsOn(name)));
    for (const { nodeName } of [...claimedGroups].flatMap(({ pods }) => pods)) {
      if (costs.has(nodeName)) continue;
      costs.set(
        nodeName,
        this.#costOf(this.#units.get(nodeName)?.filter((unit) => !claimedGroups.has(unit)) ?? []),
      );
    }
    return costs;
  }

  /**
   * The budget violations; then each priority from the highest down, with its number of pods; then the kind and size of each
   * victim. Of two lists of priorities that agree until one ends, that one is cheaper.
   */
  #costOf(units: readonly PreemptionUnit[]): Cost {
    const podsByPriority = new Map<number, number>();
    for (const { priority, pods } of units) increase(podsByPriority, priority, pods.length);
    return [
      units.flatMap(({ pods }) => pods).filter((pod) => this.#violatingPods.has(pod)).length,
      ...[...podsByPriority].flat(),
      Number.NEGATIVE_INFINITY,
      ...units.flatMap(({ rank, pods }) => [rank, pods.length]),
    ];
  }
}

const NO_VICTIMS: Cost = [0, Number.NEGATIVE_INFINITY];

function compareCosts(a: Cost, b: Cost): number {
  const at = a.findIndex((term, index) => term !== b[index]);
  return at === -1 ? 0 : (a[at] ?? 0) - (b[at] ?? 0);
}
