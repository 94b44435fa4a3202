import { pathSignature } from '../../../config/watch.ts';
import { Failure } from '../../exit.ts';
import { readInputFile } from '../../observe/input-file.ts';
import type { FollowedSummary, SummaryNow } from '../../peers/kubelet/kubelet-summary.ts';
import type { Clock } from '../../ports.ts';

/** How long a writer may take to fill the file that it has truncated. */
const REWRITE_MS = 2000;

/**
 * A summary in a file, read again when it has changed. While it is rewritten in place, as by `curl > FILE`, the one before
 * stays in use for a moment; its samples keep their times.
 */
export function savedSummary(path: string, clock: Clock): Pick<FollowedSummary, 'now'> {
  let last: { readonly signature: string; readonly now: SummaryNow } | undefined;
  let complete: SummaryNow | undefined;
  let truncatedAtMs: number | undefined;
  return {
    now: () => {
      const signature = pathSignature(path);
      if (last?.signature !== signature) {
        last = { signature, now: readFile(path) };
        truncatedAtMs = isTruncated(last.now) ? (truncatedAtMs ?? clock.nowMs()) : undefined;
        if (truncatedAtMs === undefined) complete = last.now;
      }
      const isBeingWritten = truncatedAtMs !== undefined && clock.nowMs() - truncatedAtMs < REWRITE_MS;
      return isBeingWritten ? (complete ?? last.now) : last.now;
    },
  };
}

function isTruncated({ summary }: SummaryNow): boolean {
  const text = summary?.text.trim();
  return text !== undefined && (text === '' || (text.startsWith('{') && !text.endsWith('}')));
}

function readFile(path: string): SummaryNow {
  try {
    return { summary: readInputFile(path) };
  } catch (error) {
    if (error instanceof Failure) return { summary: undefined, lack: error.message };
    throw error;
  }
}
