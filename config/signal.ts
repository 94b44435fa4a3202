/** The kubelet's nine eviction signals. The vocabulary is closed; a switch over it is checked for exhaustiveness. */
export const SIGNALS = [
  'allocatableMemory.available',
  'containerfs.available',
  'containerfs.inodesFree',
  'imagefs.available',
  'imagefs.inodesFree',
  'memory.available',
  'nodefs.available',
  'nodefs.inodesFree',
  'pid.available',
] as const;

export type Signal = (typeof SIGNALS)[number];

/** Whether a text names one of the nine signals. */
export function isSignal(text: string): text is Signal {
  return (SIGNALS as readonly string[]).includes(text);
}

/** Whether a signal counts inodes or process IDs; the others are in bytes. */
export function isCount(signal: Signal): boolean {
  return signal === 'pid.available' || signal.endsWith('.inodesFree');
}

/** The Node conditions that thresholds set, sorted by name. */
export const NODE_CONDITIONS = ['DiskPressure', 'MemoryPressure', 'PIDPressure'] as const;

export type NodeCondition = (typeof NODE_CONDITIONS)[number];

/** The node condition that a signal below its threshold stands for (kubelet: signalToNodeCondition). */
export function conditionOf(signal: Signal): NodeCondition {
  switch (signal) {
    case 'memory.available':
    case 'allocatableMemory.available':
      return 'MemoryPressure';
    case 'pid.available':
      return 'PIDPressure';
    case 'containerfs.available':
    case 'containerfs.inodesFree':
    case 'imagefs.available':
    case 'imagefs.inodesFree':
    case 'nodefs.available':
    case 'nodefs.inodesFree':
      return 'DiskPressure';
  }
}

/**
 * An amount in an eviction setting: bytes or a count, or a share of the capacity. `percentage` is the kubelet's float32
 * (parse as 32-bit float, divide by 100 in 32 bits) widened to a double: 10% is 0.10000000149011612.
 */
export type Amount = { readonly quantity: bigint } | { readonly percentage: number };

/** One eviction threshold: met while available < value, strictly. */
export interface Threshold {
  /** The signal, type and value as text. It is stable across reloads, and is the key of the threshold's state. */
  readonly id: string;
  readonly signal: Signal;
  readonly type: 'hard' | 'soft';
  readonly value: Amount;
  /** 0 for hard. */
  readonly gracePeriodMs: number;
  readonly minReclaim: Amount | null;
  /** True for the copy of a hard memory.available threshold on allocatableMemory.available. */
  readonly derived: boolean;
  /** How the value was derived; set only if the profile `protect` supplies the threshold. */
  readonly basis?: ThresholdBasis;
}

/**
 * Whether `profile: protect` supplied this threshold. Crossing such a threshold is not enough: the profile's rule decides when to
 * evict.
 */
export function isProtectThreshold<T extends Pick<Threshold, 'basis'>>(
  threshold: T | undefined,
): threshold is T & { readonly basis: ThresholdBasis } {
  return threshold?.basis !== undefined;
}

/** The parts of a threshold of `protect`. Its value is the larger of `kubeletBytes` and `kernelBytes`, plus `marginBytes`. */
export interface ThresholdBasis {
  /** Absent if the capacity is unknown. The threshold is then a generic one, not fitted to a node. */
  readonly capacityBytes?: bigint;
  /** The limit of a node that is a container. The margin is then a share of it. */
  readonly limitBytes?: bigint;
  /** The kubelet's hard threshold, less the memory beyond that limit; 0 if it has none. */
  readonly kubeletBytes: bigint;
  /**
   * Kernel memory that the kubelet counts as available, rounded up; absent if it is unknown or the signal already counts it as
   * used.
   */
  readonly kernelBytes?: bigint;
  readonly marginBytes: bigint;
  /** The floor. Between it and the threshold's value, the threshold is met only if memory is running out or the node stalls. */
  readonly restingBytes: bigint;
}
