import { once } from 'node:events';
import { type IncomingMessage, type RequestOptions, request } from 'node:http';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { PageSnapshot } from '#agent/model/page.ts';
import { startListener } from '#agent/report/http/server.ts';
import { type PageSource, pageRoutes } from '#agent/report/page/routes.ts';

async function served(
  source: Partial<PageSource> = {},
): Promise<(path: string, options?: RequestOptions) => Promise<IncomingMessage>> {
  const routes = pageRoutes({
    snapshot: () => Promise.resolve({} as PageSnapshot),
    whatIf: () => Promise.reject(new Error('broken')),
    ...source,
  });
  const server = await startListener('127.0.0.1:0', '', routes);
  if (server.kind !== 'listening') throw new Error('not listening');
  onTestFinished(() => server.close());
  return async (path, options) => {
    const sent = request(`http://${server.address}${path}`, { agent: false, ...options }).end();
    sent.on('error', () => undefined);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    return response.resume();
  };
}

describe("the page's routes", () => {
  it.each([
    [{ host: 'localhost:8080' }, 200],
    [{ host: '[::1]:9478' }, 200],
    [{ host: '127.0.0.1' }, 200],
    [{ host: 'other.example:9478' }, 403],
    [{ host: '127.0.0.1.example' }, 403],
    [{ host: 'localhost.example' }, 403],
    [{ 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'empty' }, 403],
    [{ 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' }, 200],
  ])('answer %j with %i', async (headers, status) => {
    const get = await served();
    expect((await get('/snapshot', { headers })).statusCode).toBe(status);
  });

  it.each([
    ['POST', '/snapshot', 405],
    ['GET', '/metrics', 404],
    ['GET', '/report.html?pod=none', 404],
    ['GET', '/what-if?available=1e9', 400],
    ['GET', '/what-if?available=1', 500],
  ])('answer %s %s with %i, and keep serving', async (method, path, status) => {
    const get = await served();
    const { statusCode, headers } = await get(path, { method });
    expect([statusCode, headers['content-security-policy']]).toEqual([
      status,
      expect.stringMatching(/^default-src 'none'/),
    ]);
    expect((await get('/snapshot')).statusCode).toBe(200);
  });

  it('accept at most eight viewers, and accept another when one has left', async () => {
    const get = await served();
    const viewers = await Promise.all(Array.from({ length: 8 }, () => get('/events')));
    expect(viewers.map(({ statusCode }) => statusCode)).toEqual(Array(8).fill(200));
    expect((await get('/events')).statusCode).toBe(503);
    viewers[0]?.destroy();
    await expect.poll(async () => (await get('/events')).statusCode).toBe(200);
  });

  it('compute one reply at a time, and refuse a long queue', async () => {
    let started = 0;
    const get = await served({
      whatIf: () =>
        new Promise(() => {
          started += 1;
        }),
    });
    const first = await Promise.any(Array.from({ length: 17 }, () => get('/what-if?available=1')));
    expect([first.statusCode, started]).toEqual([503, 1]);
  });
});
