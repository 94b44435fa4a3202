// Changes memory.high for a while. The journal is the only state: whoever finds a record with `restoreTo` can undo it.
import type { JournalFile } from '../../../cgroup/disk/journal-file.ts';
import { type LimitFiles, targetKey } from '../../../cgroup/tree/limit-port.ts';
import { limitText } from '../../../cgroup/tree/memory-files.ts';
import { prepareWrites, type WriteResult, writePrepared } from '../../../cgroup/write/apply.ts';
import type { JournalRecord } from '../../../cgroup/write/journal.ts';
import type { RequestedWrite } from '../memory-qos/limit-writes.ts';

export interface JournalledLimits {
  readonly files: LimitFiles;
  readonly journal: Pick<JournalFile, 'journal' | 'record' | 'endTemporary'>;
}

type Result = WriteResult<RequestedWrite>;

/** The record of a cgroup's temporary memory.high, if it has one. */
export function temporaryHigh({ journal }: JournalledLimits, cgroup: string): JournalRecord | undefined {
  const record = journal.journal.records.get(targetKey({ cgroup, file: 'memory.high' }));
  return record?.restoreTo === undefined ? undefined : record;
}

/**
 * Journals and writes a temporary value. A second one keeps the way back of the first. Returns undefined if it was no
 * longer wanted by the time the journal was on disk.
 */
export async function writeTemporary(
  limits: JournalledLimits,
  write: RequestedWrite & { readonly from: string },
  isWanted: () => boolean,
): Promise<Result | undefined> {
  const earlier = temporaryHigh(limits, write.cgroup);
  const isFurtherStep = earlier !== undefined && earlier.inode === write.inode && isOurs(write.from, earlier);
  const { restoreTo = write.from } = isFurtherStep ? earlier : {};
  const record = (records: readonly JournalRecord[]) =>
    limits.journal.record(records.map((one) => ({ ...one, restoreTo })));
  const preparation = await prepareWrites([write], { files: limits.files, journal: { record } });
  if (preparation.kind === 'not-journalled') return { write, outcome: 'failed', error: preparation.message };
  const [prepared] = preparation.writes;
  return prepared !== undefined && isWanted() ? await writePrepared(prepared, limits.files) : undefined;
}

/**
 * Undoes a temporary value, unless another writer has replaced it, and then closes its record. The record stays open if
 * either fails. The file comes first, so that a full disk leaves no pod throttled.
 */
export async function restoreTemporary(
  { files, journal }: JournalledLimits,
  { restoreTo, ...record }: JournalRecord,
  reason: string,
): Promise<Result | undefined> {
  if (restoreTo === undefined) return undefined;
  const { cgroup, file, inode, owner, writer } = record;
  const read = await files.read(record);
  const from = read.kind === 'read' ? limitText(read.text) : null;
  const isDirect = writer === undefined;
  // systemd may have stored the value even if the file does not show it.
  const needsWrite = read.kind === 'failed' || (from === restoreTo ? !isDirect : isOurs(from, record));
  let result: Result | undefined;
  if (needsWrite) {
    const names =
      owner === undefined
        ? { pod: null, container: null }
        : { pod: `${owner.namespace}/${owner.pod}`, container: owner.container };
    const write = { ...names, cgroup, file, from, desired: restoreTo, reason };
    const target = { cgroup, file, inode, ...(isDirect && { writer: 'cgroupfs' as const }) };
    result = await writePrepared({ kind: 'ready', write, target, text: `${restoreTo}\n` }, files);
    if (result.outcome === 'failed') return result;
  }
  await journal.endTemporary(targetKey(record));
  return result;
}

/** Whether a file holds the last temporary value, or the one before it because the last was never written. */
export function isOurs(text: string | null, { written, previous }: JournalRecord): boolean {
  return text === written || (previous !== undefined && text !== null && text === limitText(previous));
}
