// The flood limit is a memory.high at about the present usage of a pod that floods the page cache. The pod then replaces its own
// cache, with its own CPU time, and takes no more memory from the node. The limit goes on the pod's cgroup, because programs size
// their heap from their container's value.
//
// A pod that runs out of clean cache below the limit is put to sleep by the kernel. So these rules lift the limit at the first sign
// that the pod is doing anything but read.

import type { FloodLimitEnd } from '#agent/model/flood-limit.ts';
import type { Limit } from '#cgroup/tree/memory-files.ts';
import { greatest, least, MIB, sumOf } from '#config/numbers/bytes.ts';
import type { PodPlan } from '../planner.ts';
import type { Flood } from './flood-cost.ts';
import { MAX_REQUEST_BYTES, MIN_REQUEST_BYTES } from './unprotected-memory.ts';

/** The first limit is a little above the usage, so that writing it does not have to reclaim. */
const FIRST_MARGIN_BYTES = 4n * MIB;
/** Requests leave the pod `keptBytes` of room, so it has less than `minBytes` only if it has allocated memory. */
const ROOM = { keptBytes: 32n * MIB, minBytes: 16n * MIB } as const;
/** This is an absolute amount, because the limit also shrinks the share of the pod's cache that the kernel lets be dirty. */
const MAX_DIRTY_BYTES = 8n * MIB;
const MAX_REREAD_BYTES = 8n * MIB;
/** The most clean cache outside the flooding container. The kernel would drop the unprotected part, such as code, again and again. */
const OTHER_CACHE = { maxBytes: 32n * MIB, maxUnprotectedBytes: 2n * MIB } as const;
/** A cgroup below this size is taken for the pause container, whose swap the kubelet does not turn off. */
const PAUSE_BYTES = MIB;
/**
 * Free memory is well above the goal if the surplus is at least this large, and would last the pod this long. After a lift for less, the
 * pod would take protected cache before it could be limited again.
 */
const SURPLUS = { minBytes: 4n * MAX_REQUEST_BYTES, lastsMs: 2000n } as const;
/**
 * The limit rises by one request every second, so that the agent's requests keep deciding who gives up cache. A pod counts as
 * reading if it has lost more cache in that second than one request takes.
 */
const RISE = { everyMs: 1000, bytes: MAX_REQUEST_BYTES, readBytes: 2n * MAX_REQUEST_BYTES } as const;
const WITHOUT_REQUEST = { maxRises: 3, maxMs: 30_000 } as const;

export interface CgroupMemory {
  readonly usageBytes: bigint;
  /** The greater of memory.min and memory.low. */
  readonly protectionBytes: bigint;
  readonly cleanCacheBytes: bigint;
  readonly max: Limit;
}

export interface ContainerMemory extends CgroupMemory {
  readonly cgroup: string;
  readonly canSwap: boolean;
}

/** One reading of a flooding pod. */
export interface FloodingPod extends CgroupMemory {
  readonly high: Limit;
  readonly dirtyBytes: bigint;
  /** These two are counters. */
  readonly refaultBytes: bigint;
  readonly reclaimedBytes: bigint;
  /** All child cgroups, that of the pause container among them. */
  readonly containers: readonly ContainerMemory[];
}

export interface LimitCircumstances {
  readonly atMs: number;
  /** Undefined if the pod is not in the plan. */
  readonly plan: PodPlan | undefined;
  /** Free memory less the goal; negative if too little is free. */
  readonly surplusBytes: bigint;
  /** The protection of one of the pod's containers has been reset, so the kernel does not know of it. */
  readonly hasResetValue: boolean;
  /** A stall of the node could lead to an eviction now, and the pod's waiting at a limit could be taken for one. */
  readonly isShortOfMemory: boolean;
}

