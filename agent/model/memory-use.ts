/** The memory usage of a container or pod. The kubelet's statistics give only bounds for how much it needs. */
export interface MemoryUse {
  /** memory.current, page cache included. */
  readonly usedBytes: bigint;
  /** The memory that it cannot lose without harm; absent if not even a lower bound is known. */
  readonly neededBytes?: bigint;
  /** Set if it may need more than `neededBytes`. */
  readonly neededAtMostBytes?: bigint;
  /** Its inactive page cache, which reclaim takes first; absent if that is not known. */
  readonly inactiveFileBytes?: bigint;
}

/** From a /stats/summary: by a pod's cgroup UID, then by container name, with null for the pod itself. */
export type ReportedMemory = ReadonlyMap<string, ReadonlyMap<string | null, MemoryUse>>;
