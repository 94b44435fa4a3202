import { chmod } from 'node:fs/promises';
import {
  createServer,
  type Server as HttpServer,
  type IncomingMessage,
  type RequestListener,
  type ServerResponse,
} from 'node:http';
import { isIP, type Socket } from 'node:net';
import { hostname } from 'node:os';
import { visible } from '#agent/text/visible.ts';
import { errorCode } from '#cgroup/disk/system-error.ts';
import { type ListenAddress, parseListen } from '#config/nodeqos/listen-address.ts';
import { defined } from '#config/text/defined.ts';
import { limitConnections, limitPipelining, limitRequestsPerRead } from './connection-limit.ts';
import type { Health } from './health.ts';
import { clearStaleSocket } from './stale-socket.ts';

/** Produces the content of each route. */
export interface RouteHandlers {
  metrics(): Promise<{ readonly text: string; readonly contentType: string }>;
  /** The state as JSON, or undefined before the first tick. */
  state(): Promise<string | undefined>;
  overview(): Promise<string | undefined>;
  health(): Health;
  ready(): Health;
}

export type Server =
  | { readonly kind: 'listening'; readonly address: string; close(): Promise<void> }
  /** Configured with `listen: none`. */
  | { readonly kind: 'none' }
  | { readonly kind: 'failed'; readonly message: string };

/** Bounds the time and memory that a client can take. */
const LIMITS = {
  maxHeaderSize: 8192,
  headersTimeout: 5000,
  requestTimeout: 5000,
  connectionsCheckingInterval: 5000,
  keepAlive: false,
} as const;
const IDLE_MS = 10_000;
const MAX_CONNECTIONS = 128;
const MAX_PIPELINED = 4;

/**
 * Serves GET and HEAD of /metrics, /healthz, /readyz, /state and /overview at `listen`: ADDR:PORT, unix:PATH or none. All
 * routes are read-only. A failure to listen is returned and not thrown, so that the agent keeps running.
 */
export async function startServer(listen: string, handlers: RouteHandlers): Promise<Server> {
  return await startListener(listen, 'listen or --listen', (request, response) => {
    void answer({ request, response, handlers });
  });
}

/** Starts an HTTP listener with the limits above. `setting` names the address's setting or flag in error messages. */
export async function startListener(
  listen: string,
  setting: string,
  onRequest: RequestListener,
): Promise<Server> {
  const address = parseListen(listen);
  if (!address.ok) return { kind: 'failed', message: address.message };
  if (address.value.kind === 'none') return { kind: 'none' };
  const server = createServer(LIMITS, limitPipelining(onRequest, MAX_PIPELINED));
  limitRequestsPerRead(server, MAX_PIPELINED + 1);
  limitConnections(server, MAX_CONNECTIONS);
  // Without this, a client that half-closes after its request, as netcat does, would miss any response that is not immediate.
  Object.assign(server, { httpAllowHalfOpen: true });
  server.setTimeout(IDLE_MS);
  try {
    const blocked = await open(server, address.value);
    if (blocked !== undefined) return { kind: 'failed', message: blocked };
  } catch (error) {
    return { kind: 'failed', message: cannotListen(listen, setting, errorCode(error)) };
  }
  // Ignore errors once the server listens, so that one such as EMFILE ends a connection and not the agent.
  server.on('error', () => undefined);
  return { kind: 'listening', address: addressOf(server), close: () => close(server) };
}

/** Returns an error message if the socket path is unusable; rejects with the system's error. */
async function open(
  server: HttpServer,
  address: Exclude<ListenAddress, { kind: 'none' }>,
): Promise<string | undefined> {
  if (address.kind === 'tcp') {
    const { host, port } = address;
    await listening(server, { port, ...defined({ host }) });
    return undefined;
  }
  const { path } = address;
  const conflict = await clearStaleSocket(path);
  if (conflict !== undefined) return conflict;
  await listening(server, { path });
  // Connecting to a socket needs write permission, which the owner's group gets too.
  await chmod(path, 0o660);
  return undefined;
}

function listening(
  server: HttpServer,
  where: { readonly path: string } | { readonly host?: string; readonly port: number },
): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(where, () => {
      server.removeListener('error', reject);
      resolve();
    });
  });
}

function addressOf(server: HttpServer): string {
  const address = server.address();
  if (address === null) return '';
  if (typeof address === 'string') return `unix:${address}`;
  return address.family === 'IPv6'
    ? `[${address.address}]:${address.port}`
    : `${address.address}:${address.port}`;
}

function close(server: HttpServer): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => {
      resolve();
    });
    server.closeAllConnections();
  });
}

interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly handlers: RouteHandlers;
}

async function answer({ request, response, handlers }: Exchange): Promise<void> {
  let reply: Reply;
  try {
    reply = await replyTo(request, handlers);
  } catch {
    // Error details are not exposed to clients; the agent's problems are in its log.
    reply = { status: 500, text: 'nodeqos could not answer this\n' };
  }
  const { status, text, contentType = 'text/plain; charset=utf-8' } = reply;
  response.writeHead(status, {
    'Content-Type': contentType,
    'Content-Length': Buffer.byteLength(text),
    'Cache-Control': 'no-store',
    'X-Content-Type-Options': 'nosniff',
    Connection: 'close',
    ...(status === 405 ? { Allow: 'GET, HEAD' } : {}),
  });
  response.end(text);
}

interface Reply {
  readonly status: number;
  readonly text: string;
  readonly contentType?: string;
}

async function replyTo(request: IncomingMessage, handlers: RouteHandlers): Promise<Reply> {
  const { method, url = '/', socket, headers } = request;
  if (!isTrustedHost(headers.host, socket.localAddress)) {
    return { status: 403, text: 'the Host header does not name this machine\n' };
  }
  if (method !== 'GET' && method !== 'HEAD') {
    return { status: 405, text: 'only GET and HEAD are answered here\n' };
  }
  const path = url.split('?', 1)[0] ?? '/';
  switch (path) {
    case '/metrics': {
      const { text, contentType } = await handlers.metrics();
      return { status: 200, text, contentType };
    }
    case '/healthz':
      return healthReply(handlers.health());
    case '/readyz':
      return healthReply(handlers.ready());
    case '/state':
      return stateReply(await handlers.state());
    case '/overview':
      return await overviewReply(socket, handlers);
    case '/':
      return { status: 200, text: 'nodeqos: /metrics /healthz /readyz /state\n' };
    default:
      return { status: 404, text: 'there is /metrics, /healthz, /readyz and /state\n' };
  }
}

function healthReply(health: Health): Reply {
  return health.ok ? { status: 200, text: 'ok\n' } : { status: 503, text: `${visible(health.why)}\n` };
}

function stateReply(state: string | undefined): Reply {
  return state === undefined
    ? { status: 503, text: 'no tick has finished yet\n' }
    : { status: 200, text: `${state}\n`, contentType: 'application/json' };
}

/** Serves /overview to local clients only, because it names every pod, and in a cluster any other pod can reach the port. */
async function overviewReply(socket: Socket, handlers: RouteHandlers): Promise<Reply> {
  return isLocalClient(socket)
    ? stateReply(await handlers.overview())
    : { status: 403, text: '/overview is served only to clients on the same machine\n' };
}

/** Whether the client is on this machine. On a unix socket both addresses are undefined, and so equal. */
function isLocalClient({ localAddress, remoteAddress }: Socket): boolean {
  return remoteAddress === localAddress || (remoteAddress !== undefined && isLoopback(remoteAddress));
}

function cannotListen(listen: string, setting: string, code: string): string {
  switch (code) {
    case 'EADDRINUSE':
      return `${listen} is in use by another program; give another address as ${setting}`;
    case 'EACCES':
    case 'EPERM':
      return `${listen}: this user may not listen there`;
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return `${listen} is not an address of this machine`;
    case 'ENOENT':
    case 'ENOTDIR':
      return `${listen}: there is no such directory for the socket`;
    default:
      return `cannot listen on ${listen} (${code})`;
  }
}

/**
 * Whether a request on the loopback interface names this machine. A web page can point its own name at 127.0.0.1 and read
 * the response (DNS rebinding), but that name then appears in the Host header; an IP literal cannot be rebound. Requests on
 * other interfaces and on unix sockets may use any name.
 */
function isTrustedHost(host: string | undefined, localAddress: string | undefined): boolean {
  // HTTP/1.0, which no browser speaks, has no such header.
  if (host === undefined || localAddress === undefined || !isLoopback(localAddress)) return true;
  const name = host.replace(/:[0-9]+$/, '').toLowerCase();
  const own = hostname().toLowerCase();
  const bare = name.startsWith('[') && name.endsWith(']') ? name.slice(1, -1) : name;
  return isIP(bare) !== 0 || name === 'localhost' || name === own || name === own.split('.', 1)[0];
}

function isLoopback(address: string): boolean {
  return address === '::1' || /^(?:::ffff:)?127\./.test(address);
}

/** An endpoint that already receives the agent's data, but does not listen until `open` is called. */
export interface HttpEndpoint {
  open(): Promise<void>;
  close(): Promise<void>;
}
