/** A pod that took memory shortly before a shortage, page cache aside. */
export interface GrownPod {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
  readonly grownBytes: bigint;
  readonly overMs: number;
}

/**
 * `inner`: that of a cgroup which the container has made itself. `container-or-pod`: both cgroups were gone before their counters
 * could be read. `node`: no limit at or below kubepods.
 */
export const OOM_LIMITS = [
  'container',
  'pod',
  'container-or-pod',
  'tier',
  'kubepods',
  'node',
  'inner',
] as const;

/** Why the kernel killed, and what led up to it. What is not known is absent. */
export interface OomFigures {
  /** Whose limit was reached. */
  readonly limit?: { readonly of: (typeof OOM_LIMITS)[number]; readonly bytes?: bigint };
  /** The container at its fullest reading of the minute before, `ageMs` before the kill was seen. */
  readonly memory?: {
    readonly ageMs: number;
    readonly currentBytes: bigint;
    readonly anonBytes: bigint;
    readonly sharedBytes: bigint;
    readonly lockedBytes?: bigint;
    readonly kernelBytes: bigint;
    readonly cacheBytes: bigint;
  };
  /** What the container went through in the `overMs` before. */
  readonly before?: {
    readonly overMs: number;
    readonly grownBytes: bigint;
    readonly stalledMs?: number;
    readonly refaultedBytes?: bigint;
    readonly highEvents?: bigint;
  };
  /** The page cache that was spared from reclaim just after the kill, by memory.min and by memory.low alone; only where pods share the limit. */
  readonly protectedCache?: { readonly minBytes: bigint; readonly lowBytes: bigint };
  /** Only where no limit was reached although the node seems to have had room. */
  readonly spare?: {
    /** Just after the kill, less what the kill is known to have freed. */
    readonly availableBytes: bigint;
    readonly capacityBytes: bigint;
    readonly numaNodes?: number;
    /** The other pods that may use only some of them; absent if the victim may be bound itself. */
    readonly boundPods?: number;
  };
  /** Fastest first; only where pods share the limit. */
  readonly growing?: readonly GrownPod[];
}
