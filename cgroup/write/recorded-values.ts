// Decides which writes the journal already covers. They need no disk, so a full one does not keep the agent from repairing a reset.

import { entryKey, type PlanEntry } from '../plan/diff.ts';
import type { FileTree } from '../tree/file-tree.ts';
import { targetKey } from '../tree/limit-port.ts';
import { isBelow, isThrottle, WRITABLE_FILES } from '../tree/memory-files.ts';
import { type Journal, printRecords, recordWrites } from './journal.ts';
import type { JournalRecord } from './journal-record.ts';
import { memoryMaxOf } from './resizes.ts';

/**
 * Whether the file's last record is of this same write, so that `reset` can undo it without a new one. A record of a write through
 * systemd also covers a direct write, but a record of a temporary value covers none. Nor does a throttle's: relief raises it without
 * waiting for the disk, and a repair would then undo that raise.
 */
export function isRecorded(write: JournalRecord, journal: Journal | undefined): boolean {
  const last = journal?.records.get(targetKey(write));
  return (
    last?.inode === write.inode &&
    last.written === write.written &&
    last.memoryMax === write.memoryMax &&
    isRepeatable(last) &&
    (write.writer === undefined || write.writer === last.writer)
  );
}

/** Whether a record is worth a write to the disk. Even one of a recorded write can bring news, such as another original value. */
export function addsToJournal(write: JournalRecord, journal: Journal | undefined): boolean {
  if (journal === undefined || !isRecorded(write, journal)) return true;
  const keys = WRITABLE_FILES.map((file) => targetKey({ cgroup: write.cgroup, file }));
  const earlier = keys.flatMap((key) => journal.records.get(key) ?? []);
  const before = recordWrites({ ...journal, records: new Map() }, earlier);
  // `previous` only tells whether the last write happened, which does not matter for a write of the same value.
  const printed = ({ records }: Journal): string =>
    printRecords([...records.values()].map((record) => ({ ...record, previous: undefined })));
  return printed(recordWrites(before, [write])) !== printed(before);
}

/**
 * The writes that are possible while the journal takes no new record: those of values that it has already. A memory.low whose planned
 * value is not among them gets its last recorded value back, since outdated protection is better than none.
 */
export function recordedRepairs(
  differing: readonly PlanEntry[],
  journal: Journal | undefined,
  tree: FileTree,
): readonly PlanEntry[] {
  return differing.flatMap((entry): readonly PlanEntry[] => {
    const { file, current, desired } = entry;
    const last = journal?.records.get(entryKey(entry));
    if (
      last === undefined ||
      current === last.written ||
      !isRepeatable(last) ||
      !isOfPresentCgroup(last, tree)
    )
      return [];
    if (desired === last.written) return [entry];
    const isLowered = file === 'memory.low' && isBelow(current, last.written) && isBelow(current, desired);
    const reason = 'the last value in the journal, since the planned one cannot be recorded';
    return isLowered ? [{ ...entry, desired: last.written, reason }] : [];
  });
}

function isRepeatable({ file, written, restoreTo }: JournalRecord): boolean {
  return restoreTo === undefined && !isThrottle(file, written);
}

function isOfPresentCgroup({ cgroup, inode, isService, memoryMax }: JournalRecord, tree: FileTree): boolean {
  return tree.inodeOf(cgroup) === inode && (isService === true || memoryMax === memoryMaxOf(cgroup, tree));
}
