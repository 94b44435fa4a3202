// Predicts the effect of applying several workloads. The result is for the order of the file, and is given only if shuffled orders
// agree.

import { podName } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import { isReplicaOf } from '#agent/decide/pods/templates.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import { byNumber, byText, orderedBy, reversed } from '#agent/text/ordered-by.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { tolerationGates } from '../feature-gates.ts';
import { type Cluster, clusterOf } from '../fit/cluster.ts';
import { decisiveUnknowns, victimsOf } from '../preempt/cycle.ts';
import { explainCycle } from '../preempt/explain-cycle.ts';
import {
  BACKOFF_ASSUMPTION,
  inputWarnings,
  MIN_SCHEDULER_SAMPLE_SIZE,
  SAMPLE_ASSUMPTION,
} from '../preempt/plan-pod.ts';
import {
  atRiskIn,
  emptyPlan,
  type ListedPod,
  type PlacedPod,
  type PreemptionOutcome,
  type PreemptionPlan,
} from '../preempt/preemption-plan.ts';
import { MAX_POD_VISITS, type QueueRun, queueOf, runQueue } from '../preempt/queue.ts';
import { withoutPods, withPods } from '../preempt/workload-change.ts';
import type { SchedulerRelease } from '../releases.ts';
import type { Arrivals } from './arrivals.ts';
import { FILE_ORDER, shuffledOrder } from './order.ts';
import { type Cycles, placeAll } from './placing.ts';
import {
  notKnown,
  obstaclesOf,
  outcomeOf,
  type PlacedWorkload,
  type WorkloadOutcome,
} from './workload-outcome.ts';

interface WorkloadName {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
}

/** A pod or workload of the file. */
export interface ChartWorkload extends PlacedWorkload {
  readonly id: WorkloadName;
  readonly template?: SchedulingPod;
  /** The workload's outcome, if it is known without scheduling. */
  readonly decided?: WorkloadOutcome;
}

export interface ChartPlan extends PreemptionPlan {
  /** In file order, which is also the order that the outcomes assume. */
  readonly workloads: readonly WorkloadAnswer[];
}

/** Includes `rejectedNodes` and `advice` if the workload stays pending. */
type WorkloadAnswer = WorkloadName &
  Omit<WorkloadOutcome, 'subjects'> &
  Pick<PreemptionPlan, 'rejectedNodes' | 'advice'>;

/** The most orders that are tried, and the fewest that an answer needs. */
const MAX_ORDERS = 100;
const MIN_ORDERS = 4;
/** The cost of a search for victims on every node, in ordinary scheduling cycles. */
const SEARCH_COST = 10;

const WORST_FIRST: readonly PreemptionOutcome[] = ['not-known', 'no-candidate', 'not-eligible', 'planned'];

/** One order and its result. */
interface Trial {
  readonly cycles: Cycles;
  readonly outcomes: readonly WorkloadOutcome[];
}

