import type { IncomingMessage } from 'node:http';
import { Agent, type RequestOptions, request } from 'node:https';
import type { ApiCredentials } from './credentials.ts';
import { contextTrusting } from './system-authorities.ts';

/** One request, ready to send. */
export interface Outgoing {
  readonly method: string;
  /** Below the server, such as `/api/v1/pods`. */
  readonly path: string;
  readonly query: Readonly<Record<string, string>>;
  readonly credentials: ApiCredentials;
  readonly body?: { readonly text: string; readonly contentType: string };
}

/** A page of pods has a few megabytes; anything larger is not from an API server and would not fit the agent's memory. */
const MAX_BODY_BYTES = 64 * 1024 * 1024;
/** The idle time before the first TCP keep-alive probe, as in client-go. */
const KEEP_ALIVE_MS = 30_000;

/** A response or watch line exceeds its size limit. */
export class TooLong extends Error {
  readonly megabytes: number;

  constructor(bytes: number) {
    super('too long');
    this.megabytes = bytes / 1024 / 1024;
  }
}

/**
 * Sends a request on a new connection and resolves when the headers arrive. Ignores proxy variables, always verifies
 * certificates and follows no redirect. Rejects with the error of node:https.
 */
export function send(outgoing: Outgoing, signal: AbortSignal): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const { body } = outgoing;
    const sent = request(optionsOf(outgoing, signal));
    let isAnswered = false;
    sent.on('response', (response) => {
      isAnswered = true;
      response.socket.setKeepAlive(true, KEEP_ALIVE_MS);
      // A reader still sees the error; an abandoned response must not crash the process.
      response.on('error', () => undefined);
      resolve(response);
    });
    sent.on('error', reject);
    // Closed without response or error, such as after an unsolicited protocol upgrade.
    sent.on('close', () => {
      if (!isAnswered) reject(new Error('the connection was closed'));
    });
    sent.end(body?.text);
  });
}

function optionsOf(
  { method, path, query, credentials, body }: Outgoing,
  signal: AbortSignal,
): RequestOptions {
  const { account, headers, tls, systemAuthorities } = credentials;
  const { hostname, port, pathname } = new URL(account.server);
  const search = new URLSearchParams(query).toString();
  return {
    ...tls,
    ...(systemAuthorities === undefined ? {} : { secureContext: contextTrusting(systemAuthorities, tls) }),
    method,
    host: hostname.replace(/^\[(.*)\]$/, '$1'),
    port: port === '' ? 443 : Number(port),
    path: `${pathname.replace(/\/$/, '')}${path}${search === '' ? '' : `?${search}`}`,
    // Explicit, since the default comes from the environment.
    rejectUnauthorized: true,
    agent: new Agent({ keepAlive: false, maxCachedSessions: 0 }),
    headers: {
      ...headers,
      accept: 'application/json',
      // A compressed response could expand far beyond the size limit.
      'accept-encoding': 'identity',
      'user-agent': 'nodeqos',
      ...(body === undefined
        ? {}
        : { 'content-type': body.contentType, 'content-length': String(Buffer.byteLength(body.text)) }),
    },
    signal,
  };
}

/** The whole body as text. Rejects where it breaks off, and with TooLong. */
export async function bodyText(response: IncomingMessage, longest = MAX_BODY_BYTES): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > longest) {
      response.destroy();
      throw new TooLong(longest);
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks, length).toString('utf8');
}

/** Splits a byte stream into lines; an unterminated line is buffered, and dropped if the stream ends. */
export class LineSplitter {
  readonly #longest: number;
  #begun: Uint8Array[] = [];
  #length = 0;

  /** No line may have more bytes than `longest`. */
  constructor(longest: number) {
    this.#longest = longest;
  }

  /** The lines that end in this piece, without those that are empty; undefined if one is too long. */
  push(piece: Uint8Array): readonly string[] | undefined {
    const lines: string[] = [];
    let start = 0;
    for (let end = piece.indexOf(NEWLINE); end !== -1; end = piece.indexOf(NEWLINE, start)) {
      if (!this.#keep(piece.subarray(start, end))) return undefined;
      const line = this.#take();
      if (line.trim() !== '') lines.push(line);
      start = end + 1;
    }
    return this.#keep(piece.subarray(start)) ? lines : undefined;
  }

  #keep(part: Uint8Array): boolean {
    if (part.length > 0) this.#begun.push(part);
    this.#length += part.length;
    return this.#length <= this.#longest;
  }

  /** Decoded as a whole: a piece may end inside a character. */
  #take(): string {
    const text = Buffer.concat(this.#begun, this.#length).toString('utf8');
    this.#begun = [];
    this.#length = 0;
    return text;
  }
}

const NEWLINE = 0x0a;
