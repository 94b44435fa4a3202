import {
  appendFileSync,
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  type JournalFile,
  journalFile,
  journalPath,
  openJournalFile,
  readJournalFile,
} from '#cgroup/disk/journal-file.ts';
import { emptyJournal, printJournal, printRecords, recordWrites } from '#cgroup/write/journal.ts';
import { isOwnValue, type JournalRecord } from '#cgroup/write/journal-record.ts';

let top: string;
let state: string;

beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'nodeqos-journal-'));
  state = join(top, 'var', 'lib', 'nodeqos');
});

afterEach(() => {
  rmSync(top, { recursive: true, force: true });
});

const A: JournalRecord = { cgroup: 'k/a', file: 'memory.high', inode: 1n, before: 'max\n', written: '4096' };
const B: JournalRecord = { cgroup: 'k/b', file: 'memory.min', inode: 2n, before: '0\n', written: '8192' };
const INODES: Readonly<Record<string, bigint>> = { 'k/a': 1n, 'k/b': 2n };
const LIVE = { bootId: 'boot', inodeOf: (cgroup: string) => INODES[cgroup] };

function open(bootId: string | null = 'boot', inodes = INODES): JournalFile {
  const opening = openJournalFile(state, { bootId, inodeOf: (cgroup) => inodes[cgroup] });
  if (opening.kind !== 'open') throw new Error(opening.message);
  return opening.journal;
}

function text(): string {
  return readFileSync(journalPath(state), 'utf8');
}

function printed(...records: JournalRecord[]): string {
  return printJournal(recordWrites(emptyJournal('boot'), records));
}

describe('the journal on disk', () => {
  it('is created along with its directory, accessible only to its owner', async () => {
    expect(readJournalFile(state, LIVE)).toEqual({ kind: 'missing' });
    expect(await open().record([A])).toBeUndefined();
    expect(text()).toBe(printed(A));
    expect(statSync(state).mode & 0o777).toBe(0o700);
    expect(statSync(journalPath(state)).mode & 0o777).toBe(0o600);
    expect(readdirSync(state)).toEqual(['journal.jsonl']);
  });

  it('is appended to as long as it has no stale record', async () => {
    const journal = open();
    await journal.record([A]);
    const inode = statSync(journalPath(state)).ino;
    await journal.record([B]);
    const again = open();
    expect(again.stale).toBe(0);
    await again.record([{ ...A, before: '4096\n', written: '12288' }]);
    expect(statSync(journalPath(state)).ino).toBe(inode);
    expect(text()).toBe(
      `${printed(A, B)}{"cgroup":"k/a","file":"memory.high","inode":"1","before":"4096\\n","written":"12288"}\n`,
    );
    expect([...open().journal.records.values()]).toEqual([{ ...A, written: '12288', previous: '4096\n' }, B]);
  });

  it('drops the records of cgroups that are gone with the next change', async () => {
    await open().record([A, B]);
    const journal = open('boot', { 'k/b': 2n });
    expect(journal.stale).toBe(1);
    expect(text()).toBe(printed(A, B));
    await journal.record([{ ...B, written: '4096' }]);
    expect(text()).toBe(printed({ ...B, written: '4096' }));
  });

  it('starts empty after a reboot', async () => {
    await open().record([A, B]);
    const journal = open('next');
    expect(journal.stale).toBe(2);
    expect(journal.journal).toEqual(emptyJournal('next'));
    await journal.record([A]);
    expect(text()).toBe(printed(A).replace('"boot"', '"next"'));
  });

  it('is rewritten after a crash truncated its last line', async () => {
    await open().record([A]);
    appendFileSync(journalPath(state), '{"cgroup":"k/b"');
    await open().record([B]);
    expect(text()).toBe(printed(A, B));
  });

  it('removes the given records, and the stale ones with them', async () => {
    await open().record([A, B]);
    const journal = open('boot', { 'k/a': 1n });
    expect(await journal.forget(new Set())).toBeUndefined();
    expect(text()).toBe(printed(A));
    expect(await journal.forget(new Set(['k/a/memory.high']))).toBeUndefined();
    expect(text()).toBe(printed());
    expect(journal.journal.records.size).toBe(0);
  });

  it('is compacted when it has grown by repeated records of the same files', async () => {
    const journal = open();
    await journal.record([A, B]);
    const written = (count: number): JournalRecord[] => Array.from({ length: count }, () => A);
    await journal.record(written(1002));
    expect(text().split('\n')).toHaveLength(1 + 2 + 1002 + 1);
    await open().record(written(1));
    expect(text()).toBe(printed(A, B));
    await open().record(written(1));
    expect(text()).toBe(printed(A, B) + printRecords([A]));
  });

  it('drops the records of removed cgroups once it has grown by records of new ones', async () => {
    const inodes: Record<string, bigint> = { 'k/a': 1n };
    const journal = open('boot', inodes);
    await journal.record([A]);
    const pods = (count: number, name: string): JournalRecord[] =>
      Array.from({ length: count }, (_, pod) => ({ ...B, cgroup: `k/${name}${pod}` }));
    await journal.record(pods(1001, 'x'));
    expect(text().split('\n')).toHaveLength(1 + 1 + 1001 + 1);
    await journal.record([B]);
    expect(text()).toBe(printed(A, B));
    expect([...journal.journal.records.values()]).toEqual([A, B]);
    await journal.record(pods(1002, 'y'));
    expect(text().split('\n')).toHaveLength(1 + 2 + 1002 + 1);
    await journal.record(pods(1, 'z'));
    expect(text()).toBe(printed(A, ...pods(1, 'z')));
  });

  it('serialises concurrent changes', async () => {
    const journal = open();
    const again = { ...A, before: '4096\n', written: '8192' };
    const done = await Promise.all([
      journal.record([A]),
      journal.record([B]),
      journal.record([again]),
      journal.forget(new Set(['k/b/memory.min'])),
    ]);
    expect(done).toEqual([undefined, undefined, undefined, undefined]);
    expect(text()).toBe(printed(A, again));
  });

  it('keeps working after a change failed on the disk', async () => {
    const journal = open();
    await journal.record([A]);
    rmSync(journalPath(state));
    mkdirSync(journalPath(state));
    expect(await journal.record([B])).toMatchObject({ code: 'EISDIR' });
    rmdirSync(journalPath(state));
    expect(await journal.record([B])).toBeUndefined();
    expect(text()).toBe(printed(A, B));
    expect(readdirSync(state)).toEqual(['journal.jsonl']);
  });

  it('is not touched when there is no record to remove', async () => {
    await open().record([A]);
    const inode = statSync(journalPath(state)).ino;
    expect(await open().forget(new Set(['k/b/memory.min']))).toBeUndefined();
    expect(statSync(journalPath(state)).ino).toBe(inode);
    expect(text()).toBe(printed(A));
  });

  it('is not created just to remove a record', async () => {
    expect(await open().forget(new Set(['k/a/memory.high']))).toBeUndefined();
    expect(readJournalFile(state, LIVE)).toEqual({ kind: 'missing' });
  });
});

