import type { EvictionTrigger, Kill } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Signal, Threshold } from '#config/signal.ts';
import {
  bytesLeft,
  MEMORY_SIGNALS,
  type MemoryTrend,
  NOISE_BYTES,
  timeLeftMs,
} from '../signals/memory-trend.ts';

/** The grace period for a hard threshold or a local storage limit (kubelet: immediateEvictionGracePeriodSeconds). */
export const IMMEDIATE_GRACE_SECONDS = 1;

/** The grace period of a pod that specifies none (API: DefaultTerminationGracePeriodSeconds). */
const DEFAULT_GRACE_SECONDS = 30;

/**
 * The grace period of a threshold eviction, as in the kubelet's eviction manager. A hard threshold grants 1 s. A soft threshold
 * grants the pod's own grace period up to the configured maximum, or the maximum if the pod specifies none. A negative maximum
 * means no cap.
 */
export function graceSeconds(threshold: Threshold, pod: Pod, maxPodGracePeriodSeconds: number): number {
  if (threshold.type === 'hard') return IMMEDIATE_GRACE_SECONDS;
  const own = ownGraceSeconds(pod);
  if (maxPodGracePeriodSeconds < 0) return own ?? DEFAULT_GRACE_SECONDS;
  return Math.min(maxPodGracePeriodSeconds, own ?? maxPodGracePeriodSeconds);
}

/** Available memory must outlast the grace period by this long, since a kill takes time to free pages. */
const KILL_MARGIN_MS = 500;

/** A grace period that is running or about to start. */
export interface RunningGrace {
  readonly cause: EvictionTrigger;
  readonly remainingMs: number;
  /** The recent samples of available memory when the grace period started. */
  readonly atStart: MemoryTrend;
}

/**
 * Whether to end a grace period now, ahead of the OOM killer. This applies only to evictions for a hard memory threshold, and
 * only if available memory has dropped since the grace period began, or would run out before the pod is killed.
 */
export function mustCutGrace({ cause, remainingMs, atStart }: RunningGrace, trend: MemoryTrend): boolean {
  if (cause.kind !== 'threshold' || cause.threshold.type !== 'hard') return false;
  const { signal } = cause.threshold;
  const [before, now] = [bytesLeft(atStart, signal), bytesLeft(trend, signal)];
  const hasFallen = before !== undefined && now !== undefined && before - now > NOISE_BYTES;
  return hasFallen || timeLeftMs(trend, signal) < remainingMs + KILL_MARGIN_MS;
}

/** The signal of a hard memory threshold; undefined for every other cause. */
export function hardMemorySignal(cause: EvictionTrigger): Signal | undefined {
  return cause.kind === 'threshold' && isHardMemory(cause.threshold) ? cause.threshold.signal : undefined;
}

export function isHardMemory({ type, signal }: Pick<Threshold, 'type' | 'signal'>): boolean {
  return type === 'hard' && MEMORY_SIGNALS.includes(signal);
}

/** The kubelet gives every container at least this grace period (minimumGracePeriodInSeconds). */
const KUBELET_MIN_GRACE_SECONDS = 2;

/**
 * The grace period that a pod evicted through the API really had; undefined if it was already terminating and nodeqos did not
 * kill it.
 */
export function apiGraceMs(pod: Pod, askedSeconds: number, killed: Kill | undefined): number | undefined {
  if (killed !== undefined) return killed.graceMs;
  return pod.terminating ? undefined : Math.max(askedSeconds, KUBELET_MIN_GRACE_SECONDS) * 1000;
}

/**
 * How long the kubelet may take to stop a pod whose grace period is 1 s, counting a preStop hook and the kubelet's 2 s minimum.
 */
const KUBELET_ENDS_WITHIN_MS = 5000;
/**
 * While memory is not running out, nodeqos waits this long for the kubelet, so that the pod still gets its preStop hook and
 * SIGTERM.
 */
const OVERDUE_AFTER_MS = 8000;
/** nodeqos stops waiting for the kubelet if memory would run out within this time, which covers one more tick and a kill. */
const MIN_LASTING_MS = 1500;
/**
 * A drop in available memory is averaged over at least this time, because the kernel's counters move in steps and starting a
 * preStop hook briefly uses memory.
 */
