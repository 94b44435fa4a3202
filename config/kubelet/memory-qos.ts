// Whether a kubelet writes Memory QoS values itself.

import { isGateOn } from './gates.ts';
import type { KubeletSettings } from './settings.ts';
import { DEFAULT_MINOR, rulesMinor } from './version.ts';

type GateSettings = Pick<KubeletSettings, 'version' | 'isMemoryQosExplicitlyOn' | 'isMemoryQosExplicitlyOff'>;

/**
 * Whether the kubelet's MemoryQoS gate is on: as configured, or else by its release's default. An unknown release counts as 1.37.
 */
export function isMemoryQosOn(kubelet: GateSettings): boolean {
  if (kubelet.isMemoryQosExplicitlyOff) return false;
  return kubelet.isMemoryQosExplicitlyOn ?? isGateOn({}, 'MemoryQoS', rulesMinor(kubelet.version));
}

/**
 * Whether the kubelet itself throttles with its factor, if it has one. A node's kubelet of unknown release is taken for an older one,
 * which needs the gate turned on, and so is one whose /configz shows the older default of 0.9.
 */
export function usesItsFactor(kubelet: KubeletSettings): boolean {
  const mayBeOlder = kubelet.memoryThrottlingFactorMayBeDefault ?? kubelet.isReleaseUndetected ?? false;
  return mayBeOlder ? kubelet.isMemoryQosExplicitlyOn === true : isMemoryQosOn(kubelet);
}

/** The factor that the configuration is known to set; null if it sets none, or if the value may be a default. */
export function statedFactor(kubelet: KubeletSettings): number | null {
  return kubelet.memoryThrottlingFactorMayBeDefault === true ? null : kubelet.memoryThrottlingFactor;
}

/**
 * Whether the kubelet writes Memory QoS values of its own. From 1.37 that takes a throttling factor or a reservation policy:
 * without them it only clears the files, at its start and when it creates or resizes a container. An explicitly enabled gate may
 * mean an older release, which always writes.
 */
export function writesMemoryQos(kubelet: KubeletSettings): boolean {
  return isMemoryQosOn(kubelet) && (mayBeOlder(kubelet) || memoryQosFields(kubelet).length > 0);
}

/** Whether the kubelet may be older than 1.37. */
export function mayBeOlder({
  version,
  isMemoryQosExplicitlyOn: isMemoryQosExplicitlyOn,
}: GateSettings): boolean {
  return version === undefined ? isMemoryQosExplicitlyOn === true : version.minor < DEFAULT_MINOR;
}

/** The fields in this configuration that make a 1.37 kubelet write Memory QoS values. */
export function memoryQosFields(kubelet: KubeletSettings): readonly (keyof KubeletSettings)[] {
  return [
    ...(kubelet.memoryThrottlingFactor === null ? [] : ['memoryThrottlingFactor' as const]),
    ...(hasOwnReservation(kubelet) ? ['memoryReservationPolicy' as const] : []),
  ];
}

/** Whether the kubelet's own configuration protects requests. */
export function hasOwnReservation({ memoryReservationPolicy, unmodelled }: KubeletSettings): boolean {
  return memoryReservationPolicy !== 'None' || unmodelled?.includes('protection') === true;
}
