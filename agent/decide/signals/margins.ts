import type { Readings, SignalReading } from '#agent/model/node.ts';
import { idleThreshold } from '#config/eviction/derived.ts';
import { least, MIB } from '#config/numbers/bytes.ts';
import { amountIn } from '#config/numbers/percent.ts';
import { conditionOf, type Threshold } from '#config/signal.ts';
import { availableForThresholds, bytesLeftBeforeOom } from './own-pages.ts';

/** Memory that never counts as headroom, whatever the thresholds are. It is the kubelet's default for memory.available. */
const RESERVE_BYTES = 100n * MIB;

/**
 * How much more memory pods can use before nodeqos or the kubelet would evict, each by its own measure of available memory.
 * Returns 0 if memory.available could not be read.
 */
export function headroomBytes(
  readings: Readings,
  thresholds: { readonly own: readonly Threshold[]; readonly kubelet: readonly Threshold[] },
): bigint {
  const reading = readings.get('memory.available');
  if (reading === undefined) return 0n;
  // If the node is a container, also stay under its limit, which the kubelet's memory.available ignores.
  const underLimitBytes =
    reading.limitBytes === undefined || reading.isHonest === true ? undefined : reading.honestBytes;
  // Hard thresholds use `bytesLeftBeforeOom`, since they only lead to an eviction once the reading's `reserveBytes` is used up
  // too.
  const ofType = (type: Threshold['type'], amount: (reading: SignalReading) => bigint): readonly bigint[] =>
    marginsBytes(
      thresholds.own.filter((threshold) => threshold.type === type).map(idleThreshold),
      readings,
      amount,
    );
  return least(
    bytesLeftBeforeOom(reading) - RESERVE_BYTES,
    ...(underLimitBytes === undefined ? [] : [underLimitBytes - RESERVE_BYTES]),
    ...ofType('hard', bytesLeftBeforeOom),
    ...ofType('soft', availableForThresholds),
    ...marginsBytes(thresholds.kubelet, readings, ({ available }) => available),
  );
}

export function isForMemory({ signal }: Threshold): boolean {
  return conditionOf(signal) === 'MemoryPressure';
}

/**
 * For each memory threshold with a reading, how far the signal is above the threshold plus its minimum reclaim; negative if
 * below.
 */
export function marginsBytes(
  thresholds: readonly Threshold[],
  readings: Readings,
  amount: (reading: SignalReading) => bigint = availableForThresholds,
): readonly bigint[] {
  return thresholds.filter(isForMemory).flatMap(({ signal, value, minReclaim }) => {
    const reading = readings.get(signal);
    if (reading === undefined) return [];
    const reclaimBytes = minReclaim === null ? 0n : amountIn(minReclaim, reading.capacity);
    return [amount(reading) - amountIn(value, reading.capacity) - reclaimBytes];
  });
}
