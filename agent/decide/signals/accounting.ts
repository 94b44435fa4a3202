import {
  MEMORY_DETAILS,
  type MemoryDetails,
  type Readings,
  type SignalAmounts,
  type SignalReading,
} from '#agent/model/node.ts';
import type { PodUsage } from '#agent/model/pod.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import type { Signal } from '#config/signal.ts';
import type { Compatibility } from '../pods/resources.ts';
import { MEMORY_SIGNALS } from './memory-trend.ts';

/** The settings that determine how memory is counted. Where they are undefined, memory is counted as the kubelet does. */
export interface MemoryAccounting
  extends Pick<NodeQosSettings['eviction'], 'availability' | 'swap' | 'stall'> {
  /** Set by `profile: protect`: the slab that a pod has in use is part of its usage. */
  readonly countsSlabInUse?: true;
}

/** The settings for counting memory; empty if memory is counted as the kubelet does. */
export function accountingRules(
  { availability, swap, stall }: MemoryAccounting,
  compat: Compatibility,
): { readonly accounting?: MemoryAccounting } {
  const isKubelets = compat === 'kubelet' || (availability === 'kubelet' && swap === 'ignore');
  return isKubelets ? {} : { accounting: { availability, swap, stall } };
}

/** The optional memory fields that a reading has, for JSON output. */
export function memoryDetails(reading: MemoryDetails): MemoryDetails {
  return Object.fromEntries(
    MEMORY_DETAILS.flatMap((key) => (reading[key] === undefined ? [] : [[key, reading[key]]])),
  );
}

/** Copies the amounts that an eviction records from a reading. */
export function amountsOf(reading: SignalAmounts): SignalAmounts {
  const { available, capacity, isHonest, expectedGrowthBytes } = reading;
  return {
    available,
    capacity,
    ...memoryDetails(reading),
    isHonest,
    expectedGrowthBytes,
  };
}

/**
 * Applies eviction.availability and eviction.swap to the memory readings. It sets `isHonest` if reclaimable cache counts as
 * available, and `reserveBytes` to what the kernel could still swap out or reclaim from under memory.low. A reading without
 * `honestBytes`, as in an old trace, is unchanged.
 */
export function countedReadings(readings: Readings, accounting: MemoryAccounting | undefined): Readings {
  if (accounting === undefined) return readings;
  let marked: Map<Signal, SignalReading> | undefined;
  for (const signal of MEMORY_SIGNALS) {
    const reading = readings.get(signal);
    const next = reading && counted(reading, accounting);
    if (next !== undefined && next !== reading) marked = (marked ?? new Map(readings)).set(signal, next);
  }
  return marked ?? readings;
}

function counted(reading: SignalReading, { availability, swap }: MemoryAccounting): SignalReading {
  const { honestBytes, lowProtectedBytes = 0n, swappableBytes = 0n } = reading;
  if (honestBytes === undefined) return reading;
  const swapBytes = swap === 'count' ? swappableBytes : 0n;
  const isHonest = availability === 'honest';
  const reserveBytes = swapBytes + (isHonest ? lowProtectedBytes : 0n);
  // Live readings already have these fields; those from a recorded trace do not.
  if (reading.reserveBytes === reserveBytes && (reading.isHonest === true) === isHonest) return reading;
  return isHonest ? { ...reading, isHonest, reserveBytes } : { ...reading, reserveBytes };
}

/** Counts only a pod's memory in RAM, since freeing its swap does not raise available memory. */
export function residentOnly(accounting: MemoryAccounting | undefined): MemoryAccounting | undefined {
  return accounting && { ...accounting, swap: 'ignore' };
}

/**
 * A pod's memory usage for the purpose of eviction: its working set, plus its swap with `eviction.swap: count`.
 * `eviction.availability: honest` leaves out what an eviction would not add to available memory: page cache and reclaimable slab,
 * which already count as available, and huge pages, which return to their pool.
 */
export function countedMemoryBytes(
  usage: PodUsage,
  accounting: Omit<MemoryAccounting, 'stall'> | undefined,
): bigint | undefined {
  const {
    memoryWorkingSetBytes,
    activeFileBytes = 0n,
    hugetlbBytes = 0n,
    unflushedBytes = 0n,
    swapBytes = 0n,
  } = usage;
  if (memoryWorkingSetBytes === undefined || accounting === undefined) return memoryWorkingSetBytes;
  const uncountedBytes =
    activeFileBytes + (freeableSlabBytes(usage, accounting) ?? 0n) + hugetlbBytes + unflushedBytes;
  const resident = memoryWorkingSetBytes - (accounting.availability === 'honest' ? uncountedBytes : 0n);
  return (resident > 0n ? resident : 0n) + (accounting.swap === 'count' ? swapBytes : 0n);
}

/** A pod's memory in RAM that reclaim cannot take. */
export function podUnreclaimableBytes(usage: PodUsage = {}): bigint {
  return countedMemoryBytes(usage, { availability: 'honest', swap: 'ignore', countsSlabInUse: true }) ?? 0n;
}

/** The part of a pod's slab that counts as reclaimable; undefined if it was not measured. */
export function freeableSlabBytes(
  { reclaimableSlabBytes, slabInUseBytes = 0n }: PodUsage,
  accounting: Pick<MemoryAccounting, 'countsSlabInUse'> | undefined,
): bigint | undefined {
  return reclaimableSlabBytes !== undefined && accounting?.countsSlabInUse === true
    ? reclaimableSlabBytes - slabInUseBytes
    : reclaimableSlabBytes;
}
