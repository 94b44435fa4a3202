import { finishesWithin } from '#agent/deadline.ts';
import { makeRoomTaint } from '#agent/decide/eviction/protect/make-room-taint.ts';
import type { MakeRoomRequest, ReportedMakeRoomTaint } from '#agent/model/make-room.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import type { RequestMakeRoomTaint } from '#agent/ports.ts';
import type { ClosableSink } from './cluster-events.ts';
import type { MarksStore } from './conditions-file.ts';
import {
  areSameMarks,
  type ConditionHistory,
  desiredConditions,
  desiredMarks,
  NO_CONDITIONS,
  NO_MARKS,
  type NodeMarks,
  taintStates,
} from './node-conditions.ts';
import { NodeNotices, type NodeNoticesDependencies } from './node-notices.ts';
import { HEARTBEAT_MS, hasOwnTaints, wantsTaint } from './node-patches.ts';
import { NodeWriter, type NodeWriterDependencies, type SyncFailure } from './node-writer.ts';

const INITIAL_BACKOFF_MS = 5000;
const MAX_BACKOFF_MS = 60_000;
/** How often a tainted Node is read again. The Helm chart's hook unmarks every Node, even those whose agent is still enforcing. */
const TAINT_CHECK_MS = 30_000;
/** How long a shutdown waits for nodeqos' conditions and taints to be removed. */
const LAST_PATCH_MS = 5000;
/** The retry delay during shutdown. */
const LAST_PAUSE_MS = 500;

/** The settings that a reload can change. */
export interface MarkSettings {
  readonly usesApiServer: boolean;
  /** Whether each pressure condition comes with a taint. */
  readonly taints: boolean;
  readonly transitionPeriodMs: number;
  /** How long the Node stays tainted after an eviction that makes room for a pod; 0 disables that taint. */
  readonly makeRoomTaintMs: number;
}

export interface NodeMarkerDependencies extends NodeWriterDependencies, NodeNoticesDependencies {
  readonly store: MarksStore;
  readonly settings: () => MarkSettings;
}

/**
 * The only writer of nodeqos' conditions and taints (its marks) on the Node. In enforce mode, it patches the Node in the background
 * on every change, and checks it every five minutes. It removes its marks on shutdown and on a switch to dry-run, since nothing
 * else would. The next run restores the marks whose period has not ended. An agent that starts in dry-run only reports the marks
 * that an earlier run has left.
 */
export class NodeMarker implements ClosableSink {
  readonly name = 'node';
  readonly #deps: NodeMarkerDependencies;
  readonly #closing = new AbortController();
  readonly #notices: NodeNotices;
  #writer: NodeWriter;
  #history: ConditionHistory;
  #conditions = NO_CONDITIONS;
  #lastRequest: MakeRoomRequest | undefined;
  /** undefined: the agent has never enforced, and does not change the Node. */
  #desired: NodeMarks | undefined;
  /** The marks of the last attempt to patch the Node, whether or not it succeeded. */
  #attempted: NodeMarks | undefined;
  #working: Promise<void> | undefined;
  #nextAtMs = 0;
  #failures = 0;
  #isInOutage = false;

  constructor(deps: NodeMarkerDependencies) {
    this.#deps = deps;
    this.#writer = new NodeWriter(deps, this.#closing.signal);
    this.#notices = new NodeNotices(deps);
    const { lastMet, lastRequest } = deps.store.read();
    this.#history = { unseen: new Map(), lastMet };
    this.#lastRequest = lastRequest;
  }

  /** The make-room taint, once the Node is known to have it. */
  get roomTaint(): ReportedMakeRoomTaint | undefined {
    return this.#notices.roomTaint;
  }

  /** Whether `close` may have to remove a taint, including one whose patch is still in flight. */
  get mustUntaint(): boolean {
    return this.#desired !== undefined && this.#mayBeTainted;
  }

