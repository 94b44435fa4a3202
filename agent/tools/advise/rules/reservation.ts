// Suggests a higher systemReserved with which the kubelet still starts and keeps its pods.

import { preciseBytes as size } from '#agent/text/human.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { MIB } from '#config/numbers/bytes.ts';
import {
  addQuantities,
  formatQuantity,
  type Quantity,
  quantityOf,
  quantityToInteger,
  ZERO,
} from '#config/numbers/quantity.ts';
import { quantityText } from './amounts.ts';

/** No reservation is suggested that cuts allocatable to a quarter or less, since it would hide a problem rather than fix it. */
const LEAST_LEFT_DIVISOR = 4n;

export interface ReservationInputs {
  readonly kubelet: Pick<KubeletSettings, 'systemReserved' | 'reservedMemory' | 'enforceNodeAllocatable'>;
  readonly allocatableBytes?: bigint;
  /** The sum of the pods' requests. */
  readonly requestedBytes: bigint;
}

/**
 * `paste` contains complete KubeletConfiguration fields, so it can replace the old ones or serve as a drop-in. It is absent if no
 * value is safe.
 */
export function raisedReservation(
  { kubelet, allocatableBytes, requestedBytes }: ReservationInputs,
  reservedBytes: bigint,
): { readonly note: string; readonly paste?: string } {
  const { systemReserved, reservedMemory = [], enforceNodeAllocatable } = kubelet;
  const old = systemReserved.get('memory') ?? ZERO;
  const rise = addQuantities(quantityOf(reservedBytes), { ...old, unscaled: -old.unscaled });
  const leftBytes = allocatableBytes === undefined ? undefined : allocatableBytes - quantityToInteger(rise);
  if (leftBytes !== undefined && leftBytes * LEAST_LEFT_DIVISOR <= (allocatableBytes ?? 0n))
    return {
      note: `Reserving ${size(reservedBytes)} would leave ${leftBytes > 0n ? `only ${size(leftBytes)}` : 'nothing'} for pods, so move those programs or use a larger node.`,
    };
  if (old.unscaled === 0n && enforceNodeAllocatable.includes('system-reserved'))
    return {
      note: 'The kubelet would enforce memory in systemReserved as a limit on those programs, so measure their peak before you set it.',
    };
  const notes =
    leftBytes !== undefined && leftBytes < requestedBytes
      ? ['Drain the node first, because its pods would no longer fit.']
      : [];
  const lines = [
    `systemReserved: ${amountsText(new Map(systemReserved).set('memory', quantityOf(reservedBytes)))}`,
  ];
  // The Static memory manager refuses to start unless reservedMemory adds up to all reservations.
  const first = reservedMemory.find(({ limits }) => limits.has('memory'));
  if (first !== undefined) {
    const raised = new Map(first.limits).set(
      'memory',
      addQuantities(first.limits.get('memory') ?? ZERO, rise),
    );
    const entries = reservedMemory.map(
      (one) => `{numaNode: ${one.numaNode}, limits: ${amountsText(one === first ? raised : one.limits)}}`,
    );
    lines.push(`reservedMemory: [${entries.join(', ')}]`);
    notes.push(
      'With the Static memory manager, restart the kubelet only on a drained node, and delete its memory_manager_state file first.',
    );
  }
  return {
    note: [...notes, 'In the KubeletConfiguration, or the flags that override it:'].join(' '),
    paste: lines.join('\n'),
  };
}

/** The kubelet expects strings, so any amount that YAML could read as a number is quoted. */
function amountsText(amounts: ReadonlyMap<string, Quantity>): string {
  const entries = [...amounts].map(([name, amount]) => {
    const bytes = quantityToInteger(amount);
    const text = name === 'memory' && bytes % MIB === 0n ? quantityText(bytes) : formatQuantity(amount);
    return `${name}: ${/\d$/.test(text) ? `"${text}"` : text}`;
  });
  return `{${entries.join(', ')}}`;
}
