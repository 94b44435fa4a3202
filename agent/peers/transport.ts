// HTTP code that the clients of the kubelet and of the API server share.

import { X509Certificate } from 'node:crypto';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import { isIPv6 } from 'node:net';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import { childController } from '../deadline.ts';
import type { Failure } from '../exit.ts';
import type { Clock } from '../ports.ts';

/**
 * The size limit of a list. 250 large pods take about 5 MB, so a larger response is from some other server, and would not fit the
 * agent's memory.
 */
export const MAX_LIST_MB = 64;

/** A response exceeds the size limit. */
export class BodyTooLarge extends Error {
  constructor(limitMb: number) {
    super(`more than ${limitMb} MB`);
  }
}

/** A keep-alive connection turned out to be closed. */
export class StaleConnection extends Error {}

/**
 * Sends a request and resolves when the headers arrive. Follows no redirect. Rejects with the error of node:https, or with
 * StaleConnection. The caller passes its own agent, so that no proxy is used.
 */
export function send(
  scheme: 'http' | 'https',
  options: Omit<RequestOptions, 'headers'> & { readonly headers: Readonly<Record<string, string>> },
  body?: string,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const sent = (scheme === 'https' ? httpsRequest : httpRequest)({
      ...options,
      // Set this explicitly, because an environment variable can change the default.
      rejectUnauthorized: true,
      checkServerIdentity: checkIdentity,
      headers: {
        ...options.headers,
        accept: 'application/json',
        // A compressed response could expand far beyond the size limit.
        'accept-encoding': 'identity',
        'user-agent': 'nodeqos',
      },
    });
    sent.on('response', (response) => {
      // A reader still sees the error; an abandoned response must not crash the process.
      response.on('error', () => undefined);
      resolve(response);
    });
    sent.on('error', (error: NodeJS.ErrnoException) => {
      const isStale = sent.reusedSocket && (error.code === 'ECONNRESET' || error.code === 'EPIPE');
      reject(isStale ? new StaleConnection(error.message, { cause: error }) : error);
    });
    // This rejection matters only if neither a response nor an error came first, as after an unsolicited protocol upgrade.
    sent.on('close', () => {
      reject(new Error('the connection was closed'));
    });
    sent.end(body);
  });
}

/**
 * Like tls.checkServerIdentity, but also matches IPv6 addresses, which that function fails to do in some releases of Node.js,
 * such as 22.23.1 and 24.18.0.
 */
export function checkIdentity(host: string, certificate: PeerCertificate): Error | undefined {
  const isAddress = isIPv6(host) && !host.includes('%');
  if (isAddress && new X509Certificate(certificate.raw).checkIP(host) !== undefined) return undefined;
  return checkServerIdentity(host, certificate);
}

/** Filters a response body as it arrives, to make it smaller. */
export type BodyFilter = (chunks: AsyncIterable<Buffer>) => AsyncIterable<Buffer>;

/**
 * Reads the whole body, through `filter` if there is one. Rejects if the body is truncated, or with BodyTooLarge if it exceeds the
 * limit.
 */
export async function readBody(
  response: IncomingMessage,
  limitMb: number = MAX_LIST_MB,
  filter?: BodyFilter,
): Promise<Buffer> {
  const requireFits = (bytes: number): void => {
    if (bytes <= limitMb * 1024 * 1024) return;
    response.destroy();
    throw new BodyTooLarge(limitMb);
  };
  if (filter === undefined) requireFits(Number(response.headers['content-length'] ?? 0));
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of filter?.(response) ?? (response as AsyncIterable<Buffer>)) {
    length += chunk.length;
    requireFits(length);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks, length);
}

/**
 * Runs `work`. If it misses the deadline, this aborts the request and rejects with `timedOut`. Otherwise the request may outlive
 * `work`.
 */
export async function withTimeout<T>(
  request: AbortController,
  { clock, ms, timedOut }: { readonly clock: Clock; readonly ms: number; readonly timedOut: () => Failure },
  work: () => Promise<T>,
): Promise<T> {
  const answered = childController(request.signal);
  const deadline = { isMissed: false };
  const late = clock.sleep(ms, answered.signal).then(() => {
    deadline.isMissed = !answered.signal.aborted;
    if (deadline.isMissed) request.abort();
  });
  try {
    return await work();
  } catch (error) {
    throw deadline.isMissed ? timedOut() : error;
  } finally {
    answered.abort();
    await late;
  }
}
