import type { Container, Pod } from './pod.ts';

/** One reading of a container's cgroup. */
export interface ContainerSample {
  /** Monotonic. */
  readonly atMs: number;
  /** memory.current. */
  readonly currentBytes: bigint;
  readonly anonBytes: bigint;
  /** Shared memory and files in tmpfs. */
  readonly sharedBytes: bigint;
  /** Page tables, socket buffers and the slab that cannot be reclaimed. */
  readonly kernelBytes: bigint;
  readonly swapBytes: bigint;
  /** The page cache that reclaim could take, and the part of it that is active or mapped. */
  readonly cacheBytes: bigint;
  readonly activeCacheBytes: bigint;
  /** From here on, since the cgroup was created. Page cache that was read again after reclaim had taken it. */
  readonly refaultedBytes: bigint;
  readonly reclaimedBytes: bigint;
  /** The time in which some task waited for memory; absent without PSI. */
  readonly stalledUs?: bigint;
  /** How often it was throttled at memory.high, and how often it met memory.max. */
  readonly highEvents?: bigint;
  readonly maxEvents?: bigint;
}

/** A container with its cgroup. One that is restarted is another. */
export interface WatchedContainer {
  readonly pod: Pod;
  readonly container: Container;
  readonly cgroup: string;
  /** It stands until the cgroup changes, so it can be minutes old. */
  readonly latest: ContainerSample;
  /** Oldest first and some seconds apart, from the last one that is over a minute older than `latest`, up to `latest`. */
  readonly minute: readonly ContainerSample[];
  /** When it was found to be gone, monotonic. */
  readonly endedAtMs?: number;
}
