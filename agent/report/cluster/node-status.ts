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
  NOTHING,
  taintPatch,
  type UnseenSince,
} from './node-patches.ts';

/** How many times a patch is attempted when it conflicts with other updates of the Node. */
const MOST_CONFLICTS = 5;
const FIRST_PAUSE_MS = 5000;
const LONGEST_PAUSE_MS = 60_000;
/** How long a shutdown waits for nodeqos' conditions and taints to be removed. */
const LAST_PATCH_MS = 5000;
/** The retry delay during shutdown. */
const LAST_PAUSE_MS = 500;

type NodeAnswer =
  | { readonly kind: 'node'; readonly node: PlainRecord }
  | { readonly kind: 'lack'; readonly sentence: string };

/** The result of one attempt. */
type Kept = { readonly kind: 'kept' | 'conflict' } | { readonly kind: 'lack'; readonly sentence: string };

export interface NodeStatusParts {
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
export function nodeStatus(parts: NodeStatusParts): ClosableSink {
  return new NodeStatusSink(parts);
}

class NodeStatusSink implements ClosableSink {
  readonly name = 'node';
  readonly #parts: NodeStatusParts;
  readonly #path: string;
  readonly #ending = new AbortController();
  #unseen: UnseenSince = new Map();
  /** undefined: the agent has never enforced, and does not change the Node. */
  #wish: DesiredConditions | undefined;
  /** The conditions that were last synced. */
  #said: DesiredConditions | undefined;
  #working: Promise<void> | undefined;
  #nextAtMs = 0;
  #failures = 0;
  /** The Node as it was read last. */
  #node: PlainRecord | undefined;
  #hasLooked = false;
  /** Responses with 401 or 403 since the last successful sync or outage. */
  #refusals = 0;

  constructor(parts: NodeStatusParts) {
    this.#parts = parts;
    this.#path = `/api/v1/nodes/${encodeURIComponent(parts.nodeName)}`;
  }

  event(): void {
    // Only the current state matters, which comes with every tick.
  }

