import type { IncomingMessage } from 'node:http';
import { Agent } from 'node:https';
import { send } from '../transport.ts';
import type { ApiCredentials } from './credentials.ts';
import { tlsContextWithAuthorities } from './system-authorities.ts';

/** One request, ready to send. */
export interface OutgoingApiRequest {
  readonly method: string;
  /** The path relative to the server's URL, such as `/api/v1/pods`. */
  readonly path: string;
  readonly query: Readonly<Record<string, string>>;
  readonly credentials: ApiCredentials;
  readonly body?: { readonly text: string; readonly contentType: string };
}

/** The idle time before the first TCP keep-alive probe, as in client-go. */
const KEEP_ALIVE_MS = 30_000;

/** Sends a request on a new connection, and resolves when the headers arrive. */
export async function sendToApi(
  { method, path, query, credentials, body }: OutgoingApiRequest,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const { account, headers, tls, systemAuthorities } = credentials;
  const { hostname, port, pathname } = new URL(account.server);
  const search = new URLSearchParams(query).toString();
  const content = body && {
    'content-type': body.contentType,
    'content-length': String(Buffer.byteLength(body.text)),
  };
  const options = {
    ...tls,
    // As in kubectl, the cluster's CA is trusted even if it is an intermediate. Its issuer is not.
    allowPartialTrustChain: true,
    secureContext:
      systemAuthorities === undefined ? undefined : tlsContextWithAuthorities(systemAuthorities, tls),
    method,
    host: hostname.replace(/^\[(.*)\]$/, '$1'),
    port: port === '' ? 443 : Number(port),
    path: `${pathname.replace(/\/$/, '')}${path}${search === '' ? '' : `?${search}`}`,
    agent: new Agent({ keepAlive: false, maxCachedSessions: 0 }),
    headers: { ...headers, ...content },
    signal,
  };
  const response = await send('https', options, body?.text);
  response.socket.setKeepAlive(true, KEEP_ALIVE_MS);
  return response;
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

  /** Returns the non-empty lines that end in this piece; undefined if a line is too long. */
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

  /** Decodes the buffered line in one go, because a piece may end inside a UTF-8 character. */
  #take(): string {
    const text = Buffer.concat(this.#begun, this.#length).toString('utf8');
    this.#begun = [];
    this.#length = 0;
    return text;
  }
}

const NEWLINE = 0x0a;
