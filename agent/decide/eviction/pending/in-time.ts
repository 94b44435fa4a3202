// Decides whether a hard threshold can wait for the memory that a terminating pod will release.

import { type MemoryTrend, timeLeftMs } from '#agent/decide/signals/memory-trend.ts';
import type { PendingEviction } from '#agent/model/eviction.ts';
import type { Threshold } from '#config/signal.ts';
import { IMMEDIATE_GRACE_SECONDS } from '../grace.ts';

/** The longest that a hard threshold waits for the rest of a grace period. */
const MAX_WAIT_MS = 10_000;
/** How long it may take to kill a pod and release its pages. */
const RELEASE_MS = 2000;
/** A pod that is late to exit is waited for only while available memory will last at least this long. */
const LAST_MOMENT_MS = 5000;

/** How much of an evicted pod's grace period is left; negative once it is over. */
export function graceLeftMs({ evictedAtMs, gracePeriodSeconds }: PendingEviction, atMs: number): number {
  return gracePeriodSeconds * 1000 - (atMs - evictedAtMs);
}

/** Whether the pod has more grace left than the 1 s that a hard threshold grants. */
export function hasLongGrace(eviction: PendingEviction, atMs: number): boolean {
  return eviction.goneAtMs === undefined && graceLeftMs(eviction, atMs) > IMMEDIATE_GRACE_SECONDS * 1000;
}

/** Whether a threshold can wait for what this eviction frees. */
export function comesInTime(
  eviction: PendingEviction,
  { signal, type }: Pick<Threshold, 'signal' | 'type'>,
  { trend, atMs }: { readonly trend: MemoryTrend; readonly atMs: number },
): boolean {
  if (type === 'soft' || eviction.goneAtMs !== undefined) return true;
  const [dueInMs, lastsMs] = [graceLeftMs(eviction, atMs), timeLeftMs(trend, signal)];
  if (hasLongGrace(eviction, atMs)) return dueInMs <= MAX_WAIT_MS && dueInMs + RELEASE_MS <= lastsMs;
  return dueInMs >= -RELEASE_MS || lastsMs >= LAST_MOMENT_MS;
}
