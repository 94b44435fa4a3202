import type { LimitFailure, LimitVanished } from './limit-port.ts';

/** Control files that may be read. */
export type ReadableControlFile = 'cgroup.events' | 'cgroup.freeze' | 'cgroup.procs' | 'memory.current';

/** Control files that may be written: `cgroup.kill` takes 1 only. */
export type WritableControlFile = 'cgroup.freeze' | 'cgroup.kill';

/** `missing`: the cgroup exists but has no such file, like cgroup.kill before Linux 5.14. */
export type ControlRead =
  | { readonly kind: 'read'; readonly text: string }
  | { readonly kind: 'missing' }
  | LimitVanished
  | LimitFailure;

export type ControlWriteResult =
  | { readonly kind: 'written' }
  | { readonly kind: 'missing' }
  | LimitVanished
  | LimitFailure;

/** `partial`: the kernel found less than was requested, and keeps what it has reclaimed. */
export type ReclaimResult = { readonly kind: 'reclaimed' | 'partial' } | LimitVanished | LimitFailure;

/** The names of the child cgroups, sorted bytewise. */
export type ControlChildren =
  | { readonly kind: 'read'; readonly names: readonly string[] }
  | LimitVanished
  | LimitFailure;

/**
 * An open cgroup, independent of its path. Once removed it stays `vanished`, even if the name is reused. System errors
 * are returned, not thrown.
 */
export interface CgroupHandle {
  /** Relative to the mount. */
  readonly cgroup: string;
  readonly inode: bigint;
  read(file: ReadableControlFile): ControlRead;
  write(file: WritableControlFile, value: '0' | '1'): Promise<ControlWriteResult>;
  children(): ControlChildren;
  /** Opens a child cgroup by name. */
  child(name: string): CgroupOpenResult;
  /** Closes the handle. Child handles stay open. */
  release(): void;
}

/** `remade` is true if the cgroup was recreated under the same name. */
export type CgroupOpenResult =
  | { readonly kind: 'opened'; readonly handle: CgroupHandle }
  | (LimitVanished & { readonly remade: boolean })
  | LimitFailure;

/** The control files of one cgroup mount. */
export interface ControlFiles {
  /** False on a fake tree, in which nothing runs. */
  readonly isCgroup2: boolean;
  /** Opens the cgroup only if it has this inode. */
  hold(cgroup: string, inode: bigint): CgroupOpenResult;
}
