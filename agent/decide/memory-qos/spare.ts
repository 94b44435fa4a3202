import type { Readings } from '#agent/model/node.ts';
import type { CacheBudget } from '#cgroup/memory-qos/cap.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Threshold } from '#config/signal.ts';
import { MEMORY_SIGNALS } from '../signals/memory-trend.ts';

/** The least memory that must stay available if no threshold is higher: the kubelet's default threshold. */
const LEAST_LEFT_BYTES = 100n * MIB;

/** The node's remaining memory, in the forms that Memory QoS values depend on. An absent amount is unknown. */
export interface MemoryLeft {
  readonly spareBytes?: bigint;
  /** All that the kernel can still free on the whole node, by reclaim or by swapping. */
  readonly availableWithSwapBytes?: bigint;
  readonly cacheBudget?: CacheBudget;
}

export function memoryLeft(readings: Readings, thresholds: readonly Threshold[]): MemoryLeft {
  const {
    honestBytes,
    swappableBytes = 0n,
    servicesCacheBytes = 0n,
    slabInUseBytes = 0n,
  } = readings.get('memory.available') ?? {};
  if (honestBytes === undefined) return {};
  return {
    spareBytes: spareBytes(readings, thresholds),
    availableWithSwapBytes: honestBytes + swappableBytes,
    cacheBudget: { bytes: honestBytes - servicesCacheBytes, slabInUseBytes },
  };
}

/** The headroom above the highest threshold, of the node or of kubepods, whichever is less; undefined if the node's is unknown. */
function spareBytes(readings: Readings, thresholds: readonly Threshold[]): bigint | undefined {
  const [ofNode, ofPods] = MEMORY_SIGNALS.map((signal) => {
    const reading = readings.get(signal);
    if (reading?.honestBytes === undefined) return undefined;
    const amounts = thresholds.flatMap((one) =>
      one.signal === signal ? amountIn(one.value, reading.capacity) : [],
    );
    return reading.honestBytes - greatest(LEAST_LEFT_BYTES, ...amounts);
  });
  return ofNode === undefined ? undefined : least(ofNode, ofPods ?? ofNode);
}

const FAR_BYTES = 2048n * MIB;

/** Whether the node is far enough from every memory threshold for its pods to be read less often. */
export function isFarFromThresholds(spare: bigint | undefined): boolean {
  return spare !== undefined && spare >= FAR_BYTES;
}
