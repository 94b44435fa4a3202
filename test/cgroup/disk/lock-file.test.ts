import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { acquireLock, type Lock } from '#cgroup/disk/lock-file.ts';
import { lockPath, ownIdentity, readLockStatus } from '#cgroup/disk/lock-owner.ts';

const NOW = Date.UTC(2026, 0, 2, 3, 4, 5);
const SINCE = '2026-01-02T03:04:05.000Z';

let top: string;
let state: string;
let children: ChildProcess[];

beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'nodeqos-lock-'));
  state = join(top, 'state');
  children = [];
});

afterEach(() => {
  children.forEach((child) => child.kill('SIGKILL'));
  rmSync(top, { recursive: true, force: true });
});

function held(lock: Lock): Lock & { kind: 'taken' } {
  if (lock.kind !== 'taken') {
    throw new Error(lock.message);
  }
  return lock;
}

function lockedBy(changes: object): void {
  mkdirSync(state, { recursive: true });
  const holder = { ...ownIdentity(), command: 'run', since: SINCE, token: 'other', ...changes };
  writeFileSync(lockPath(state), JSON.stringify(holder));
}

async function deadPid(): Promise<number> {
  const child = spawn('true');
  await once(child, 'exit');
  return child.pid ?? 0;
}

function holder(): Record<string, unknown> {
  return JSON.parse(readFileSync(lockPath(state), 'utf8')) as Record<string, unknown>;
}

