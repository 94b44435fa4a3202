import { timeLeftMs } from '#agent/decide/signals/memory-trend.ts';
import { bytesLeftBeforeOom } from '#agent/decide/signals/own-pages.ts';
import type { ShortageConfirmation } from '#agent/model/eviction.ts';
import type { SignalReading } from '#agent/model/node.ts';
import { idleThreshold } from '#config/eviction/derived.ts';
import { amountIn } from '#config/numbers/percent.ts';
import { isProtectThreshold, type Threshold } from '#config/signal.ts';
import type { MemoryHistory } from '../history/history.ts';

/**
 * Memory counts as running out if it will be used up within this time. nodeqos cannot wait for a PSI stall to show that, since a
 * node without swap stalls only just before the OOM kill.
 */
export const EXHAUSTION_HORIZON_MS = 30_000;

/** Whether a crossed threshold needs more evidence before a pod is evicted. A soft threshold has its grace period instead. */
export function needsConfirmation(threshold: Threshold, reading: SignalReading): boolean {
  if (threshold.type !== 'hard') return false;
  if (!isProtectThreshold(threshold)) return reading.reserveBytes !== undefined;
  return reading.isHonest === true || bytesLeftBeforeOom(reading) >= threshold.basis.restingBytes;
}

/** The evidence that a signal below its threshold is a real shortage; undefined if there is none. */
export function confirmShortage(
  threshold: Threshold,
  reading: SignalReading,
  { trend, stalled }: MemoryHistory,
): ShortageConfirmation | undefined {
  if (stalled.includes(threshold.signal)) return 'stall';
  const leftBytes = bytesLeftBeforeOom(reading);
  const restingBytes = amountIn(idleThreshold(threshold).value, reading.capacity);
  // The threshold of `profile: protect` lies above its floor, which is normally the kubelet's hard threshold. Between the two, pod
  // growth decides whether to evict: see protect/rule.ts.
  if (leftBytes >= restingBytes) return undefined;
  if (reading.isHonest !== true) return 'no-swap';
  if (reading.stallUs === undefined) return 'no-psi';
  if (timeLeftMs(trend, threshold.signal) < EXHAUSTION_HORIZON_MS) return 'running-out';
  return leftBytes < criticalBytes(restingBytes) ? 'floor' : undefined;
}

/** Half of the threshold, rounded up. With less memory than that available, a shortage needs no other confirmation. */
export function criticalBytes(thresholdBytes: bigint): bigint {
  return (thresholdBytes + 1n) / 2n;
}
