import { MARGIN } from '../../../config/eviction/derived.ts';
import { amountIn } from '../../../config/numbers/percent.ts';
import type { Threshold } from '../../../config/signal.ts';
import { humanBytes } from '../../text/human.ts';

/** The reasons for each threshold that the profile derives, a sentence each. */
export function basisLines(
  thresholds: readonly Pick<Threshold, 'signal' | 'value' | 'basis'>[],
): readonly string[] {
  return thresholds.toReversed().flatMap(({ signal, value, basis }) => {
    if (basis === undefined) return [];
    const { capacityBytes, limitBytes, kubeletBytes, kernelBytes, marginBytes, restingBytes } = basis;
    if (capacityBytes === undefined) {
      const range = `${MARGIN.percent}% of the memory, between ${humanBytes(MARGIN.leastBytes)} and ${humanBytes(MARGIN.mostBytes)}`;
      return signal === 'memory.available'
        ? `The memory thresholds depend on the node, and the table assumes a margin of ${humanBytes(marginBytes)}. They are the larger of the kubelet's and the kernel's uncounted memory, plus ${range}. Run nodeqos check on the node to see its actual thresholds.`
        : [];
    }
    const kubelet =
      kubeletBytes === 0n ? 'the kubelet has none' : `the kubelet's is ${humanBytes(kubeletBytes)}`;
    const where = limitBytes === undefined ? '' : " under the limit of the node's container";
    const kernel =
      kernelBytes === undefined || kernelBytes === 0n
        ? ''
        : `, the kernel holds up to ${humanBytes(kernelBytes)} that it does not count`;
    const above = `While more than ${humanBytes(restingBytes)} is left, a pod is evicted only if memory is running out or the node stalls.`;
    return `The threshold of ${signal} is ${humanBytes(amountIn(value, capacityBytes))}: ${kubelet}${where}${kernel}, and the margin for ${humanBytes(limitBytes ?? capacityBytes)} of memory is ${humanBytes(marginBytes)}.${signal === 'memory.available' ? ` ${above}` : ''}`;
  });
}
