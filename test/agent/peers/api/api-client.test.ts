import { once } from 'node:events';
import { createServer } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Failure } from '#agent/exit.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { apiClient } from '#agent/peers/api/api-client.ts';
import { answerFailure } from '#agent/peers/api/failures.ts';
import { AGENT } from '#test/fakes/api-server/agent-client.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';
import { PodOfAgent } from '#test/fakes/api-server/pod-of-agent.ts';
import { CertificateAuthority } from '#test/fakes/peers/certificates.ts';
import { disableTlsChecksInEnvironment } from '#test/fakes/peers/insecure-environment.ts';

let server: ApiServer;
let pod: PodOfAgent;
const { signal } = new AbortController();

beforeEach(async () => {
  server = new ApiServer();
  await server.start();
  pod = new PodOfAgent(server);
});

afterEach(async () => {
  await server.stop();
  pod.remove();
});

async function failureOf(work: Promise<unknown>): Promise<unknown> {
  return await work.then(
    () => 'no failure',
    (error: unknown) => (error instanceof Failure ? { status: error.status, message: error.message } : error),
  );
}

function failure(status: number, message: string): unknown {
  return { status, message };
}

describe('a request to the API server', () => {
  it('is sent once, with the token, and only to the server', async () => {
    server.store.put('nodes', { metadata: { name: 'n' } });
    const client = await pod.client();
    const answer = await client.request('GET', '/api/v1/nodes/n', { query: { pretty: 'false' } }, signal);
    expect(answer).toMatchObject({ status: 200, body: { kind: 'Node', metadata: { name: 'n' } } });
    expect(server.requests).toEqual([
      {
        method: 'GET',
        path: '/api/v1/nodes/n',
        query: { pretty: 'false' },
        headers: {
          accept: 'application/json',
          'accept-encoding': 'identity',
          authorization: 'Bearer first-token',
          connection: 'close',
          host: `127.0.0.1:${server.port}`,
          'user-agent': 'nodeqos',
        },
        body: undefined,
        user: AGENT,
      },
    ]);
  });

  it('sends its body as JSON, keeping integers beyond double precision', async () => {
    const client = await pod.client();
    const body = { spec: { bytes: 9_007_199_254_740_993n, text: 'ä' } };
    const answer = await client.request('POST', '/api/v1/nodes', { body }, signal);
    expect(answer.status).toBe(404);
    const patch = { body: { metadata: null }, contentType: 'application/merge-patch+json' };
    await client.request('PATCH', '/api/v1/nodes/n', patch, signal);
    expect(server.requests.map(({ method, headers }) => [method, headers['content-type']])).toEqual([
      ['POST', 'application/json'],
      ['PATCH', 'application/merge-patch+json'],
    ]);
    expect(server.requests[0]?.headers['content-length']).toBe('47');
    expect(server.requests[1]?.body).toEqual({ metadata: null });
  });

  it('does not use a proxy that is set in the environment', async () => {
    const proxies = {
      HTTPS_PROXY: 'http://127.0.0.1:9',
      https_proxy: 'http://127.0.0.1:9',
      NODE_USE_ENV_PROXY: '1',
    };
    const before = { ...process.env };
    Object.assign(process.env, proxies);
    try {
      const client = await pod.client();
      expect((await client.request('GET', '/api/v1/pods', {}, signal)).status).toBe(200);
    } finally {
      process.env = before;
    }
  });

  it("verifies the server's certificate even if the environment disables TLS checks", async () => {
    pod.write('ca.crt', new CertificateAuthority('another').certificate);
    disableTlsChecksInEnvironment();
    const client = await pod.client();
    expect(await failureOf(client.request('GET', '/api/v1/pods', {}, signal))).toMatchObject({
      status: 77,
    });
    expect(server.requests).toEqual([]);
  });
});

describe('a token that rotates', () => {
  it('is read for the next request', async () => {
    const client = await pod.client();
    await client.request('GET', '/api/v1/pods', {}, signal);
    pod.token = 'second-token';
    server.tokens.delete('first-token');
    expect((await client.request('GET', '/api/v1/pods', {}, signal)).status).toBe(200);
    expect(server.requests.map(({ headers }) => headers.authorization)).toEqual([
      'Bearer first-token',
      'Bearer second-token',
    ]);
  });

  it('causes a retry if it was replaced while the server rejected the old one', async () => {
    const client = await pod.client();
    server.tokens.delete('first-token');
    server.seen = () => {
      pod.token = 'second-token';
    };
    const answer = await client.request('GET', '/api/v1/pods', {}, signal);
    expect(answer.status).toBe(200);
    expect(server.requests.map(({ user }) => user)).toEqual([undefined, AGENT]);
  });

  it('causes no retry after a 401 if it is unchanged', async () => {
    const client = await pod.client();
    server.tokens.clear();
    const answer = await client.request('GET', '/api/v1/pods', {}, signal);
    expect(answer.status).toBe(401);
    expect(server.requests).toHaveLength(1);
    const asked = { client, verb: 'list', resource: 'pods' };
    const sentence = answerFailure(answer, asked).message;
    expect(sentence).toBe(
      `the API server at ${server.url} does not accept the token in ${pod.folder}/token; replace it with a current one that this cluster has issued`,
    );
  });
});

