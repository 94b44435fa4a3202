import { closeSync, constants, openSync, readdirSync, readSync, readvSync, statSync } from 'node:fs';
import type { DirectoryRead, FileRead, FileTree } from '../tree/file-tree.ts';
import { readToEnd } from './bounded-read.ts';
import { codeOf } from './system-error.ts';

/** Kernel files of interest are far smaller than this; larger ones are read in several rounds. */
const BUFFER_BYTES = 64 * 1024;
/**
 * A read of a kernel or disk file returns at least this much, if the file is that long. So a shorter read is the whole file, which
 * saves a second call to detect EOF.
 */
const WHOLE_IF_SHORTER_BYTES = 1024;
/** Without O_NONBLOCK, a FIFO in an untrusted directory would block forever. */
const READ_FLAGS = constants.O_RDONLY | constants.O_NONBLOCK;
/** A cgroup tree has no symbolic links; one in a crafted tree could expose other users' files. */
const CGROUP_READ_FLAGS = READ_FLAGS | constants.O_NOFOLLOW;
/** A directory without subdirectories has two links: its own name and its `.` (kernfs, tmpfs, ext4, xfs). */
const LINKS_OF_A_LEAF = 2;

const MISSING = { kind: 'missing' } as const;
/** Most limit files hold the kernel's defaults. Matching their bytes avoids allocating a string. */
const ZERO = { kind: 'read', text: '0\n' } as const;
const MAX = { kind: 'read', text: 'max\n' } as const;
const DIGIT_ZERO = 48;
const LINE_FEED = 10;
const MAX_LINE_LENGTH = 4;
const MAX_LINE = 0x6d61780a;
const OUTSIDE = { kind: 'failed', code: 'EINVAL' } as const;

/**
 * A local directory as a FileTree: one open, read and close per file, no stat, and system errors as values. A symbolic
 * link is never listed as a directory, so a walk stays inside the tree and terminates. In a cgroup tree a symlinked file
 * fails with ELOOP.
 */
export function diskTree(directory: string, kind: 'any' | 'cgroups' = 'any'): FileTree {
  const flags = kind === 'cgroups' ? CGROUP_READ_FLAGS : READ_FLAGS;
  const base = directory === '/' ? '' : directory.replace(/\/+$/, '');
  const buffer = Buffer.allocUnsafe(BUFFER_BYTES);
  const nameOf = (path: string): string => (path === '' ? base || '/' : `${base}/${path}`);
  // Build and scan each path only once: this runs for thousands of long paths a second.
  const escapes = (name: string): boolean => hasParentStep(name, base.length);
  return {
    readFile: (path) => {
      const name = nameOf(path);
      return escapes(name) ? OUTSIDE : readWhole(name, buffer, flags);
    },
    readDirectory: (path) => {
      const name = nameOf(path);
      return escapes(name) ? OUTSIDE : listDirectory(name);
    },
    inodeOf: (path) => {
      const name = nameOf(path);
      return escapes(name) ? undefined : inode(name);
    },
    isLeaf: (path) => {
      const name = nameOf(path);
      return !escapes(name) && hasLeafLinks(name);
    },
    sizeOf: (path) => {
      const name = nameOf(path);
      return escapes(name) ? undefined : size(name);
    },
    nameOf,
  };
}

/** Whether the path has a `..` component after the base directory, and so could escape it. */
function hasParentStep(name: string, from: number): boolean {
  return name.includes('..', from) && name.slice(from).split('/').includes('..');
}

function readWhole(name: string, buffer: Buffer, flags: number): FileRead {
  let descriptor: number;
  try {
    descriptor = openSync(name, flags);
  } catch (error) {
    return failure(error);
  }
  try {
    // readvSync makes the same system call as readSync, with fewer arguments for Node.js to check.
    const length = readvSync(descriptor, [buffer]);
    // A first byte of 0xfe or 0xff is invalid in UTF-8, but starts a UTF-16 byte order mark.
    const mayBeUtf16 = (buffer[0] ?? 0) >= 0xfe;
    const more =
      length < WHOLE_IF_SHORTER_BYTES ? 0 : readSync(descriptor, buffer, length, BUFFER_BYTES - length, null);
    if (mayBeUtf16 || more > 0 || length === BUFFER_BYTES) {
      return { kind: 'read', text: readToEnd(descriptor, buffer.subarray(0, length + more)) };
    }
    return defaultIn(buffer, length) ?? { kind: 'read', text: buffer.toString('utf8', 0, length) };
  } catch (error) {
    return failure(error);
  } finally {
    closeSync(descriptor);
  }
}

function defaultIn(buffer: Buffer, length: number): FileRead | undefined {
  if (length === 2 && buffer[0] === DIGIT_ZERO && buffer[1] === LINE_FEED) return ZERO;
  return length === MAX_LINE_LENGTH && buffer.readUInt32BE(0) === MAX_LINE ? MAX : undefined;
}

function listDirectory(name: string): DirectoryRead {
  try {
    const directories: string[] = [];
    const files: string[] = [];
    // libuv returns the names sorted with strcmp, which is bytewise.
    for (const entry of readdirSync(name, { withFileTypes: true })) {
      (entry.isDirectory() ? directories : files).push(entry.name);
    }
    return { kind: 'read', directories, files };
  } catch (error) {
    return failure(error);
  }
}

function inode(name: string): bigint | undefined {
  try {
    return statSync(name, { bigint: true, throwIfNoEntry: false })?.ino;
  } catch {
    return undefined;
  }
}

function size(name: string): number | undefined {
  try {
    return statSync(name, { throwIfNoEntry: false })?.size;
  } catch {
    return undefined;
  }
}

/** Detects a leaf directory with one stat. On filesystems without such link counts the caller lists it instead. */
function hasLeafLinks(name: string): boolean {
  try {
    return statSync(name, { throwIfNoEntry: false })?.nlink === LINKS_OF_A_LEAF;
  } catch {
    return false;
  }
}

/** ENOTDIR is a path through a file, so the target is missing. ENODEV is a cgroup removed while the file was open. */
function failure(
  error: unknown,
): { readonly kind: 'missing' } | { readonly kind: 'failed'; readonly code: string } {
  const code = codeOf(error) ?? 'EIO';
  return code === 'ENOENT' || code === 'ENOTDIR' ? MISSING : { kind: 'failed', code };
}
