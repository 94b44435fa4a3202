import type { PodDisruptionBudget, SchedulingPod } from '../../model/cluster.ts';
import type { Load, Loads } from '../fit/load.ts';
import type { NodeResources } from '../fit/node-resources.ts';
import { matchesLabelSelector } from '../fit/selectors.ts';
import { BY_IMPORTANCE, BY_NAME, type PreemptionUnit } from './units.ts';

/** The victims on one node, and the units that were reprieved. */
export interface NodeVictims {
  /** Most important first. */
  readonly victims: readonly PreemptionUnit[];
  /** In reprieve order: budget violators first. */
  readonly spared: readonly PreemptionUnit[];
  readonly violatingPods: ReadonlySet<SchedulingPod>;
}

/** The inputs of the victim search on one node. */
export interface VictimSearch {
  readonly nodeName: string;
  /** Mutated by the search and not reusable afterwards. */
  readonly resources: NodeResources;
  /** Units with pods on this node and a lower effective priority than the preemptor. */
  readonly lower: readonly PreemptionUnit[];
  readonly incoming: Load;
  readonly loads: Loads;
}

/**
 * Selects the victims on one node (scheduler: SelectVictimsOnNode). Removes all lower-priority units, then reprieves each
 * unit with which the pod still fits: budget violators first, most important first. A unit is preempted as a whole, but
 * only its pods on this node free resources. Returns undefined if the pod does not fit even with all units removed.
 */
export function victimsOnNode(search: VictimSearch, budgets: Budgets): NodeVictims | undefined {
  const { resources, incoming, nodeName } = search;
  const loads = new Map(search.lower.map((unit) => [unit, loadsOn(nodeName, unit, search.loads)] as const));
  for (const load of [...loads.values()].flat()) resources.remove(load);
  if (!resources.fits(incoming)) return undefined;
  const split: BudgetSplit = budgets.split(search.lower.toSorted(BY_IMPORTANCE));
  const victims: PreemptionUnit[] = [];
  const spared: PreemptionUnit[] = [];
  for (const unit of [...split.violating, ...split.others]) {
    const own = loads.get(unit) ?? [];
    for (const load of own) resources.add(load);
    if (resources.fits(incoming)) {
      spared.push(unit);
    } else {
      for (const load of own) resources.remove(load);
      victims.push(unit);
    }
  }
  return { victims: victims.toSorted(BY_IMPORTANCE), spared, violatingPods: split.violatingPods };
}

function loadsOn(nodeName: string, unit: PreemptionUnit, loads: Loads): readonly Load[] {
  return unit.pods.filter((pod) => pod.nodeName === nodeName).map((pod) => loads.of(pod));
}

/** Units in input order, partitioned by whether preempting them violates a budget, and the violating pods. */
export interface BudgetSplit {
  readonly violating: readonly PreemptionUnit[];
  readonly others: readonly PreemptionUnit[];
  readonly violatingPods: ReadonlySet<SchedulingPod>;
}

/** The disruption budgets of a snapshot, by namespace. */
export class Budgets {
  readonly #byNamespace = new Map<string, PodDisruptionBudget[]>();

  constructor(budgets: readonly PodDisruptionBudget[]) {
    for (const budget of budgets.toSorted(BY_NAME)) {
      const others = this.#byNamespace.get(budget.namespace) ?? [];
      this.#byNamespace.set(budget.namespace, [...others, budget]);
    }
  }

  /**
   * Partitions units, given most important first, by whether budgets allow their preemption (scheduler:
   * filterPodsWithPDBViolation). Each pod consumes its matching budgets, even if its unit is reprieved later, unless it
   * is already in a budget's disruptedPods. The first exhausted budget marks the pod as violating; later budgets, by
   * name, are not consumed.
   */
  split(units: readonly PreemptionUnit[]): BudgetSplit {
    const left = new Map<PodDisruptionBudget, number>();
    const violatingPods = new Set<SchedulingPod>();
    for (const pod of units.flatMap(({ pods }) => pods)) {
      if (this.#isViolated(pod, left)) violatingPods.add(pod);
    }
    const isViolating = ({ pods }: PreemptionUnit): boolean => pods.some((pod) => violatingPods.has(pod));
    return {
      violating: units.filter(isViolating),
      others: units.filter((unit) => !isViolating(unit)),
      violatingPods,
    };
  }

  #isViolated(pod: SchedulingPod, left: Map<PodDisruptionBudget, number>): boolean {
    if (pod.labels.size === 0) return false;
    for (const budget of this.#byNamespace.get(pod.namespace) ?? []) {
      const isMatch = budget.selector !== undefined && matchesLabelSelector(budget.selector, pod.labels);
      if (!isMatch || budget.disruptedPods.has(pod.name)) continue;
      const rest = (left.get(budget) ?? budget.disruptionsAllowed) - 1;
      left.set(budget, rest);
      if (rest < 0) return true;
    }
    return false;
  }
}
