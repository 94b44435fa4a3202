import { EventEmitter, setMaxListeners } from 'node:events';
import type * as Dbus from '@jellybrick/dbus-next';
import type { MessageBus, Variant } from '@jellybrick/dbus-next';

/** One method call. `body` returns values matching the D-Bus `signature`, and builds variants with its argument. */
export interface BusCall {
  readonly destination: string;
  readonly path: string;
  readonly interface: string;
  readonly member: string;
  readonly signature: string;
  body(variant: (signature: string, value: unknown) => Variant): unknown[];
}

export type BusReply =
  | { readonly kind: 'reply'; readonly body: readonly unknown[] }
  /** A D-Bus error from the peer or the bus. */
  | { readonly kind: 'error'; readonly name: string; readonly text: string }
  /** The bus is unreachable. `why` is a phrase for an error message. */
  | { readonly kind: 'away'; readonly why: string };

export interface BusTimeouts {
  /** The timeout of a call; systemd does not respond during daemon-reload. */
  readonly answerMs: number;
  /** The backoff after a failure, so that consecutive writes do not each run into the timeout. */
  readonly tryAgainMs: number;
}

const BUS_TIMEOUTS: BusTimeouts = { answerMs: 15_000, tryAgainMs: 10_000 };

interface Connection {
  readonly bus: MessageBus;
  readonly library: typeof Dbus;
  /** Aborted, with a reason, when the connection can no longer be used. */
  readonly lost: AbortSignal;
}

/**
 * A connection to the message bus at a socket path. It is opened on first use, and reopened after it was lost. The D-Bus library
 * is loaded on first use too.
 */
export class SystemBus {
  readonly #path: string;
  readonly #times: BusTimeouts;
  #connection: Promise<Connection | string> | undefined;
  #failedAtMs = Number.NEGATIVE_INFINITY;

  constructor(path: string, times: BusTimeouts = BUS_TIMEOUTS) {
    this.#path = path;
    this.#times = times;
  }

  /** Calls a method and waits for its answer. Never rejects. */
  async call(call: BusCall): Promise<BusReply> {
    const connection = await this.#opened();
    if (typeof connection === 'string') return { kind: 'away', why: connection };
    const { answerMs } = this.#times;
    const late = `${call.member} had no answer for ${answerMs / 1000} s`;
    const answer = await within(answerMs, answerTo(call, connection), late, connection.lost);
    const reply: BusReply = typeof answer === 'string' ? { kind: 'away', why: answer } : answer;
    if (reply.kind === 'away') {
      this.#connection = Promise.resolve(reply.why);
      this.#failedAtMs = performance.now();
      connection.bus.disconnect();
    }
    return reply;
  }

  /** Closes the connection; a later call reconnects. */
  close(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    void connection?.then((opened) => {
      if (typeof opened !== 'string') opened.bus.disconnect();
    });
  }

  async #opened(): Promise<Connection | string> {
    const awaited = this.#connection;
    const known = await awaited;
    // Another call may have begun to connect meanwhile.
    if (this.#connection !== awaited) return await this.#opened();
    const isInBackoff =
      typeof known === 'string' && performance.now() - this.#failedAtMs < this.#times.tryAgainMs;
    if (known !== undefined && (typeof known !== 'string' || isInBackoff)) return known;
    const opening = connect(this.#path, this.#times.answerMs);
    this.#connection = opening;
    const opened = await opening;
    if (typeof opened === 'string') this.#failedAtMs = performance.now();
    return opened;
  }
}

/** Returns the connection after the Hello handshake, or an error message. */
async function connect(path: string, timeoutMs: number): Promise<Connection | string> {
  const library = await import('@jellybrick/dbus-next');
  // Use sessionBus(), because only it accepts an address. With an address, it does not depend on a session.
  const bus = library.sessionBus({ busAddress: `unix:path=${path}` });
  // Listen for 'error', which would otherwise end the process. The library's types leave this event out.
  const emitter: NodeJS.EventEmitter = bus;
  const loss = new AbortController();
  const lost = loss.signal;
  setMaxListeners(0, lost);
  emitter.on('error', (error: unknown) => {
    loss.abort(`${path}: ${messageOf(error)}`);
  });
  // The library does not report that the peer closed the socket, so watch for that here, or a call would hang until its timeout.
  const connection: unknown = Reflect.get(bus, '_connection');
  if (connection instanceof EventEmitter) {
    connection.once('end', () => {
      loss.abort(`${path} was closed`);
    });
  }
  const greeted = new Promise<Connection>((resolve) => {
    bus.once('connect', () => {
      resolve({ bus, library, lost });
    });
  });
  const opened = await within(timeoutMs, greeted, `${path} does not answer`, lost);
  if (typeof opened === 'string') bus.disconnect();
  return opened;
}

async function answerTo(call: BusCall, { bus, library }: Connection): Promise<BusReply> {
  try {
    const body = call.body((type, value) => new library.Variant(type, value));
    const message = new library.Message({ ...call, body });
    const reply = await bus.call(message);
    return { kind: 'reply', body: reply?.body ?? [] };
  } catch (error) {
    return error instanceof library.DBusError
      ? { kind: 'error', name: error.type, text: error.text }
      : { kind: 'away', why: messageOf(error) };
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/**
 * Waits for `wanted`, or returns an error message on timeout or when the connection is lost. `lost` is a signal rather than a
 * promise, because racing against a pending promise would keep every result in memory until that promise settles.
 */
function within<T>(ms: number, wanted: Promise<T>, late: string, lost: AbortSignal): Promise<T | string> {
  return new Promise((resolve) => {
    const end = (result: T | string): void => {
      clearTimeout(timer);
      lost.removeEventListener('abort', onLost);
      resolve(result);
    };
    const onLost = (): void => {
      end(String(lost.reason));
    };
    const timer = setTimeout(end, ms, late);
    lost.addEventListener('abort', onLost);
    if (lost.aborted) onLost();
    void wanted.then(end);
  });
}
