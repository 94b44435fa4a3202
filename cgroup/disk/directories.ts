import { constants, mkdirSync, readlinkSync, type Stats, statfsSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { errorCode } from './system-error.ts';

/**
 * Makes a folder and those above it that are lacking, each with `mode`; what is there already stays as it is. Gives the
 * topmost one that was made, undefined where none was. Throws what the system has against it.
 *
 * Node's own recursive mkdir begins anew for ever where a folder is there and takes none (ENOENT, as anywhere in /proc):
 * here each folder is tried once more after the one above it, and then the system has the last word.
 */
export function makeDirectories(folder: string, mode = 0o777): string | undefined {
  try {
    return makeOne(folder, mode);
  } catch (error) {
    const above = dirname(folder);
    if (errorCode(error) !== 'ENOENT' || above === folder) throw error;
    const first = makeDirectories(above, mode);
    const made = makeOne(folder, mode);
    return first ?? made;
  }
}

function makeOne(folder: string, mode: number): string | undefined {
  try {
    mkdirSync(folder, { mode });
    return folder;
  } catch (error) {
    // A folder that is there may be refused for another reason first, as on a read-only filesystem.
    if (
      errorCode(error) !== 'ENOENT' &&
      statSync(folder, { throwIfNoEntry: false })?.isDirectory() === true
    ) {
      return undefined;
    }
    throw error;
  }
}

/** Whether its group or everybody may write to a folder. */
export function isWritableByOthers({ mode }: Stats): boolean {
  return (mode & (constants.S_IWGRP | constants.S_IWOTH)) !== 0;
}

/** Whether somebody other than this user and root could have put a link there, to have nodeqos write where they cannot. */
export function isSharedDirectory(folder: Stats): boolean {
  return isWritableByOthers(folder) || (folder.uid !== 0 && folder.uid !== process.geteuid?.());
}

/** The flag for opening a file in this folder for writing: an administrator's own links are followed, no others. */
export function linkFlag(folder: Stats): number {
  return isSharedDirectory(folder) ? constants.O_NOFOLLOW : 0;
}

/** So many symbolic links are followed in one path, as by the kernel (MAXSYMLINKS). */
const MOST_LINKS = 40;
/** f_type of filesystems in which a new folder is a new cgroup (linux/magic.h: cgroup2, cgroup v1). */
const CGROUP_MAGICS: readonly number[] = [0x63677270, 0x0027e0eb];

/**
 * Whether what is made at `path` is made at or below the cgroup mount, or in any other cgroup filesystem, where a new folder
 * is a new cgroup. Looks only, and follows symbolic links also where what they lead to is not there yet.
 */
export function isInCgroupFilesystem(path: string, mountPath: string): boolean {
  const place = leadsTo(path);
  const mount = leadsTo(mountPath);
  if (place === mount || mount === '/' || place.startsWith(`${mount}/`)) return true;
  return CGROUP_MAGICS.includes(filesystemType(place) ?? 0);
}

/** Where a path leads, component by component; what is not there, or may not be looked at, stands as it is written. */
function leadsTo(path: string): string {
  const waiting = (path.startsWith('/') ? path : `${resolve('.')}/${path}`).split('/').reverse();
  let place = '/';
  let links = 0;
  for (let part = waiting.pop(); part !== undefined; part = waiting.pop()) {
    if (part === '' || part === '.') continue;
    const next = part === '..' ? dirname(place) : join(place, part);
    const target = links < MOST_LINKS ? linkTarget(next) : undefined;
    if (target === undefined) {
      place = next;
    } else {
      links += 1;
      if (target.startsWith('/')) place = '/';
      waiting.push(...target.split('/').reverse());
    }
  }
  return place;
}

function linkTarget(path: string): string | undefined {
  try {
    return readlinkSync(path);
  } catch {
    return undefined;
  }
}

/** The type of the filesystem that holds a path, or would hold it; undefined where that cannot be told. */
function filesystemType(path: string): number | undefined {
  try {
    return statfsSync(path).type;
  } catch {
    return path === '/' ? undefined : filesystemType(dirname(path));
  }
}
