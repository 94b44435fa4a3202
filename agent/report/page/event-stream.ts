import type { Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';

export const MAX_VIEWERS = 8;
/** A client that misses this many updates in a row is disconnected. */
const MAX_MISSED = 10;

/**
 * Server-sent events. All clients share one update, which is made only while there is a client. Each update is complete, so a
 * slow client skips some and nothing queues up for it.
 */
export class EventStream {
  readonly #update: () => Promise<object | undefined>;
  readonly #pauseMs: number;
  /** With the number of updates that each has missed. */
  readonly #clients = new Map<Writable, number>();
  #isRunning = false;

  constructor(update: () => Promise<object | undefined>, pauseMs: number) {
    this.#update = update;
    this.#pauseMs = pauseMs;
  }

  get isFull(): boolean {
    return this.#clients.size >= MAX_VIEWERS;
  }

  add(client: Writable): void {
    this.#clients.set(client, 0);
    client.once('close', () => this.#clients.delete(client));
    if (!this.#isRunning) void this.#run();
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#clients.size > 0) {
      const update = await this.#update().catch(() => undefined);
      const frame = update && Buffer.from(`data: ${JSON.stringify(update)}\n\n`);
      for (const [client, missed] of this.#clients) {
        if (frame === undefined || client.destroyed || missed >= MAX_MISSED) {
          this.#clients.delete(client);
          client.destroy();
        } else if (client.writableNeedDrain) {
          this.#clients.set(client, missed + 1);
        } else {
          this.#clients.set(client, 0);
          client.write(frame);
        }
      }
      await sleep(this.#pauseMs, undefined, { ref: false });
    }
    this.#isRunning = false;
  }
}
