// How far a memory signal is from each level that matters to the rule of the profile protect.

import type { SignalReading } from '#agent/model/node.ts';
import { atRest } from '#config/eviction/derived.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Threshold, ThresholdBasis } from '#config/signal.ts';
import { usableWithReserve } from '../signals/own-pages.ts';
import type { GrowthSample } from '../state/state.ts';
import { cacheInUseBytes } from './samples.ts';

/** A distance is negative once the signal is below that level. */
export interface Headroom {
  /** The page cache that pods are using within their requests. It counts as taken in the next two distances. */
  readonly cacheInUseBytes: bigint;
  readonly toOomBytes: bigint;
  readonly toThresholdBytes: bigint;
  /** The distance to the kubelet's hard threshold, as the kubelet counts memory; undefined if it has none. */
  readonly toKubeletBytes: bigint | undefined;
  /** The distance to the floor, below which nodeqos evicts in the kubelet's order if the host has no kubelet. */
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

/** The kubelet's threshold from which the profile derived its own; 0 if the kubelet never reaches it. */
export function kubeletThresholdBytes({
  kubeletBytes,
  capacityBytes = 0n,
  limitBytes = capacityBytes,
}: ThresholdBasis): bigint {
  return kubeletBytes === 0n ? 0n : kubeletBytes + capacityBytes - limitBytes;
}
