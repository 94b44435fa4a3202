import { once } from 'node:events';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { type SignalControl } from '#agent/io.ts';
import { SlowInput, withQuickInputsOnly } from '#agent/observe/files/slow-input.ts';

const NAMES = ['SIGINT', 'SIGTERM'] as const;
/** The time from a caught signal to the end of the process, even if work is still pending. */
const DEADLINE_MS = 850;
/** Time is counted in steps, so that a process that is short of CPU is not mistaken for one that hangs. */
const STEP_MS = 25;

/**
 * Handles SIGINT and SIGTERM. A handler runs only when the event loop turns, while the default action ends the process whatever
 * it is doing. So signals are caught only while there is something to clean up, never during a long read, and with a deadline.
 */
export class StopSignals implements SignalControl {
  readonly #owner: NodeJS.Process;
  readonly #stop = new AbortController();
  #isCatching = false;
  #mustFinish = (): boolean => false;

  constructor(owner: NodeJS.Process) {
    this.#owner = owner;
  }

  /** Aborted by a caught signal, with its name as the reason. */
  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  catch(): void {
    if (this.#isCatching || this.signal.aborted) return;
    this.#isCatching = true;
    for (const name of NAMES) this.#owner.on(name, this.#caught);
  }

  async release(): Promise<void> {
    // Wait two turns, so that the event loop polls for I/O in between. A signal that is caught but not yet delivered would otherwise
    // be lost when its handler is removed.
    await nextTurn();
    await nextTurn();
    if (this.signal.aborted) this.#die();
    this.#stopCatching();
  }

  waiveDeadlineWhile(mustFinish: () => boolean): void {
    this.#mustFinish = mustFinish;
  }

  async overdue(ms: number): Promise<void> {
    if (!this.signal.aborted) await once(this.signal, 'abort');
    for (let waitedMs = 0; waitedMs < ms || this.#mustFinish(); waitedMs += STEP_MS) {
      await sleep(STEP_MS, undefined, { ref: false });
    }
  }

  async interruptible<T>(read: () => T | Promise<T>, beforeSlow?: () => void): Promise<T> {
    if (this.#mustFinish()) return await read();
    try {
      return await withQuickInputsOnly(read);
    } catch (error) {
      if (!(error instanceof SlowInput)) throw error;
    }
    beforeSlow?.();
    await this.release();
    try {
      return await read();
    } finally {
      setImmediate(() => {
        this.catch();
      });
    }
  }

  readonly #caught = (name: NodeJS.Signals): void => {
    this.#stopCatching();
    this.#stop.abort(name);
    void this.overdue(DEADLINE_MS).then(() => {
      // Avoid exit() during a file operation or a name lookup: it joins the thread pool, and would hang if the operation blocks.
      const isBlocked = this.#owner
        .getActiveResourcesInfo()
        .some((kind) => /^(?:FSReq|GetAddrInfo)/.test(kind));
      if (this.#owner.exitCode !== undefined && !isBlocked) this.#owner.exit();
      this.#die();
    });
  };

  #stopCatching(): void {
    this.#isCatching = false;
    for (const name of NAMES) this.#owner.off(name, this.#caught);
  }

  #die(): void {
    this.#owner.kill(this.#owner.pid, String(this.signal.reason));
  }
}
