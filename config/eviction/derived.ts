// The hard memory thresholds of the profile protect: ahead of the kubelet's by a margin that fits the node.
import { GIB, greatest, least, MIB, roundedUpTo } from '../numbers/bytes.ts';
import { amountIn } from '../numbers/percent.ts';
import type { Amount, Signal, Threshold, ThresholdBasis } from '../signal.ts';
import { defined } from '../text/defined.ts';
import { sortThresholds } from './thresholds.ts';

/** What derived thresholds depend on besides the configuration. An absent amount is not known. */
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
/** 200Mi would be most of a small node. */
const MARGIN_PARTS = 8n;
/** The kernel's memory moves all the time, and the threshold should not. */
const KERNEL_STEP_BYTES = 32n * MIB;
/** The kubelet's default for memory.available. */
const LOW_BYTES = 100n * MIB;

/**
 * Takes the place of the kubelet's hard memory thresholds. Its other ones hold only where no kubelet acts on them, since two
 * agents on one threshold evict two pods.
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
  // What the kernel holds for pods is charged to kubepods, and so counted in that signal.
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
  // The kubelet counts what lies beyond the limit as available, so it acts that much later, if at all.
  const beyondBytes =
    capacityBytes === undefined || limitBytes === undefined ? 0n : capacityBytes - limitBytes;
  const kubeletBytes = greatest(0n, ...amounts.map((bytes) => bytes - beyondBytes));
  // The honest number has the kernel's memory taken off already: a large kernel is no reason to evict from a node at rest.
  const hiddenBytes = availability === 'honest' ? least(kernelBytes ?? 0n, LOW_BYTES) : (kernelBytes ?? 0n);
  const marginBytes = marginOf(limitBytes ?? capacityBytes);
  // Where the kubelet has no threshold, as on k3s, its default is the floor. That of a small node stays within the margin.
  const floorBytes = replaced.length > 0 ? kubeletBytes : least(LOW_BYTES, marginBytes / 2n);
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
    // Without the value, so that its state outlasts a change of the node.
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
 * Stated thresholds as they hold for honest availability under a container's limit: a percentage is of that limit. One of the
 * host's memory could exceed it, and be met for ever.
 */
export function underLimit(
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

/** The threshold that counts for a node at rest: a derived one without its margin, any other as it is. */
export function atRest(threshold: Threshold): Threshold {
  const { basis } = threshold;
  return basis === undefined ? threshold : { ...threshold, value: { quantity: basis.restingBytes } };
}
