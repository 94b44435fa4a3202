import type { IncomingMessage, OutgoingHttpHeaders, RequestListener, ServerResponse } from 'node:http';
import type { Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EvictionReport } from '#agent/decide/explain/eviction-report.ts';
import type { PageSnapshot, ShortageOutcome } from '#agent/model/page.ts';
import { isLoopbackHost } from '#config/nodeqos/listen-address.ts';
import { reportHtml } from '../owner/report-html.ts';
import { reportText } from '../owner/report-text.ts';

const MAX_VIEWERS = 8;
/** A client that misses this many updates in a row is disconnected. */
const MAX_MISSED = 10;

/**
 * The page's data source: an agent, a capture or a trace. `moment` selects a time in a trace. A method returns undefined if the
 * requested data does not exist.
 */
export interface PageSource {
  snapshot(moment?: number): Promise<PageSnapshot | undefined>;
  whatIf(availableBytes: bigint, moment?: number): Promise<ShortageOutcome | undefined>;
  report?(key: string): Promise<EvictionReport | undefined>;
}

interface Reply {
  readonly status?: number;
  readonly type?: string;
  readonly text: string;
  readonly policy?: string;
}

const UPDATE_PAUSE_MS = 2000;
const MAX_WAITING = 2 * MAX_VIEWERS;
const MAX_PAUSE_MS = 250;

const NOTHING_ALLOWED =
  "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; img-src data:";
/** With Trusted Types and no policy, the browser refuses to parse any string as markup. */
const PAGE_POLICY = `${NOTHING_ALLOWED}; script-src 'self'; style-src 'self'; connect-src 'self'; require-trusted-types-for 'script'; trusted-types 'none'`;

/** The page's routes, all read-only. */
export function pageRoutes(source: PageSource): RequestListener {
  const stream = new EventStream(() => source.snapshot(), UPDATE_PAUSE_MS);
  const inTurn = oneAtATime();
  return (request, response) => {
    const [path = '/', query] = (request.url ?? '/').split('?', 2);
    const immediate = refusal(request) ?? asset(path);
    if (immediate !== undefined) send(response, immediate);
    else if (path === '/events') subscribe(stream, request, response);
    else inTurn(response, () => computeReply(source, path, new URLSearchParams(query)));
  };
}

// build.js bundles agent/tools/page/browser/ into these constants.
declare const NODEQOS_PAGE_HTML: string;
declare const NODEQOS_PAGE_JS: string;
declare const NODEQOS_PAGE_CSS: string;

/** The page's static file at a path. */
function asset(path: string): Reply | undefined {
  switch (path) {
    case '/':
      return { type: 'text/html', text: NODEQOS_PAGE_HTML };
    case '/page.js':
      return { type: 'text/javascript', text: NODEQOS_PAGE_JS };
    case '/page.css':
      return { type: 'text/css', text: NODEQOS_PAGE_CSS };
    default:
      return undefined;
  }
}

/**
 * A foreign site can point its own name at 127.0.0.1 and read the response (DNS rebinding), but that name is then in the Host
 * header. This holds for a unix socket too, which a browser reaches through a forwarded port.
 */
function refusal({ method, headers }: IncomingMessage): Reply | undefined {
  const [, v6, name] = /^(?:\[(.+)\]|([^:]+))(?::[0-9]+)?$/.exec(headers.host ?? '') ?? [];
  if (!isLoopbackHost(v6 ?? name ?? '')) {
    return { status: 403, text: 'open this page as localhost, 127.0.0.1 or [::1]\n' };
  }
  const isForeign = ['cross-site', 'same-site'].includes(String(headers['sec-fetch-site']));
  if (isForeign && headers['sec-fetch-dest'] !== 'document') {
    return { status: 403, text: 'other sites may only link to this page\n' };
  }
  return method === 'GET' || method === 'HEAD'
    ? undefined
    : { status: 405, text: 'this page is read-only\n' };
}

function subscribe(stream: EventStream, request: IncomingMessage, response: ServerResponse): void {
  if (stream.isFull) {
    send(response, { status: 503, text: `${MAX_VIEWERS} viewers are connected already\n` });
    return;
  }
  response.writeHead(200, headersFor('text/event-stream')).flushHeaders();
  if (request.method === 'HEAD') {
    response.end();
    return;
  }
  // Close a half-closed connection. The listener would keep it open, and it would count against MAX_VIEWERS.
  request.socket.once('end', () => response.destroy());
  stream.add(response);
}

