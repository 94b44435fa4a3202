// The writes that set, restore and lift a temporary memory.high, for the agent and for `reset --after-stop`.

import { finishesWithin } from '#agent/deadline.ts';
import { ownerName } from '#agent/decide/pods/pod.ts';
import type { Clock } from '#agent/ports.ts';
import { type LimitFiles, targetKey } from '#cgroup/tree/limit-port.ts';
import { limitText } from '#cgroup/tree/memory-files.ts';
import {
  type JournalFailure,
  type Preparation,
  type Prepared,
  prepareWrites,
  type WriteResult,
  writeInOrder,
  writePrepared,
} from '#cgroup/write/apply.ts';
import type { Journal } from '#cgroup/write/journal.ts';
import { type CgroupOwner, isOwnValue, type JournalRecord } from '#cgroup/write/journal-record.ts';
import { isOutgrown } from '#cgroup/write/originals.ts';
import { isOwnThrottle } from '#cgroup/write/temporary.ts';
import type { LimitWritePorts, RequestedWrite } from './limit-writes.ts';

/** The longest that the writes wait for the journal to reach the disk, since a container may be stalled meanwhile. */
export const JOURNAL_WAIT_MS = 200;

export const NO_JOURNAL = 'the lock or the journal is unavailable, so the value could not be restored later';

/** Which memory.high values to lift: all that nodeqos wrote, or only those computed for a limit that has since been raised. */
export type LiftScope = 'all' | 'outgrown';

interface LiftPorts {
  readonly files: LimitWritePorts['files'];
  readonly journal: LimitWritePorts['journal'] & { readonly journal: Journal };
}

interface LiftResult {
  readonly results: readonly WriteResult<RequestedWrite>[];
  /** Resolves once the journal is on disk. The writes may have gone ahead before that. */
  readonly recorded?: Promise<unknown>;
}

type Recording = Promise<JournalFailure | undefined>;

/** Gives each write a new record. `wait` decides how long the writes wait for the journal, and whether its failure stops them. */
export async function prepareTemporary(
  writes: readonly RequestedWrite[],
  { files, journal }: LimitWritePorts,
  wait: (recording: Recording) => Recording,
): Promise<Preparation<RequestedWrite>> {
  const record = (records: readonly JournalRecord[]): Recording => wait(journal.record(records));
  return await prepareWrites(writes, { files, journal: { record } });
}

/** Undoes a temporary value, unless another writer has replaced it. If the limit has been raised meanwhile, it writes `max`. */
export async function restoreTemporary(
  files: LimitFiles,
  { restoreTo, ...record }: JournalRecord,
  reason: string,
): Promise<WriteResult<RequestedWrite> | undefined> {
  if (restoreTo === undefined) return undefined;
  const { cgroup, file, inode, owner, writer } = record;
  const read = await files.read(record);
  const from = read.kind === 'read' ? limitText(read.text) : null;
  // systemd may have stored the value even if the file does not show it.
  const needsWrite =
    read.kind === 'failed' ||
    (from === restoreTo ? writer !== undefined : from !== null && isOwnValue(record, from));
  const desired = isOutgrown(record, files.readMemoryMax?.(cgroup)) ? 'max' : restoreTo;
  const write = { ...namesOf(owner), cgroup, file, from, desired, reason };
  // Restore through the writer that set the value, since systemd would write its stored value again at its next reload.
  const target = { cgroup, file, inode, writer: writer ?? 'cgroupfs' };
  return needsWrite
    ? await writePrepared({ kind: 'ready', write, target, text: `${desired}\n` }, files)
    : undefined;
}

/**
 * Writes `max` in place of the memory.high values that nodeqos wrote. A relieved cgroup stays marked as relieved in the journal,
 * so that the next run does not throttle it again. The journal already has each file's original value, so the writes go ahead
 * even if the journal cannot be written, or is slow.
 */
export async function liftThrottles(
  limits: LiftPorts,
  reason: string,
  clock: Clock,
  which: LiftScope = 'all',
): Promise<LiftResult> {
  const { files, journal } = limits;
  const { records: earlier } = journal.journal;
  const writes = await liftWrites(journal.journal, files, reason, which);
  let recorded: Promise<unknown> | undefined;
  const preparation = await prepareTemporary(writes, limits, async (recording) => {
    recorded = recording;
    await finishesWithin(recording, JOURNAL_WAIT_MS, clock);
    return undefined;
  });
  const prepared = preparation.kind === 'prepared' ? preparation.writes : [];
  const routed = prepared.map((one) => withOriginalWriter(one, earlier));
  return { results: await writeInOrder(routed, { files, interrupted: () => false }), recorded };
}

/** The writes that `liftThrottles` would make. */
export async function liftWrites(
  { records }: Journal,
  files: LiftPorts['files'],
  reason: string,
  which: LiftScope = 'all',
): Promise<readonly RequestedWrite[]> {
  const writes: RequestedWrite[] = [];
  for (const record of records.values()) {
    const { cgroup, file, inode, owner, written, restoreTo, isFloodLimit } = record;
    if (file !== 'memory.high') continue;
    if (which === 'outgrown' && !isOutgrown(record, files.readMemoryMax?.(cgroup))) continue;
    const read = await files.read(record);
    const from = read.kind === 'read' ? limitText(read.text) : null;
    // Write even if the file reads `max`: the journalled value may still be in flight, or stored in systemd.
    // Neither is true of a flood limit, whose record outlasts it.
    if (from === 'max' ? written !== 'max' && isFloodLimit !== true : isOwnThrottle(record, from))
      writes.push({
        ...namesOf(owner),
        owner,
        cgroup,
        file,
        inode,
        from,
        desired: 'max',
        restoreTo,
        isFloodLimit,
        reason,
      });
  }
  return writes;
}

/**
 * Lifts a value through systemd if it was written that way, even if `memoryQos.writer` has changed since. Otherwise systemd would
 * write its stored value again at its next reload.
 */
function withOriginalWriter<W>(prepared: Prepared<W>, records: Journal['records']): Prepared<W> {
  return prepared.kind === 'ready' && records.get(targetKey(prepared.target))?.writer === 'systemd'
    ? { ...prepared, target: { ...prepared.target, writer: 'systemd' } }
    : prepared;
}

/** The names of a cgroup's owner, as an audit record gives them. */
export function namesOf(owner: CgroupOwner | undefined): Pick<RequestedWrite, 'pod' | 'container'> {
  return { pod: owner === undefined ? null : ownerName(owner), container: owner?.container ?? null };
}
