// The stored history: in `history/` of the state directory one file a day, with one JSON line for each container.
import * as z from 'zod';
import { MAX_CONTAINERS } from '#agent/decide/sizing/history.ts';
import { NAME_LENGTH } from '#agent/decide/sizing/workload.ts';
import type { ContainerHistory } from '#agent/model/sizing.ts';
import { type FileTree, unreadableFile } from '#cgroup/tree/file-tree.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { parseAs } from '#config/text/json-schemas.ts';

export const HISTORY_DIRECTORY = 'history';
/** The version is in the name, so that no release overwrites what another has stored. */
export const HISTORY_FILE = /^(\d{4}-\d{2}-\d{2})\.v(\d+)\.jsonl$/;

export function historyFileOf(day: string): string {
  return `${day}.v1.jsonl`;
}

const amount = z.int().nonnegative().transform(BigInt);
const LATEST_DATE_MS = 8.64e15;
const milliseconds = z.number().nonnegative().max(LATEST_DATE_MS);

const text = z.string().max(NAME_LENGTH);
const flag = z.literal(true).optional();

/** The agent writes no day that is larger, and reading one could exceed its memory limit. */
const MAX_FILE_BYTES = 4 * 1024 * 1024;

/** A field is only ever added as an optional one, so that each release opens the files of every other. */
const LINE: z.ZodType<ContainerHistory> = z.object({
  namespace: text,
  kind: text,
  workload: text,
  container: text,
  pod: text,
  requestBytes: amount.optional(),
  limitBytes: amount.optional(),
  isGuaranteed: z.boolean(),
  isCritical: flag,
  ownerGroup: text.optional(),
  isOnlyReplica: flag,
  run: text.optional(),
  podStartMs: milliseconds.optional(),
  isInit: flag,
  template: text.optional(),
  isFromHelm: flag,
  firstSeenMs: milliseconds,
  lastSeenMs: milliseconds,
  watchedMs: milliseconds,
  heldBytes: amount,
  neededBytes: amount,
  mostBytes: amount.optional(),
  peakBytes: amount.optional(),
  unjudgedCacheBytes: amount.optional(),
  hugetlbBytes: amount.optional(),
  settledBytes: amount.optional(),
  hasStart: flag,
  hasRunAgain: flag,
  wasCutShort: flag,
  hasOtherOomKill: flag,
  thrashedAtBytes: amount.optional(),
  isGrowing: z.boolean().optional(),
  refaultedBytes: amount.optional(),
  stalledUs: amount.optional(),
  highEvents: amount.optional(),
  oomKills: z.int().nonnegative(),
  oomLimitBytes: amount.optional(),
});

export interface StoredHistory {
  /** Oldest day first. */
  readonly histories: readonly ContainerHistory[];
  readonly warnings: readonly Warning[];
}

/** The files of the days from `firstDay` on, oldest first. */
export function historyFiles(directory: FileTree, firstDay = ''): readonly string[] | Warning {
  const listing = directory.readDirectory('');
  if (listing.kind === 'missing') return [];
  if (listing.kind === 'failed') {
    const { message } = unreadableFile(directory, '', '', listing.code);
    return warning(
      'history-unreadable',
      `${message}; to use the agent's history, run this as root or as the agent's user`,
    );
  }
  return listing.files.filter((name) => HISTORY_FILE.test(name) && name >= firstDay);
}

/** Checks the file's size without reading it. */
export function isOversized(directory: FileTree, name: string): boolean {
  return (directory.sizeOf?.(name) ?? 0) > MAX_FILE_BYTES;
}

/** Reads one day's file. A damaged line is skipped with a warning, and the other lines are kept. */
export function readHistoryFile(directory: FileTree, name: string): StoredHistory {
  const without = (why: string): StoredHistory => ({
    histories: [],
    warnings: [warning('history-unreadable', why)],
  });
  if (HISTORY_FILE.exec(name)?.[2] !== '1')
    return without(`${directory.nameOf(name)} is of a newer nodeqos, and is left out`);
  const tooLarge = without(`${directory.nameOf(name)} is larger than any day's history, and is left out`);
  if (isOversized(directory, name)) return tooLarge;
  const read = directory.readFile(name);
  if (read.kind === 'missing') return { histories: [], warnings: [] };
  if (read.kind === 'failed')
    return without(`${unreadableFile(directory, name, '', read.code).message}; that day is left out`);
  const all = read.text.split('\n', 2 * MAX_CONTAINERS);
  if (read.text.length > MAX_FILE_BYTES || all.length === 2 * MAX_CONTAINERS) return tooLarge;
  const lines = all.filter((line) => line.trim() !== '');
  const histories = lines.flatMap((line) => parseAs(LINE, line) ?? []);
  const damaged = `${directory.nameOf(name)}: ${lines.length - histories.length} of ${lines.length} lines are damaged, and are left out`;
  return {
    histories,
    warnings: histories.length === lines.length ? [] : [warning('history-damaged', damaged)],
  };
}
