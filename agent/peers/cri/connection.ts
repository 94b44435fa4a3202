import type { Client } from '@grpc/grpc-js';
import type { MethodDefinition } from '@grpc/proto-loader';
import { childController } from '../../deadline.ts';
import { Failure } from '../../exit.ts';
import type { Clock } from '../../ports.ts';
import { failedCall, MAX_RESPONSE_MIB, timedOut } from './failures.ts';
import { CRI_READING, CRI_SERVICE, type CriCall, criDescriptor } from './wire.ts';

/** The result of a call. */
export type Called<Response> =
  | { readonly kind: 'answer'; readonly response: Response }
  /** The ID was not found. */
  | { readonly kind: 'gone' }
  /** The runtime responded with an error. */
  | { readonly kind: 'error'; readonly failure: Failure }
  /** It is unreachable, timed out, or is not a usable CRI runtime. */
  | { readonly kind: 'unreachable'; readonly failure: Failure };

/** One call. */
export interface Call {
  readonly call: CriCall;
  readonly request: object;
  readonly deadlineMs: number;
  readonly signal: AbortSignal;
}

export interface CriConnectionOptions {
  readonly name: string;
  readonly socket: string;
  readonly clock: Clock;
}

/** A gRPC client; the library is loaded at the first call. */
interface Open {
  readonly client: Client;
  readonly methods: ReadonlyMap<string, MethodDefinition<object, object>>;
}

const OPTIONS = {
  'grpc.max_receive_message_length': MAX_RESPONSE_MIB * 1024 * 1024,
  // A local socket: no proxy, and no service config lookup.
  'grpc.enable_http_proxy': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.enable_retries': 0,
  // A shared subchannel would carry its reconnect backoff over to the new connection.
  'grpc.use_local_subchannel_pool': 1,
};

/**
 * A lazy connection to a runtime's socket. It is dropped when the runtime is unreachable, so the next call finds a
 * restarted runtime at once, regardless of gRPC's backoff.
 */
export class CriConnection {
  readonly #options: CriConnectionOptions;
  #open: Promise<Open> | undefined;

  constructor(options: CriConnectionOptions) {
    this.#options = options;
  }

  /** Makes a call. An aborted one comes back as a runtime error, which is harmless: its caller has stopped waiting. */
  async call<Response>({ call, request, deadlineMs, signal }: Call): Promise<Called<Response>> {
    this.#open ??= opened(this.#options.socket);
    const connection = this.#open;
    const { client, methods } = await connection;
    const method = methods.get(call);
    if (method === undefined) throw new Error(`the description of the service has no ${call}`);
    const { name, clock, socket } = this.#options;
    const over = childController(signal);
    try {
      const response = await new Promise<object | undefined>((resolve, reject) => {
        const sent = client.makeUnaryRequest(
          method.path,
          method.requestSerialize,
          method.responseDeserialize,
          request,
          (error, value) => {
            if (error === null) resolve(value);
            else reject(error);
          },
        );
        const cancel = (): void => {
          sent.cancel();
        };
        void clock.sleep(deadlineMs, over.signal).then(() => {
          if (signal.aborted) cancel();
          if (over.signal.aborted) return;
          reject(timedOut(name, call, deadlineMs));
          cancel();
        });
      });
      return { kind: 'answer', response: response as Response };
    } catch (error) {
      const called =
        error instanceof Failure
          ? { kind: 'unreachable' as const, failure: error }
          : failedCall({ name, socket, call }, error);
      if (called.kind === 'unreachable' && this.#open === connection) this.close();
      return called;
    } finally {
      over.abort();
    }
  }

  close(): void {
    const connection = this.#open;
    this.#open = undefined;
    void connection?.then(({ client }) => {
      client.close();
    });
  }
}

async function opened(socket: string): Promise<Open> {
  // In the bundle, a dynamically imported CommonJS library has only a default export.
  const [{ default: grpc }, { default: loader }] = await Promise.all([
    import('@grpc/grpc-js'),
    import('@grpc/proto-loader'),
  ]);
  const service = loader.fromJSON(criDescriptor(), CRI_READING)[CRI_SERVICE];
  const methods = Object.entries(service ?? {}) as [string, MethodDefinition<object, object>][];
  const client = new grpc.Client(`unix:${socket}`, grpc.credentials.createInsecure(), OPTIONS);
  return { client, methods: new Map(methods) };
}