  tick(record: TickRecord): void {
    const { wish, unseen } = desiredConditions(record, this.#unseen);
    this.#unseen = unseen;
    // Dry-run only cleans up after this run's own time in enforce.
    if (record.agent.mode === 'enforce') this.#wish = wish;
    else if (this.#wish !== undefined) this.#wish = NOTHING;
    if (this.#ending.signal.aborted || this.#working !== undefined) return;
    const isTime = this.#parts.clock.nowMs() >= this.#nextAtMs;
    const isLook = this.#wish === undefined && !this.#hasLooked && isTime;
    if (!isLook && !this.#isDue()) return;
    this.#working = (isLook ? this.#look() : this.#work()).finally(() => {
      this.#working = undefined;
    });
  }

  async close(): Promise<void> {
    const { clock, trouble, nodeName } = this.#parts;
    const end: { lack: string | undefined } = {
      lack: `${this.#parts.client.name} does not answer in time`,
    };
    const last = async (): Promise<void> => {
      await this.#working;
      while (this.#wish !== undefined && !this.#ending.signal.aborted) {
        end.lack = await this.#keep(NOTHING);
        if (end.lack === undefined) return;
        await clock.sleep(LAST_PAUSE_MS, this.#ending.signal);
      }
    };
    await finishesWithin(last(), LAST_PATCH_MS, clock);
    const left = end.lack;
    this.#ending.abort();
    if (this.#wish === undefined || left === undefined) return;
    const marks = this.#node === undefined ? undefined : marksText(this.#node, nodeName);
    if (marks !== undefined) await trouble(`${marks} (${left})`);
  }

  /** Reports, but does not remove, what a run left behind that did not shut down cleanly. */
  async #look(): Promise<void> {
    const read = this.#read(await this.#ask('GET', ''), 'get', 'nodes');
    if (this.#ending.signal.aborted) return;
    const { clock, nodeName, trouble } = this.#parts;
    this.#hasLooked = read.kind === 'node';
    this.#nextAtMs = this.#hasLooked ? 0 : clock.nowMs() + LONGEST_PAUSE_MS;
    await trouble(read.kind === 'lack' ? read.sentence : marksText(read.node, nodeName));
  }

  #isDue(): boolean {
    if (this.#wish === undefined) return false;
    const isChanged = this.#said === undefined || !areSameConditions(this.#wish, this.#said);
    const isTime = this.#parts.clock.nowMs() >= this.#nextAtMs;
    return this.#failures > 0 ? isTime : isChanged || (isTime && this.#wish !== NOTHING);
  }

  async #work(): Promise<void> {
    const wish = this.#wish ?? NOTHING;
    const followsOutage = this.#failures > 0 && this.#refusals === 0;
    const lack = await this.#keep(wish);
    if (this.#ending.signal.aborted) return;
    if (followsOutage && this.#refusals > 0) {
      // A server that is starting rejects every client: blame the role only if it happens again.
      this.#nextAtMs = this.#parts.clock.nowMs() + FIRST_PAUSE_MS;
      return;
    }
    if (lack === undefined) this.#refusals = 0;
    this.#failures = lack === undefined ? 0 : this.#failures + 1;
    if (lack === undefined) this.#said = wish;
    const pauseMs = Math.min(LONGEST_PAUSE_MS, FIRST_PAUSE_MS * 2 ** (this.#failures - 1));
    this.#nextAtMs = this.#parts.clock.nowMs() + (lack === undefined ? HEARTBEAT_MS : pauseMs);
    await this.#parts.trouble(lack);
  }

  /** Brings the Node to the desired state. Returns an error message on failure. */
  async #keep(wish: DesiredConditions): Promise<string | undefined> {
    for (let conflicts = 0; conflicts < MOST_CONFLICTS; conflicts += 1) {
      const kept = await this.#keepOnce(wish);
      if (kept.kind !== 'conflict') return kept.kind === 'lack' ? kept.sentence : undefined;
    }
    return `the taints of the Node ${this.#parts.nodeName} are changed by somebody else all the time; they are tried again later`;
  }

  async #keepOnce(wish: DesiredConditions): Promise<Kept> {
    const answer = await this.#ask('GET', '');
    const read = this.#read(answer, 'get', 'nodes');
    if (read.kind === 'lack') return read;
    const patch = this.#parts.conditions
      ? conditionPatch(read.node, wish, this.#parts.clock.wallMs())
      : undefined;
    // The taint patch needs the resourceVersion that the status patch returns.
    const now =
      patch === undefined
        ? read
        : this.#read(await this.#ask('PATCH', '/status', patch), 'patch', 'nodes/status');
    return now.kind === 'lack' ? now : await this.#keepTaints(now.node, wish);
  }

  async #keepTaints(node: PlainRecord, wish: DesiredConditions): Promise<Kept> {
    const patch = this.#parts.taints ? taintPatch(node, wish) : undefined;
    if (patch === undefined) return { kind: 'kept' };
    const answer = await this.#ask('PATCH', '', patch);
    if (typeof answer !== 'string' && answer.status === 409) return { kind: 'conflict' };
    const read = this.#read(answer, 'patch', 'nodes');
    return read.kind === 'lack' ? read : { kind: 'kept' };
  }

  async #ask(method: 'GET' | 'PATCH', end: string, body?: PlainRecord): Promise<ApiAnswer | string> {
    const kind = end === '' ? 'merge-patch' : 'strategic-merge-patch';
    const request = body === undefined ? {} : { body, contentType: `application/${kind}+json` };
    const { client } = this.#parts;
    return await asked(client.request(method, `${this.#path}${end}`, request, this.#ending.signal));
  }

  #read(answer: ApiAnswer | string, verb: string, resource: string): NodeAnswer {
    if (typeof answer === 'string') {
      this.#refusals = 0;
      return { kind: 'lack', sentence: answer };
    }
    const node = asRecord(answer.body);
    if (isDone(answer) && node !== undefined) {
      this.#node = node;
      return { kind: 'node', node };
    }
    const { client, nodeName } = this.#parts;
    const asking = { client, verb, resource, needs: neededVerbs(this.#parts) };
    if (answer.status === 401 || answer.status === 403) {
      this.#refusals += 1;
      return { kind: 'lack', sentence: forbiddenText(answer, asking) };
    }
    const sentence =
      missingKind(answer) === 'nodes'
        ? `${client.name} has no Node ${nodeName}; --node-name says which one this is`
        : answerFailure(answer, asking).message;
    return { kind: 'lack', sentence };
  }
}

function neededVerbs({ conditions, taints }: NodeStatusParts): string {
  const verbs = [
    'get nodes',
    ...(conditions ? ['patch nodes/status'] : []),
    ...(taints ? ['patch nodes'] : []),
  ];
  return `marking the Node needs ${verbs.join(', ')}, which components/conditions grants`;
}
