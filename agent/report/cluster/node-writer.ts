import type { ApiAnswer, ApiClient } from '#agent/peers/api/api-client.ts';
import { answerFailure, asked, forbiddenText, isDone, missingKind } from '#agent/peers/api/failures.ts';
import type { Clock } from '#agent/ports.ts';
import { asRecord, type PlainRecord } from '#config/text/plain-value.ts';
import type { DesiredConditions } from './node-conditions.ts';
import { conditionPatch, taintPatch } from './node-patches.ts';

/** How many times a patch is attempted when it conflicts with other updates of the Node. */
const MAX_CONFLICTS = 5;

type NodeAnswer =
  | { readonly kind: 'node'; readonly node: PlainRecord }
  | { readonly kind: 'failed'; readonly message: string };

/** The result of one attempt. */
type SyncResult =
  | { readonly kind: 'synced' | 'conflict' }
  | { readonly kind: 'failed'; readonly message: string };

export interface NodeWriterDependencies {
  readonly client: ApiClient;
  readonly nodeName: string;
  readonly conditions: boolean;
  readonly taints: boolean;
  readonly clock: Clock;
}

/** Reads one Node, and patches nodeqos' conditions and taints on it. */
export class NodeWriter {
  /** The Node as it was read last. */
  node: PlainRecord | undefined;
  /** Responses with 401 or 403 since the last outage, or since its owner set it to 0. */
  refusals = 0;
  readonly #deps: NodeWriterDependencies;
  readonly #path: string;
  readonly #signal: AbortSignal;

  constructor(deps: NodeWriterDependencies, signal: AbortSignal) {
    this.#deps = deps;
    this.#path = `/api/v1/nodes/${encodeURIComponent(deps.nodeName)}`;
    this.#signal = signal;
  }

  async get(): Promise<NodeAnswer> {
    return this.#read(await this.#request('GET', ''), 'get', 'nodes');
  }

  /** Brings the Node to the desired state. Returns an error message on failure. */
  async sync(desired: DesiredConditions): Promise<string | undefined> {
    for (let conflicts = 0; conflicts < MAX_CONFLICTS; conflicts += 1) {
      const result = await this.#syncOnce(desired);
      if (result.kind !== 'conflict') return result.kind === 'failed' ? result.message : undefined;
    }
    return `the taints of the Node ${this.#deps.nodeName} keep conflicting with other updates; the patch is retried later`;
  }

  async #syncOnce(desired: DesiredConditions): Promise<SyncResult> {
    const read = await this.get();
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
    return await asked(client.request(method, `${this.#path}${end}`, request, this.#signal));
  }

  #read(answer: ApiAnswer | string, verb: string, resource: string): NodeAnswer {
    if (typeof answer === 'string') {
      this.refusals = 0;
      return { kind: 'failed', message: answer };
    }
    const node = asRecord(answer.body);
    if (isDone(answer) && node !== undefined) {
      this.node = node;
      return { kind: 'node', node };
    }
    const { client, nodeName } = this.#deps;
    const asking = { client, verb, resource, needs: neededVerbs(this.#deps) };
    if (answer.status === 401 || answer.status === 403) {
      this.refusals += 1;
      return { kind: 'failed', message: forbiddenText(answer, asking) };
    }
    const message =
      missingKind(answer) === 'nodes'
        ? `${client.name} has no Node ${nodeName}; --node-name says which one this is`
        : answerFailure(answer, asking).message;
    return { kind: 'failed', message };
  }
}

function neededVerbs({ conditions, taints }: NodeWriterDependencies): string {
  const verbs = [
    'get nodes',
    ...(conditions ? ['patch nodes/status'] : []),
    ...(taints ? ['patch nodes'] : []),
  ];
  return `marking the Node needs ${verbs.join(', ')}, which components/conditions or the Helm value conditions=true grants`;
}
