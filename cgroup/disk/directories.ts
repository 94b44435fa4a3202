import { constants, mkdirSync, readlinkSync, type Stats, statfsSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { errorCode } from './system-error.ts';

/**
 * Creates a directory and its missing parents with `mode`, leaving existing ones unchanged. Returns the topmost directory
 * created, if any. Throws system errors.
 *
 * Node's recursive mkdir loops forever if an existing parent answers ENOENT, as anywhere in /proc. This retries each
 * directory only once, after its parent.
 */
export function makeDirectories(directory: string, mode = 0o777): string | undefined {
  try {
    return makeOne(directory, mode);
  } catch (error) {
    const parent = dirname(directory);
    if (errorCode(error) !== 'ENOENT' || parent === directory) throw error;
    const first = makeDirectories(parent, mode);
    const made = makeOne(directory, mode);
    return first ?? made;
  }
}

function makeOne(directory: string, mode: number): string | undefined {
  try {
    mkdirSync(directory, { mode });
    return directory;
  } catch (error) {
    // mkdir of an existing directory may fail with something other than EEXIST, as on a read-only filesystem.
    if (
      errorCode(error) !== 'ENOENT' &&
      statSync(directory, { throwIfNoEntry: false })?.isDirectory() === true
    ) {
      return undefined;
    }
    throw error;
  }
}

/** Whether a directory is group- or world-writable. */
export function isWritableByOthers({ mode }: Stats): boolean {
  return (mode & (constants.S_IWGRP | constants.S_IWOTH)) !== 0;
}

/** Whether a user other than the current one and root could plant a symbolic link in this directory to redirect a write. */
export function isSharedDirectory(directory: Stats): boolean {
  return isWritableByOthers(directory) || (directory.uid !== 0 && directory.uid !== process.geteuid?.());
}

/**
 * The flag for opening a file in this directory for writing. Symbolic links are followed only if no other user could have made
 * them.
 */
export function linkFlag(directory: Stats): number {
  return isSharedDirectory(directory) ? constants.O_NOFOLLOW : 0;
}

/** The kernel's limit on symbolic links in one path (MAXSYMLINKS). */
const MAX_SYMLINKS = 40;
/** f_type of filesystems in which a new directory is a new cgroup (linux/magic.h: cgroup2, cgroup v1). */
const CGROUP_MAGICS: readonly number[] = [0x63677270, 0x0027e0eb];

/**
 * Whether `path` is at or below the cgroup mount, or on any other cgroup filesystem, where mkdir creates a cgroup.
 * Read-only; also follows dangling symbolic links.
 */
export function isInCgroupFilesystem(path: string, mountPath: string): boolean {
  const resolved = resolveLinks(path);
  const mount = resolveLinks(mountPath);
  if (resolved === mount || mount === '/' || resolved.startsWith(`${mount}/`)) return true;
  return CGROUP_MAGICS.includes(filesystemType(resolved) ?? 0);
}

/** Resolves a path component by component, keeping missing or inaccessible components as written. */
function resolveLinks(path: string): string {
  const remaining = (path.startsWith('/') ? path : `${resolve('.')}/${path}`).split('/').reverse();
  let resolved = '/';
  let links = 0;
  for (let part = remaining.pop(); part !== undefined; part = remaining.pop()) {
    if (part === '' || part === '.') continue;
    const next = part === '..' ? dirname(resolved) : join(resolved, part);
    const target = links < MAX_SYMLINKS ? linkTarget(next) : undefined;
    if (target === undefined) {
      resolved = next;
    } else {
      links += 1;
      if (target.startsWith('/')) resolved = '/';
      remaining.push(...target.split('/').reverse());
    }
  }
  return resolved;
}

function linkTarget(path: string): string | undefined {
  try {
    return readlinkSync(path);
  } catch {
    return undefined;
  }
}

/** The filesystem type of a path or of its nearest existing ancestor; undefined if unknown. */
function filesystemType(path: string): number | undefined {
  try {
    return statfsSync(path).type;
  } catch {
    return path === '/' ? undefined : filesystemType(dirname(path));
  }
}
