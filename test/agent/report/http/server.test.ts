import { once } from 'node:events';
import { existsSync, mkdtempSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { connect, createServer } from 'node:net';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type RouteHandlers, type Server, startServer } from '#agent/report/http/server.ts';
import { jsonText } from '#agent/text/json-text.ts';

const ANSWERS: RouteHandlers = {
  metrics: () => Promise.resolve({ text: 'a 1\n', contentType: 'text/plain; version=0.0.4' }),
  overview: () => Promise.resolve(undefined),
  state: () =>
    Promise.resolve(jsonText({ kind: 'AgentState', bytes: 18446744073709551615n, name: '\u001b[31m' }, 0)),
  health: () => ({ ok: true }),
  ready: () => ({ ok: false, why: 'blind:\nno pods' }),
};

interface Asked {
  readonly method?: string;
  readonly headers?: Record<string, string>;
  readonly body?: string;
}

interface Reply {
  readonly status: number;
  readonly text: string;
  readonly headers: Readonly<Record<string, unknown>>;
}

let folder: string;
let open: Server[];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'nodeqos-server-'));
  open = [];
});

afterEach(async () => {
  for (const server of open) if (server.kind === 'listening') await server.close();
  rmSync(folder, { recursive: true, force: true });
});

async function start(listen: string, answers = ANSWERS): Promise<Server> {
  const server = await startServer(listen, answers);
  open.push(server);
  return server;
}

async function startAt(listen: string, answers = ANSWERS): Promise<string> {
  const server = await start(listen, answers);
  if (server.kind !== 'listening') throw new Error(JSON.stringify(server));
  return server.address;
}

function targetOf(address: string): { socketPath: string } | { host: string; port: number } {
  if (address.startsWith('unix:')) return { socketPath: address.slice(5) };
  const at = address.lastIndexOf(':');
  return { host: address.slice(0, at).replace(/^\[|\]$/g, ''), port: Number(address.slice(at + 1)) };
}

function ask(address: string, path: string, asked: Asked = {}): Promise<Reply> {
  const { method = 'GET', headers = {}, body } = asked;
  return new Promise((resolve, reject) => {
    const asking = request({ ...targetOf(address), path, method, headers, agent: false }, (response) => {
      let text = '';
      response.setEncoding('utf8');
      response.on('data', (part: string) => {
        text += part;
      });
      response.on('end', () => {
        resolve({ status: response.statusCode ?? 0, text, headers: response.headers });
      });
    });
    asking.on('error', reject);
    asking.end(body);
  });
}

