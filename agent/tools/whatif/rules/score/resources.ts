import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { NodeUsage } from '../fit/cluster.ts';
import type { OccupiedNode } from '../fit/node-fit.ts';
import { MAX_SCORE, type Scores, type Scoring, sum } from './scorer.ts';

const SCORED_RESOURCES = ['cpu', 'memory'];

/** One resource of a node, before and after the pod is added. */
interface Utilisation {
  readonly allocatable: bigint;
  readonly before: bigint;
  readonly after: bigint;
}

function requestOf(pod: SchedulingPod, resource: string, { loads }: NodeUsage): bigint {
  return loads.of(pod).amounts[loads.names.indexOf(resource)] ?? 0n;
}

/** A resource that the node does not have is left out. */
function utilisation(pod: SchedulingPod, node: OccupiedNode, usage: NodeUsage): readonly Utilisation[] {
  return SCORED_RESOURCES.map((resource) => {
    const { allocatable, requested } = usage.of(node).totals(resource);
    return { allocatable, before: requested, after: requested + requestOf(pod, resource, usage) };
  }).filter(({ allocatable }) => allocatable > 0n);
}

/** The mean share of cpu and memory that stays free (NodeResourcesFit with the strategy LeastAllocated). */
export function leastAllocatedScores({ pod, nodes, cluster }: Scoring): Scores {
  return nodes.map((node) => {
    const shares = utilisation(pod, node, cluster.scoredUsage).map(({ allocatable, after }) =>
      after > allocatable ? 0 : Number(((allocatable - after) * BigInt(MAX_SCORE)) / allocatable),
    );
    return shares.length === 0 ? 0 : Math.trunc(sum(shares) / shares.length);
  });
}

/** From 1.36: how much the pod improves the balance of cpu and memory. No change scores 75. */
export function balanceScores(scoring: Scoring): Scores {
  const half = MAX_SCORE / 2;
  return scoreBalance(
    scoring,
    (used) => half + Math.trunc((half + balance(used, 'after') - balance(used, 'before')) / 2),
  );
}

/** Up to 1.35: the balance of cpu and memory after the pod is added, regardless of the balance before. */
export function legacyBalanceScores(scoring: Scoring): Scores {
  return scoreBalance(scoring, (used) => balance(used, 'after'));
}

function scoreBalance(
  { pod, nodes, cluster: { usage } }: Scoring,
  score: (used: readonly Utilisation[]) => number,
): Scores {
  if (SCORED_RESOURCES.every((resource) => requestOf(pod, resource, usage) === 0n)) return undefined;
  return nodes.map((node) => score(utilisation(pod, node, usage)));
}

/** Computes the balance in floating point, as the scheduler does, since its rounding affects the score. */
function balance(used: readonly Utilisation[], when: 'before' | 'after'): number {
  const [cpu, memory] = used.map((one) => Math.min(1, Number(one[when]) / Number(one.allocatable)));
  const deviation = cpu === undefined || memory === undefined ? 0 : Math.abs(cpu - memory) / 2;
  return Math.trunc((1 - deviation) * MAX_SCORE);
}