/** `snapshot` has the volume claims of the new pods, but not those pods. */
export function planChart(
  workloads: readonly ChartWorkload[],
  snapshot: ClusterSnapshot,
  release: SchedulerRelease,
): ChartPlan {
  const newPods = workloads.flatMap((one) => one.newPods);
  const { queue, starts } = startsOf(
    newPods,
    withoutPods(
      snapshot,
      workloads.flatMap((one) => one.withdrawn),
    ),
    release,
  );
  const cyclesAllowed = (2 * MAX_POD_VISITS) / (snapshot.pods.length + newPods.length);
  const isOfFile = (pod: SchedulingPod): boolean =>
    workloads.some((one) => one.template !== undefined && isReplicaOf(pod, one.template)) ||
    newPods.some((one) => podName(one) === podName(pod));
  const place = (arrivals: readonly Arrivals[], seed: number): Cycles => {
    const order = seed === 0 ? FILE_ORDER : shuffledOrder(seed);
    return placeAll(arrivals, starts[seed % starts.length] ?? queue.cluster, order);
  };
  const trial = (seed: number): Trial => {
    const cycles = place(workloads, seed);
    return { cycles, outcomes: workloads.map((one) => one.decided ?? outcomeOf(one, cycles, isOfFile)) };
  };
  const isTooLarge = newPods.length * MIN_ORDERS > cyclesAllowed || queue.untried > 0;
  const assumed: Trial = isTooLarge
    ? { cycles: new Map(), outcomes: workloads.map(({ decided }) => decided ?? TOO_LARGE) }
    : trial(0);
  const cycles = [...assumed.cycles.values()].flat();
  const cost = cycles.reduce((sum, cycle) => sum + ('search' in cycle ? SEARCH_COST : 1), 1);
  const orders = Math.min(MAX_ORDERS, Math.max(MIN_ORDERS, Math.floor(cyclesAllowed / cost)));
  const other = worstOf(assumed) === 'not-known' ? undefined : firstDifferent(assumed, orders, trial);
  // If a workload's outcome is unknown in the other order, report it as unknown.
  const outcomes = assumed.outcomes.map((one, at) => {
    const there = other?.outcomes[at];
    return there?.outcome === 'not-known' ? there : one;
  });
  const verdict = verdictOf(workloads, { ...assumed, outcomes }, other);
  const isKnown = verdict.outcome !== 'not-known';
  return {
    ...emptyPlan(verdict.outcome, verdict.reason),
    victims: isKnown ? listedVictims(assumed) : [],
    workloadVictims: isKnown ? victimsIn(assumed) : undefined,
    atRisk: isKnown || isTooLarge ? undefined : atRiskOver(orders, workloads, place),
    workloads: workloads.flatMap((workload, at) =>
      outcomes.slice(at, at + 1).map(({ outcome, reason, victims }) => ({
        ...workload.id,
        outcome,
        reason,
        victims,
        ...(outcome !== 'not-known' && obstaclesOf(workload, assumed.cycles)),
      })),
    ),
    placed: isKnown ? workloads.flatMap((one) => placedPods(one, assumed.cycles)) : [],
    queue: queue.entries,
    featureGates: tolerationGates(newPods),
    assumptions: [
      ...(newPods.length === 0 ? [] : [orderAssumption(workloads, isKnown ? orders - 1 : undefined)]),
      ...new Set(cycles.flatMap(({ filters }) => [...filters.caveats.assumptions])),
      ...(queue.entries.length > 0 ? [BACKOFF_ASSUMPTION] : []),
      ...(snapshot.nodes.length > MIN_SCHEDULER_SAMPLE_SIZE ? [SAMPLE_ASSUMPTION] : []),
    ],
    notModelled: [...new Set(verdict.subjects)],
    warnings: inputWarnings(
      workloads.flatMap(({ template }) => template ?? []),
      snapshot,
    ),
  };
}

function placedPods({ template, newPods }: ChartWorkload, cycles: Cycles): readonly PlacedPod[] {
  return newPods.flatMap((pod) => {
    const last = cycles.get(podName(pod))?.at(-1);
    return last?.outcome === 'not-needed' ? { pod: template ?? pod, node: last.node.name } : [];
  });
}

const TOO_LARGE = notKnown({
  subject: 'so many pods',
  detail:
    'there are too many new or pending pods to simulate on a cluster of this size; ask about one workload at a time',
});

function orderAssumption(workloads: readonly Arrivals[], others: number | undefined): string {
  const hooks = workloads.some(({ hook }) => hook?.isAwaited === true)
    ? ', but Helm runs its hooks one at a time, before or after it creates the rest'
    : '';
  const order = `the pods reach the scheduler in the order of the file${hooks}`;
  return others === undefined ? order : `${order}; ${others} shuffled orders have the same victims`;
}

/**
 * The starting states: the cluster after the already pending pods are scheduled and, if some of those may not get their node, also
 * the cluster without them.
 */
function startsOf(
  newPods: readonly SchedulingPod[],
  snapshot: ClusterSnapshot,
  release: SchedulerRelease,
): { readonly queue: QueueRun; readonly starts: readonly Cluster[] } {
  const [lowest] = newPods.toSorted(byNumber(priorityOf));
  const start = clusterOf(withPods(snapshot, newPods), release, lowest?.schedulerName);
  const ahead = lowest === undefined ? [] : queueOf(lowest, { ...start, snapshot }).ahead;
  const queue = runQueue(ahead, start);
  if (queue.uncertain.length === 0) return { queue, starts: [queue.cluster] };
  const certain = ahead.filter((pod) => pod.podGroupName === undefined && !queue.uncertain.includes(pod));
  return { queue, starts: [queue.cluster, runQueue(certain, start).cluster] };
}

