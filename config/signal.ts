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

/** The conditions that thresholds set, by name. */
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
  /** Stable across reloads: signal, type and value as text; state is carried under it. */
  readonly id: string;
  readonly signal: Signal;
  readonly type: 'hard' | 'soft';
  readonly value: Amount;
  /** 0 for hard. */
  readonly gracePeriodMs: number;
  readonly minReclaim: Amount | null;
  /** True for the copy of a hard memory.available threshold on allocatableMemory.available. */
  readonly derived: boolean;
  /** Set if the profile protect supplies it. */
  readonly basis?: ThresholdBasis;
}

/** Whether `profile: protect` has supplied a threshold. Being below it is then not enough: the profile's rule says when to evict. */
export function isProtectThreshold<T extends Pick<Threshold, 'basis'>>(
  threshold: T | undefined,
): threshold is T & { readonly basis: ThresholdBasis } {
  return threshold?.basis !== undefined;
}

/** What a threshold of the profile is made of: the larger of `kubeletBytes` and `kernelBytes`, plus `marginBytes`. */
export interface ThresholdBasis {
  /** Absent: not known, so the threshold is that of no node in particular. */
  readonly capacityBytes?: bigint;
  /** The limit of a node that is a container. The margin is then a share of it. */
  readonly limitBytes?: bigint;
  /** The kubelet's hard threshold, less the memory beyond that limit; 0 if it has none. */
  readonly kubeletBytes: bigint;
  /** The kernel's memory that the kubelet counts as available, rounded up; absent if it is not known or is counted. */
  readonly kernelBytes?: bigint;
  readonly marginBytes: bigint;
  /** Down to here only memory that is running out, or a stall of the node, meets the threshold. */
  readonly restingBytes: bigint;
}
