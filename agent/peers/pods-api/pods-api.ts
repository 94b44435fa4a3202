import { isDeepStrictEqual } from 'node:util';
import { childController } from '#agent/deadline.ts';
import { comparePods, isFinished } from '#agent/decide/pods/pod.ts';
import { Failure } from '#agent/exit.ts';
import type { Clock, PodSource, PodUpdate, SourcedSnapshot } from '#agent/ports.ts';
import { GrpcConnection } from '../grpc/connection.ts';
import { type DecodedPod, decodedPod } from './decoded-pod.ts';
import { brokenAnswer, failedCall, serverName, timedOut } from './failures.ts';
import {
  EVENT_TYPE,
  type ListPodsResponse,
  PODS_SERVICE,
  type PodsCall,
  type WatchPodsEvent,
} from './wire.ts';

/** Where a kubelet with the default `--root-dir` listens. */
export const PODS_API_SOCKET = '/var/lib/kubelet/pods-api/pods-api.sock';

export interface PodsApiOptions {
  readonly socket: string;
  /** The timeout for a list, and for the initial state of a watch. */
  readonly deadlineMs: number;
  readonly clock: Clock;
}

/** The shortest time between the starts of two watches. */
const RETRY_MS = 1000;
/**
 * How often a watch is restarted. A watch has no heartbeat and its events have no versions, so only a restart detects a hung
 * kubelet and corrects a stale event.
 */
const RESYNC_MS = 30_000;

/** The kubelet's local Pods API (KEP-4188) as a pod source. Nothing is loaded and nothing connected before the first call. */
export class PodsApi implements PodSource<SourcedSnapshot> {
  readonly name: string;
  readonly #options: PodsApiOptions;
  readonly #connection: GrpcConnection<PodsCall>;
  #last: SourcedSnapshot | undefined;
  readonly #listed = new WeakMap<ListPodsResponse, SourcedSnapshot>();

  constructor(options: PodsApiOptions) {
    const { socket, clock } = options;
    this.name = `pods-api:${socket}`;
    this.#options = options;
    this.#connection = new GrpcConnection({
      socket,
      clock,
      service: PODS_SERVICE,
      failed: (_, error) => failedCall(socket, error),
      timedOut: (_, afterMs) => timedOut(socket, afterMs),
    });
  }

  async list(signal: AbortSignal): Promise<SourcedSnapshot> {
    const { socket, deadlineMs } = this.#options;
    const called = await this.#connection.call<ListPodsResponse>({
      call: 'ListPods',
      request: {},
      deadlineMs,
      signal,
    });
    if (called.kind !== 'answer') throw called.kind === 'gone' ? brokenAnswer(socket) : called.failure;
    const known = this.#listed.get(called.response);
    if (known !== undefined) return known;
    const pods = (called.response.pods ?? []).map((message) => {
      const decoded = decodedPod(message, serverName(socket));
      if (decoded instanceof Failure) throw decoded;
      return decoded;
    });
    const snapshot = this.#snapshotOf(pods);
    this.#listed.set(called.response, snapshot);
    return snapshot;
  }

  async watch(onUpdate: (update: PodUpdate) => void, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    let reported: SourcedSnapshot | string | undefined;
    const onPods = (pods: readonly DecodedPod[]): void => {
      const snapshot = this.#snapshotOf(pods);
      if (snapshot !== reported) onUpdate({ kind: 'pods', snapshot });
      reported = snapshot;
    };
    const isOver = (): boolean => signal.aborted;
    while (!isOver()) {
      const startMs = clock.nowMs();
      const failure = await this.#watchOnce(onPods, signal);
      if (isOver()) return;
      if (failure !== undefined && failure.message !== reported) onUpdate({ kind: 'unavailable', failure });
      reported = failure?.message ?? reported;
      await clock.sleep(Math.max(0, RETRY_MS - (clock.nowMs() - startMs)), signal);
    }
  }

  /** Closes the connection; a later call reconnects. */
  close(): void {
    this.#connection.close();
  }

  /**
   * Runs one watch. The kubelet first sends every pod, and the list is reported only once it is complete. If the watch ends after
   * that, it has not failed: a kubelet drops a client that falls behind, and the next watch shows whether the kubelet is down.
   */
  async #watchOnce(
    onPods: (pods: readonly DecodedPod[]) => void,
    signal: AbortSignal,
  ): Promise<Failure | undefined> {
    const { socket, deadlineMs, clock } = this.#options;
    const over = childController(signal);
    const watched = new WatchedPods(serverName(socket), this.#last?.pods ?? []);
    let failure: Failure | undefined;
    const end = (reason?: Failure): void => {
      failure ??= reason;
      over.abort();
    };
    void clock.sleep(deadlineMs, over.signal).then(async () => {
      if (over.signal.aborted) return;
      if (watched.stopWaiting()) onPods(watched.pods);
      if (watched.isComplete) await clock.sleep(RESYNC_MS, over.signal);
      end(watched.isComplete ? undefined : timedOut(socket, deadlineMs));
    });
    const called = await this.#connection.stream(
      { call: 'WatchPods', request: {}, signal: over.signal },
      (event) => {
        const unreadable = watched.apply(event as WatchPodsEvent);
        if (unreadable !== undefined) end(unreadable);
        else if (watched.isComplete && !watched.isWaiting) onPods(watched.pods);
      },
    );
    over.abort();
    // Reconnect after a failure, since a connection that delivered nothing may be dead.
    if (failure !== undefined) this.close();
    if (failure !== undefined || watched.isComplete) return failure;
    return 'failure' in called ? called.failure : brokenAnswer(socket);
  }

  /** Builds a snapshot, or returns the previous one if no field that nodeqos reads has changed. */
  #snapshotOf(decoded: readonly DecodedPod[]): SourcedSnapshot {
    const sorted = decoded.toSorted((a, b) => comparePods(a.pod, b.pod));
    const snapshot = {
      pods: sorted.map(({ pod }) => pod),
      warnings: sorted.flatMap(({ warning }) => warning ?? []),
      source: this.name,
    };
    if (this.#last === undefined || !isDeepStrictEqual(this.#last, snapshot)) this.#last = snapshot;
    return this.#last;
  }
}

