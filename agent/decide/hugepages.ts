import type { HugepageReservation, Readings, SignalReading } from '../model/node.ts';

/**
 * Takes huge pages off memory.available: they are in no working set, and no ordinary allocation can use them (kubelet 1.37:
 * HugepageAwareEviction). They alone never make the signal negative. A reading that excludes them already is left as it is.
 */
export function withoutHugepages(readings: Readings, reservation: HugepageReservation | undefined): Readings {
  const memory = readings.get('memory.available');
  if (memory === undefined || reservation === undefined) return readings;
  if (memory.available <= 0n || !includesHugepages(memory, reservation)) return readings;
  const left = memory.available - reservation.reservedBytes;
  return new Map(readings).set('memory.available', {
    ...memory,
    available: left > 0n ? left : 0n,
    source: `${memory.source}, less huge pages`,
  });
}

/**
 * A summary does not name its kubelet's version, but its numbers show it: available and working set add up to the node's
 * capacity only where nothing was subtracted. The tolerance of 1% is for a capacity that somebody rounded.
 */
function includesHugepages(
  { capacity }: SignalReading,
  { reservedBytes, memoryCapacityBytes }: HugepageReservation,
): boolean {
  const gapBytes =
    capacity > memoryCapacityBytes ? capacity - memoryCapacityBytes : memoryCapacityBytes - capacity;
  return gapBytes * 2n < reservedBytes && gapBytes * 100n < memoryCapacityBytes;
}
