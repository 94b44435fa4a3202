import { Agent as HttpAgent, request as httpRequest, type IncomingMessage } from 'node:http';
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https';
import { isIP } from 'node:net';
import { checkServerIdentity, createSecureContext, type PeerCertificate, type SecureContext } from 'node:tls';
import { EXIT, Failure } from '../../exit.ts';
import type { KubeletAddress } from './address.ts';
import type { Credentials } from './credentials.ts';

/** One GET. */
export interface KubeletRequest {
  readonly address: KubeletAddress;
  readonly path: string;
  readonly connections: KubeletConnections;
  /** Absent over http, where they could be intercepted. */
  readonly credentials: Credentials | undefined;
}

/** The response. */
export interface Reply {
  readonly status: number;
  readonly contentType: string;
  readonly contentEncoding: string;
  /** Read for status 200 only. */
  readonly body: Buffer;
}

/** 250 large pods take about 5 MB; anything over this limit is not from a kubelet and would not fit the agent's memory. */
const MAX_BODY_BYTES = 64 * 1024 * 1024;

/** A response exceeds the size limit. */
export class TooLong extends Error {
  readonly megabytes = MAX_BODY_BYTES / 1024 / 1024;
}

/**
 * Sends one GET and follows no redirect. Rejects with the error of node:https, or TooLong. If a keep-alive connection turns
 * out to be closed, the request is retried on another.
 */
export async function get(question: KubeletRequest, signal: AbortSignal): Promise<Reply> {
  for (;;) {
    try {
      return await getOnce(question, signal);
    } catch (error) {
      // Bounded: each retry uses up one of the few keep-alive connections.
      if (!(error instanceof StaleConnection) || signal.aborted) throw error;
    }
  }
}

class StaleConnection extends Error {}

function getOnce(question: KubeletRequest, signal: AbortSignal): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const { address, path, connections, credentials } = question;
    const common = { host: address.host, port: address.port, path, headers: headersFor(credentials), signal };
    const sent =
      credentials === undefined
        ? httpRequest({ ...common, agent: connections.plain })
        : httpsRequest({ ...common, agent: connections.secure(credentials) });
    let isAnswered = false;
    sent.on('response', (response) => {
      isAnswered = true;
      replyOf(response).then(resolve, reject);
    });
    sent.on('error', (error: NodeJS.ErrnoException) => {
      const wasKept =
        !isAnswered && sent.reusedSocket && (error.code === 'ECONNRESET' || error.code === 'EPIPE');
      reject(wasKept ? new StaleConnection(error.message, { cause: error }) : error);
    });
    // Closed without response or error, such as after an unsolicited protocol upgrade.
    sent.on('close', () => {
      if (!isAnswered) reject(new Error('the connection was closed'));
    });
    sent.end();
  });
}

function headersFor(credentials: Credentials | undefined): Record<string, string> {
  const token = credentials?.token;
  return {
    accept: 'application/json',
    // A compressed response could expand far beyond the size limit.
    'accept-encoding': 'identity',
    'user-agent': 'nodeqos',
    ...(token === undefined ? {} : { authorization: `Bearer ${token.token}` }),
  };
}

async function replyOf(response: IncomingMessage): Promise<Reply> {
  const { statusCode: status = 0, headers } = response;
  const { 'content-type': contentType = '', 'content-encoding': contentEncoding = '' } = headers;
  if (status === 200) return { status, contentType, contentEncoding, body: await bodyOf(response) };
  response.destroy();
  return { status, contentType, contentEncoding, body: Buffer.alloc(0) };
}

async function bodyOf(response: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length =
    Number(response.headers['content-length'] ?? 0) > MAX_BODY_BYTES ? Number.POSITIVE_INFINITY : 0;
  if (length === 0) {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      length += chunk.length;
      if (length > MAX_BODY_BYTES) break;
      chunks.push(chunk);
    }
  }
  if (length <= MAX_BODY_BYTES) return Buffer.concat(chunks, length);
  response.destroy();
  throw new TooLong();
}

/** How long an idle connection is kept. */
const IDLE_MS = 60_000;

/**
 * Keep-alive connections to one kubelet. They are replaced when the CA or the client certificate changes, since earlier
 * handshakes prove nothing about the new ones. Certificates are always verified and no proxy is used, regardless of the
 * environment.
 */
export class KubeletConnections {
  /** The names accepted in the kubelet's certificate, most likely first. */
  readonly #names: readonly string[];
  readonly #plain = new HttpAgent({ keepAlive: true, timeout: IDLE_MS });
  #secure: { readonly made: Credentials; readonly agent: HttpsAgent } | undefined;

  constructor(names: readonly string[]) {
    this.#names = names;
  }

  /** Plain HTTP connections, which carry no credentials. */
  get plain(): HttpAgent {
    return this.#plain;
  }

  /** Connections with these credentials. Throws Failure 65 if certificate and key are not a valid pair. */
  secure(credentials: Credentials): HttpsAgent {
    if (this.#secure !== undefined && isSame(this.#secure.made, credentials)) return this.#secure.agent;
    const agent = new HttpsAgent({
      keepAlive: true,
      timeout: IDLE_MS,
      secureContext: secureContext(credentials),
      // Explicit, since the default comes from the environment.
      rejectUnauthorized: true,
      servername: this.#names.find((name) => isIP(name) === 0) ?? '',
      checkServerIdentity: (_host, certificate) => this.#identityFault(certificate),
    });
    this.#secure = { made: credentials, agent };
    return agent;
  }

  /** Closes all connections, including those in use. */
  close(): void {
    this.#plain.destroy();
    this.#secure?.agent.destroy();
    this.#secure = undefined;
  }

  #identityFault(certificate: PeerCertificate): Error | undefined {
    const faults = this.#names.map((name) => checkServerIdentity(name, certificate));
    return faults.includes(undefined) ? undefined : faults[0];
  }
}

function isSame(one: Credentials, other: Credentials): boolean {
  return (
    one.trusted.join('\n') === other.trusted.join('\n') &&
    one.client?.certificate === other.client?.certificate &&
    one.client?.key === other.client?.key
  );
}

function secureContext({ trusted, client }: Credentials): SecureContext {
  try {
    return createSecureContext({
      ca: [...trusted],
      // The kubelet's own certificate may be trusted without its issuer.
      allowPartialTrustChain: true,
      ...(client === undefined ? {} : { cert: client.certificate, key: client.key }),
    });
  } catch {
    // The library's error may quote the key.
    const files = client === undefined ? 'the trusted certificates' : `${client.file} and ${client.keyFile}`;
    const remedy = 'name a certificate and its own key, in PEM and without a passphrase';
    throw new Failure(EXIT.badData, `${files} make no client certificate; ${remedy}`);
  }
}
