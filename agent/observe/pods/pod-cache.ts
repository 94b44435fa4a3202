import { Failure } from '../../exit.ts';
import type { Pod, PodSnapshot } from '../../model/pod.ts';
import type {
  CachedPods,
  Clock,
  LastGoodPods,
  PodCache,
  PodSource,
  PodUpdate,
  SourcedSnapshot,
} from '../../ports.ts';
import { LastGood, type WatchedSource } from '../files/last-good.ts';
import { present } from '../files/present.ts';

/** What the pods of a source are followed with. */
export interface WatchedPodCacheOptions {
  readonly source: PodSource;
  readonly clock: Clock;
  /** The pods that count on this node. Throws Failure 65 where they contradict each other. */
  count(read: PodSnapshot): readonly Pod[];
  /** What a person should know of the list that was counted last. */
  remark?(): string | undefined;
  /** Something has changed that the next look will show. */
  wake(): void;
}

/**
 * The pods of a source, as it told them last. It is followed in the background: a look takes what is known and waits for nobody.
 * While the source is away, or tells what cannot be right, the last good list is kept and grows old.
 */
export class WatchedPodCache implements PodCache {
  readonly #parts: WatchedPodCacheOptions;
  readonly #stop = new AbortController();
  readonly #heard: (() => void)[] = [];
  #pods: readonly Pod[] | undefined;
  #from: string | undefined;
  #goodAtMs: number | undefined;
  #failure: Failure | undefined;
  #hasHeard = false;

  constructor(parts: WatchedPodCacheOptions) {
    this.#parts = parts;
  }

  /** Begins to follow, until `stop`. */
  start(): void {
    const told = (news: PodUpdate): void => {
      this.#hear(news);
    };
    // What a peer can cause is told; what is thrown is a fault of this program, and ends it.
    void this.#parts.source.watch(told, this.#stop.signal);
  }

  /** Follows no more; what is known stays. */
  stop(): void {
    this.#stop.abort();
  }

  look(nowMs: number): CachedPods {
    if (this.#pods !== undefined && this.#failure === undefined && this.#hasHeard) this.#goodAtMs = nowMs;
    const remark = this.#hasHeard ? this.#parts.remark?.() : undefined;
    return {
      pods: this.#pods,
      ageMs: this.#goodAtMs === undefined ? 0 : nowMs - this.#goodAtMs,
      ...present('remark', remark),
      ...(this.#hasHeard ? {} : { isAwaited: true }),
      ...(this.#failure === undefined ? {} : { lack: this.#failure.message }),
      ...(this.#from === undefined ? {} : { from: this.#from }),
    };
  }

  get lastGood(): LastGoodPods | undefined {
    return this.#pods === undefined || this.#goodAtMs === undefined
      ? undefined
      : { pods: this.#pods, atMs: this.#goodAtMs };
  }

  adopt({ pods, atMs }: LastGoodPods): void {
    if (this.#hasHeard) return;
    this.#pods = pods;
    this.#goodAtMs = atMs;
  }

  /** Why the source does not answer; undefined while it does, and before it was heard. */
  get failure(): Failure | undefined {
    return this.#failure;
  }

  /** Resolves when the source has told anything, or after `longestMs`. */
  async heard(longestMs: number): Promise<void> {
    if (this.#hasHeard) return;
    const waited = new AbortController();
    const first = new Promise<void>((resolve) => this.#heard.push(resolve));
    await Promise.race([first, this.#parts.clock.sleep(longestMs, waited.signal)]);
    waited.abort();
  }

  #hear(news: PodUpdate): void {
    if (this.#stop.signal.aborted) return;
    this.#take(news);
    this.#hasHeard = true;
    for (const resolve of this.#heard.splice(0)) resolve();
    this.#parts.wake();
  }

  #take(news: PodUpdate): void {
    const nowMs = this.#parts.clock.nowMs();
    // Until now the list before was right, as far as its source said.
    if (this.#hasHeard) this.look(nowMs);
    switch (news.kind) {
      case 'unavailable':
        this.#failure = news.failure;
        return;
      case 'none':
        this.#pods = undefined;
        this.#goodAtMs = undefined;
        this.#from = undefined;
        this.#failure = undefined;
        return;
      case 'pods':
        this.#takeList(news.snapshot);
    }
  }

  #takeList(snapshot: SourcedSnapshot): void {
    try {
      this.#pods = this.#parts.count(snapshot);
      this.#goodAtMs = this.#parts.clock.nowMs();
      this.#from = snapshot.source;
      this.#failure = undefined;
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      this.#failure = error;
    }
  }
}

/**
 * A list of pods that is read again only when its files changed, since parsing them at every look costs more than all else.
 * While the source does not answer, or answers with something that is no list of pods, the last good one is kept and grows old.
 */
export class PodFileCache implements PodCache {
  readonly #last: LastGood<readonly Pod[]>;

  /** `read` gives undefined where nothing says which pods run. */
  constructor(source: WatchedSource<readonly Pod[]>) {
    this.#last = new LastGood(source);
  }

  /** The list as of now. Throws nothing that a source can cause. */
  look(nowMs: number): CachedPods {
    const { value, ...standing } = this.#last.look(nowMs);
    return { pods: value, ...standing };
  }

  get lastGood(): LastGoodPods | undefined {
    const { lastGood } = this.#last;
    return lastGood === undefined ? undefined : { pods: lastGood.value, atMs: lastGood.atMs };
  }

  adopt({ pods, atMs }: LastGoodPods): void {
    this.#last.adopt({ value: pods, atMs });
  }

  /** Why the source did not answer at the last look. */
  get failure(): Failure | undefined {
    return this.#last.failure;
  }
}
