import { asList, asRecord, asString, valueAt } from '../../../config/text/plain-value.ts';
import { EXIT, type ExitStatus, Failure } from '../../exit.ts';
import type { Pod } from '../../model/pod.ts';
import type { ApiAnswer, ApiClient } from './api-port.ts';
import { answerFailure } from './failures.ts';
import { readPodPage } from './pod-responses.ts';
import { type PodStore, storeOf } from './pod-store.ts';

export const PODS_PATH = '/api/v1/pods';
/** The page size of kubectl. */
const PAGE = '500';
/** A node has a few hundred pods: more pages mean a pagination loop. */
const MAX_PAGES = 100;

/** An error response, with its Retry-After. */
export class ApiRefusal extends Failure {
  readonly retryAfterMs: number;

  constructor(status: ExitStatus, sentence: string, retryAfterMs: number) {
    super(status, sentence);
    this.retryAfterMs = retryAfterMs;
  }
}

/** Maps an error response to a list or watch of pods. */
export function refusalOf(client: ApiClient, verb: 'list' | 'watch', answer: ApiAnswer): ApiRefusal {
  const more = verb === 'list' ? { needs: 'the agent needs "watch" too' } : {};
  const { status, message } = answerFailure(answer, { client, verb, resource: 'pods', ...more });
  return new ApiRefusal(status, message, answer.retryAfterMs ?? 0);
}

/** Selects the pods of a node in all phases. */
export function podsOn(nodeName: string): Readonly<Record<string, string>> {
  return { fieldSelector: `spec.nodeName=${nodeName}` };
}

/**
 * Lists a node's pods, not older than `version`: '0' is served cheaply from the watch cache, '' is a consistent read. Pages
 * belong to one snapshot. Falls back to a consistent read if the version has expired or is too new. Throws Failure.
 */
export async function listPods(
  client: ApiClient,
  nodeName: string,
  version: string,
  signal: AbortSignal,
): Promise<PodStore> {
  const reader = new ListReader(client, nodeName, signal);
  const kept = version === '' ? [] : [{ resourceVersion: version }];
  for (const query of [...kept, NOW, WHOLE]) {
    const store = await reader.read(query);
    if (store !== undefined) return store;
  }
  throw new Failure(
    EXIT.unavailable,
    `${client.name} expires every pod list before it is read; check its load`,
  );
}

const NOW = { limit: PAGE };
/** Unpaginated, for when continue tokens expire too quickly. */
const WHOLE = {};

class ListReader {
  readonly #client: ApiClient;
  readonly #nodeName: string;
  readonly #signal: AbortSignal;

  constructor(client: ApiClient, nodeName: string, signal: AbortSignal) {
    this.#client = client;
    this.#nodeName = nodeName;
    this.#signal = signal;
  }

  /** undefined: the server cannot serve this resourceVersion. */
  async read(query: Readonly<Record<string, string>>): Promise<PodStore | undefined> {
    const pods: Pod[] = [];
    let next: Readonly<Record<string, string>> = {};
    for (let page = 0; page < MAX_PAGES; page += 1) {
      const asked = { ...podsOn(this.#nodeName), ...query, ...next };
      const answer = await this.#client.request('GET', PODS_PATH, { query: asked }, this.#signal);
      if (isVersionUnavailable(answer)) return undefined;
      if (answer.status !== 200) throw refusalOf(this.#client, 'list', answer);
      const read = readPodPage(this.#client.name, answer.body);
      pods.push(...read.pods);
      if (read.next === undefined) return storeOf(pods, read.resourceVersion);
      next = { continue: read.next };
    }
    throw new Failure(
      EXIT.unavailable,
      `${this.#client.name} returns an endless pod list; check that it is an API server`,
    );
  }
}

/** The version or continue token has expired (410), or the version is too new (504). */
export function isVersionUnavailable({ status, body }: ApiAnswer): boolean {
  if (status === 410) return true;
  const details = asRecord(valueAt(asRecord(body), 'details'));
  const causes = asList(valueAt(details, 'causes')) ?? [];
  const reasons = causes.map((cause) => asString(valueAt(asRecord(cause), 'reason')));
  return status === 504 && reasons.includes('ResourceVersionTooLarge');
}
