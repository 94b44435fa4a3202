import type { PlainRecord } from '../../../config/text/plain-value.ts';
import { finishesWithin } from '../../deadline.ts';
import type { TimedEvent } from '../../model/agent-event.ts';
import type { TickRecord } from '../../model/tick.ts';
import type { ApiAnswer, ApiClient } from '../../peers/api/api-client.ts';
import {
  asked,
  forbiddenText,
  isDone,
  missingKind,
  retryAfter,
  statusCauses,
} from '../../peers/api/api-status.ts';
import { answerFailure } from '../../peers/api/failures.ts';
import type { Clock, EventSink } from '../../ports.ts';
import {
  CONTAINER_ANNOTATION,
  evictionEvent,
  type KubernetesEvent,
  oomKillEvent,
  thresholdEvents,
} from './event-content.ts';
import { eventDocument, eventName, eventNamespace, type KnownEvent, repetition } from './event-document.ts';

/** A repeat for the same object within this time increments the existing Event's count (client-go: aggregation). */
const SAME_EVENT_MS = 600_000;
const MOST_KNOWN = 256;
/** More Events than a node produces during an upgrade of the API server. */
const LONGEST_QUEUE = 100;
const MOST_TRIES = 6;
const FIRST_PAUSE_MS = 1000;
const LONGEST_PAUSE_MS = 30_000;
/** How long a shutdown waits for queued Events. */
const LAST_EVENTS_MS = 2000;

export interface ClusterEventsParts {
  readonly client: ApiClient;
  readonly nodeName: string;
  readonly clock: Clock;
  /** Reports why Events cannot be sent; undefined on recovery. */
  readonly trouble: (sentence: string | undefined) => void;
}

/** A sink with background work that has to be stopped. */
export interface ClosableSink extends EventSink {
  /** Waits briefly for queued requests, and sends nothing afterwards. */
  close(): Promise<void>;
}

/** Why an Event was not sent. */
interface Lack {
  readonly sentence: string;
  readonly isWorthATry: boolean;
  readonly retryAfterMs?: number;
}

/**
 * Sends evictions and OOM kills as Kubernetes Events about their pods, and the start of each shortage as one about the
 * Node. The loop never waits: Events are sent in order from a bounded queue, and one that cannot be sent is dropped.
 */
export function clusterEvents(parts: ClusterEventsParts): ClosableSink {
  return new ClusterEvents(parts);
}

class ClusterEvents implements ClosableSink {
  readonly name = 'events';
  readonly #parts: ClusterEventsParts;
  readonly #queue: KubernetesEvent[] = [];
  readonly #known = new Map<string, KnownEvent & { readonly wallMs: number }>();
  readonly #ending = new AbortController();
  #working: Promise<void> | undefined;
  #reclaimed: ReadonlySet<string> = new Set();
  #serial = 0;
  #isClosed = false;

  constructor(parts: ClusterEventsParts) {
    this.#parts = parts;
  }

