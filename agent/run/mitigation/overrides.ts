import { formatLimit, type Limit } from '../../../cgroup/tree/memory-files.ts';
import type { CgroupOwner, Journal, JournalRecord } from '../../../cgroup/write/journal.ts';
import { raisedFromBytes, temporaryRecords, throttleRecords } from '../../../cgroup/write/temporary.ts';
import {
  highRecord,
  isOurs,
  type JournalledLimits,
  liftThrottles,
  restoreTemporary,
  type TemporaryWrite,
  temporaryHigh,
  writeRaise,
  writeTemporary,
} from '../../act/mitigation/temporary-high.ts';
import type { WriteQueue } from '../../act/mitigation/write-queue.ts';
import { ownerName } from '../../decide/pods/pod.ts';
import type { Throttleable } from '../../observe/mitigation/mitigation-reader.ts';
import type { CgroupIdentity, Clock } from '../../ports.ts';
import type { EventReporter } from '../event-reporter.ts';
import { dryRunWriteEvent, writeEvent } from '../memory-qos/write-events.ts';

const RETRY_MS = 10_000;
const NO_JOURNAL = 'the lock or the journal is unavailable, so the value could not be restored later';

/** A temporary value of memory.high. */
export interface Override extends CgroupIdentity {
  readonly owner: CgroupOwner;
  readonly from: Limit;
  readonly to: Limit;
  /** The value that it stands in for, if that has not been written. */
  readonly restoreTo?: bigint;
  readonly reason: string;
}

/** A cgroup whose memory.high is above the value that it stands in for. */
interface Raised extends Throttleable {
  readonly originalBytes: bigint;
}

export interface OverrideDependencies {
  /** undefined while the lock, the mount or the journal is unavailable. */
  limits(): JournalledLimits | undefined;
  readonly clock: Clock;
  readonly reporter: EventReporter;
  readonly queue: WriteQueue;
}

/**
 * Temporary values of memory.high. One that is lowered is always restored, by the next run if need be. One that is raised
 * lasts until it is released, across runs: the journal tells which those are.
 */
export class Overrides {
  readonly #deps: OverrideDependencies;
  /** The last that were available: a stalled container is relieved, and a value restored, even if the lock has been lost since. */
  #limits: JournalledLimits | undefined;
  /** What the ladder has lowered, with the raised value that it replaces, if any. */
  readonly #lowered = new Map<string, Override | undefined>();
  readonly #raising = new Set<string>();
  /** The cgroups whose value is still to be restored, with the reason. */
  readonly #owed = new Map<string, string>();
  #retryAtMs = 0;
  #indexed: { readonly journal: Journal; readonly throttles: readonly JournalRecord[] } | undefined;

  constructor(deps: OverrideDependencies) {
    this.#deps = deps;
  }

