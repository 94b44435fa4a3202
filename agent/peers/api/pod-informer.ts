import { isDeepStrictEqual } from 'node:util';
import { type Warning, warning } from '../../../cgroup/warning.ts';
import { childController } from '../../deadline.ts';
import { EXIT, Failure } from '../../exit.ts';
import type { Clock, PodSource, PodUpdate, SourcedSnapshot } from '../../ports.ts';
import { isDnsSubdomain } from '../../text/dns-subdomain.ts';
import type { ApiClient, WatchEvent } from './api-port.ts';
import { isVersionUnavailable, listPods, PODS_PATH, podsOn, refusalOf } from './list-pods.ts';
import { type ReadEvent, readPodEvent } from './pod-responses.ts';
import { afterChange, type PodStore, podsInOrder } from './pod-store.ts';
import { WatchBackoff, WatchThrottle } from './watch-backoff.ts';

/** How long the server keeps a watch open; then it is begun anew where it ended. */
const WATCH_SECONDS = '300';
/** A server tells once a minute that it is there (bookmarks), so that nothing for longer means that nothing arrives. */
const SILENCE_MS = 90_000;
/** Passing a list on costs time for every pod in it, so a burst of events is passed on in batches. */
const BATCH_MS = 100;

export interface InformerOptions {
  /** Gives the client, made when it is first wanted; throws Failure where its credentials are not there. */
  readonly client: () => Promise<ApiClient>;
  /** Of the node in its cluster. */
  readonly nodeName: string;
  readonly clock: Clock;
}

/**
 * The pods of a node as the API server has them: listed once, then followed by a watch. Throws Failure 64 for a name that no node
 * can have, which may also be more than a name: `a,metadata.name=b` would select other pods.
 */
export function apiPods(parts: InformerOptions): PodSource<SourcedSnapshot> {
  if (!isDnsSubdomain(parts.nodeName)) {
    const name = JSON.stringify(parts.nodeName);
    const remedy = 'say how this one is called in its cluster, with --node-name or NODE_NAME';
    throw new Failure(
      EXIT.usage,
      `${name} is no name that a node can have (small letters, digits, "-" and "."); ${remedy}`,
    );
  }
  return {
    name: 'api',
    list: async (signal: AbortSignal): Promise<SourcedSnapshot> =>
      podsRead(await listPods(await parts.client(), parts.nodeName, '', signal), parts.nodeName),
    watch: async (told: (news: PodUpdate) => void, signal: AbortSignal): Promise<void> => {
      await new PodInformer(parts, told).run(signal);
    },
  };
}

/** How a watch ended that the server had answered. */
interface Ended {
  /** Whether the next one can go on from where it was; else a list has to be made. */
  readonly goesOn: boolean;
  /** Whether it told anything that was not known. */
  readonly toldNews: boolean;
  /** What the server sent that no watch sends. */
  readonly failure?: Failure;
}

/**
 * Follows the pods of a node: a list, then a watch from its version on, and a list again only where the server has forgotten that
 * version, told nonsense, or told nothing in several watches. Whatever fails is told, and tried again after pauses that grow; a
 * list that is good, or a watch that is begun, ends them.
 */
class PodInformer {
  readonly #parts: InformerOptions;
  readonly #told: (news: PodUpdate) => void;
  readonly #pace = new WatchThrottle();
  /** undefined: nothing has been listed yet. */
  #ledger: PodStore | undefined;
  /** The version from which a list has to be made before it is watched on; undefined: none has to. */
  #listFrom: string | undefined = '0';
  #lack: string | undefined;
  /** What was wrong with watches that the server began, since the last good one: told once, as lists may be good meanwhile. */
  #complaint: string | undefined;
  readonly #backoff = new WatchBackoff();
  /** Whether the ledger has changes that were not passed on yet. */
  #hasUnreported = false;
  #isBatching = false;

  constructor(parts: InformerOptions, told: (news: PodUpdate) => void) {
    this.#parts = parts;
    this.#told = told;
  }

  /** Until the signal aborts. Throws nothing that a peer can cause. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const pauseMs = await this.#once(signal);
      if (pauseMs > 0) await this.#parts.clock.sleep(pauseMs, signal);
    }
  }

  /** Lists where that is due, and watches as long as it lasts; gives the pause until the next time. */
  async #once(signal: AbortSignal): Promise<number> {
    const { clock } = this.#parts;
    const beganMs = clock.nowMs();
    try {
      const client = await this.#parts.client();
      if (this.#listFrom !== undefined) await this.#list(client, this.#listFrom, signal);
      const ended = await this.#watch(client, signal);
      return this.#afterWatch(ended, clock.nowMs() - beganMs);
    } catch (error) {
      if (signal.aborted) return 0;
      if (!(error instanceof Failure)) throw error;
      const { failure, pauseMs } = this.#backoff.failed({ failure: error, beganMs, endedMs: clock.nowMs() });
      this.#tellLack(failure);
      return pauseMs;
    }
  }

