// Computes how far available memory is from each level at which the kernel, the kubelet or `profile: protect` acts.

import type { SignalReading } from '#agent/model/node.ts';
import { atRest } from '#config/eviction/derived.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Threshold, ThresholdBasis } from '#config/signal.ts';
import { usableWithReserve } from '../signals/own-pages.ts';
import type { GrowthSample } from '../state/state.ts';
import { cacheInUseBytes } from './samples.ts';

/** The distances from available memory to several levels. Each is negative once memory is below that level. */
export interface Headroom {
  /** The page cache that pods are using within their requests. `toOomBytes` and `toThresholdBytes` count it as used. */
  readonly cacheInUseBytes: bigint;
  readonly toOomBytes: bigint;
  readonly toThresholdBytes: bigint;
  /** The distance to the kubelet's hard threshold, as the kubelet counts memory; undefined if it has none. */
  readonly toKubeletBytes: bigint | undefined;
  /**
   * The distance to the threshold without its margin for fast leaks. Below that, on a host with no kubelet, nodeqos evicts a pod
   * even if none is growing.
   */
  readonly toFloorBytes: bigint;
}

/** `freedBytes` is what the evictions under way will give back. */
export function headroomOf(
  threshold: Threshold,
  reading: SignalReading,
  samples: readonly GrowthSample[],
  freedBytes = 0n,
): Headroom {
  const leftBytes = usableWithReserve(reading) + freedBytes;
  const cacheBytes = cacheInUseBytes(samples, reading);
  const kubeletBytes = threshold.basis === undefined ? 0n : kubeletThresholdBytes(threshold.basis);
  return {
    cacheInUseBytes: cacheBytes,
    toOomBytes: leftBytes - cacheBytes,
    toThresholdBytes: leftBytes - cacheBytes - amountIn(threshold.value, reading.capacity),
    toKubeletBytes: kubeletBytes === 0n ? undefined : reading.available + freedBytes - kubeletBytes,
    toFloorBytes: leftBytes - amountIn(atRest(threshold).value, reading.capacity),
  };
}

/** The kubelet's hard memory threshold, on which `profile: protect` bases its own; 0 if the kubelet never reaches it. */
export function kubeletThresholdBytes({
  kubeletBytes,
  capacityBytes = 0n,
  limitBytes = capacityBytes,
}: ThresholdBasis): bigint {
  return kubeletBytes === 0n ? 0n : kubeletBytes + capacityBytes - limitBytes;
}