describe('the server', () => {
  it.each([
    ['/metrics', 200, 'a 1\n', 'text/plain; version=0.0.4'],
    ['/healthz', 200, 'ok\n', 'text/plain; charset=utf-8'],
    ['/readyz', 503, 'blind:\\u000ano pods\n', 'text/plain; charset=utf-8'],
    [
      '/state',
      200,
      '{"kind":"AgentState","bytes":18446744073709551615,"name":"\\u001b[31m"}\n',
      'application/json',
    ],
    ['/state?x=1', 200, undefined, 'application/json'],
    ['/', 200, 'nodeqos: /metrics /healthz /readyz /state\n', 'text/plain; charset=utf-8'],
    ['/metrics/', 404, 'there is /metrics, /healthz, /readyz and /state\n', 'text/plain; charset=utf-8'],
    ['/../etc/passwd', 404, undefined, 'text/plain; charset=utf-8'],
  ])('answers %s', async (path, status, text, contentType) => {
    const reply = await ask(await startAt('127.0.0.1:0'), path);
    expect(reply).toMatchObject({ status, headers: { 'content-type': contentType } });
    if (text !== undefined) expect(reply.text).toBe(text);
    expect(reply.headers).toMatchObject({
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
      connection: 'close',
    });
    expect(reply.headers).not.toHaveProperty('access-control-allow-origin');
  });

  it('answers HEAD with the same headers and no body', async () => {
    const reply = await ask(await startAt('127.0.0.1:0'), '/metrics', { method: 'HEAD' });
    expect(reply).toMatchObject({ status: 200, text: '', headers: { 'content-length': '4' } });
  });

  it.each([
    ['POST', 'x'],
    ['PUT', 'x'],
    ['PATCH', 'x'],
    ['DELETE', ''],
    ['OPTIONS', ''],
  ])('refuses %s', async (method, body) => {
    const reply = await ask(await startAt('127.0.0.1:0'), '/metrics', { method, body });
    expect(reply).toMatchObject({
      status: 405,
      text: 'only GET and HEAD are answered here\n',
      headers: { allow: 'GET, HEAD' },
    });
  });

  it('answers /state with an error before the first tick', async () => {
    const address = await startAt('127.0.0.1:0', { ...ANSWERS, state: () => Promise.resolve(undefined) });
    expect(await ask(address, '/state')).toMatchObject({ status: 503, text: 'no tick has finished yet\n' });
  });

  it('hides the details of an internal error', async () => {
    const metrics = (): Promise<never> => Promise.reject(new Error('secret'));
    const reply = await ask(await startAt('127.0.0.1:0', { ...ANSWERS, metrics }), '/metrics');
    expect(reply).toMatchObject({ status: 500, text: 'nodeqos could not answer this\n' });
  });

  it.each([
    ['localhost', 200],
    ['LOCALHOST:9477', 200],
    ['127.0.0.1:9477', 200],
    ['[::1]:9477', 200],
    ['10.0.0.1', 200],
    [hostname(), 200],
    ['rebound.example', 403],
    ['rebound.example:9477', 403],
    ['127.0.0.1.rebound.example', 403],
    ['localhost.rebound.example', 403],
  ])('on the loopback interface, answers a request for the host %j with %d', async (host, status) => {
    const reply = await ask(await startAt('127.0.0.1:0'), '/state', { headers: { Host: host } });
    expect(reply.status).toBe(status);
    if (status === 403) expect(reply.text).toBe('the Host header does not name this machine\n');
  });

  it('checks the Host header on loopback even when it listens on all addresses', async () => {
    const server = await startAt(':0');
    const address = `127.0.0.1:${server.slice(server.lastIndexOf(':') + 1)}`;
    expect((await ask(address, '/healthz')).status).toBe(200);
    expect((await ask(address, '/healthz', { headers: { Host: 'rebound.example' } })).status).toBe(403);
  });

  it('answers at IPv6 addresses and names', async () => {
    const address = await startAt('[::1]:0');
    expect(address).toMatch(/^\[::1\]:[0-9]+$/);
    expect((await ask(address, '/healthz')).status).toBe(200);
    expect(await startAt('localhost:0')).toMatch(/:[0-9]+$/);
  });

  it('does not listen with listen: none', async () => {
    expect(await start('none')).toEqual({ kind: 'none' });
  });

  it('returns an error message if the port is in use', async () => {
    const address = await startAt('127.0.0.1:0');
    expect(await start(address)).toEqual({
      kind: 'failed',
      message: `${address} is in use by another program; give another address as listen or --listen`,
    });
  });

  it.each([
    ['192.0.2.1:9477', '192.0.2.1:9477 is not an address of this machine'],
    ['127.0.0.1:65536', '127.0.0.1:65536 is not a listen address; write ADDR:PORT, unix:PATH or none'],
    ['unix:/nowhere/at/all.sock', 'unix:/nowhere/at/all.sock: there is no such directory for the socket'],
    [
      'unix:relative.sock',
      'unix:relative.sock is not a socket address; write unix: followed by an absolute path',
    ],
    [
      `unix:/${'x'.repeat(107)}`,
      `unix:/${'x'.repeat(107)} is too long; a socket path can have at most 107 bytes`,
    ],
  ])('returns an error message for %s', async (listen, message) => {
    expect(await start(listen)).toEqual({ kind: 'failed', message });
  });

  it('releases its port and its connections when it is closed', async () => {
    const server = await start('127.0.0.1:0');
    if (server.kind !== 'listening') throw new Error(server.kind);
    const { port } = targetOf(server.address) as { port: number };
    const idle = connect(port, '127.0.0.1');
    await once(idle, 'connect');
    await server.close();
    await once(idle, 'close');
    expect(await startAt(server.address)).toBe(server.address);
  });

  it('answers probes while hundreds of requests hang, by dropping connections of the address that holds them', async () => {
    const address = await startAt('127.0.0.1:0');
    const { port } = targetOf(address) as { port: number };
    const unfinished = async (localAddress: string) => {
      const socket = connect({ port, host: '127.0.0.1', localAddress }).on('error', () => undefined);
      await once(socket, 'connect');
      socket.write('GET /healthz HTTP/1.1\r\nHost: localhost\r\n');
      return socket;
    };
    const ofAnother = await unfinished('127.0.0.2');
    const slow = await Promise.all(Array.from({ length: 200 }, () => unfinished('127.0.0.1')));
    expect((await ask(address, '/healthz')).status).toBe(200);
    ofAnother.write('\r\n');
    expect(await readText(ofAnother)).toMatch(/^HTTP\/1.1 200/);
    await expect.poll(() => slow.filter(({ closed }) => !closed).length, { timeout: 4000 }).toBeLessThan(128);
  });

  it('answers a client that closes its side before the answer is ready', async () => {
    const address = await startAt('127.0.0.1:0', { ...ANSWERS, state: () => sleep(50, '{}') });
    const socket = connect(targetOf(address) as { port: number }).end('GET /state HTTP/1.0\r\n\r\n');
    expect(await readText(socket)).toMatch(/\{\}\n$/);
  });

  it('survives a client that sends garbage or oversized headers', async () => {
    const address = await startAt('127.0.0.1:0');
    const { port } = targetOf(address) as { port: number };
    for (const text of [
      '\u0000\u0001\n\n',
      `GET / HTTP/1.1\r\nHost: localhost\r\nX: ${'x'.repeat(20_000)}\r\n\r\n`,
    ]) {
      const socket = connect(port, '127.0.0.1');
      socket.on('error', () => undefined);
      socket.resume();
      socket.write(text);
      await once(socket, 'close');
    }
    expect((await ask(address, '/healthz')).status).toBe(200);
  });
});