function firstDifferent(assumed: Trial, orders: number, trial: (seed: number) => Trial): Trial | undefined {
  const summary = (one: Trial): string => [worstOf(one), ...victimsIn(one)].join();
  for (let seed = 1; seed < orders; seed += 1) {
    const other = trial(seed);
    if (summary(other) !== summary(assumed)) return other;
  }
  return undefined;
}

/**
 * The victims across all orders; undefined if something besides the order is unknown. Each order is also tried with only the first
 * step of every rolling update, since later pods may fit into the resources that old ones free.
 */
function atRiskOver(
  orders: number,
  workloads: readonly ChartWorkload[],
  place: (arrivals: readonly Arrivals[], seed: number) => Cycles,
): PreemptionPlan['atRisk'] {
  if (workloads.some(({ decided }) => decided?.outcome === 'not-known')) return undefined;
  const firstSteps = workloads.map((one) => ({
    ...one,
    sequences: one.sequences.map((steps) => steps.filter(({ isLater }) => isLater !== true)),
  }));
  const variants = workloads.some(({ isInSteps }) => isInSteps) ? [workloads, firstSteps] : [workloads];
  const cases: (readonly string[])[] = [];
  for (let seed = 0; seed < orders; seed += 1)
    for (const arrivals of variants) {
      const cycles = [...place(arrivals, seed).values()].flat();
      if (cycles.some((cycle) => decisiveUnknowns(cycle).length > 0)) return undefined;
      // Leave out the file's own new pods (named with `#`): they do not exist yet, so they are not real victims.
      cases.push(
        cycles
          .flatMap(victimsOf)
          .map(podName)
          .filter((name) => !name.includes('#')),
      );
    }
  return atRiskIn(cases);
}

function worstOf({ outcomes }: Trial): PreemptionOutcome {
  return WORST_FIRST.find((worst) => outcomes.some(({ outcome }) => outcome === worst)) ?? 'not-needed';
}

function victimsIn({ outcomes }: Trial): readonly string[] {
  return [...new Set(outcomes.flatMap(({ victims }) => victims))].sort();
}

function listedVictims({ cycles }: Trial): readonly ListedPod[] {
  const preempting = [...cycles.values()].flat().filter(({ outcome }) => outcome === 'planned');
  const victims = preempting.flatMap((cycle) => explainCycle(cycle).victims);
  return [...new Map(victims.toReversed().map((pod) => [podName(pod), pod])).values()].sort(
    orderedBy<ListedPod>(reversed(byNumber(({ priority }) => priority)), byText(podName)),
  );
}

function verdictOf(
  workloads: readonly ChartWorkload[],
  assumed: Trial,
  other: Trial | undefined,
): Omit<WorkloadOutcome, 'victims'> {
  const labels = (trial: Trial, ...wanted: readonly PreemptionOutcome[]): string =>
    truncatedList(
      workloads
        .filter((_, at) => wanted.some((outcome) => trial.outcomes[at]?.outcome === outcome))
        .map(({ id }) => `${id.kind} ${podName(id)}`),
    );
  const common =
    other === undefined ? [] : victimsIn(assumed).filter((name) => victimsIn(other).includes(name));
  // When comparing two orders, name only the victims that differ.
  const resultOf = (trial: Trial): string => {
    const victims = victimsIn(trial).filter((name) => !common.includes(name));
    const nobody = common.length === 0 ? 'no pod' : 'no further pod';
    const lost = `${truncatedList(victims) || nobody} ${victims.length > 1 ? 'are' : 'is'} preempted`;
    const pending = labels(trial, 'no-candidate', 'not-eligible');
    return pending === '' ? lost : `${lost}, and pods of ${pending} stay pending`;
  };
  const outcome = worstOf(assumed);
  if (outcome === 'not-known') {
    const subjects = assumed.outcomes.flatMap((one) => one.subjects ?? []);
    return { outcome, reason: `the result depends on ${labels(assumed, outcome)}`, subjects };
  }
  if (other === undefined) {
    const all = `its ${workloads.length} workloads`;
    if (outcome === 'not-needed') return { outcome, reason: `there is room for every new pod of ${all}` };
    const taken = `${all} take the room of ${truncatedList(victimsIn(assumed))}`;
    return { outcome, reason: outcome === 'planned' ? taken : resultOf(assumed) };
  }
  return notKnown({
    subject: 'the order of the pods',
    detail: `the result depends on which pod comes first, or on a tie between nodes. In the order of the file, ${resultOf(assumed)}; in another, ${resultOf(other)}`,
  });
}
