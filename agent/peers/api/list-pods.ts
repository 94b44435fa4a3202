import { type ExitStatus, Failure } from '#agent/exit.ts';
import type { Pod } from '#agent/model/pod.ts';
import { unavailable } from '../https.ts';
import type { ApiAnswer, ApiClient } from './api-port.ts';
import { answerFailure, statusCauses } from './failures.ts';
import { readPodPage } from './pod-responses.ts';
import { type PodStore, storeOf } from './pod-store.ts';

export const PODS_PATH = '/api/v1/pods';
/** The page size of kubectl. */
const PAGE = '500';
/** Enough for four times the finished pods that a cluster keeps by default. More pages mean a pagination loop. */
const MAX_PAGES = 100;

/** An error response, with its Retry-After. */
export class ApiRefusal extends Failure {
  readonly retryAfterMs: number;

  constructor(status: ExitStatus, message: string, retryAfterMs: number) {
    super(status, message);
    this.retryAfterMs = retryAfterMs;
  }
}

/** Converts the error response to a list or watch request into an ApiRefusal. */
export function refusalOf(client: ApiClient, verb: 'list' | 'watch', answer: ApiAnswer): ApiRefusal {
  const more = verb === 'list' ? { needs: 'the agent needs "watch" too' } : {};
  const { status, message } = answerFailure(answer, { client, verb, resource: 'pods', ...more });
  return new ApiRefusal(status, message, answer.retryAfterMs ?? 0);
}

/**
 * Lists the selected pods, not older than `version`: '0' is served cheaply from the watch cache, '' is a consistent read. Pages
 * belong to one snapshot. Falls back to a consistent read if the version has expired or is too new. Throws Failure.
 */
export async function listPods(
  client: ApiClient,
  fieldSelector: string,
  version: string,
  signal: AbortSignal,
): Promise<PodStore> {
  const kept = version === '' ? [] : [{ resourceVersion: version }];
  for (const query of [...kept, NOW, WHOLE]) {
    const store = await readPages(client, { fieldSelector, ...query }, signal);
    if (store !== undefined) return store;
  }
  throw unavailable(`${client.name} expires every pod list before it is read; check its load`);
}

const NOW = { limit: PAGE };
/** Unpaginated, for when continue tokens expire too quickly. */
const WHOLE = {};

/** Reads all pages of a list. Returns undefined if the server cannot serve this resourceVersion. */
async function readPages(
  client: ApiClient,
  query: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<PodStore | undefined> {
  const pods: Pod[] = [];
  let next: Readonly<Record<string, string>> = {};
  for (let page = 0; page < MAX_PAGES; page += 1) {
    const answer = await client.request(
      'GET',
      PODS_PATH,
      { query: { ...query, ...next }, isList: true },
      signal,
    );
    if (isVersionUnavailable(answer)) return undefined;
    if (answer.status !== 200) throw refusalOf(client, 'list', answer);
    const read = readPodPage(client.name, answer.body);
    pods.push(...read.pods);
    if (read.next === undefined) return storeOf(pods, read.resourceVersion);
    next = { continue: read.next };
  }
  throw unavailable(`${client.name} returns an endless pod list; check that it is an API server`);
}

/** The version or continue token has expired (410), or the version is too new (504). */
export function isVersionUnavailable(answer: ApiAnswer): boolean {
  const isTooNew = statusCauses(answer).some(({ reason }) => reason === 'ResourceVersionTooLarge');
  return answer.status === 410 || (answer.status === 504 && isTooNew);
}
