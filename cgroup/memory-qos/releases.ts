import { DEFAULT_MINOR } from '#config/kubelet/version.ts';
import { FIRST_TIERED_MINOR, type MemoryQosPolicy } from '#config/policy.ts';

/** What differs between the Memory QoS of kubelet releases. */
export interface ReleaseRules {
  /** The release's name in the explanations shown to users, such as `kubelet 1.34`. */
  readonly name: string;
  /**
   * Whether Burstable pods get memory.low. Under Hard and under the rules of releases before 1.36, they get memory.min instead.
   * Soft is the same under every release.
   */
  readonly isTiered: boolean;
  /** Whether kubepods gets a memory.low if `isTiered`. Without one, the pods' memory.low has no effect in node-wide reclaim. */
  readonly hasRootLow: boolean;
  /** Whether a container without a memory request or limit is throttled. Older releases treat that as request = limit. */
  readonly throttlesWithoutResources: boolean;
  /** Whether a pod-level limit sets memory.high on the pod's cgroup, instead of on its containers that have no limit. */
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
    isTiered:
      memoryReservationPolicy === 'Soft' ||
      (kubeletMinor >= FIRST_TIERED_MINOR && memoryReservationPolicy !== 'Hard'),
    hasRootLow: kubeletMinor >= 37 || memoryReservationPolicy === 'Soft',
    throttlesWithoutResources: kubeletMinor >= 37,
    throttlesPods: kubeletMinor >= 37,
    limitsSwapOfPods: kubeletMinor >= 38,
  };
}
