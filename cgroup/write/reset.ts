import { inWriteOrder, type LimitChange } from '../plan/write-order.ts';
import type { LimitFiles, LimitRead } from '../tree/limit-port.ts';
import { isOptionalFile, kernelDefault, limitText, parseLimit } from '../tree/memory-files.ts';
import type { LimitWrite, Prepared } from './apply.ts';
import { type Journal } from './journal.ts';
import { isOwnValue, type JournalRecord, ownerField } from './journal-record.ts';
import { type Original, presentOriginal, recordedOriginal } from './originals.ts';

/** A value that `reset` writes. */
export interface ResetWrite extends LimitWrite {
  /** The current value without newline; null if it is invalid or unreadable. */
  readonly current: string | null;
  readonly reason: string;
}

/** The result of comparing the journal with the current files. */
export interface Restorations {
  /** In write order; unreadable files are included as failed. */
  readonly writes: readonly Prepared<ResetWrite>[];
  /** Records that can be dropped: the file already has its original value or is gone. */
  readonly done: readonly JournalRecord[];
  /** How many of `done` already have their original value. */
  readonly unchanged: number;
  /** Files that another writer has changed since. They are restored anyway, except those of services. */
  readonly changedByOthers: readonly JournalRecord[];
  /** Each memory.high that gets `max`, because its value for the pod's present size is not known. */
  readonly lifted: readonly JournalRecord[];
}

const NOT_READ: LimitRead = { kind: 'vanished', error: 'the file was not read' };

const REASONS: Readonly<Record<Original['source'], string>> = {
  first: "the value before nodeqos' first write",
  'present-size': "the kubelet's value for the pod's present size",
  'other-writer': 'another writer has updated the original value',
  unknown: "the value for the pod's present size is not known",
};

/**
 * Decides what `reset` does with each record: it restores the original value if the cgroup is the same and the file differs.
 * `reads` is keyed by `targetKey`.
 *
 * Later changes by other writers are overwritten and reported, so that the node returns to its state before nodeqos. Such a change
 * is kept only for a service, or if it has become the file's original (originals.ts). An original that differs from the file's
 * first value is listed as a write even if the file has it already.
 *
 * A value that systemd may have stored is restored through systemd even if the file matches, or the next daemon-reload would bring
 * it back. All others are written directly, regardless of the current setting.
 */
export function restorations(
  journal: Journal,
  reads: ReadonlyMap<string, LimitRead>,
  files: Pick<LimitFiles, 'readMemoryMax'>,
): Restorations {
  const writes: Prepared<ResetWrite>[] = [];
  // Restore the services first, because restoring the memory.min of a reserved slice makes systemd store its current memory.low
  // too.
  const ofServices: Prepared<ResetWrite>[] = [];
  const done: JournalRecord[] = [];
  const changedByOthers: JournalRecord[] = [];
  const lifted: JournalRecord[] = [];
  let unchanged = 0;
  for (const [key, record] of journal.records) {
    const read = reads.get(key) ?? NOT_READ;
    const original = originalOf(record, read, files);
    if (read.kind === 'failed') {
      const write = restoration(record, null, original);
      writes.push({ kind: 'over', result: { write, outcome: 'failed', error: read.error, code: read.code } });
    } else if (read.kind !== 'read' || read.inode !== record.inode) {
      done.push(record);
    } else if (isUntouched(record, read.text, original)) {
      done.push(record);
      unchanged += 1;
    } else if (isAdministrators(record, read.text)) {
      done.push(record);
      changedByOthers.push(record);
    } else {
      const write = restoration(record, limitText(read.text), original);
      const target = { ...record, writer: record.writer ?? 'cgroupfs' };
      (record.isService === true ? ofServices : writes).push({
        kind: 'ready',
        write,
        target,
        text: original.text,
      });
      if (isOverwritten(record, read.text, original)) changedByOthers.push(record);
      if (original.source === 'unknown') lifted.push(record);
    }
  }
  const ordered = [ofServices, writes].flatMap((some) => inWriteOrder(some, changeOfPrepared));
  return { writes: ordered, done, unchanged, changedByOthers, lifted };
}

function originalOf(
  record: JournalRecord,
  read: LimitRead,
  files: Pick<LimitFiles, 'readMemoryMax'>,
): Original {
  return read.kind === 'read'
    ? presentOriginal(record, read.text, files.readMemoryMax?.(record.cgroup))
    : recordedOriginal(record);
}

function isAdministrators(record: JournalRecord, text: string): boolean {
  return record.isService === true && !isOwnValue(record, text);
}

function isUntouched({ before, writer }: JournalRecord, text: string, original: Original): boolean {
  return text === before && text === original.text && writer === undefined;
}

function isOverwritten(record: JournalRecord, text: string, original: Original): boolean {
  const isKnown = isOwnValue(record, text) || text === record.before || text === original.text;
  return record.isService !== true && !isKnown;
}

function restoration(record: JournalRecord, current: string | null, { text, source }: Original): ResetWrite {
  const { cgroup, file, inode } = record;
  const desired = limitText(text) ?? text.trimEnd();
  return {
    cgroup,
    file,
    inode,
    current,
    desired,
    reason: REASONS[source],
    ...ownerField(record.owner),
  };
}

function changeOfPrepared(prepared: Prepared<ResetWrite>): LimitChange {
  return changeOf(prepared.kind === 'ready' ? prepared.write : prepared.result.write);
}

/** An unknown or invalid value counts as the kernel's default. */
export function changeOf({ cgroup, file, current, desired }: ResetWrite): LimitChange {
  const fallback = kernelDefault(file);
  return { cgroup, file, from: parseLimit(current ?? '') ?? fallback, to: parseLimit(desired) ?? fallback };
}

/**
 * The records that `reset --neutral` restores. Optional files have no neutral value: the kernel's defaults would give every
 * container unlimited swap and turn off its group OOM kill. Nor have the services, whose protection may be the administrator's.
 */
export function optionalRecords({ bootId, records }: Journal): Journal {
  return {
    bootId,
    records: new Map(
      [...records].filter(([, { file, isService }]) => isService === true || isOptionalFile(file)),
    ),
  };
}
