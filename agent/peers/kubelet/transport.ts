import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { isIP } from 'node:net';
import { createSecureContext, type PeerCertificate, type SecureContext } from 'node:tls';
import { EXIT, Failure } from '#agent/exit.ts';
import {
  type BodyFilter,
  checkIdentity,
  MAX_LIST_MB,
  readBody,
  StaleConnection,
  send,
} from '../transport.ts';
import type { KubeletAddress } from './address.ts';
import type { Credentials } from './credentials.ts';

/** One GET. */
export interface KubeletRequest {
  readonly address: KubeletAddress;
  readonly path: string;
  readonly connections: KubeletConnections;
  /** Absent over http, where they could be intercepted. */
  readonly credentials: Credentials | undefined;
  readonly filter?: BodyFilter;
}

/** The response. */
export interface Reply {
  readonly status: number;
  readonly contentType: string;
  readonly contentEncoding: string;
  /** Empty unless the status is 200. */
  readonly body: Buffer;
}

/**
 * Sends one GET and follows no redirect. Rejects with the error of node:https, or BodyTooLarge. If a keep-alive connection turns
 * out to be closed, the request is retried on another.
 */
export async function get(request: KubeletRequest, signal: AbortSignal): Promise<Reply> {
  for (;;) {
    try {
      return await getOnce(request, signal);
    } catch (error) {
      // This loop ends, because each retry uses up one of the few keep-alive connections.
      if (!(error instanceof StaleConnection) || signal.aborted) throw error;
    }
  }
}

async function getOnce(
  { address: { host, port }, path, connections, credentials, filter }: KubeletRequest,
  signal: AbortSignal,
): Promise<Reply> {
  const token = credentials?.token?.token;
  const response = await send(credentials === undefined ? 'http' : 'https', {
    host,
    port,
    path,
    signal,
    agent: credentials === undefined ? connections.plain : connections.secure(credentials),
    headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
  });
  const { statusCode: status = 0, headers } = response;
  const { 'content-type': contentType = '', 'content-encoding': contentEncoding = '' } = headers;
  if (status === 200)
    return { status, contentType, contentEncoding, body: await readBody(response, MAX_LIST_MB, filter) };
  response.destroy();
  return { status, contentType, contentEncoding, body: Buffer.alloc(0) };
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
  /** Plain HTTP connections, which carry no credentials. */
  readonly plain = new HttpAgent({ keepAlive: true, timeout: IDLE_MS });
  #secure: { readonly made: Credentials; readonly agent: HttpsAgent } | undefined;

  constructor(names: readonly string[]) {
    this.#names = names;
  }

  /** Connections with these credentials. Throws Failure 65 if certificate and key are not a valid pair. */
  secure(credentials: Credentials): HttpsAgent {
    if (this.#secure !== undefined && isSame(this.#secure.made, credentials)) return this.#secure.agent;
    const agent = new HttpsAgent({
      keepAlive: true,
      timeout: IDLE_MS,
      secureContext: secureContext(credentials),
      servername: this.#names.find((name) => isIP(name) === 0) ?? '',
      checkServerIdentity: (_host, certificate) => this.#identityProblem(certificate),
    });
    this.#secure = { made: credentials, agent };
    return agent;
  }

  /** Closes all connections, including those in use. */
  close(): void {
    this.plain.destroy();
    this.#secure?.agent.destroy();
    this.#secure = undefined;
  }

  #identityProblem(certificate: PeerCertificate): Error | undefined {
    const problems = this.#names.map((name) => checkIdentity(name, certificate));
    return problems.includes(undefined) ? undefined : problems[0];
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
      cert: client?.certificate,
      key: client?.key,
    });
  } catch {
    // Do not pass on the library's error, which may quote the key.
    const files = client === undefined ? 'the trusted certificates' : `${client.file} and ${client.keyFile}`;
    const remedy = 'provide a certificate and its matching key in PEM format, without a passphrase';
    throw new Failure(EXIT.badData, `${files} are not a valid key pair; ${remedy}`);
  }
}
