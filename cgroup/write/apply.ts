import type {
  LimitFiles,
  LimitTarget,
  LimitWriteResult,
  LimitWriter,
  PinnedLimitTarget,
  WriteRoute,
} from '../tree/limit-port.ts';
import type { Journal } from './journal.ts';
import { type CgroupOwner, type JournalRecord, ownerField } from './journal-record.ts';
import type { ListedOriginal } from './originals.ts';
import { addsToJournal, isRecorded } from './recorded-values.ts';

/** One write of a plan. `desired` is the value as the kernel prints it, without a newline: whole pages, or `max`. */
export interface LimitWrite extends LimitTarget, ListedOriginal {
  readonly desired: string;
  readonly owner?: CgroupOwner;
  readonly isService?: true;
  /** Set if `desired` is temporary: the value to put back. */
  readonly restoreTo?: string;
  readonly isFloodLimit?: true;
  /** The file holds a memory.high of nodeqos whose record was lost, so its original is `max`. */
  readonly isAdoption?: true;
}

/**
 * The route for a service's memory.low, and for a flood limit. Setting MemoryLow through systemd would replace the administrator's,
 * and needs more privilege. A MemoryHigh would outlive the agent.
 */
const DIRECT: WriteRoute = { writer: 'cgroupfs' };

export type Outcome = 'written' | 'failed' | 'vanished';

/**
 * The result of one write. `error` is null on success; `code` is the errno name on failure. The route is set on success
 * if more than one is available.
 */
export interface WriteResult<W> extends Partial<WriteRoute> {
  readonly write: W;
  readonly outcome: Outcome;
  readonly error: string | null;
  readonly code?: string;
}

/** The journal, which stores the old values. */
export interface JournalPort {
  /** The records so far. Without them, every write gets a new one. */
  readonly journal?: Journal;
  /** Resolves once the records are durable, or with a failure, after which only values that have a record already may be written. */
  record(records: readonly JournalRecord[]): Promise<JournalFailure | undefined>;
}

/** An errno name and a message. */
export interface JournalFailure {
  readonly code: string;
  readonly message: string;
}

export interface ApplyPorts {
  readonly files: LimitFiles;
  readonly journal: JournalPort;
  /** Checked before each write: true stops the run cleanly and reports the remaining writes as failed. */
  interrupted(): boolean;
}

export type Applied<W> =
  | { readonly kind: 'applied'; readonly results: readonly WriteResult<W>[] }
  | ({ readonly kind: 'not-journalled' } & JournalFailure);

/** A write whose old value is journalled, or one that already has its result. */
export type Prepared<W> =
  | {
      readonly kind: 'ready';
      readonly write: W;
      readonly target: PinnedLimitTarget;
      readonly text: string;
      /** Why it is written directly although systemd was requested. */
      readonly because?: string;
    }
  | { readonly kind: 'over'; readonly result: WriteResult<W> };

/** The journalled writes. If journalling failed, they are those that had a record already. */
export type Preparation<W> = { readonly writes: readonly Prepared<W>[] } & (
  | { readonly kind: 'prepared'; readonly hasNewRecords: boolean }
  | ({ readonly kind: 'not-journalled' } & JournalFailure)
);

/**
 * Applies a plan in the given order, after durably journalling the old value of every file. Nothing is written without a
 * record, so `reset` can undo the work after a kill at any instant. Unreadable files and cgroups whose inode differs from
 * the planned one are not written.
 */
export async function applyWrites<W extends LimitWrite>(
  writes: readonly W[],
  ports: ApplyPorts,
): Promise<Applied<W>> {
  const preparation = await prepareWrites(writes, ports);
  return preparation.kind === 'prepared'
    ? { kind: 'applied', results: await writeInOrder(preparation.writes, ports) }
    : { kind: 'not-journalled', code: preparation.code, message: preparation.message };
}

/**
 * Journals each file's current value along with the writer, which a restore must use too, unless the journal has all that already
 * and `recordsAll` is not set. A write journalled as direct is pinned to that route.
 */
