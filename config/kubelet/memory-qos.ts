// Whether a kubelet writes Memory QoS values itself.

import { isGateOn } from './gates.ts';
import type { KubeletSettings } from './settings.ts';
import { DEFAULT_MINOR, rulesMinor } from './version.ts';

type GateSettings = Pick<KubeletSettings, 'version' | 'memoryQosGateStatedTrue' | 'memoryQosGateStatedFalse'>;

/** The kubelet's MemoryQoS gate: as stated, or else by its release's default. An unknown release counts as 1.37. */
function isMemoryQosOn(kubelet: GateSettings): boolean {
  if (kubelet.memoryQosGateStatedFalse) return false;
  return kubelet.memoryQosGateStatedTrue ?? isGateOn({}, 'MemoryQoS', rulesMinor(kubelet.version));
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
export function mayBeOlder({ version, memoryQosGateStatedTrue }: GateSettings): boolean {
  return version === undefined ? memoryQosGateStatedTrue === true : version.minor < DEFAULT_MINOR;
}

/** The fields of its configuration that make a kubelet of 1.37 write. */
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
