import type { SchedulingPod } from '#agent/model/cluster.ts';
import { instantOf } from '#agent/text/instant.ts';
import { byNumber, byText, type Comparator, orderedBy, reversed } from '#agent/text/ordered-by.ts';
import type { ViolatingPods } from './budgets.ts';
import type { NodeVictims } from './node-victims.ts';
import type { PlannedVictim, PreemptionCandidate } from './preemption-plan.ts';
import { byStart, type PreemptionUnit, priorityIn } from './units.ts';

/** A node where preemption does not help, and why. */
export function infeasible(node: string, reason: string): PreemptionCandidate {
  return {
    node,
    feasible: false,
    reason,
    victims: [],
    spared: [],
    pdbViolations: 0,
    highestVictimPriority: null,
    prioritySum: 0,
    victimCount: 0,
    latestStartTime: null,
  };
}

/** A node where preemption helps, and its cost. `costOf` gives the priority that a victim counts with. */
export function feasible(
  node: string,
  { victims, spared, violatingPods }: NodeVictims,
  costOf = priorityIn,
): PreemptionCandidate {
  const planned = victims.flatMap((unit) => plannedVictims(unit, violatingPods));
  const costs = victims.flatMap((unit) => unit.pods.map((pod) => ({ pod, priority: costOf(pod, unit) })));
  const highest = costs.reduce((most, { priority }) => Math.max(most, priority), Number.NEGATIVE_INFINITY);
  const pdbViolations = planned.filter(({ violatesPdb }) => violatesPdb).length;
  return {
    node,
    feasible: true,
    reason: `${pods(planned.length)} would be preempted${violationText(pdbViolations, planned.length)}`,
    victims: planned,
    spared: spared.flatMap((unit) => plannedVictims(unit, violatingPods)),
    pdbViolations,
    highestVictimPriority: costs[0]?.priority ?? null,
    prioritySum: costs.reduce((sum, { priority }) => sum + priority, 0),
    victimCount: planned.length,
    latestStartTime: earliestStart(
      costs.filter(({ priority }) => priority === highest).map(({ pod }) => pod),
    ),
  };
}

/** The pods of a unit as a plan lists them. */
export function plannedVictims(unit: PreemptionUnit, violatingPods: ViolatingPods): readonly PlannedVictim[] {
  return unit.pods.map((pod) => ({
    namespace: pod.namespace,
    name: pod.name,
    node: pod.nodeName ?? '',
    priority: priorityIn(pod, unit),
    violatesPdb: violatingPods.has(pod),
  }));
}

function pods(count: number): string {
  return count === 1 ? '1 pod' : `${count} pods`;
}

function violationText(count: number, all: number): string {
  if (count === 0) return '';
  if (count < all) return `, ${count} of them in violation of a disruption budget`;
  return `,${all === 1 ? '' : ' all of them'} in violation of a disruption budget`;
}

/** The earliest startTime, verbatim. */
function earliestStart(victims: readonly SchedulingPod[]): string | null {
  const [first] = victims.toSorted(byStart(({ startedAt }) => startedAt));
  return first?.startTime ?? null;
}

/** The chosen candidate, any ties, and the deciding criterion. */
export interface NodeChoice {
  readonly chosen: PreemptionCandidate;
  /** The tied nodes by name, including the chosen one; empty without a tie. */
  readonly tiedNodes: readonly string[];
  /** The last criterion that narrowed the choice, for messages. */
  readonly because: string;
}

/** Applied in order; each criterion keeps only the best candidates (scheduler: pickOneNodeForPreemption). */
const CRITERIA: readonly { readonly because: string; readonly compare: Comparator<PreemptionCandidate> }[] = [
  {
    because: 'it violates the fewest disruption budgets',
    compare: byNumber(({ pdbViolations }) => pdbViolations),
  },
  {
    because: 'its most important victim has the lowest priority',
    compare: byNumber(({ highestVictimPriority }) => highestVictimPriority ?? Number.NEGATIVE_INFINITY),
  },
  {
    because: 'its victims have the lowest sum of priorities, each measured from the lowest possible priority',
    compare: byNumber(shiftedSum),
  },
  { because: 'it has the fewest victims', compare: byNumber(({ victimCount }) => victimCount) },
  {
    because: 'its most important victims have run for the shortest time',
    compare: reversed(byStart(startOf)),
  },
];

export const CHEAPEST_FIRST = orderedBy(...CRITERIA.map(({ compare }) => compare));

/**
 * Picks the node to nominate among feasible candidates, if any. The scheduler breaks ties arbitrarily; here the first
 * name wins.
 */
export function chooseCandidate(candidates: readonly PreemptionCandidate[]): NodeChoice | undefined {
  let best = candidates.toSorted(byText(({ node }) => node));
  let because = best.length === 1 ? 'it is the only candidate' : 'the candidates tie on every criterion';
  for (const criterion of CRITERIA) {
    const kept = keepBest(best, criterion.compare);
    if (kept.length < best.length) because = criterion.because;
    best = kept;
  }
  const [chosen] = best;
  if (chosen === undefined) return undefined;
  return { chosen, tiedNodes: best.length > 1 ? best.map(({ node }) => node) : [], because };
}

function keepBest(
  candidates: readonly PreemptionCandidate[],
  compare: Comparator<PreemptionCandidate>,
): PreemptionCandidate[] {
  const [first, ...others] = candidates;
  if (first === undefined) return [];
  const best = others.reduce((least, one) => (compare(one, least) < 0 ? one : least), first);
  return candidates.filter((candidate) => compare(candidate, best) === 0);
}

/** Offsets each priority by 2^31, so that many victims of negative priority are not cheaper than one. */
function shiftedSum({ prioritySum, victimCount }: PreemptionCandidate): number {
  return prioritySum + victimCount * 2 ** 31;
}

function startOf({ latestStartTime }: PreemptionCandidate): bigint | undefined {
  return latestStartTime === null ? undefined : instantOf(latestStartTime);
}