describe('opening the journal of a state directory', () => {
  const opened = () => openJournalFile(state, LIVE);

  it('returns an empty journal if there is no file, and otherwise the restorable records', async () => {
    expect(opened()).toMatchObject({ kind: 'open', journal: { stale: 0, journal: emptyJournal('boot') } });
    await open().record([A, { ...B, inode: 9n }]);
    const opening = opened();
    expect(opening.kind === 'open' && [...opening.journal.journal.records.values()]).toEqual([A]);
    expect(opening).toMatchObject({ journal: { stale: 1 } });
  });

  it('returns the reason if the file is damaged or cannot be read', () => {
    mkdirSync(state, { recursive: true });
    writeFileSync(journalPath(state), 'junk\n');
    expect(opened()).toEqual(readJournalFile(state, LIVE));
    rmSync(journalPath(state));
    mkdirSync(journalPath(state));
    expect(opened()).toEqual(readJournalFile(state, LIVE));
  });
});

describe('an unusable journal', () => {
  it('is refused when it is damaged, and stays as it is', () => {
    mkdirSync(state, { recursive: true });
    writeFileSync(journalPath(state), 'junk\n');
    expect(readJournalFile(state, LIVE)).toEqual({
      kind: 'damaged',
      message: expect.stringContaining(
        `${journalPath(state)}:1: the journal of old values cannot be used`,
      ) as string,
    });
    expect(text()).toBe('junk\n');
  });

  it('is not overwritten from memory when it is damaged', async () => {
    const journal = open();
    await journal.record([A]);
    writeFileSync(journalPath(state), 'junk\n');
    expect((await journal.writeBack())?.message).toContain('this is not a nodeqos journal');
    expect(text()).toBe('junk\n');
  });

  it('counts as damaged if it is a directory, with the same remedy', () => {
    mkdirSync(journalPath(state), { recursive: true });
    expect(readJournalFile(state, LIVE)).toEqual({
      kind: 'damaged',
      message: `${journalPath(state)}: the journal of old values cannot be used: it is a directory; move it away to continue without it; \`nodeqos reset --neutral\` then gives the kubepods cgroups the kernel defaults`,
    });
  });

  it('returns the reason for a failed write if its directory cannot be created', async () => {
    mkdirSync(join(top, 'var'));
    writeFileSync(join(top, 'var', 'lib'), '');
    const journal = journalFile(state, undefined, LIVE);
    expect(await journal.record([A])).toEqual({
      code: 'ENOTDIR',
      message: `${state}: a part of the path is a symbolic link or not a directory; nodeqos does not follow it`,
    });
    expect(journal.journal.records.size).toBe(0);
  });

  it('names the obstacle to creating the new file, even if it cannot be removed', async () => {
    mkdirSync(`${journalPath(state)}.new`, { recursive: true });
    expect(await open().record([A])).toEqual({
      code: 'EISDIR',
      message: `${journalPath(state)}: it is a directory; move it away`,
    });
  });

  it('is not written through a symbolic link in its place', async () => {
    await open().record([A]);
    const journal = open();
    const outside = join(top, 'outside');
    writeFileSync(outside, 'mine\n');
    rmSync(journalPath(state));
    symlinkSync(outside, journalPath(state));
    expect(await journal.record([B])).toMatchObject({ code: 'ELOOP' });
    expect(readFileSync(outside, 'utf8')).toBe('mine\n');
  });

  it.skipIf(process.getuid?.() === 0)(
    'says so without permission (skipped for root, who may everything)',
    async () => {
      mkdirSync(state, { recursive: true });
      chmodSync(state, 0o500);
      expect(await open().record([A])).toMatchObject({ code: 'EACCES' });
    },
  );
});

it('the stored record of a flood limit covers any value, and is removed when the limit ends', async () => {
  const sample = readFileSync('test/fixtures/state/journal-flood-limit-1.jsonl', 'utf8');
  mkdirSync(state, { recursive: true });
  writeFileSync(journalPath(state), sample);
  const file = open();

  expect(printJournal(file.journal)).toBe(sample);
  expect(isOwnValue(file.journal.records.get('k/a/memory.high'), '4096')).toBe(true);
  await file.endTemporary('k/a/memory.high');
  expect(open().journal.records.size).toBe(0);
});
