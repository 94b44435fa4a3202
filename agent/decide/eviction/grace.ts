import type { EvictionTrigger, Kill } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import { MIB } from '#config/numbers/bytes.ts';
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
  readonly trigger: EvictionTrigger;
  readonly remainingMs: number;
  /** The recent samples of available memory when the grace period started. */
  readonly atStart: MemoryTrend;
}

/**
 * Whether to end a grace period now, ahead of the OOM killer. This applies only to evictions for a hard memory threshold, and
 * only if available memory has dropped since the grace period began, or would run out before the pod is killed.
 */
export function mustCutGrace({ trigger, remainingMs, atStart }: RunningGrace, trend: MemoryTrend): boolean {
  if (trigger.kind !== 'threshold' || trigger.threshold.type !== 'hard') return false;
  const { signal } = trigger.threshold;
  const [before, now] = [bytesLeft(atStart, signal), bytesLeft(trend, signal)];
  const hasFallen = before !== undefined && now !== undefined && before - now > NOISE_BYTES;
  return hasFallen || timeLeftMs(trend, signal) < remainingMs + KILL_MARGIN_MS;
}

/** The signal of a hard memory threshold; undefined for every other trigger. */
export function hardMemorySignal(trigger: EvictionTrigger): Signal | undefined {
  return trigger.kind === 'threshold' && isHardMemory(trigger.threshold)
    ? trigger.threshold.signal
    : undefined;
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
/** nodeqos stops waiting for the kubelet if memory would run out within this time, which covers one more tick and a kill. */
const MIN_LASTING_MS = 1500;
/** With less memory than this left, the signal hardly falls any further: the node reclaims and stalls until the OOM killer runs. */
export const EXHAUSTED_BYTES = 25n * MIB;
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
 * Whether memory would run out before the kubelet has stopped the evicted pod. If that pod leaks slowly (`isSlow`), the prediction
 * covers only MIN_LASTING_MS, because a quick drop in memory is then usually just another pod's short spike.
 */
export function wouldRunOut(
  trend: MemoryTrend,
  signal: Signal,
  sinceAcceptedMs = 0,
  isSlow = false,
  unmountMs = 0,
): boolean {
  const samples = trend.get(signal) ?? [];
  const now = samples.at(-1);
  if (now === undefined) return false;
  if (now.bytes < EXHAUSTED_BYTES) return true;
  const neededMs = Math.max(
    MIN_LASTING_MS + unmountMs,
    isSlow ? 0 : KUBELET_ENDS_WITHIN_MS - sinceAcceptedMs,
  );
  return samples.some(({ atMs, bytes }) => {
    const fallBytes = bytes - now.bytes;
    const spanMs = Math.max(FALL_SPAN_MS, now.atMs - atMs);
    return fallBytes > NOISE_BYTES && (Number(fallBytes) * neededMs) / spanMs > Number(now.bytes);
  });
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