describe('a request fails with a clear error when', () => {
  const asked = async (deadlineMs = 10_000): Promise<unknown> => {
    const client = await pod.client(deadlineMs);
    return await failureOf(client.request('GET', '/api/v1/pods', {}, signal));
  };

  it('the connection is refused', async () => {
    await server.stop();
    expect(await asked()).toEqual(
      failure(
        69,
        `the API server at ${server.url} refused the connection; check the address, and that it is running`,
      ),
    );
  });

  it('the server does not answer in time', async () => {
    server.misbehave({ kind: 'hang' });
    expect(await asked(50)).toEqual(
      failure(
        69,
        `the API server at ${server.url} did not answer within 0.05 s; check the network and the server's load`,
      ),
    );
  });

  it('the server stalls in the middle of its response', async () => {
    server.misbehave({ kind: 'stall', text: '{"kind":' });
    expect(await asked(500)).toMatchObject({ status: 69 });
  });

  it('the server closes the connection before responding', async () => {
    server.misbehave({ kind: 'drop' });
    expect(await asked()).toEqual(
      failure(
        69,
        `the API server at ${server.url} closed the connection before completing its response; check that it is running`,
      ),
    );
  });

  it('the server closes the connection in the middle of its response', async () => {
    server.misbehave({ kind: 'text', text: '{"kind":"PodList","items":[]}', cutAt: 10 });
    expect(await asked()).toEqual(
      failure(
        69,
        `the API server at ${server.url} closed the connection before completing its response; check that it is running`,
      ),
    );
  });

  it('the response exceeds 8 MB', async () => {
    server.misbehave({ kind: 'endless' });
    expect(await asked(60_000)).toEqual(
      failure(
        69,
        `the API server at ${server.url} returned more than 8 MB; check that the address points to the API server and not to a proxy`,
      ),
    );
  });

  it('a list exceeds 64 MB', async () => {
    server.misbehave({ kind: 'endless' });
    const list = (await pod.client(60_000)).request('GET', '/api/v1/pods', { isList: true }, signal);
    await expect(list).rejects.toThrow('returned more than 64 MB');
  });

  it('the server redirects, which is not followed', async () => {
    const other = new ApiServer();
    await other.start();
    server.misbehave({ kind: 'redirect', to: `${other.url}/api/v1/pods` });
    expect(await asked()).toEqual(
      failure(
        69,
        `the API server at ${server.url} returned a redirect, which nodeqos does not follow; use the API server's direct address`,
      ),
    );
    expect(other.requests).toEqual([]);
    await other.stop();
  });

  it("the server's certificate is from another CA", async () => {
    pod.write('ca.crt', new CertificateAuthority('another').certificate);
    expect(await asked()).toEqual(
      failure(
        77,
        `the API server at ${server.url} has a certificate that is not signed by the CA in ${pod.folder}/ca.crt; use the cluster's CA certificate`,
      ),
    );
  });

  it("the server's certificate is for another host name", async () => {
    await server.stop();
    server = new ApiServer(['DNS:kubernetes']);
    await server.start();
    pod.remove();
    pod = new PodOfAgent(server);
    expect(await asked()).toEqual(
      failure(
        77,
        `the API server at ${server.url} has a certificate for a different host name; use a name from the certificate, or set tls-server-name in a kubeconfig, and name that in api.kubeconfig`,
      ),
    );
    expect(server.requests).toEqual([]);
  });

  it('the server does not speak TLS', async () => {
    const plain = createServer((socket) => {
      socket.on('error', () => undefined);
      socket.end('HTTP/1.1 400 Bad Request\r\n\r\n');
    });
    plain.listen(0, '127.0.0.1');
    await once(plain, 'listening');
    const address = plain.address();
    const port = typeof address === 'object' && address !== null ? address.port : 0;
    const client = await apiClient({
      access: { deadlineMs: 10_000 },
      env: { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: String(port) },
      clock: systemClock,
      serviceAccountDirectory: pod.folder,
    });
    const message = `the API server at https://127.0.0.1:${port} does not speak TLS; check the URL`;
    expect(await failureOf(client.request('GET', '/api/v1/pods', {}, signal))).toEqual(failure(69, message));
    plain.close();
  });

  it('the caller aborts', async () => {
    server.misbehave({ kind: 'hang' });
    const stop = new AbortController();
    const client = await pod.client();
    const work = failureOf(client.request('GET', '/api/v1/pods', {}, stop.signal));
    await expect.poll(() => server.requests.length).toBe(1);
    stop.abort();
    expect(await work).toMatchObject({ status: 69 });
  });
});
