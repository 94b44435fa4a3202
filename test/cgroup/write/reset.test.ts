import { describe, expect, it } from 'vitest';
import { cgroupsAtAndBelow, neutralWrites, resetEntry } from '#agent/tools/limits/reset.rules.ts';
import type { DirectoryRead, FileTree } from '#cgroup/tree/file-tree.ts';
import type { LimitRead } from '#cgroup/tree/limit-port.ts';
import type { MemoryFile } from '#cgroup/tree/memory-files.ts';
import { emptyJournal, recordWrites } from '#cgroup/write/journal.ts';
import { type JournalRecord } from '#cgroup/write/journal-record.ts';
import { restorations } from '#cgroup/write/reset.ts';

const REASON = "the value before nodeqos' first write";
const NEUTRAL = "the kernel's value for a new cgroup";

function record(cgroup: string, file: MemoryFile, before: string, written: string): JournalRecord {
  return { cgroup, file, inode: 1n, before, written };
}

function read(text: string, inode = 1n): LimitRead {
  return { kind: 'read', text, inode };
}

function restored(records: readonly JournalRecord[], looks: Readonly<Record<string, LimitRead>>) {
  return restorations(recordWrites(emptyJournal(null), records), new Map(Object.entries(looks)), {});
}

describe('reset', () => {
  it('restores the value from before the first write, byte for byte, if the file still has the value of nodeqos', () => {
    const high = record('k/p', 'memory.high', 'max\n', '4096');
    const { inode, cgroup, file } = high;
    expect(restored([high], { 'k/p/memory.high': read('4096\n') })).toEqual({
      writes: [
        {
          kind: 'ready',
          write: { cgroup, file, inode, current: '4096', desired: 'max', reason: REASON },
          target: { ...high, writer: 'cgroupfs' },
          text: 'max\n',
        },
      ],
      done: [],
      unchanged: 0,
      changedByOthers: [],
      lifted: [],
    });
  });

  it('restores the value even if another writer has changed the file since, and reports that', () => {
    const high = record('k/p', 'memory.high', 'max\n', '4096');
    const found = restored([high], { 'k/p/memory.high': read('8192\n') });
    expect(found.writes.map((write) => write.kind)).toEqual(['ready']);
    expect(found.changedByOthers).toEqual([high]);
  });

  it('does not blame another writer for an earlier value of nodeqos if the last write never happened', () => {
    const high = { ...record('k/p', 'memory.high', 'max\n', '8192'), previous: '4096\n' };
    const found = restored([high], { 'k/p/memory.high': read('4096\n') });
    expect(found).toMatchObject({ writes: [{ text: 'max\n' }], changedByOthers: [] });
  });

  it('writes nothing if the file has its original content, because the write never happened or was undone', () => {
    const high = record('k/p', 'memory.high', 'max\n', '4096');
    expect(restored([high], { 'k/p/memory.high': read('max\n') })).toEqual({
      writes: [],
      done: [high],
      unchanged: 1,
      changedByOthers: [],
      lifted: [],
    });
  });

  it('restores a value through systemd if systemd may have stored it, even if the file has its original content', () => {
    const high: JournalRecord = { ...record('k/p', 'memory.high', 'max\n', '4096'), writer: 'systemd' };
    const { inode, cgroup, file } = high;
    const write = { inode, cgroup, file, desired: 'max', reason: REASON };
    for (const current of ['4096', 'max']) {
      expect(restored([high], { 'k/p/memory.high': read(`${current}\n`) })).toEqual({
        writes: [{ kind: 'ready', write: { ...write, current }, target: high, text: 'max\n' }],
        done: [],
        unchanged: 0,
        changedByOthers: [],
        lifted: [],
      });
    }
  });

  it.each([
    ['is gone', { kind: 'vanished', error: 'gone' } as const],
    ['was recreated', read('4096\n', 2n)],
  ])('drops the record of a cgroup that %s', (_, look) => {
    const high = record('k/p', 'memory.high', 'max\n', '4096');
    expect(restored([high], { 'k/p/memory.high': look })).toEqual({
      writes: [],
      done: [high],
      unchanged: 0,
      changedByOthers: [],
      lifted: [],
    });
  });

  it('drops a record whose file was not read', () => {
    const high = record('k/p', 'memory.high', 'max\n', '4096');
    expect(restored([high], {}).done).toEqual([high]);
  });

  it('reports a file that cannot be read as failed and keeps its record', () => {
    const high = record('k/p', 'memory.high', 'max\n', '4096');
    const look = { kind: 'failed', code: 'EACCES', error: 'denied' } as const;
    const { inode, cgroup, file } = high;
    expect(restored([high], { 'k/p/memory.high': look })).toEqual({
      writes: [
        {
          kind: 'over',
          result: {
            write: { cgroup, file, inode, current: null, desired: 'max', reason: REASON },
            outcome: 'failed',
            error: 'denied',
            code: 'EACCES',
          },
        },
      ],
      done: [],
      unchanged: 0,
      changedByOthers: [],
      lifted: [],
    });
  });

  it('restores the exact bytes of a file that was empty or held no valid limit', () => {
    const empty = record('k', 'memory.low', '', '4096');
    const odd = record('k', 'memory.min', 'none \n', '4096');
    const found = restored([empty, odd], { 'k/memory.low': read('4096\n'), 'k/memory.min': read('odd\n') });
    expect(found.writes).toEqual([
      {
        kind: 'ready',
        write: { cgroup: 'k', file: 'memory.min', inode: 1n, current: null, desired: 'none', reason: REASON },
        target: { ...odd, writer: 'cgroupfs' },
        text: 'none \n',
      },
      {
        kind: 'ready',
        write: { cgroup: 'k', file: 'memory.low', inode: 1n, current: '4096', desired: '', reason: REASON },
        target: { ...empty, writer: 'cgroupfs' },
        text: '',
      },
    ]);
  });

  it('orders its writes so that parents cover their children at every moment', () => {
    const records = [
      record('k', 'memory.min', '0\n', '8192'),
      record('k/p', 'memory.min', '0\n', '8192'),
      record('k', 'memory.high', 'max\n', '8192'),
      record('k/p', 'memory.low', '4096\n', '0'),
      record('k', 'memory.low', '4096\n', '0'),
      record('j', 'memory.min', '4096\n', '0'),
    ];
    const looks = Object.fromEntries(
      records.map((one) => [`${one.cgroup}/${one.file}`, read(`${one.written}\n`)]),
    );
    looks['j/memory.min'] = { kind: 'failed', code: 'EIO', error: 'broken' };
    const places = restored(records, looks).writes.map((one) => {
      const { cgroup, file } = one.kind === 'ready' ? one.write : one.result.write;
      return `${cgroup}/${file}`;
    });
    expect(places).toEqual([
      'j/memory.min',
      'k/memory.low',
      'k/p/memory.low',
      'k/memory.high',
      'k/p/memory.min',
      'k/memory.min',
    ]);
  });
});

