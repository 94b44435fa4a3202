import {
  closeSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readdirSync,
  readSync,
  write,
  writeSync,
} from 'node:fs';
import { promisify } from 'node:util';

interface FileStat {
  readonly isFile: boolean;
  readonly device: bigint;
  readonly inode: bigint;
  readonly links: bigint;
}

/**
 * The system calls used to write to cgroups; each throws the system error. They are fast and synchronous, except `write`:
 * lowering memory.high reclaims inside it and can take long.
 */
export interface SystemCalls {
  open(path: string, flags: number): number;
  stat(fd: number): FileStat;
  /** Reads from offset 0 and returns the number of bytes. */
  read(fd: number, buffer: Uint8Array): number;
  /** Reads from the current offset; returns 0 at EOF. */
  readNext(fd: number, buffer: Uint8Array): number;
  /** Writes all bytes at offset 0 in one call. */
  write(fd: number, bytes: Uint8Array): Promise<void>;
  /** Like `write`, but on the main thread. A kill needs that, since every worker thread may be stuck on a slow disk or in reclaim. */
  writeNow(fd: number, bytes: Uint8Array): void;
  truncate(fd: number, bytes: number): void;
  /** The subdirectories of an open directory, excluding symbolic links. */
  directories(fd: number): readonly string[];
  close(fd: number): void;
}

const writeInThread = promisify(write);

/** The real implementation. */
export const SYSTEM_CALLS: SystemCalls = {
  open: (path, flags) => openSync(path, flags),
  stat: (fd) => {
    const stat = fstatSync(fd, { bigint: true });
    return { isFile: stat.isFile(), device: stat.dev, inode: stat.ino, links: stat.nlink };
  },
  read: (fd, buffer) => readSync(fd, buffer, 0, buffer.length, 0),
  readNext: (fd, buffer) => readSync(fd, buffer, 0, buffer.length, null),
  write: async (fd, bytes) => {
    await writeInThread(fd, bytes, 0, bytes.length, 0);
  },
  writeNow: (fd, bytes) => {
    writeSync(fd, bytes, 0, bytes.length, 0);
  },
  truncate: (fd, bytes) => {
    ftruncateSync(fd, bytes);
  },
  directories: (fd) =>
    readdirSync(`/proc/self/fd/${fd}`, { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => name),
  close: (fd) => {
    closeSync(fd);
  },
};
