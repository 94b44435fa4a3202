import * as z from 'zod';
import { type Parsed, parsed, refused } from '#config/result.ts';
import { parseAs } from '#config/text/json-schemas.ts';
import { targetKey } from '../tree/limit-port.ts';
import { MEMORY_FILES } from '../tree/memory-files.ts';
import { isOwnValue, type JournalRecord, OWNER, RECORD } from './journal-record.ts';
import { trackOriginal } from './originals.ts';

/** The journal's format version. A newer file is never touched; there is no older version. */
const JOURNAL_VERSION = 1;

/**
 * The files that nodeqos has written since this boot, by `targetKey`, in the order of their first writes. `bootId` is null if it is
 * unknown.
 */
export interface Journal {
  readonly bootId: string | null;
  readonly records: ReadonlyMap<string, JournalRecord>;
}

/** The cgroups that exist now. A record of any other cgroup is stale: it can no longer be restored. */
export interface LiveCgroups {
  readonly bootId: string | null;
  /** Returns undefined for a removed cgroup. */
  readonly inodeOf: (cgroup: string) => bigint | undefined;
}

/** A parsed journal file. */
export interface JournalReading {
  /** The records that are not stale. */
  readonly journal: Journal;
  /** The number of records from another boot, or of removed or recreated cgroups. */
  readonly stale: number;
  /** The number of lines after the header. */
  readonly lineCount: number;
  /** Whether the file can be appended to: it is from this boot, has no stale record, and ends with a whole line. */
  readonly isCurrent: boolean;
}

/** How many keys of stale records are remembered while reading. Beyond that, a record with several lines can be counted twice. */
const MAX_STALE_KEYS = 10_000;

const HEADER_KIND = 'NodeQosJournal';

/** An empty journal for the current boot. */
export function emptyJournal(bootId: string | null): Journal {
  return { bootId, records: new Map() };
}

/**
 * Adds the records of writes that are about to happen. If the same cgroup (by inode) has a record already, its value from before
 * the first write is kept, or `reset` would restore a value that nodeqos itself had written.
 */
export function recordWrites(journal: Journal, writes: readonly JournalRecord[]): Journal {
  const records = new Map(journal.records);
  for (const write of writes) addWrite(records, write);
  return { bootId: journal.bootId, records };
}

function addWrite(records: Map<string, JournalRecord>, write: JournalRecord): void {
  const key = targetKey(write);
  const earlier = records.get(key);
  records.set(key, earlier?.inode === write.inode ? writtenAgain(earlier, write) : write);
  if (write.writer === 'systemd') markStoredAlong(records, write);
}

/**
 * Marks the cgroup's other records as written through systemd. Setting one property makes systemd store the other values too
 * (`unitChange`), even those that were written directly.
 */
function markStoredAlong(records: Map<string, JournalRecord>, { cgroup, inode }: JournalRecord): void {
  for (const file of MEMORY_FILES) {
    const key = targetKey({ cgroup, file });
    const other = records.get(key);
    const isNeverStored = other?.isService === true || other?.isFloodLimit === true;
    if (other?.inode === inode && other.writer === undefined && !isNeverStored)
      records.set(key, { ...other, writer: 'systemd' });
  }
}

/**
 * Merges the journal in memory with a file that another run may have written meanwhile. If that run found no record, it has
 * mistaken a value of ours for the original, so its record is treated as a later write.
 */
export function mergeJournals(remembered: Journal, stored: Journal): Journal {
  const records = new Map(remembered.records);
  for (const [key, record] of stored.records) {
    if (records.get(key)?.before === record.before) records.set(key, record);
    else addWrite(records, record);
  }
  return { bootId: remembered.bootId, records };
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

/** Drops the records of removed or recreated cgroups. */
export function pruneJournal({ bootId, records }: Journal, inodeOf: LiveCgroups['inodeOf']): Journal {
  return {
    bootId,
    records: new Map([...records].filter(([, record]) => inodeOf(record.cgroup) === record.inode)),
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
 * Parses the lines of a journal file, which include their line breaks. Stale records are dropped as they are read, so the
 * file's size does not matter.
 *
 * The file is append-only, so a partial last line comes from a crash and is dropped: no cgroup is written before its line is
 * complete and durable. Any other damage to this boot's records is rejected with line number and remedy, since starting a
 * new journal would lose the old values.
 */
export function parseJournal(
  file: string,
  lines: IterableIterator<string>,
  live: LiveCgroups,
): Parsed<JournalReading> {
  const refusedAt = (line: number, why: string) =>
    refused(`${file}:${line}: the journal of old values cannot be used: ${why}`);
  const first = lines.next();
  const bootId = parseHeader(first.done === true ? '' : first.value);
  if (!bootId.ok) return refusedAt(1, bootId.message);
  const isOfThisBoot = bootId.value === live.bootId;
  const sieve = new RecordSieve(isOfThisBoot ? live.inodeOf : () => undefined);
  let lineCount = 0;
  let isTorn = false;
  for (const line of lines) {
    // A piece without a line break is continued by the next piece, so count the two as one line.
    if (!isTorn) lineCount += 1;
    const record = isTorn ? undefined : parseAs(RECORD, line);
    isTorn = !line.endsWith('\n');
    if (record !== undefined) sieve.add(record);
    else if (isOfThisBoot && !isTorn) return refusedAt(lineCount + 1, `this line is damaged; ${REMEDY}`);
  }
  const { records, stale } = sieve;
  const isCurrent = isOfThisBoot && !isTorn && stale === 0;
  return parsed({ journal: { bootId: live.bootId, records }, stale, lineCount, isCurrent });
}

/** Keeps the records of live cgroups, and only counts the others. */
class RecordSieve {
  readonly records = new Map<string, JournalRecord>();
  readonly #inodeOf: LiveCgroups['inodeOf'];
  readonly #staleKeys = new Set<string>();
  #forgottenKeys = 0;

  constructor(inodeOf: LiveCgroups['inodeOf']) {
    this.#inodeOf = inodeOf;
  }

  get stale(): number {
    return this.#forgottenKeys + this.#staleKeys.size;
  }

  add(record: JournalRecord): void {
    const key = targetKey(record);
    if (this.#inodeOf(record.cgroup) === record.inode) {
      addWrite(this.records, record);
      this.#staleKeys.delete(key);
      return;
    }
    this.records.delete(key);
    this.#staleKeys.add(key);
    if (this.#staleKeys.size < MAX_STALE_KEYS) return;
    this.#forgottenKeys += this.#staleKeys.size;
    this.#staleKeys.clear();
  }
}

/** The error and remedy for a journal that is not a readable file, which is treated like a damaged one. */
export function unusableJournal(file: string, why: string): string {
  return `${file}: the journal of old values cannot be used: ${why}; ${REMEDY}`;
}

const REMEDY =
  'move it away to continue without it; `nodeqos reset --neutral` then gives the kubepods cgroups the kernel defaults';

function parseHeader(line: string): Parsed<string | null> {
  if (!line.endsWith('\n')) return refused(`its first line is incomplete; ${REMEDY}`);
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