describe('a neutral reset', () => {
  it('writes 0 to min and low, and max to high, in write order, wherever an existing file differs', () => {
    const looks = new Map<string, LimitRead>([
      ['k/memory.min', read('8192\n', 5n)],
      ['k/memory.low', read('0\n', 5n)],
      ['k/memory.high', read('max\n', 5n)],
      ['k/p/memory.min', read('4096\n', 6n)],
      ['k/p/memory.low', { kind: 'failed', code: 'EACCES', error: 'denied' }],
      ['k/p/memory.high', read('', 6n)],
      ['k/q/memory.min', { kind: 'vanished', error: 'gone' }],
    ]);
    expect(neutralWrites(['k', 'k/p', 'k/q'], looks)).toEqual([
      { cgroup: 'k/p', file: 'memory.low', current: null, desired: '0', reason: NEUTRAL },
      { cgroup: 'k/p', file: 'memory.high', inode: 6n, current: null, desired: 'max', reason: NEUTRAL },
      { cgroup: 'k/p', file: 'memory.min', inode: 6n, current: '4096', desired: '0', reason: NEUTRAL },
      { cgroup: 'k', file: 'memory.min', inode: 5n, current: '8192', desired: '0', reason: NEUTRAL },
    ]);
  });
});

describe('listing a cgroup and its descendants', () => {
  function tree(folders: Readonly<Record<string, DirectoryRead>>): FileTree {
    return {
      readFile: () => ({ kind: 'missing' }),
      readDirectory: (path) => folders[path] ?? { kind: 'missing' },
      inodeOf: () => undefined,
      nameOf: (path) => path,
    };
  }
  const listed = (...directories: string[]): DirectoryRead => ({ kind: 'read', directories, files: ['x'] });

  it('finds them at any depth, in bytewise order, and none of its siblings', () => {
    const folders = {
      '': listed('k', 'system.slice'),
      'system.slice': listed(),
      k: listed('b', 'a'),
      'k/a': listed('inner'),
      'k/a/inner': listed('sandbox'),
      'k/a/inner/sandbox': listed(),
      'k/b': listed(),
    };
    expect(cgroupsAtAndBelow(tree(folders), 'k')).toEqual({
      cgroups: ['k', 'k/a', 'k/a/inner', 'k/a/inner/sandbox', 'k/b'],
      unlisted: [],
    });
  });

  it('finds none if the cgroup does not exist', () => {
    expect(cgroupsAtAndBelow(tree({}), 'k')).toEqual({ cgroups: [], unlisted: [] });
  });

  it('reports those that cannot be listed, and omits those that were removed meanwhile', () => {
    const folders: Record<string, DirectoryRead> = {
      k: listed('a', 'b', 'c', 'd'),
      'k/a': { kind: 'failed', code: 'EACCES' },
      'k/b': { kind: 'failed', code: 'ENODEV' },
      'k/d': { kind: 'failed', code: 'EIO' },
    };
    expect(cgroupsAtAndBelow(tree(folders), 'k')).toEqual({
      cgroups: ['k', 'k/a', 'k/d'],
      unlisted: ['k/a', 'k/d'],
    });
  });
});