/** Builds the list of unfinished pods from the events of one watch. */
class WatchedPods {
  isComplete = false;
  readonly #server: string;
  readonly #byUid = new Map<string | undefined, DecodedPod>();
  /** The pods of the previous list that this watch has not mentioned yet. */
  readonly #awaited: Set<string | undefined>;

  constructor(server: string, previous: SourcedSnapshot['pods']) {
    this.#server = server;
    this.#awaited = new Set(previous.map(({ uid }) => uid));
  }

  /**
   * Whether the list is held back until the previous pods reappear. A restarted kubelet 1.36 reports an empty initial state as
   * complete, and adds its pods in the next seconds.
   */
  get isWaiting(): boolean {
    return this.isComplete && this.#awaited.size > 0;
  }

  /** Stops waiting for the previous pods. Returns whether a list was being held back. */
  stopWaiting(): boolean {
    const { isWaiting } = this;
    this.#awaited.clear();
    return isWaiting;
  }

  get pods(): readonly DecodedPod[] {
    return [...this.#byUid.values()];
  }

  /** Applies an event. Returns a Failure if its pod cannot be read. An event of an unknown type is skipped. */
  apply({ type, pod = {} }: WatchPodsEvent): Failure | undefined {
    if (type === EVENT_TYPE.initialSyncComplete) {
      this.isComplete = true;
      if (this.#byUid.size > 0) this.#awaited.clear();
    }
    if (type !== EVENT_TYPE.added && type !== EVENT_TYPE.modified && type !== EVENT_TYPE.deleted)
      return undefined;
    const decoded = decodedPod(pod, this.#server);
    if (decoded instanceof Failure) return decoded;
    this.#awaited.delete(decoded.pod.uid);
    if (type === EVENT_TYPE.deleted || isFinished(decoded.pod)) this.#byUid.delete(decoded.pod.uid);
    else this.#byUid.set(decoded.pod.uid, decoded);
    return undefined;
  }
}
