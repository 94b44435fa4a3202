import { expect, it } from 'vitest';
import { emptyJournal, recordWrites } from '#cgroup/write/journal.ts';
import type { JournalRecord } from '#cgroup/write/journal-record.ts';
import { addsToJournal, isRecorded } from '#cgroup/write/recorded-values.ts';

const LOW: JournalRecord = {
  cgroup: 'k/p',
  file: 'memory.low',
  inode: 5n,
  before: '0\n',
  written: '8192',
  memoryMax: '65536',
};

it.each<[string, Partial<JournalRecord>, Partial<JournalRecord>, boolean, boolean]>([
  ['the same write', {}, {}, true, false],
  ['a write over a value that someone lowered', {}, { before: '4096\n' }, true, false],
  ['the same write through systemd', { writer: 'systemd' }, { writer: 'systemd' }, true, false],
  ['a direct write after one through systemd', { writer: 'systemd' }, {}, true, false],
  ["a write with news of the kubelet's value", {}, { ofKubelet: '4096' }, true, true],
  [
    "a write over an administrator's new value",
    { isService: true },
    { isService: true, before: '4096\n' },
    true,
    true,
  ],
  ['another value', {}, { written: '4096' }, false, true],
  ['a first write through systemd', {}, { writer: 'systemd' }, false, true],
  ['a recreated cgroup', {}, { inode: 6n }, false, true],
  ['a resized cgroup', {}, { memoryMax: 'max' }, false, true],
  ['a write that makes a temporary value permanent', { restoreTo: '4096' }, {}, false, true],
])('whether the journal covers %s, and whether it learns from it', (_, last, next, isCovered, isNews) => {
  const journal = recordWrites(emptyJournal('boot'), [{ ...LOW, ...last }]);
  const write = { ...LOW, ...next };
  expect([isRecorded(write, journal), addsToJournal(write, journal)]).toEqual([isCovered, isNews]);
});

it("a repair through systemd is news if it makes systemd store another of the cgroup's values", () => {
  const repair = { ...LOW, writer: 'systemd' } as const;
  const journal = recordWrites(emptyJournal('boot'), [
    repair,
    { ...LOW, file: 'memory.high', before: 'max\n' },
  ]);
  expect(addsToJournal(repair, journal)).toBe(true);
});