  event(event: TimedEvent): void {
    const news = evictionEvent(event) ?? oomKillEvent(event, this.#parts.nodeName);
    if (news !== undefined) this.#add(news);
  }

  tick(record: TickRecord): void {
    const { news, reclaimed } = thresholdEvents(record, this.#parts.nodeName, this.#reclaimed);
    this.#reclaimed = reclaimed;
    for (const one of news) this.#add(one);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#working !== undefined) await finishesWithin(this.#working, LAST_EVENTS_MS, this.#parts.clock);
    this.#ending.abort();
  }

  #add(news: KubernetesEvent): void {
    if (this.#isClosed) return;
    if (this.#queue.length >= LONGEST_QUEUE) this.#queue.shift();
    this.#queue.push(news);
    this.#working ??= this.#work().finally(() => {
      this.#working = undefined;
    });
  }

  async #work(): Promise<void> {
    for (let news = this.#queue.shift(); news !== undefined; news = this.#queue.shift()) {
      if (this.#ending.signal.aborted) return;
      await this.#tell(news);
    }
  }

  async #tell(news: KubernetesEvent): Promise<void> {
    const { clock, trouble } = this.#parts;
    let pauseMs = FIRST_PAUSE_MS;
    for (let tries = 1; ; tries += 1) {
      const lack = await this.#tellOnce(news);
      // A refusal that follows an outage may be that of a server that is starting.
      const isOver = lack === undefined || (!lack.isWorthATry && tries === 1) || tries === MOST_TRIES;
      if (isOver) trouble(lack?.sentence);
      if (isOver || this.#ending.signal.aborted) return;
      await clock.sleep(
        Math.min(LONGEST_PAUSE_MS, Math.max(pauseMs, lack.retryAfterMs ?? 0)),
        this.#ending.signal,
      );
      pauseMs = Math.min(pauseMs * 2, LONGEST_PAUSE_MS);
    }
  }

  async #tellOnce(news: KubernetesEvent): Promise<Lack | undefined> {
    const known = this.#knownOf(news);
    if (known === undefined) return await this.#create(news);
    const count = known.count + 1;
    const { namespace, name } = known;
    const answer = await this.#ask('PATCH', eventPath(namespace, name), repetition(news, count));
    if (typeof answer !== 'string' && isDone(answer)) {
      this.#remember(news, { namespace, name, count });
      return undefined;
    }
    // Events expire after an hour, and may be deleted earlier.
    if (typeof answer !== 'string' && answer.status === 404) {
      this.#known.delete(keyOf(news));
      return await this.#create(news);
    }
    return this.#lackOf(answer, 'patch');
  }

  async #create(news: KubernetesEvent): Promise<Lack | undefined> {
    const namespace = eventNamespace(news.involved);
    const name = eventName(news, this.#serial);
    this.#serial = (this.#serial + 1) % 1000;
    const document = eventDocument(news, name, this.#parts.nodeName);
    const answer = await this.#ask('POST', eventPath(namespace), document);
    if (typeof answer !== 'string' && isDone(answer)) this.#remember(news, { namespace, name, count: 1 });
    return this.#lackOf(answer, 'create');
  }

  async #ask(method: 'POST' | 'PATCH', path: string, body: PlainRecord): Promise<ApiAnswer | string> {
    const { client } = this.#parts;
    const type = method === 'PATCH' ? { contentType: 'application/strategic-merge-patch+json' } : {};
    return await asked(client.request(method, path, { body, ...type }, this.#ending.signal));
  }

  #lackOf(answer: ApiAnswer | string, verb: string): Lack | undefined {
    if (typeof answer === 'string') return { sentence: answer, isWorthATry: true };
    if (isDone(answer) || isNamespaceGone(answer)) return undefined;
    const { status } = answer;
    const asking = {
      client: this.#parts.client,
      verb,
      resource: 'events',
      needs: 'api.events needs create and patch',
    };
    if (status === 401 || status === 403)
      return { sentence: forbiddenText(answer, asking), isWorthATry: false };
    const isWorthATry = status === 409 || status === 429 || status >= 500;
    return { sentence: answerFailure(answer, asking).message, isWorthATry, ...retryAfter(answer) };
  }

  #knownOf(news: KubernetesEvent): KnownEvent | undefined {
    const known = this.#known.get(keyOf(news));
    return known === undefined || news.wallMs - known.wallMs >= SAME_EVENT_MS ? undefined : known;
  }

  /** Keeps the map in least-recently-sent order. */
  #remember(news: KubernetesEvent, event: KnownEvent): void {
    const key = keyOf(news);
    this.#known.delete(key);
    this.#known.set(key, { ...event, wallMs: news.wallMs });
    const [oldest] = this.#known.keys();
    if (this.#known.size > MOST_KNOWN && oldest !== undefined) this.#known.delete(oldest);
  }
}

/** Events in a deleted or terminating namespace are of no use. */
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
