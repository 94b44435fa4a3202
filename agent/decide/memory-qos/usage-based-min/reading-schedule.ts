// Decides when the pods have to be read again for their usage-based memory.min.

import { type CacheUse } from '#cgroup/memory-qos/cache-use.ts';
import { type CacheNeed, idleBytes } from '#cgroup/memory-qos/usage-based-min/needed-cache.ts';
import { maxPinnedBytes } from '#cgroup/memory-qos/usage-based-min/pinned-cache.ts';
import type { NodeMins } from '#cgroup/memory-qos/usage-based-min/track-node.ts';
import { STEPS } from '#cgroup/memory-qos/usage-based-min/track-usage.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { IDLE_INTERVAL_MS, MIN_NOISE_BYTES } from '../scan-schedule.ts';
import type { UsagePlan } from '../usage-plan.ts';

/** Whether the pods' memory.min has to be planned again although their usage has not changed. */
export function areMinsDue(
  { node, changesAtMs }: NonNullable<UsagePlan['mins']>,
  spareBytes: bigint | undefined,
  atMs: number,
): boolean {
  const dueMs = Math.min(node.reading.atMs + IDLE_INTERVAL_MS, changesAtMs);
  return atMs >= dueMs || pinsTooMuch(node, spareBytes) || canPinMore(node, spareBytes);
}

/** Whether the pods' memory.min now pins more page cache than the node can spare. */
export function pinsTooMuch(node: NodeMins | undefined, spareBytes: bigint | undefined): boolean {
  return spareBytes !== undefined && (node?.pinnedBytes ?? 0n) > maxPinnedBytes(spareBytes);
}

/** Whether a lowered memory.min can be raised again. Memory outside the pods can be freed while the pods' usage stays the same. */
function canPinMore({ isBounded, reading }: NodeMins, spareBytes = 0n): boolean {
  const thenBytes = greatest(reading.spareBytes ?? 0n, 0n);
  return isBounded && spareBytes > thenBytes + thenBytes / 4n + MIN_NOISE_BYTES;
}

/** A pod's memory.stat, and when it was read. */
export interface TimedStat {
  readonly use: CacheUse;
  readonly atMs: number;
}

interface PodNow {
  readonly currentBytes: bigint;
  readonly plannedBytes: bigint;
  readonly need: CacheNeed | undefined;
}

/**
 * Whether memory.stat need not be read again: the pod's usage has hardly changed, and it has almost no idle page cache that it
 * could start to use.
 */
export function isStatCurrent(
  stat: TimedStat,
  { currentBytes, plannedBytes, need }: PodNow,
  atMs: number,
): boolean {
  if (need === undefined || atMs - stat.atMs >= IDLE_INTERVAL_MS) return false;
  const noiseBytes = currentBytes / STEPS / 2n;
  const changedBytes = currentBytes - stat.use.currentBytes;
  const hasChanged = changedBytes > noiseBytes || -changedBytes > noiseBytes;
  return !hasChanged && idleBytes({ ...need, freshBytes: 0n }) <= plannedBytes / STEPS;
}
