import { expect, it } from 'vitest';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { emptyJournal, recordWrites } from '#cgroup/write/journal.ts';
import type { JournalRecord } from '#cgroup/write/journal-record.ts';
import { leftoverValues } from '#cgroup/write/leftovers.ts';

const LOW = { cgroup: 'pod', file: 'memory.low', inode: 1n, before: '0\n', written: '8192' } as const;
const HIGH = { ...LOW, file: 'memory.high', before: 'max\n' } as const;

function leftoverWith(record: JournalRecord, content: string | { code: string } | undefined) {
  const readFile = (path: string) => {
    if (content === undefined || path !== `pod/${record.file}`) return { kind: 'missing' };
    return typeof content === 'string'
      ? { kind: 'read', text: `${content}\n` }
      : { kind: 'failed', ...content };
  };
  const tree = { readFile, nameOf: (path: string) => `/cgroup/${path}` } as FileTree;
  return leftoverValues(recordWrites(emptyJournal(null), [record]), tree);
}

it.each<[string, JournalRecord, string]>([
  ["a pod's memory.low", LOW, '8192'],
  ["a service's memory.low", { ...LOW, isService: true }, '8192'],
  ["a 0 that replaced the kubelet's value", { ...LOW, before: '4096\n', written: '0' }, '0'],
  ['a memory.swap.max', { ...HIGH, file: 'memory.swap.max' }, '8192'],
  ['a flood limit that was lowered after its record', { ...HIGH, isFloodLimit: true }, '4096'],
])('%s is left over', (_, record, content) => {
  expect(leftoverWith(record, content)).toEqual({ count: 1 });
});

it.each<[string, JournalRecord, Parameters<typeof leftoverWith>[1]]>([
  ['has its original value again', LOW, '0'],
  ['has the value of another writer', LOW, '4096'],
  ["has another writer's value that nodeqos once replaced", { ...LOW, previous: '4096\n' }, '4096'],
  ['has the value that the kubelet sets too', { ...LOW, ofKubelet: '8192' }, '8192'],
  ['had the same value before', { ...LOW, before: '8192\n' }, '8192'],
  ['had its memory.high lifted at a stop', { ...HIGH, previous: '8192\n', written: 'max' }, 'max'],
  ['no longer has its flood limit', { ...HIGH, isFloodLimit: true }, 'max'],
  ['is gone', LOW, undefined],
  ['is removed during the read', LOW, { code: 'ENODEV' }],
])('nothing is left over in a file that %s', (_, record, content) => {
  expect(leftoverWith(record, content)).toEqual({ count: 0 });
});

it('gives no count if a file cannot be read', () => {
  expect(leftoverWith(LOW, { code: 'EACCES' })).toEqual({
    error: '/cgroup/pod/memory.low cannot be read (EACCES)',
  });
});
