import { asRecord, type PlainRecord } from '../../../config/text/plain-value.ts';
import { finishesWithin } from '../../deadline.ts';
import type { TickRecord } from '../../model/tick.ts';
import type { ApiAnswer, ApiClient } from '../../peers/api/api-client.ts';
import { asked, forbiddenText, isDone, missingKind } from '../../peers/api/api-status.ts';
import { answerFailure } from '../../peers/api/failures.ts';
import type { Clock } from '../../ports.ts';
import type { ClosableSink } from './cluster-events.ts';
import {
  areSameConditions,
  conditionPatch,
  type DesiredConditions,
  desiredConditions,
  HEARTBEAT_MS,
  marksText,
  NO_CONDITIONS,
  taintPatch,
  type UnseenSince,
} from './node-patches.ts';

/** How many times a patch is attempted when it conflicts with other updates of the Node. */
const MAX_CONFLICTS = 5;
const INITIAL_BACKOFF_MS = 5000;
const MAX_BACKOFF_MS = 60_000;
/** How long a shutdown waits for nodeqos' conditions and taints to be removed. */
const LAST_PATCH_MS = 5000;
/** The retry delay during shutdown. */
const LAST_PAUSE_MS = 500;

type NodeAnswer =
  | { readonly kind: 'node'; readonly node: PlainRecord }
  | { readonly kind: 'failed'; readonly sentence: string };

/** The result of one attempt. */
type SyncResult =
  | { readonly kind: 'synced' | 'conflict' }
  | { readonly kind: 'failed'; readonly sentence: string };

export interface NodeStatusDependencies {
  readonly client: ApiClient;
  readonly nodeName: string;
  readonly conditions: boolean;
  readonly taints: boolean;
  readonly clock: Clock;
  /** Reports why the Node is out of date; undefined on recovery. */
  readonly trouble: (sentence: string | undefined) => Promise<void> | void;
}

/**
 * In enforce, keeps nodeqos' own conditions and taints on the Node in sync with its eviction decisions. The Node is read
 * and patched in the background, on every change and every five minutes. They are removed on shutdown and on a switch to
 * dry-run, since an unmaintained condition means nothing. An agent that starts in dry-run reads the Node once and reports
 * what a killed run left there.
 */
export function nodeStatus(deps: NodeStatusDependencies): ClosableSink {
  return new NodeStatusSink(deps);
}

class NodeStatusSink implements ClosableSink {
  readonly name = 'node';
  readonly #deps: NodeStatusDependencies;
  readonly #path: string;
  readonly #closing = new AbortController();
  #unseen: UnseenSince = new Map();
  /** undefined: the agent has never enforced, and does not change the Node. */
  #desired: DesiredConditions | undefined;
  /** The conditions that were last synced. */
  #synced: DesiredConditions | undefined;
  #working: Promise<void> | undefined;
  #nextAtMs = 0;
  #failures = 0;
  /** The Node as it was read last. */
  #node: PlainRecord | undefined;
  #hasInspected = false;
  /** Responses with 401 or 403 since the last successful sync or outage. */
  #refusals = 0;

  constructor(deps: NodeStatusDependencies) {
    this.#deps = deps;
    this.#path = `/api/v1/nodes/${encodeURIComponent(deps.nodeName)}`;
  }

  event(): void {
    // Only the current state matters, which comes with every tick.
  }

