import { humanLimit } from '#config/numbers/bytes.ts';
import type { DesiredValue } from '../memory-qos/model.ts';
import { isWrite, type PlanEntry } from '../plan/diff.ts';
import { type FileTree, textOf } from '../tree/file-tree.ts';
import { targetKey } from '../tree/limit-port.ts';
import { compareLimits, formatLimit, limitText, parseLimit } from '../tree/memory-files.ts';
import type { Journal } from './journal.ts';
import { isOwnValue, type JournalRecord } from './journal-record.ts';

/** The records of temporary values that have not been restored yet. */
export function temporaryRecords(journal: Journal): readonly JournalRecord[] {
  return [...journal.records.values()].filter(({ restoreTo }) => restoreTo !== undefined);
}

/** The record of a pod that has a flood limit, or had one recently. */
export function floodLimitRecord(journal: Journal | undefined, cgroup: string): JournalRecord | undefined {
  const record = journal?.records.get(targetKey({ cgroup, file: 'memory.high' }));
  return record?.isFloodLimit === true ? record : undefined;
}

/** The records of each memory.high that throttles, or that temporarily replaces a value that does. A flood limit is neither. */
export function throttleRecords(journal: Journal): readonly JournalRecord[] {
  return [...journal.records.values()].filter(
    ({ file, written, restoreTo, isFloodLimit }) =>
      file === 'memory.high' && isFloodLimit !== true && (written !== 'max' || restoreTo !== undefined),
  );
}

/** The value to restore, if the record is of a temporary value above it; otherwise undefined. */
export function raisedFromBytes({ written, restoreTo }: JournalRecord): bigint | undefined {
  if (restoreTo === undefined) return undefined;
  const [raised, original] = [parseLimit(written), parseLimit(restoreTo)];
  return raised !== undefined && typeof original === 'bigint' && compareLimits(raised, original) > 0
    ? original
    : undefined;
}

function temporaryRecord(
  { cgroup, file, desired }: PlanEntry,
  journal: Journal,
  tree: Pick<FileTree, 'inodeOf'>,
): JournalRecord | undefined {
  const record = cgroup === null ? undefined : journal.records.get(targetKey({ cgroup, file }));
  return record?.restoreTo === desired && tree.inodeOf(record.cgroup) === record.inode ? record : undefined;
}

/**
 * Keeps a temporary value while it replaces the desired one, so that it is neither reported as drift nor repaired. Once the plan
 * wants another value, as after a resize, the file is written, and the record of that write replaces the temporary one.
 */
export function keepTemporaryValue(
  entry: PlanEntry,
  journal: Journal | undefined,
  tree: Pick<FileTree, 'inodeOf'>,
): PlanEntry {
  const record = journal !== undefined && isWrite(entry) ? temporaryRecord(entry, journal, tree) : undefined;
  if (record === undefined) return entry;
  if (record.isFloodLimit === true)
    return {
      ...entry,
      action: 'keep',
      reason: 'limited: it has a flood limit, which an enforcing agent adjusts and lifts',
    };
  const plannedBytes = entry.current === record.written ? raisedFromBytes(record) : undefined;
  if (plannedBytes === undefined)
    return { ...entry, action: 'keep', reason: `${entry.reason}; the agent is about to rewrite it` };
  const reason = `relieved: the agent has raised it from ${humanLimit(plannedBytes)} to prevent a stall`;
  return { ...entry, desired: record.written, action: 'keep', reason };
}

/**
 * The writes of `max` where a temporary `max` replaces a memory.high that is no longer planned. The file is already correct, but
 * only a write clears the temporary record, which would otherwise bring the throttle back.
 */
export function endFormerThrottles(desired: readonly DesiredValue[], journal: Journal): readonly PlanEntry[] {
  const lifted = temporaryRecords(journal).filter(({ written }) => written === 'max');
  if (lifted.length === 0) return [];
  const cgroups = new Set<string | null>(lifted.map(({ cgroup }) => cgroup));
  return desired
    .filter((value) => value.file === 'memory.high' && value.desired === 'max' && cgroups.has(value.cgroup))
    .map((value): PlanEntry => ({ ...value, current: 'max', desired: 'max', action: 'write' }));
}

/**
 * The writes that repeat each memory.high that is as planned but not in the journal, as after the journal was lost. They record the
 * value, and only a recorded value is lifted.
 */
export function adoptThrottles(
  desired: readonly DesiredValue[],
  journal: Journal,
  tree: Pick<FileTree, 'readFile'>,
): readonly PlanEntry[] {
  return desired.flatMap((value): PlanEntry[] => {
    const { cgroup, file } = value;
    if (cgroup === null || file !== 'memory.high' || value.desired === 'max') return [];
    const [key, text] = [targetKey({ cgroup, file }), formatLimit(value.desired)];
    if (journal.records.has(key) || limitText(textOf(tree, key)) !== text) return [];
    const reason = `adopted: it was already as planned, but not in the journal; ${value.reason}`;
    return [{ ...value, current: text, desired: text, action: 'write', reason, isAdoption: true }];
  });
}

/**
 * Whether a file with this content still has a memory.high that nodeqos wrote. That includes a record of `max` whose write never
 * happened because the agent was killed.
 */
export function isOwnThrottle(record: JournalRecord, text: string | null): boolean {
  return record.file === 'memory.high' && text !== null && text !== 'max' && isOwnValue(record, text);
}

/** The records of the cgroups that have a memory.high of nodeqos at this moment. */
export function throttlesInForce(journal: Journal, tree: FileTree): readonly JournalRecord[] {
  return [...journal.records.values()].filter(
    (record) =>
      record.file === 'memory.high' &&
      isOwnThrottle(record, limitText(textOf(tree, `${record.cgroup}/memory.high`))),
  );
}
