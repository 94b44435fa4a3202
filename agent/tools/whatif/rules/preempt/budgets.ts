import type { PodDisruptionBudget, SchedulingPod } from '#agent/model/cluster.ts';
import { groupedBy, increase } from '#agent/text/grouped-by.ts';
import type { Caveats } from '../fit/filter.ts';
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

/** How many disruptions have been counted against each budget. */
type Tally = Map<PodDisruptionBudget, number>;

const ORDER_ASSUMPTION =
  "a pod with several disruption budgets is counted against them in the order of their names; the scheduler's order is arbitrary, and another one may give other victims";

/** The disruption budgets of a snapshot, by namespace. */
export class Budgets {
  readonly #byNamespace: ReadonlyMap<string, readonly PodDisruptionBudget[]>;
  readonly #rules: BudgetRules;
  readonly #caveats: Caveats | undefined;

  /** `caveats` gets an assumption if a split depends on the order of the budgets. */
  constructor(
    budgets: readonly PodDisruptionBudget[],
    rules: BudgetRules = SCHEDULER_RULES['1.36'].victims,
    caveats?: Caveats,
  ) {
    this.#rules = rules;
    this.#caveats = caveats;
    this.#byNamespace = groupedBy(budgets.toSorted(BY_NAME), ({ namespace }) => namespace);
  }

  /**
   * Partitions units, given most important first, by whether budgets allow their preemption (scheduler:
   * FilterVictimsWithPDBViolation). A pod consumes budgets even if it is reprieved later.
   */
  split(units: readonly PreemptionUnit[]): BudgetSplit {
    const violatingPods =
      this.#rules.consumesBudgets === 'until-unit-exceeds'
        ? this.#violationsByUnit(units)
        : this.#violationsByPod(units);
    const isViolating = ({ pods }: PreemptionUnit): boolean => pods.some((pod) => violatingPods.has(pod));
    return {
      violating: units.filter(isViolating),
      others: units.filter((unit) => !isViolating(unit)),
      violatingPods,
    };
  }

  /**
   * A violating pod is listed with every budget that is too small for it, even one that the scheduler no longer looks at. It would
   * do so once the others were raised.
   */
  #violationsByPod(units: readonly PreemptionUnit[]): ViolatingPods {
    const violatingPods = new Map<SchedulingPod, readonly Violation[]>();
    // What the pods would consume without stopping, what they do consume, and what they consume in every order of the budgets.
    const most: Tally = new Map();
    const consumed: Tally = new Map();
    const least: Tally = new Map();
    for (const pod of units.flatMap(({ pods }) => pods)) {
      const budgets = this.#budgetsOf(pod);
      const violations = budgets.flatMap((budget) => consume(budget, most) ?? []);
      const stops = this.#rules.consumesBudgets !== 'all';
      if (stops ? consumeUntilExceeded(budgets, consumed) !== undefined : violations.length > 0)
        violatingPods.set(pod, violations);
      const isCertain = budgets.some((budget) => (least.get(budget) ?? 0) >= budget.disruptionsAllowed);
      if (stops && violations.length > 0 && !isCertain) this.#caveats?.assumptions.add(ORDER_ASSUMPTION);
      for (const budget of budgets)
        if (violations.every((one) => one.budget === budget)) increase(least, budget, 1);
    }
    return violatingPods;
  }

  /** After the first violation within a unit, its other pods consume nothing. */
  #violationsByUnit(units: readonly PreemptionUnit[]): ViolatingPods {
    const violatingPods = new Map<SchedulingPod, readonly Violation[]>();
    const consumed: Tally = new Map();
    for (const { pods } of units) {
      let isViolating = false;
      for (const pod of pods) {
        const violation = consumeUntilExceeded(
          this.#budgetsOf(pod),
          isViolating ? new Map(consumed) : consumed,
        );
        if (violation === undefined) continue;
        violatingPods.set(pod, [violation]);
        isViolating = true;
      }
    }
    return violatingPods;
  }

  #budgetsOf(pod: SchedulingPod): readonly PodDisruptionBudget[] {
    const { matchesBudgetsLiterally } = this.#rules;
    return (this.#byNamespace.get(pod.namespace) ?? []).filter((one) =>
      counts(one, pod, matchesBudgetsLiterally),
    );
  }
}

function consume(budget: PodDisruptionBudget, tally: Tally): Violation | undefined {
  const needed = increase(tally, budget, 1);
  return needed > budget.disruptionsAllowed ? { budget, needed } : undefined;
}

function consumeUntilExceeded(budgets: readonly PodDisruptionBudget[], tally: Tally): Violation | undefined {
  for (const budget of budgets) {
    const violation = consume(budget, tally);
    if (violation !== undefined) return violation;
  }
  return undefined;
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
