// What depends on the release of the kubelet under test.
import { kubernetesMinor } from '../cluster/binaries.ts';

export const MINOR = kubernetesMinor();

export type Policy = 'None' | 'TieredReservation' | 'Soft' | 'Hard';

/**
 * The fields that make the kubelet throttle with a factor of 0.9, and protect requests. A release that lacks the policy protects
 * them in the way that it has.
 */
export function kubeletMemoryQos(policy: Policy = 'TieredReservation'): object {
  if (MINOR < 36) return { featureGates: { MemoryQoS: true } };
  const isAlpha = policy === 'Soft' || policy === 'Hard';
  if (isAlpha && MINOR < 38) return kubeletMemoryQos();
  return {
    featureGates: { MemoryQoS: true, ...(isAlpha && { NodeMemoryReservationPolicy: true }) },
    memoryReservationPolicy: policy,
    memoryThrottlingFactor: 0.9,
  };
}

/** A kubelet with Soft and no throttling, which 1.38 is the first to have. */
export const SOFT_KUBELET = {
  featureGates: { NodeMemoryReservationPolicy: true },
  memoryReservationPolicy: 'Soft',
};
export const HAS_SOFT = MINOR >= 38;
