import { Failure } from '#agent/exit.ts';
import { defined } from '#config/text/defined.ts';
import { pathSignature } from '#config/watch.ts';

/** A value that is read from files that may change. */
export interface WatchedSource<T> {
  /** The host paths whose change invalidates the value. */
  readonly paths: readonly string[];
  /** Reads it; undefined if it is unknown. May throw Failure. */
  read(): T | undefined;
}

/** The last valid value and its age. */
export interface CachedValue<T> {
  readonly value: T | undefined;
  /** Milliseconds since the source last answered; 0 while it does. */
  readonly ageMs: number;
  /** Why the source is unavailable. */
  readonly whyUnavailable?: string;
}

/**
 * Caches a value and rereads it only when its files change. While they are unreadable or invalid, the last valid value is
 * kept and ages.
 */
export class LastGood<T> {
  readonly #source: WatchedSource<T>;
  #signature: string | undefined;
  #value: T | undefined;
  #goodAtMs: number | undefined;
  #failure: Failure | undefined;

  constructor(source: WatchedSource<T>) {
    this.#source = source;
  }

  /** Returns the current value. Errors of the source are reported in the result, not thrown. */
  read(nowMs: number): CachedValue<T> {
    // Taken before reading, so that a concurrent change is seen by the next call.
    const signature = this.#source.paths.map(pathSignature).join('\n');
    if (signature !== this.#signature) {
      this.#refresh();
      // Store the signature only now: if the refresh throws SlowInput, the next call has to read again.
      this.#signature = signature;
    }
    if (this.#failure === undefined) this.#goodAtMs = nowMs;
    return {
      value: this.#value,
      ageMs: this.#goodAtMs === undefined ? 0 : nowMs - this.#goodAtMs,
      ...defined({ whyUnavailable: this.#failure?.message }),
    };
  }

  /** Serves a previous cache's value until this cache's own source has been read. */
  adopt({ value, atMs }: { readonly value: T; readonly atMs: number }): void {
    if (this.#goodAtMs !== undefined) return;
    this.#value = value;
    this.#goodAtMs = atMs;
  }

  /** The last valid value, and when it was last known to be current. */
  get lastGood(): { readonly value: T; readonly atMs: number } | undefined {
    return this.#value === undefined || this.#goodAtMs === undefined
      ? undefined
      : { value: this.#value, atMs: this.#goodAtMs };
  }

  /** Why the last read failed. */
  get failure(): Failure | undefined {
    return this.#failure;
  }

  #refresh(): void {
    try {
      this.#value = this.#source.read();
      this.#failure = undefined;
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      this.#failure = error;
    }
  }
}
