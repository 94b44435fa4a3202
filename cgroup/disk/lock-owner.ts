import { readFileSync, readlinkSync } from 'node:fs';
import { readTextFile } from './bounded-read.ts';
import { errorCode } from './system-error.ts';

/** Who holds the lock. `token` is new for every taking of it. */
export interface LockOwner extends ProcessIdentity {
  readonly command: string;
  /** RFC 3339, for people. */
  readonly since: string;
  readonly token: string;
  /** The address at which an agent answers. */
  readonly listen?: string;
}

/** The lock's file in a state folder. */
export function lockPath(stateFolder: string): string {
  return `${stateFolder}/lock`;
}

/** Who holds the lock of a state folder; `unknown` where that cannot be read. */
export type LockStatus =
  | { readonly kind: 'free' | 'unknown' }
  | ({ readonly kind: 'held' } & Pick<LockOwner, 'pid' | 'command' | 'since' | 'listen'>);

/** Looks who holds the lock of a state folder at this moment, and takes nothing. A holder that has ended holds nothing. */
export function readLockStatus(stateFolder: string): LockStatus {
  let seen: LockOwner | 'missing' | 'damaged';
  try {
    seen = readLockOwner(lockPath(stateFolder));
  } catch {
    return { kind: 'unknown' };
  }
  if (seen === 'missing') return { kind: 'free' };
  if (seen === 'damaged') return { kind: 'unknown' };
  if (isRunning(seen) === 'gone') return { kind: 'free' };
  const { pid, command, since, listen } = seen;
  return { kind: 'held', pid, command, since, ...(typeof listen === 'string' ? { listen } : {}) };
}

/** Who a lock's file names. Throws what the system has against reading it. */
export function readLockOwner(path: string): LockOwner | 'missing' | 'damaged' {
  let text: string;
  try {
    text = readTextFile(path);
  } catch (error) {
    if (errorCode(error) === 'ENOENT') {
      return 'missing';
    }
    throw error;
  }
  try {
    const value: unknown = JSON.parse(text);
    return isHolder(value) ? value : 'damaged';
  } catch {
    return 'damaged';
  }
}

function isHolder(value: unknown): value is LockOwner {
  if (typeof value !== 'object' || value === null) {
    return false;
  }
  const { pid, ...texts } = value as Record<string, unknown>;
  return (
    typeof pid === 'number' &&
    Number.isSafeInteger(pid) &&
    pid > 0 &&
    ['startTime', 'bootId', 'pidNamespace', 'command', 'since', 'token'].every(
      (key) => typeof texts[key] === 'string',
    )
  );
}

/** What tells a process from any other that had or will have its PID. */
export interface ProcessIdentity {
  readonly pid: number;
  /** Field 22 of /proc/PID/stat: clock ticks from boot to its start. */
  readonly startTime: string;
  readonly bootId: string;
  /** The PID namespace, since a PID means nothing in another one. */
  readonly pidNamespace: string;
}

/** The identity of this process, on the host that it runs on (never on a captured one). */
export function ownIdentity(): ProcessIdentity {
  return {
    pid: process.pid,
    startTime: startTimeOf(process.pid) ?? '',
    bootId: hostBootId(),
    pidNamespace: ownPidNamespace(),
  };
}

/** Whether a process still runs. `unknown`: it may run in a PID namespace that cannot be seen from here. */
export function isRunning(identity: ProcessIdentity): 'running' | 'gone' | 'unknown' {
  if (identity.bootId !== hostBootId()) {
    return 'gone';
  }
  if (identity.pidNamespace !== ownPidNamespace()) {
    return 'unknown';
  }
  const startTime = startTimeOf(identity.pid);
  if (startTime === undefined) {
    return mayBeHidden(identity.pid) ? 'unknown' : 'gone';
  }
  return startTime === identity.startTime ? 'running' : 'gone';
}

/** The start time; undefined when no such process is seen, or when it is dead and only waited for. */
function startTimeOf(pid: number): string | undefined {
  const stat = readText(`/proc/${pid}/stat`);
  // The second field is the command in parentheses, and may itself hold spaces and parentheses.
  const fields = stat?.slice(stat.lastIndexOf(')') + 2).split(' ');
  const state = fields?.[0];
  return state === 'Z' || state === 'X' ? undefined : fields?.[19];
}

/** With hidepid, /proc shows nothing of other users' processes, but a signal to them is refused for lack of permission only. */
function mayBeHidden(pid: number): boolean {
  if (readText(`/proc/${pid}/stat`) !== undefined) {
    return false;
  }
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return error instanceof Error && 'code' in error && error.code === 'EPERM';
  }
}

function hostBootId(): string {
  return readText('/proc/sys/kernel/random/boot_id')?.trim() ?? '';
}

function ownPidNamespace(): string {
  try {
    return readlinkSync('/proc/self/ns/pid');
  } catch {
    return '';
  }
}

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
}
