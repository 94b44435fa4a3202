// Types and messages for memory that belongs to no container. It may be in a pod's cgroup, in a cgroup outside the pods, or in no
// cgroup at all.

import type { Pod } from '#agent/model/pod.ts';
import { preciseBytes as size } from '#agent/text/human.ts';
import { isContainerScope } from '#cgroup/tree/runtimes.ts';
import { greatest, MIB } from '#config/numbers/bytes.ts';

/** A cgroup, and the memory in it that cannot be reclaimed. */
export interface CgroupConsumer {
  readonly cgroup: string;
  readonly heldBytes: bigint;
}

/** One reading of a pod as a whole. */
export interface PodMemory {
  readonly pod: Pod;
  /** The pod's unreclaimable memory. */
  readonly heldBytes: bigint;
  /** Set only if the reading is from the kubelet's statistics, which do not distinguish page cache from shared memory. */
  readonly workingSetBytes?: bigint;
  /** Absent if the amount is within a pod's normal overhead. */
  readonly outside?: OutsideContainers;
}

/** The part of a pod's unreclaimable memory (or, from a summary, of its working set) that is in none of its running containers. */
export interface OutsideContainers {
  readonly bytes: bigint;
  /** The part of `bytes` that is tmpfs and shared memory. Absent if it is not known. */
  readonly sharedBytes?: bigint;
  /** The pod's child cgroup that is not a container and uses more than half of `bytes`, if there is one. */
  readonly cgroup?: string;
}

/** Memory outside all pods. A field is absent if it is unknown or too small to report. */
export interface OutsidePods {
  /** The anonymous and shared memory of everything outside pods. */
  readonly outsideBytes?: bigint;
  /** The cgroup that uses more than half of `outsideBytes`. */
  readonly holder?: CgroupConsumer;
  /** Memory that is in use, but is neither charged to a cgroup nor included in the kernel's own counters. */
  readonly unaccountedBytes?: bigint;
}

/**
 * Memory outside a pod's containers is reported only if it is at least `leastBytes`, and at least 1/`divisor` of the pod's memory.
 * Normal overhead is less than that: the pause container, CRI-O's monitors, and changes between two readings.
 */
const NOTABLE_IN_POD = { leastBytes: 32n * MIB, divisor: 20n } as const;
/**
 * Unaccounted memory is reported only if it is at least `leastBytes`, and at least 1/`divisor` of the capacity. Every machine has
 * some, in the buffers of its network cards and other devices.
 */
const NOTABLE_UNACCOUNTED = { leastBytes: 256n * MIB, divisor: 16n } as const;

export function isNotableInPod(bytes: bigint, ofPodBytes: bigint): boolean {
  return bytes >= greatest(NOTABLE_IN_POD.leastBytes, ofPodBytes / NOTABLE_IN_POD.divisor);
}

export function isNotableUnaccounted(bytes: bigint, capacityBytes: bigint): boolean {
  return bytes >= greatest(NOTABLE_UNACCOUNTED.leastBytes, capacityBytes / NOTABLE_UNACCOUNTED.divisor);
}

/** Where Docker, BuildKit and Podman put containers with the cgroupfs driver, unless they are given a parent. */
const ENGINE_PARENTS: readonly string[] = ['docker', 'buildkit', 'libpod_parent'];

/** Whether a cgroup outside the pods belongs to containers, rather than to system services. */
export function isContainerEngineCgroup({ cgroup }: CgroupConsumer): boolean {
  return cgroup.split('/').some((name) => ENGINE_PARENTS.includes(name) || isContainerScope(name));
}

/** Says where a pod's memory outside its containers is. */
export function outsideContainersText({ bytes, sharedBytes, cgroup }: OutsideContainers): string {
  const opening = `${size(bytes)} of the pod's memory is in none of its running containers`;
  if (cgroup !== undefined)
    return `${opening}, but in the cgroup ${cgroup} beside them, as with Docker inside the pod or a sandbox.`;
  if (sharedBytes === undefined)
    return `${opening}. The kubelet's statistics do not say how much of that is page cache, and how much is files in a memory-backed emptyDir or Docker inside the pod.`;
  return sharedBytes * 2n > bytes
    ? `${opening}, but in shared memory, such as files that an init container or an earlier run left in a memory-backed emptyDir.`
    : `${opening}, but charged to the pod itself, as the memory of a sandbox is.`;
}

export function consumerText(holder: CgroupConsumer): string {
  const opening = `The cgroup /${holder.cgroup} holds ${size(holder.heldBytes)} outside the pods`;
  return isContainerEngineCgroup(holder)
    ? `${opening}, in containers that the kubelet does not know. If a privileged pod runs Docker or a builder, give that the pod's own cgroup as its parent, so that the pod's request and limit apply.`
    : `${opening}.`;
}

export function unaccountedText(bytes: bigint): string {
  return `${size(bytes)} of the node's memory is in use, but no cgroup accounts for it, so no pod's usage or limit includes it. A driver can hold that much, such as that of a GPU, a balloon or zram.`;
}
