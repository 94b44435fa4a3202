import type { PodDisruptionBudget, SchedulingPod } from '#agent/model/cluster.ts';
import { groupedBy, increase } from '#agent/text/grouped-by.ts';
import { matchesLabelSelector } from '../fit/selectors.ts';
import { SCHEDULER_RULES, type VictimRules } from '../releases.ts';
import { BY_NAME, type PreemptionUnit } from './units.ts';

/** A budget that preempting a pod would exceed. */
interface Violation {
  readonly budget: PodDisruptionBudget;
  /** How many disruptions it would have to allow. */
  readonly needed: number;
}

export type ViolatingPods = ReadonlyMap<SchedulingPod, readonly Violation[]>;

/** Units in input order, partitioned by whether preempting them violates a budget, and the violating pods. */
export interface BudgetSplit {
  readonly violating: readonly PreemptionUnit[];
  readonly others: readonly PreemptionUnit[];
  readonly violatingPods: ViolatingPods;
}

type BudgetRules = Pick<VictimRules, 'consumesBudgets' | 'matchesBudgetsLiterally'>;

/** The disruption budgets of a snapshot, by namespace. */
export class Budgets {
  readonly #byNamespace: ReadonlyMap<string, readonly PodDisruptionBudget[]>;
  readonly #rules: BudgetRules;

  constructor(budgets: readonly PodDisruptionBudget[], rules: BudgetRules = SCHEDULER_RULES['1.36'].victims) {
    this.#rules = rules;
    this.#byNamespace = groupedBy(budgets.toSorted(BY_NAME), ({ namespace }) => namespace);
  }

  /**
   * Partitions units, given most important first, by whether budgets allow their preemption (scheduler:
   * filterPodsWithPDBViolation). By default a pod consumes every budget that matches it, even if one is already exceeded or the pod
   * is reprieved later. After the first violation within a unit, its other pods consume nothing.
   */
  split(units: readonly PreemptionUnit[]): BudgetSplit {
    const consumed = new Map<PodDisruptionBudget, number>();
    const violatingPods = new Map<SchedulingPod, readonly Violation[]>();
    const violating: PreemptionUnit[] = [];
    const others: PreemptionUnit[] = [];
    for (const unit of units) {
      let isViolating = false;
      for (const pod of unit.pods) {
        const violations = this.#consume(pod, isViolating ? new Map(consumed) : consumed);
        if (violations.length === 0) continue;
        violatingPods.set(pod, violations);
        isViolating = true;
      }
      (isViolating ? violating : others).push(unit);
    }
    return { violating, others, violatingPods };
  }

  #consume(pod: SchedulingPod, consumed: Map<PodDisruptionBudget, number>): readonly Violation[] {
    const violations: Violation[] = [];
    for (const budget of this.#byNamespace.get(pod.namespace) ?? []) {
      if (!counts(budget, pod, this.#rules.matchesBudgetsLiterally)) continue;
      const needed = increase(consumed, budget, 1);
      if (needed > budget.disruptionsAllowed) violations.push({ budget, needed });
      if (this.#rules.consumesBudgets === 'until-exceeded' && violations.length > 0) break;
    }
    return violations;
  }
}

/**
 * Whether preempting a pod counts against a budget. A pod in disruptedPods does not, since the budget has already counted it.
 * Before 1.38, a pod without labels matches no budget.
 */
function counts(budget: PodDisruptionBudget, { labels, name }: SchedulingPod, isLiteral: boolean): boolean {
  const { selector, hasEmptySelector, disruptedPods } = budget;
  if (disruptedPods.has(name) || (labels.size === 0 && !isLiteral)) return false;
  return selector === undefined
    ? isLiteral && hasEmptySelector === true
    : matchesLabelSelector(selector, labels);
}