describe('the lock', () => {
  it('is no longer ours once the state directory is removed, even if another process then acquires it', () => {
    const lock = held(acquireLock(state, 'run', NOW));
    expect(lock.isOurs()).toBe(true);
    rmSync(state, { recursive: true });
    expect(lock.isOurs()).toBe(false);
    const other = held(acquireLock(state, 'run', NOW));
    expect([lock.isOurs(), other.isOurs()]).toEqual([false, true]);
    lock.release();
    expect(other.isOurs()).toBe(true);
  });

  it('is a file that names its holder, and is gone after the release', () => {
    const lock = held(acquireLock(state, 'apply', NOW));
    expect(holder()).toEqual({
      ...ownIdentity(),
      command: 'apply',
      since: SINCE,
      token: expect.any(String) as string,
    });
    expect(holder()['pid']).toBe(process.pid);
    expect(readdirSync(state)).toEqual(['lock']);
    lock.release();
    expect(readdirSync(state)).toEqual([]);
    held(acquireLock(state, 'reset', NOW)).release();
  });

  it('refuses a second process, with a message that names the holder', () => {
    held(acquireLock(state, 'apply', NOW));
    expect(acquireLock(state, 'reset', NOW + 1)).toEqual({
      kind: 'busy',
      message: `${lockPath(state)}: nodeqos apply (PID ${process.pid}) has held the lock since ${SINCE}; only one may write, so try again when it has ended`,
    });
    expect(readdirSync(state)).toEqual(['lock']);
    expect(holder()['command']).toBe('apply');
  });

  it('is taken over from a process that is gone', async () => {
    lockedBy({ pid: await deadPid(), startTime: '1' });
    held(acquireLock(state, 'apply', NOW));
    expect(holder()['pid']).toBe(process.pid);
    expect(readdirSync(state)).toEqual(['lock']);
  });

  it('is taken over if its PID now belongs to a process with another start time', () => {
    lockedBy({ startTime: `${ownIdentity().startTime}1` });
    held(acquireLock(state, 'apply', NOW));
    expect(holder()['token']).not.toBe('other');
  });

  it('is taken over after a reboot', () => {
    lockedBy({ bootId: 'earlier' });
    held(acquireLock(state, 'apply', NOW));
  });

  it('is not taken over from a process of a PID namespace that is not visible from here', () => {
    lockedBy({ pidNamespace: 'pid:[1]', pid: 7 });
    expect(acquireLock(state, 'apply', NOW)).toEqual({
      kind: 'busy',
      message: `${lockPath(state)}: nodeqos run (PID 7) has held the lock since ${SINCE}, in a PID namespace that is not visible from here; remove ${lockPath(state)} if it is gone; only one may write, so stop that agent first`,
    });
  });

  it('is kept by a process that still runs, whoever started it', async () => {
    const child = spawn('sleep', ['60']);
    children.push(child);
    await once(child, 'spawn');
    const stat = readFileSync(`/proc/${child.pid ?? 0}/stat`, 'utf8');
    const startTime = stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19];
    lockedBy({ pid: child.pid, startTime });
    expect(acquireLock(state, 'apply', NOW)).toMatchObject({ kind: 'busy' });
    child.kill('SIGKILL');
    await once(child, 'exit');
    held(acquireLock(state, 'apply', NOW));
  });

  it('is taken over from a zombie process', async () => {
    // The shell becomes sleep, which never waits for the child that it inherited.
    const parent = spawn('sh', ['-c', 'sh -c "echo \\$\\$" & exec sleep 60'], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    children.push(parent);
    const [first] = (await once(parent.stdout, 'data')) as [Buffer];
    const pid = Number(first.toString());
    const stat = () => readFileSync(`/proc/${pid}/stat`, 'utf8');
    while (!stat().includes(') Z ')) {
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
    const startTime = stat()
      .slice(stat().lastIndexOf(')') + 2)
      .split(' ')[19];
    lockedBy({ pid, startTime });
    held(acquireLock(state, 'apply', NOW));
  });

  it.each(['', 'junk', '{}', 'null', '{"pid":0}', '{"pid":"1"}', '{"pid":1.5}'])(
    'refuses every process, with a remedy, if it is unreadable: %j',
    (text) => {
      mkdirSync(state);
      writeFileSync(lockPath(state), text);
      expect(acquireLock(state, 'apply', NOW)).toEqual({
        kind: 'busy',
        message: `${lockPath(state)}: this lock cannot be read; remove it if no nodeqos runs`,
      });
    },
  );

  it('is not removed on release if another process now owns it', () => {
    const lock = held(acquireLock(state, 'apply', NOW));
    lockedBy({});
    lock.release();
    expect(holder()['token']).toBe('other');
    rmSync(lockPath(state));
    lock.release();
    expect(readdirSync(state)).toEqual([]);
  });

  it('returns the reason if it cannot be acquired', () => {
    writeFileSync(state, '');
    expect(acquireLock(state, 'apply', NOW)).toEqual({
      kind: 'failed',
      code: 'EEXIST',
      message: `${state}: something else is in its place; move it away`,
    });
  });
});

describe('taking over a stale lock', () => {
  it('yields to another process that is already taking over', async () => {
    lockedBy({ pid: await deadPid(), startTime: '1' });
    const taker = { ...ownIdentity(), command: 'reset', since: SINCE, token: 'taker' };
    writeFileSync(`${lockPath(state)}.takeover`, JSON.stringify(taker));
    expect(acquireLock(state, 'apply', NOW)).toEqual({
      kind: 'busy',
      message: `${lockPath(state)}.takeover: nodeqos reset (PID ${process.pid}) has held the lock since ${SINCE}; only one may write, so try again when it has ended`,
    });
    expect(holder()['token']).toBe('other');
  });

  it('succeeds if another process died while taking over', async () => {
    const pid = await deadPid();
    lockedBy({ pid, startTime: '1' });
    const taker = { ...ownIdentity(), pid, startTime: '1', command: 'reset', since: SINCE, token: 'taker' };
    writeFileSync(`${lockPath(state)}.takeover`, JSON.stringify(taker));
    held(acquireLock(state, 'apply', NOW));
    expect(holder()['pid']).toBe(process.pid);
    expect(readdirSync(state)).toEqual(['lock']);
  });

  it('removes the leftover files of dead contenders, and no other files', async () => {
    lockedBy({ pid: await deadPid() });
    const dead = JSON.stringify(holder());
    const alive = JSON.stringify({ ...holder(), ...ownIdentity() });
    const id = '01234567-89ab-cdef-0123-456789abcde';
    const files = {
      [`lock.${id}0`]: dead,
      [`lock.${id}1.over`]: dead,
      [`lock.${id}2`]: alive,
      [`lock.${id}3`]: '{"pid":',
      'lock.old': dead,
      'journal.jsonl': dead,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(state, name), text);
    const lock = held(acquireLock(state, 'apply', NOW));
    const left = ['journal.jsonl', 'lock', `lock.${id}2`, `lock.${id}3`, 'lock.old'];
    expect(readdirSync(state).toSorted()).toEqual(left);
    lock.release();
    expect(readdirSync(state).toSorted()).toEqual(left.filter((name) => name !== 'lock'));
  });

  it('gives up if too many contenders have died during nested takeovers', async () => {
    const pid = await deadPid();
    lockedBy({ pid, startTime: '1' });
    for (let path = lockPath(state), depth = 0; depth < 6; depth += 1, path += '.takeover') {
      writeFileSync(
        path,
        JSON.stringify({ ...ownIdentity(), pid, startTime: '1', command: 'c', since: SINCE, token: 't' }),
      );
    }
    expect(acquireLock(state, 'apply', NOW)).toMatchObject({ kind: 'busy' });
  });

  it('lets one of many processes in, never two at a time', async () => {
    lockedBy({ pid: await deadPid(), startTime: '1' });
    const log = join(top, 'log');
    writeFileSync(log, '');
    const entry = fileURLToPath(new URL('./lock-contender.ts', import.meta.url));
    const { build } = await import('esbuild');
    const bundle = join(top, 'contender.mjs');
    await build({
      entryPoints: [entry],
      outfile: bundle,
      bundle: true,
      platform: 'node',
      format: 'esm',
      logLevel: 'silent',
    });
    const ends = Array.from({ length: 4 }, async () => {
      const child = spawn(process.execPath, [bundle, state, log], { stdio: ['ignore', 'ignore', 'inherit'] });
      children.push(child);
      const [code] = (await once(child, 'exit')) as [number];
      return code;
    });
    expect(await Promise.all(ends)).toEqual([0, 0, 0, 0]);
    const lines = readFileSync(log, 'utf8').trimEnd().split('\n');
    expect(lines.length).toBeGreaterThan(4);
    for (let index = 0; index < lines.length; index += 2) {
      expect(lines[index + 1]).toBe(lines[index]?.replace('in', 'out'));
    }
  });
});

describe('reading the lock status', () => {
  it('names the holder without acquiring the lock', () => {
    const lock = held(acquireLock(state, 'run', NOW));
    expect(readLockStatus(state)).toEqual({ kind: 'taken', pid: process.pid, command: 'run', since: SINCE });
    lock.release();
    expect(readLockStatus(state)).toEqual({ kind: 'free' });
  });
  it('reports the lock as free if its holder is gone', () => {
    lockedBy({ startTime: '1' });
    expect(readLockStatus(state)).toEqual({ kind: 'free' });
  });
  it('reports the lock as taken if its holder is in another PID namespace', () => {
    lockedBy({ pid: 7, pidNamespace: 'pid:[1]' });
    expect(readLockStatus(state)).toEqual({ kind: 'taken', pid: 7, command: 'run', since: SINCE });
  });
  it('reports unknown if the lock cannot be read', () => {
    mkdirSync(state);
    writeFileSync(lockPath(state), 'torn');
    expect(readLockStatus(state)).toEqual({ kind: 'unknown' });
    rmSync(lockPath(state));
    mkdirSync(lockPath(state));
    expect(readLockStatus(state)).toEqual({ kind: 'unknown' });
  });
});
