import {
  closeSync,
  constants,
  fsyncSync,
  linkSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import {
  type AgentOptions,
  isRunning,
  type LockOwner,
  lockPath,
  ownIdentity,
  readLockOwner,
} from './lock-owner.ts';
import { makeStateDirectory, type StateFailure, stateFailure } from './state-files.ts';
import { errorCode, isFullOrReadOnly } from './system-error.ts';

export type Lock =
  /** `isOurs` rechecks ownership, since the state directory can be removed at any time. */
  | { readonly kind: 'taken'; isOurs(): boolean; release(): void }
  /** Another process owns the lock; the message names its PID, its command and since when. */
  | { readonly kind: 'busy'; readonly message: string }
  | ({ readonly kind: 'failed' } & StateFailure);

/** Bounds nested takeovers, where a process died while taking over a stale lock. More than this is not an accident. */
const MAX_TAKEOVER_DEPTH = 4;
const ATTEMPTS = 8;

/**
 * Acquires the state directory's single-writer lock for `command`. The lock file contains the owner's PID and start time. It
 * is written under another name and hard-linked into place, so only one process succeeds and it is never seen
 * half-written. A stale lock is taken over. On a full or read-only filesystem a live owner still yields `busy`; `failed`
 * with such a code means that no owner is known.
 */
export function acquireLock(
  stateDirectory: string,
  command: string,
  nowMs: number,
  options?: AgentOptions,
): Lock {
  const failure = makeStateDirectory(stateDirectory);
  if (failure !== undefined) return { kind: 'failed', ...failure };
  const path = lockPath(stateDirectory);
  const lock = acquireOnDisk(path, command, nowMs, options);
  if (lock.kind !== 'failed' || !isFullOrReadOnly(lock.code)) return lock;
  let other: Lock | undefined;
  const unread = stateFailure(path, () => {
    other = takenByOther(path);
  });
  return unread === undefined ? (other ?? lock) : { kind: 'failed', ...unread };
}

function acquireOnDisk(path: string, command: string, nowMs: number, options?: AgentOptions): Lock {
  const owner: LockOwner = {
    ...ownIdentity(),
    command,
    since: new Date(nowMs).toISOString(),
    token: newToken(),
    ...options,
  };
  const own = `${path}.${owner.token}`;
  let lock: Lock | undefined;
  const failed = stateFailure(path, () => {
    try {
      writeDurably(own, `${JSON.stringify(owner)}\n`);
      lock = acquireAs({ path, own, token: owner.token }, 0);
      if (lock.kind === 'taken') removeLeftovers(path);
    } finally {
      rmSync(own, { force: true });
    }
  });
  return lock ?? { kind: 'failed', code: failed?.code ?? 'EIO', message: failed?.message ?? path };
}

/** Checks, without acquiring, for a lock whose owner may be alive; undefined if there is none. */
export function takenByOther(path: string): Extract<Lock, { kind: 'busy' }> | undefined {
  const current = readLockOwner(path);
  if (current === 'missing') return undefined;
  if (current === 'damaged') return { kind: 'busy', message: damagedMessage(path) };
  const state = isRunning(current);
  return state === 'gone' ? undefined : { kind: 'busy', message: busyMessage(path, current, state) };
}

interface Contender {
  readonly path: string;
  /** This process's owner file, to be linked into place. */
  readonly own: string;
  readonly token: string;
}

function acquireAs(contender: Contender, depth: number): Lock {
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    if (linkOnce(contender)) return takenBy(contender);
    const current = readLockOwner(contender.path);
    if (current === 'damaged') return { kind: 'busy', message: damagedMessage(contender.path) };
    if (current !== 'missing') {
      const state = isRunning(current);
      if (state !== 'gone' || depth === MAX_TAKEOVER_DEPTH) {
        return { kind: 'busy', message: busyMessage(contender.path, current, state) };
      }
      const lock = takeOver(contender, current, depth);
      if (lock !== undefined) return lock;
    }
  }
  return { kind: 'busy', message: `${contender.path}: the lock keeps changing owner; try again` };
}

/**
 * Takes over a stale lock. Two contenders may see the same dead owner, and the slower must not steal the lock from the
 * faster. Each therefore acquires a takeover lock first (the same way) and rechecks the owner under it. The lock cannot
 * change after that: its owner is dead, and link(2) does not overwrite.
 */
function takeOver(contender: Contender, dead: LockOwner, depth: number): Lock | undefined {
  const guard = acquireAs({ ...contender, path: `${contender.path}.takeover` }, depth + 1);
  if (guard.kind !== 'taken') return guard;
  try {
    const current = readLockOwner(contender.path);
    if (typeof current !== 'string' && current.token === dead.token) {
      const copy = `${contender.own}.over`;
      linkSync(contender.own, copy);
      renameSync(copy, contender.path);
      return takenBy(contender);
    }
    return undefined;
  } finally {
    guard.release();
  }
}

function takenBy(contender: Contender): Lock {
  return {
    kind: 'taken',
    isOurs: () => isOwner(contender),
    release: () => {
      release(contender);
    },
  };
}

/** The temporary owner files of contenders; `.over` marks a takeover in progress. */
const OWN_FILE = /^lock\.[0-9a-f-]{36}(?:\.over)?$/;

/**
 * A random token in the format of OWN_FILE. It must be unique but not secret, so it is not worth the memory that node:crypto takes.
 */
function newToken(): string {
  return Array.from({ length: 36 }, () => Math.floor(Math.random() * 16).toString(16)).join('');
}

/** Removes the files of contenders that were killed while acquiring the lock. Keeps those whose process may be alive. */
function removeLeftovers(path: string): void {
  stateFailure(path, () => {
    const directory = dirname(path);
    for (const name of readdirSync(directory).filter((one) => OWN_FILE.test(one))) {
      const current = readLockOwner(`${directory}/${name}`);
      if (typeof current !== 'string' && isRunning(current) === 'gone')
        rmSync(`${directory}/${name}`, { force: true });
    }
  });
}

function linkOnce(contender: Contender): boolean {
  try {
    linkSync(contender.own, contender.path);
    return true;
  } catch (error) {
    if (errorCode(error) === 'EEXIST') return false;
    throw error;
  }
}

/**
 * Removes the lock. If that fails, as on a filesystem that became read-only, the next process takes it over once this one has
 * exited.
 */
function release(contender: Contender): void {
  stateFailure(contender.path, () => {
    if (isOwner(contender)) {
      rmSync(contender.path, { force: true });
    }
  });
}

function isOwner({ path, token }: Contender): boolean {
  const current = readLockOwner(path);
  return typeof current !== 'string' && current.token === token;
}

function damagedMessage(path: string): string {
  return `${path}: this lock cannot be read; remove it if no nodeqos runs`;
}

function busyMessage(path: string, owner: LockOwner, state: 'running' | 'gone' | 'unknown'): string {
  const who = `nodeqos ${owner.command} (PID ${owner.pid}) has held the lock since ${owner.since}`;
  const namespaceNote =
    state === 'unknown'
      ? `, in a PID namespace that is not visible from here; remove ${path} if it is gone`
      : '';
  const remedy = owner.command === 'run' ? 'stop that agent first' : 'try again when it has ended';
  return `${path}: ${who}${namespaceNote}; only one may write, so ${remedy}`;
}

function writeDurably(path: string, text: string): void {
  const fd = openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL, 0o600);
  try {
    writeFileSync(fd, text);
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}
