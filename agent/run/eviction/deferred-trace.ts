import type { Observation } from '#agent/model/observation.ts';

/** The most observations to buffer, to bound the agent's memory: ten seconds of ticks at the default minimum interval. */
const MAX_DEFERRED = 100;

/** Buffers observations while memory is running out, because the trace is written synchronously and its disk may be stalled. */
export class DeferredTrace {
  readonly #write: (observation: Observation) => string | undefined;
  readonly #deferred: Observation[] = [];
  #failure: string | undefined;

  constructor(write: (observation: Observation) => string | undefined) {
    this.#write = write;
  }

  /** Returns why the latest write failed, if it did. */
  add(observation: Observation, isUrgent: boolean): string | undefined {
    this.#deferred.push(observation);
    if (!isUrgent || this.#deferred.length >= MAX_DEFERRED) this.flush();
    return this.#failure;
  }

  flush(): void {
    for (const observation of this.#deferred.splice(0)) this.#failure = this.#write(observation);
  }
}
