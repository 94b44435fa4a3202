import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { buffer, text } from 'node:stream/consumers';

/** The tests' own client of the API server. It shares no code with the one under test. */
export class Api {
  readonly #url: string;
  readonly #token: string;
  readonly #agent: Agent;

  constructor(url: string, ca: string, token: string) {
    this.#url = url;
    this.#token = token;
    this.#agent = new Agent({ ca, allowPartialTrustChain: true, keepAlive: true, maxSockets: 16 });
  }

  /** Sends a request; the caller reads the response. */
  async open(method: string, path: string, body?: object, token = this.#token): Promise<IncomingMessage> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const headers = { Authorization: `Bearer ${token}`, 'Content-Type': type };
    return await new Promise((resolve, reject) => {
      request(`${this.#url}${path}`, { method, headers, agent: this.#agent }, resolve)
        .on('error', reject)
        .end(body === undefined ? undefined : JSON.stringify(body));
    });
  }

  /** The JSON of a successful answer; throws for any other. */
  async send<T>(method: string, path: string, body?: object): Promise<T> {
    const response = await this.open(method, path, body);
    const answer = await text(response);
    if ((response.statusCode ?? 0) >= 300) throw new Error(`${method} ${path}: ${answer}`);
    return JSON.parse(answer) as T;
  }

  /** An object as protobuf, in the envelope that begins with `k8s`. */
  async protobuf(path: string): Promise<Buffer> {
    const headers = { Authorization: `Bearer ${this.#token}`, Accept: 'application/vnd.kubernetes.protobuf' };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(`${this.#url}${path}`, { headers, agent: this.#agent }, resolve).on('error', reject).end();
    });
    return await buffer(response);
  }

  async list<T>(path: string): Promise<readonly T[]> {
    return (await this.send<{ readonly items: readonly T[] }>('GET', path)).items;
  }

  /** The status of a GET; undefined where nobody answers. */
  async status(path: string, token?: string): Promise<number | undefined> {
    const response = await this.open('GET', path, undefined, token).catch(() => undefined);
    return response?.resume().statusCode;
  }

  close(): void {
    this.#agent.destroy();
  }
}
