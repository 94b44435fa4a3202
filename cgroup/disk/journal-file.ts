import type { JournalPort } from '../write/apply.ts';
import {
  emptyJournal,
  type Journal,
  type JournalReading,
  type LiveCgroups,
  mergeJournals,
  parseJournal,
  printJournal,
  printRecords,
  pruneJournal,
  recordWrites,
  removeRecords,
  unusableJournal,
} from '../write/journal.ts';
import { type JournalRecord } from '../write/journal-record.ts';
import { recordedOriginal } from '../write/originals.ts';
import { readLines } from './read-lines.ts';
import {
  appendWhole,
  failureOf,
  makeStateDirectory,
  replaceDurably,
  type StateFailure,
} from './state-files.ts';
import { errorCode, systemErrorMessage } from './system-error.ts';

export type JournalFileRead =
  | { readonly kind: 'read'; readonly reading: JournalReading }
  | { readonly kind: 'missing' }
  /** The journal exists but is corrupt: nothing may be written, and it must not be replaced. */
  | { readonly kind: 'damaged'; readonly message: string }
  | ({ readonly kind: 'failed' } & StateFailure);

/** Appending is cheap, so the file is compacted only once it has twice the lines of the last compaction, plus this many. */
const SPARE_LINES = 1000;

/** The journal's file in a state directory. */
export function journalPath(stateDirectory: string): string {
  return `${stateDirectory}/journal.jsonl`;
}

/** Reads the journal of a state directory; changes nothing. */
export function readJournalFile(stateDirectory: string, live: LiveCgroups): JournalFileRead {
  const file = journalPath(stateDirectory);
  const lines = readLines(file);
  try {
    const reading = parseJournal(file, lines, live);
    return reading.ok
      ? { kind: 'read', reading: reading.value }
      : { kind: 'damaged', message: reading.message };
  } catch (error) {
    const code = errorCode(error);
    if (code === 'ENOENT') return { kind: 'missing' };
    return code === 'EISDIR'
      ? { kind: 'damaged', message: unusableJournal(file, 'it is a directory') }
      : { kind: 'failed', code, message: systemErrorMessage(file, code) };
  } finally {
    lines.return();
  }
}

/** An open journal; only the lock owner has one. Changes are serialised in call order. */
export interface JournalFile extends JournalPort {
  /** The records that can be restored: those from this boot whose cgroups have not been removed or recreated. */
  readonly journal: Journal;
  /** The number of records from another boot, or of removed or recreated cgroups. */
  readonly stale: number;
  /** Durably removes these records, and all stale ones. */
  forget(keys: ReadonlySet<string>): Promise<StateFailure | undefined>;
  /** Records that a temporary value has ended, unless a later write has ended it already. */
  endTemporary(key: string): Promise<StateFailure | undefined>;
  /** Stores the records again after the file or the lock was lost, merged with any records that the file has gained meanwhile. */
  writeBack(): Promise<StateFailure | undefined>;
}

export type JournalOpening =
  | { readonly kind: 'open'; readonly journal: JournalFile }
  | Exclude<JournalFileRead, { readonly kind: 'read' | 'missing' }>;

/** Reads the journal of a state directory and opens it; changes nothing yet. */
export function openJournalFile(stateDirectory: string, live: LiveCgroups): JournalOpening {
  const read = readJournalFile(stateDirectory, live);
  if (read.kind === 'damaged' || read.kind === 'failed') return read;
  const reading = read.kind === 'read' ? read.reading : undefined;
  return { kind: 'open', journal: journalFile(stateDirectory, reading, live) };
}

/**
 * Opens a journal from its parsed file. Old values are appended and are durable before `record` resolves. Every other
 * change replaces the file atomically and drops the stale records, since pods come and go for months.
 */
export function journalFile(
  stateDirectory: string,
  read: JournalReading | undefined,
  live: LiveCgroups,
): JournalFile {
  const path = journalPath(stateDirectory);
  let journal = read?.journal ?? emptyJournal(live.bootId);
  /** Whether the file matches `journal`; only a current file can be appended to. */
  let onDisk: 'none' | 'current' | 'outdated' = 'none';
  if (read !== undefined) onDisk = read.isCurrent ? 'current' : 'outdated';
  let lineCount = read?.lineCount ?? 0;
  /** The record count when the file was last read or rewritten. */
  let compactCount = journal.records.size;
  const serialized = serializer();

  function settle(next: Journal, failure: StateFailure | undefined): StateFailure | undefined {
    onDisk = failure === undefined ? 'current' : 'outdated';
    journal = failure === undefined ? next : journal;
    return failure;
  }

  async function replace(
    kept: Journal,
    added: readonly JournalRecord[] = [],
  ): Promise<StateFailure | undefined> {
    const next = recordWrites(pruneJournal(kept, live.inodeOf), added);
    const failure =
      makeStateDirectory(stateDirectory) ??
      (await failureOf(path, () => replaceDurably(stateDirectory, path, printJournal(next))));
    if (failure === undefined) {
      compactCount = next.records.size;
      lineCount = compactCount;
    }
    return settle(next, failure);
  }

  async function record(records: readonly JournalRecord[]): Promise<StateFailure | undefined> {
    lineCount += records.length;
    if (onDisk !== 'current' || lineCount > 2 * compactCount + SPARE_LINES)
      return await replace(journal, records);
    // A reboot clears a flood limit, so its record need not survive a power cut.
    const syncs = records.some(({ isFloodLimit }) => isFloodLimit !== true);
    const failure = await failureOf(path, () => appendWhole(path, printRecords(records), { syncs }));
    return settle(recordWrites(journal, records), failure);
  }

  async function writeBack(): Promise<StateFailure | undefined> {
    const stored = readJournalFile(stateDirectory, live);
    if (stored.kind === 'failed') return stored;
    if (stored.kind === 'damaged') return { code: 'EINVAL', message: stored.message };
    return await replace(stored.kind === 'read' ? mergeJournals(journal, stored.reading.journal) : journal);
  }

  async function forget(keys: ReadonlySet<string>): Promise<StateFailure | undefined> {
    const next = removeRecords(journal, keys);
    const isSame = next.records.size === journal.records.size;
    return isSame && onDisk !== 'outdated' ? undefined : await replace(next);
  }

  async function endTemporary(key: string): Promise<StateFailure | undefined> {
    const open = journal.records.get(key);
    if (open?.restoreTo === undefined) return undefined;
    const { restoreTo: written, isFloodLimit, ...rest } = open;
    // Drop the record if the file is back at its original value, so that `reset` does not undo its owner's later changes.
    const isUntouched = rest.writer === undefined && recordedOriginal(rest).text.trimEnd() === written;
    return await (isUntouched ? forget(new Set([key])) : record([{ ...rest, written }]));
  }

  return {
    get journal() {
      return journal;
    },
    stale: read?.stale ?? 0,
    record: (records) => serialized(() => record(records)),
    forget: (keys) => serialized(() => forget(keys)),
    endTemporary: (key) => serialized(() => endTemporary(key)),
    writeBack: () => serialized(writeBack),
  };
}

/** Returns a function that runs each change after the previous one has ended. */
function serializer(): <T>(change: () => Promise<T>) => Promise<T> {
  let lastChange: Promise<unknown> = Promise.resolve();
  return async (change) => {
    const done = lastChange.then(change);
    lastChange = done.catch(() => undefined);
    return await done;
  };
}
