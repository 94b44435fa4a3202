import { finishesWithin } from '#agent/deadline.ts';
import { Failure } from '#agent/exit.ts';
import type { Pod, PodSnapshot } from '#agent/model/pod.ts';
import type {
  CachedPods,
  Clock,
  LastGoodPods,
  PodCache,
  PodSource,
  PodUpdate,
  SourcedSnapshot,
} from '#agent/ports.ts';
import { defined } from '#config/text/defined.ts';
import { LastGood, type WatchedSource } from '../files/last-good.ts';

export interface WatchedPodCacheOptions {
  readonly source: PodSource;
  readonly clock: Clock;
  /** Selects this node's pods. Throws Failure 65 if they conflict. */
  count(read: PodSnapshot): readonly Pod[];
  /** A notice about the latest list. */
  notice?(): string | undefined;
  /** Called after each update, to trigger a tick. */
  wake(): void;
}

/**
 * Caches a pod source that is watched in the background, so that reading never waits. While the source is unavailable or
 * its list is invalid, the last valid list is kept and ages.
 */
export class WatchedPodCache implements PodCache {
  readonly #options: WatchedPodCacheOptions;
  readonly #stop = new AbortController();
  readonly #waiters: (() => void)[] = [];
  #pods: readonly Pod[] | undefined;
  #from: string | undefined;
  #goodAtMs: number | undefined;
  #failure: Failure | undefined;
  #hasUpdate = false;

  constructor(options: WatchedPodCacheOptions) {
    this.#options = options;
  }

  /** Starts watching, until `stop`. */
  start(): void {
    const onUpdate = (update: PodUpdate): void => {
      this.#onUpdate(update);
    };
    // Peer failures arrive as updates; a rejection is a bug and ends the process.
    void this.#options.source.watch(onUpdate, this.#stop.signal);
  }

  /** Stops watching; the cached list stays. */
  stop(): void {
    this.#stop.abort();
  }

  read(nowMs: number): CachedPods {
    if (this.#pods !== undefined && this.#failure === undefined && this.#hasUpdate) this.#goodAtMs = nowMs;
    const notice = this.#hasUpdate ? this.#options.notice?.() : undefined;
    return {
      pods: this.#pods,
      ageMs: this.#goodAtMs === undefined ? 0 : nowMs - this.#goodAtMs,
      notice,
      ...(this.#hasUpdate ? {} : { isAwaited: true }),
      ...defined({ whyUnavailable: this.#failure?.message }),
      from: this.#from,
    };
  }

  get lastGood(): LastGoodPods | undefined {
    return this.#pods === undefined || this.#goodAtMs === undefined
      ? undefined
      : { pods: this.#pods, atMs: this.#goodAtMs };
  }

  adopt({ pods, atMs }: LastGoodPods): void {
    if (this.#hasUpdate) return;
    this.#pods = pods;
    this.#goodAtMs = atMs;
  }

  /** Why the source is unavailable; undefined while it works, and before its first update. */
  get failure(): Failure | undefined {
    return this.#failure;
  }

  /** Resolves at the first update, or after `timeoutMs`. */
  async firstUpdate(timeoutMs: number): Promise<void> {
    if (this.#hasUpdate) return;
    const first = new Promise<void>((resolve) => this.#waiters.push(resolve));
    await finishesWithin(first, timeoutMs, this.#options.clock);
  }

  #onUpdate(update: PodUpdate): void {
    if (this.#stop.signal.aborted) return;
    this.#take(update);
    this.#hasUpdate = true;
    for (const resolve of this.#waiters.splice(0)) resolve();
    this.#options.wake();
  }

  #take(update: PodUpdate): void {
    const nowMs = this.#options.clock.nowMs();
    // Refresh the previous list's timestamp, since that list was current until now.
    if (this.#hasUpdate) this.read(nowMs);
    switch (update.kind) {
      case 'unavailable':
        this.#failure = update.failure;
        return;
      case 'none':
        this.#pods = undefined;
        this.#goodAtMs = undefined;
        this.#from = undefined;
        this.#failure = undefined;
        return;
      case 'pods':
        this.#takeList(update.snapshot);
    }
  }

  #takeList(snapshot: SourcedSnapshot): void {
    try {
      this.#pods = this.#options.count(snapshot);
      this.#goodAtMs = this.#options.clock.nowMs();
      this.#from = snapshot.source;
      this.#failure = undefined;
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      this.#failure = error;
    }
  }
}

/**
 * Caches pods from files and rereads them only on change, since parsing would dominate the cost of a tick. While the files
 * are unreadable or invalid, the last valid list is kept and ages.
 */
export class PodFileCache implements PodCache {
  readonly #last: LastGood<readonly Pod[]>;

  /** The source returns undefined if the node has no pod files. */
  constructor(source: WatchedSource<readonly Pod[]>) {
    this.#last = new LastGood(source);
  }

  /** Returns the current list. Errors of the source are reported in the result, not thrown. */
  read(nowMs: number): CachedPods {
    const { value, ...status } = this.#last.read(nowMs);
    return { pods: value, ...status };
  }

  get lastGood(): LastGoodPods | undefined {
    const { lastGood } = this.#last;
    return lastGood === undefined ? undefined : { pods: lastGood.value, atMs: lastGood.atMs };
  }

  adopt({ pods, atMs }: LastGoodPods): void {
    this.#last.adopt({ value: pods, atMs });
  }

  /** Why the last read failed. */
  get failure(): Failure | undefined {
    return this.#last.failure;
  }
}
