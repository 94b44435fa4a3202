import type { JournalFile } from '../../../cgroup/disk/journal-file.ts';
import type { StateFailure } from '../../../cgroup/disk/state-files.ts';
import type { LimitFiles, LimitRead, LimitTarget } from '../../../cgroup/tree/limit-port.ts';
import { type ApplyPorts, type WriteResult, writeInOrder } from '../../../cgroup/write/apply.ts';
import { type JournalRecord, targetKey } from '../../../cgroup/write/journal.ts';
import { type ResetWrite, restorations } from '../../../cgroup/write/reset.ts';

/** What became of putting back everything that the journal holds. */
export interface Restored {
  readonly results: readonly WriteResult<ResetWrite>[];
  /** How many files read as before nodeqos already. */
  readonly unchanged: number;
  /** What somebody else had changed since nodeqos wrote it, and was put back all the same. */
  readonly changedByOthers: readonly JournalRecord[];
  /** Why the journal still holds what is put back; undefined when it does not. */
  readonly notForgotten: StateFailure | undefined;
}

interface RestorePorts extends Pick<ApplyPorts, 'files' | 'interrupted'> {
  readonly journal: JournalFile;
  /** Called before the first write and after each. */
  readonly onProgress?: (done: number, total: number) => void;
}

/** Puts back what the journal holds, and takes what is done with out of it; what failed stays for the next time. */
export async function restoreJournal(ports: RestorePorts): Promise<Restored> {
  const { files, journal } = ports;
  const records = journal.journal;
  const found = restorations(records, await readLimits([...records.records.values()], files));
  const results: Restored['results'][number][] = [];
  ports.onProgress?.(0, found.writes.length);
  for (const write of found.writes) {
    results.push(...(await writeInOrder([write], ports)));
    ports.onProgress?.(results.length, found.writes.length);
  }
  const done = results.filter(({ outcome }) => outcome !== 'failed').map(({ write }) => targetKey(write));
  const notForgotten = await journal.forget(new Set([...found.done.map(targetKey), ...done]));
  const { unchanged, changedByOthers } = found;
  return { results, unchanged, changedByOthers, notForgotten };
}

/** What each of these files reads, by `targetKey`. */
export async function readLimits(
  places: readonly LimitTarget[],
  files: LimitFiles,
): Promise<ReadonlyMap<string, LimitRead>> {
  const looks = new Map<string, LimitRead>();
  for (const place of places) {
    looks.set(targetKey(place), await files.read(place));
  }
  return looks;
}
