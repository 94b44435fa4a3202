import type { IncomingMessage } from 'node:http';
import { stringify } from 'lossless-json';
import { childController } from '#agent/deadline.ts';
import { Failure } from '#agent/exit.ts';
import type { Clock } from '#agent/ports.ts';
import type { ApiAccess } from '#config/nodeqos/settings.ts';
import { defined } from '#config/text/defined.ts';
import { parseJson } from '#config/text/document.ts';
import { asRecord, asString, valueAt } from '#config/text/plain-value.ts';
import { MAX_LIST_MB, readBody, withTimeout } from '../transport.ts';
import type { ApiAnswer, ApiClient, ApiRequest, WatchEnd, WatchListener } from './api-port.ts';
import { type ApiCredentials, type CredentialSources, nameOf, readApiCredentials } from './credentials.ts';
import {
  type ApiRequestContext,
  noEventFailure,
  redirectFailure,
  requestFailure,
  timeoutFailure,
} from './failures.ts';
import { LineSplitter, type OutgoingApiRequest, sendToApi } from './transport.ts';

export type * from './api-port.ts';

export interface ApiClientOptions extends CredentialSources {
  readonly access: Pick<ApiAccess, 'kubeconfig' | 'deadlineMs'>;
  readonly clock: Clock;
}

/**
 * A client for the API server of a kubeconfig, or of the in-cluster service account. Makes no request yet, but reads the
 * credentials: rejects with Failure 66 if they are missing, 77 if not permitted, 65 if malformed.
 */
export function apiClient(parts: ApiClientOptions): Promise<ApiClient> {
  return new Promise((resolve) => {
    resolve(new HttpsApiClient(parts, readApiCredentials(parts)));
  });
}

/** An object has at most 1.5 MB in etcd, and several times that as JSON. */
const MAX_OBJECT_MB = 8;
/**
 * The size limit of one watch event. It is higher than that of an object, because one oversized event would end the watch of all
 * pods.
 */
const MAX_LINE_BYTES = 16 * 1024 * 1024;

/** Consumes a response whose headers have arrived. */
type Consume<T> = (response: IncomingMessage, context: ApiRequestContext) => Promise<T>;

class HttpsApiClient implements ApiClient {
  readonly #options: ApiClientOptions;
  #credentials: ApiCredentials;

  constructor(parts: ApiClientOptions, credentials: ApiCredentials) {
    this.#options = parts;
    this.#credentials = credentials;
  }

