import { constants, existsSync, statfsSync } from 'node:fs';
import { type Parsed, parsed, refused } from '#config/result.ts';
import type { LimitFailure, LimitVanished } from '../tree/limit-port.ts';
import { SYSTEM_CALLS, type SystemCalls } from './system-calls.ts';
import { errorCode, systemErrorMessage } from './system-error.ts';

/** f_type of cgroup2 (linux/magic.h: CGROUP2_SUPER_MAGIC). */
const CGROUP2_MAGIC = 0x63677270;
/** open(2) O_PATH: a handle that names a file without opening its content; Node has no constant for it. */
const O_PATH = 0o10000000;
const DIRECTORY_PATH_FLAGS = O_PATH | constants.O_DIRECTORY | constants.O_NOFOLLOW;
const FILE_PATH_FLAGS = O_PATH | constants.O_NOFOLLOW;

/** An open cgroup mount. Everything is opened relative to this descriptor, even if the path changes later. */
export interface CgroupMount {
  readonly path: string;
  readonly fd: number;
  readonly device: bigint;
  /** False on a fake tree, whose regular files store writes verbatim and need truncating. */
  readonly isCgroup2: boolean;
  readonly calls: SystemCalls;
}

/**
 * Opens the cgroup mount at `path`, which comes from the operator and may therefore contain symbolic links. `isFake`
 * skips the cgroup2 check. Release it with closeMount.
 */
export function openMount(
  path: string,
  isFake: boolean,
  calls: SystemCalls = SYSTEM_CALLS,
): Parsed<CgroupMount> {
  try {
    const fd = calls.open(path, O_PATH | constants.O_DIRECTORY);
    const isCgroup2 = statfsSync(`/proc/self/fd/${fd}`).type === CGROUP2_MAGIC;
    if (!isCgroup2 && !isFake) {
      calls.close(fd);
      return refused(`${path} is not a cgroup2 filesystem: nothing is written there`);
    }
    return parsed({ path, fd, device: calls.stat(fd).device, isCgroup2, calls });
  } catch (error) {
    if (!existsSync('/proc/self/fd'))
      return refused(`/proc is not mounted, and ${path} is written through /proc/self/fd; mount it`);
    return refused(systemErrorMessage(path, errorCode(error)));
  }
}

export function closeMount(mount: CgroupMount): void {
  mount.calls.close(mount.fd);
}

/** A path below the mount failed a safety check. */
class UnsafePathError extends Error {}

/**
 * Opens a cgroup directory component by component, each relative to its parent's descriptor and without following
 * symbolic links, so that no concurrent rename or link can escape the mount. Throws UnsafePathError or a system error.
 */
export function openCgroup(
  mount: CgroupMount,
  cgroup: string,
): { readonly fd: number; readonly inode: bigint } {
  const { calls } = mount;
  let fd = mount.fd;
  let inode = 0n;
  try {
    for (const part of cgroup.split('/')) {
      const next = calls.open(`/proc/self/fd/${fd}/${part}`, DIRECTORY_PATH_FLAGS);
      closeBelow(mount, fd);
      fd = next;
      const stat = calls.stat(fd);
      if (stat.device !== mount.device) {
        throw new UnsafePathError('the cgroup leads to another filesystem; it is left alone');
      }
      inode = stat.inode;
    }
  } catch (error) {
    closeBelow(mount, fd);
    throw error;
  }
  return { fd, inode };
}

function closeBelow(mount: CgroupMount, fd: number): void {
  if (fd !== mount.fd) {
    mount.calls.close(fd);
  }
}

/**
 * Opens `file` in an open directory: first with O_PATH, to check that it is a regular file with one link on the mount's
 * device, then the same inode with `flags`. Never creates a file.
 */
export function openFileIn(mount: CgroupMount, directory: number, file: string, flags: number): number {
  const { calls } = mount;
  const named = calls.open(`/proc/self/fd/${directory}/${file}`, FILE_PATH_FLAGS);
  try {
    const stat = calls.stat(named);
    if (!stat.isFile || stat.links > 1n || stat.device !== mount.device) {
      throw new UnsafePathError('this is not a plain file of the mount; it is left alone');
    }
    return calls.open(`/proc/self/fd/${named}`, flags);
  } finally {
    calls.close(named);
  }
}

/** Converts an error from accessing a cgroup file into a result. */
export function accessFailure(name: string, error: unknown): LimitVanished | LimitFailure {
  if (error instanceof UnsafePathError) return limitFailure('EXDEV', `${name}: ${error.message}`);
  const code = errorCode(error);
  // An open file of a removed cgroup returns ENODEV.
  return code === 'ENOENT' || code === 'ENODEV'
    ? { kind: 'vanished', error: `${name} is gone` }
    : limitFailure(code, systemErrorMessage(name, code));
}

export function limitFailure(code: string, error: string): LimitFailure {
  return { kind: 'failed', code, error };
}
