import { describe, expect, it } from 'vitest';
import type {
  LimitWriteResult,
  LimitWriter,
  PinnedLimitTarget,
  WriteRoute,
} from '#cgroup/tree/limit-port.ts';
import { applyWrites } from '#cgroup/write/apply.ts';
import { emptyJournal, printJournal, recordWrites } from '#cgroup/write/journal.ts';
import { type JournalRecord } from '#cgroup/write/journal-record.ts';
import { parseJournalText } from '#test/fakes/memory-qos/journal-text.ts';
import { FakeJournal, FakeLimitFiles } from '#test/fakes/memory-qos/limit-files.ts';

/** Files of which those below `k.slice` are written through systemd, and what they were asked to write, and how. */
class TwoWays extends FakeLimitFiles {
  readonly asked: (LimitWriter | undefined)[] = [];

  routeOf({ cgroup }: PinnedLimitTarget): Promise<WriteRoute> {
    return Promise.resolve(
      cgroup === 'k.slice' ? { writer: 'systemd' } : { writer: 'cgroupfs', because: 'no unit' },
    );
  }

  override async write(target: PinnedLimitTarget, text: string): Promise<LimitWriteResult> {
    this.asked.push(target.writer);
    const done = await super.write(target, text);
    if (done.kind !== 'written') return done;
    return target.cgroup === 'k.slice' ? { ...done, writer: 'systemd' } : { ...done, writer: 'cgroupfs' };
  }
}

const DIRECT: JournalRecord = {
  cgroup: 'k.slice',
  file: 'memory.min',
  inode: 1n,
  before: '0\n',
  written: '4096',
};
const RECORD: JournalRecord = { ...DIRECT, writer: 'systemd' };

describe('the writer of a limit', () => {
  it('is determined before the write, journalled if it is systemd, and included in the result', async () => {
    const files = new TwoWays()
      .with('k.slice', 1n, { 'memory.min': '0\n' })
      .with('k', 2n, { 'memory.min': '0\n' });
    const journal = new FakeJournal(emptyJournal(null), files.calls);
    const writes = ['k.slice', 'k'].map((cgroup) => ({
      cgroup,
      file: 'memory.min' as const,
      desired: '4096',
    }));
    const [unit, other] = writes;
    expect(await applyWrites(writes, { files, journal, interrupted: () => false })).toEqual({
      kind: 'applied',
      results: [
        { write: unit, outcome: 'written', error: null, writer: 'systemd' },
        { write: other, outcome: 'written', error: null, writer: 'cgroupfs', because: 'no unit' },
      ],
    });
    // What the journal says went to the file must not end up in systemd after all.
    expect(files.asked).toEqual([undefined, 'cgroupfs']);
    expect([...journal.journal.records.values()]).toEqual([RECORD, { ...DIRECT, cgroup: 'k', inode: 2n }]);
  });

  it('stays systemd in the journal, even after later direct writes', () => {
    const later = recordWrites(emptyJournal(null), [
      RECORD,
      { ...DIRECT, before: '4096\n', written: '8192' },
    ]);
    const merged = { ...RECORD, written: '8192', previous: '4096\n' };
    expect([...later.records.values()]).toEqual([merged]);
    const now = { ...RECORD, before: '4096\n', written: '8192' };
    expect([...recordWrites(emptyJournal(null), [DIRECT, now]).records.values()]).toEqual([merged]);
  });

  it('is printed and read back, and no value other than systemd is accepted', () => {
    const text = printJournal(recordWrites(emptyJournal(null), [RECORD]));
    expect(text.split('\n')[1]).toBe(
      '{"cgroup":"k.slice","file":"memory.min","inode":"1","before":"0\\n","written":"4096","writer":"systemd"}',
    );
    const live = { bootId: null, inodeOf: () => RECORD.inode };
    const reading = parseJournalText(text, live);
    expect(reading.ok && [...reading.value.journal.records.values()]).toEqual([RECORD]);
    for (const other of ['"cgroupfs"', 'null', '7']) {
      expect(parseJournalText(text.replace('"systemd"', other), live).ok).toBe(false);
    }
  });
});
