import type { LimitOwner } from '#agent/model/agent-event.ts';
import { type LimitFiles, targetKey } from '#cgroup/tree/limit-port.ts';
import {
  type JournalFailure,
  type JournalPort,
  type LimitWrite,
  type Prepared,
  prepareWrites,
  type WriteResult,
  writePrepared,
} from '#cgroup/write/apply.ts';
import { isRefusal } from '#cgroup/write/backoff.ts';
import type { Journal } from '#cgroup/write/journal.ts';
import { isOutgrown } from '#cgroup/write/originals.ts';

/**
 * The limit on concurrent memory.high writes. Lowering the value reclaims inside the write, which can take long and blocks a
 * thread of the pool.
 */
const HIGH_WRITES_AT_ONCE = 2;
/**
 * The longest that writes which lower memory.min or memory.low wait for earlier memory.high writes. That order is not needed for
 * safety.
 */
const HIGH_WAIT_MS = 1000;

/** A write that the loop has requested, with the details for its audit record. */
export interface RequestedWrite extends LimitWrite, LimitOwner {
  /** The file's value at planning time; null if unknown. */
  readonly from: string | null;
  readonly reason: string;
  /** Whether the write only repairs an external reset that does not need to be reported. */
  readonly isRoutine?: boolean;
  /** Set if the write only adjusts a usage-based value that was already in effect. */
  readonly isAdjustment?: true;
  /**
   * For a memory.high write, the cgroup's memory.max when the write was requested. The write is dropped if that limit has been
   * raised since.
   */
  readonly memoryMax?: string;
}

/** The writes that have finished since the last `take`. */
export interface FinishedWrites {
  readonly results: readonly WriteResult<RequestedWrite>[];
  /** The writes that never started because their batch ended first. They may have been journalled. */
  readonly notBegun: readonly RequestedWrite[];
  /** Whether the old values were journalled; undefined if there were no new ones. */
  readonly journal: 'kept' | JournalFailure | undefined;
}

export interface LimitWritePorts {
  readonly files: LimitFiles;
  readonly journal: JournalPort;
}

/** The limit files and the journal, including the journal's current content. */
export interface WritableLimits extends LimitWritePorts {
  readonly journal: JournalPort & { readonly journal: Journal };
}

/**
 * Writes limits in the background: the loop starts a batch and collects the results in later ticks. The whole batch is journalled
 * first. memory.min and memory.low are then written strictly in order. Each memory.high write is handed, at its place in the
 * order, to a queue of concurrency two, so at most two writes block and the others never wait long. A refused write ends the
 * batch: the next one would be refused too, and a later plan picks up the remaining writes.
 */
export class LimitWrites {
  readonly #ports: LimitWritePorts;
  readonly #highWaitMs: number;
  readonly #highQueue = new TaskQueue(HIGH_WRITES_AT_ONCE);
  readonly #open = new Map<string, RequestedWrite>();
  readonly #started = new Set<string>();
  #batch: Promise<void> | undefined;
  #isEnding = false;
  #hasJournalFailed = false;
  #results: WriteResult<RequestedWrite>[] = [];
  #notBegun: RequestedWrite[] = [];
  #journal: FinishedWrites['journal'];
  #bug: { readonly error: unknown } | undefined;

  constructor(ports: LimitWritePorts, highWaitMs: number = HIGH_WAIT_MS) {
    this.#ports = ports;
    this.#highWaitMs = highWaitMs;
  }

  /**
   * Starts a batch. Its writes must be in write order, and none of them may be in flight. While the previous batch still has
   * writes other than memory.high left, this returns false and drops the batch; the next tick plans it again.
   */
  start(writes: readonly RequestedWrite[]): boolean {
    if (this.#batch !== undefined) {
      return false;
    }
    if (writes.length > 0) {
      for (const write of writes) {
        this.#open.set(targetKey(write), write);
      }
      this.#isEnding = false;
      this.#batch = this.#run(writes)
        .catch((error: unknown) => {
          this.#bug = { error };
        })
        .finally(() => {
          this.#batch = undefined;
          if (this.#isEnding) {
            this.#abandonUnstarted();
          }
        });
    }
    return true;
  }

