/** What a container or pod holds. The kubelet's statistics only give bounds for what it needs. */
export interface MemoryUse {
  /** memory.current, page cache included. */
  readonly usedBytes: bigint;
  /** What it cannot give up without harm; absent if not even a lower bound is known. */
  readonly neededBytes?: bigint;
  /** Set if it may need more than `neededBytes`. */
  readonly neededAtMostBytes?: bigint;
  /** Its inactive page cache, which reclaim takes first; absent if that is not known. */
  readonly inactiveFileBytes?: bigint;
}

/** From a /stats/summary: by a pod's cgroup UID, then by container name, with null for the pod itself. */
export type ReportedMemory = ReadonlyMap<string, ReadonlyMap<string | null, MemoryUse>>;