  tick(record: TickRecord): void {
    const { desired, unseen } = desiredConditions(record, this.#unseen);
    this.#unseen = unseen;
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
    const { clock, trouble, nodeName } = this.#deps;
    const end: { failure: string | undefined } = {
      failure: `${this.#deps.client.name} does not answer in time`,
    };
    const last = async (): Promise<void> => {
      await this.#working;
      while (this.#desired !== undefined && !this.#closing.signal.aborted) {
        end.failure = await this.#sync(NO_CONDITIONS);
        if (end.failure === undefined) return;
        await clock.sleep(LAST_PAUSE_MS, this.#closing.signal);
      }
    };
    await finishesWithin(last(), LAST_PATCH_MS, clock);
    const left = end.failure;
    this.#closing.abort();
    if (this.#desired === undefined || left === undefined) return;
    const marks = this.#node === undefined ? undefined : marksText(this.#node, nodeName);
    if (marks !== undefined) await trouble(`${marks} (${left})`);
  }

  /** Reports, but does not remove, what a run left behind that did not shut down cleanly. */
  async #inspect(): Promise<void> {
    const read = this.#read(await this.#request('GET', ''), 'get', 'nodes');
    if (this.#closing.signal.aborted) return;
    const { clock, nodeName, trouble } = this.#deps;
    this.#hasInspected = read.kind === 'node';
    this.#nextAtMs = this.#hasInspected ? 0 : clock.nowMs() + MAX_BACKOFF_MS;
    await trouble(read.kind === 'failed' ? read.sentence : marksText(read.node, nodeName));
  }

  #isDue(): boolean {
    if (this.#desired === undefined) return false;
    const isChanged = this.#synced === undefined || !areSameConditions(this.#desired, this.#synced);
    const isTime = this.#deps.clock.nowMs() >= this.#nextAtMs;
    return this.#failures > 0 ? isTime : isChanged || (isTime && this.#desired !== NO_CONDITIONS);
  }

  async #work(): Promise<void> {
    const desired = this.#desired ?? NO_CONDITIONS;
    const followsOutage = this.#failures > 0 && this.#refusals === 0;
    const failure = await this.#sync(desired);
    if (this.#closing.signal.aborted) return;
    if (followsOutage && this.#refusals > 0) {
      // A server that is starting rejects every client: blame the role only if it happens again.
      this.#nextAtMs = this.#deps.clock.nowMs() + INITIAL_BACKOFF_MS;
      return;
    }
    if (failure === undefined) this.#refusals = 0;
    this.#failures = failure === undefined ? 0 : this.#failures + 1;
    if (failure === undefined) this.#synced = desired;
    const backoffMs = Math.min(MAX_BACKOFF_MS, INITIAL_BACKOFF_MS * 2 ** (this.#failures - 1));
    this.#nextAtMs = this.#deps.clock.nowMs() + (failure === undefined ? HEARTBEAT_MS : backoffMs);
    await this.#deps.trouble(failure);
  }

  /** Brings the Node to the desired state. Returns an error message on failure. */
  async #sync(desired: DesiredConditions): Promise<string | undefined> {
    for (let conflicts = 0; conflicts < MAX_CONFLICTS; conflicts += 1) {
      const result = await this.#syncOnce(desired);
      if (result.kind !== 'conflict') return result.kind === 'failed' ? result.sentence : undefined;
    }
    return `the taints of the Node ${this.#deps.nodeName} keep conflicting with other updates; the patch is retried later`;
  }

  async #syncOnce(desired: DesiredConditions): Promise<SyncResult> {
    const answer = await this.#request('GET', '');
    const read = this.#read(answer, 'get', 'nodes');
    if (read.kind === 'failed') return read;
    const patch = this.#deps.conditions
      ? conditionPatch(read.node, desired, this.#deps.clock.wallMs())
      : undefined;
    // The taint patch needs the resourceVersion that the status patch returns.
    const now =
      patch === undefined
        ? read
        : this.#read(await this.#request('PATCH', '/status', patch), 'patch', 'nodes/status');
    return now.kind === 'failed' ? now : await this.#syncTaints(now.node, desired);
  }

  async #syncTaints(node: PlainRecord, desired: DesiredConditions): Promise<SyncResult> {
    const patch = this.#deps.taints ? taintPatch(node, desired) : undefined;
    if (patch === undefined) return { kind: 'synced' };
    const answer = await this.#request('PATCH', '', patch);
    if (typeof answer !== 'string' && answer.status === 409) return { kind: 'conflict' };
    const read = this.#read(answer, 'patch', 'nodes');
    return read.kind === 'failed' ? read : { kind: 'synced' };
  }

  async #request(method: 'GET' | 'PATCH', end: string, body?: PlainRecord): Promise<ApiAnswer | string> {
    const kind = end === '' ? 'merge-patch' : 'strategic-merge-patch';
    const request = body === undefined ? {} : { body, contentType: `application/${kind}+json` };
    const { client } = this.#deps;
    return await asked(client.request(method, `${this.#path}${end}`, request, this.#closing.signal));
  }

  #read(answer: ApiAnswer | string, verb: string, resource: string): NodeAnswer {
    if (typeof answer === 'string') {
      this.#refusals = 0;
      return { kind: 'failed', sentence: answer };
    }
    const node = asRecord(answer.body);
    if (isDone(answer) && node !== undefined) {
      this.#node = node;
      return { kind: 'node', node };
    }
    const { client, nodeName } = this.#deps;
    const asking = { client, verb, resource, needs: neededVerbs(this.#deps) };
    if (answer.status === 401 || answer.status === 403) {
      this.#refusals += 1;
      return { kind: 'failed', sentence: forbiddenText(answer, asking) };
    }
    const sentence =
      missingKind(answer) === 'nodes'
        ? `${client.name} has no Node ${nodeName}; --node-name says which one this is`
        : answerFailure(answer, asking).message;
    return { kind: 'failed', sentence };
  }
}

function neededVerbs({ conditions, taints }: NodeStatusDependencies): string {
  const verbs = [
    'get nodes',
    ...(conditions ? ['patch nodes/status'] : []),
    ...(taints ? ['patch nodes'] : []),
  ];
  return `marking the Node needs ${verbs.join(', ')}, which components/conditions grants`;
}