describe('the plan entry for a write of reset', () => {
  const uid = '0f1e2d3c-4b5a-6978-8796-a5b4c3d2e1f0';
  const slice = `kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod${uid.replaceAll('-', '_')}.slice`;

  it('has all fields of a plan entry, with null for unknown ones', () => {
    const write = {
      cgroup: 'kubepods',
      file: 'memory.min',
      current: '0',
      desired: '4096',
      reason: 'r',
    } as const;
    expect(resetEntry({ ...write, inode: 3n })).toEqual({
      level: 'node',
      namespace: null,
      pod: null,
      uid: null,
      container: null,
      qosClass: null,
      cgroup: 'kubepods',
      file: 'memory.min',
      current: '0',
      desired: '4096',
      action: 'write',
      reason: 'r',
    });
  });

  it.each([
    ['kubepods', 'node', null],
    ['kubepods.slice', 'node', null],
    ['system.slice', 'node', null],
    ['kubepods/burstable', 'qos', 'Burstable'],
    ['kubepods/besteffort', 'qos', 'BestEffort'],
    ['kubepods.slice/kubepods-burstable.slice', 'qos', 'Burstable'],
    ['kubepods.slice/kubepods-besteffort.slice', 'qos', 'BestEffort'],
    [`kubepods/pod${uid}`, 'pod', 'Guaranteed'],
    [`kubepods/besteffort/pod${uid}`, 'pod', 'BestEffort'],
    [slice, 'pod', 'Burstable'],
    [`${slice}/cri-containerd-1.scope`, 'container', 'Burstable'],
    [`kubepods/besteffort/pod${uid}/c/inner`, 'container', 'BestEffort'],
  ])('derives the level and QoS class from the path %s', (cgroup, level, qosClass) => {
    const write = { cgroup, file: 'memory.min', current: null, desired: '0', reason: 'r' } as const;
    expect(resetEntry(write)).toMatchObject({ level, qosClass });
  });
});
