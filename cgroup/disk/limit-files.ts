import { Buffer } from 'node:buffer';
import { constants } from 'node:fs';
import {
  isCgroupPath,
  isMemoryFile,
  type LimitFailure,
  type LimitFiles,
  type LimitRead,
  type LimitTarget,
  type LimitVanished,
  type LimitWriteResult,
  type PinnedLimitTarget,
} from '../tree/limit-port.ts';
import { greatestLimitBytes, limitText, parseLimit } from '../tree/memory-files.ts';
import { accessFailure, type CgroupMount, limitFailure, openCgroup, openFileIn } from './mount.ts';

/** A limit file contains one short number; anything longer is not one. */
const MAX_LIMIT_BYTES = 1024;
const LARGEST_PAGE_BYTES = 65_536;

/**
 * The only syntax passed to the kernel, which accepts more with surprising results: a bare newline is 0, a leading zero
 * means octal, and 2^64 wraps to 0 (kernel: memparse, page_counter_memparse).
 */
const KERNEL_LIMIT = /^(?:max|0|[1-9][0-9]{0,18})\n?$/;

/** The limit files of an open mount. */
export function limitFiles(mount: CgroupMount): LimitFiles {
  return {
    read: (target) => readLimit(mount, target),
    readMemoryMax: (cgroup) => readMemoryMax(mount, cgroup),
    write: (target, text) => writeLimit(mount, target, text),
  };
}

function readMemoryMax(mount: CgroupMount, cgroup: string): string | undefined {
  if (!isCgroupPath(cgroup)) return undefined;
  const opened: number[] = [];
  try {
    const { fd: directory } = openCgroup(mount, cgroup);
    opened.push(directory);
    const file = openFileIn(mount, directory, 'memory.max', constants.O_RDONLY);
    opened.push(file);
    return limitText(readWhole(mount, file) ?? '') ?? undefined;
  } catch {
    // Ignore the error. The caller goes on to read the limit file itself, which reports any problem with the cgroup.
    return undefined;
  } finally {
    for (const fd of opened) mount.calls.close(fd);
  }
}

/** Reads one limit file byte for byte, and the inode of its cgroup. */
export async function readLimit(mount: CgroupMount, target: LimitTarget): Promise<LimitRead> {
  return await withLimitFile<LimitRead>(mount, target, constants.O_RDONLY, (fd, inode) => {
    const text = readWhole(mount, fd);
    throwIfRemoved(mount, fd);
    return Promise.resolve(
      text === undefined
        ? limitFailure(
            'EFBIG',
            `${nameOf(mount, target)}: this is too long for a limit file; it is left alone`,
          )
        : { kind: 'read', text, inode },
    );
  });
}

/**
 * Writes one limit file and reads it back. `text` is the full content, including the newline. The file must exist and its
 * cgroup must have the inode of `target`. Only regular files on the mount are opened: no `..`, symbolic link or other
 * filesystem. Nothing is created (O_CREAT would turn a missing cgroup file into EACCES). Uses a single write(2), since
 * the kernel parses each one as a value.
 */
export async function writeLimit(
  mount: CgroupMount,
  target: PinnedLimitTarget,
  text: string,
): Promise<LimitWriteResult> {
  if (mount.isCgroup2 && !KERNEL_LIMIT.test(text)) {
    return limitFailure(
      'EINVAL',
      `${nameOf(mount, target)}: ${quoted(text)} is not a limit; nothing was written`,
    );
  }
  return await withLimitFile<LimitWriteResult>(mount, target, constants.O_RDWR, async (fd) => {
    const bytes = Buffer.from(text, 'latin1');
    // Lifting a memory.high never reclaims, and must not wait for a thread of the pool.
    if (target.file === 'memory.high' && text === 'max\n') mount.calls.writeNow(fd, bytes);
    else await mount.calls.write(fd, bytes);
    if (!mount.isCgroup2) {
      // A regular file would keep the tail of its old content; kernfs files need no truncation.
      mount.calls.truncate(fd, bytes.length);
    }
    const found = readWhole(mount, fd);
    throwIfRemoved(mount, fd);
    return found !== undefined && (isSameLimit(found, text) || isOverwritten(found, text))
      ? { kind: 'written' }
      : readBackFailure(nameOf(mount, target), found, text);
  });
}

/**
 * An open file of a removed cgroup returns ENODEV, whereas an unlinked regular file still accepts writes. This makes a
 * fake tree fail like the kernel.
 */
function throwIfRemoved(mount: CgroupMount, fd: number): void {
  if (!mount.isCgroup2 && mount.calls.stat(fd).links === 0n) {
    throw Object.assign(new Error('the file was removed while it was open'), { code: 'ENODEV' });
  }
}

function readBackFailure(name: string, found: string | undefined, text: string): LimitFailure {
  const now = found === undefined ? 'something else' : quoted(found);
  return limitFailure(
    'EREADBACK',
    `${name}: found ${now} after writing ${quoted(text)}: another writer, or another page size than planned`,
  );
}

function quoted(text: string): string {
  return JSON.stringify(text.trimEnd());
}

function isSameLimit(found: string, wanted: string): boolean {
  return found === wanted || (parseLimit(found) !== undefined && parseLimit(found) === parseLimit(wanted));
}

/**
 * Whether another writer has replaced the value just after a successful write. The kernel only rounds a value to a page, so a
 * larger difference must come from another writer. That counts as drift and not as a failed write, whose retry would be delayed.
 */
function isOverwritten(found: string, wanted: string): boolean {
  const [foundBytes, wantedBytes] = [found, wanted]
    .map(parseLimit)
    .map((limit) => (limit === 'max' ? greatestLimitBytes(LARGEST_PAGE_BYTES) : limit));
  if (foundBytes === undefined || wantedBytes === undefined) return false;
  return foundBytes - wantedBytes >= LARGEST_PAGE_BYTES || wantedBytes - foundBytes >= LARGEST_PAGE_BYTES;
}

/** Opens a limit file, passes it to `use`, closes it, and converts system errors into results. */
async function withLimitFile<T>(
  mount: CgroupMount,
  target: LimitTarget,
  flags: number,
  use: (fd: number, inode: bigint) => Promise<T>,
): Promise<T | LimitVanished | LimitFailure> {
  const name = nameOf(mount, target);
  if (!isCgroupPath(target.cgroup) || !isMemoryFile(target.file)) {
    return limitFailure('EXDEV', `${name} is not a cgroup file that nodeqos writes: it is left alone`);
  }
  try {
    const { fd: directory, inode } = openCgroup(mount, target.cgroup);
    try {
      if (target.inode !== undefined && target.inode !== inode) {
        return {
          kind: 'vanished',
          error: `${mount.path}/${target.cgroup} was removed and recreated`,
        };
      }
      const file = openFileIn(mount, directory, target.file, flags);
      try {
        return await use(file, inode);
      } finally {
        mount.calls.close(file);
      }
    } finally {
      mount.calls.close(directory);
    }
  } catch (error) {
    return accessFailure(name, error);
  }
}

/** The full content as latin1, so that it can be restored byte for byte; undefined if it is too long. */
function readWhole(mount: CgroupMount, fd: number): string | undefined {
  const buffer = Buffer.allocUnsafe(MAX_LIMIT_BYTES + 1);
  const length = mount.calls.read(fd, buffer);
  return length > MAX_LIMIT_BYTES ? undefined : buffer.toString('latin1', 0, length);
}

function nameOf(mount: CgroupMount, target: LimitTarget): string {
  return `${mount.path}/${target.cgroup}/${target.file}`;
}