export interface FloodLimit {
  /** The cgroup of the container that floods. */
  readonly container: string;
  readonly highBytes: bigint;
  /** Describes the pod's containers and their sizes, to tell when one starts, ends or is resized. */
  readonly composition: string;
  /** The cache of removed containers. It is measured only once, since it cannot grow while the containers stay the same. */
  readonly leftoverBytes: bigint;
  /** The pod's rereads when it was limited; absent if it was rereading already. */
  readonly refaultBytes?: bigint;
  readonly askedAtMs: number;
  readonly risesSinceRequest: number;
  /** When a rise was last considered, and the pod's counter of reclaim at that time. */
  readonly lastRise: { readonly atMs: number; readonly reclaimedBytes: bigint };
}

export type LimitDecision =
  | { readonly limit: FloodLimit; readonly because?: undefined }
  | { readonly limit?: undefined; readonly because: FloodLimitEnd };

/** The limit for a flooding pod, or why it must not have one. */
export function firstLimit(flood: Flood, pod: FloodingPod, now: LimitCircumstances): LimitDecision {
  if (pod.high !== 'max') return { because: 'plan' };
  const limit: FloodLimit = {
    container: flood.cgroup,
    highBytes: pod.usageBytes + FIRST_MARGIN_BYTES,
    composition: compositionOf(pod, now.plan),
    leftoverBytes: greatest(pod.cleanCacheBytes - sumOf(pod.containers, (one) => one.cleanCacheBytes), 0n),
    refaultBytes: flood.reason === 'streaming' ? pod.refaultBytes : undefined,
    askedAtMs: now.atMs,
    risesSinceRequest: 0,
    lastRise: { atMs: now.atMs, reclaimedBytes: pod.reclaimedBytes },
  };
  const because = whyHarmful(limit, pod, now);
  return because === undefined ? { limit } : { because };
}

/**
 * Keeps, raises or lifts a limit after a new reading. While a value `isBeingWritten`, the file may still have the one before, and no
 * other may be written.
 */
export function nextLimit(
  limit: FloodLimit,
  pod: FloodingPod,
  now: LimitCircumstances,
  isBeingWritten: boolean,
): LimitDecision {
  if (!isBeingWritten && pod.high !== limit.highBytes) return { because: 'reset' };
  const because = whyHarmful(limit, pod, now);
  if (because !== undefined) return { because };
  if (now.atMs - limit.askedAtMs >= WITHOUT_REQUEST.maxMs) return { because: 'not-needed' };
  return isBeingWritten || now.atMs - limit.lastRise.atMs < RISE.everyMs
    ? { limit }
    : afterRise(limit, pod, now);
}

function afterRise(limit: FloodLimit, pod: FloodingPod, now: LimitCircumstances): LimitDecision {
  const lastRise = { atMs: now.atMs, reclaimedBytes: pod.reclaimedBytes };
  const readBytes = pod.reclaimedBytes - limit.lastRise.reclaimedBytes;
  const soonReadBytes = (readBytes * SURPLUS.lastsMs) / BigInt(Math.round(now.atMs - limit.lastRise.atMs));
  // The memory that the pod may still take below its limit does not count as free.
  const surplusBytes = now.surplusBytes - (limit.highBytes - pod.usageBytes);
  if (surplusBytes > greatest(SURPLUS.minBytes, soonReadBytes)) return { because: 'enough-free' };
  if (readBytes <= RISE.readBytes) return { limit: { ...limit, lastRise } };
  // The pod gets half of a smaller surplus, in whole steps. No request is to be expected before that is used up.
  const extraSteps = greatest(surplusBytes / 2n / RISE.bytes, 0n);
  const risesSinceRequest = limit.risesSinceRequest + (surplusBytes > 0n ? 0 : 1);
  if (risesSinceRequest > WITHOUT_REQUEST.maxRises) return { because: 'not-needed' };
  const highBytes = limit.highBytes + (1n + extraSteps) * RISE.bytes;
  return { limit: { ...limit, lastRise, risesSinceRequest, highBytes } };
}

/**
 * The limit after a request to the pod, and how much that frees. The lower limit takes the place of a write to memory.reclaim, after
 * which the pod would only fill the gap again.
 */
