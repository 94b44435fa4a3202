import { createServer, type Server } from 'node:net';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { kubeletAddress } from '#agent/peers/kubelet/address.ts';
import { answerFailure, requestFailure } from '#agent/peers/kubelet/failures.ts';
import { kubeletPods } from '#agent/peers/kubelet/kubelet-pods.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { KubeletHarness, never, refusalOf, TOKEN } from '#test/fakes/peers/kubelet-harness.ts';
import { KubeletServer, sendJson } from '#test/fakes/peers/kubelet-server.ts';

let scene: KubeletHarness;
let server: KubeletServer;
let who: string;
beforeAll(() => {
  scene = new KubeletHarness();
});
beforeEach(async () => {
  server = await KubeletServer.start({ serving: scene.serving });
  server.tokens.add(TOKEN);
  who = `the kubelet at ${server.url}`;
});
afterEach(async () => {
  scene.hangUp();
  await server.stop();
});
afterAll(() => {
  scene.remove();
});

function ask(
  access: Parameters<KubeletHarness['client']>[1] = {},
  path: '/pods' | '/stats/summary' = '/pods',
) {
  return refusalOf(scene.client(server.url, access).get(path, never()));
}

const CHECK_WHO = 'check that the address points to the kubelet and not to a proxy';

describe('an error response from the kubelet', () => {
  it('exit status 77: the token is not accepted', async () => {
    server.tokens.clear();
    const remedy = 'set kubelet.tokenFile to a token that was issued by this cluster';
    const file = scene.path('token');
    expect(await ask()).toEqual([77, `${who} does not accept the token in ${file}; ${remedy}`]);
    expect(server.asked).toHaveLength(1);
  });

  it('exit status 77: there are no credentials', async () => {
    const client = scene.bareClient(server.url, { caFile: scene.path('ca.crt') });
    expect(await refusalOf(client.get('/pods', never()))).toEqual([
      77,
      `${who} requires authentication for /pods; set kubelet.tokenFile, or kubelet.clientCertificateFile and clientKeyFile`,
    ]);
  });

  it('exit status 77: no credentials are sent over http', async () => {
    const open = await KubeletServer.start({});
    open.instead = (response) => response.writeHead(401).end();
    expect(await refusalOf(scene.client(open.url).get('/pods', never()))).toEqual([
      77,
      `the kubelet at ${open.url} requires authentication for /pods, but nodeqos sends no credentials over http; use its https port (10250)`,
    ]);
    scene.hangUp();
    await open.stop();
  });

  it.each([
    ['/pods', '"get" on nodes/pods, or on nodes/proxy before Kubernetes 1.33'],
    [
      '/stats/summary',
      '"get" on nodes/stats, as components/kubelet or the Helm value kubeletStats=true does',
    ],
  ] as const)('exit status 77: a 403 for %s', async (path, right) => {
    server.instead = (response) => response.writeHead(403).end('Forbidden (user=secret)');
    expect(await ask({}, path)).toEqual([77, `${who} does not let nodeqos read ${path}; grant it ${right}`]);
  });

  it.each([
    [
      'system:node:worker-7',
      "; a kubelet's credentials are not meant for this, so replace kubelet.clientCertificateFile",
    ],
    ['nodeqos', '; grant it "get" on nodes/pods'],
  ])(
    'a 403 for the certificate of %s advises more rights only if it is not a kubelet',
    (commonName, remedy) => {
      const client = {
        ...scene.authority.issue({ commonName, use: 'client' }),
        file: 'client.pem',
        keyFile: 'client.pem',
      };
      const credentials = { client, trusted: [], trustedFiles: [] };
      const failure = answerFailure(
        { address: kubeletAddress(server.url), path: '/pods', credentials },
        { status: 403, contentType: '', contentEncoding: '' },
      );
      expect(failure?.message).toContain(remedy);
    },
  );

  it.each([
    [404, 'does not serve /pods; check that the address points to a kubelet'],
    [429, 'is too busy to answer /pods; retry later'],
    [500, 'failed to answer /pods (status 500); check its log'],
    [503, 'failed to answer /pods (status 503); check its log'],
    [204, 'failed to answer /pods (status 204); check its log'],
    [400, 'failed to answer /pods (status 400); check its log'],
  ])('exit status 69: HTTP status %i', async (status, why) => {
    server.instead = (response) => response.writeHead(status).end('secret');
    expect(await ask()).toEqual([69, `${who} ${why}`]);
  });

  it.each([301, 302, 307, 308])(
    'exit status 69: a redirect (%i), whose target never gets the token',
    async (status) => {
      const other = await KubeletServer.start({ serving: scene.serving });
      server.instead = (response) => response.writeHead(status, { location: `${other.url}/pods` }).end();
      expect(await ask()).toEqual([
        69,
        `${who} answered /pods with a redirect, which nodeqos does not follow; use the kubelet's direct address`,
      ]);
      expect([other.asked, other.connectionCount]).toEqual([[], 0]);
      await other.stop();
    },
  );
});