  get name(): string {
    return nameOfServer(this.#credentials);
  }

  get identity(): string {
    const { account } = this.#credentials;
    // The server prefers a client certificate to a token.
    if (account.client !== undefined) {
      return `the client certificate in ${nameOf(account.client.certificate, account)}`;
    }
    return account.token === undefined ? 'nobody' : `the token in ${nameOf(account.token, account)}`;
  }

  async request(
    method: string,
    path: string,
    { query = {}, body, contentType = 'application/json', isList }: ApiRequest,
    signal: AbortSignal,
  ): Promise<ApiAnswer> {
    const text = body === undefined ? undefined : stringify(body);
    const parts = { method, path, query, ...(text === undefined ? {} : { body: { text, contentType } }) };
    const open = childController(signal);
    try {
      return await this.#withTimeout(open, () =>
        this.#authenticated(parts, open.signal, (response, context) =>
          this.#answer(response, context, isList),
        ),
      );
    } finally {
      open.abort();
    }
  }

  async watch(
    path: string,
    query: Readonly<Record<string, string>>,
    listener: WatchListener,
    signal: AbortSignal,
  ): Promise<WatchEnd> {
    // The request lasts as long as the watch; the timeout covers only its start.
    const open = childController(signal);
    const parts = { method: 'GET', path, query: { ...query, watch: 'true' } };
    try {
      const begun = await this.#withTimeout(open, async () => {
        return await this.#authenticated(parts, open.signal, async (response, context) =>
          response.statusCode === 200
            ? { response, context, status: 200 }
            : await this.#answer(response, context),
        );
      });
      if (!('response' in begun)) return { kind: 'refused', answer: begun };
      listener.begun();
      await dispatchEvents(begun.response, begun.context, listener);
      return { kind: 'closed' };
    } finally {
      open.abort();
    }
  }

  /** Sends with the current credentials, and retries after a 401 if they have been rotated meanwhile. */
  async #authenticated<T extends { readonly status: number }>(
    parts: Omit<OutgoingApiRequest, 'credentials'>,
    signal: AbortSignal,
    consume: Consume<T>,
  ): Promise<T> {
    const first = readApiCredentials(this.#options);
    const answer = await this.#send({ ...parts, credentials: first }, signal, consume);
    if (answer.status !== 401) return answer;
    const now = readApiCredentials(this.#options);
    return isSame(first, now) ? answer : await this.#send({ ...parts, credentials: now }, signal, consume);
  }

  async #send<T>(outgoing: OutgoingApiRequest, signal: AbortSignal, consume: Consume<T>): Promise<T> {
    const { credentials } = outgoing;
    this.#credentials = credentials;
    const context = { name: nameOfServer(credentials), credentials };
    try {
      return await consume(await sendToApi(outgoing, signal), context);
    } catch (error) {
      throw error instanceof Failure ? error : requestFailure(context, error);
    }
  }

  async #answer(response: IncomingMessage, context: ApiRequestContext, isList = false): Promise<ApiAnswer> {
    const { statusCode: status = 0, headers } = response;
    if (status >= 300 && status < 400) {
      response.destroy();
      throw redirectFailure(context);
    }
    const limitMb = isList && status === 200 ? MAX_LIST_MB : MAX_OBJECT_MB;
    const body = parseJson((await readBody(response, limitMb)).toString('utf8'));
    const retryAfterMs = this.#retryAfterMs(headers['retry-after']);
    return { status, body, ...defined({ retryAfterMs }) };
  }

  /** Parses a Retry-After header, which is either seconds or a date (RFC 9110, 10.2.3). */
  #retryAfterMs(retryAfter: string | undefined): number | undefined {
    if (retryAfter === undefined) return undefined;
    const seconds = /^\d{1,9}$/.test(retryAfter.trim()) ? Number(retryAfter) : undefined;
    const ms = seconds === undefined ? Date.parse(retryAfter) - this.#options.clock.wallMs() : seconds * 1000;
    return Number.isFinite(ms) ? Math.max(0, ms) : undefined;
  }

  #withTimeout<T>(request: AbortController, work: () => Promise<T>): Promise<T> {
    const { access, clock } = this.#options;
    const timedOut = (): Failure => timeoutFailure(this.name, access.deadlineMs, this.#credentials);
    return withTimeout(request, { clock, ms: access.deadlineMs, timedOut }, work);
  }
}

function nameOfServer({ account }: ApiCredentials): string {
  return `the API server at ${account.server}`;
}

function isSame(one: ApiCredentials, other: ApiCredentials): boolean {
  return stringify(one) === stringify(other);
}

/** Dispatches the events of a watch until it ends; a truncated last line is dropped. */
async function dispatchEvents(
  response: IncomingMessage,
  context: ApiRequestContext,
  listener: WatchListener,
): Promise<void> {
  const lines = new LineSplitter(MAX_LINE_BYTES);
  for await (const chunk of chunks(response)) {
    for (const line of lines.push(chunk) ?? [undefined]) {
      const event = asRecord(line === undefined ? undefined : parseJson(line));
      const type = asString(valueAt(event, 'type'));
      const object = valueAt(event, 'object');
      if (type === undefined || object === undefined) {
        response.destroy();
        throw noEventFailure(context);
      }
      listener.event({ type, object });
    }
  }
}

/** The chunks of a response, until it ends or breaks. */
async function* chunks(response: IncomingMessage): AsyncGenerator<Buffer> {
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) yield chunk;
  } catch {
    // Ignore the error: most watches end with a broken connection.
  }
}
