import type { Readings } from '#agent/model/node.ts';
import { type Pod, type PodUsage, type UsageByUid } from '#agent/model/pod.ts';
import { humanBytes } from '#agent/text/human.ts';
import { podName } from '../pods/pod.ts';
import { amountText } from './usage.ts';

/** The plausible readings, and messages about rejected ones. A message's text stays the same from tick to tick. */
export interface PlausibleReadings {
  readonly readings: Readings;
  readonly unavailableReasons: readonly string[];
}

/**
 * Drops readings that imply usage above twice the capacity. That means a broken counter or another machine's capacity, and would
 * evict every pod.
 */
export function plausibleReadings(readings: Readings): PlausibleReadings {
  const wrong = [...readings].filter(
    ([, { available, capacity }]) => capacity === 0n || available < -capacity,
  );
  if (wrong.length === 0) return { readings, unavailableReasons: [] };
  const left = new Set(wrong.map(([signal]) => signal));
  return {
    readings: new Map([...readings].filter(([signal]) => !left.has(signal))),
    unavailableReasons: wrong
      // A capacity of 0 is no error: the source has no such figure, as for inodes on btrfs.
      .filter(([, { capacity }]) => capacity !== 0n)
      .map(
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

/**
 * Treats a pod as unmeasured if its working set is more than twice the node's memory. The same applies if the kubelet's summary
 * shows neither processes nor memory for it, which happens when the runtime runs its containers outside the pod's cgroup.
 */
export function plausiblePodUsage(
  usage: UsageByUid,
  pods: readonly Pod[],
  capacityBytes: bigint | undefined,
): PlausiblePodUsage {
  let plausible: Map<string, PodUsage> | undefined;
  const unavailableReasons: string[] = [];
  for (const pod of pods) {
    const { cgroupUid = '' } = pod;
    const ofPod = usage.get(cgroupUid);
    const why = ofPod && whyImplausible(ofPod, capacityBytes ?? 0n);
    if (why === undefined) continue;
    const rest = { ...ofPod };
    delete rest.memoryWorkingSetBytes;
    plausible = (plausible ?? new Map(usage)).set(cgroupUid, rest);
    unavailableReasons.push(`pod ${podName(pod)} is unmeasured: ${why}`);
  }
  return { usage: plausible ?? usage, unavailableReasons };
}

function whyImplausible(
  { memoryWorkingSetBytes: bytes, processCount, taskCount }: PodUsage,
  capacityBytes: bigint,
): string | undefined {
  if (bytes === 0n && processCount === 0n && taskCount === undefined)
    return 'the statistics show neither a process nor memory in its cgroup';
  return bytes !== undefined && capacityBytes > 0n && bytes > 2n * capacityBytes
    ? `its working set would be more than twice the node's memory of ${humanBytes(capacityBytes)}, which cannot be right`
    : undefined;
}

export function memoryCapacityIn(readings: Readings): bigint | undefined {
  return readings.get('memory.available')?.capacity;
}

/**
 * Whether the pods' usage is fresh enough to evict on. It comes from the same source as the readings, so it is taken to be as old
 * as the memory.available reading or, without one, as the oldest reading.
 */
export function isUsageFresh(readings: Readings, fresh: Readings): boolean {
  return readings.has('memory.available') ? fresh.has('memory.available') : fresh.size === readings.size;
}

/** Drops readings older than `maxAgeMs`. A reading without a timestamp counts as fresh. */
export function freshReadings(readings: Readings, nowMs: number, maxAgeMs: number): Readings {
  const isOld = (atMs: number | undefined): boolean => atMs !== undefined && nowMs - atMs > maxAgeMs;
  if (![...readings.values()].some(({ atMs }) => isOld(atMs))) return readings;
  return new Map([...readings].filter(([, { atMs }]) => !isOld(atMs)));
}
