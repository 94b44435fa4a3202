import { finishesWithin } from '#agent/deadline.ts';
import { ownerName } from '#agent/decide/pods/pod.ts';
import type { Clock } from '#agent/ports.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import { limitText } from '#cgroup/tree/memory-files.ts';
import { type Prepared, prepareWrites, type WriteResult, writeInOrder } from '#cgroup/write/apply.ts';
import type { Journal } from '#cgroup/write/journal.ts';
import type { CgroupOwner, JournalRecord } from '#cgroup/write/journal-record.ts';
import { isOutgrown } from '#cgroup/write/originals.ts';
import { isOwnThrottle } from '#cgroup/write/temporary.ts';
import type { LimitWritePorts, RequestedWrite } from './limit-writes.ts';

/** How long a stalled container waits for the disk. */
export const JOURNAL_WAIT_MS = 200;

/** Every memory.high of nodeqos, or only those that were written for a smaller limit. */
export type Lifted = 'all' | 'outgrown';

interface LiftPorts {
  readonly files: LimitWritePorts['files'];
  readonly journal: LimitWritePorts['journal'] & { readonly journal: Journal };
}

interface LiftResult {
  readonly results: readonly WriteResult<RequestedWrite>[];
  /** Resolves once the journal is on disk, which the writes have not waited for. */
  readonly recorded?: Promise<unknown>;
}

/**
 * Writes `max` in place of nodeqos' values of memory.high. A relieved cgroup stays on record as such, so that the next run does not
 * throttle it again. The journal has each file's first value already, so the values go even if it cannot be written, or not in time.
 */
export async function liftThrottles(
  limits: LiftPorts,
  reason: string,
  clock: Clock,
  which: Lifted = 'all',
): Promise<LiftResult> {
  const { files, journal } = limits;
  const { records: earlier } = journal.journal;
  const writes = await liftWrites(journal.journal, files, reason, which);
  let recorded: Promise<unknown> | undefined;
  const record = async (records: readonly JournalRecord[]): Promise<undefined> => {
    recorded = journal.record(
      records.map((one) => ({ ...one, restoreTo: earlier.get(targetKey(one))?.restoreTo })),
    );
    await finishesWithin(recorded, JOURNAL_WAIT_MS, clock);
  };
  const preparation = await prepareWrites(writes, { files, journal: { record } });
  const prepared = preparation.kind === 'prepared' ? preparation.writes : [];
  const routed = prepared.map((one) => byItsEarlierRoute(one, earlier));
  return { results: await writeInOrder(routed, { files, interrupted: () => false }), recorded };
}

/** The writes that `liftThrottles` would make. */
export async function liftWrites(
  { records }: Journal,
  files: LiftPorts['files'],
  reason: string,
  which: Lifted = 'all',
): Promise<readonly RequestedWrite[]> {
  const writes: RequestedWrite[] = [];
  for (const record of records.values()) {
    const { cgroup, file, inode, owner, written } = record;
    if (file !== 'memory.high') continue;
    if (which === 'outgrown' && !isOutgrown(record, files.readMemoryMax?.(cgroup))) continue;
    const read = await files.read(record);
    const from = read.kind === 'read' ? limitText(read.text) : null;
    // At `max`, the value may still be on its way, or stored in systemd.
    if (from === 'max' ? written !== 'max' : isOwnThrottle(record, from))
      writes.push({ ...namesOf(owner), owner, cgroup, file, inode, from, desired: 'max', reason });
  }
  return writes;
}

/** systemd writes what it has stored again at its next reload, even if `memoryQos.writer` has changed since. */
function byItsEarlierRoute<W>(prepared: Prepared<W>, records: Journal['records']): Prepared<W> {
  return prepared.kind === 'ready' && records.get(targetKey(prepared.target))?.writer === 'systemd'
    ? { ...prepared, target: { ...prepared.target, writer: 'systemd' } }
    : prepared;
}

/** The names of a cgroup's owner, as an audit record gives them. */
export function namesOf(owner: CgroupOwner | undefined): Pick<RequestedWrite, 'pod' | 'container'> {
  return { pod: owner === undefined ? null : ownerName(owner), container: owner?.container ?? null };
}
