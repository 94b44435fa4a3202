import { finishesWithin } from '#agent/deadline.ts';
import type { TimedEvent } from '#agent/model/agent-event.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import type { ApiAnswer, ApiClient } from '#agent/peers/api/api-client.ts';
import {
  answerFailure,
  forbiddenText,
  isSuccessStatus,
  missingKind,
  responseOrMessage,
  retryAfter,
  statusCauses,
} from '#agent/peers/api/failures.ts';
import type { Clock, EventSink } from '#agent/ports.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import {
  CONTAINER_ANNOTATION,
  evictingEvents,
  evictionEvents,
  forecastEvents,
  type KubernetesEvent,
  oomKillEvent,
  protectionEvents,
  thresholdEvents,
  withheldEvents,
} from './event-content.ts';
import {
  eventDocument,
  eventName,
  eventNamespace,
  type KnownEvent,
  repeatedEventPatch,
} from './event-document.ts';
import { ownerOfReplicaSet } from './replica-set-owner.ts';

/** A repeat for the same object within this time increments the existing Event's count (client-go: aggregation). */
const SAME_EVENT_MS = 600_000;
const MAX_KNOWN = 256;
/** The queue's size, which is more than the Events that a node produces during an upgrade of the API server. */
const MAX_QUEUED = 100;
const MAX_TRIES = 6;
const INITIAL_BACKOFF_MS = 1000;
const MAX_BACKOFF_MS = 30_000;
/** How long a shutdown waits for queued Events. */
const LAST_EVENTS_MS = 2000;

export interface ClusterEventsDependencies {
  readonly client: ApiClient;
  readonly nodeName: () => string;
  readonly clock: Clock;
  /** Reports why Events cannot be sent; undefined on recovery. */
  readonly reportFailure: (message: string | undefined) => void;
}

/** A sink with background work that has to be stopped. */
export interface ClosableSink extends EventSink {
  /** Waits briefly for queued requests, and sends nothing afterwards. */
  close(): Promise<void>;
}

/** Why an Event was not sent. */
interface SendFailure {
  readonly message: string;
  readonly isRetryable: boolean;
  readonly retryAfterMs?: number;
}

/**
 * Sends evictions, OOM kills and failures of protection as Kubernetes Events about their pods, and the start of each shortage as one
 * about the Node. The loop never waits: Events are sent in order from a bounded queue, and one that cannot be sent is dropped.
 */
export function clusterEvents(deps: ClusterEventsDependencies): ClosableSink {
  return new ClusterEvents(deps);
}

class ClusterEvents implements ClosableSink {
  readonly name = 'events';
  readonly #deps: ClusterEventsDependencies;
  readonly #queue: KubernetesEvent[] = [];
  /** `Evicting` Events. They wait for the end of the tick or the eviction's outcome, so that the eviction's own request goes first. */
  readonly #begun: KubernetesEvent[] = [];
  readonly #known = new Map<string, KnownEvent & { readonly wallMs: number }>();
  readonly #closing = new AbortController();
  #working: Promise<void> | undefined;
  #reclaimed: ReadonlySet<string> = new Set();
  #serial = 0;
  #isClosed = false;

  constructor(deps: ClusterEventsDependencies) {
    this.#deps = deps;
  }

  event(event: TimedEvent): void {
    const nodeName = this.#deps.nodeName();
    this.#begun.push(...evictingEvents(event));
    const ended = evictionEvents(event);
    if (ended.length > 0) this.#addBegun();
    const kill = oomKillEvent(event, nodeName);
    for (const content of [
      ...ended,
      ...(kill === undefined ? [] : [kill]),
      ...protectionEvents(event),
      ...withheldEvents(event, nodeName),
      ...forecastEvents(event, nodeName),
    ])
      this.#add(content);
  }

