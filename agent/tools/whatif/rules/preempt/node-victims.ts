import type { ClusterNode } from '#agent/model/cluster.ts';
import type { Cluster } from '../fit/cluster.ts';
import type { SchedulingObstacle } from '../fit/filter.ts';
import type { PodFilters } from '../fit/pod-filters.ts';
import type { BudgetSplit, Budgets, ViolatingPods } from './budgets.ts';
import { BY_IMPORTANCE, type PreemptionUnit } from './units.ts';

/** The victims on one node, and the units that were reprieved. */
export interface NodeVictims {
  /** Most important first. */
  readonly victims: readonly PreemptionUnit[];
  /** In reprieve order: budget violators first. */
  readonly spared: readonly PreemptionUnit[];
  readonly violatingPods: ViolatingPods;
}

/** Tries to reprieve each removed unit, budget violators first. Those for which that fails are the victims. */
export function reprieveInTurn(
  { violating, others, violatingPods }: BudgetSplit,
  tryReprieve: (unit: PreemptionUnit) => boolean,
): NodeVictims {
  const victims: PreemptionUnit[] = [];
  const spared: PreemptionUnit[] = [];
  for (const unit of [...violating, ...others]) (tryReprieve(unit) ? spared : victims).push(unit);
  return { victims: victims.sort(BY_IMPORTANCE), spared, violatingPods };
}

export type UnitsByNode = ReadonlyMap<string | undefined, readonly PreemptionUnit[]>;

/** Indexes units by every node that they have pods on, keeping their order. */
export function unitsOnEachNode(units: readonly PreemptionUnit[]): UnitsByNode {
  const byNode = new Map<string | undefined, PreemptionUnit[]>();
  for (const unit of units) {
    for (const { nodeName } of unit.pods) {
      if ((unit.seenFrom ?? nodeName) !== nodeName) continue;
      const onNode = byNode.get(nodeName);
      if (onNode === undefined) byNode.set(nodeName, [unit]);
      else if (onNode.at(-1) !== unit) onNode.push(unit);
    }
  }
  return byNode;
}

/** Tries preemption for one pod, node by node. Every method leaves the filters as it found them. */
export class VictimSearch {
  readonly #filters: PodFilters;
  readonly #cluster: Cluster;
  readonly #budgets: Budgets;
  readonly #lower: UnitsByNode;

  /** `lower` are the units of a lower effective priority than the preemptor. */
  constructor(filters: PodFilters, cluster: Cluster, lower: readonly PreemptionUnit[], budgets: Budgets) {
    this.#filters = filters;
    this.#cluster = cluster;
    this.#budgets = budgets;
    this.#lower = unitsOnEachNode(lower);
  }

  lowerOn(node: ClusterNode): readonly PreemptionUnit[] {
    return this.#lower.get(node.name) ?? [];
  }

  /**
   * Selects the victims on one node (scheduler: SelectVictimsOnNode). Removes all lower-priority units, then reprieves each
   * unit with which the pod still fits: budget violators first, most important first. Returns undefined if the pod does not
   * fit even with all units removed.
   */
  victimsOn(node: ClusterNode): NodeVictims | undefined {
    const lower = this.lowerOn(node);
    for (const unit of lower) this.#apply('remove', unit);
    if (!this.#filters.fits(node)) {
      for (const unit of lower) this.#apply('add', unit);
      return undefined;
    }
    const found = reprieveInTurn(this.#budgets.split(lower.toSorted(BY_IMPORTANCE)), (unit) => {
      this.#apply('add', unit);
      const fits = this.#filters.fits(node);
      if (!fits) this.#apply('remove', unit);
      return fits;
    });
    for (const unit of found.victims) this.#apply('add', unit);
    return found;
  }

  /** For each victim, what would keep the pod off the node if that one alone stayed. */
  conflictsOf(
    node: ClusterNode,
    victims: readonly PreemptionUnit[],
  ): ReadonlyMap<PreemptionUnit, readonly SchedulingObstacle[]> {
    return new Map(
      victims.map((unit) => [
        unit,
        this.without(
          victims.filter((other) => other !== unit),
          () => this.#filters.obstacles(node),
        ),
      ]),
    );
  }

  /** Runs `work` with these units removed from the filters. */
  without<T>(units: readonly PreemptionUnit[], work: () => T): T {
    for (const unit of units) this.#apply('remove', unit);
    const result = work();
    for (const unit of units) this.#apply('add', unit);
    return result;
  }

  /** A unit's pods on other nodes free nothing here, but they count for affinity and spread. */
  #apply(change: 'add' | 'remove', unit: PreemptionUnit): void {
    for (const pod of unit.pods) {
      const host = this.#cluster.nodes.get(pod.nodeName ?? '');
      if (host !== undefined) this.#filters[change](pod, host.node);
    }
  }
}
