// Adjusts memory.min to usage for `protection: safe` when memoryReservationPolicy is TieredReservation or Hard. `nextNodeMins`
// computes the next state from the previous one and a new reading of the pods.
import { greatest, least, MIB, sumOf } from '#config/numbers/bytes.ts';
import { type CacheUse, unreclaimableBytes } from '../cache-use.ts';
import { type CacheNeed, firstNeed, newPodsNeed, nextNeed, provisionalBytes } from './needed-cache.ts';
import { grantedMins, pinnedCacheBytes } from './pinned-cache.ts';
import {
  nextParentMin,
  nextPodMin,
  protectedUsageOf,
  SPARE_BYTES,
  STEPS,
  type TrackingMoment,
  type UsageBasedMin,
} from './track-usage.ts';

/** A pod that has a memory.min or a memory.low. */
export interface ProtectedPod {
  readonly cgroup: string;
  readonly isGuaranteed: boolean;
  /** The file that protects this pod. */
  readonly file: 'memory.min' | 'memory.low';
  readonly plannedBytes: bigint;
  /** Whether the pod's memory.min, if it has one, is lowered to exclude page cache that it is not using. */
  readonly yieldsIdleCache: boolean;
}

/** A protected pod with its current usage. */
export interface ProtectedPodReading extends ProtectedPod {
  /** The pod's usage, capped at its planned protection. */
  readonly coveredBytes: bigint;
  /** The pod's page cache statistics; read only if it has a memory.min. */
  readonly use: CacheUse | undefined;
}

export interface NodeReading {
  readonly atMs: number;
  readonly pods: readonly ProtectedPodReading[];
  /** How far available memory is above the nearest eviction threshold. If it is unknown, memory.min is not capped. */
  readonly spareBytes: bigint | undefined;
}

/** Reads the memory.min now in the files. It gives the starting values at the first reading, and for a new or resized pod. */
export interface WrittenProtection {
  ofKubepods(): bigint;
  ofPod(cgroup: string): bigint;
}

export interface PodMin {
  readonly need: CacheNeed;
  /** The memory.min that the pod would get if the node had enough memory to spare. */
  readonly value: UsageBasedMin;
  readonly plannedBytes: bigint;
  /** The pod's memory.min, capped by what the node can spare. */
  readonly minBytes: bigint;
}

interface ClassMin {
  readonly sum: UsageBasedMin;
  readonly claimedBytes: bigint;
  readonly mostBytes: bigint;
  readonly plannedBytes: bigint;
  readonly spareUntilMs: number;
}

/** The summed memory.min of the Guaranteed pods and of the Burstable pods, from which their parent cgroups' values are set. */
type ClassSums = Readonly<Record<'guaranteed' | 'burstable', ClassMin>>;

export interface NodeMins {
  readonly reading: NodeReading;
  /** The pods that have a memory.min and whose usage could be read, by cgroup. */
  readonly pods: ReadonlyMap<string, PodMin>;
  readonly sums: ClassSums;
  /** The total page cache that the pods' memory.min can pin: the part of each value above the pod's unreclaimable memory. */
  readonly pinnedBytes: bigint;
  /** Whether any pod's memory.min is capped because the node cannot spare more. */
  readonly isBounded: boolean;
}

/** After its pods have grown, a parent cgroup normally keeps some extra protection (SPARE_BYTES) for this long. */
const SPARE_MS = 60_000;
const TRICKLE_BYTES = MIB;
/** Spare memory counts as running out if, at the rate at which it is falling, it will not last this long. */
const EXHAUSTION_HORIZON_MS = 5000;
const NOISE_BYTES = 8n * MIB;

