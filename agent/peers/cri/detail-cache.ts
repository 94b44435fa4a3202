import type { Clock } from '#agent/ports.ts';

/** The number of concurrent requests. */
const AT_ONCE = 8;
/** Details are refreshed after this long, since a running container can be resized. */
const STALE_MS = 60_000;
/** The number of stale entries refreshed per poll, to spread the load. */
const STALE_AT_ONCE = 4;

export interface DetailCacheOptions<D> {
  readonly ask: (id: string, signal: AbortSignal) => Promise<D | 'gone' | 'unknown'>;
  readonly clock: Clock;
}

interface Known<D> {
  readonly detail: D | 'unknown';
  readonly atMs: number;
}

/** Caches sandbox or container details: fetched when an ID is new, and refreshed rarely. */
export class DetailCache<D> {
  readonly #options: DetailCacheOptions<D>;
  #known: ReadonlyMap<string, Known<D>> = new Map();

  constructor(options: DetailCacheOptions<D>) {
    this.#options = options;
  }

  /**
   * The details for these IDs, except those removed meanwhile; other entries are dropped. If a request throws, the details
   * fetched so far stay cached.
   */
  async of(ids: readonly string[], signal: AbortSignal): Promise<ReadonlyMap<string, D | 'unknown'>> {
    const { ask, clock } = this.#options;
    const nowMs = clock.nowMs();
    const known = new Map<string, Known<D>>();
    for (const id of ids) {
      const before = this.#known.get(id);
      if (before !== undefined) known.set(id, before);
    }
    this.#known = known;
    const stale = [...known].filter(([, { atMs }]) => nowMs - atMs >= STALE_MS);
    const oldest = stale.sort(([, a], [, b]) => a.atMs - b.atMs).slice(0, STALE_AT_ONCE);
    const wanted = [...ids.filter((id) => !known.has(id)), ...oldest.map(([id]) => id)];
    const askNext = async (): Promise<void> => {
      for (let id = wanted.shift(); id !== undefined; id = wanted.shift()) {
        const detail = await ask(id, signal);
        if (detail === 'gone') known.delete(id);
        else known.set(id, { detail, atMs: nowMs });
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, askNext));
    return new Map([...known].map(([id, { detail }]) => [id, detail]));
  }
}
