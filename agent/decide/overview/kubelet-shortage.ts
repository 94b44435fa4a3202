import type { Readings } from '#agent/model/node.ts';
import { humanDuration } from '#agent/text/human.ts';
import { whereFirst } from '#agent/text/ordered-by.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Threshold } from '#config/signal.ts';
import type { EvictionPolicy } from '../eviction/state/policy.ts';
import { availableToKubelet } from '../signals/own-pages.ts';
import { amountText } from '../signals/usage.ts';

/** One of the kubelet's thresholds that is met, as the kubelet counts its signal. */
export interface KubeletShortage {
  readonly threshold: Threshold;
  readonly amount: bigint;
  readonly available: bigint;
}

/** The kubelet's shortages, hard thresholds first. nodeqos may see none of them, if it has other thresholds or counts differently. */
export function kubeletShortages(
  readings: Readings,
  { kubeletThresholds = [] }: EvictionPolicy,
): readonly KubeletShortage[] {
  return kubeletThresholds
    .flatMap((threshold) => {
      const reading = readings.get(threshold.signal);
      if (reading === undefined) return [];
      const amount = amountIn(threshold.value, reading.capacity);
      const available = availableToKubelet(reading);
      return available < amount ? { threshold, amount, available } : [];
    })
    .toSorted(whereFirst(({ threshold }) => threshold.type === 'hard'));
}

export function kubeletShortageText({ threshold, amount, available }: KubeletShortage): string {
  const { signal, type, gracePeriodMs } = threshold;
  const when = gracePeriodMs === 0 ? 'now' : `within ${humanDuration(gracePeriodMs)}`;
  return `the kubelet counts only ${amountText(signal, available)} of ${signal}, below its ${type} threshold of ${amountText(signal, amount)}, so it evicts ${when}`;
}
