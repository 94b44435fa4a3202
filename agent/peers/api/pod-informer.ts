import { isDeepStrictEqual } from 'node:util';
import { childController } from '#agent/deadline.ts';
import { NODE_NAME_REMEDY } from '#agent/decide/node/node-name.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Clock, PodSource, PodUpdate, SourcedSnapshot } from '#agent/ports.ts';
import { isDnsSubdomain } from '#agent/text/dns-subdomain.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { ApiClient, WatchEvent } from './api-port.ts';
import { isVersionUnavailable, listPods, PODS_PATH, refusalOf } from './list-pods.ts';
import { type ReadEvent, readPodEvent } from './pod-responses.ts';
import { podSelector } from './pod-selector.ts';
import { afterChange, type PodStore, podsInOrder } from './pod-store.ts';
import { WatchBackoff, WatchThrottle } from './watch-backoff.ts';

/** The server closes a watch after this long; it is then resumed from its last version. */
const WATCH_SECONDS = 300;
/**
 * How long a watch may be silent. Bookmarks are not guaranteed, so silence is suspicious only once the server should have closed
 * the watch. TCP keep-alive detects a dead connection sooner.
 */
const IDLE_TIMEOUT_MS = (WATCH_SECONDS + 30) * 1000;
/** The interval between reports during a burst of events. They are batched because each report costs time for every pod in the list. */
const BATCH_MS = 100;

export interface InformerOptions {
  /** Returns the lazily created client; throws Failure if credentials are missing. */
  readonly client: () => Promise<ApiClient>;
  /** The node's name in the cluster. */
  readonly nodeName: string;
  readonly clock: Clock;
  /** Applies to `list`. A watch never has finished pods. */
  readonly withFinishedPods?: boolean;
}

/**
 * The API server as a pod source. Throws Failure 64 for an invalid node name, which could also inject a field selector:
 * `a,metadata.name=b` would select other pods.
 */
export function apiPods(options: InformerOptions): PodSource<SourcedSnapshot> {
  if (!isDnsSubdomain(options.nodeName)) {
    const name = JSON.stringify(options.nodeName);
    const remedy = 'set the name of the Node object with --node-name or NODE_NAME';
    throw new Failure(
      EXIT.usage,
      `${name} is not a valid node name (lower-case letters, digits, "-" and "."); ${remedy}`,
    );
  }
  const selector = podSelector(options.nodeName, options);
  return {
    name: 'api',
    list: async (signal: AbortSignal): Promise<SourcedSnapshot> =>
      snapshotOf(await listPods(await options.client(), selector, '', signal), options.nodeName),
    watch: async (onUpdate: (update: PodUpdate) => void, signal: AbortSignal): Promise<void> => {
      await new PodInformer(options, onUpdate).run(signal);
    },
  };
}

/** How a watch ended after the server had responded. */
interface WatchResult {
  /** Whether the next watch can continue from the same version; otherwise a relist is needed. */
  readonly canResume: boolean;
  /** Whether it delivered a change or a newer version. */
  readonly madeProgress: boolean;
  /** Set if the server sent something other than events. */
  readonly failure?: Failure;
}

/**
 * Tracks the unfinished pods of a node: one list, then watches that continue from its resourceVersion.
 *
 * It relists only if that version is unavailable (410, 504), after an error event or an unreadable one, or after three watches in
 * a row without an event. Failures are reported and retried with backoff (watch-backoff.ts), which a successful list or an
 * accepted watch resets.
 */
class PodInformer {
  readonly #options: InformerOptions;
  readonly #onUpdate: (update: PodUpdate) => void;
  readonly #throttle = new WatchThrottle();
  /** undefined: nothing has been listed yet. */
  #store: PodStore | undefined;
  /** The version to list from before the next watch. '' means the newest, and undefined that no relist is due. */
  #relistFrom: string | undefined = '0';
  #reportedFailure: string | undefined;
  /** The last error of an accepted watch since the last healthy watch. It is reported only once, even if lists in between succeed. */
  #lastWatchError: string | undefined;
  readonly #backoff = new WatchBackoff();
  /** Whether the store has unreported changes. */
  #hasUnreported = false;
  #isBatching = false;

