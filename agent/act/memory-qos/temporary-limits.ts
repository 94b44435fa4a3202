// The owner of every temporary memory.high: relief, reclaim before eviction and the flood limit change the file only through it. The
// journal is the only persistent state: any later run can undo a record that has `restoreTo`.

import { finishesWithin } from '#agent/deadline.ts';
import type { Throttleable } from '#agent/decide/memory-qos/relief.ts';
import type { CgroupIdentity, Clock, EventRecorder } from '#agent/ports.ts';
import type { JournalFile } from '#cgroup/disk/journal-file.ts';
import type { StateFailure } from '#cgroup/disk/state-files.ts';
import { type LimitFiles, targetKey } from '#cgroup/tree/limit-port.ts';
import { formatLimit, type Limit } from '#cgroup/tree/memory-files.ts';
import { type WriteResult, writePrepared } from '#cgroup/write/apply.ts';
import type { Journal } from '#cgroup/write/journal.ts';
import { type CgroupOwner, isOwnValue, type JournalRecord } from '#cgroup/write/journal-record.ts';
import {
  floodLimitRecord,
  raisedFromBytes,
  temporaryRecords,
  throttleRecords,
} from '#cgroup/write/temporary.ts';
import { FloodLimitWrites } from './flood-limit-writes.ts';
import type { RequestedWrite } from './limit-writes.ts';
import {
  JOURNAL_WAIT_MS,
  type LiftScope,
  liftThrottles,
  NO_JOURNAL,
  namesOf,
  prepareTemporary,
  restoreTemporary,
} from './temporary-writes.ts';
import { dryRunWriteEvent, writeEvent } from './write-event.ts';
import { WriteQueue } from './write-queue.ts';

const RETRY_MS = 10_000;
/** How long the writes that are queued may keep the throttles from being lifted. */
const LIFT_WAIT_MS = 1000;
const STALLED_DISK: StateFailure = {
  code: 'ETIMEDOUT',
  message: 'the disk that holds the journal is not responding',
};

export interface JournalledLimits {
  readonly files: LimitFiles;
  readonly journal: Pick<JournalFile, 'journal' | 'record' | 'endTemporary'>;
}

export interface TemporaryLimit extends CgroupIdentity {
  readonly owner: CgroupOwner;
  readonly from: Limit;
  readonly to: Limit;
  /**
   * The planned value that this limit replaces, if that was never written. Defaults to the `restoreTo` of an earlier temporary
   * value, or else to `from`.
   */
  readonly restoreTo?: bigint;
  readonly reason: string;
}

interface WritePorts {
  /** undefined while the lock, the mount or the journal is unavailable. */
  limits(): JournalledLimits | undefined;
  readonly clock: Clock;
  readonly reporter: EventRecorder;
}

/** A lowered value is always restored, by the next run if need be. A raised one lasts until it is released, across runs. */
export class TemporaryLimits {
  readonly queue = new WriteQueue();
  readonly floods: FloodLimitWrites;
  readonly #ports: WritePorts;
  /** The last files and journal that were available. Kept so that relief and restores still work after the lock has been lost. */
  #limits: JournalledLimits | undefined;
  /** The cgroups that reclaim has throttled on purpose, each with the raised value to return to, if it had one. */
  readonly lowered = new Map<string, TemporaryLimit | undefined>();
  /** The cgroups whose raise is about to be written. */
  readonly raising = new Set<string>();
  /** The cgroups whose value is still to be restored, with the reason. */
  readonly #pendingRestores = new Map<string, string>();
  #retryAtMs = 0;
  /** Ends the running task's wait for the journal. */
  #stopWaiting: (() => void) | undefined;
  /** Set while `liftAll` has waited too long for its turn. The tasks ahead of it in the queue then stop waiting for the journal. */
  #isLiftOverdue = false;
  #indexed: { readonly journal: Journal; readonly throttles: readonly JournalRecord[] } | undefined;

  constructor(ports: WritePorts) {
    this.#ports = ports;
    this.floods = new FloodLimitWrites({
      ...ports,
      isTaken: (cgroup) => this.lowered.has(cgroup) || this.#pendingRestores.has(cgroup),
    });
  }