export function nextNodeMins(
  before: NodeMins | undefined,
  reading: NodeReading,
  written: WrittenProtection,
): NodeMins {
  const { atMs, spareBytes } = reading;
  const cacheBytes = before === undefined ? 0n : protectedCacheBytes(before);
  const moment = {
    atMs,
    isRunningOut: before !== undefined && isRunningOut(before.reading, reading, cacheBytes),
  };
  const fitsCache = before === undefined || spareBytes === undefined || spareBytes > cacheBytes;
  const inForce = before === undefined ? protectionInForce(reading.pods, written) : undefined;
  const requests = reading.pods.flatMap((pod) => {
    const { cgroup, plannedBytes, use } = pod;
    if (use === undefined) return [];
    const known = before?.pods.get(cgroup);
    const shown = needOf(known, { use, plannedBytes, inForceBytes: inForce?.(cgroup) }, atMs);
    // Protect newly read page cache only while memory is plentiful, or reclaim would take the pages of system services instead.
    const need = fitsCache && !moment.isRunningOut ? shown : { ...shown, freshBytes: 0n };
    const from =
      known?.plannedBytes === plannedBytes
        ? known.value
        : { bytes: startingValue(written.ofPod(cgroup), plannedBytes), wantedBytes: use.currentBytes };
    const value = pod.yieldsIdleCache
      ? nextPodMin(from, need, plannedBytes, moment)
      : { bytes: plannedBytes, wantedBytes: use.currentBytes };
    return {
      pod,
      need,
      value,
      wantedBytes: value.bytes,
      unreclaimableBytes: unreclaimableBytes(use),
      provenBytes: least(need.provenBytes, use.cacheBytes),
      likelyBytes: need.provenBytes + need.freshBytes,
      grantedBytes: known?.minBytes ?? 0n,
    };
  });
  const granted = grantedMins(requests, spareBytes ?? 0n);
  const pods = new Map<string, PodMin>();
  let [pinned, isBounded] = [0n, false];
  for (const [at, request] of requests.entries()) {
    const { pod, need, value, wantedBytes, unreclaimableBytes: taken } = request;
    const minBytes = spareBytes === undefined ? wantedBytes : (granted[at] ?? 0n);
    pods.set(pod.cgroup, { need, value, plannedBytes: pod.plannedBytes, minBytes });
    pinned += pinnedCacheBytes(minBytes, taken);
    isBounded ||= minBytes < wantedBytes;
  }
  const shares = (isGuaranteed: boolean): readonly Share[] =>
    reading.pods
      .filter((pod) => pod.file === 'memory.min' && pod.isGuaranteed === isGuaranteed)
      .map((pod) => shareOf(pod, pods.get(pod.cgroup)));
  const sums = {
    guaranteed: nextSum(before?.sums.guaranteed, shares(true), moment),
    burstable: nextSum(before?.sums.burstable, shares(false), moment),
  };
  return { reading, pods, sums, pinnedBytes: pinned, isBounded };
}

/** A pod's contribution to the total memory.min of its QoS class. */
type Share = Pick<ClassMin, 'claimedBytes' | 'mostBytes' | 'plannedBytes'>;

function shareOf({ plannedBytes, coveredBytes }: ProtectedPodReading, pod: PodMin | undefined): Share {
  if (pod === undefined) return { claimedBytes: coveredBytes, mostBytes: plannedBytes, plannedBytes };
  // A pod adds at most its own memory.min to its parent's, since any surplus would protect other pods.
  const mostBytes = pod.minBytes;
  return {
    claimedBytes: least(protectedUsageOf(pod.value, pod.need, plannedBytes), mostBytes),
    mostBytes,
    plannedBytes,
  };
}

function nextSum(last: ClassMin | undefined, shares: readonly Share[], moment: TrackingMoment): ClassMin {
  const { atMs } = moment;
  const claimedBytes = sumOf(shares, (share) => share.claimedBytes);
  const mostBytes = sumOf(shares, (share) => share.mostBytes);
  const plannedBytes = sumOf(shares, (share) => share.plannedBytes);
  const grownBytes = claimedBytes - (last?.claimedBytes ?? claimedBytes);
  const hasGrown = last === undefined || plannedBytes > last.plannedBytes || grownBytes > TRICKLE_BYTES;
  const untilMs = hasGrown ? atMs + SPARE_MS : last.spareUntilMs;
  const spareUntilMs = moment.isRunningOut ? atMs : untilMs;
  const wantedBytes = least(claimedBytes + (atMs < spareUntilMs ? SPARE_BYTES : 0n), mostBytes);
  const next = nextParentMin(last?.sum, { wantedBytes, grownBytes, mostBytes }, moment);
  return { sum: next, claimedBytes, mostBytes, plannedBytes, spareUntilMs };
}

