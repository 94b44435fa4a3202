import type { CgroupIdentity, EventRecorder } from '#agent/ports.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import { type WriteResult, writePrepared } from '#cgroup/write/apply.ts';
import type { CgroupOwner } from '#cgroup/write/journal-record.ts';
import { floodLimitRecord } from '#cgroup/write/temporary.ts';
import type { RequestedWrite, WritableLimits } from './limit-writes.ts';
import { NO_JOURNAL, namesOf, prepareTemporary } from './temporary-writes.ts';
import { writeEvent } from './write-event.ts';

export interface LimitedCgroup extends CgroupIdentity {
  readonly owner: CgroupOwner;
}

interface FloodLimitPorts {
  /** Undefined while the lock, the mount or the journal is unavailable. */
  limits(): WritableLimits | undefined;
  /** Whether the cgroup's memory.high is being changed for another reason. */
  isTaken(cgroup: string): boolean;
  readonly reporter: EventRecorder;
}

/**
 * The writes of flood limits, as a part of `TemporaryLimits`. One record covers all values of an episode, and they go straight to the
 * file. They use no queue, since a lift must wait for nothing. Only failed writes are reported.
 */
export class FloodLimitWrites {
  readonly #ports: FloodLimitPorts;
  /** The limits that are to be in force, with the files to lift them through, even if the lock is lost meanwhile. */
  readonly #inForce = new Map<string, { readonly pod: LimitedCgroup; readonly limits: WritableLimits }>();
  readonly #running = new Set<Promise<unknown>>();

  constructor(ports: FloodLimitPorts) {
    this.#ports = ports;
  }

  /** Whether the journal has the record that a write needs. */
  isRecorded({ cgroup, inode }: CgroupIdentity): boolean {
    const record = floodLimitRecord(this.#ports.limits()?.journal.journal, cgroup);
    return record?.inode === inode && !this.#ports.isTaken(cgroup);
  }

  /** Resolves with whether the pod can now be limited. `TemporaryLimits.release` ends the record. */
  async record(pod: LimitedCgroup, highBytes: bigint): Promise<boolean> {
    const [limits, write] = [this.#ports.limits(), requestedWrite(pod, `${highBytes}`)];
    if (limits === undefined) return this.#hasSucceeded({ write, outcome: 'failed', error: NO_JOURNAL });
    if (this.#ports.isTaken(pod.cgroup)) return false;
    const preparation = await this.track(prepareTemporary([write], limits, (recording) => recording));
    return preparation.kind === 'prepared'
      ? this.isRecorded(pod)
      : this.#hasSucceeded({ write, outcome: 'failed', error: preparation.message });
  }

  /** Sets, raises or lowers a limit. A value below the usage reclaims inside the write, which blocks a thread of the pool. */
  async write(pod: LimitedCgroup, highBytes: bigint): Promise<boolean> {
    const limits = this.#ports.limits();
    if (limits === undefined || !this.isRecorded(pod)) return false;
    this.#inForce.set(pod.cgroup, { pod, limits });
    const written = this.#write(limits, pod, `${highBytes}`).then(async (isWritten) => {
      // Lift it again if that was done meanwhile, since this write may have reached the file later.
      if (!this.#inForce.has(pod.cgroup)) await this.#writeMax(limits, pod);
      return isWritten;
    });
    return await this.track(written);
  }

  /** The file has `max` when this returns, unless the write fails. Resolves with whether it did not. */
  async lift(cgroup: string): Promise<boolean> {
    const inForce = this.#inForce.get(cgroup);
    this.#inForce.delete(cgroup);
    return inForce === undefined || (await this.#writeMax(inForce.limits, inForce.pod));
  }

  /** Makes `idle` wait for this work. */
  track<T>(work: Promise<T>): Promise<T> {
    this.#running.add(work);
    return work.finally(() => this.#running.delete(work));
  }

  /** Resolves when the records and writes that have begun are finished. */
  async idle(): Promise<void> {
    await Promise.all(this.#running);
  }

  /** Leaves the file alone if a throttle has taken it over, since lifting that would count as drift. */
  async #writeMax(limits: WritableLimits, pod: LimitedCgroup): Promise<boolean> {
    const record = limits.journal.journal.records.get(targetKey({ ...pod, file: 'memory.high' }));
    const isTakenOver = record !== undefined && record.isFloodLimit !== true && record.written !== 'max';
    return isTakenOver || (await this.#write(limits, pod, 'max'));
  }

  async #write({ files }: WritableLimits, pod: LimitedCgroup, value: string): Promise<boolean> {
    const target = { cgroup: pod.cgroup, inode: pod.inode, file: 'memory.high', writer: 'cgroupfs' } as const;
    const write = requestedWrite(pod, value);
    return this.#hasSucceeded(
      await writePrepared({ kind: 'ready', write, target, text: `${value}\n` }, files),
    );
  }

  #hasSucceeded(result: WriteResult<RequestedWrite>): boolean {
    if (result.outcome === 'failed') void this.#ports.reporter.event(writeEvent(result));
    return result.outcome === 'written';
  }
}

function requestedWrite({ cgroup, inode, owner }: LimitedCgroup, desired: string): RequestedWrite {
  return {
    cgroup,
    inode,
    owner,
    ...namesOf(owner),
    file: 'memory.high',
    from: null,
    desired,
    restoreTo: 'max',
    isFloodLimit: true,
    reason: desired === 'max' ? 'lifted: the flood limit has ended' : 'the pod floods the page cache',
  };
}
