import { describe, expect, it } from 'vitest';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import type { MemoryFile } from '#cgroup/tree/memory-files.ts';
import {
  emptyJournal,
  type Journal,
  type LiveCgroups,
  mergeJournals,
  printJournal,
  printRecords,
  pruneJournal,
  recordWrites,
  removeRecords,
} from '#cgroup/write/journal.ts';
import { type JournalRecord } from '#cgroup/write/journal-record.ts';
import { parseJournalText } from '#test/fakes/memory-qos/journal-text.ts';

const BOOT = '7b0d1bd6-0c4e-4f0c-9f5f-5d6f8c7b1a01';

function record(cgroup: string, file: MemoryFile, inode: bigint, values: [string, string]): JournalRecord {
  return { cgroup, file, inode, before: values[0], written: values[1] };
}

const HIGH = record('kubepods/pod1/c', 'memory.high', 18446744073709551615n, ['max\n', '993210368']);
const MIN = record('kubepods/pod1', 'memory.min', 7n, ['0\n', '4096']);

const INODES: Readonly<Record<string, bigint>> = {
  [HIGH.cgroup]: HIGH.inode,
  [MIN.cgroup]: MIN.inode,
  'a/b': 1n,
  a: 1n,
  b: 2n,
};
const LIVE: LiveCgroups = { bootId: BOOT, inodeOf: (cgroup) => INODES[cgroup] };

function journalOf(...records: JournalRecord[]): Journal {
  return recordWrites(emptyJournal(BOOT), records);
}

const WHOLE = [
  `{"kind":"NodeQosJournal","version":1,"bootId":"${BOOT}"}`,
  '{"cgroup":"kubepods/pod1/c","file":"memory.high","inode":"18446744073709551615","before":"max\\n","written":"993210368"}',
  '{"cgroup":"kubepods/pod1","file":"memory.min","inode":"7","before":"0\\n","written":"4096"}',
  '',
].join('\n');

const REMEDY =
  'move it away to continue without it; `nodeqos reset --neutral` then gives the kubepods cgroups the kernel defaults';
const CANNOT = 'the journal of old values cannot be used';