/** When to recompute the values even if usage stays the same, because a delayed lowering is due. */
export function nextChangeMs({ reading, pods, sums }: NodeMins): number {
  const all = [...pods.values()];
  // The protection of newly read page cache decays continuously, so keep recomputing while there is much of it.
  if (all.some(({ need, plannedBytes }) => provisionalBytes(need) > plannedBytes / STEPS))
    return reading.atMs;
  const values = [sums.guaranteed.sum, sums.burstable.sum, ...all.map(({ value }) => value)];
  return Math.min(...values.flatMap(({ excess }) => excess?.untilMs ?? []));
}

function needOf(
  known: PodMin | undefined,
  pod: { readonly use: CacheUse; readonly plannedBytes: bigint; readonly inForceBytes: bigint | undefined },
  atMs: number,
): CacheNeed {
  if (known !== undefined) return nextNeed(known.need, pod.use, pod.plannedBytes, atMs);
  return pod.inForceBytes === undefined
    ? newPodsNeed(pod.use, atMs)
    : firstNeed(pod.use, pod.inForceBytes, atMs);
}

/**
 * A pod starts from the value already in its file, if that is lower than planned, so that restarting the agent does not undo a
 * lowering. A 0 counts as unset.
 */
function startingValue(writtenBytes: bigint, plannedBytes: bigint): bigint {
  return writtenBytes === 0n ? plannedBytes : least(writtenBytes, plannedBytes);
}

/** How much of each pod's memory is protected by the values that an earlier run left in the tree. */
function protectionInForce(
  pods: readonly ProtectedPodReading[],
  written: WrittenProtection,
): (cgroup: string) => bigint {
  const rootBytes = written.ofKubepods();
  if (rootBytes === 0n) return () => 0n;
  const claims = new Map(
    pods.map(({ cgroup, coveredBytes }) => [cgroup, least(coveredBytes, written.ofPod(cgroup))]),
  );
  const claimedBytes = sumOf([...claims.values()], (bytes) => bytes);
  return (cgroup) => ((claims.get(cgroup) ?? 0n) * rootBytes) / greatest(claimedBytes, rootBytes);
}

/**
 * Whether the node will soon have no spare memory left except the pods' protected page cache (`cacheBytes`). The kernel would
 * then reclaim the code of system services.
 */
function isRunningOut(then: NodeReading, now: NodeReading, cacheBytes: bigint): boolean {
  const elapsedMs = now.atMs - then.atMs;
  if (then.spareBytes === undefined || now.spareBytes === undefined || elapsedMs <= 0) return false;
  const entitled = (reading: NodeReading): bigint =>
    sumOf(reading.pods, ({ use, coveredBytes }) =>
      use === undefined ? coveredBytes : least(unreclaimableBytes(use), coveredBytes),
    );
  // Ignore what pods allocate within their own protection, since they are entitled to it.
  const fallBytes = then.spareBytes - now.spareBytes - greatest(entitled(now) - entitled(then), 0n);
  const leftBytes = now.spareBytes - cacheBytes;
  return (
    fallBytes > NOISE_BYTES && (Number(fallBytes) * EXHAUSTION_HORIZON_MS) / elapsedMs > Number(leftBytes)
  );
}

function protectedCacheBytes({ pods }: NodeMins): bigint {
  return sumOf([...pods.values()], ({ need: { use }, value }) =>
    pinnedCacheBytes(least(use.currentBytes, value.bytes), unreclaimableBytes(use)),
  );
}
