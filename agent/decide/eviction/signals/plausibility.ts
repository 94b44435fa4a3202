import type { Readings } from '../../../model/node.ts';
import { type Pod, type UsageByUid } from '../../../model/pod.ts';
import { humanBytes } from '../../../text/human.ts';
import { podName } from '../../pods/pod.ts';
import { amountText } from './usage.ts';

/** The plausible readings, and a message for each rejected one that stays the same from tick to tick. */
export interface PlausibleReadings {
  readonly readings: Readings;
  readonly unavailableReasons: readonly string[];
}

/**
 * Rejects signals that imply usage above twice the capacity. A working set can slightly exceed the capacity (available
 * is then negative), but this much means a broken counter or another machine's capacity, and would evict every pod.
 */
export function plausibleReadings(readings: Readings): PlausibleReadings {
  const wrong = [...readings].filter(([, { available, capacity }]) => available < -capacity);
  if (wrong.length === 0) return { readings, unavailableReasons: [] };
  const left = new Set(wrong.map(([signal]) => signal));
  return {
    readings: new Map([...readings].filter(([signal]) => !left.has(signal))),
    unavailableReasons: wrong.map(
      ([signal, { capacity }]) =>
        `${signal} is not observed: more than twice its capacity of ${amountText(signal, capacity)} would be in use, which cannot be right`,
    ),
  };
}

/** The plausible usage, and a message for each pod whose usage was rejected. */
export interface PlausiblePodUsage {
  readonly usage: UsageByUid;
  readonly unavailableReasons: readonly string[];
}

/** The same rule for pods: one whose working set is more than twice the node's memory counts as unmeasured. */
export function plausiblePodUsage(
  usage: UsageByUid,
  pods: readonly Pod[],
  capacityBytes: bigint | undefined,
): PlausiblePodUsage {
  if (capacityBytes === undefined || capacityBytes <= 0n) return { usage, unavailableReasons: [] };
  const maxBytes = 2n * capacityBytes;
  if (!hasWorkingSetAbove(usage, maxBytes)) return { usage, unavailableReasons: [] };
  const wrong = pods.filter(
    ({ cgroupUid = '' }) => (usage.get(cgroupUid)?.memoryWorkingSetBytes ?? 0n) > maxBytes,
  );
  const plausible = new Map(usage);
  for (const { cgroupUid = '' } of wrong) {
    const rest = { ...usage.get(cgroupUid) };
    delete rest.memoryWorkingSetBytes;
    plausible.set(cgroupUid, rest);
  }
  return {
    usage: plausible,
    unavailableReasons: wrong.map(
      (pod) =>
        `pod ${podName(pod)} is unmeasured: its working set would be more than twice the node's memory of ${humanBytes(capacityBytes)}, which cannot be right`,
    ),
  };
}

function hasWorkingSetAbove(usage: UsageByUid, bytes: bigint): boolean {
  for (const { memoryWorkingSetBytes = 0n } of usage.values()) if (memoryWorkingSetBytes > bytes) return true;
  return false;
}

/** The node's memory capacity according to its readings. */
export function memoryCapacityIn(readings: Readings): bigint | undefined {
  return readings.get('memory.available')?.capacity;
}

/** Drops readings older than `maxAgeMs`. A reading without a timestamp counts as fresh. */
export function freshReadings(readings: Readings, nowMs: number, maxAgeMs: number): Readings {
  const isOld = (atMs: number | undefined): boolean => atMs !== undefined && nowMs - atMs > maxAgeMs;
  if (![...readings.values()].some(({ atMs }) => isOld(atMs))) return readings;
  return new Map([...readings].filter(([, { atMs }]) => !isOld(atMs)));
}
