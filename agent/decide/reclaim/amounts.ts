import { amountIn } from '../../../config/numbers/percent.ts';
import { conditionOf, type Threshold } from '../../../config/signal.ts';
import type { Readings, SignalReading } from '../../model/node.ts';
import { usable } from '../eviction/signals/own-pages.ts';

export function totalBytes(items: readonly { readonly bytes: bigint }[]): bigint {
  return items.reduce((sum, { bytes }) => sum + bytes, 0n);
}

export function isForMemory({ signal }: Threshold): boolean {
  return conditionOf(signal) === 'MemoryPressure';
}

/** For each observed memory threshold, how far its signal is above it and its minimum reclaim; negative if below. */
export function marginsBytes(
  thresholds: readonly Threshold[],
  readings: Readings,
  amount: (reading: SignalReading) => bigint = usable,
): readonly bigint[] {
  return thresholds.filter(isForMemory).flatMap(({ signal, value, minReclaim }) => {
    const reading = readings.get(signal);
    if (reading === undefined) return [];
    const reclaimBytes = minReclaim === null ? 0n : amountIn(minReclaim, reading.capacity);
    return [amount(reading) - amountIn(value, reading.capacity) - reclaimBytes];
  });
}
