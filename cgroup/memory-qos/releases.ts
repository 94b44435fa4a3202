import { DEFAULT_MINOR } from '#config/kubelet/version.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';

/** How kubelet releases differ in throttling and swap. Their protection is in config/scheme.ts. */
export interface ReleaseRules {
  /** The release's name in the explanations shown to users, such as `kubelet 1.34`. */
  readonly name: string;
  /** Whether a container without a memory request or limit is throttled. Older releases treat that as request = limit. */
  readonly throttlesWithoutResources: boolean;
  /** Whether a pod-level limit sets memory.high on the pod's cgroup, instead of on its containers that have no limit. */
  readonly throttlesPods: boolean;
  /** A pod with pod-level resources has a swap limit of its own, which its containers without a request share. */
  readonly limitsSwapOfPods: boolean;
  /** Whether a pod can choose its own swap limit, with limits.swap. */
  readonly hasWorkloadSwap: boolean;
}

/** The rules of the release that the policy follows. */
export function releaseRules({ kubeletMinor = DEFAULT_MINOR }: MemoryQosPolicy): ReleaseRules {
  return {
    name: `kubelet 1.${kubeletMinor}`,
    throttlesWithoutResources: kubeletMinor >= 37,
    throttlesPods: kubeletMinor >= 37,
    limitsSwapOfPods: kubeletMinor >= 38,
    hasWorkloadSwap: kubeletMinor >= 38,
  };
}
