import type { Threshold } from '../../../config/signal.ts';
import type { EvictionCause } from '../../model/eviction.ts';
import type { Pod } from '../../model/pod.ts';
import { bytesLeft, type MemoryTrend, NOISE_BYTES, timeLeftMs } from './signals/memory-trend.ts';

/** The grace of an eviction for a hard threshold or a local storage limit, in seconds (kubelet: immediateEvictionGracePeriodSeconds). */
export const IMMEDIATE_GRACE_SECONDS = 1;

/** What a pod has that states none (API: DefaultTerminationGracePeriodSeconds). */
const DEFAULT_GRACE_SECONDS = 30;

/**
 * The grace of an eviction for a threshold, in seconds: 1 where it is hard. Where it is soft, the pod's own, but at most the
 * configured one, which is also that of a pod without its own; a negative one leaves it to the pod alone. Source: kubelet
 * eviction manager.
 */
export function graceSeconds(threshold: Threshold, pod: Pod, maxPodGracePeriodSeconds: number): number {
  if (threshold.type === 'hard') return IMMEDIATE_GRACE_SECONDS;
  const own = ownGraceSeconds(pod);
  if (maxPodGracePeriodSeconds < 0) return own ?? DEFAULT_GRACE_SECONDS;
  return Math.min(maxPodGracePeriodSeconds, own ?? maxPodGracePeriodSeconds);
}

/** What memory has to last for after the grace: until the kill has taken effect and pages are freed. */
const KILL_MARGIN_MS = 500;

/** A grace period that is about to start, or has. */
export interface RunningGrace {
  readonly cause: EvictionCause;
  readonly remainingMs: number;
  /** Memory as it was when the grace started. */
  readonly atStart: MemoryTrend;
}

/**
 * Whether a grace has to end now, before the kernel's OOM killer acts: at a hard memory threshold, where memory has fallen
 * further since it started or would not last for the rest of it. Any other grace is somebody's setting, and is never cut.
 */
export function mustCutGrace({ cause, remainingMs, atStart }: RunningGrace, trend: MemoryTrend): boolean {
  if (cause.kind !== 'threshold' || cause.threshold.type !== 'hard') return false;
  const { signal } = cause.threshold;
  const [before, now] = [bytesLeft(atStart, signal), bytesLeft(trend, signal)];
  const hasFallen = before !== undefined && now !== undefined && before - now > NOISE_BYTES;
  return hasFallen || timeLeftMs(trend, signal) < remainingMs + KILL_MARGIN_MS;
}

/** What the API grants a pod that is deleted without a word about grace, in seconds. */
export function deletionGraceSeconds(pod: Pod): number {
  return ownGraceSeconds(pod) ?? DEFAULT_GRACE_SECONDS;
}

/** The API takes a negative one for 1. */
function ownGraceSeconds({ terminationGracePeriodSeconds }: Pod): number | undefined {
  return terminationGracePeriodSeconds !== undefined && terminationGracePeriodSeconds < 0
    ? 1
    : terminationGracePeriodSeconds;
}