  /** Call from a task of the queue. Resolves with whether it was written; until `release`, it counts as lowered anyway. */
  async lower(override: Override, isWanted: () => boolean): Promise<boolean> {
    const { cgroup, from, to } = override;
    const restoreTo = this.#raisedFromBytes(cgroup);
    const reason = 'restored: the ladder has ended, and it was relieved before';
    this.#lowered.set(
      cgroup,
      restoreTo === undefined ? undefined : { ...override, from: to, to: from, restoreTo, reason },
    );
    return await this.#write(override, this.#deps.limits(), (limits, write) =>
      writeTemporary(limits, write, isWanted),
    );
  }

  /** In the background, after the writes that are queued. */
  raise(override: Override, isWanted: () => boolean = () => true): void {
    const { cgroup } = override;
    const { queue, clock } = this.#deps;
    if (this.#raising.has(cgroup)) return;
    this.#raising.add(cgroup);
    queue.add(async () => {
      await this.#write(override, this.#limits, (limits, write) =>
        writeRaise(limits, write, isWanted, clock),
      );
      this.#raising.delete(cgroup);
    });
  }

  reportDryRun(override: Override): void {
    void this.#deps.reporter.event(dryRunWriteEvent(requestedWrite(override)));
  }

  /** Restores a value in the background, after the writes that are queued. */
  release(cgroup: string, reason: string): void {
    const raisedBefore = this.#lowered.get(cgroup);
    this.#lowered.delete(cgroup);
    if (raisedBefore !== undefined) {
      this.raise(raisedBefore);
      return;
    }
    if (this.#owed.has(cgroup)) return;
    this.#owed.set(cgroup, reason);
    this.#restore(cgroup, reason);
  }

  /** Tries once more to restore what is owed. */
  settle(): void {
    for (const [cgroup, reason] of this.#owed) this.#restore(cgroup, reason);
  }

  /** Takes every memory.high of nodeqos off in the background, since nobody will relieve it. */
  liftAll(why: string): void {
    const { queue, reporter } = this.#deps;
    queue.add(async () => {
      const results = this.#limits && (await liftThrottles(this.#limits, `lifted: ${why}`));
      void reporter.events((results ?? []).map(writeEvent));
    });
  }

  /** Whether a temporary value is about to be written. */
  isBusy(cgroup: string): boolean {
    return this.#raising.has(cgroup);
  }

  /** By the ladder: such a cgroup is stuck on purpose. */
  isLowered(cgroup: string): boolean {
    return this.#lowered.has(cgroup);
  }

  isRaised(cgroup: string): boolean {
    return this.#raisedFromBytes(cgroup) !== undefined;
  }

  /** Whether nodeqos wrote this memory.high. */
  isOwn({ cgroup, inode, high }: CgroupIdentity & { readonly high: Limit }): boolean {
    const record = this.#limits && highRecord(this.#limits, cgroup);
    return record?.inode === inode && isOurs(formatLimit(high), record);
  }

  /** The cgroups that nodeqos has throttled. */
  ownThrottles(): readonly Throttleable[] {
    return this.#throttles().map(throttleable);
  }

  /** The raised cgroups. With `mayWrite`, it releases those that are gone, or that another writer has changed. */
  raised(highOf: (cgroup: string) => Limit | undefined, mayWrite: boolean): readonly Raised[] {
    return this.#throttles().flatMap((record) => {
      const { cgroup } = record;
      const originalBytes = raisedFromBytes(record);
      if (originalBytes === undefined || this.#owed.has(cgroup) || this.isLowered(cgroup)) return [];
      const high = highOf(cgroup);
      const isInForce = high !== undefined && high !== originalBytes && isOurs(formatLimit(high), record);
      if (isInForce || this.isBusy(cgroup)) return [{ ...throttleable(record), originalBytes }];
      if (mayWrite) this.release(cgroup, 'the temporary value is no longer in force');
      return [];
    });
  }

  /** Call on every tick: restores what an earlier run left lowered, and retries what failed. */
  tick(atMs: number): void {
    const limits = this.#deps.limits();
    if (limits !== undefined && limits !== this.#limits) {
      this.#limits = limits;
      for (const record of temporaryRecords(limits.journal.journal))
        if (raisedFromBytes(record) === undefined && !this.isLowered(record.cgroup))
          this.release(record.cgroup, 'an earlier run left a temporary value');
    }
    if (this.#deps.queue.isBusy || this.#owed.size === 0 || atMs < this.#retryAtMs) return;
    this.#retryAtMs = atMs + RETRY_MS;
    this.settle();
  }

  #raisedFromBytes(cgroup: string): bigint | undefined {
    const record = this.#limits && highRecord(this.#limits, cgroup);
    return record === undefined || this.#owed.has(cgroup) ? undefined : raisedFromBytes(record);
  }

  #throttles(): readonly JournalRecord[] {
    const journal = this.#limits?.journal.journal;
    if (journal === undefined) return [];
    if (this.#indexed?.journal !== journal) this.#indexed = { journal, throttles: throttleRecords(journal) };
    return this.#indexed.throttles;
  }

  async #write(
    override: Override,
    limits: JournalledLimits | undefined,
    act: (limits: JournalledLimits, write: TemporaryWrite) => ReturnType<typeof writeTemporary>,
  ): Promise<boolean> {
    const write = requestedWrite(override);
    this.#owed.delete(override.cgroup);
    const result =
      limits === undefined
        ? ({ write, outcome: 'failed', error: NO_JOURNAL } as const)
        : await act(limits, write);
    if (result !== undefined) void this.#deps.reporter.event(writeEvent(result));
    return result?.outcome === 'written';
  }

  #restore(cgroup: string, reason: string): void {
    this.#deps.queue.add(async () => {
      const limits = this.#limits;
      const record = limits && temporaryHigh(limits, cgroup);
      const result = limits && record && (await restoreTemporary(limits, record, `restored: ${reason}`));
      if (result !== undefined) void this.#deps.reporter.event(writeEvent(result));
      if (limits === undefined || temporaryHigh(limits, cgroup) === undefined) this.#owed.delete(cgroup);
    });
  }
}

/** A journal of the first release names no owners. */
function throttleable({ cgroup, owner }: JournalRecord): Throttleable {
  return { cgroup, owner: owner ?? { namespace: 'cgroup', pod: cgroup, container: null } };
}

function requestedWrite({ owner, cgroup, inode, from, to, restoreTo, reason }: Override): TemporaryWrite {
  return {
    ...{ cgroup, inode, owner, reason, pod: ownerName(owner), container: owner.container },
    file: 'memory.high',
    from: formatLimit(from),
    desired: formatLimit(to),
    restoreTo: restoreTo === undefined ? undefined : formatLimit(restoreTo),
  };
}