describe('printing and reading a journal', () => {
  it('prints a header line, and one line for each record', () => {
    expect(printJournal(journalOf(HIGH, MIN))).toBe(WHOLE);
  });

  it('prints only the header for an empty journal, with null for an unknown boot ID', () => {
    expect(printJournal(emptyJournal(null))).toBe('{"kind":"NodeQosJournal","version":1,"bootId":null}\n');
  });

  it('reads back what it prints, inodes beyond 2^53 exactly', () => {
    expect(parseJournalText(WHOLE, LIVE)).toEqual({
      ok: true,
      value: { journal: journalOf(HIGH, MIN), stale: 0, lineCount: 2, isCurrent: true },
    });
  });

  it('reads a journal without records', () => {
    expect(parseJournalText(printJournal(emptyJournal(null)), { ...LIVE, bootId: null })).toEqual({
      ok: true,
      value: { journal: emptyJournal(null), stale: 0, lineCount: 0, isCurrent: true },
    });
  });

  it('merges several lines for one file into the first previous value and the last written value', () => {
    const again = record('kubepods/pod1', 'memory.min', 7n, ['4096\n', '8192']);
    expect(parseJournalText(WHOLE + printRecords([again]), LIVE)).toEqual({
      ok: true,
      value: {
        journal: journalOf(HIGH, { ...MIN, written: '8192', previous: '4096\n' }),
        stale: 0,
        lineCount: 3,
        isCurrent: true,
      },
    });
  });

  it('prints the content before the last write if it differs from the content before the first', () => {
    const again = { ...MIN, written: '8192', previous: '4096\n' };
    const text = WHOLE.replace('"written":"4096"}', '"written":"8192","previous":"4096\\n"}');
    expect(printJournal(journalOf(HIGH, again))).toBe(text);
    expect(parseJournalText(text, LIVE)).toEqual({
      ok: true,
      value: { journal: journalOf(HIGH, again), stale: 0, lineCount: 2, isCurrent: true },
    });
  });

  it('drops a partial last line that a crash left', () => {
    const [first, second] = WHOLE.split('\n');
    expect(parseJournalText(`${first}\n${second}\n{"cgroup":"kubepods/p`, LIVE)).toEqual({
      ok: true,
      value: { journal: journalOf(HIGH), stale: 0, lineCount: 2, isCurrent: false },
    });
  });

  it('keeps a last line that lacks only its line break', () => {
    expect(parseJournalText(WHOLE.trimEnd(), LIVE)).toEqual({
      ok: true,
      value: { journal: journalOf(HIGH, MIN), stale: 0, lineCount: 2, isCurrent: false },
    });
  });

  const header = `${WHOLE.split('\n')[0]}\n`;
  const line = (changes: object): string =>
    `${JSON.stringify({ cgroup: 'a/b', file: 'memory.low', inode: '1', before: '0\n', written: '0', ...changes })}\n`;

  it('accepts the valid record from which the refused cases are derived', () => {
    expect(parseJournalText(header + line({}), LIVE)).toEqual({
      ok: true,
      value: {
        journal: journalOf(record('a/b', 'memory.low', 1n, ['0\n', '0'])),
        stale: 0,
        lineCount: 1,
        isCurrent: true,
      },
    });
  });

  it.each([
    ['an empty file', '', 1, `its first line is incomplete; ${REMEDY}`],
    ['a first line without its line break', header.trimEnd(), 1, `its first line is incomplete; ${REMEDY}`],
    ['text', 'hello\n', 1, `this is not a nodeqos journal; ${REMEDY}`],
    ['an empty first line', '\n', 1, `this is not a nodeqos journal; ${REMEDY}`],
    ['null', 'null\n', 1, `this is not a nodeqos journal; ${REMEDY}`],
    ['a number', '12\n', 1, `this is not a nodeqos journal; ${REMEDY}`],
    [
      'another kind',
      '{"kind":"Pod","version":1,"bootId":null}\n',
      1,
      `this is not a nodeqos journal; ${REMEDY}`,
    ],
    [
      'a newer version',
      '{"kind":"NodeQosJournal","version":2,"bootId":null}\n',
      1,
      'it has version 2 and this nodeqos knows version 1; use the nodeqos that wrote it',
    ],
    [
      'version 0',
      '{"kind":"NodeQosJournal","version":0,"bootId":null}\n',
      1,
      `its first line is damaged; ${REMEDY}`,
    ],
    [
      'a version as text',
      '{"kind":"NodeQosJournal","version":"1","bootId":null}\n',
      1,
      `its first line is damaged; ${REMEDY}`,
    ],
    ['no boot', '{"kind":"NodeQosJournal","version":1}\n', 1, `its first line is damaged; ${REMEDY}`],
    [
      'a boot that is a number',
      '{"kind":"NodeQosJournal","version":1,"bootId":3}\n',
      1,
      `its first line is damaged; ${REMEDY}`,
    ],
    ['half a line in the middle', `${header}{"cgroup":"a\n${line({})}`, 2, `this line is damaged; ${REMEDY}`],
    [
      'a damaged line after good ones',
      header + line({}) + line({ inode: '' }),
      3,
      `this line is damaged; ${REMEDY}`,
    ],
    ['an empty line', `${header}\n`, 2, `this line is damaged; ${REMEDY}`],
    ['null for a record', `${header}null\n`, 2, `this line is damaged; ${REMEDY}`],
    ['a cgroup that is a number', header + line({ cgroup: 1 }), 2, `this line is damaged; ${REMEDY}`],
    [
      'a cgroup that leads out',
      header + line({ cgroup: 'a/../../etc' }),
      2,
      `this line is damaged; ${REMEDY}`,
    ],
    ['an absolute cgroup', header + line({ cgroup: '/etc' }), 2, `this line is damaged; ${REMEDY}`],
    ['memory.max', header + line({ file: 'memory.max' }), 2, `this line is damaged; ${REMEDY}`],
    ['an inode as a number', header + line({ inode: 1 }), 2, `this line is damaged; ${REMEDY}`],
    ['a negative inode', header + line({ inode: '-1' }), 2, `this line is damaged; ${REMEDY}`],
    ['an inode with junk after it', header + line({ inode: '1x' }), 2, `this line is damaged; ${REMEDY}`],
    ['an inode of 21 digits', header + line({ inode: '1'.repeat(21) }), 2, `this line is damaged; ${REMEDY}`],
    ['an old value that is null', header + line({ before: null }), 2, `this line is damaged; ${REMEDY}`],
    [
      'a previous value that is null',
      header + line({ previous: null }),
      2,
      `this line is damaged; ${REMEDY}`,
    ],
    ['a written value that is a number', header + line({ written: 0 }), 2, `this line is damaged; ${REMEDY}`],
  ])('refuses %s', (_, text, target, message) => {
    expect(parseJournalText(text, LIVE)).toEqual({
      ok: false,
      message: `journal.jsonl:${target}: ${CANNOT}: ${message}`,
    });
  });
});