  /** Sets the make-room taint at once, even during a backoff, since the victim's replacement can be scheduled within milliseconds. */
  readonly requestMakeRoomTaint: RequestMakeRoomTaint = (room) => {
    this.#followNodeName();
    const earlier = this.#lastRequest;
    const isProlonged = this.#desired?.room !== undefined;
    this.#lastRequest = { ...room, requestedAtMs: this.#deps.clock.wallMs() };
    if (this.#enforce().room === undefined) return undefined;
    const written = new Promise<void>((resolve) => {
      this.#enqueue(() => this.#sync(resolve).finally(resolve));
    });
    const withdraw = (): void => {
      if (this.#lastRequest?.pod === room.pod) this.#lastRequest = earlier;
    };
    return { written: isProlonged ? undefined : written, withdraw };
  };

  event(): void {
    // Only the current state matters, which comes with every tick.
  }

  tick(record: TickRecord): void {
    const { usesApiServer, transitionPeriodMs } = this.#deps.settings();
    this.#followNodeName();
    if (this.#closing.signal.aborted || !(usesApiServer || this.#mayBeMarked)) return;
    if (this.#publishesPressure) {
      const { desired, ...history } = desiredConditions(record, this.#history, transitionPeriodMs);
      [this.#conditions, this.#history] = [desired, history];
    }
    // In dry-run, remove the marks only if this same run was enforcing earlier.
    if (record.agent.mode === 'enforce') this.#enforce();
    else if (this.#desired !== undefined) this.#desired = NO_MARKS;
    if (this.#working === undefined && this.#isDue())
      this.#enqueue(() => (this.#desired === undefined ? this.#inspect() : this.#sync()));
  }

  async close(): Promise<void> {
    const { clock, client, store } = this.#deps;
    const mustUnmark = this.#desired !== undefined && this.#mayBeMarked;
    let failure: SyncFailure | undefined = { message: `${client.name} does not answer in time` };
    const unmark = async (): Promise<void> => {
      await this.#working;
      while (!this.#closing.signal.aborted) {
        failure = await this.#writer.sync(NO_MARKS);
        if (failure === undefined) return;
        await clock.sleep(LAST_PAUSE_MS, this.#closing.signal);
      }
    };
    await finishesWithin(Promise.all([mustUnmark && unmark(), store.idle()]), LAST_PATCH_MS, clock);
    this.#closing.abort();
    if (mustUnmark) await this.#notices.closed(this.#writer.node, failure);
  }

  /** Starts over with a new writer if the Node's name has changed. The name can be learnt late, from the kubelet's certificate. */
  #followNodeName(): void {
    if (this.#deps.nodeName() === this.#writer.nodeName) return;
    this.#writer = new NodeWriter(this.#deps, this.#closing.signal);
    this.#attempted = undefined;
    this.#nextAtMs = 0;
    this.#failures = 0;
  }

  /** Whether the user has asked for conditions, or for their taints. */
  get #publishesPressure(): boolean {
    return this.#deps.conditions || this.#deps.settings().taints;
  }

  get #mayBeMarked(): boolean {
    return this.#publishesPressure || this.#mayBeTainted;
  }

  get #mayBeTainted(): boolean {
    return wantsTaint(taintStates(this.#desired ?? NO_MARKS)) || hasOwnTaints(this.#writer.node);
  }

  /** Updates the marks that an enforcing agent wants, and stores the state from which the next run restores them. */
  #enforce(): NodeMarks {
    const { clock, store, conditions, settings } = this.#deps;
    const { taints, makeRoomTaintMs } = settings();
    const room = makeRoomTaint(this.#lastRequest, clock.wallMs(), makeRoomTaintMs);
    this.#lastRequest = room;
    store.save({ lastMet: this.#history.lastMet, lastRequest: room });
    this.#desired = desiredMarks(this.#conditions, room, { conditions, taints });
    return this.#desired;
  }

  /**
   * Whether a request to the API server is due. Changed marks skip the backoff, so that a forbidden taint cannot delay a new
   * condition.
   */
  #isDue(): boolean {
    const isTime = this.#deps.clock.nowMs() >= this.#nextAtMs;
    if (this.#desired === undefined) return isTime;
    const isChanged = this.#attempted === undefined || !areSameMarks(this.#desired, this.#attempted);
    return isChanged || (isTime && (this.#failures > 0 || this.#desired !== NO_MARKS));
  }

  /** Requests go one after another, so that an older patch cannot undo a newer one. */
  #enqueue(work: () => Promise<void>): void {
    const working = (this.#working?.then(work) ?? work()).finally(() => {
      if (this.#working === working) this.#working = undefined;
    });
    this.#working = working;
  }

  /** Reads the Node and reports the marks that an earlier run has left. This repeats until somebody has removed them. */
  async #inspect(): Promise<void> {
    const failure = await this.#writer.read();
    if (this.#closing.signal.aborted) return;
    const { node } = this.#writer;
    const isClear = await this.#notices.inspected(node, this.#publishesPressure ? failure : undefined);
    const pauseMs = failure === undefined ? TAINT_CHECK_MS : MAX_BACKOFF_MS;
    this.#nextAtMs = isClear ? Infinity : this.#deps.clock.nowMs() + pauseMs;
  }

  async #sync(afterTaints?: () => void): Promise<void> {
    const marks = this.#desired ?? NO_MARKS;
    this.#attempted = marks;
    const failure = await this.#writer.sync(marks, afterTaints);
    if (this.#closing.signal.aborted) return;
    const nowMs = this.#deps.clock.nowMs();
    const followsOutage = this.#isInOutage;
    this.#isInOutage = failure !== undefined && failure.denied === undefined;
    if (followsOutage && failure?.denied !== undefined) {
      // An API server that is starting rejects every client, so report missing permissions only if the next attempt is denied too.
      this.#nextAtMs = nowMs + INITIAL_BACKOFF_MS;
      return;
    }
    this.#failures = failure === undefined ? 0 : this.#failures + 1;
    const backoffMs = Math.min(MAX_BACKOFF_MS, INITIAL_BACKOFF_MS * 2 ** (this.#failures - 1));
    const intervalMs = hasOwnTaints(this.#writer.node) ? TAINT_CHECK_MS : HEARTBEAT_MS;
    this.#nextAtMs = nowMs + (failure === undefined ? intervalMs : backoffMs);
    // Not awaited, so that the next taint does not wait for the audit log's disk write.
    void this.#notices.synced(marks, this.#writer.node, failure);
  }
}
