import { finishesWithin } from '#agent/deadline.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import type { ClosableSink } from './cluster-events.ts';
import { ConditionsFile } from './conditions-file.ts';
import {
  areSameConditions,
  type ConditionHistory,
  type DesiredConditions,
  desiredConditions,
  NO_CONDITIONS,
} from './node-conditions.ts';
import { HEARTBEAT_MS, marksText } from './node-patches.ts';
import { NodeWriter, type NodeWriterDependencies } from './node-writer.ts';

const INITIAL_BACKOFF_MS = 5000;
const MAX_BACKOFF_MS = 60_000;
/** How long a shutdown waits for nodeqos' conditions and taints to be removed. */
const LAST_PATCH_MS = 5000;
/** The retry delay during shutdown. */
const LAST_PAUSE_MS = 500;

export interface NodeStatusDependencies extends NodeWriterDependencies {
  readonly stateDirectory: string;
  /** As configured now. */
  readonly transitionPeriodMs: () => number;
  /** Reports why the Node is out of date; undefined on recovery. */
  readonly reportFailure: (message: string | undefined) => Promise<void> | void;
}

/**
 * In enforce, keeps nodeqos' own conditions and taints on the Node in sync with its eviction decisions. The Node is read
 * and patched in the background, on every change and every five minutes. They are removed on shutdown and on a switch to
 * dry-run, since an unmaintained condition means nothing; the next run restores those whose transition period lasts. An
 * agent that starts in dry-run reads the Node once and reports what a killed run left there.
 */
export function nodeStatus(deps: NodeStatusDependencies): ClosableSink {
  return new NodeStatusSink(deps);
}

class NodeStatusSink implements ClosableSink {
  readonly name = 'node';
  readonly #deps: NodeStatusDependencies;
  readonly #closing = new AbortController();
  readonly #writer: NodeWriter;
  readonly #file: ConditionsFile;
  #history: ConditionHistory;
  /** undefined: the agent has never enforced, and does not change the Node. */
  #desired: DesiredConditions | undefined;
  /** The conditions that were last synced. */
  #synced: DesiredConditions | undefined;
  #working: Promise<void> | undefined;
  #nextAtMs = 0;
  #failures = 0;
  #hasInspected = false;

  constructor(deps: NodeStatusDependencies) {
    this.#deps = deps;
    this.#writer = new NodeWriter(deps, this.#closing.signal);
    this.#file = new ConditionsFile(deps.stateDirectory);
    this.#history = { unseen: new Map(), lastMet: this.#file.read() };
  }

  event(): void {
    // Only the current state matters, which comes with every tick.
  }

  tick(record: TickRecord): void {
    const { desired, ...history } = desiredConditions(record, this.#history, this.#deps.transitionPeriodMs());
    this.#history = history;
    if (record.agent.mode === 'enforce' && !this.#closing.signal.aborted) this.#file.save(history.lastMet);
    // Dry-run only cleans up after this run's own time in enforce.
    if (record.agent.mode === 'enforce') this.#desired = desired;
    else if (this.#desired !== undefined) this.#desired = NO_CONDITIONS;
    if (this.#closing.signal.aborted || this.#working !== undefined) return;
    const isTime = this.#deps.clock.nowMs() >= this.#nextAtMs;
    const shouldInspect = this.#desired === undefined && !this.#hasInspected && isTime;
    if (!shouldInspect && !this.#isDue()) return;
    this.#working = (shouldInspect ? this.#inspect() : this.#work()).finally(() => {
      this.#working = undefined;
    });
  }

  async close(): Promise<void> {
    const { clock, reportFailure, nodeName } = this.#deps;
    const end: { failure: string | undefined } = {
      failure: `${this.#deps.client.name} does not answer in time`,
    };
    const last = async (): Promise<void> => {
      await this.#working;
      while (this.#desired !== undefined && !this.#closing.signal.aborted) {
        end.failure = await this.#writer.sync(NO_CONDITIONS);
        if (end.failure === undefined) return;
        await clock.sleep(LAST_PAUSE_MS, this.#closing.signal);
      }
    };
    await finishesWithin(Promise.all([last(), this.#file.idle()]), LAST_PATCH_MS, clock);
    const left = end.failure;
    this.#closing.abort();
    if (this.#desired === undefined || left === undefined) return;
    const { node } = this.#writer;
    const marks = node === undefined ? undefined : marksText(node, nodeName);
    if (marks !== undefined) await reportFailure(`${marks} (${left})`);
  }

  /** Reports, but does not remove, what a run left behind that did not shut down cleanly. */
  async #inspect(): Promise<void> {
    const read = await this.#writer.get();
    if (this.#closing.signal.aborted) return;
    const { clock, nodeName, reportFailure } = this.#deps;
    this.#hasInspected = read.kind === 'node';
    this.#nextAtMs = this.#hasInspected ? 0 : clock.nowMs() + MAX_BACKOFF_MS;
    await reportFailure(read.kind === 'failed' ? read.message : marksText(read.node, nodeName));
  }

  #isDue(): boolean {
    if (this.#desired === undefined) return false;
    const isChanged = this.#synced === undefined || !areSameConditions(this.#desired, this.#synced);
    const isTime = this.#deps.clock.nowMs() >= this.#nextAtMs;
    return this.#failures > 0 ? isTime : isChanged || (isTime && this.#desired !== NO_CONDITIONS);
  }

  async #work(): Promise<void> {
    const desired = this.#desired ?? NO_CONDITIONS;
    const followsOutage = this.#failures > 0 && this.#writer.refusals === 0;
    const failure = await this.#writer.sync(desired);
    if (this.#closing.signal.aborted) return;
    if (followsOutage && this.#writer.refusals > 0) {
      // A server that is starting rejects every client: blame the role only if it happens again.
      this.#nextAtMs = this.#deps.clock.nowMs() + INITIAL_BACKOFF_MS;
      return;
    }
    if (failure === undefined) this.#writer.refusals = 0;
    this.#failures = failure === undefined ? 0 : this.#failures + 1;
    if (failure === undefined) this.#synced = desired;
    const backoffMs = Math.min(MAX_BACKOFF_MS, INITIAL_BACKOFF_MS * 2 ** (this.#failures - 1));
    this.#nextAtMs = this.#deps.clock.nowMs() + (failure === undefined ? HEARTBEAT_MS : backoffMs);
    await this.#deps.reportFailure(failure);
  }
}