const FALL_SPAN_MS = 1000;

/** Whether the kubelet can stop a pod that grows at this rate before memory runs out. */
export function isSlowLeak(bytesPerMs: number, leftBytes: bigint): boolean {
  return bytesPerMs * KUBELET_ENDS_WITHIN_MS < Number(leftBytes);
}

/**
 * The longest freeze of a pod for its own eviction, and of a cause for all the room that is made for it in one shortage. It is
 * short, so that a pod that is thawed again has not lost a leader-election lease or been restarted meanwhile.
 */
export const MAX_FREEZE_MS = 5000;

/**
 * Whether memory would run out before the kubelet has stopped the evicted pod. If that pod leaks slowly (`isSlow`), this looks
 * only MIN_LASTING_MS ahead, because a quick drop in memory is then usually just another pod's short spike.
 */
export function wouldRunOut(
  trend: MemoryTrend,
  signal: Signal,
  sinceAcceptedMs = 0,
  isSlow = false,
): boolean {
  const samples = trend.get(signal) ?? [];
  const now = samples.at(-1);
  if (now === undefined) return false;
  const neededMs = Math.max(MIN_LASTING_MS, isSlow ? 0 : KUBELET_ENDS_WITHIN_MS - sinceAcceptedMs);
  return samples.some(({ atMs, bytes }) => {
    const fallBytes = bytes - now.bytes;
    const spanMs = Math.max(FALL_SPAN_MS, now.atMs - atMs);
    return fallBytes > NOISE_BYTES && (Number(fallBytes) * neededMs) / spanMs > Number(now.bytes);
  });
}

/** An eviction for a hard memory threshold that the API server has accepted. */
export interface AcceptedEviction {
  readonly signal: Signal;
  readonly sinceAcceptedMs: number;
  /** The pod's cgroup is frozen, so the pod can neither grow nor handle SIGTERM. */
  readonly isFrozen: boolean;
  /** The pod was already terminating. The kubelet keeps to its original grace period, so only a kill can shorten that. */
  readonly cutsGrace: boolean;
  readonly isSlow?: boolean;
  /** Set while the cause that the pod makes room for is frozen. The trend then says nothing, and protect/room.ts decides. */
  readonly isOutOfTime?: boolean;
}

/** How long killed containers may take to exit. */
export const EXIT_WITHIN_MS = 1000;

/** Why nodeqos has to kill the pod's containers now; undefined if the kubelet can still do it in time. */
export function killReason(eviction: AcceptedEviction, trend: MemoryTrend): Kill['because'] | undefined {
  const { signal, sinceAcceptedMs, isFrozen, cutsGrace, isSlow, isOutOfTime } = eviction;
  if (isFrozen || (isOutOfTime ?? wouldRunOut(trend, signal, sinceAcceptedMs, isSlow))) return 'running-out';
  if (sinceAcceptedMs < killDueAfterMs(cutsGrace)) return undefined;
  return cutsGrace ? 'grace-cut' : 'overdue';
}

/** The longest time from the API server's acceptance to the kill, even if memory is not running out. */
export function killDueAfterMs(cutsGrace: boolean): number {
  return cutsGrace ? IMMEDIATE_GRACE_SECONDS * 1000 : OVERDUE_AFTER_MS;
}

/** While the evicted pod is frozen, another pod is frozen too if it grows by more than 1/8 of the memory that was left. */
const ALONGSIDE_SHARE = 8n;

export function leaksAlongside(grownBytes: bigint, leftBytes: bigint): boolean {
  return grownBytes > NOISE_BYTES && grownBytes * ALONGSIDE_SHARE > leftBytes;
}

/** The grace period the API grants when a delete request specifies none. */
export function deletionGraceSeconds(pod: Pod): number {
  return ownGraceSeconds(pod) ?? DEFAULT_GRACE_SECONDS;
}

/** The pod's terminationGracePeriodSeconds. A negative value counts as 1, as in the API server. */
function ownGraceSeconds({ terminationGracePeriodSeconds }: Pod): number | undefined {
  return terminationGracePeriodSeconds !== undefined && terminationGracePeriodSeconds < 0
    ? 1
    : terminationGracePeriodSeconds;
}
