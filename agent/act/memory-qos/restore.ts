import type { JournalFile } from '#cgroup/disk/journal-file.ts';
import type { StateFailure } from '#cgroup/disk/state-files.ts';
import { type LimitFiles, type LimitRead, type LimitTarget, targetKey } from '#cgroup/tree/limit-port.ts';
import { isOptionalFile } from '#cgroup/tree/memory-files.ts';
import { type ApplyPorts, type WriteResult, writeInOrder } from '#cgroup/write/apply.ts';
import { type Journal } from '#cgroup/write/journal.ts';
import { type ResetWrite, type Restorations, restorations } from '#cgroup/write/reset.ts';

/** The result of restoring the journalled values. */
export interface RestoreResult extends Pick<Restorations, 'unchanged' | 'changedByOthers' | 'lifted'> {
  readonly results: readonly WriteResult<ResetWrite>[];
  /** Why the restored records could not be removed from the journal. */
  readonly notForgotten: StateFailure | undefined;
}

interface RestorePorts extends Pick<ApplyPorts, 'files' | 'interrupted'> {
  readonly journal: Omit<JournalFile, 'endTemporary' | 'writeBack'>;
  /** Called before the first write and after each. */
  readonly onProgress?: (done: number, total: number) => void;
}

/** Restores the journalled values and removes their records; failed ones stay for the next attempt. */
export async function restoreJournal(
  ports: RestorePorts,
  records: Journal = ports.journal.journal,
): Promise<RestoreResult> {
  const { files, journal } = ports;
  const found = restorations(records, await readLimits([...records.records.values()], files), files);
  const results: RestoreResult['results'][number][] = [];
  ports.onProgress?.(0, found.writes.length);
  for (const write of found.writes) {
    results.push(...(await writeInOrder([write], ports)));
    ports.onProgress?.(results.length, found.writes.length);
  }
  // Retry the units whose optional files were just restored. Those files come last, and until then their unit cannot be set through
  // systemd.
  const unblocked = new Set(
    results.filter(({ write }) => isOptionalFile(write.file)).map(({ write }) => write.cgroup),
  );
  for (const [index, write] of found.writes.entries()) {
    const retry = async (again: typeof write): Promise<void> => {
      if (results[index]?.code === 'EBUSY') results.splice(index, 1, ...(await writeInOrder([again], ports)));
    };
    if (write.kind !== 'ready') continue;
    if (unblocked.has(write.target.cgroup)) await retry(write);
    // After a resize, the unit already has the runtime's properties. So write the file directly if the unit still cannot be set,
    // rather than fail every later reset.
    if (write.text !== records.records.get(targetKey(write.target))?.before)
      await retry({ ...write, target: { ...write.target, writer: 'cgroupfs' } });
  }
  const done = results.filter(({ outcome }) => outcome !== 'failed').map(({ write }) => targetKey(write));
  const notForgotten = await journal.forget(new Set([...found.done.map(targetKey), ...done]));
  const { unchanged, changedByOthers, lifted } = found;
  return { results, unchanged, changedByOthers, lifted, notForgotten };
}

/** Reads these files, and returns their contents by `targetKey`. */
export async function readLimits(
  places: readonly LimitTarget[],
  files: LimitFiles,
): Promise<ReadonlyMap<string, LimitRead>> {
  const reads = new Map<string, LimitRead>();
  for (const place of places) {
    reads.set(targetKey(place), await files.read(place));
  }
  return reads;
}
