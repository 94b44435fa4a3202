import { type MemoryFile, WRITABLE_FILES } from './memory-files.ts';

/**
 * One limit file of one cgroup. `cgroup` is relative to the mount, without a leading slash. If `inode` is given, a cgroup
 * recreated under the same name counts as vanished and is not touched.
 */
export interface LimitTarget {
  readonly cgroup: string;
  readonly file: MemoryFile;
  readonly inode?: bigint;
}

/** How a value is set: directly in the file, or through systemd if the cgroup belongs to a unit. */
export type LimitWriter = 'cgroupfs' | 'systemd';

/** The writer used; `because` explains a direct write when systemd was requested. */
export interface WriteRoute {
  readonly writer: LimitWriter;
  readonly because?: string;
}

/** A target pinned to a cgroup inode. Only such targets are written. */
export interface PinnedLimitTarget extends LimitTarget {
  readonly inode: bigint;
  /** Overrides the configured writer. */
  readonly writer?: LimitWriter;
}

/** `code` is an errno name (EACCES, EROFS, EINVAL ...) or one of ours; `error` is the message. */
export interface LimitFailure {
  readonly kind: 'failed';
  readonly code: string;
  readonly error: string;
}

/** The cgroup or its file was removed, or the cgroup was recreated. */
export interface LimitVanished {
  readonly kind: 'vanished';
  readonly error: string;
}

/** `text` is the file byte for byte; `inode` is the cgroup's. */
export type LimitRead =
  | { readonly kind: 'read'; readonly text: string; readonly inode: bigint }
  | LimitVanished
  | LimitFailure;

/** The route is absent if only one is available. */
export type LimitWriteResult =
  | ({ readonly kind: 'written' } & Partial<WriteRoute>)
  | LimitVanished
  | LimitFailure;

/** The limit files of one cgroup mount. System errors are returned, not thrown. */
export interface LimitFiles {
  read(target: LimitTarget): Promise<LimitRead>;
  /** A cgroup's memory.max without the newline; undefined if it cannot be read. */
  readMemoryMax?(cgroup: string): string | undefined;
  /** Writes `text` (verbatim on a fake tree), then reads it back and compares. */
  write(target: PinnedLimitTarget, text: string): Promise<LimitWriteResult>;
  /**
   * The route that `write` will try first, needed in advance for the journal. Absent if there is only one. `systemd` may
   * still fall back to a direct write.
   */
  routeOf?(target: PinnedLimitTarget): Promise<WriteRoute>;
}

/** Whether a path stays below the mount: no component is empty, `.` or `..`. */
export function isCgroupPath(cgroup: string): boolean {
  return cgroup
    .split('/')
    .every((part) => part !== '' && part !== '.' && part !== '..' && !part.includes('\0'));
}

/** Runtime check, independent of the types, that a name is one of the writable files. memory.max must never be one. */
export function isMemoryFile(name: unknown): name is MemoryFile {
  return WRITABLE_FILES.some((file) => file === name);
}

/** The map key of a limit file; unambiguous because file names contain no slash. */
export function targetKey(target: { readonly cgroup: string; readonly file: string }): string {
  return `${target.cgroup}/${target.file}`;
}
