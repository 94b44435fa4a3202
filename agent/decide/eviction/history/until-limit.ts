// Computes how much more a pod can grow before it reaches a memory limit.

import { withStatusLimits } from '#agent/decide/memory-qos/limits-in-force.ts';
import { memoryLimitBytes, podMemoryLimitBytes } from '#agent/decide/pods/resources.ts';
import { podUnreclaimableBytes } from '#agent/decide/signals/accounting.ts';
import { NOISE_BYTES } from '#agent/decide/signals/memory-trend.ts';
import type { Pod, PodUsage } from '#agent/model/pod.ts';
import { greatest, least } from '#config/numbers/bytes.ts';
import type { GrowthSample } from './history.ts';

/**
 * A container counts as growing if it accounts for a quarter of its pod's growth. The same goes for the pod's memory outside its
 * containers, which no container limit applies to.
 */
const GROWING_PARTS = 4n;

/**
 * How much more a pod can allocate once its page cache is reclaimed: up to its own limit or those of the containers that have
 * grown in the last `overMs`, whichever leaves less. Undefined if no limit bounds its growth.
 */
export function untilLimitBytes(
  listed: Pod,
  usage: PodUsage | undefined,
  samples: readonly GrowthSample[],
  overMs: number,
): bigint | undefined {
  const { pod } = withStatusLimits(listed);
  const ofPod = headroomTo(podMemoryLimitBytes(pod), podUnreclaimableBytes(usage));
  const ofContainers = untilContainerLimitsBytes(pod, samples, overMs);
  return ofContainers === undefined ? ofPod : least(ofContainers, ofPod ?? ofContainers);
}

function untilContainerLimitsBytes(
  { cgroupUid = '', containers }: Pod,
  samples: readonly GrowthSample[],
  overMs: number,
): bigint | undefined {
  const now = samples.at(-1);
  if (now?.containerBytes.has(cgroupUid) !== true) return undefined;
  const measured = samples.filter(({ containerBytes }) => containerBytes.has(cgroupUid));
  const grownSince = (then: GrowthSample | undefined): bigint =>
    (now.heldBytes.get(cgroupUid) ?? 0n) - (then?.heldBytes.get(cgroupUid) ?? 0n);
  // If the growth ended before the first sample, as after a restart of the agent, assume that it took place in the containers that
  // now use the pod's memory.
  const before =
    measured.findLast(({ atMs }) => atMs <= now.atMs - overMs) ??
    (grownSince(measured[0]) > NOISE_BYTES ? measured[0] : undefined);
  const grownBytes = grownSince(before);
  if (grownBytes <= NOISE_BYTES) return undefined;
  let [restBytes, leftBytes] = [grownBytes, 0n];
  for (const container of containers) {
    const [then = 0n, bytes = 0n] = [before, now].map((one) =>
      one?.containerBytes.get(cgroupUid)?.get(container.name),
    );
    const headroomBytes = headroomTo(memoryLimitBytes(container), bytes);
    if (headroomBytes === undefined || (bytes - then) * GROWING_PARTS < grownBytes) continue;
    restBytes -= bytes - then;
    leftBytes += headroomBytes;
  }
  return restBytes * GROWING_PARTS < grownBytes ? leftBytes : undefined;
}

function headroomTo(limitBytes: bigint | null, usedBytes: bigint): bigint | undefined {
  return limitBytes === null ? undefined : greatest(0n, limitBytes - usedBytes);
}
