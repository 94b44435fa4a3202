import type { PodDisruptionBudget, SchedulingPod } from '../../model/cluster.ts';
import type { Load, Loads } from '../fit/load.ts';
import type { NodeResources } from '../fit/node-resources.ts';
import { matchesLabelSelector } from '../fit/selectors.ts';
import { BY_IMPORTANCE, BY_NAME, type PreemptionUnit } from './units.ts';

/** Who would have to leave one node, and who of those that might could stay. */
export interface NodeVictims {
  /** Most important first. */
  readonly victims: readonly PreemptionUnit[];
  /** In the order in which they were given back: those first whose end would break a budget. */
  readonly spared: readonly PreemptionUnit[];
  readonly violatingPods: ReadonlySet<SchedulingPod>;
}

/** One node as the search for victims needs it. */
export interface VictimSearch {
  readonly nodeName: string;
  /** What the node has left; it is changed while victims are looked for, and is spent afterwards. */
  readonly room: NodeResources;
  /** The units that have pods here and are of lower effective priority than who comes. */
  readonly lower: readonly PreemptionUnit[];
  readonly incoming: Load;
  readonly loads: Loads;
}

/**
 * The victims of one node (scheduler: SelectVictimsOnNode): all lower units are taken away; if the pod then fits, they are
 * given back one by one, most important first and those ahead whose end would break a budget, and each one stays with
 * which the pod still fits. Only the pods on this node make room, though a unit goes with all of its pods. Undefined where
 * the pod does not fit even without all of them.
 */
export function victimsOnNode(search: VictimSearch, budgets: Budgets): NodeVictims | undefined {
  const { room, incoming, nodeName } = search;
  const loads = new Map(search.lower.map((unit) => [unit, loadsOn(nodeName, unit, search.loads)] as const));
  for (const load of [...loads.values()].flat()) room.remove(load);
  if (!room.fits(incoming)) return undefined;
  const split: BudgetSplit = budgets.split(search.lower.toSorted(BY_IMPORTANCE));
  const victims: PreemptionUnit[] = [];
  const spared: PreemptionUnit[] = [];
  for (const unit of [...split.violating, ...split.others]) {
    const own = loads.get(unit) ?? [];
    for (const load of own) room.add(load);
    if (room.fits(incoming)) {
      spared.push(unit);
    } else {
      for (const load of own) room.remove(load);
      victims.push(unit);
    }
  }
  return { victims: victims.toSorted(BY_IMPORTANCE), spared, violatingPods: split.violatingPods };
}

function loadsOn(nodeName: string, unit: PreemptionUnit, loads: Loads): readonly Load[] {
  return unit.pods.filter((pod) => pod.nodeName === nodeName).map((pod) => loads.of(pod));
}

/** Units in the order they came in, apart by whether their end would break a budget, and the pods that would break it. */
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
   * Splits units, most important first, by whether budgets allow their end (scheduler:
   * filterPodsWithPDBViolation). Each pod uses up the budgets that match it, also if its unit is spared later; one whose
   * disruption a budget has counted already uses nothing of it. A budget used up makes the pod violating, and those after
   * it, in the order of names, are left as they are.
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