describe('the server at a unix socket', () => {
  it('is accessible to its owner and group, and accepts any Host header', async () => {
    const path = join(folder, 'a.sock');
    expect(await startAt(`unix:${path}`)).toBe(`unix:${path}`);
    expect(statSync(path).mode & 0o777).toBe(0o660);
    const reply = await ask(`unix:${path}`, '/healthz', { headers: { Host: 'anything' } });
    expect(reply).toMatchObject({ status: 200, text: 'ok\n' });
  });

  it('replaces a stale socket that a killed process left', async () => {
    const path = join(folder, 'stale.sock');
    const left = createServer().listen(path);
    await once(left, 'listening');
    // What a killed process leaves: a socket file without a listener.
    const copy = join(folder, 'kept.sock');
    renameSync(path, copy);
    left.close();
    await once(left, 'close');
    expect(existsSync(copy)).toBe(true);
    expect(await startAt(`unix:${copy}`)).toBe(`unix:${copy}`);
  });

  it('leaves alone a socket that is in use, and a file that is not a socket', async () => {
    const path = join(folder, 'a.sock');
    await startAt(`unix:${path}`);
    expect(await start(`unix:${path}`)).toEqual({
      kind: 'failed',
      message: `unix:${path} is in use by another program`,
    });
    expect((await ask(`unix:${path}`, '/healthz')).status).toBe(200);
    const file = join(folder, 'file');
    writeFileSync(file, 'mine');
    expect(await start(`unix:${file}`)).toEqual({
      kind: 'failed',
      message: `unix:${file} is not a socket, so it is left as it is; move it away`,
    });
    expect(existsSync(file)).toBe(true);
  });

  it('removes its socket when it is closed', async () => {
    const path = join(folder, 'a.sock');
    const server = await start(`unix:${path}`);
    if (server.kind === 'listening') await server.close();
    expect(existsSync(path)).toBe(false);
  });
});
