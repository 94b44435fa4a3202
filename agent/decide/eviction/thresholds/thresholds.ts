import { MEMORY_SIGNALS } from '#agent/decide/signals/memory-trend.ts';
import {
  availableForThresholds,
  availableInForce,
  bytesLeftBeforeOom,
} from '#agent/decide/signals/own-pages.ts';
import { amountText } from '#agent/decide/signals/usage.ts';
import type { Readings, SignalAmounts, SignalReading } from '#agent/model/node.ts';
import { byNumber, byText, type Comparator, orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { NodeFacts } from '#config/eviction/derived.ts';
import { amountIn } from '#config/numbers/percent.ts';
import { type Amount, conditionOf, type Signal, type Threshold } from '#config/signal.ts';
import { defined } from '#config/text/defined.ts';

/**
 * Whether the usable amount is strictly below the threshold. `withMinReclaim` adds the minimum reclaim, which keeps a
 * triggered threshold met until enough is freed (kubelet: thresholdsMet, enforceMinReclaim).
 */
export function isMet(threshold: Threshold, reading: SignalAmounts, withMinReclaim = false): boolean {
  const quantity = amountIn(threshold.value, reading.capacity);
  const reclaim =
    withMinReclaim && threshold.minReclaim !== null ? amountIn(threshold.minReclaim, reading.capacity) : 0n;
  return availableForThresholds(reading) < quantity + reclaim;
}

/** The thresholds met by these readings, the most urgent first. A threshold whose signal has no reading is not met. */
export function thresholdsMet(
  thresholds: readonly Threshold[],
  readings: Readings,
  withMinReclaim = false,
): readonly Threshold[] {
  return thresholds
    .filter((threshold) => {
      const reading = readings.get(threshold.signal);
      return reading !== undefined && isMet(threshold, reading, withMinReclaim);
    })
    .toSorted(urgencyOrder);
}

/** The available amount minus the threshold. Unlike `isMet`, this makes no deduction, such as for the agent's own pages. */
export function thresholdDistance(value: Amount, reading: SignalAmounts): bigint {
  return availableInForce(reading) - amountIn(value, reading.capacity);
}

/** Updates the node's memory capacity and limits from these readings, where they have any. */
export function withCapacities(node: NodeFacts, readings: Readings): NodeFacts {
  const { capacity: capacityBytes, limitBytes } = readings.get('memory.available') ?? {};
  const podsLimitBytes = readings.get('allocatableMemory.available')?.capacity;
  return {
    ...node,
    ...defined({ capacityBytes, limitBytes, podsLimitBytes }),
  };
}

/** A hard memory threshold with the reading of its signal. */
export interface HardMemoryThreshold {
  readonly threshold: Threshold;
  readonly reading: SignalReading;
  /** The distance to the threshold, counting usable swap and cache under memory.low as available; negative below it. */
  readonly headroomBytes: bigint;
}

/** The hard thresholds of the memory signals that are observed. */
export function hardMemoryThresholds(
  thresholds: readonly Threshold[],
  readings: Readings,
): readonly HardMemoryThreshold[] {
  return thresholds.flatMap((threshold) => {
    const { type, signal, value } = threshold;
    const reading = type === 'hard' && MEMORY_SIGNALS.includes(signal) ? readings.get(signal) : undefined;
    return reading === undefined
      ? []
      : {
          threshold,
          reading,
          headroomBytes: bytesLeftBeforeOom(reading) - amountIn(value, reading.capacity),
        };
  });
}

/**
 * The total order in which met thresholds are acted on: hard before soft; memory, PIDs, disk; signal name; smaller value
 * (quantities before percentages); ID. The kubelet leaves most of this unspecified.
 */
export const urgencyOrder: Comparator<Threshold> = orderedBy(
  whereFirst((threshold) => threshold.type === 'hard'),
  byNumber((threshold) => resourceRank(threshold)),
  byText((threshold) => threshold.signal),
  (a, b) => compareAmounts(a.value, b.value),
  byText((threshold) => threshold.id),
);

/** Quantities before percentages, then ascending. */
export function compareAmounts(a: Amount, b: Amount): number {
  if ('quantity' in a) {
    return 'quantity' in b ? byNumber((quantity: bigint) => quantity)(a.quantity, b.quantity) : -1;
  }
  return 'quantity' in b ? 1 : byNumber((share: number) => share)(a.percentage, b.percentage);
}

function resourceRank(threshold: Threshold): number {
  switch (conditionOf(threshold.signal)) {
    case 'MemoryPressure':
      return 0;
    case 'PIDPressure':
      return 1;
    case 'DiskPressure':
      return 2;
  }
}

/**
 * Warns of thresholds at or above their signal's capacity: they are always met, and would evict pod after pod.
 * `capacityOf` returns undefined for an unknown capacity.
 */
export function alwaysMetWarnings(
  thresholds: readonly Threshold[],
  capacityOf: (signal: Signal) => bigint | undefined,
): readonly Warning[] {
  return thresholds.flatMap(({ signal, type, value }) => {
    const capacity = capacityOf(signal);
    if (!('quantity' in value) || capacity === undefined || value.quantity < capacity) return [];
    const [configured, has] = [value.quantity, capacity].map((amount) => amountText(signal, amount));
    const message = `the ${type} threshold of ${signal} is ${configured}, and its capacity is ${has}: it is always met, and every evictable pod would be evicted; lower it`;
    return [warning('threshold-always-met', message)];
  });
}
