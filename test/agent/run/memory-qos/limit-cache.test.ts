import { mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { loadNative } from '#agent/native/load-native.ts';
import { isNative } from '#agent/native/native.ts';
import { InotifyLimitWatch } from '#agent/observe/node/limit-watch.ts';
import { LimitCache } from '#agent/run/memory-qos/limit-cache.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { compareWithFiles, differencesOf } from '#cgroup/plan/diff.ts';
import { want } from '#test/fakes/memory-qos/reconciler-harness.ts';

const CGROUPS = Array.from({ length: 16 }, (_, at) => `kubepods/pod${at}`);
const DESIRED = CGROUPS.map(
  (cgroup) => ({ level: 'pod', cgroup, file: 'memory.min', desired: 4096n, reason: '' }) as DesiredValue,
);

let mount: string;
let stop: AbortController;
beforeEach(() => {
  mount = mkdtempSync(`${tmpdir()}/nodeqos-limits-`);
  stop = new AbortController();
  for (const cgroup of CGROUPS) set(cgroup, 4096);
});
afterEach(() => {
  stop.abort();
  rmSync(mount, { recursive: true });
});

function set(cgroup: string, bytes: number) {
  mkdirSync(`${mount}/${cgroup}`, { recursive: true });
  writeFileSync(`${mount}/${cgroup}/memory.min`, `${bytes}\n`);
}

describe('with a watch that drops its events', () => {
  const deaf = { watch: () => undefined, takeChanged: () => new Set<string>() };

  it.each(CGROUPS)('a change to %s is found within eight seconds', (cgroup) => {
    const cache = new LimitCache(diskTree(mount), deaf);
    cache.differences(DESIRED, 0);
    set(cgroup, 0);
    for (let atMs = 1000; atMs < 8000; atMs += 1000) cache.differences(DESIRED, atMs);
    expect(cache.differences(DESIRED, 8000).differing).toMatchObject([{ cgroup, current: '0' }]);
  });

  it('a change is found within eight seconds even while other desired values keep changing', () => {
    const cache = new LimitCache(diskTree(mount), deaf);
    const churned = () => DESIRED.map((value, at) => (at < 15 ? { ...value } : value));
    cache.differences(churned(), 0);
    set('kubepods/pod15', 0);
    for (let atMs = 1000; atMs < 8000; atMs += 1000) cache.differences(churned(), atMs);
    expect(cache.differences(churned(), 8000).summary.write).toBe(1);
  });

  it("only files with new desired values or the agent's own writes are read, each once", () => {
    const tree = diskTree(mount);
    const cache = new LimitCache(tree, deaf);
    cache.differences(DESIRED, 0);
    const reads = vi.spyOn(tree, 'readFile');
    set('kubepods/pod3', 0);
    cache.invalidate('kubepods/pod3');
    const next = [
      ...DESIRED.slice(2),
      want('kubepods/pod0', 'memory.min', 8192n),
      want('kubepods/new', 'memory.min', 0n),
      want(null, 'memory.min', 0n),
    ];
    expect(cache.differences(next, 0)).toEqual(differencesOf(compareWithFiles(next, diskTree(mount))));
    expect(reads.mock.calls.map(([path]) => path.split('/')[1]).sort()).toEqual(['new', 'pod0', 'pod3']);
  });

  it('a removed cgroup costs one failed read, and is found when it is back', () => {
    const tree = diskTree(mount);
    const cache = new LimitCache(tree, deaf);
    const desired = [want('kubepods/pod3', 'memory.min', 4096n), want('kubepods/pod3', 'memory.low', 0n)];
    cache.differences(desired, 0);
    const reads = vi.spyOn(tree, 'readFile');
    rmSync(`${mount}/kubepods/pod3`, { recursive: true });
    for (const atMs of [8000, 16_000]) expect(cache.differences(desired, atMs).summary.missing).toBe(2);
    expect(reads).toHaveBeenCalledTimes(1);
    set('kubepods/pod3', 0);
    expect(cache.differences(desired, 24_000).summary).toEqual({ write: 1, keep: 0, missing: 1 });
  });

  it('an unreadable file is read again on every pass', () => {
    const cache = new LimitCache(diskTree(mount), deaf);
    set('kubepods/pod3', Number.NaN);
    expect(cache.differences(DESIRED, 0).warnings).toHaveLength(1);
    set('kubepods/pod3', 4096);
    expect(cache.differences(DESIRED, 0).warnings).toEqual([]);
  });
});

const native = await loadNative();
if (!isNative(native)) throw new Error(native.whyUnavailable);

it('a write and a new cgroup are found although the queue of inotify has overflowed', async () => {
  const cache = new LimitCache(diskTree(mount), new InotifyLimitWatch(mount, stop.signal, vi.fn(), native));
  const writes = () => cache.differences(DESIRED, 0).summary.write;
  writes();
  const capacity = Number(readFileSync('/proc/sys/fs/inotify/max_queued_events', 'utf8'));
  // Equal events in a row would be merged.
  for (let at = 0; at <= capacity; at++) utimesSync(`${mount}/kubepods/pod${at % 2}/memory.min`, 0, 0);
  set('kubepods/pod3', 0);
  rmSync(`${mount}/kubepods/pod4`, { recursive: true });
  set('kubepods/pod4', 4096);
  await expect.poll(writes).toBe(1);
  set('kubepods/pod4', 0);
  await expect.poll(writes).toBe(2);
});

it('a write is known before the event loop has run, so that a reclaim request does not miss a reset', () => {
  const cache = new LimitCache(diskTree(mount), new InotifyLimitWatch(mount, stop.signal, vi.fn(), native));
  cache.differences(DESIRED, 0);
  expect(cache.possiblyDiffering(DESIRED)).toEqual([]);
  set('kubepods/pod3', 0);
  expect(cache.possiblyDiffering(DESIRED)).toMatchObject([{ cgroup: 'kubepods/pod3' }]);
});

describe.each([
  ['fs.watch', undefined, 16],
  ['the native module', native, 2],
])('with inotify through %s', (_name, calls, resynced) => {
  it(`${resynced} files are reread in eight seconds, and all on every pass once the watch has ended`, () => {
    const tree = diskTree(mount);
    const cache = new LimitCache(tree, new InotifyLimitWatch(mount, stop.signal, vi.fn(), calls));
    cache.differences(DESIRED, 0);
    const reads = vi.spyOn(tree, 'readFile');
    cache.differences(DESIRED, 8000);
    expect(reads).toHaveBeenCalledTimes(resynced);
    stop.abort();
    cache.differences(DESIRED, 9000);
    cache.differences(DESIRED, 10_000);
    expect(reads).toHaveBeenCalledTimes(resynced + 2 * 16);
  });

  it('a changed value is announced as drift, its repair is not, and the next change is announced without waiting for a pass', async () => {
    const drifts: boolean[] = [];
    const watch = new InotifyLimitWatch(mount, stop.signal, () => drifts.push(cache.hasDrift()), calls);
    const cache: LimitCache = new LimitCache(diskTree(mount), watch);
    cache.differences(DESIRED, 0);
    set('kubepods/pod3', 0);
    await expect.poll(() => drifts).toEqual([true]);
    cache.differences(DESIRED, 0);
    set('kubepods/pod3', 4096);
    await expect.poll(() => drifts).toEqual([true, false]);
    set('kubepods/pod3', 0);
    await expect.poll(() => drifts).toEqual([true, false, true]);
  });

  it('an external write is found without waiting for a resync, even after the cgroups were recreated', async () => {
    const cache = new LimitCache(diskTree(mount), new InotifyLimitWatch(mount, stop.signal, vi.fn(), calls));
    const summary = () => cache.differences(DESIRED, 0).summary;
    expect(summary()).toEqual({ keep: 16, write: 0, missing: 0 });
    set('kubepods/pod3', 0);
    await expect.poll(summary).toEqual({ keep: 15, write: 1, missing: 0 });
    rmSync(`${mount}/kubepods`, { recursive: true });
    set('kubepods/pod3', 4096);
    await expect.poll(summary).toEqual({ keep: 1, write: 0, missing: 15 });
    set('kubepods/pod3', 0);
    await expect.poll(summary).toEqual({ keep: 0, write: 1, missing: 15 });
  });
});