/** Replies are computed on the thread that also runs the ticks, so they are computed one at a time, with a pause after each. */
function oneAtATime(): (response: ServerResponse, compute: () => Promise<Reply>) => void {
  let last = Promise.resolve();
  let waiting = 0;
  return (response, compute) => {
    if (waiting >= MAX_WAITING) {
      send(response, { status: 503, text: 'too many requests are waiting\n' });
      return;
    }
    waiting += 1;
    last = last.then(async () => {
      const startMs = performance.now();
      send(response, await compute().catch(errorReply));
      waiting -= 1;
      await sleep(Math.min(performance.now() - startMs, MAX_PAUSE_MS), undefined, { ref: false });
    });
  };
}

function errorReply(error: unknown): Reply {
  return { status: 500, text: `${error instanceof Error ? error.message : String(error)}\n` };
}

async function computeReply(source: PageSource, path: string, query: URLSearchParams): Promise<Reply> {
  const moment = query.has('moment') ? Number(query.get('moment')) : undefined;
  const json = (document: object | undefined): Reply => {
    if (document !== undefined) return { type: 'application/json', text: JSON.stringify(document) };
    return moment === undefined
      ? { status: 503, text: 'no tick has finished yet\n' }
      : { status: 404, text: 'the trace has no such moment\n' };
  };
  switch (path) {
    case '/snapshot':
      return json(await source.snapshot(moment));
    case '/what-if': {
      const available = query.get('available') ?? '';
      if (!/^[0-9]{1,19}$/.test(available)) return { status: 400, text: 'give available=BYTES\n' };
      return json(await source.whatIf(BigInt(available), moment));
    }
    case '/report.html':
    case '/report.txt': {
      const report = await source.report?.(query.get('pod') ?? '');
      if (report === undefined)
        return {
          status: 404,
          text: 'this eviction is not kept here; nodeqos explain reads it from the audit log\n',
        };
      if (path === '/report.txt') return { text: reportText(report) };
      // A report can be sent on as a file, so it embeds its own Content-Security-Policy, which narrows this one to its style sheet.
      return {
        type: 'text/html',
        text: reportHtml(report),
        policy: `${NOTHING_ALLOWED}; style-src 'unsafe-inline'`,
      };
    }
    default:
      return { status: 404, text: 'the page is at /\n' };
  }
}

function send(response: ServerResponse, { status = 200, type = 'text/plain', text, policy }: Reply): void {
  response.writeHead(status, {
    ...headersFor(type, policy),
    'Content-Length': Buffer.byteLength(text),
    ...(status === 405 ? { Allow: 'GET, HEAD' } : {}),
  });
  response.end(text);
}

function headersFor(type: string, policy = PAGE_POLICY): OutgoingHttpHeaders {
  return {
    'Content-Type': `${type}; charset=utf-8`,
    'Content-Security-Policy': policy,
    'Cache-Control': 'no-store',
    'Cross-Origin-Resource-Policy': 'same-origin',
    'Referrer-Policy': 'no-referrer',
    'X-Content-Type-Options': 'nosniff',
  };
}

/**
 * Server-sent events. All clients share one update, which is made only while there is a client. Each update is complete, so a
 * slow client skips some and nothing queues up for it.
 */
export class EventStream {
  readonly #update: () => Promise<object | undefined>;
  readonly #pauseMs: number;
  /** The connected clients, each with the number of updates that it has missed in a row. */
  readonly #clients = new Map<Writable, number>();
  #isRunning = false;

  constructor(update: () => Promise<object | undefined>, pauseMs: number) {
    this.#update = update;
    this.#pauseMs = pauseMs;
  }

  get isFull(): boolean {
    return this.#clients.size >= MAX_VIEWERS;
  }

  add(client: Writable): void {
    this.#clients.set(client, 0);
    client.once('close', () => this.#clients.delete(client));
    if (!this.#isRunning) void this.#run();
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#clients.size > 0) {
      const update = await this.#update().catch(() => undefined);
      const frame = update && Buffer.from(`data: ${JSON.stringify(update)}\n\n`);
      for (const [client, missed] of this.#clients) {
        if (frame === undefined || client.destroyed || missed >= MAX_MISSED) {
          this.#clients.delete(client);
          client.destroy();
        } else if (client.writableNeedDrain) {
          this.#clients.set(client, missed + 1);
        } else {
          this.#clients.set(client, 0);
          client.write(frame);
        }
      }
      await sleep(this.#pauseMs, undefined, { ref: false });
    }
    this.#isRunning = false;
  }
}
