import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as grpc from '@grpc/grpc-js';

/** A field of protobuf. The stand-in encodes by hand, so that it shares no declaration with the client. */
export function field(id: number, ...content: readonly (Buffer | string)[]): Buffer {
  const bytes = Buffer.concat(content.map((part) => Buffer.from(part)));
  return Buffer.concat([varint(id * 8 + 2), varint(bytes.length), bytes]);
}

function varint(value: number): Buffer {
  return value < 128 ? Buffer.of(value) : Buffer.concat([Buffer.of((value % 128) + 128), varint(value >> 7)]);
}

/** A pod in the namespace `shop` whose UID is its name. `more` are its spec and status. */
export function encodedPod(name: string, ...more: readonly Buffer[]): Buffer {
  return Buffer.concat([field(1, field(1, name), field(3, 'shop'), field(5, name)), ...more]);
}

const EVENT_TYPES = { added: 1, modified: 2, deleted: 3, synced: 4, unknown: 9 } as const;

type Watch = grpc.ServerWritableStream<Buffer, Buffer>;

const asIs = (bytes: Buffer): Buffer => bytes;

function method(name: string, responseStream: boolean): grpc.MethodDefinition<Buffer, Buffer> {
  return {
    path: `/v1alpha1.Pods/${name}`,
    requestStream: false,
    responseStream,
    requestSerialize: asIs,
    requestDeserialize: asIs,
    responseSerialize: asIs,
    responseDeserialize: asIs,
  };
}

/** A kubelet's Pods API on a socket in a folder of its own. */
export class FakePodsApi {
  readonly folder = mkdtempSync(join(tmpdir(), 'pods-api-'));
  readonly socket = join(this.folder, 'pods-api.sock');
  pods: readonly Buffer[] = [];
  /** A status instead of an answer; `hang` and `cut` come after the pods of a watch, in place of the mark of their end. */
  trouble: grpc.status | 'hang' | 'cut' | undefined;
  /** How many watches have been asked for. */
  watchCount = 0;
  readonly #watches = new Set<Watch>();
  #server: grpc.Server | undefined;

  get openWatchCount(): number {
    return this.#watches.size;
  }

  async start(): Promise<this> {
    const server = new grpc.Server();
    server.addService(
      { ListPods: method('ListPods', false), WatchPods: method('WatchPods', true) },
      {
        ListPods: (_: unknown, answer: grpc.sendUnaryData<Buffer>) => {
          if (typeof this.trouble === 'number') answer({ code: this.trouble });
          else if (this.trouble === undefined)
            answer(null, Buffer.concat(this.pods.map((pod) => field(1, pod))));
        },
        WatchPods: (watch: Watch) => {
          this.#begin(watch);
        },
      },
    );
    await new Promise((resolve, reject) => {
      server.bindAsync(`unix:${this.socket}`, grpc.ServerCredentials.createInsecure(), (error, port) => {
        if (error === null) resolve(port);
        else reject(error);
      });
    });
    this.#server = server;
    return this;
  }

  send(type: keyof typeof EVENT_TYPES, pod?: Buffer): void {
    for (const watch of this.#watches) watch.write(event(type, pod));
  }

  /** As a kubelet does to a client that falls behind. */
  dropWatches(): void {
    for (const watch of this.#watches) watch.emit('error', { code: grpc.status.RESOURCE_EXHAUSTED });
    this.#watches.clear();
  }

  stop(): void {
    this.#server?.forceShutdown();
    this.#watches.clear();
    rmSync(this.socket, { force: true });
  }

  remove(): void {
    this.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }

  #begin(watch: Watch): void {
    this.watchCount += 1;
    if (typeof this.trouble === 'number') {
      watch.emit('error', { code: this.trouble });
      return;
    }
    for (const pod of this.pods) watch.write(event('added', pod));
    if (this.trouble === 'cut') {
      watch.end();
      return;
    }
    if (this.trouble === undefined) watch.write(event('synced'));
    this.#watches.add(watch.on('cancelled', () => this.#watches.delete(watch)));
  }
}

function event(type: keyof typeof EVENT_TYPES, pod?: Buffer): Buffer {
  return Buffer.concat([Buffer.of(8, EVENT_TYPES[type]), ...(pod === undefined ? [] : [field(2, pod)])]);
}
