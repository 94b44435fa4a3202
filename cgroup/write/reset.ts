import { type Change, inWriteOrder } from '../plan/write-order.ts';
import type { LimitRead } from '../tree/limit-port.ts';
import { isOptionalFile, kernelDefault, limitText, parseLimit } from '../tree/memory-files.ts';
import type { LimitWrite, Prepared } from './apply.ts';
import { isOwnValue, type Journal, type JournalRecord, ownerField } from './journal.ts';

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
  /** Files that another writer changed since; they are restored anyway, except those of services. */
  readonly changedByOthers: readonly JournalRecord[];
}

/**
 * Decides what `reset` does with each record: restore the original value if the cgroup is the same and the file differs.
 * Later changes by other writers are overwritten and reported, so that the node returns to its state before nodeqos; only a
 * service keeps such a value.
 * `reads` is keyed by `targetKey`. A value that systemd may have stored is restored through systemd even if the file
 * matches, or the next daemon-reload would bring it back. All others are written directly, regardless of the current
 * setting.
 */
export function restorations(journal: Journal, reads: ReadonlyMap<string, LimitRead>): Restorations {
  const writes: Prepared<ResetWrite>[] = [];
  // These go first: restoring the memory.min of a reserved slice makes systemd store the memory.low that it has then.
  const ofServices: Prepared<ResetWrite>[] = [];
  const done: JournalRecord[] = [];
  const changedByOthers: JournalRecord[] = [];
  let unchanged = 0;
  for (const [key, record] of journal.records) {
    const read = reads.get(key);
    if (read?.kind === 'failed') {
      const write = restoration(record, null);
      writes.push({ kind: 'over', result: { write, outcome: 'failed', error: read.error, code: read.code } });
    } else if (read?.kind !== 'read' || read.inode !== record.inode) {
      done.push(record);
    } else if (read.text === record.before && record.writer === undefined) {
      done.push(record);
      unchanged += 1;
    } else if (record.isService === true && !isOwnValue(record, read.text)) {
      done.push(record);
      changedByOthers.push(record);
    } else {
      const write = restoration(record, limitText(read.text));
      const target = { ...record, writer: record.writer ?? 'cgroupfs' };
      (record.isService === true ? ofServices : writes).push({
        kind: 'ready',
        write,
        target,
        text: record.before,
      });
      if (isOverwritten(record, read.text)) changedByOthers.push(record);
    }
  }
  const ordered = [ofServices, writes].flatMap((some) => inWriteOrder(some, changeOfPrepared));
  return { writes: ordered, done, unchanged, changedByOthers };
}

function isOverwritten({ isService, written, before }: JournalRecord, text: string): boolean {
  return isService !== true && limitText(text) !== written && text !== before;
}

function restoration(record: JournalRecord, current: string | null): ResetWrite {
  const { cgroup, file, inode, before } = record;
  const desired = limitText(before) ?? before.trimEnd();
  return {
    cgroup,
    file,
    inode,
    current,
    desired,
    reason: "the value before nodeqos' first write",
    ...ownerField(record.owner),
  };
}

function changeOfPrepared(prepared: Prepared<ResetWrite>): Change {
  return changeOf(prepared.kind === 'ready' ? prepared.write : prepared.result.write);
}

/** An unknown or invalid value counts as the kernel's default. */
export function changeOf({ cgroup, file, current, desired }: ResetWrite): Change {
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
