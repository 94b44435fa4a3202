import { setTimeout as sleep } from 'node:timers/promises';
import { FakeClock, settled } from './fake-clock.ts';

/** A deadline for nodeqos.yaml, by which the clock recognises a request. Nothing else sleeps for a multiple of it. */
export const REQUEST_DEADLINE_MS = 9973;

/** A virtual clock for an agent with real sockets: no time passes while a request is open, so none times out on a busy machine. */
export class PatientClock extends FakeClock {
  #openRequests = 0;

  override async sleep(ms: number, signal: AbortSignal): Promise<void> {
    const isRequest = ms > 0 && ms % REQUEST_DEADLINE_MS === 0;
    if (isRequest) this.#openRequests += 1;
    await super.sleep(ms, signal);
    if (isRequest) this.#openRequests -= 1;
  }

  /** Resolves once no request is open, and none has followed from the last answer. */
  async untilAnswered(): Promise<void> {
    for (let quietTurns = 0; quietTurns < 3; ) {
      await (this.#openRequests > 0 ? sleep(1) : settled());
      quietTurns = this.#openRequests > 0 ? 0 : quietTurns + 1;
    }
  }
}
