import * as z from 'zod';
import type { TextFile } from '#config/finding.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import { parseAs } from '#config/text/json-schemas.ts';
import { targetKey } from '../tree/limit-port.ts';
import { isOwnValue, type JournalRecord, OWNER, RECORD } from './journal-record.ts';
import { trackOriginal } from './originals.ts';

/** The journal's format version. A newer file is never touched; there is no older version. */
const JOURNAL_VERSION = 1;

/**
 * What nodeqos wrote since this boot, by `targetKey`, in the order of the first writes. `bootId` is null if it is
 * unknown.
 */
export interface Journal {
  readonly bootId: string | null;
  readonly records: ReadonlyMap<string, JournalRecord>;
}

/** A parsed journal file. */
export interface JournalReading {
  readonly journal: Journal;
  /** A crash truncated the last line, whose write therefore never started. */
  readonly torn: boolean;
  /** The number of lines for files that already had a record. */
  readonly repeats: number;
}

const HEADER_KIND = 'NodeQosJournal';

/** An empty journal for the current boot. */
export function emptyJournal(bootId: string | null): Journal {
  return { bootId, records: new Map() };
}

/**
 * Adds what is about to be written. Where the same cgroup (by inode) has a record already, the value before the first write
 * stays: a later one would make `reset` restore what nodeqos itself had written.
 */
export function recordWrites(journal: Journal, writes: readonly JournalRecord[]): Journal {
  const records = new Map(journal.records);
  for (const write of writes) {
    const key = targetKey(write);
    const earlier = records.get(key);
    records.set(key, earlier?.inode === write.inode ? writtenAgain(earlier, write) : write);
  }
  return { bootId: journal.bootId, records };
}

function writtenAgain(earlier: JournalRecord, write: JournalRecord): JournalRecord {
  if (write.isService === true && !isOwnValue(earlier, write.before)) return write;
  const { before } = earlier;
  const { previous = write.before, writer = earlier.writer, owner = earlier.owner } = write;
  return {
    ...write,
    ...trackOriginal(earlier, write),
    before,
    previous: previous === before ? undefined : previous,
    writer,
    owner,
  };
}

/** The journal without the records of these targets. */
export function removeRecords(journal: Journal, keys: ReadonlySet<string>): Journal {
  return {
    bootId: journal.bootId,
    records: new Map([...journal.records].filter(([key]) => !keys.has(key))),
  };
}

/**
 * Drops records that can no longer be restored: all after a reboot, otherwise those of removed or recreated cgroups.
 * `inodeOf` returns undefined for a removed cgroup.
 */
export function pruneJournal(
  journal: Journal,
  bootId: string | null,
  inodeOf: (cgroup: string) => bigint | undefined,
): Journal {
  if (journal.bootId !== bootId) return emptyJournal(bootId);
  return {
    bootId,
    records: new Map([...journal.records].filter(([, record]) => inodeOf(record.cgroup) === record.inode)),
  };
}

/** Serialises a header line and one line per record. */
export function printJournal(journal: Journal): string {
  const header = { kind: HEADER_KIND, version: JOURNAL_VERSION, bootId: journal.bootId };
  return `${JSON.stringify(header)}\n${printRecords([...journal.records.values()])}`;
}

/** Serialises records for appending. The inode is a string, since it can exceed the precision of JSON numbers. */
export function printRecords(records: readonly JournalRecord[]): string {
  const keys = [...Object.keys(RECORD.shape), ...Object.keys(OWNER.shape)];
  return records
    .map((record) => `${JSON.stringify({ ...record, inode: `${record.inode}` }, keys)}\n`)
    .join('');
}

/**
 * Parses a journal file. It is append-only, so a partial last line comes from a crash and is dropped: no cgroup is
 * written before its line is complete and durable. Any other damage is rejected with line number and remedy, since
 * starting a new journal would lose the old values.
 */
export function parseJournal(input: TextFile): Parsed<JournalReading> {
  const lines = input.text.split('\n');
  const tail = lines.pop() ?? '';
  const [first, ...rest] = lines;
  const refusedAt = (line: number, why: string) =>
    refused(`${input.file}:${line}: the journal of old values cannot be used: ${why}`);
  if (first === undefined) return refusedAt(1, `its first line is incomplete; ${REMEDY}`);
  const bootId = parseHeader(first);
  if (!bootId.ok) return refusedAt(1, bootId.message);
  const read = rest.map((line) => parseAs(RECORD, line));
  if (read.includes(undefined))
    return refusedAt(read.indexOf(undefined) + 2, `this line is damaged; ${REMEDY}`);
  const records = [...read, parseAs(RECORD, tail)].filter((record) => record !== undefined);
  const journal = recordWrites(emptyJournal(bootId.value), records);
  return parsed({ journal, torn: tail !== '', repeats: records.length - journal.records.size });
}

/** The error and remedy for a journal that is not a readable file, which is treated like a damaged one. */
export function unusableJournal(file: string, why: string): string {
  return `${file}: the journal of old values cannot be used: ${why}; ${REMEDY}`;
}

const REMEDY =
  'move it away to continue without it; `nodeqos reset --neutral` then gives the kubepods cgroups the kernel defaults';

function parseHeader(line: string): Parsed<string | null> {
  const header = parseAs(z.looseObject({ kind: z.literal(HEADER_KIND) }), line);
  if (header === undefined) return refused(`this is not a nodeqos journal; ${REMEDY}`);
  const { version, bootId } = header;
  if (typeof version === 'number' && version > JOURNAL_VERSION) {
    return refused(
      `it has version ${version} and this nodeqos knows version ${JOURNAL_VERSION}; use the nodeqos that wrote it`,
    );
  }
  const isValid = version === JOURNAL_VERSION && (typeof bootId === 'string' || bootId === null);
  return isValid ? parsed(bootId) : refused(`its first line is damaged; ${REMEDY}`);
}