  /** Whether the cgroup's memory.high may be a flood limit. That holds from before an episode's first write until after its last. */
  isFloodLimited(cgroup: string): boolean {
    return floodLimitRecord(this.#limits?.journal.journal, cgroup) !== undefined;
  }

  /** Resolves when all writes have finished. */
  async idle(): Promise<void> {
    // The end of a flood limit's write can add a task to the queue, and that task can end its record.
    await this.floods.idle();
    await this.queue.idle();
    await this.floods.idle();
  }

  /** Call on every tick: restores what an earlier run left lowered, and retries what failed. */
  tick(atMs: number): void {
    const limits = this.#ports.limits();
    if (limits !== undefined && limits !== this.#limits) {
      this.#limits = limits;
      for (const record of temporaryRecords(limits.journal.journal))
        if (raisedFromBytes(record) === undefined && !this.lowered.has(record.cgroup))
          this.release(record.cgroup, 'an earlier run left a temporary value');
    }
    if (this.queue.isBusy || this.#pendingRestores.size === 0 || atMs < this.#retryAtMs) return;
    this.#retryAtMs = atMs + RETRY_MS;
    this.retryRestores();
  }

  /**
   * Lowers memory.high; call it from a task of the queue. Resolves with whether the value was written. Either way, the cgroup
   * counts as lowered until `release`.
   */
  async lower(limit: TemporaryLimit, isWanted: () => boolean): Promise<boolean> {
    const { cgroup, from, to } = limit;
    await this.floods.lift(cgroup);
    const restoreTo = this.raisedFromBytes(cgroup);
    const reason = 'restored: reclaim has ended, and it was relieved before';
    this.lowered.set(
      cgroup,
      restoreTo === undefined ? undefined : { ...limit, from: to, to: from, restoreTo, reason },
    );
    return await this.#write(limit, this.#ports.limits(), isWanted, 'lower');
  }

  /** Raises memory.high in the background, after the writes that are queued. */
  raise(limit: TemporaryLimit, isWanted: () => boolean = () => true): void {
    if (this.raising.has(limit.cgroup)) return;
    this.raising.add(limit.cgroup);
    this.queue.add(async () => {
      await this.#write(limit, this.#limits, isWanted, 'raise');
      this.raising.delete(limit.cgroup);
    });
  }

  reportDryRun(limit: TemporaryLimit): void {
    void this.#ports.reporter.event(dryRunWriteEvent(requestedWrite(limit)));
  }

  /** Restores a value in the background, after the writes that are queued. */
  release(cgroup: string, reason: string): void {
    const raisedBefore = this.lowered.get(cgroup);
    this.lowered.delete(cgroup);
    if (raisedBefore !== undefined) this.raise(raisedBefore);
    else if (!this.#pendingRestores.has(cgroup)) {
      this.#pendingRestores.set(cgroup, reason);
      this.#restore(cgroup, reason);
    }
  }

  retryRestores(): void {
    for (const [cgroup, reason] of this.#pendingRestores) this.#restore(cgroup, reason);
  }

  /**
   * Lifts, in the background, every memory.high that nodeqos wrote, since nothing would relieve a stall any more. With
   * `outgrown`, it lifts only the values that were computed for a smaller memory limit.
   */
  liftAll(why: string, which: LiftScope = 'all'): void {
    const { clock, reporter } = this.#ports;
    const turn = new AbortController();
    void clock.sleep(LIFT_WAIT_MS, turn.signal).then(() => {
      if (turn.signal.aborted) return;
      this.#isLiftOverdue = true;
      this.#stopWaiting?.();
    });
    this.queue.add(async () => {
      turn.abort();
      this.#isLiftOverdue = false;
      // An agent that stops before it has observed the node has had no tick.
      const limits = this.#limits ?? this.#ports.limits();
      if (limits === undefined) return;
      const { results, recorded } = await liftThrottles(limits, `lifted: ${why}`, clock, which);
      void reporter.events(results.map(writeEvent));
      await recorded;
    });
  }

  /** Waits for a journal write, but gives up once the wait would keep `liftAll` from lifting the throttles. */
  #awaitJournal(change: Promise<StateFailure | undefined>): Promise<StateFailure | undefined> {
    return new Promise((resolve, reject) => {
      this.#stopWaiting = () => {
        resolve(STALLED_DISK);
      };
      change.then(resolve, reject);
      if (this.#isLiftOverdue) this.#stopWaiting();
    });
  }

  /** The memory.high that the cgroup had before it was raised; undefined if it is not raised. */
  raisedFromBytes(cgroup: string): bigint | undefined {
    const record = highRecord(this.#limits, cgroup);
    return record === undefined || this.#pendingRestores.has(cgroup) ? undefined : raisedFromBytes(record);
  }

  /** Whether nodeqos wrote this memory.high. */
  isOwn({ cgroup, inode, high }: CgroupIdentity & { readonly high: Limit }): boolean {
    const record = highRecord(this.#limits, cgroup);
    return record?.inode === inode && isOwnValue(record, formatLimit(high));
  }

  /** The cgroups that nodeqos has throttled. */
  ownThrottles(): readonly Throttleable[] {
    return this.#throttles().map(throttleable);
  }

  /**
   * Lists the cgroups whose memory.high is raised. With `mayWrite`, it releases those that are gone or that another writer has
   * changed.
   */
  raised(
    highOf: (cgroup: string) => Limit | undefined,
    mayWrite: boolean,
  ): readonly (Throttleable & { readonly originalBytes: bigint })[] {
    return this.#throttles().flatMap((record) => {
      const { cgroup } = record;
      const originalBytes = raisedFromBytes(record);
      if (originalBytes === undefined || this.#pendingRestores.has(cgroup) || this.lowered.has(cgroup))
        return [];
      const high = highOf(cgroup);
      const isInForce = high !== undefined && high !== originalBytes && isOwnValue(record, formatLimit(high));
      if (isInForce || this.raising.has(cgroup)) return [{ ...throttleable(record), originalBytes }];
      if (mayWrite) this.release(cgroup, 'the temporary value is no longer in force');
      return [];
    });
  }

  #throttles(): readonly JournalRecord[] {
    const journal = this.#limits?.journal.journal;
    if (journal === undefined) return [];
    if (this.#indexed?.journal !== journal) this.#indexed = { journal, throttles: throttleRecords(journal) };
    return this.#indexed.throttles;
  }

  /** Journals and writes a value, unless it is no longer wanted once the journal is on disk. */
  async #write(
    limit: TemporaryLimit,
    limits: JournalledLimits | undefined,
    isWanted: () => boolean,
    direction: 'lower' | 'raise',
  ): Promise<boolean> {
    const write = requestedWrite(limit);
    this.#pendingRestores.delete(limit.cgroup);
    if (limits === undefined) return this.#report({ write, outcome: 'failed', error: NO_JOURNAL });
    const earlier = highRecord(limits, write.cgroup);
    const isKnown = earlier?.inode === limit.inode;
    const restoreTo =
      write.restoreTo ??
      (isKnown && isOwnValue(earlier, write.from) ? earlier.restoreTo : undefined) ??
      write.from;
    const preparation = await prepareTemporary([{ ...write, restoreTo }], limits, async (recorded) => {
      if (direction === 'lower' || !isKnown) return await this.#awaitJournal(recorded);
      // The journal already has the original value for `reset`, so wait only briefly: a full or slow disk must not keep the
      // container stalled.
      await finishesWithin(this.#awaitJournal(recorded), JOURNAL_WAIT_MS, this.#ports.clock);
      return undefined;
    });
    if (preparation.kind === 'not-journalled')
      return this.#report({ write, outcome: 'failed', error: preparation.message });
    const [prepared] = preparation.writes;
    if (prepared === undefined || !isWanted()) return false;
    // If only the value to restore has changed, the journal entry is all that is needed.
    if (
      isKnown &&
      earlier.restoreTo !== undefined &&
      write.from === write.desired &&
      earlier.written === write.desired
    )
      return true;
    return this.#report(await writePrepared(prepared, limits.files));
  }

  #restore(cgroup: string, reason: string): void {
    this.queue.add(async () => {
      const limits = this.#limits;
      const record = highRecord(limits, cgroup);
      const settle = (): void => {
        if (highRecord(limits, cgroup)?.restoreTo === undefined) this.#pendingRestores.delete(cgroup);
      };
      if (limits !== undefined && record !== undefined) {
        const result = await restoreTemporary(limits.files, record, `restored: ${reason}`);
        // Restore the file before updating the journal, so that a full disk leaves no pod throttled. If either write fails, the
        // record keeps its `restoreTo`.
        const ending =
          result?.outcome === 'failed' ? undefined : limits.journal.endTemporary(targetKey(record));
        // No memory is kept free while the queue waits, and a flood's disk may be very slow.
        if (record.isFloodLimit === true) void this.floods.track(Promise.resolve(ending).then(settle));
        else if (ending !== undefined) await this.#awaitJournal(ending);
        if (result !== undefined) this.#report(result);
      }
      settle();
    });
  }

  /** Returns whether it was written. */
  #report(result: WriteResult<RequestedWrite>): boolean {
    void this.#ports.reporter.event(writeEvent(result));
    return result.outcome === 'written';
  }
}

function highRecord(limits: JournalledLimits | undefined, cgroup: string): JournalRecord | undefined {
  return limits?.journal.journal.records.get(targetKey({ cgroup, file: 'memory.high' }));
}

/** Falls back to the cgroup's path as the owner, since journals of the first release name no owners. */
function throttleable({ cgroup, owner }: JournalRecord): Throttleable {
  return { cgroup, owner: owner ?? { namespace: 'cgroup', pod: cgroup, container: null } };
}

function requestedWrite({ owner, cgroup, inode, from, to, restoreTo, reason }: TemporaryLimit) {
  return {
    cgroup,
    inode,
    owner,
    reason,
    ...namesOf(owner),
    file: 'memory.high',
    from: formatLimit(from),
    desired: formatLimit(to),
    restoreTo: restoreTo === undefined ? undefined : formatLimit(restoreTo),
  } as const;
}