  /** The pause after a watch that the server had answered, and whether a list comes before the next. */
  #afterWatch({ goesOn, toldNews, failure }: Ended, tookMs: number): number {
    const pauseMs = this.#pace.after({ tookMs, toldNews });
    if (!goesOn || this.#pace.isListDue) this.#listFrom ??= this.#ledger?.resourceVersion ?? '';
    if (failure !== undefined && failure.message !== this.#complaint) this.#tellLack(failure);
    this.#complaint = this.#pace.isGood ? undefined : (failure?.message ?? this.#complaint);
    return pauseMs;
  }

  async #list(client: ApiClient, from: string, signal: AbortSignal): Promise<void> {
    const known = this.#ledger;
    const listed = await listPods(client, this.#parts.nodeName, from, signal);
    const isSame = known !== undefined && isDeepStrictEqual(known.pods, listed.pods);
    this.#ledger = isSame ? { ...listed, pods: known.pods } : listed;
    this.#listFrom = undefined;
    this.#backoff.succeeded();
    if (!isSame) this.#pace.sawChange();
    if (!isSame || this.#lack !== undefined) this.#tellPods();
  }

  async #watch(client: ApiClient, signal: AbortSignal): Promise<Ended> {
    const { nodeName, clock } = this.#parts;
    const query = {
      ...podsOn(nodeName),
      resourceVersion: this.#ledger?.resourceVersion ?? '',
      allowWatchBookmarks: 'true',
      timeoutSeconds: WATCH_SECONDS,
    };
    const ear = new IdleTimeout(clock, SILENCE_MS, signal);
    const before = this.#ledger;
    const state = { hasBegun: false, goesOn: true };
    const begun = (): void => {
      state.hasBegun = true;
      ear.begin();
      this.#backoff.succeeded();
      if (this.#lack !== undefined) this.#tellPods();
    };
    const event = (told: WatchEvent): void => {
      ear.heard();
      if (state.goesOn) state.goesOn = this.#take(client.name, told);
      if (!state.goesOn) ear.stop();
      else if (!this.#isBatching) void this.#reportInBatches(ear.signal);
    };
    try {
      const end = await client.watch(PODS_PATH, query, { begun, event }, ear.signal);
      if (end.kind === 'refused') {
        if (!isVersionUnavailable(end.answer)) throw refusalOf(client, 'watch', end.answer);
        this.#listFrom = '';
        state.goesOn = false;
      }
      return { goesOn: state.goesOn, toldNews: this.#hasNews(before) };
    } catch (error) {
      if (!state.hasBegun || !(error instanceof Failure)) throw error;
      return { goesOn: false, toldNews: this.#hasNews(before), failure: error };
    } finally {
      ear.stop();
      if (this.#hasUnreported) this.#tellPods();
    }
  }

  /** Passes a change on at once, and those that follow closely together. */
  async #reportInBatches(signal: AbortSignal): Promise<void> {
    this.#isBatching = true;
    while (this.#hasUnreported && !signal.aborted) {
      this.#tellPods();
      await this.#parts.clock.sleep(BATCH_MS, signal);
    }
    this.#isBatching = false;
  }

  #hasNews(before: PodStore | undefined): boolean {
    const after = this.#ledger;
    return after?.resourceVersion !== before?.resourceVersion || after?.pods !== before?.pods;
  }

  /** Whether the watch goes on after this line. */
  #take(name: string, told: WatchEvent): boolean {
    const ledger = this.#ledger;
    const read = readable(name, told);
    if (ledger === undefined || read === 'unreadable' || read?.kind === 'error') return false;
    if (read === undefined) return true;
    if (read.kind === 'expired') {
      this.#listFrom = '';
      return false;
    }
    this.#ledger = afterChange(ledger, read);
    if (this.#ledger.pods !== ledger.pods) this.#hasUnreported = true;
    return true;
  }

  #tellPods(): void {
    if (this.#ledger === undefined) return;
    this.#lack = undefined;
    this.#hasUnreported = false;
    this.#told({ kind: 'pods', snapshot: podsRead(this.#ledger, this.#parts.nodeName) });
  }

  #tellLack(failure: Failure): void {
    if (failure.message !== this.#lack) this.#told({ kind: 'unavailable', failure });
    this.#lack = failure.message;
  }
}

/** What a ledger tells of a node. */
function podsRead(ledger: PodStore, nodeName: string): SourcedSnapshot {
  const pods = podsInOrder(ledger);
  return { pods, warnings: pods.length === 0 ? [noPods(nodeName)] : [], source: 'api' };
}

/** A name that no node has is no fault to the server: nothing is on such a node. */
function noPods(nodeName: string): Warning {
  const message = `the API server knows no pod of a node ${JSON.stringify(nodeName)}; if this node has another name in its cluster, say it with --node-name or NODE_NAME`;
  return warning('no-pods-of-node', message);
}

/** What a line says; undefined: nothing. A list made anew shows whether a pod really cannot be read. */
function readable(name: string, told: WatchEvent): ReadEvent | 'unreadable' | undefined {
  try {
    return readPodEvent(name, told);
  } catch (error) {
    if (error instanceof Failure) return 'unreadable';
    throw error;
  }
}

/** Listens to somebody who says something now and then, and gives up after too long a silence. */
class IdleTimeout {
  readonly #clock: Clock;
  readonly #patienceMs: number;
  readonly #stopped: AbortController;
  #heardMs = 0;

  constructor(clock: Clock, patienceMs: number, parent: AbortSignal) {
    this.#stopped = childController(parent);
    this.#clock = clock;
    this.#patienceMs = patienceMs;
  }

  /** Aborts after too long a silence, with its parent, and when it is stopped. */
  get signal(): AbortSignal {
    return this.#stopped.signal;
  }

  /** From now on silence counts. */
  begin(): void {
    this.#heardMs = this.#clock.nowMs();
    void this.#listen();
  }

  heard(): void {
    this.#heardMs = this.#clock.nowMs();
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #listen(): Promise<void> {
    while (!this.signal.aborted) {
      const leftMs = this.#heardMs + this.#patienceMs - this.#clock.nowMs();
      if (leftMs <= 0) {
        this.stop();
      } else {
        await this.#clock.sleep(leftMs, this.signal);
      }
    }
  }
}
