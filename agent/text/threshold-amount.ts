import { formatQuantity, quantityOf } from '#config/numbers/quantity.ts';
import type { Amount, Signal } from '#config/signal.ts';

/** Bytes in binary units if that is exact, counts unchanged, a percentage without float32 noise: 10.5%. */
export function thresholdAmountText(amount: Amount, signal: Signal): string {
  if ('percentage' in amount) return `${Number((amount.percentage * 100).toPrecision(6))}%`;
  const isBytes = signal !== 'pid.available' && !signal.endsWith('inodesFree');
  return isBytes ? formatQuantity(quantityOf(amount.quantity, 'BinarySI')) : `${amount.quantity}`;
}