describe('a broken response from the kubelet', () => {
  it('exit status 69: headers that do not come in time', async () => {
    server.instead = () => undefined;
    const remedy = 'check how busy the node is, or raise kubelet.deadline';
    expect(await ask({ deadlineMs: 300 })).toEqual([
      69,
      `${who} did not answer /pods within 0.3 s; ${remedy}`,
    ]);
  });

  it('exit status 69: a body that trickles in past the deadline', async () => {
    server.instead = (response) => {
      response.writeHead(200, { 'content-type': 'application/json' });
      const drips = setInterval(() => response.write(' '), 20);
      response.on('close', () => {
        clearInterval(drips);
      });
    };
    const remedy = 'check how busy the node is, or raise kubelet.deadline';
    expect(await ask({ deadlineMs: 400 })).toEqual([
      69,
      `${who} did not answer /pods within 0.4 s; ${remedy}`,
    ]);
  });

  it.each([
    ['with a Content-Length', { 'content-length': '1000' }],
    ['with chunked encoding', {}],
  ])('exit status 69: a truncated body %s', async (_, headers) => {
    server.instead = (response) => {
      response.writeHead(200, { 'content-type': 'application/json', ...headers });
      response.write('{"kind":"PodList","items":[]');
      setTimeout(() => response.socket?.destroy(), 50);
    };
    expect(await ask()).toEqual([
      69,
      `${who} closed the connection before completing its response; check that it is running`,
    ]);
  });

  it('exit status 69: a connection that is closed without a response', async () => {
    server.instead = (response) => response.socket?.destroy();
    expect(await ask()).toEqual([
      69,
      `${who} closed the connection before completing its response; check that it is running`,
    ]);
    expect(server.asked).toHaveLength(1);
  });

  it('exit status 69: a change of protocol', async () => {
    server.instead = (response) => {
      response.socket?.end(
        'HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: spdy\r\n\r\n',
      );
    };
    expect(await ask()).toEqual([
      69,
      `${who} closed the connection before completing its response; check that it is running`,
    ]);
  });

  it('exit status 69: a Content-Length above 64 MB, without reading the body', async () => {
    server.instead = (response) => {
      response.writeHead(200, { 'content-type': 'application/json', 'content-length': String(2 ** 40) });
      response.flushHeaders();
    };
    expect(await ask()).toEqual([
      69,
      `${who} returned more than 64 MB; if the node has thousands of finished pods, delete them or give --pods api; otherwise ${CHECK_WHO}`,
    ]);
  });

  it('exit status 69: a body that does not end', async () => {
    const block = Buffer.alloc(1024 * 1024, ' ');
    server.instead = (response) => {
      response.writeHead(200, { 'content-type': 'application/json' });
      const more = (): void => {
        while (response.write(block));
      };
      response.on('drain', more);
      more();
    };
    expect(await ask()).toEqual([
      69,
      `${who} returned more than 64 MB; if the node has thousands of finished pods, delete them or give --pods api; otherwise ${CHECK_WHO}`,
    ]);
  });

  it.each([
    ['something other than JSON', { 'content-type': 'text/html' }],
    ['something other than JSON', { 'content-type': 'application/jsonlines' }],
    ['something other than JSON', {}],
  ])('exit status 69: %s', async (_, headers) => {
    server.instead = (response) => response.writeHead(200, headers).end('{}');
    expect(await ask()).toEqual([69, `${who} answers /pods with something other than JSON; ${CHECK_WHO}`]);
  });

  it('exit status 69: a compressed response', async () => {
    server.instead = (response) =>
      response.writeHead(200, { 'content-type': 'application/json', 'content-encoding': 'gzip' }).end('');
    expect(await ask()).toEqual([
      69,
      `${who} answers /pods with compression that was not requested; ${CHECK_WHO}`,
    ]);
  });

  it.each([
    ['text that is not JSON', 'never mind'],
    ['text that is not JSON', '{"kind":"PodList","items":['],
    ['text that is not JSON', ''],
    ['JSON that is not a pod list', '[]'],
    ['JSON that is not a pod list', '{"kind":"NodeList","items":[]}'],
    ['JSON that is not a pod list', '{"kind":"PodList","items":{}}'],
  ])('exit status 65: %s', async (what, text) => {
    server.instead = (response) => {
      sendJson(response, text);
    };
    const pods = kubeletPods(scene.client(server.url), { everyMs: 1000, clock: new FakeClock() });
    expect(await refusalOf(pods.list(never()))).toEqual([
      65,
      `${who} answers /pods with ${what}; ${CHECK_WHO}`,
    ]);
  });

  it('exit status 65: an invalid pod in the list', async () => {
    const metadata = { namespace: 'shop', name: 'till' };
    const pods = kubeletPods(scene.client(server.url), { everyMs: 1000, clock: new FakeClock() });
    const containers = [{ name: 'a', resources: { requests: { memory: 'much' } } }];
    server.pods = { kind: 'PodList', items: [{ metadata, spec: { containers } }] };
    const [status, message] = await refusalOf(pods.list(never()));
    expect(status).toBe(65);
    expect(message).toMatch(
      /^the kubelet at \S+ lists the pod shop\/till that cannot be read \(spec\.containers\.0\.resources\.requests\.memory: .*\); correct that pod$/,
    );
    server.pods = { kind: 'PodList', items: [7] };
    expect((await refusalOf(pods.list(never())))[1]).toMatch(/ lists a pod that cannot be read \(/);
  });
});

describe('an address where no kubelet answers', () => {
  it('exit status 69: the connection is refused', async () => {
    const { url } = server;
    await server.stop();
    expect(await refusalOf(scene.client(url).get('/pods', never()))).toEqual([
      69,
      `${who} refused the connection; check the address, and that it is running`,
    ]);
    server = await KubeletServer.start({});
  });

  it('exit status 69: the host name does not resolve', async () => {
    expect(await refusalOf(scene.client('https://no-such-node.invalid').get('/pods', never()))).toEqual([
      69,
      'the host name of the kubelet at https://no-such-node.invalid:10250 cannot be resolved; check the URL and DNS',
    ]);
  });

  it('exit status 69: https to the read-only port, or http to the secure port', async () => {
    const open = await KubeletServer.start({});
    const secured = open.url.replace('http:', 'https:');
    expect(await refusalOf(scene.client(secured).get('/pods', never()))).toEqual([
      69,
      `the kubelet at ${secured} does not speak TLS; check the URL, and whether it expects http`,
    ]);
    // As the kubelet's own server says it; what it is asked with has no token in it.
    open.instead = (response) =>
      response.writeHead(400).end('Client sent an HTTP request to an HTTPS server.');
    expect(await refusalOf(scene.client(open.url).get('/pods', never()))).toEqual([
      69,
      `the kubelet at ${open.url} rejects the request for /pods; check whether it expects https`,
    ]);
    expect(open.asked.map(({ authorization }) => authorization)).toEqual([undefined]);
    await open.stop();
  });

  it('exit status 69: the peer speaks another protocol', async () => {
    const other: Server = createServer((socket) => socket.end('SSH-2.0-OpenSSH_9.2\r\n'));
    await new Promise<void>((resolve) => {
      other.listen(0, '127.0.0.1', resolve);
    });
    const address = other.address();
    const url = `http://127.0.0.1:${typeof address === 'object' ? (address?.port ?? 0) : 0}`;
    expect(await refusalOf(scene.client(url).get('/pods', never()))).toEqual([
      69,
      `the kubelet at ${url} does not speak HTTP; check the URL`,
    ]);
    other.close();
  });

  it.each([
    ['EHOSTUNREACH', 69, 'cannot be reached; check the address and the network'],
    ['ETIMEDOUT', 69, 'cannot be reached; check the address and the network'],
    ['CERT_NOT_YET_VALID', 77, 'has a certificate that is not valid yet; correct the system clock'],
    [
      'ERR_SSL_TLSV1_ALERT_UNKNOWN_CA',
      77,
      "does not accept the client certificate in /c.pem; set kubelet.clientCertificateFile and clientKeyFile to a pair that is signed by the CA in the kubelet's clientCAFile",
    ],
    ['ERR_OTHER', 69, 'closed the connection before completing its response; check that it is running'],
  ])('the error %s gives exit status %i', (code, status, sentence) => {
    const client = { certificate: '', key: '', file: '/c.pem', keyFile: '/c.key' };
    const credentials = { client, trusted: [], trustedFiles: ['/ca.crt'] };
    const asked = { address: kubeletAddress('https://node-1'), path: '/pods', credentials } as const;
    const failure = requestFailure(asked, Object.assign(new Error('secret'), { code }));
    expect([failure.status, failure.message]).toEqual([
      status,
      `the kubelet at https://node-1:10250 ${sentence}`,
    ]);
  });
});

describe('a request to the kubelet', () => {
  it.each(['before it is asked', 'while it is answered'])('fails when it is aborted %s', async (when) => {
    const stop = new AbortController();
    server.instead = () => {
      stop.abort();
    };
    if (when === 'before it is asked') stop.abort();
    const [status] = await refusalOf(scene.client(server.url).get('/pods', stop.signal));
    expect([status, server.asked.length]).toEqual([69, when === 'before it is asked' ? 0 : 1]);
  });
});

it('goes directly to the kubelet, ignoring a proxy that is set in the environment', async () => {
  const proxy = await KubeletServer.start({});
  const before = process.env;
  const names = ['HTTP_PROXY', 'HTTPS_PROXY', 'http_proxy', 'https_proxy', 'ALL_PROXY'];
  const proxies = Object.fromEntries(names.map((name) => [name, proxy.url]));
  process.env = { ...before, ...proxies, NODE_USE_ENV_PROXY: '1' };
  try {
    await scene.client(server.url).get('/pods', never());
  } finally {
    process.env = before;
  }
  expect([server.asked.length, proxy.asked.length, proxy.connectionCount]).toEqual([1, 0, 0]);
  await proxy.stop();
});

describe('a token that is replaced', () => {
  it('is reread for each request', async () => {
    const tokenFile = scene.write('rotating', TOKEN);
    const client = scene.client(server.url, { tokenFile });
    await client.get('/pods', never());
    server.tokens.clear();
    server.tokens.add('the-next-one');
    scene.write('rotating', 'the-next-one');
    await client.get('/pods', never());
    expect(server.asked.map(({ authorization }) => authorization)).toEqual([
      `Bearer ${TOKEN}`,
      'Bearer the-next-one',
    ]);
  });

  it('during a request causes exactly one retry', async () => {
    const tokenFile = scene.write('rotating', TOKEN);
    server.tokens.clear();
    server.tokens.add('the-next-one');
    server.instead = (response) => {
      scene.write('rotating', 'the-next-one');
      server.instead = undefined;
      response.writeHead(401).end();
    };
    await scene.client(server.url, { tokenFile }).get('/pods', never());
    server.tokens.clear();
    server.instead = (response) => {
      scene.write('rotating', `a-secret-${server.asked.length}`);
      response.writeHead(401).end();
    };
    expect((await ask({ tokenFile }))[0]).toBe(77);
    expect(server.asked.map(({ authorization }) => authorization)).toEqual([
      `Bearer ${TOKEN}`,
      'Bearer the-next-one',
      'Bearer the-next-one',
      'Bearer a-secret-3',
    ]);
  });
});