export function loweredLimit(
  limit: FloodLimit,
  pod: FloodingPod,
  requestedBytes: bigint,
  atMs: number,
): { readonly limit: FloodLimit; readonly freedBytes: bigint } {
  const asked = { ...limit, askedAtMs: atMs, risesSinceRequest: 0 };
  // Start from the usage if that is lower, since a lowering above it frees nothing.
  const fromBytes = least(limit.highBytes, pod.usageBytes);
  const spareBytes = roomBytes({ ...limit, highBytes: fromBytes }, pod) - ROOM.keptBytes;
  // Use whole Mi, so that the limit stays a multiple of the page size, as the kernel keeps it.
  const freedBytes = (least(requestedBytes + MIB - 1n, spareBytes) / MIB) * MIB;
  return freedBytes < MIN_REQUEST_BYTES
    ? { limit: asked, freedBytes: 0n }
    : { limit: { ...asked, highBytes: fromBytes - freedBytes }, freedBytes };
}

/** The clean cache that the flooding container can have below the limit, and beyond its own protection and its pod's. */
function roomBytes({ container, highBytes }: FloodLimit, pod: FloodingPod): bigint {
  const own = pod.containers.find(({ cgroup }) => cgroup === container);
  if (own === undefined) return 0n;
  const unprotected = [own, pod].map(({ usageBytes, protectionBytes }) => usageBytes - protectionBytes);
  // A rise gives no room before it has reached the file.
  const inForceBytes = pod.high === 'max' ? highBytes : least(pod.high, highBytes);
  return least(own.cleanCacheBytes, ...unprotected) + inForceBytes - pod.usageBytes;
}

function whyHarmful(limit: FloodLimit, pod: FloodingPod, now: LimitCircumstances): FloodLimitEnd | undefined {
  if (!allowsLimit(now.plan)) return 'plan';
  if (now.isShortOfMemory) return 'shortage';
  if (compositionOf(pod, now.plan) !== limit.composition) return 'pod-changed';
  if (pod.containers.some(({ canSwap, usageBytes }) => canSwap && usageBytes >= PAUSE_BYTES)) return 'swap';
  if (now.hasResetValue || endangersOtherCache(limit, pod)) return 'other-containers';
  if (pod.dirtyBytes > MAX_DIRTY_BYTES) return 'writing';
  if (roomBytes(limit, pod) < ROOM.minBytes) return 'allocating';
  const rereadBytes = pod.refaultBytes - (limit.refaultBytes ?? pod.refaultBytes);
  return rereadBytes >= MAX_REREAD_BYTES ? 'rereading' : undefined;
}

/** The host cannot reclaim the page cache inside a sandbox, and a `memory-high` override says what the pod's owner wants. */
export function allowsLimit(plan: PodPlan | undefined): plan is PodPlan {
  if (plan === undefined) return false;
  const { cgroup, sandbox, overrides, isResizing } = plan.pod;
  if (sandbox !== undefined || overrides?.['memory-high'] !== undefined || isResizing === true) return false;
  const high = plan.values.find((value) => value.cgroup === cgroup && value.file === 'memory.high');
  return high?.desired === 'max' && high.needsRequest !== true && high.needsCapacity !== true;
}

function endangersOtherCache({ container, leftoverBytes }: FloodLimit, pod: FloodingPod): boolean {
  const others = pod.containers.filter(({ cgroup }) => cgroup !== container);
  const unprotectedBytes = sumOf(others, ({ cleanCacheBytes, usageBytes, protectionBytes }) =>
    least(cleanCacheBytes, greatest(usageBytes - protectionBytes, 0n)),
  );
  return (
    leftoverBytes + sumOf(others, (one) => one.cleanCacheBytes) > OTHER_CACHE.maxBytes ||
    leftoverBytes + unprotectedBytes > OTHER_CACHE.maxUnprotectedBytes
  );
}

function compositionOf({ max, containers }: FloodingPod, plan: PodPlan | undefined): string {
  const requests = plan && [plan.pod, ...plan.pod.containers].map(({ requestBytes }) => requestBytes);
  return [max, ...containers.flatMap((one) => [one.cgroup, one.max]), ...(requests ?? [])].join();
}
