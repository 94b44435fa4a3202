import type { SchedulingPod } from '../../model/cluster.ts';
import { instantOf } from '../../text/instant.ts';
import { byNumber, byText, type Comparator, reversed } from '../../text/ordered-by.ts';
import type { NodeVictims } from './node-victims.ts';
import type { PlannedVictim, PreemptionCandidate } from './preemption-plan.ts';
import { byStart, type PreemptionUnit } from './units.ts';

/** A node that cannot be made free, and why. */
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

/** A node that can be made free, and what that costs. */
export function feasible(node: string, { victims, spared, violatingPods }: NodeVictims): PreemptionCandidate {
  const planned = victims.flatMap((unit) => plannedVictims(unit, violatingPods));
  const highest = victims[0]?.priority ?? null;
  const pdbViolations = planned.filter(({ violatesPdb }) => violatesPdb).length;
  return {
    node,
    feasible: true,
    reason: `${pods(planned.length)} would go${violationText(pdbViolations, planned.length)}`,
    victims: planned,
    spared: spared.flatMap((unit) => plannedVictims(unit, violatingPods)),
    pdbViolations,
    highestVictimPriority: highest,
    prioritySum: planned.reduce((sum, { priority }) => sum + priority, 0),
    victimCount: planned.length,
    latestStartTime: earliestStart(victims.filter(({ priority }) => priority === highest)),
  };
}

/** The pods of a unit as a plan lists them. */
export function plannedVictims(
  { pods: members, priority }: PreemptionUnit,
  violatingPods: ReadonlySet<SchedulingPod>,
): readonly PlannedVictim[] {
  return members.map((pod) => ({
    namespace: pod.namespace,
    name: pod.name,
    node: pod.nodeName ?? '',
    priority,
    violatesPdb: violatingPods.has(pod),
  }));
}

function pods(count: number): string {
  return count === 1 ? '1 pod' : `${count} pods`;
}

function violationText(count: number, all: number): string {
  if (count === 0) return '';
  if (count < all) return `, ${count} of them against a disruption budget`;
  return `,${all === 1 ? '' : ' all of them'} against a disruption budget`;
}

/** The text of the earliest start, as the pod has it. */
function earliestStart(units: readonly PreemptionUnit[]): string | null {
  const pods = units.flatMap((unit) => unit.pods);
  const [first] = pods.toSorted(byStart(({ startTime = '' }) => instantOf(startTime)));
  return first?.startTime ?? null;
}

/** The candidate that is chosen, those that are as good, and by what it was told from the rest. */
export interface Choice {
  readonly chosen: PreemptionCandidate;
  /** Names of all candidates that nothing tells apart, by name, the chosen one included; empty without a tie. */
  readonly tiedNodes: readonly string[];
  /** What set it apart, for people: the last question that was asked. */
  readonly because: string;
}

/** The questions that are asked of candidates, in this order; each keeps only the best (scheduler: pickOneNodeForPreemption). */
const QUESTIONS: readonly { readonly because: string; readonly compare: Comparator<PreemptionCandidate> }[] =
  [
    {
      because: 'it breaks the fewest disruption budgets',
      compare: byNumber(({ pdbViolations }) => pdbViolations),
    },
    {
      because: 'its most important victim is of the lowest priority',
      compare: byNumber(({ highestVictimPriority }) => highestVictimPriority ?? Number.NEGATIVE_INFINITY),
    },
    {
      because: 'the priorities of its victims, each counted from the lowest there is, add up to the least',
      compare: byNumber(shiftedSum),
    },
    { because: 'it has the fewest victims', compare: byNumber(({ victimCount }) => victimCount) },
    {
      because: 'its most important victims have run for the shortest time',
      compare: reversed(byStart(startOf)),
    },
  ];

/**
 * Chooses the node to be made free among feasible candidates; undefined where there are none. Of candidates that nothing
 * tells apart the scheduler takes any; here it is the first by name.
 */
export function chooseCandidate(candidates: readonly PreemptionCandidate[]): Choice | undefined {
  let best = candidates.toSorted(byText(({ node }) => node));
  let because = best.length === 1 ? 'no other node can be made free' : 'nothing tells them apart';
  for (const question of QUESTIONS) {
    const kept = keepBest(best, question.compare);
    if (kept.length < best.length) because = question.because;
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

/** Each priority counts from the lowest there is, so that many victims of negative priority are not cheaper than one. */
function shiftedSum({ prioritySum, victimCount }: PreemptionCandidate): number {
  return prioritySum + victimCount * 2 ** 31;
}

function startOf({ latestStartTime }: PreemptionCandidate): bigint | undefined {
  return latestStartTime === null ? undefined : instantOf(latestStartTime);
}