  /** Returns the writes finished since the last call. Rethrows if a write threw, which only a bug can cause. */
  take(): FinishedWrites {
    if (this.#bug !== undefined) {
      throw this.#bug.error;
    }
    const taken = { results: this.#results, notBegun: this.#notBegun, journal: this.#journal };
    this.#results = [];
    this.#notBegun = [];
    this.#journal = undefined;
    return taken;
  }

  /**
   * The `targetKey`s of queued and running writes, and of finished ones whose result has not been taken. Until a result is
   * processed, no conclusion may be drawn from the file's content.
   */
  inFlight(): ReadonlySet<string> {
    const ended = [...this.#results.map(({ write }) => write), ...this.#notBegun];
    return new Set([...this.#open.keys(), ...ended.map(targetKey)]);
  }

  /** Starts no further write; running ones continue. */
  stop(): void {
    this.#isEnding = true;
    this.#highQueue.clear();
    if (this.#batch === undefined) {
      this.#abandonUnstarted();
    }
  }

  /** Resolves when nothing is being written any more. */
  async idle(): Promise<void> {
    do {
      await this.#batch;
      await this.#highQueue.idle();
    } while (this.#batch !== undefined);
  }

  async #run(writes: readonly RequestedWrite[]): Promise<void> {
    // After a failure, even a repair tries the journal, since there may be no other write to show that it works again.
    const preparation = await prepareWrites(writes, this.#ports, { recordsAll: this.#hasJournalFailed });
    if (preparation.kind === 'not-journalled') {
      const { code, message } = preparation;
      this.#journal = { code, message };
      this.#hasJournalFailed = true;
      const recorded = new Set(preparation.writes.map(writeOf));
      for (const write of writes) if (!recorded.has(write)) this.#abandon(write);
    } else if (preparation.hasNewRecords) {
      this.#journal = 'kept';
      this.#hasJournalFailed = false;
    }
    await this.#writeAll(preparation.writes);
  }

  async #writeAll(prepared: readonly Prepared<RequestedWrite>[]): Promise<void> {
    let isBehindHighs = false;
    for (const one of prepared) {
      const isHigh = writeOf(one).file === 'memory.high';
      if (isBehindHighs && !isHigh) {
        await this.#highQueue.idle(this.#highWaitMs);
        isBehindHighs = false;
      }
      if (this.#isEnding) {
        return;
      }
      if (one.kind === 'over') {
        this.#end(one.result);
      } else if (isHigh) {
        this.#highQueue.add(() => this.#writeHigh(one));
        isBehindHighs = true;
      } else {
        await this.#write(one);
      }
    }
  }

  async #writeHigh(prepared: Prepared<RequestedWrite>): Promise<void> {
    try {
      if (prepared.kind === 'ready' && this.#isOutgrown(prepared.write)) this.#abandon(prepared.write);
      else await this.#write(prepared);
    } catch (error) {
      this.#bug = { error };
    }
  }

  /**
   * Whether memory.max has been raised since the request. A pod can be resized while its write waits for the journal or in the
   * queue.
   */
  #isOutgrown(write: RequestedWrite): boolean {
    return isOutgrown(write, this.#ports.files.readMemoryMax?.(write.cgroup));
  }

  async #write(prepared: Prepared<RequestedWrite>): Promise<void> {
    if (prepared.kind === 'ready') {
      this.#started.add(targetKey(prepared.write));
    }
    const result = await writePrepared(prepared, this.#ports.files);
    this.#end(result);
    if (isRefusal(result)) {
      this.stop();
    }
  }

  #end(result: WriteResult<RequestedWrite>): void {
    const key = targetKey(result.write);
    this.#open.delete(key);
    this.#started.delete(key);
    this.#results.push(result);
  }

  #abandonUnstarted(): void {
    for (const [key, write] of this.#open) {
      if (!this.#started.has(key)) this.#abandon(write);
    }
  }

  #abandon(write: RequestedWrite): void {
    this.#open.delete(targetKey(write));
    this.#notBegun.push(write);
  }
}

function writeOf(prepared: Prepared<RequestedWrite>): RequestedWrite {
  return prepared.kind === 'ready' ? prepared.write : prepared.result.write;
}

/** A FIFO queue with bounded concurrency. Tasks handle their own errors and never reject. */
class TaskQueue {
  readonly #concurrency: number;
  readonly #waiting: (() => Promise<void>)[] = [];
  #running = 0;
  readonly #idleWaiters = new Set<() => void>();

  constructor(concurrency: number) {
    this.#concurrency = concurrency;
  }

  add(task: () => Promise<void>): void {
    this.#waiting.push(task);
    this.#begin();
  }

  /** Drops the tasks that have not started. */
  clear(): void {
    this.#waiting.length = 0;
    this.#notifyIdle();
  }

  /** Resolves when no task is left, or after `timeoutMs`. A task can hang forever, so a waiter that times out removes itself. */
  idle(timeoutMs?: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        this.#idleWaiters.delete(end);
        resolve();
      };
      const timer = timeoutMs === undefined ? undefined : setTimeout(end, timeoutMs);
      this.#idleWaiters.add(end);
      this.#notifyIdle();
    });
  }

  #begin(): void {
    while (this.#running < this.#concurrency) {
      const task = this.#waiting.shift();
      if (task === undefined) {
        return;
      }
      this.#running += 1;
      void task().finally(() => {
        this.#running -= 1;
        this.#begin();
        this.#notifyIdle();
      });
    }
  }

  #notifyIdle(): void {
    if (this.#running === 0 && this.#waiting.length === 0) {
      for (const end of this.#idleWaiters) end();
    }
  }
}
