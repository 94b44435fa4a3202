// Derives the hard memory thresholds of the profile `protect`. They lie above the kubelet's by a margin that depends on the
// node's size.
import { GIB, greatest, least, MIB, roundedUpTo } from '../numbers/bytes.ts';
import { amountIn } from '../numbers/percent.ts';
import type { Amount, Signal, Threshold, ThresholdBasis } from '../signal.ts';
import { defined } from '../text/defined.ts';
import { sortThresholds } from './thresholds.ts';

/** The facts about the node that derived thresholds depend on. An absent amount is unknown. */
export interface NodeFacts {
  readonly hasKubelet: boolean;
  readonly capacityBytes?: bigint;
  /** The limit of a node that is a container, where it is below the capacity. */
  readonly limitBytes?: bigint;
  /** The memory.max of kubepods. */
  readonly podsLimitBytes?: bigint;
  /** The kernel's own memory, which the kubelet's memory.available counts as free. */
  readonly kernelBytes?: bigint;
}

export const MARGIN = { percent: 2n, leastBytes: 200n * MIB, mostBytes: 2n * GIB } as const;
/** The margin is at most an eighth of the capacity, since 200Mi would be most of a small node. */
const MARGIN_PARTS = 8n;
/** Kernel memory is rounded up to a multiple of this, so that the threshold does not change whenever kernel memory does. */
const KERNEL_STEP_BYTES = 32n * MIB;
/** The kubelet's default for memory.available. */
const KUBELET_DEFAULT_BYTES = 100n * MIB;

/**
 * The thresholds of `protect`, which replace the kubelet's hard memory thresholds. The kubelet's other thresholds are included
 * only on a node without a kubelet, since two agents acting on one threshold would evict two pods.
 */
export function derivedThresholds(
  ofKubelet: readonly Threshold[],
  node: NodeFacts,
  availability: 'kubelet' | 'honest',
): readonly Threshold[] {
  const hardOf = (signal: Signal): readonly Threshold[] =>
    ofKubelet.filter((one) => one.signal === signal && one.type === 'hard');
  const [ofNode, ofPods] = [hardOf('memory.available'), hardOf('allocatableMemory.available')];
  const kernelBytes = node.kernelBytes && roundedUpTo(node.kernelBytes, KERNEL_STEP_BYTES);
  // No kernel memory is added for this signal: kernel memory used for pods is charged to kubepods, so it is counted already.
  const forPods = basisOf(ofPods, { capacityBytes: node.podsLimitBytes ?? node.capacityBytes }, availability);
  const limitBytes = availability === 'honest' ? node.limitBytes : undefined;
  const forNode = basisOf(
    ofNode,
    { capacityBytes: node.capacityBytes, limitBytes, kernelBytes },
    availability,
  );
  const hasLimit = node.podsLimitBytes !== undefined || ofPods.length > 0;
  return sortThresholds([
    threshold('memory.available', ofNode, forNode),
    ...(hasLimit ? [threshold('allocatableMemory.available', ofPods, forPods)] : []),
    ...(node.hasKubelet ? [] : ofKubelet.filter((one) => !ofNode.includes(one) && !ofPods.includes(one))),
  ]);
}

function basisOf(
  replaced: readonly Threshold[],
  { capacityBytes, limitBytes, kernelBytes }: Pick<NodeFacts, 'capacityBytes' | 'limitBytes' | 'kernelBytes'>,
  availability: 'kubelet' | 'honest',
): ThresholdBasis {
  const amounts = replaced.map(({ value }) => amountIn(value, capacityBytes ?? 0n));
  // The kubelet counts the host's memory beyond the node's limit as available, so it evicts that much later, if at all.
  const beyondBytes =
    capacityBytes === undefined || limitBytes === undefined ? 0n : capacityBytes - limitBytes;
  const kubeletBytes = greatest(0n, ...amounts.map((bytes) => bytes - beyondBytes));
  // The kernel's view of available memory already excludes kernel memory. Cap the allowance for it there, so that a large kernel
  // does not cause evictions on an idle node.
  const hiddenBytes =
    availability === 'honest' ? least(kernelBytes ?? 0n, KUBELET_DEFAULT_BYTES) : (kernelBytes ?? 0n);
  const marginBytes = marginOf(limitBytes ?? capacityBytes);
  // If the kubelet has no threshold, as on k3s, use its default as the floor, but at most half the margin on a small node.
  const floorBytes = replaced.length > 0 ? kubeletBytes : least(KUBELET_DEFAULT_BYTES, marginBytes / 2n);
  return {
    capacityBytes,
    ...defined({ limitBytes }),
    kubeletBytes,
    kernelBytes,
    marginBytes,
    restingBytes: greatest(floorBytes, hiddenBytes),
  };
}

function marginOf(capacityBytes: bigint | undefined): bigint {
  if (capacityBytes === undefined) return MARGIN.leastBytes;
  const share = greatest(MARGIN.leastBytes, (capacityBytes * MARGIN.percent) / 100n);
  return roundedUpTo(least(share, MARGIN.mostBytes, capacityBytes / MARGIN_PARTS), MIB);
}

function threshold(signal: Signal, replaced: readonly Threshold[], basis: ThresholdBasis): Threshold {
  const { kubeletBytes, kernelBytes = 0n, marginBytes } = basis;
  return {
    // The id omits the value, so that the threshold keeps its state when a change of the node changes the value.
    id: `${signal} hard derived`,
    signal,
    type: 'hard',
    value: { quantity: roundedUpTo(greatest(kubeletBytes, kernelBytes), MIB) + marginBytes },
    gracePeriodMs: 0,
    minReclaim: replaced[0]?.minReclaim ?? null,
    derived: false,
    basis,
  };
}

/**
 * Converts configured percentages of memory.available to shares of the limit, for `availability: honest` on a node that is a
 * container. A share of the host's memory could exceed that limit, and so be met forever.
 */
export function thresholdsUnderLimit(
  thresholds: readonly Threshold[],
  limitBytes: bigint | undefined,
): readonly Threshold[] {
  if (limitBytes === undefined) return thresholds;
  const fixed = (amount: Amount): Amount => ({ quantity: amountIn(amount, limitBytes) });
  return thresholds.map((one) =>
    one.signal === 'memory.available'
      ? { ...one, value: fixed(one.value), minReclaim: one.minReclaim && fixed(one.minReclaim) }
      : one,
  );
}

/**
 * The threshold that applies while the node is idle: a derived one is lowered to its floor, without the margin. Others are
 * unchanged.
 */
export function idleThreshold(threshold: Threshold): Threshold {
  const { basis } = threshold;
  return basis === undefined ? threshold : { ...threshold, value: { quantity: basis.restingBytes } };
}