  tick(record: TickRecord): void {
    const { events, reclaimed } = thresholdEvents(record, this.#deps.nodeName(), this.#reclaimed);
    this.#reclaimed = reclaimed;
    this.#addBegun();
    for (const content of events) this.#add(content);
  }

  async close(): Promise<void> {
    this.#addBegun();
    this.#isClosed = true;
    if (this.#working !== undefined) await finishesWithin(this.#working, LAST_EVENTS_MS, this.#deps.clock);
    this.#closing.abort();
  }

  #addBegun(): void {
    for (const content of this.#begun.splice(0)) this.#add(content);
  }

  #add(content: KubernetesEvent): void {
    if (this.#isClosed) return;
    if (this.#queue.length >= MAX_QUEUED) this.#queue.shift();
    this.#queue.push(content);
    this.#working ??= this.#work().finally(() => {
      this.#working = undefined;
    });
  }

  async #work(): Promise<void> {
    for (let content = this.#queue.shift(); content !== undefined; content = this.#queue.shift()) {
      if (this.#closing.signal.aborted) return;
      await this.#send(content);
      // Send the Event to the ReplicaSet's Deployment too, since users check that, and it outlives its ReplicaSets.
      const owner = await ownerOfReplicaSet(content.involved, this.#deps.client, this.#closing.signal);
      if (owner !== undefined) await this.#send({ ...content, involved: owner });
    }
  }

  async #send(content: KubernetesEvent): Promise<void> {
    const { clock, reportFailure } = this.#deps;
    let backoffMs = INITIAL_BACKOFF_MS;
    for (let tries = 1; ; tries += 1) {
      const failure = await this.#sendOnce(content);
      // A non-retryable error is final only on the first try. After an outage it may come from a server that is still starting.
      const isOver = failure === undefined || (!failure.isRetryable && tries === 1) || tries === MAX_TRIES;
      if (isOver) reportFailure(failure?.message);
      if (isOver || this.#closing.signal.aborted) return;
      await clock.sleep(
        Math.min(MAX_BACKOFF_MS, Math.max(backoffMs, failure.retryAfterMs ?? 0)),
        this.#closing.signal,
      );
      backoffMs = Math.min(backoffMs * 2, MAX_BACKOFF_MS);
    }
  }

  async #sendOnce(content: KubernetesEvent): Promise<SendFailure | undefined> {
    const known = this.#knownOf(content);
    if (known === undefined) return await this.#create(content);
    const count = known.count + 1;
    const { namespace, name } = known;
    const answer = await this.#request(
      'PATCH',
      eventPath(namespace, name),
      repeatedEventPatch(content, count),
    );
    if (typeof answer !== 'string' && isSuccessStatus(answer)) {
      this.#remember(content, { namespace, name, count });
      return undefined;
    }
    // Create the Event again if it is gone. Events expire after an hour, and may be deleted earlier.
    if (typeof answer !== 'string' && answer.status === 404) {
      this.#known.delete(keyOf(content));
      return await this.#create(content);
    }
    return this.#failureOf(answer, 'patch');
  }

  async #create(content: KubernetesEvent): Promise<SendFailure | undefined> {
    const namespace = eventNamespace(content.involved);
    const name = eventName(content, this.#serial);
    this.#serial = (this.#serial + 1) % 1000;
    const document = eventDocument(content, name, this.#deps.nodeName());
    const answer = await this.#request('POST', eventPath(namespace), document);
    if (typeof answer !== 'string' && isSuccessStatus(answer))
      this.#remember(content, { namespace, name, count: 1 });
    return this.#failureOf(answer, 'create');
  }

  async #request(method: 'POST' | 'PATCH', path: string, body: PlainRecord): Promise<ApiAnswer | string> {
    const { client } = this.#deps;
    const type = method === 'PATCH' ? { contentType: 'application/strategic-merge-patch+json' } : {};
    return await responseOrMessage(client.request(method, path, { body, ...type }, this.#closing.signal));
  }

  #failureOf(answer: ApiAnswer | string, verb: string): SendFailure | undefined {
    if (typeof answer === 'string') return { message: answer, isRetryable: true };
    if (isSuccessStatus(answer) || isNamespaceGone(answer)) return undefined;
    const { status } = answer;
    const asking = {
      client: this.#deps.client,
      verb,
      resource: 'events',
      needs: 'api.events needs create and patch',
    };
    if (status === 401 || status === 403)
      return { message: forbiddenText(answer, asking), isRetryable: false };
    const isRetryable = status === 409 || status === 429 || status >= 500;
    return { message: answerFailure(answer, asking).message, isRetryable, ...retryAfter(answer) };
  }

  #knownOf(content: KubernetesEvent): KnownEvent | undefined {
    const known = this.#known.get(keyOf(content));
    return known === undefined || content.wallMs - known.wallMs >= SAME_EVENT_MS ? undefined : known;
  }

  /** Keeps the map in least-recently-sent order. */
  #remember(content: KubernetesEvent, event: KnownEvent): void {
    const key = keyOf(content);
    this.#known.delete(key);
    this.#known.set(key, { ...event, wallMs: content.wallMs });
    const [oldest] = this.#known.keys();
    if (this.#known.size > MAX_KNOWN && oldest !== undefined) this.#known.delete(oldest);
  }
}

/** Whether the namespace is deleted or terminating. An Event there is of no use, so this does not count as a failure. */
function isNamespaceGone(answer: ApiAnswer): boolean {
  return (
    missingKind(answer) === 'namespaces' ||
    statusCauses(answer).some(({ reason }) => reason === 'NamespaceTerminating')
  );
}

function keyOf({ involved, reason, annotations }: KubernetesEvent): string {
  const { kind, namespace = '', name, uid = '' } = involved;
  return [kind, namespace, name, uid, reason, annotations[CONTAINER_ANNOTATION] ?? ''].join(' ');
}

function eventPath(namespace: string, name?: string): string {
  const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/events`;
  return name === undefined ? path : `${path}/${encodeURIComponent(name)}`;
}
