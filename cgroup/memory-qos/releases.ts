import { DEFAULT_MINOR } from '#config/kubelet/version.ts';
import { FIRST_TIERED_MINOR, type MemoryQosPolicy } from '#config/policy.ts';

/** What differs between the Memory QoS of kubelet releases. */
export interface ReleaseRules {
  /** For reasons: `kubelet 1.34`. */
  readonly name: string;
  /** Burstable pods are protected by memory.low, and not by memory.min like Guaranteed ones, as before 1.36 and under Hard. */
  readonly isTiered: boolean;
  /** kubepods has a memory.low, without which that of Burstable pods does not hold against node-wide reclaim. */
  readonly hasRootLow: boolean;
  /** A container with neither a memory request nor a limit is throttled; before, 0 and 0 counted as equal. */
  readonly throttlesWithoutResources: boolean;
  /** A pod-level limit throttles the pod's cgroup, in place of the containers that have no limit. */
  readonly throttlesPods: boolean;
  /** A pod with pod-level resources has a swap limit of its own, which its containers without a request share. */
  readonly limitsSwapOfPods: boolean;
}

/** The rules of the release that the policy follows. */
export function releaseRules({
  kubeletMinor = DEFAULT_MINOR,
  memoryReservationPolicy,
}: MemoryQosPolicy): ReleaseRules {
  return {
    name: `kubelet 1.${kubeletMinor}`,
    isTiered: kubeletMinor >= FIRST_TIERED_MINOR && memoryReservationPolicy !== 'Hard',
    hasRootLow: kubeletMinor >= 37 || memoryReservationPolicy === 'Soft',
    throttlesWithoutResources: kubeletMinor >= 37,
    throttlesPods: kubeletMinor >= 37,
    limitsSwapOfPods: kubeletMinor >= 38,
  };
}