export async function prepareWrites<W extends LimitWrite>(
  writes: readonly W[],
  ports: Pick<ApplyPorts, 'files' | 'journal'>,
  { recordsAll = false } = {},
): Promise<Preparation<W>> {
  const prepared: Prepared<W>[] = [];
  const records: JournalRecord[] = [];
  const unrecorded = new Set<W>();
  for (const write of writes) {
    // Read memory.max before the limit file, so that a resize between the two reads is noticed later.
    const memoryMax = write.isService ? undefined : ports.files.readMemoryMax?.(write.cgroup);
    const read = await ports.files.read(write);
    if (read.kind === 'read') {
      const { cgroup, file, desired } = write;
      const target = { cgroup, file, inode: read.inode };
      const isDirect = write.isService ?? write.isFloodLimit;
      const { writer, ...why } = isDirect ? DIRECT : ((await ports.files.routeOf?.(target)) ?? {});
      const record: JournalRecord = {
        ...target,
        before: write.isAdoption ? 'max\n' : read.text,
        written: desired,
        ...writerIf(writer, 'systemd'),
        ...ownerField(write.owner),
        ...(write.isService && { isService: true }),
        restoreTo: write.restoreTo,
        isFloodLimit: write.isFloodLimit,
        memoryMax,
        ofKubelet: write.ofKubelet,
        afterResize: write.afterResize,
      };
      if (!isRecorded(record, ports.journal.journal)) unrecorded.add(write);
      if (recordsAll || addsToJournal(record, ports.journal.journal)) records.push(record);
      const text = `${desired}\n`;
      prepared.push({
        kind: 'ready',
        write,
        target: { ...target, ...writerIf(writer, 'cgroupfs') },
        text,
        ...why,
      });
    } else {
      prepared.push({ kind: 'over', result: resultOf(write, read) });
    }
  }
  const hasNewRecords = records.length > 0;
  const failure = hasNewRecords ? await ports.journal.record(records) : undefined;
  if (failure === undefined) return { kind: 'prepared', writes: prepared, hasNewRecords };
  const recorded = prepared.filter((one) => one.kind === 'over' || !unrecorded.has(one.write));
  return { kind: 'not-journalled', writes: recorded, ...failure };
}

function writerIf(writer: LimitWriter | undefined, expected: LimitWriter): { readonly writer?: LimitWriter } {
  return writer === expected ? { writer } : {};
}

/**
 * Runs prepared writes sequentially: their order keeps parents covering their children at all times, and lowering
 * memory.high reclaims inside the write. A failure does not stop later writes.
 */
export async function writeInOrder<W>(
  prepared: readonly Prepared<W>[],
  ports: Pick<ApplyPorts, 'files' | 'interrupted'>,
): Promise<readonly WriteResult<W>[]> {
  const results: WriteResult<W>[] = [];
  for (const one of prepared) {
    if (one.kind === 'ready' && ports.interrupted()) {
      const error = 'not written: nodeqos is stopping';
      results.push({ write: one.write, outcome: 'failed', error, code: 'EINTR' });
    } else {
      results.push(await writePrepared(one, ports.files));
    }
  }
  return results;
}

/** Runs one prepared write. */
export async function writePrepared<W>(prepared: Prepared<W>, files: LimitFiles): Promise<WriteResult<W>> {
  if (prepared.kind === 'over') return prepared.result;
  const { write, target, text, because } = prepared;
  const result = resultOf(write, await files.write(target, text));
  return result.outcome === 'written' && because !== undefined ? { because, ...result } : result;
}

/** Pairs a write with its result. */
function resultOf<W>(write: W, result: LimitWriteResult): WriteResult<W> {
  switch (result.kind) {
    case 'written': {
      const { kind: outcome, ...how } = result;
      return { write, outcome, error: null, ...how };
    }
    case 'vanished':
      return { write, outcome: 'vanished', error: result.error };
    case 'failed':
      return { write, outcome: 'failed', error: result.error, code: result.code };
  }
}
