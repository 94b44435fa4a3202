import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import type { PendingEviction } from '#agent/model/eviction.ts';
import type { Readings, SignalReading } from '#agent/model/node.ts';
import type { Pod, PodUsage, UsageByUid } from '#agent/model/pod.ts';
import type { CachedPods } from '#agent/ports.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Signal, Threshold } from '#config/signal.ts';
import { limitBytes } from '../fakes/simulation/sim-pods.ts';
import { isFinished, nameOf } from './pod-rules.ts';
import { amountOf, usageOf } from './reference-order.ts';
import { resourceOf } from './reference-restraints.ts';

// The reference's rules that need no memory.

export const CLEAN_UP_MS = 30_000;

/** Whether what is available is below a threshold; with its minimum reclaim where it was past its grace before. */
export function isShort(threshold: Threshold, reading: SignalReading, wasPast: boolean): boolean {
  const { minReclaim, value } = threshold;
  const more = wasPast && minReclaim !== null ? amountIn(minReclaim, reading.capacity) : 0n;
  return reading.available < amountIn(value, reading.capacity) + more;
}

/** Readings that are not too old to be used. */
export function fresh(readings: Readings, atMs: number, maxAgeMs: number): Readings {
  return new Map(
    [...readings].filter(([, reading]) => reading.atMs === undefined || atMs - reading.atMs <= maxAgeMs),
  );
}

/** The pods' usage is as old as the node's memory, or without that as the oldest reading. */
export function isUsageStale(all: Readings | undefined, usable: Readings): boolean {
  return (all?.size ?? 0) > usable.size && !usable.has('memory.available');
}

export function isOnNewList(name: string, look: CachedPods | undefined, policy: EvictionPolicy): boolean {
  if (look?.pods === undefined || look.ageMs > policy.maxPodListAgeMs) return false;
  return look.pods.some((pod) => nameOf(pod) === name && !isFinished(pod));
}

export function graceLeftMs({ evictedAtMs, gracePeriodSeconds }: PendingEviction, atMs: number): number {
  return evictedAtMs + gracePeriodSeconds * 1000 - atMs;
}

/** Whether a threshold waits for an evicted pod; undefined where that depends on how long memory lasts. */
export function comesInTime(
  release: PendingEviction,
  { type, signal }: Threshold,
  atMs: number,
): boolean | undefined {
  const leftMs = graceLeftMs(release, atMs);
  if (type === 'soft' || release.goneAtMs !== undefined) return true;
  if (leftMs > 10_000) return false;
  return resourceOf(signal) !== 'memory.available' || (leftMs >= -2000 && leftMs <= 1000) ? true : undefined;
}

export function isOver(
  { evictedAtMs, gracePeriodSeconds, goneAtMs }: PendingEviction,
  atMs: number,
): boolean {
  if (goneAtMs !== undefined) return false;
  // A tick can fall on the deadline exactly, and a difference of fractional times may round to just below it.
  return atMs >= evictedAtMs + gracePeriodSeconds * 1000 + CLEAN_UP_MS;
}

/** The larger of two numbers each, as far as they are known. */
export function atLeast(before: PodUsage | undefined, now: PodUsage): PodUsage {
  const kinds = ['memoryWorkingSetBytes', 'processCount', 'ephemeralStorageBytes'] as const;
  const largest: { -readonly [K in keyof PodUsage]: PodUsage[K] } = { ...now };
  for (const kind of kinds) {
    const earlier = before?.[kind];
    const later = now[kind];
    if (earlier !== undefined && (later === undefined || later < earlier)) largest[kind] = earlier;
  }
  return largest;
}

/** Whether an evicted pod is gone, or has given up nearly all of its memory. */
export function hasEnded(
  { goneAtMs, cgroupUid = '', usage }: PendingEviction,
  now: UsageByUid | undefined,
): boolean {
  const nowBytes = now?.get(cgroupUid)?.memoryWorkingSetBytes;
  const isBack = nowBytes !== undefined && nowBytes * 10n < (usage?.memoryWorkingSetBytes ?? 0n);
  return goneAtMs !== undefined || now?.has(cgroupUid) === false || isBack;
}

/** What an evicted pod has yet to free: all that it used, less what it is seen to have freed once it is gone. */
export function stillOwed({ usage, shortage, goneAtMs }: PendingEviction, signal: Signal): bigint {
  const used = amountOf(signal, usage) ?? 0n;
  if (goneAtMs === undefined || shortage?.signal !== signal) return used;
  return shortage.back >= used ? 0n : used - shortage.back;
}

export function isOverLimit(pod: Pod, usage: UsageByUid): boolean {
  const used = usageOf(pod, usage)?.ephemeralStorageBytes;
  return used !== undefined && used > (limitBytes(pod, 'ephemeral-storage') ?? used);
}
