import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { closeMount, openMount } from '#cgroup/disk/mount.ts';
import { writeReclaim } from '#cgroup/disk/reclaim-file.ts';
import { SYSTEM_CALLS } from '#cgroup/disk/system-calls.ts';

function pod(calls = SYSTEM_CALLS) {
  const root = mkdtempSync(join(tmpdir(), 'nodeqos-reclaim-'));
  const file = `${root}/pod/memory.reclaim`;
  mkdirSync(`${root}/pod`);
  writeFileSync(file, '');
  const mount = openMount(root, true, calls);
  if (!mount.ok) throw new Error(mount.message);
  onTestFinished(() => {
    closeMount(mount.value);
    rmSync(root, { recursive: true });
  });
  const place = { cgroup: 'pod', inode: statSync(`${root}/pod`, { bigint: true }).ino };
  return {
    file,
    reclaim: (change = {}, isFileOnly = false) =>
      writeReclaim(mount.value, { ...place, ...change }, 4096n, isFileOnly),
  };
}

describe('writeReclaim', () => {
  it('writes the bytes, but not to a recreated cgroup or through ..', async () => {
    const { file, reclaim } = pod();
    expect(await reclaim({ inode: 0n })).toMatchObject({ kind: 'vanished' });
    expect(await reclaim({ cgroup: 'pod/../pod' })).toMatchObject({ code: 'EXDEV' });
    expect(readFileSync(file, 'utf8')).toBe('');
    expect(await reclaim()).toEqual({ kind: 'reclaimed' });
    expect(readFileSync(file, 'utf8')).toBe('4096\n');
  });

  it('adds swappiness=0 to a request for page cache alone', async () => {
    const { file, reclaim } = pod();
    await reclaim({}, true);
    expect(readFileSync(file, 'utf8')).toBe('4096 swappiness=0\n');
  });

  it.each([
    ['EAGAIN', 'partial'],
    ['ENODEV', 'vanished'],
    ['EACCES', 'failed'],
  ])('reports %s as %s', async (code, kind) => {
    const { reclaim } = pod({
      ...SYSTEM_CALLS,
      write: () => Promise.reject(Object.assign(new Error(code), { code })),
    });
    expect(await reclaim()).toMatchObject({ kind });
  });

  it('reports a cgroup that is removed just after it was opened as vanished', async () => {
    const { file, reclaim } = pod({
      ...SYSTEM_CALLS,
      open: (path, flags) => {
        if (path.endsWith('/memory.reclaim')) rmSync(dirname(file), { recursive: true });
        return SYSTEM_CALLS.open(path, flags);
      },
    });
    expect(await reclaim()).toMatchObject({ kind: 'vanished' });
  });

  it('tells an old kernel from a removed cgroup, and follows no link', async () => {
    const { file, reclaim } = pod();
    rmSync(file);
    expect(await reclaim({ cgroup: 'gone' })).toMatchObject({ kind: 'vanished' });
    expect(await reclaim()).toMatchObject({ error: `${file} does not exist; it needs Linux 5.19 or newer` });
    symlinkSync('other', file);
    expect(await reclaim()).toMatchObject({ code: 'EXDEV' });
  });
});
