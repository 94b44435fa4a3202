// Both ends of the thread that serves HTTP. The thread runs this very module, so it must only ever be imported with import():
// that makes it a small chunk of its own in the bundle, and the thread loads nothing else of the program.

import { type MessagePort, parentPort, Worker, workerData } from 'node:worker_threads';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { componentFailureText } from '#agent/text/component-failure.ts';
import { type HealthInput, health, readiness } from './health.ts';
import { type RouteHandlers, type Server, startServer } from './server.ts';

/** The main loop's state, as sent to the server thread. The thread reads the clock itself, so that it notices a hung loop. */
export type Heartbeat = Omit<HealthInput, 'nowMs'>;

/** The routes that only the main thread can answer. */
type Documents = Pick<RouteHandlers, 'metrics' | 'state' | 'overview'>;
type DocumentName = keyof Documents;

interface ThreadData {
  readonly listen: string;
  readonly heartbeat: Heartbeat;
}

interface SharedData extends ThreadData {
  /** When the last tick ended. It is in shared memory, so that a tick that changes nothing else does not wake the thread. */
  readonly tickEndMs: BigInt64Array;
}

type ToThread =
  | { readonly kind: 'heartbeat'; readonly heartbeat: Heartbeat }
  | { readonly kind: 'document'; readonly name: DocumentName; readonly content: unknown }
  | { readonly kind: 'no-document'; readonly name: DocumentName }
  | { readonly kind: 'close' };

type FromThread =
  | { readonly kind: 'listening'; readonly address: string }
  | Exclude<Server, { kind: 'listening' }>
  | { readonly kind: 'request'; readonly name: DocumentName };

/** A server in a thread of its own. */
export interface ServerThread {
  readonly server: Server;
  beat(heartbeat: Heartbeat): void;
}

/** How long a request for a document waits for the main thread. */
const DOCUMENT_TIMEOUT_MS = 9000;
/**
 * How often the thread forces a garbage collection. V8 would wait for 8 MiB of garbage, which takes hours here and looks like a
 * leak.
 */
const GC_INTERVAL_MS = 60_000;

/**
 * Serves HTTP from a worker thread, so that /healthz and /readyz never wait for a tick, even one that is blocked in the kernel.
 * Rejects if the thread cannot be started. If the thread dies later, `onCrash` is called once its address is free again.
 */
export function startServerThread(
  data: ThreadData,
  documents: Documents,
  onCrash: (error: unknown) => void,
): Promise<ServerThread> {
  return new Promise((resolve, reject) => {
    const tickEndMs = new BigInt64Array(new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT));
    let sentNews: string | undefined;
    const worker = new Worker(new URL(import.meta.url), {
      workerData: { serverThread: { ...data, tickEndMs } satisfies SharedData },
      // By default the young generation alone grows to 48 MiB.
      resourceLimits: { maxYoungGenerationSizeMb: 1 },
      // Keep the thread's output out of the agent's stdout and stderr.
      stdout: true,
      stderr: true,
    });
    const send = (message: ToThread): void => {
      worker.postMessage(message);
    };
    const exited = new Promise((done) => worker.once('exit', done));
    const close = async (): Promise<void> => {
      send({ kind: 'close' });
      await exited;
    };
    let fail: (error: unknown) => void = reject;
    worker.on(
      'error',
      (error) =>
        void exited.then(() => {
          fail(error);
        }),
    );
    worker.on('message', (message: FromThread) => {
      if (message.kind === 'request') {
        void documentMessage(documents, message.name).then(send);
        return;
      }
      fail = onCrash;
      resolve({
        server: message.kind === 'listening' ? { ...message, close } : message,
        beat: (heartbeat) => {
          const { record, intervalMs } = heartbeat;
          if (record === undefined) return;
          Atomics.store(tickEndMs, 0, BigInt(Math.floor(record.atMs + record.tookMs)));
          const { blindTicks, ownBlindTicks, failures } = record.agent;
          const news = [intervalMs, blindTicks, ownBlindTicks, ...failures.map(componentFailureText)].join(
            '\n',
          );
          if (news !== sentNews) send({ kind: 'heartbeat', heartbeat });
          sentNews = news;
        },
      });
    });
  });
}

async function documentMessage(documents: Documents, name: DocumentName): Promise<ToThread> {
  try {
    return { kind: 'document', name, content: await documents[name]() };
  } catch {
    return { kind: 'no-document', name };
  }
}

/** Fetches a document from the main thread. Concurrent clients share one request, so they cannot flood the loop. */
class RemoteDocument<Name extends DocumentName> {
  readonly #port: MessagePort;
  readonly #name: Name;
  #pending: Promise<unknown> | undefined;

  constructor(port: MessagePort, name: Name) {
    this.#port = port;
    this.#name = name;
  }

  get(): ReturnType<Documents[Name]> {
    this.#pending ??= new Promise((resolve, reject) => {
      const settle = (message: ToThread): void => {
        if (!('name' in message) || message.name !== this.#name) return;
        clearTimeout(timer);
        this.#port.off('message', settle);
        this.#pending = undefined;
        if (message.kind === 'document') resolve(message.content);
        else reject(new Error(`the main thread gave no ${this.#name}`));
      };
      const timer = setTimeout(settle, DOCUMENT_TIMEOUT_MS, {
        kind: 'no-document',
        name: this.#name,
      } as const).unref();
      this.#port.on('message', settle);
      this.#port.postMessage({ kind: 'request', name: this.#name } satisfies FromThread);
    });
    return this.#pending as ReturnType<Documents[Name]>;
  }
}

async function serve(port: MessagePort, data: SharedData): Promise<void> {
  let { heartbeat } = data;
  const healthInput = (): HealthInput => ({
    ...heartbeat,
    record: heartbeat.record && {
      ...heartbeat.record,
      atMs: Number(Atomics.load(data.tickEndMs, 0)),
      tookMs: 0,
    },
    nowMs: systemClock.nowMs(),
  });
  const metrics = new RemoteDocument(port, 'metrics');
  const state = new RemoteDocument(port, 'state');
  const overview = new RemoteDocument(port, 'overview');
  const server = await startServer(data.listen, {
    metrics: () => metrics.get(),
    state: () => state.get(),
    overview: () => overview.get(),
    health: () => health(healthInput()),
    ready: () => readiness(healthInput()),
  });
  if (server.kind !== 'listening') {
    port.postMessage(server satisfies FromThread);
    return;
  }
  setInterval(() => globalThis.gc?.(), GC_INTERVAL_MS).unref();
  port.on('message', (message: ToThread) => {
    if (message.kind === 'heartbeat') ({ heartbeat } = message);
    if (message.kind === 'close')
      void server.close().then(() => {
        port.close();
      });
  });
  port.postMessage({ kind: 'listening', address: server.address } satisfies FromThread);
}

const given = (workerData as { readonly serverThread?: SharedData } | null | undefined)?.serverThread;
if (parentPort !== null && given !== undefined) void serve(parentPort, given);
