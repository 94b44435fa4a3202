import { DEFAULT_MINOR } from '#config/kubelet/version.ts';

/** How Kubernetes releases differ in their treatment of a pod's resources. Memory QoS is in cgroup/memory-qos/releases.ts. */
export interface PodRules {
  /** Whether the kubelet ranks and preempts a pod by its containers' requests for a resource that its pod-level resources omit. */
  readonly fallsBackToContainers: boolean;
  /** Whether the kubelet reports the most lasting of several reasons to reject a pod, instead of the first that it finds. */
  readonly reportsLastingRejection: boolean;
  /** Whether limits.swap and limits.pids exist. Each needs a feature gate. */
  readonly hasSwapAndPidLimits: boolean;
  /** Whether the API rejects an init container or a sidecar whose limit exceeds the pod-level one. */
  readonly checksInitLimits: boolean;
  /** Whether a device toleration without an effect also prevents the eviction for a NoExecute taint. */
  readonly toleratesDevicesWithoutEffect: boolean;
}

/** The rules of a release, or of the default one if it is unknown. */
export function podRules(minor = DEFAULT_MINOR): PodRules {
  return {
    fallsBackToContainers: minor >= 38,
    reportsLastingRejection: minor >= 38,
    hasSwapAndPidLimits: minor >= 38,
    checksInitLimits: minor >= 38,
    toleratesDevicesWithoutEffect: minor >= 38,
  };
}
