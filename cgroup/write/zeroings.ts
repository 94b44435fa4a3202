// Protection that is put back to 0, or to the smaller value that its unit states. Whenever a unit is updated, systemd rewrites its files and those of its slice from the
// units' properties, and a kubelet updates its slices every minute. Nobody insists on that value, so there is no fight to give up.
// Messages and audit records call that a reset. Here that word is kept for the command.
import type { PlanEntry } from '../plan/diff.ts';
import { compareLimits, isProtectionFile, limitText, parseLimit } from '../tree/memory-files.ts';
import type { JournalRecord } from './journal-record.ts';

/** The zeroings of one file are reported at most this often. */
export const REPORT_INTERVAL_MS = 60 * 60_000;

/** The last report of a file's zeroings. */
export interface ZeroingTally {
  readonly reportedAtMs: number;
  readonly unreported: number;
  readonly lastAtMs: number;
}

/** Whether a memory.min or memory.low has the kernel's default. */
export function isUnprotected({ file, current }: Pick<PlanEntry, 'file' | 'current'>): boolean {
  return isProtectionFile(file) && current === '0';
}

/** Whether a memory.min or memory.low is back at 0, or at the journalled original if that protects less than nodeqos' value. */
export function isZeroed(entry: PlanEntry, record: JournalRecord | undefined): boolean {
  if (isUnprotected(entry)) return true;
  if (record === undefined || !isProtectionFile(entry.file) || entry.current !== limitText(record.before))
    return false;
  const [original, written] = [parseLimit(record.before), parseLimit(record.written)];
  return original !== undefined && written !== undefined && compareLimits(original, written) < 0;
}

/**
 * Adds a zeroing. `count` is set if a report is due: the zeroings since the last one, this one included. Nearly every pod is zeroed as
 * it starts, so a pod's zeroings are reported only once they have gone on for the interval.
 */
export function tallyZeroing(
  before: ZeroingTally | undefined,
  nowMs: number,
  isOfPod: boolean,
): { readonly tally: ZeroingTally; readonly count: number | undefined } {
  const count = (before?.unreported ?? 0) + 1;
  const reportedAtMs = before?.reportedAtMs ?? (isOfPod ? nowMs : -Infinity);
  return nowMs - reportedAtMs < REPORT_INTERVAL_MS
    ? { tally: { reportedAtMs, unreported: count, lastAtMs: nowMs }, count: undefined }
    : { tally: { reportedAtMs: nowMs, unreported: 0, lastAtMs: nowMs }, count };
}

/** The tally, unless the zeroings have stopped. */
export function activeTally(tally: ZeroingTally | undefined, nowMs: number): ZeroingTally | undefined {
  return tally !== undefined && nowMs - tally.lastAtMs < REPORT_INTERVAL_MS ? tally : undefined;
}
