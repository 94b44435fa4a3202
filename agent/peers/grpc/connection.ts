import type { Client } from '@grpc/grpc-js';
import type { MethodDefinition, Options } from '@grpc/proto-loader';
import { childController } from '#agent/deadline.ts';
import { Failure } from '#agent/exit.ts';
import type { Clock } from '#agent/ports.ts';
import type { Descriptor } from './descriptor.ts';
import { MAX_RESPONSE_MIB } from './status.ts';

export type FailedCall =
  /** The ID was not found. */
  | { readonly kind: 'gone' }
  /** The server responded with an error. */
  | { readonly kind: 'error'; readonly failure: Failure }
  /** The server is unreachable, timed out, or does not offer the service. */
  | { readonly kind: 'unreachable'; readonly failure: Failure };

/** The result of a call. */
export type GrpcCallResult<Response> = { readonly kind: 'answer'; readonly response: Response } | FailedCall;

/** The parameters of one call. */
export interface Call<Name> {
  readonly call: Name;
  readonly request: object;
  readonly deadlineMs: number;
  readonly signal: AbortSignal;
}

interface Service {
  /** The service's name on the wire. */
  readonly name: string;
  readonly descriptor: Descriptor;
  readonly reading: Options;
  /**
   * The name of a call that is polled. If its response has the same bytes as last time, the previous object is returned without
   * decoding.
   */
  readonly polled?: string;
}

export interface GrpcConnectionOptions<Name> {
  readonly socket: string;
  readonly clock: Clock;
  readonly service: Service;
  /** Classifies a gRPC error for this server. */
  failed(call: Name, error: unknown): FailedCall;
  timedOut(call: Name, deadlineMs: number): Failure;
}

type Method = MethodDefinition<object, object>;

/** A gRPC client; the library is loaded at the first call. */
interface Open {
  readonly client: Client;
  readonly methods: ReadonlyMap<string, Method>;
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
 * A lazy connection to a Unix socket. It is dropped when the server is unreachable, so the next call finds a restarted one
 * at once, regardless of gRPC's backoff.
 */
export class GrpcConnection<Name extends string> {
  readonly #options: GrpcConnectionOptions<Name>;
  #open: Promise<Open> | undefined;

  constructor(options: GrpcConnectionOptions<Name>) {
    this.#options = options;
  }

  /** Makes a call. An aborted call is reported as a server error, which is harmless, since its caller has stopped waiting. */
  async call<Response>({ call, request, deadlineMs, signal }: Call<Name>): Promise<GrpcCallResult<Response>> {
    return await this.#attempt(call, async (client, method) => {
      const over = childController(signal);
      try {
        return await new Promise<Response>((resolve, reject) => {
          const sent = client.makeUnaryRequest(
            method.path,
            method.requestSerialize,
            method.responseDeserialize,
            request,
            (error, value) => {
              if (error === null) resolve(value as Response);
              else reject(error);
            },
          );
          void this.#options.clock.sleep(deadlineMs, over.signal).then(() => {
            if (signal.aborted) sent.cancel();
            if (over.signal.aborted) return;
            reject(this.#options.timedOut(call, deadlineMs));
            sent.cancel();
          });
        });
      } finally {
        over.abort();
      }
    });
  }

  /** Passes on the messages of a stream until the server ends it or the signal aborts. It has no timeout. */
  async stream(
    { call, request, signal }: Omit<Call<Name>, 'deadlineMs'>,
    onMessage: (message: unknown) => void,
  ): Promise<GrpcCallResult<undefined>> {
    return await this.#attempt(call, async (client, method) => {
      if (signal.aborted) return undefined;
      const sent = client.makeServerStreamRequest(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        request,
      );
      const cancel = (): void => {
        sent.cancel();
      };
      signal.addEventListener('abort', cancel, { once: true });
      try {
        await new Promise<void>((resolve, reject) => {
          sent.on('data', (message: unknown) => {
            if (!signal.aborted) onMessage(message);
          });
          sent.on('end', resolve);
          sent.on('error', (error) => {
            if (signal.aborted) resolve();
            else reject(error);
          });
        });
        return undefined;
      } finally {
        signal.removeEventListener('abort', cancel);
      }
    });
  }

  close(): void {
    const connection = this.#open;
    this.#open = undefined;
    void connection?.then(({ client }) => {
      client.close();
    });
  }

  async #attempt<Response>(
    call: Name,
    send: (client: Client, method: Method) => Promise<Response>,
  ): Promise<GrpcCallResult<Response>> {
    this.#open ??= opened(this.#options.socket, this.#options.service);
    const connection = this.#open;
    const { client, methods } = await connection;
    const method = methods.get(call);
    if (method === undefined) throw new Error(`the description of the service has no ${call}`);
    try {
      return { kind: 'answer', response: await send(client, method) };
    } catch (error) {
      const called: FailedCall =
        error instanceof Failure
          ? { kind: 'unreachable', failure: error }
          : this.#options.failed(call, error);
      if (called.kind === 'unreachable' && this.#open === connection) this.close();
      return called;
    }
  }
}

async function opened(socket: string, { name, descriptor, reading, polled }: Service): Promise<Open> {
  // In the bundle, a dynamically imported CommonJS library has only a default export.
  const [{ default: grpc }, { default: loader }] = await Promise.all([
    import('@grpc/grpc-js'),
    import('@grpc/proto-loader'),
  ]);
  const methods = Object.entries(loader.fromJSON(descriptor, reading)[name] ?? {}) as [string, Method][];
  const client = new grpc.Client(`unix:${socket}`, grpc.credentials.createInsecure(), OPTIONS);
  return {
    client,
    methods: new Map(methods.map(([call, method]) => [call, call === polled ? remembering(method) : method])),
  };
}

function remembering(method: Method): Method {
  let last: { readonly bytes: Buffer; readonly response: object } | undefined;
  return {
    ...method,
    responseDeserialize: (bytes) => {
      if (last?.bytes.equals(bytes) !== true) last = { bytes, response: method.responseDeserialize(bytes) };
      return last.response;
    },
  };
}