describe('the records of a journal', () => {
  it('keep the value from before the first write as long as the cgroup is the same', () => {
    const again = record('kubepods/pod1', 'memory.min', 7n, ['4096\n', '8192']);
    expect([...recordWrites(journalOf(MIN), [again]).records.values()]).toEqual([
      { ...MIN, before: '0\n', written: '8192', previous: '4096\n' },
    ]);
  });

  it('remember the content of the file right before the last write', () => {
    const first = record('k', 'memory.min', 7n, ['0\n', '4096']);
    const second = record('k', 'memory.min', 7n, ['4096\n', '8192']);
    const back = record('k', 'memory.min', 7n, ['0\n', '4096']);
    const written = (...writes: JournalRecord[]): JournalRecord | undefined =>
      journalOf(...writes).records.get('k/memory.min');
    expect(written(first, second)).toEqual({ ...second, before: '0\n', previous: '4096\n' });
    expect(written(first, second, back)).toEqual(back);
    expect(written(first, { ...second, before: '0\n', previous: '12288\n' })).toEqual({
      ...second,
      before: '0\n',
      previous: '12288\n',
    });
  });

  it('start afresh for a cgroup that was recreated under the same name', () => {
    const anew = record('kubepods/pod1', 'memory.min', 8n, ['12288\n', '8192']);
    expect([...recordWrites(journalOf(MIN), [anew]).records.values()]).toEqual([anew]);
  });

  it('are added without mutating the original journal', () => {
    const journal = journalOf(MIN);
    recordWrites(journal, [HIGH]);
    expect([...journal.records.values()]).toEqual([MIN]);
  });

  it('are separate for each file of a cgroup', () => {
    const high = { ...HIGH, cgroup: MIN.cgroup };
    expect(targetKey(high)).toBe('kubepods/pod1/memory.high');
    expect([...journalOf(high, MIN).records.keys()]).toEqual([
      'kubepods/pod1/memory.high',
      'kubepods/pod1/memory.min',
    ]);
  });

  it('can be removed without changing the boot ID', () => {
    const left = removeRecords(journalOf(HIGH, MIN), new Set([targetKey(HIGH), 'other/memory.min']));
    expect(left).toEqual(journalOf(MIN));
  });

  it('are kept only if they are from this boot and their cgroups are still the same', () => {
    const gone = record('kubepods/gone', 'memory.low', 9n, ['0\n', '4096']);
    const anew = record('kubepods/anew', 'memory.low', 10n, ['0\n', '4096']);
    const inodes: Readonly<Record<string, bigint>> = { 'kubepods/pod1': 7n, 'kubepods/anew': 11n };
    expect(pruneJournal(journalOf(MIN, gone, anew), (cgroup) => inodes[cgroup])).toEqual(journalOf(MIN));
  });

  it.each([
    ['another boot', 'other'],
    ['a boot that is not known', null],
  ])('are all dropped, even damaged lines, at %s', (_, bootId) => {
    expect(parseJournalText(`${WHOLE}\0\0\0"}\n`, { ...LIVE, bootId })).toEqual({
      ok: true,
      value: { journal: emptyJournal(bootId), stale: 2, lineCount: 3, isCurrent: false },
    });
  });

  it('count a stale file once, however often it was written', () => {
    const gone = { ...MIN, cgroup: 'kubepods/gone' };
    expect(parseJournalText(WHOLE + printRecords([gone, gone]), LIVE)).toEqual({
      ok: true,
      value: { journal: journalOf(HIGH, MIN), stale: 1, lineCount: 4, isCurrent: false },
    });
  });

  it('keep their original values when another run has started a new journal', () => {
    const ofOther = { ...MIN, before: '4096\n', written: '8192' };
    expect([...mergeJournals(journalOf(MIN), journalOf(ofOther, HIGH)).records.values()]).toEqual([
      { ...MIN, written: '8192', previous: '4096\n' },
      HIGH,
    ]);
  });
});

it('keep their stored sizes when they are read and printed', () => {
  const text = `{"kind":"NodeQosJournal","version":1,"bootId":null}
{"cgroup":"a","file":"memory.high","inode":"1","before":"4096\\n","written":"max","memoryMax":"16384","ofKubelet":"8192","afterResize":"8192"}
{"cgroup":"b","file":"memory.high","inode":"2","before":"4096\\n","written":"8192","memoryMax":"max","afterResize":null}
`;
  const read = parseJournalText(text, { ...LIVE, bootId: null });
  expect(read.ok && printJournal(read.value.journal)).toBe(text);
});
