// Changes memory.high for a while. The journal is the only state: whoever finds a record with `restoreTo` can undo it.

import type { JournalFile } from '../../../cgroup/disk/journal-file.ts';
import { type LimitFiles, targetKey } from '../../../cgroup/tree/limit-port.ts';
import { limitText } from '../../../cgroup/tree/memory-files.ts';
import {
  type JournalFailure,
  type JournalPort,
  prepareWrites,
  type WriteResult,
  writeInOrder,
  writePrepared,
} from '../../../cgroup/write/apply.ts';
import type { CgroupOwner, JournalRecord } from '../../../cgroup/write/journal.ts';
import { throttleRecords } from '../../../cgroup/write/temporary.ts';
import { finishesWithin } from '../../deadline.ts';
import { ownerName } from '../../decide/pods/pod.ts';
import type { Clock } from '../../ports.ts';
import type { RequestedWrite } from '../memory-qos/limit-writes.ts';

export interface JournalledLimits {
  readonly files: LimitFiles;
  readonly journal: Pick<JournalFile, 'journal' | 'record' | 'endTemporary'>;
}

/** A temporary value. Without `restoreTo`, the way back is that of an earlier temporary value, or else to `from`. */
export type TemporaryWrite = RequestedWrite & { readonly from: string; readonly restoreTo?: string };

type Result = WriteResult<RequestedWrite>;

/** How long a stalled container waits for the disk. */
const JOURNAL_WAIT_MS = 200;

/** The record of a cgroup's memory.high, if nodeqos has written that. */
export function highRecord({ journal }: JournalledLimits, cgroup: string): JournalRecord | undefined {
  return journal.journal.records.get(targetKey({ cgroup, file: 'memory.high' }));
}

/** The same while its value is temporary. */
export function temporaryHigh(limits: JournalledLimits, cgroup: string): JournalRecord | undefined {
  const record = highRecord(limits, cgroup);
  return record?.restoreTo === undefined ? undefined : record;
}

/** Journals and writes a temporary value. Returns undefined if it was no longer wanted by the time the journal was on disk. */
export async function writeTemporary(
  limits: JournalledLimits,
  write: TemporaryWrite,
  isWanted: () => boolean,
): Promise<Result | undefined> {
  const earlier = temporaryHigh(limits, write.cgroup);
  const isFurtherStep = earlier !== undefined && earlier.inode === write.inode && isOurs(write.from, earlier);
  const restoreTo = write.restoreTo ?? (isFurtherStep ? earlier.restoreTo : undefined) ?? write.from;
  const record = (records: readonly JournalRecord[]) =>
    limits.journal.record(records.map((one) => ({ ...one, restoreTo })));
  const preparation = await prepareWrites([write], { files: limits.files, journal: { record } });
  if (preparation.kind === 'not-journalled') return { write, outcome: 'failed', error: preparation.message };
  const [prepared] = preparation.writes;
  return prepared !== undefined && isWanted() ? await writePrepared(prepared, limits.files) : undefined;
}

/**
 * The same for a raise. Where the journal has the file's first value already, `reset` loses nothing without the new record,
 * so a disk that is full or slow does not keep the container stalled.
 */
export async function writeRaise(
  limits: JournalledLimits,
  write: TemporaryWrite,
  isWanted: () => boolean,
  clock: Clock,
): Promise<Result | undefined> {
  if (highRecord(limits, write.cgroup)?.inode !== write.inode)
    return await writeTemporary(limits, write, isWanted);
  const record: JournalPort['record'] = async (records): Promise<JournalFailure | undefined> => {
    await finishesWithin(limits.journal.record(records), JOURNAL_WAIT_MS, clock);
    return undefined;
  };
  return await writeTemporary(
    { files: limits.files, journal: { ...limits.journal, record } },
    write,
    isWanted,
  );
}

/**
 * Undoes a temporary value, unless another writer has replaced it, and then closes its record. The record stays open if
 * either fails. The file comes first, so that a full disk leaves no pod throttled.
 */
export async function restoreTemporary(
  { files, journal }: JournalledLimits,
  { restoreTo, ...record }: JournalRecord,
  reason: string,
): Promise<Result | undefined> {
  if (restoreTo === undefined) return undefined;
  const { cgroup, file, inode, owner, writer } = record;
  const read = await files.read(record);
  const from = read.kind === 'read' ? limitText(read.text) : null;
  // systemd may have stored the value even if the file does not show it.
  const needsWrite =
    read.kind === 'failed' || (from === restoreTo ? writer !== undefined : isOurs(from, record));
  let result: Result | undefined;
  if (needsWrite) {
    const write = { ...namesOf(owner), cgroup, file, from, desired: restoreTo, reason };
    // By the way that it came: what systemd has stored, it writes again at its next reload.
    const target = { cgroup, file, inode, writer: writer ?? 'cgroupfs' };
    result = await writePrepared({ kind: 'ready', write, target, text: `${restoreTo}\n` }, files);
    if (result.outcome === 'failed') return result;
  }
  await journal.endTemporary(targetKey(record));
  return result;
}

/**
 * Takes every memory.high of nodeqos off, for the time without an agent to relieve it. A relieved cgroup stays on record
 * as such, so that the next run does not throttle it again. The journal has each file's first value already, so the values
 * go even if it cannot be written.
 */
export async function liftThrottles(limits: JournalledLimits, reason: string): Promise<readonly Result[]> {
  const { files, journal } = limits;
  const writes: RequestedWrite[] = [];
  for (const record of throttleRecords(journal.journal)) {
    const { cgroup, file, inode, owner } = record;
    const read = await files.read(record);
    const from = read.kind === 'read' ? limitText(read.text) : null;
    // At `max`, the value may still be on its way, or stored in systemd.
    if (record.written !== 'max' && (from === 'max' || isOurs(from, record)))
      writes.push({ ...namesOf(owner), cgroup, file, inode, from, desired: 'max', reason });
  }
  const record: JournalPort['record'] = async (records): Promise<JournalFailure | undefined> => {
    await journal.record(
      records.map((one) => {
        const restoreTo = temporaryHigh(limits, one.cgroup)?.restoreTo;
        return restoreTo === undefined ? one : { ...one, restoreTo };
      }),
    );
    return undefined;
  };
  const preparation = await prepareWrites(writes, { files, journal: { record } });
  const prepared = preparation.kind === 'prepared' ? preparation.writes : [];
  return await writeInOrder(prepared, { files, interrupted: () => false });
}

/** Whether a file holds the last value of its record, or the one before it because the last was never written. */
export function isOurs(text: string | null, { written, previous }: JournalRecord): boolean {
  return text === written || (previous !== undefined && text !== null && text === limitText(previous));
}

function namesOf(owner: CgroupOwner | undefined): Pick<RequestedWrite, 'pod' | 'container'> {
  return owner === undefined
    ? { pod: null, container: null }
    : { pod: ownerName(owner), container: owner.container };
}
