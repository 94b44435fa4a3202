// Decides when reclaiming from a workload costs so much that its pod should do that work itself. flood-limit.ts decides whether the
// pod may be limited.

import { MIB } from '#config/numbers/bytes.ts';
import { type NodeReadActivity, recentReadBytes } from './read-activity.ts';
import type { ReclaimTarget } from './reclaim-target.ts';

const FLOOD_BYTES = Number(96n * MIB);
/** Requests are costly if they have taken about a tenth of the last second. */
const COST = { windowMs: 1000, costlyMs: 100, forgottenAfterMs: 10_000 } as const;

/** A workload that reads faster than the agent can cheaply reclaim. */
export interface CostlyFlood {
  readonly cgroup: string;
  readonly reason: 'streaming' | 'displacing';
  /** Free memory is below half the goal, so the agent's requests are not keeping up. */
  readonly isBehind: boolean;
}

/** The time that recent requests have taken, by cgroup, as exponentially decaying sums. */
export type RequestCosts = ReadonlyMap<string, { readonly ms: number; readonly atMs: number }>;

export function withRequestCost(
  before: RequestCosts,
  cgroup: string,
  tookMs: number,
  atMs: number,
): RequestCosts {
  const recent = [...before].filter(([, cost]) => atMs - cost.atMs < COST.forgottenAfterMs);
  return new Map(recent).set(cgroup, { ms: recentCostMs(before, cgroup, atMs) + tookMs, atMs });
}

function recentCostMs(costs: RequestCosts, cgroup: string, atMs: number): number {
  const cost = costs.get(cgroup);
  return cost === undefined ? 0 : cost.ms * Math.exp((cost.atMs - atMs) / COST.windowMs);
}

interface ReclaimEffort {
  readonly atMs: number;
  readonly freeBytes: bigint;
  readonly goalBytes: bigint;
  readonly activity: NodeReadActivity | undefined;
  readonly costs: RequestCosts;
}

/** Undefined if the target of this request is no flood, or one that the agent handles cheaply. */
export function costlyFlood(
  { cgroup, reason, isLeftover }: ReclaimTarget,
  { atMs, freeBytes, goalBytes, activity, costs }: ReclaimEffort,
): CostlyFlood | undefined {
  if (reason === undefined || reason === 'making-room' || isLeftover === true) return undefined;
  const isBehind = 2n * freeBytes < goalBytes;
  if (!isBehind && recentCostMs(costs, cgroup, atMs) < COST.costlyMs) return undefined;
  const reads = activity?.workloads.find(({ sample }) => sample.cgroup === cgroup);
  return reads !== undefined && recentReadBytes(reads) >= FLOOD_BYTES
    ? { cgroup, reason, isBehind }
    : undefined;
}
