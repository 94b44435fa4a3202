// Decides when reclaiming from a workload costs so much that its pod should do that work itself. flood-limit.ts decides whether the
// pod may be limited.

import { MIB } from '#config/numbers/bytes.ts';
import { type NodeReadActivity, recentReadBytes } from './read-activity.ts';
import type { ReclaimTarget } from './reclaim-target.ts';

const FLOOD_BYTES = Number(96n * MIB);
/** Requests are costly if they have taken about a tenth of the last second. */
const COST = { windowMs: 1000, costlyMs: 100, forgottenAfterMs: 10_000 } as const;

/** A workload that floods the page cache. */
export interface Flood {
  readonly cgroup: string;
  readonly reason: 'streaming' | 'displacing';
  /** How the agent's requests are doing. A `cheap` flood is not limited. */
  readonly requests: 'cheap' | 'costly' | 'behind';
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

/** Whether the agent's requests are not keeping up. */
export function isBehind(goalBytes: bigint, freeBytes: bigint): boolean {
  return 2n * freeBytes < goalBytes;
}

/** Undefined if the target of this request is no flood. */
export function floodOf(
  { cgroup, reason, isLeftover }: ReclaimTarget,
  { atMs, freeBytes, goalBytes, activity, costs }: ReclaimEffort,
): Flood | undefined {
  if (reason === undefined || reason === 'making-room' || isLeftover === true) return undefined;
  const reads = activity?.workloads.find(({ sample }) => sample.cgroup === cgroup);
  if (reads === undefined || recentReadBytes(reads) < FLOOD_BYTES) return undefined;
  if (isBehind(goalBytes, freeBytes)) return { cgroup, reason, requests: 'behind' };
  const isCheap = recentCostMs(costs, cgroup, atMs) < COST.costlyMs;
  return { cgroup, reason, requests: isCheap ? 'cheap' : 'costly' };
}
