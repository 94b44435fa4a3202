import type { PlainValue } from '#config/text/plain-value.ts';

/** The parts of a request other than method and path. */
export interface ApiRequest {
  /** Parameters of the query, such as `fieldSelector`. */
  readonly query?: Readonly<Record<string, string>>;
  /** Sent as JSON. Integers that a double cannot represent are given as bigint. */
  readonly body?: PlainValue;
  /** The default is application/json. A patch needs its own type, such as application/strategic-merge-patch+json. */
  readonly contentType?: string;
  /** The response is a list, which may be much larger than a single object. */
  readonly isList?: boolean;
}

/** A response of any status except a redirect. */
export interface ApiAnswer {
  readonly status: number;
  /** undefined: the answer contains no JSON. */
  readonly body: PlainValue | undefined;
  /** From the Retry-After header. */
  readonly retryAfterMs?: number;
}

/** One line of a watch, with its object exactly as received. */
export interface WatchEvent {
  /** ADDED, MODIFIED, DELETED, BOOKMARK or ERROR. */
  readonly type: string;
  readonly object: PlainValue;
}

/** Receives the events of a watch. */
export interface WatchListener {
  /** Called when the server has accepted the watch, which may be long before the first event. */
  begun(): void;
  event(event: WatchEvent): void;
}

/** How a watch ended; includes the response if the server refused it. */
export type WatchEnd =
  /** Closed by the server, a proxy or the signal. */
  { readonly kind: 'closed' } | { readonly kind: 'refused'; readonly answer: ApiAnswer };

/**
 * Talks only to the configured API server. Error responses are returned like any other. Both calls throw Failure if there
 * is no response: 69 if the server is unreachable, times out or is not an API server; 77 for an untrusted certificate; 66
 * and 65 for missing or invalid credentials.
 */
export interface ApiClient {
  /** For messages: `the API server at https://10.96.0.1:443`. */
  readonly name: string;
  /** The credentials in use, for messages: `the token in FILE`. */
  readonly identity: string;
  /** Sends one request within the configured timeout; retries once after a 401 if the token has been rotated. */
  request(method: string, path: string, request: ApiRequest, signal: AbortSignal): Promise<ApiAnswer>;
  /**
   * Dispatches events until the watch ends or the listener throws. Only its start has a timeout; an idle timeout is up to
   * the caller.
   */
  watch(
    path: string,
    query: Readonly<Record<string, string>>,
    listener: WatchListener,
    signal: AbortSignal,
  ): Promise<WatchEnd>;
}
