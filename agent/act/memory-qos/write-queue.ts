/**
 * Runs writes that may block in the kernel, in the background and one at a time, so they occupy only one of the four threads of
 * libuv's pool. Memory QoS occupies at most two more, which leaves one for the records that are written before an eviction. The
 * keep-free loop starts no write while this queue is busy, and this queue never waits for a keep-free write.
 */
export class WriteQueue {
  #last: Promise<void> = Promise.resolve();
  #length = 0;
  #bug: { readonly error: unknown } | undefined;

  /** Whether a task is queued or running. Rethrows if one threw, which only a bug can cause. */
  get isBusy(): boolean {
    if (this.#bug !== undefined) throw this.#bug.error;
    return this.#length > 0;
  }

  add(task: () => Promise<unknown>): void {
    this.#length += 1;
    this.#last = this.#last
      .then(task)
      .catch((error: unknown) => {
        this.#bug = { error };
      })
      .then(() => {
        this.#length -= 1;
      });
  }

  /** Resolves when no task is left. */
  async idle(): Promise<void> {
    while (this.#length > 0) await this.#last;
  }
}
