import { hostname } from 'node:os';
import { childController } from '#agent/deadline.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Clock } from '#agent/ports.ts';
import type { KubeletAccess } from '#config/nodeqos/settings.ts';
import { type BodyFilter, withTimeout } from '../transport.ts';
import { blockedByUnit } from '../unit-network.ts';
import { type KubeletAddress, kubeletAddress } from './address.ts';
import { HOST_FILES, type KubeletCredentialFiles } from './credential-files.ts';
import { type Credentials, readCredentials } from './credentials.ts';
import {
  answerFailure,
  type KubeletPath,
  type KubeletRequestContext,
  nameOf,
  requestFailure,
} from './failures.ts';
import { get, KubeletConnections, type Reply } from './transport.ts';

/** A client of the kubelet API. */
export interface KubeletClient {
  readonly address: KubeletAddress;
  /** `the kubelet at https://127.0.0.1:10250`. */
  readonly name: string;
  /** The timeout of one request. */
  readonly deadlineMs: number;
  /**
   * Returns the response body. Throws Failure: 69 if unreachable, timed out or not a kubelet; 77 if not permitted or the
   * certificate is untrusted; 65 and 66 for credential files.
   */
  get(path: KubeletPath, signal: AbortSignal, filter?: BodyFilter): Promise<Buffer>;
  /** Closes its connections. */
  close(): void;
}

export interface KubeletClientOptions {
  /** The part of a source name after `kubelet:`. */
  readonly url: string;
  readonly access: KubeletAccess;
  /** The node's name, if known. */
  readonly nodeName?: string;
  /** The default credential files; if absent, those of this machine. */
  readonly files?: KubeletCredentialFiles;
  readonly clock: Clock;
}

/** Creates a kubelet client without making a request. Throws Failure 64 for an invalid URL. */
export function kubeletClient({
  url,
  access,
  nodeName,
  files = HOST_FILES,
  clock,
}: KubeletClientOptions): KubeletClient {
  const address = kubeletAddress(url);
  const connections = new KubeletConnections(namesOf(address, access, nodeName));
  const credentials = (): Credentials | undefined =>
    address.scheme === 'https' ? readCredentials(access, address, files) : undefined;
  const { deadlineMs } = access;

  async function ask(path: KubeletPath, signal: AbortSignal, filter?: BodyFilter): Promise<Buffer> {
    const context: KubeletRequestContext = { address, path, credentials: credentials() };
    const first = await reply(context, signal, filter);
    if (first.status !== 401) return bodyOf(context, first);
    // After a 401, retry once if the token has been rotated since it was read.
    const again: KubeletRequestContext = { ...context, credentials: credentials() };
    const isNew = again.credentials?.token?.token !== context.credentials?.token?.token;
    return bodyOf(again, isNew ? await reply(again, signal, filter) : first);
  }

  async function reply(
    context: KubeletRequestContext,
    signal: AbortSignal,
    filter?: BodyFilter,
  ): Promise<Reply> {
    try {
      return await get({ ...context, connections, filter }, signal);
    } catch (error) {
      throw error instanceof Failure ? error : requestFailure(context, error);
    }
  }

  return {
    address,
    name: nameOf(address),
    deadlineMs,
    get: async (path, signal, filter) => {
      const request = childController(signal);
      const timeout = { clock, ms: deadlineMs, timedOut: () => timedOut(address, path, deadlineMs) };
      try {
        return await withTimeout(request, timeout, () => ask(path, request.signal, filter));
      } finally {
        request.abort();
      }
    },
    close: () => {
      connections.close();
    },
  };
}

function bodyOf(context: KubeletRequestContext, reply: Reply): Buffer {
  const problem = answerFailure(context, reply);
  if (problem !== undefined) throw problem;
  return reply.body;
}

/**
 * The names accepted in the kubelet's certificate. A self-signed certificate has only the host name and no IP address, so the
 * host name is accepted for the local kubelet.
 */
function namesOf(
  { host, isLoopback }: KubeletAddress,
  { serverName }: KubeletAccess,
  nodeName: string | undefined,
): readonly string[] {
  if (serverName !== undefined) return [serverName];
  const own = nodeName === undefined ? [] : [nodeName];
  return isLoopback ? [...own, hostname().toLowerCase(), host] : [host];
}

function timedOut(address: KubeletAddress, path: KubeletPath, deadlineMs: number): Failure {
  const remedy = blockedByUnit(address.text) ?? 'check how busy the node is, or raise kubelet.deadline';
  const message = `${nameOf(address)} did not answer ${path} within ${deadlineMs / 1000} s; ${remedy}`;
  return new Failure(EXIT.unavailable, message);
}
