/** A pod whose usage, excluding page cache, grew shortly before a shortage. */
export interface GrownPod {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
  readonly grownBytes: bigint;
  readonly overMs: number;
}

/**
 * The limits at which an OOM kill can happen. `inner`: the limit of a cgroup that the container created itself.
 * `container-or-pod`: both cgroups were gone before their counters could be read. `node`: no limit at or below kubepods was
 * reached.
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

/** Why the kernel killed, and what led up to it. Unknown fields are absent. */
export interface OomFigures {
  /** Whose limit was reached. */
  readonly limit?: { readonly of: (typeof OOM_LIMITS)[number]; readonly bytes?: bigint };
  /** The container's highest reading in the minute before the kill, taken `ageMs` before the kill was seen. */
  readonly memory?: {
    readonly ageMs: number;
    readonly currentBytes: bigint;
    readonly anonBytes: bigint;
    readonly sharedBytes: bigint;
    readonly lockedBytes?: bigint;
    readonly kernelBytes: bigint;
    readonly cacheBytes: bigint;
  };
  /** The container's growth, stalls, refaults and throttling in the `overMs` before the kill. */
  readonly before?: {
    readonly overMs: number;
    readonly grownBytes: bigint;
    readonly stalledMs?: number;
    readonly refaultedBytes?: bigint;
    readonly highEvents?: bigint;
  };
  /** The page cache protected just after the kill, by memory.min and by memory.low alone. Set only if pods share the limit. */
  readonly protectedCache?: { readonly minBytes: bigint; readonly lowBytes: bigint };
  /** Set only if no limit was reached although the node seems to have had memory available. */
  readonly spare?: {
    /** The available memory just after the kill, less what the kill is known to have freed. */
    readonly availableBytes: bigint;
    readonly capacityBytes: bigint;
    readonly numaNodes?: number;
    /** The number of other pods that are bound to only some NUMA nodes; absent if the victim may be bound itself. */
    readonly boundPods?: number;
  };
  /** The pods that grew before the kill, fastest first. Set only if pods share the limit. */
  readonly growing?: readonly GrownPod[];
}
