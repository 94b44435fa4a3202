import { MIN_GROWTH_BYTES } from '#agent/decide/eviction/protect/growing-pods.ts';
import { humanBytes } from '#agent/text/human.ts';
import { MARGIN } from '#config/eviction/derived.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Threshold } from '#config/signal.ts';

type Listed = Pick<Threshold, 'signal' | 'type' | 'value' | 'basis'>;

/** The reasons for each threshold that the profile derives, a paragraph each. */
export function thresholdBasisLines(thresholds: readonly Listed[]): readonly string[] {
  return thresholds.toReversed().flatMap(({ signal, value, basis }) => {
    if (basis === undefined) return [];
    const { capacityBytes, limitBytes, kubeletBytes, kernelBytes, marginBytes } = basis;
    if (capacityBytes === undefined) {
      const range = `${MARGIN.percent}% of the memory, between ${humanBytes(MARGIN.leastBytes)} and ${humanBytes(MARGIN.mostBytes)}`;
      return signal === 'memory.available'
        ? `The memory thresholds depend on the node, and the table assumes a margin of ${humanBytes(marginBytes)}. They are the larger of the kubelet's and the kernel's uncounted memory, plus ${range}. Run nodeqos check --all on the node to see its actual thresholds.`
        : [];
    }
    const kubelet =
      kubeletBytes === 0n ? 'the kubelet has none' : `the kubelet's is ${humanBytes(kubeletBytes)}`;
    const where = limitBytes === undefined ? '' : " under the limit of the node's container";
    const kernel =
      kernelBytes === undefined || kernelBytes === 0n
        ? ''
        : `, the kernel holds up to ${humanBytes(kernelBytes)} that it does not count`;
    const rule = ruleText(thresholds, capacityBytes);
    return `The threshold of ${signal} is ${humanBytes(amountIn(value, capacityBytes))}: ${kubelet}${where}${kernel}, and the margin for ${humanBytes(limitBytes ?? capacityBytes)} of memory is ${humanBytes(marginBytes)}.${signal === 'memory.available' ? ` ${rule}` : ''}`;
  });
}

/**
 * Explains the eviction rule of `protect`. A soft threshold appears in `thresholds` beside the derived ones only if no kubelet acts
 * on it.
 */
function ruleText(thresholds: readonly Listed[], capacityBytes: bigint): string {
  return [
    `Below it, a pod over its request that has grown by ${humanBytes(MIN_GROWTH_BYTES)} is evicted once the OOM killer or the kubelet's threshold is near, or the node stalls.`,
    'Pods of lower priority may be evicted in its place.',
    'For that decision, page cache that system services are using, or pods within their requests, does not count as available.',
    ...thresholds
      .filter(({ signal, type }) => signal === 'memory.available' && type === 'soft')
      .map(
        ({ value }) =>
          `No kubelet is running, so nodeqos also enforces the soft threshold of ${humanBytes(amountIn(value, capacityBytes))}, even if no pod is growing.`,
      ),
  ].join(' ');
}
