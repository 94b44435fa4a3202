// Handles external resets: another program puts a protection back to 0, or to the smaller value that its unit declares. Whenever a
// unit is updated, systemd rewrites its files and those of its slice from the units' properties, and a kubelet updates its slices
// every minute. That is a side effect and not a conflict with another writer, so repairs never pause for it. Messages and audit
// records just say "reset"; the code says "external reset", to tell it from the command.
import type { PlanEntry } from '../plan/diff.ts';
import { isBelow, isProtectionFile, limitText } from '../tree/memory-files.ts';
import type { JournalRecord } from './journal-record.ts';

/** The external resets of one file are reported at most this often. */
export const REPORT_INTERVAL_MS = 60 * 60_000;

/** The count of a file's external resets since the last report. */
export interface ExternalResetTally {
  readonly reportedAtMs: number;
  readonly unreported: number;
  readonly lastAtMs: number;
}

/** Whether a memory.min or memory.low has the kernel's default. */
export function isUnprotected({ file, current }: Pick<PlanEntry, 'file' | 'current'>): boolean {
  return isProtectionFile(file) && current === '0';
}

/** Whether a memory.min or memory.low is back at 0, or at the journalled original if that protects less than nodeqos' value. */
export function isExternallyReset(
  entry: Pick<PlanEntry, 'file' | 'current'>,
  record: JournalRecord | undefined,
): boolean {
  if (isUnprotected(entry)) return true;
  if (record === undefined || !isProtectionFile(entry.file) || entry.current !== limitText(record.before))
    return false;
  return isBelow(record.before, record.written);
}

/**
 * Counts an external reset. `count` is set if a report is due: the number of resets since the last report, including this one.
 * Nearly every pod is reset as it starts, so a pod's resets are reported only once they have gone on for the whole interval.
 */
export function tallyExternalReset(
  before: ExternalResetTally | undefined,
  nowMs: number,
  isOfPod: boolean,
): { readonly tally: ExternalResetTally; readonly count: number | undefined } {
  const count = (before?.unreported ?? 0) + 1;
  const reportedAtMs = before?.reportedAtMs ?? (isOfPod ? nowMs : -Infinity);
  return nowMs - reportedAtMs < REPORT_INTERVAL_MS
    ? { tally: { reportedAtMs, unreported: count, lastAtMs: nowMs }, count: undefined }
    : { tally: { reportedAtMs: nowMs, unreported: 0, lastAtMs: nowMs }, count };
}

/** The tally; undefined once the external resets have stopped for the whole interval. */
export function activeTally(
  tally: ExternalResetTally | undefined,
  nowMs: number,
): ExternalResetTally | undefined {
  return tally !== undefined && nowMs - tally.lastAtMs < REPORT_INTERVAL_MS ? tally : undefined;
}
