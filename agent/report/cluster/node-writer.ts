import type { ApiAnswer, ApiClient } from '#agent/peers/api/api-client.ts';
import {
  answerFailure,
  forbiddenText,
  isSuccessStatus,
  missingKind,
  responseOrMessage,
} from '#agent/peers/api/failures.ts';
import type { Clock } from '#agent/ports.ts';
import { asList, asRecord, type PlainRecord, type PlainValue } from '#config/text/plain-value.ts';
import { type DesiredConditions, type NodeMarks, taintStates } from './node-conditions.ts';
import { conditionPatch, taintPatch } from './node-patches.ts';

/** How many times a patch is attempted when it conflicts with other updates of the Node. */
const MAX_CONFLICTS = 5;

export interface SyncFailure {
  readonly message: string;
  /** Set for the statuses 401 and 403. */
  readonly denied?: 'unauthorized' | 'forbidden';
  /** Only the patch of the taints has failed. */
  readonly isOfTaints?: true;
}

export interface NodeWriterDependencies {
  readonly client: ApiClient;
  readonly nodeName: () => string;
  /** Whether the writer manages the Node's conditions as well as its taints. */
  readonly conditions: boolean;
  readonly clock: Clock;
}

/** Reads one Node, and patches nodeqos' conditions and taints on it. */
export class NodeWriter {
  /** The Node as it was last seen. */
  node: PlainRecord | undefined;
  /** The Node's name at the time when this writer was created. */
  readonly nodeName: string;
  readonly #deps: NodeWriterDependencies;
  readonly #path: string;
  readonly #signal: AbortSignal;
  #hasFailed = false;

  constructor(deps: NodeWriterDependencies, signal: AbortSignal) {
    this.#deps = deps;
    this.nodeName = deps.nodeName();
    this.#path = `/api/v1/nodes/${encodeURIComponent(this.nodeName)}`;
    this.#signal = signal;
  }

  /** Reads the Node from the API server into `node`. */
  async read(): Promise<SyncFailure | undefined> {
    const answer = await responseOrMessage(this.#deps.client.request('GET', this.#path, {}, this.#signal));
    return this.#take(answer, 'get', 'nodes');
  }

  /** Gives the Node these marks. The taints come first, since an eviction may be waiting for them. */
  async sync(marks: NodeMarks, afterTaints?: () => void): Promise<SyncFailure | undefined> {
    const failure = await this.#syncTaints(taintStates(marks));
    this.#hasFailed = failure !== undefined;
    afterTaints?.();
    if (failure !== undefined && failure.isOfTaints !== true) return failure;
    // Sync the conditions even if the taints failed: a node's own credentials may set conditions, but not taints.
    return (await this.#syncConditions(marks.conditions)) ?? failure;
  }

  /** A change takes one round trip, unless somebody has changed the taints since the Node was last seen. */
  async #syncTaints(desired: DesiredConditions): Promise<SyncFailure | undefined> {
    const duePatch = (): PlainValue | undefined => this.node && taintPatch(this.node, desired);
    for (let conflicts = 0; conflicts < MAX_CONFLICTS; conflicts += 1) {
      const mustRead = conflicts > 0 || this.#hasFailed || duePatch() === undefined;
      const unread = mustRead ? await this.read() : undefined;
      const patch = duePatch();
      if (unread !== undefined || patch === undefined) return unread;
      const answer = await this.#patch(this.#path, 'json-patch', patch);
      if (isConflict(answer)) continue;
      const failure = this.#take(answer, 'patch', 'nodes');
      return failure && { ...failure, isOfTaints: true };
    }
    return {
      message: `the taints of the Node ${this.nodeName} keep conflicting with other updates; the patch is retried later`,
      isOfTaints: true,
    };
  }

  async #syncConditions(desired: DesiredConditions): Promise<SyncFailure | undefined> {
    const { conditions, clock } = this.#deps;
    const patch = conditions ? conditionPatch(this.node ?? {}, desired, clock.wallMs()) : undefined;
    if (patch === undefined) return undefined;
    const answer = await this.#patch(`${this.#path}/status`, 'strategic-merge-patch', patch);
    return this.#take(answer, 'patch', 'nodes/status');
  }

  #patch(path: string, kind: string, body: PlainValue): Promise<ApiAnswer | string> {
    const request = { body, contentType: `application/${kind}+json` };
    return responseOrMessage(this.#deps.client.request('PATCH', path, request, this.#signal));
  }

  /** Stores the Node that a response contains, or returns the failure if it contains none. */
  #take(answer: ApiAnswer | string, verb: string, resource: string): SyncFailure | undefined {
    if (typeof answer === 'string') return { message: answer };
    const node = asRecord(answer.body);
    if (isSuccessStatus(answer) && node !== undefined) {
      this.node = node;
      return undefined;
    }
    const { client, conditions } = this.#deps;
    const asking = { client, verb, resource, needs: conditions ? NEEDED_FOR_CONDITIONS : NEEDED_FOR_TAINTS };
    if (answer.status === 401 || answer.status === 403) {
      const denied = answer.status === 401 ? 'unauthorized' : 'forbidden';
      return { message: forbiddenText(answer, asking), denied };
    }
    const message =
      missingKind(answer) === 'nodes'
        ? `${client.name} has no Node ${this.nodeName}; --node-name says which one this is`
        : answerFailure(answer, asking).message;
    return { message };
  }
}

const NEEDED_FOR_CONDITIONS =
  'marking the Node needs get nodes, patch nodes/status, patch nodes, which components/conditions or the Helm value conditions=true grants';
const NEEDED_FOR_TAINTS =
  'overlays/protect grants it, and so does the chart with ownNode=true wherever its agents evict';

/**
 * Whether a patch lost a race with another update. A failed `test` gets the status 422, as does an invalid patch, but only the
 * latter lists causes.
 */
function isConflict(answer: ApiAnswer | string): boolean {
  if (typeof answer === 'string') return false;
  const causes = asList(asRecord(asRecord(answer.body)?.['details'])?.['causes']);
  return answer.status === 409 || (answer.status === 422 && causes === undefined);
}
