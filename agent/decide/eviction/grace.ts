import type { Threshold } from '../../../config/signal.ts';
import type { EvictionCause } from '../../model/eviction.ts';
import type { Pod } from '../../model/pod.ts';
import { bytesLeft, type MemoryTrend, NOISE_BYTES, timeLeftMs } from './signals/memory-trend.ts';

/** The grace period for a hard threshold or a local storage limit (kubelet: immediateEvictionGracePeriodSeconds). */
export const IMMEDIATE_GRACE_SECONDS = 1;

/** For a pod that specifies none (API: DefaultTerminationGracePeriodSeconds). */
const DEFAULT_GRACE_SECONDS = 30;

/**
 * The grace period of a threshold eviction, as in the kubelet's eviction manager. Hard: 1 s. Soft: the pod's own,
 * capped at the configured maximum, which is also the default. A negative maximum means no cap.
 */
export function graceSeconds(threshold: Threshold, pod: Pod, maxPodGracePeriodSeconds: number): number {
  if (threshold.type === 'hard') return IMMEDIATE_GRACE_SECONDS;
  const own = ownGraceSeconds(pod);
  if (maxPodGracePeriodSeconds < 0) return own ?? DEFAULT_GRACE_SECONDS;
  return Math.min(maxPodGracePeriodSeconds, own ?? maxPodGracePeriodSeconds);
}

/** How long memory must last after the grace period, until the kill takes effect and pages are freed. */
const KILL_MARGIN_MS = 500;

/** A grace period that is running or about to start. */
export interface RunningGrace {
  readonly cause: EvictionCause;
  readonly remainingMs: number;
  /** The memory trend when the grace period started. */
  readonly atStart: MemoryTrend;
}

/**
 * Whether to end a grace period now, ahead of the kernel's OOM killer: at a hard memory threshold, if memory has fallen
 * further since it started or would not last until its end. Other grace periods are user settings and are never cut.
 */
export function mustCutGrace({ cause, remainingMs, atStart }: RunningGrace, trend: MemoryTrend): boolean {
  if (cause.kind !== 'threshold' || cause.threshold.type !== 'hard') return false;
  const { signal } = cause.threshold;
  const [before, now] = [bytesLeft(atStart, signal), bytesLeft(trend, signal)];
  const hasFallen = before !== undefined && now !== undefined && before - now > NOISE_BYTES;
  return hasFallen || timeLeftMs(trend, signal) < remainingMs + KILL_MARGIN_MS;
}

/** The grace period the API grants when a delete request specifies none. */
export function deletionGraceSeconds(pod: Pod): number {
  return ownGraceSeconds(pod) ?? DEFAULT_GRACE_SECONDS;
}

/** The API treats a negative value as 1. */
function ownGraceSeconds({ terminationGracePeriodSeconds }: Pod): number | undefined {
  return terminationGracePeriodSeconds !== undefined && terminationGracePeriodSeconds < 0
    ? 1
    : terminationGracePeriodSeconds;
}
