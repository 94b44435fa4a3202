import { amountIn } from '#config/numbers/percent.ts';
import { addQuantities, type Quantity, quantityOf, quantityToInteger } from '#config/numbers/quantity.ts';
import type { Threshold } from '#config/signal.ts';
import type { CgroupLayout } from '../tree/layout.ts';
import type { ReservedCgroup } from './model.ts';

/** Node resources reserved for daemons. */
export interface Reservations {
  readonly kubeReserved: ReadonlyMap<string, Quantity>;
  readonly systemReserved: ReadonlyMap<string, Quantity>;
}

/**
 * Capacity minus kubeReserved and systemReserved (kubelet: GetNodeAllocatableAbsolute), which the formula for memory.high uses
 * for a container without a limit. Unlike the Node's status.allocatable, it does not subtract the eviction threshold or huge
 * pages.
 */
export function absoluteAllocatableBytes(capacityBytes: bigint, reservations: Reservations): bigint {
  const { kubeReserved, systemReserved } = reservations;
  let left = quantityOf(capacityBytes);
  for (const reserved of [kubeReserved.get('memory'), systemReserved.get('memory')]) {
    if (reserved !== undefined) {
      left = addQuantities(left, { ...reserved, unscaled: -reserved.unscaled });
    }
  }
  const bytes = quantityToInteger(left);
  return bytes < 0n ? 0n : bytes;
}

/**
 * The allocatable memory as the Node's status would show it: absolute allocatable minus the hard memory.available threshold and
 * huge pages, and never below 0 (kubelet: GetNodeAllocatableReservation).
 */
export function statusAllocatableBytes(
  capacityBytes: bigint,
  reservations: Reservations,
  thresholds: readonly Threshold[],
  hugepagesBytes: bigint,
): bigint {
  const absolute = absoluteAllocatableBytes(capacityBytes, reservations);
  const hard = thresholds.find(
    ({ signal, type, derived }) => signal === 'memory.available' && type === 'hard' && !derived,
  );
  const evicted = hard === undefined ? 0n : amountIn(hard.value, capacityBytes);
  const bytes = absolute - evicted - hugepagesBytes;
  return bytes < 0n ? 0n : bytes;
}

/** The reservation fields of KubeletConfiguration. */
export interface ReservationSettings extends Reservations {
  readonly enforceNodeAllocatable: readonly string[];
  readonly kubeReservedCgroup?: string;
  readonly systemReservedCgroup?: string;
}

/**
 * The reserved cgroups that get their memory reservation as memory.min, under any reservation policy. They are the ones named in
 * enforceNodeAllocatable. Its `-compressible` entries do not count, since they enforce only CPU (kubelet: enforceExistingCgroup).
 */
export function reservedCgroups(
  settings: ReservationSettings,
  layout: CgroupLayout,
): readonly ReservedCgroup[] {
  const candidates = [
    { name: 'kube-reserved', cgroup: settings.kubeReservedCgroup, reserved: settings.kubeReserved },
    { name: 'system-reserved', cgroup: settings.systemReservedCgroup, reserved: settings.systemReserved },
  ] as const;
  return candidates.flatMap(({ name, cgroup, reserved }) => {
    const memory = reserved.get('memory');
    const directory = cgroup === undefined ? undefined : layout.reservedCgroup(cgroup);
    if (!settings.enforceNodeAllocatable.includes(name) || memory === undefined || directory === undefined) {
      return [];
    }
    return [{ name, cgroup: directory, bytes: quantityToInteger(memory) }];
  });
}
