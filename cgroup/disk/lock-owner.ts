import { readFileSync, readlinkSync } from 'node:fs';
import * as z from 'zod';
import { PROFILES } from '#config/nodeqos/profile-names.ts';
import { lenient, parseAs } from '#config/text/json-schemas.ts';
import { readTextFile } from './bounded-read.ts';
import { errorCode } from './system-error.ts';

/** Identifies a process despite PID reuse. */
export type ProcessIdentity = z.output<typeof IDENTITY>;
const IDENTITY = z.object({
  pid: z.int().positive(),
  /** Field 22 of /proc/PID/stat: clock ticks from boot to its start. */
  startTime: z.string(),
  bootId: z.string(),
  /** The PID namespace, since a PID means nothing in another one. */
  pidNamespace: z.string(),
});

/** The content of a lock file. `token` is unique to each acquisition. */
export type LockOwner = z.output<typeof OWNER>;
const OWNER = IDENTITY.extend({
  command: z.string(),
  /** RFC 3339, for messages. */
  since: z.string(),
  token: z.string(),
  /** The agent's listen address. */
  listen: lenient(z.string()),
  /** The agent's `--profile`, if it was given. */
  profile: lenient(z.enum(PROFILES)),
  /** The absolute paths of the configuration files that the agent's options name in place of the node's own. */
  files: lenient(
    z.object({ nodeqos: z.string(), kubelet: z.string(), kubeletDropIns: z.string() }).partial(),
  ),
  /** The agent's command-line options that change the plan. */
  policy: lenient(
    z
      .object({
        throttlingFactor: z.number(),
        reservationPolicy: z.enum(['None', 'TieredReservation', 'Soft', 'Hard']),
        protection: z.enum(['kubelet', 'safe']),
      })
      .partial(),
  ),
});

/** The facts about the running agent that other commands need. */
export type AgentOptions = Partial<Pick<LockOwner, 'listen' | 'profile' | 'files' | 'policy'>>;

/** The command name of the agent in the lock; `apply` and `reset` also hold the lock briefly. */
export const AGENT_COMMAND = 'run';

/** The lock's file in a state directory. */
export function lockPath(stateDirectory: string): string {
  return `${stateDirectory}/lock`;
}

/** The status of a state directory's lock; `unknown` if it is unreadable. */
export type LockStatus =
  | { readonly kind: 'free' | 'unknown' }
  | ({ readonly kind: 'taken' } & Pick<LockOwner, 'pid' | 'command' | 'since'> & AgentOptions);

/** Reads the lock status without acquiring it. A stale lock counts as free. */
export function readLockStatus(stateDirectory: string): LockStatus {
  let current: LockOwner | 'missing' | 'damaged';
  try {
    current = readLockOwner(lockPath(stateDirectory));
  } catch {
    return { kind: 'unknown' };
  }
  if (current === 'missing') return { kind: 'free' };
  if (current === 'damaged') return { kind: 'unknown' };
  if (isRunning(current) === 'gone') return { kind: 'free' };
  const { pid, command, since, listen, profile, files, policy } = current;
  return { kind: 'taken', pid, command, since, listen, profile, files, policy };
}

/** Reads a lock file. Throws system errors other than ENOENT. */
export function readLockOwner(path: string): LockOwner | 'missing' | 'damaged' {
  try {
    return parseAs(OWNER, readTextFile(path)) ?? 'damaged';
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return 'missing';
    throw error;
  }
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
  if (identity.bootId !== hostBootId()) return 'gone';
  if (identity.pidNamespace !== ownPidNamespace()) return 'unknown';
  const startTime = startTimeOf(identity.pid);
  if (startTime === undefined) return mayBeHidden(identity.pid) ? 'unknown' : 'gone';
  return startTime === identity.startTime ? 'running' : 'gone';
}

/** The start time; undefined if the process is not visible or is a zombie. */
function startTimeOf(pid: number): string | undefined {
  const stat = readText(`/proc/${pid}/stat`);
  // The second field is the command in parentheses, and may itself hold spaces and parentheses.
  const fields = stat?.slice(stat.lastIndexOf(')') + 2).split(' ');
  const state = fields?.[0];
  return state === 'Z' || state === 'X' ? undefined : fields?.[19];
}

/** With hidepid, /proc hides other users' processes, but signalling them still fails with EPERM rather than ESRCH. */
function mayBeHidden(pid: number): boolean {
  if (readText(`/proc/${pid}/stat`) !== undefined) return false;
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

export function ownPidNamespace(): string {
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
