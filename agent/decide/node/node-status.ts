import type { Readings, SignalAmounts, Taint } from '#agent/model/node.ts';
import { byText } from '#agent/text/ordered-by.ts';
import type { Amount, NodeCondition, Signal, ThresholdBasis } from '#config/signal.ts';
import { amountsOf } from '../signals/accounting.ts';

/** One observed signal. Its amounts are bytes, or counts for inodes and process IDs. */
export interface SignalEntry extends SignalAmounts {
  readonly signal: Signal;
  readonly source: string;
}

/** The current state of one threshold. */
export interface ThresholdEntry {
  readonly signal: Signal;
  readonly type: 'hard' | 'soft';
  readonly value: Amount;
  readonly met: boolean;
  /** When the threshold was first met; null if it is not met. Absent if it is met, but no running agent has reported the time. */
  readonly metSinceMs?: number | null;
  /** Met, but still in its grace period. */
  readonly inGrace: boolean;
  /** The signal is below the threshold, but that does not count as met, since nothing confirms a shortage. */
  readonly deferred?: true;
  /** How the threshold was derived; set only if the profile supplies it. */
  readonly basis?: ThresholdBasis;
}

/** The taints that the node lifecycle controller puts on a node for these conditions, in their order. */
export function pressureTaints(conditions: readonly NodeCondition[]): readonly Taint[] {
  return conditions.map((condition) => ({ key: taintKey(condition), value: '', effect: 'NoSchedule' }));
}

function taintKey(condition: NodeCondition): string {
  switch (condition) {
    case 'MemoryPressure':
      return 'node.kubernetes.io/memory-pressure';
    case 'DiskPressure':
      return 'node.kubernetes.io/disk-pressure';
    case 'PIDPressure':
      return 'node.kubernetes.io/pid-pressure';
  }
}

/** One entry for each observed signal, sorted by signal name. */
export function signalEntries(readings: Readings): readonly SignalEntry[] {
  return [...readings]
    .map(([signal, reading]) => ({ signal, ...amountsOf(reading), source: reading.source }))
    .toSorted(byText((entry) => entry.signal));
}
