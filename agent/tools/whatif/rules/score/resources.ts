import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import { memoized } from '#agent/text/grouped-by.ts';
import type { Cluster, NodeUsage } from '../fit/cluster.ts';
import type { Load } from '../fit/load.ts';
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

type Formula = (used: readonly Utilisation[]) => number;

/** The last score of each node by each formula. A pod changes only the node that it gets, so its next replica reuses the others. */
const lastScores = memoized<Formula, WeakMap<OccupiedNode, { readonly load: Load; readonly score: number }>>(
  () => new WeakMap(),
);

function scoreEach({ pod, nodes }: Scoring, usage: NodeUsage, formula: Formula): Scores {
  const known = lastScores(formula);
  const load = usage.loads.of(pod);
  return nodes.map((node) => {
    const last = known.get(node);
    if (last?.load === load) return last.score;
    const score = formula(utilisation(pod, node, usage));
    known.set(node, { load, score });
    return score;
  });
}

/** The mean share of cpu and memory that stays free (NodeResourcesFit with the strategy LeastAllocated). */
export function leastAllocatedScores(scoring: Scoring): Scores {
  return scoreEach(scoring, scoring.cluster.scoredUsage, freeShare);
}

function freeShare(used: readonly Utilisation[]): number {
  const shares = used.map(({ allocatable, after }) =>
    after > allocatable ? 0 : Number(((allocatable - after) * BigInt(MAX_SCORE)) / allocatable),
  );
  return shares.length === 0 ? 0 : Math.trunc(sum(shares) / shares.length);
}

/** The mean share of cpu and memory that a set of nodes would use with these pods added (NodeResourcesFit for a group's domain). */
export function mostAllocatedScore(
  pods: readonly SchedulingPod[],
  nodes: readonly ClusterNode[],
  cluster: Cluster,
): number {
  const usage = cluster.scoredUsage;
  const hosts = nodes.flatMap(({ name }) => cluster.nodes.get(name) ?? []);
  const shares = SCORED_RESOURCES.flatMap((resource) => {
    const totals = hosts.map((host) => usage.of(host).totals(resource));
    const allocatable = totals.reduce((all, one) => all + one.allocatable, 0n);
    const amounts = [
      ...totals.map(({ requested }) => requested),
      ...pods.map((pod) => requestOf(pod, resource, usage)),
    ];
    const used = amounts.reduce((all, one) => all + one, 0n);
    return allocatable > 0n ? Math.min(MAX_SCORE, Number((used * BigInt(MAX_SCORE)) / allocatable)) : [];
  });
  return shares.length === 0 ? 0 : Math.trunc(sum(shares) / shares.length);
}

/** From 1.36: how much the pod improves the balance of cpu and memory. No change scores 75. */
export function balanceScores(scoring: Scoring): Scores {
  return scoreBalance(scoring, balanceGain);
}

function balanceGain(used: readonly Utilisation[]): number {
  const half = MAX_SCORE / 2;
  return half + Math.trunc((half + balance(used, 'after') - balance(used, 'before')) / 2);
}

/** Up to 1.35: the balance of cpu and memory after the pod is added, regardless of the balance before. */
export function legacyBalanceScores(scoring: Scoring): Scores {
  return scoreBalance(scoring, balanceAfter);
}

function balanceAfter(used: readonly Utilisation[]): number {
  return balance(used, 'after');
}

function scoreBalance(scoring: Scoring, formula: Formula): Scores {
  const { usage } = scoring.cluster;
  if (SCORED_RESOURCES.every((resource) => requestOf(scoring.pod, resource, usage) === 0n)) return undefined;
  return scoreEach(scoring, usage, formula);
}

/** Computes the balance in floating point, as the scheduler does, since its rounding affects the score. */
function balance(used: readonly Utilisation[], when: 'before' | 'after'): number {
  const [cpu, memory] = used.map((one) => Math.min(1, Number(one[when]) / Number(one.allocatable)));
  const deviation = cpu === undefined || memory === undefined ? 0 : Math.abs(cpu - memory) / 2;
  return Math.trunc((1 - deviation) * MAX_SCORE);
}