  constructor(options: InformerOptions, onUpdate: (update: PodUpdate) => void) {
    this.#options = options;
    this.#onUpdate = onUpdate;
  }

  /** Runs until the signal aborts. Throws nothing that a server can cause. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const delayMs = await this.#listAndWatch(signal);
      if (delayMs > 0) await this.#options.clock.sleep(delayMs, signal);
    }
  }

  /** One round: a list if it is due, then a watch. Returns the delay before the next round. */
  async #listAndWatch(signal: AbortSignal): Promise<number> {
    const { clock } = this.#options;
    const beganMs = clock.nowMs();
    try {
      const client = await this.#options.client();
      if (this.#relistFrom !== undefined) await this.#list(client, this.#relistFrom, signal);
      const ended = await this.#watch(client, signal);
      return this.#afterWatch(ended, clock.nowMs() - beganMs);
    } catch (error) {
      if (signal.aborted) return 0;
      if (!(error instanceof Failure)) throw error;
      const { failure, delayMs } = this.#backoff.failed({ failure: error, beganMs, endedMs: clock.nowMs() });
      this.#reportUnavailable(failure);
      return delayMs;
    }
  }

  /** Schedules a relist if needed, and returns the delay before the next round. */
  #afterWatch({ canResume, madeProgress, failure }: WatchResult, tookMs: number): number {
    const delayMs = this.#throttle.after({ tookMs, madeProgress });
    if (!canResume || this.#throttle.isRelistDue) this.#relistFrom ??= this.#store?.resourceVersion ?? '';
    if (failure !== undefined && failure.message !== this.#lastWatchError) this.#reportUnavailable(failure);
    this.#lastWatchError = this.#throttle.isHealthy ? undefined : (failure?.message ?? this.#lastWatchError);
    return delayMs;
  }

  async #list(client: ApiClient, from: string, signal: AbortSignal): Promise<void> {
    const known = this.#store;
    const listed = await listPods(client, podSelector(this.#options.nodeName), from, signal);
    const isSame = known !== undefined && isDeepStrictEqual(known.pods, listed.pods);
    this.#store = isSame ? { ...listed, pods: known.pods } : listed;
    this.#relistFrom = undefined;
    this.#backoff.succeeded();
    if (!isSame) this.#throttle.sawChange();
    if (!isSame || this.#reportedFailure !== undefined) this.#reportPods();
  }

  async #watch(client: ApiClient, signal: AbortSignal): Promise<WatchResult> {
    const { nodeName, clock } = this.#options;
    const query = {
      fieldSelector: podSelector(nodeName),
      resourceVersion: this.#store?.resourceVersion ?? '',
      allowWatchBookmarks: 'true',
      timeoutSeconds: String(WATCH_SECONDS),
    };
    const idle = new IdleTimeout(clock, IDLE_TIMEOUT_MS, signal);
    const before = this.#store;
    const state = { isAccepted: false, canResume: true };
    const begun = (): void => {
      state.isAccepted = true;
      idle.start();
      this.#backoff.succeeded();
      if (this.#reportedFailure !== undefined) this.#reportPods();
    };
    const event = (received: WatchEvent): void => {
      idle.restart();
      if (state.canResume) state.canResume = this.#apply(client.name, received);
      if (!state.canResume) idle.stop();
      else if (!this.#isBatching) void this.#reportInBatches(idle.signal);
    };
    try {
      const end = await client.watch(PODS_PATH, query, { begun, event }, idle.signal);
      if (end.kind === 'refused') {
        if (!isVersionUnavailable(end.answer)) throw refusalOf(client, 'watch', end.answer);
        this.#relistFrom = '';
        state.canResume = false;
      }
      return { canResume: state.canResume, madeProgress: this.#hasProgressed(before) };
    } catch (error) {
      if (!state.isAccepted || !(error instanceof Failure)) throw error;
      return { canResume: false, madeProgress: this.#hasProgressed(before), failure: error };
    } finally {
      idle.stop();
      if (this.#hasUnreported) this.#reportPods();
    }
  }

  /** Reports the first change at once, and batches the changes that follow within BATCH_MS. */
  async #reportInBatches(signal: AbortSignal): Promise<void> {
    this.#isBatching = true;
    while (this.#hasUnreported && !signal.aborted) {
      this.#reportPods();
      await this.#options.clock.sleep(BATCH_MS, signal);
    }
    this.#isBatching = false;
  }

  #hasProgressed(before: PodStore | undefined): boolean {
    const after = this.#store;
    return after?.resourceVersion !== before?.resourceVersion || after?.pods !== before?.pods;
  }

  /** Applies an event; returns whether the watch can continue. */
  #apply(name: string, received: WatchEvent): boolean {
    const store = this.#store;
    const read = parseEvent(name, received);
    if (store === undefined || read === 'unreadable' || read?.kind === 'error') return false;
    if (read === undefined) return true;
    if (read.kind === 'expired') {
      this.#relistFrom = '';
      return false;
    }
    this.#store = afterChange(store, read);
    if (this.#store.pods !== store.pods) this.#hasUnreported = true;
    return true;
  }

  #reportPods(): void {
    if (this.#store === undefined) return;
    this.#reportedFailure = undefined;
    this.#hasUnreported = false;
    this.#onUpdate({ kind: 'pods', snapshot: snapshotOf(this.#store, this.#options.nodeName) });
  }

  #reportUnavailable(failure: Failure): void {
    if (failure.message !== this.#reportedFailure) this.#onUpdate({ kind: 'unavailable', failure });
    this.#reportedFailure = failure.message;
  }
}

function snapshotOf(store: PodStore, nodeName: string): SourcedSnapshot {
  const pods = podsInOrder(store);
  return { pods, warnings: pods.length === 0 ? [noPods(nodeName)] : [], source: 'api' };
}

/** The warning for an empty list. It may mean a wrong node name, for which the server returns no error. */
function noPods(nodeName: string): Warning {
  const message = `the API server has no pods for node ${JSON.stringify(nodeName)}; ${NODE_NAME_REMEDY}`;
  return warning('no-pods-of-node', message);
}

/** Parses an event; undefined for an unknown type. 'unreadable' causes a relist, which shows whether the pod itself is the problem. */
function parseEvent(name: string, received: WatchEvent): ReadEvent | 'unreadable' | undefined {
  try {
    return readPodEvent(name, received);
  } catch (error) {
    if (error instanceof Failure) return 'unreadable';
    throw error;
  }
}

/** Aborts its signal when `restart` has not been called for `idleMs`. It sleeps once per period, not once per event. */
class IdleTimeout {
  readonly #clock: Clock;
  readonly #idleMs: number;
  readonly #stopped: AbortController;
  #activeAtMs = 0;

  constructor(clock: Clock, idleMs: number, parent: AbortSignal) {
    this.#stopped = childController(parent);
    this.#clock = clock;
    this.#idleMs = idleMs;
  }

  /** Aborts on timeout, with its parent, and on `stop`. */
  get signal(): AbortSignal {
    return this.#stopped.signal;
  }

  /** Called when the server accepts the watch; until then the client's own timeout applies. */
  start(): void {
    this.#activeAtMs = this.#clock.nowMs();
    void this.#wait();
  }

  restart(): void {
    this.#activeAtMs = this.#clock.nowMs();
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #wait(): Promise<void> {
    while (!this.signal.aborted) {
      const leftMs = this.#activeAtMs + this.#idleMs - this.#clock.nowMs();
      if (leftMs <= 0) {
        this.stop();
      } else {
        await this.#clock.sleep(leftMs, this.signal);
      }
    }
  }
}
