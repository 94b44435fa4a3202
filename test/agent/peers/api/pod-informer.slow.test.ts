import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Failure } from '#agent/exit.ts';
import { apiPods } from '#agent/peers/api/pod-informer.ts';
import type { PodSource, PodUpdate, SourcedSnapshot } from '#agent/ports.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';
import { PodOfAgent } from '#test/fakes/api-server/pod-of-agent.ts';
import { scaledClock } from '#test/fakes/clocks/scaled-clock.ts';

let server: ApiServer;
let pod: PodOfAgent;
let told: string[];
let end: AbortController;
let following: Promise<void>;

beforeEach(async () => {
  server = new ApiServer();
  await server.start();
  pod = new PodOfAgent(server);
  told = [];
  end = new AbortController();
  following = Promise.resolve();
});

afterEach(async () => {
  end.abort();
  await following;
  await server.stop();
  pod.remove();
});

/** Pauses of half a minute are over soon. */
function source(times = 20): PodSource<SourcedSnapshot> {
  const clock = scaledClock(times);
  return apiPods({ client: () => pod.client(), nodeName: 'node-1', clock });
}

function follow(times?: number): void {
  following = source(times).watch((update) => told.push(shown(update)), end.signal);
}

/** The names of the pods, or the status and sentence of a lack. */
function shown(update: PodUpdate): string {
  if (update.kind === 'none') throw new Error('only auto may report that there is no source');
  if (update.kind === 'unavailable') {
    return `${update.failure.status} ${update.failure.message.replaceAll(server.url, 'URL')}`;
  }
  return update.snapshot.pods
    .map(({ name, phase }) => `${name}${phase === undefined ? '' : `:${phase}`}`)
    .join(' ');
}

function put(name: string, phase?: string, nodeName = 'node-1'): void {
  const spec = { nodeName, containers: [{ name: 'c' }] };
  const status = phase === undefined ? {} : { phase };
  server.store.put('pods', { metadata: { namespace: 'a', name }, spec, status });
}

function remove(name: string): void {
  server.store.remove('pods', name, 'a');
}

async function until(expected: string): Promise<void> {
  await expect.poll(() => told.at(-1), { timeout: 30_000 }).toBe(expected);
}

/** Until a watch is open, the next one if one was. */
async function watched(count = 1): Promise<void> {
  const begun = (): number => server.requests.filter(({ query }) => query['watch'] === 'true').length;
  await expect.poll(() => begun() >= count && server.watches.length > 0, { timeout: 30_000 }).toBe(true);
}

const SELECTOR = { fieldSelector: 'spec.nodeName=node-1,status.phase!=Succeeded,status.phase!=Failed' };

describe('the pod informer with a healthy API server', () => {
  it('lists, then watches from that version, and reports added, changed and deleted pods at once', async () => {
    put('x', 'Running');
    put('elsewhere', 'Running', 'node-2');
    const listed = String(server.store.revision);
    follow(1);
    await watched();
    put('w', 'Pending');
    await until('w:Pending x:Running');
    put('w', 'Running');
    put('other', 'Running', 'node-2');
    await until('w:Running x:Running');
    remove('x');
    await until('w:Running');
    remove('w');
    await until('');
    expect(told).toEqual(['x:Running', 'w:Pending x:Running', 'w:Running x:Running', 'w:Running', '']);
    expect(server.requests.map(({ method, path, query }) => ({ method, path, query }))).toEqual([
      { method: 'GET', path: '/api/v1/pods', query: { ...SELECTOR, resourceVersion: '0' } },
      {
        method: 'GET',
        path: '/api/v1/pods',
        query: {
          ...SELECTOR,
          resourceVersion: listed,
          allowWatchBookmarks: 'true',
          timeoutSeconds: '300',
          watch: 'true',
        },
      },
    ]);
  });

  it('leaves out finished pods, unless a list asks for them', async () => {
    put('done', 'Succeeded');
    put('x', 'Running');
    put('y', 'Unknown');
    follow();
    await watched();
    put('x', 'Failed');
    await until('y:Unknown');
    expect(told).toEqual(['x:Running y:Unknown', 'y:Unknown']);
    expect((await source().list(end.signal)).pods).toHaveLength(1);
    const options = { client: () => pod.client(), nodeName: 'node-1', clock: scaledClock(1) };
    expect((await apiPods({ ...options, withFinishedPods: true }).list(end.signal)).pods).toHaveLength(3);
  });

  it('treats a pod that is recreated under the same name as a new pod', async () => {
    put('x');
    const uids: (string | undefined)[] = [];
    following = source().watch((update) => {
      if (update.kind === 'pods') uids.push(...update.snapshot.pods.map(({ uid }) => uid));
      told.push(shown(update));
    }, end.signal);
    await watched();
    remove('x');
    put('x');
    await expect.poll(() => told).toEqual(['x', '', 'x']);
    expect(new Set(uids).size).toBe(2);
  });

  it('a finished watch resumes from its last version', async () => {
    put('x');
    follow();
    await watched();
    server.watches[0]?.end();
    put('y');
    await until('x y');
    expect(server.requests.filter(({ query }) => query['watch'] === undefined)).toHaveLength(1);
    expect(told).toEqual(['x', 'x y']);
  });

  it('resumes a watch from the version of the last bookmark', async () => {
    put('x');
    follow();
    await watched();
    for (let change = 0; change < 5; change += 1) server.store.advance();
    server.watches[0]?.bookmark();
    server.watches[0]?.end();
    await watched(2);
    expect(server.requests.at(-1)?.query['resourceVersion']).toBe(String(server.store.revision));
  });

  it('returns one consistent snapshot from a paginated list', async () => {
    for (let index = 0; index < 1100; index += 1) put(`p${String(index).padStart(4, '0')}`);
    server.seen = ({ query }) => {
      if (query['continue'] !== undefined) put('late');
    };
    const read = await source().list(end.signal);
    expect(read.pods).toHaveLength(1100);
    expect(read.warnings).toEqual([]);
    expect(server.requests.map(({ query }) => query)).toEqual([
      { ...SELECTOR, limit: '500' },
      { ...SELECTOR, limit: '500', continue: 'page-1' },
      { ...SELECTOR, limit: '500', continue: 'page-2' },
    ]);
  });

  it('warns that the node name may be wrong if the node has no pods', async () => {
    expect(await source().list(end.signal)).toEqual({
      source: 'api',
      pods: [],
      warnings: [
        {
          code: 'no-pods-of-node',
          message:
            'the API server has no pods for node "node-1"; if the Node object has a different name, set it with --node-name or NODE_NAME',
          cgroup: null,
          pod: null,
        },
      ],
    });
  });

  it('reads fields that a client library may not know', async () => {
    const spec = {
      nodeName: 'node-1',
      containers: [{ name: 'c', resources: { requests: { memory: '1Gi' } } }],
      resources: { limits: { memory: '3Gi' } },
      schedulingGroup: { podGroupName: 'g' },
    };
    server.store.put('pods', { metadata: { namespace: 'a', name: 'x' }, spec });
    const [read] = (await source().list(end.signal)).pods;
    expect(read?.podGroupName).toBe('g');
    expect([...(read?.podLevel?.limits.keys() ?? [])]).toEqual(['memory']);
  });
});

describe('a watch connection', () => {
  it('that breaks in the middle of an object loses no change', async () => {
    put('x');
    follow();
    await watched();
    server.watches[0]?.cutInsideNext();
    put('y');
    put('z');
    await until('x y z');
    expect(told.every((names) => names.startsWith('x'))).toBe(true);
  });

  it('that goes silent is reopened after the idle timeout', async () => {
    put('x');
    follow(100);
    await watched();
    server.watches[0]?.mute();
    put('y');
    await until('x y');
    const watches = server.requests.filter(({ query }) => query['watch'] === 'true');
    expect(watches.length).toBeGreaterThan(1);
    expect(new Set(watches.map(({ query }) => query['resourceVersion'])).size).toBe(1);
  });

  it('to a server that stops is reported as a failure, and the pods are reported again when it is back', async () => {
    put('x');
    follow();
    await watched();
    await server.stop();
    await until('69 the API server at URL refused the connection; check the address, and that it is running');
    await server.start();
    await until('x');
    expect(told).toHaveLength(3);
    expect(server.requests.filter(({ query }) => query['watch'] === undefined)).toHaveLength(1);
  });
});

describe('an expired resourceVersion', () => {
  it.each(['event', 'status'] as const)('reported as a 410 %s leads to a fresh list', async (how) => {
    put('x');
    server.expiredAs = how;
    follow();
    await watched();
    server.misbehave({ kind: 'drop' }, { verb: 'watch', times: 2 });
    server.watches[0]?.cut();
    remove('x');
    put('y');
    server.compact();
    await until('y');
    await watched(2);
    expect(server.requests.filter(({ query }) => query['watch'] === undefined).at(-1)?.query).toEqual({
      ...SELECTOR,
      limit: '500',
    });
    put('z');
    await until('y z');
  });

  it('in the middle of a paginated list leads to an unpaginated list', async () => {
    for (let index = 0; index < 600; index += 1) put(`p${index}`);
    server.seen = ({ query }) => {
      if (query['continue'] !== undefined) server.compact();
    };
    expect((await source().list(end.signal)).pods).toHaveLength(600);
    expect(server.requests.map(({ query }) => query)).toEqual([
      { ...SELECTOR, limit: '500' },
      { ...SELECTOR, limit: '500', continue: 'page-1' },
      SELECTOR,
    ]);
  });

  it('is handled like a version that the server has not reached yet, which also leads to a fresh list', async () => {
    put('x');
    follow();
    await watched();
    const ahead = { metadata: { resourceVersion: '100000' } };
    server.watches[0]?.send(`${JSON.stringify({ type: 'BOOKMARK', object: ahead })}\n`);
    server.watches[0]?.fail(500, 'InternalError', 'etcd is gone');
    put('y');
    await until('x y');
    const lists = server.requests.filter(({ query }) => query['watch'] === undefined);
    expect(lists.map(({ query }) => query)).toEqual([
      { ...SELECTOR, resourceVersion: '0' },
      { ...SELECTOR, resourceVersion: '100000' },
      { ...SELECTOR, limit: '500' },
    ]);
  });
});

describe('a list without pods', () => {
  it.each([
    ['has an empty items array', '"items":[],'],
    ['has items: null, as Go writes a nil slice', '"items":null,'],
    ['omits items', ''],
  ])('is read as empty if it %s', async (_sentence, items) => {
    const text = `{"kind":"PodList",${items}"metadata":{"resourceVersion":"7"}}`;
    server.misbehave({ kind: 'text', text });
    expect((await source().list(end.signal)).pods).toEqual([]);
  });
});

describe('a node name', () => {
  it.each(['node-1', 'ip-10-0-0-7.ec2.internal', '1', 'a'.repeat(253)])(
    'is accepted if it is valid: %s',
    (name) => {
      expect(apiPods({ client: () => pod.client(), nodeName: name, clock: scaledClock(1) }).name).toBe('api');
    },
  );

  it.each([
    'node-1,metadata.name=a',
    'node-1\\,x=y',
    'a=b',
    'Node-1',
    'my_host',
    '-a',
    'a..b',
    'a/b',
    'a b',
    '',
    'a'.repeat(254),
  ])('is rejected with exit status 64, before any request, if it is invalid: %s', (nodeName) => {
    const message = `${JSON.stringify(nodeName)} is not a valid node name (lower-case letters, digits, "-" and "."); set the name of the Node object with --node-name or NODE_NAME`;
    expect(() => apiPods({ client: () => pod.client(), nodeName, clock: scaledClock(1) })).toThrow(
      new Failure(64, message),
    );
    expect(server.requests).toEqual([]);
  });
});

describe('errors from the API server', () => {
  it.each([
    [
      'a 403 for list',
      { verb: 'list' },
      { code: 403, reason: 'Forbidden', message: 'User "me" cannot' },
      '77 the API server at URL does not let nodeqos (as me) list pods; grant it the verb "list" on pods in a ClusterRole (the agent needs "watch" too)',
    ],
    [
      'a temporary 403 for watch',
      { verb: 'watch' },
      { code: 403, reason: 'Forbidden', message: '' },
      '77 the API server refuses requests for pods, which is normal while it starts; retrying every second',
    ],
    [
      'a 429 for watch',
      { verb: 'watch' },
      { code: 429, reason: 'TooManyRequests', message: '', retryAfterSeconds: 5 },
      '69 the API server at URL is too busy to watch pods; retry later',
    ],
    [
      'a 500 for list',
      { verb: 'list' },
      { code: 500, reason: 'InternalError', message: '' },
      '69 the API server at URL failed to list pods (status 500); check its log',
    ],
  ])(
    '%s: reported once as unavailable, then the list on recovery',
    async (_sentence, on, status, whyUnavailable) => {
      put('x');
      server.misbehave({ kind: 'status', ...status }, { ...on, times: 2 });
      follow();
      await until(whyUnavailable);
      await until('x');
      expect(told.filter((text) => text === whyUnavailable)).toHaveLength(1);
    },
  );

  it('the delay of a Retry-After is honoured', async () => {
    put('x');
    const status = { code: 429, reason: 'TooManyRequests', message: '', retryAfterSeconds: 50 };
    server.misbehave({ kind: 'status', ...status }, { verb: 'list' });
    const begun = Date.now();
    follow(100);
    await until('x');
    expect(Date.now() - begun).toBeGreaterThan(490);
  });

  it('a rejected token is reported without being shown, and a new token recovers', async () => {
    put('x');
    server.tokens.clear();
    follow();
    await expect.poll(() => told.at(-1)).toMatch(/^77 the API server at URL does not accept the token in /);
    expect(told.join()).not.toContain('first-token');
    pod.token = 'better-token';
    await until('x');
  });

  it('missing credentials are reported, and used once they appear', async () => {
    put('x');
    const held = { available: false };
    const client = async (): ReturnType<PodOfAgent['client']> => {
      if (!held.available) throw new Failure(66, 'no credentials yet');
      return await pod.client();
    };
    const pods = apiPods({ client, nodeName: 'node-1', clock: scaledClock(100) });
    following = pods.watch((update) => told.push(shown(update)), end.signal);
    await until('66 no credentials yet');
    held.available = true;
    await until('x');
    expect(told).toHaveLength(2);
  });

  it.each([
    [
      'a response that is not a list',
      '{"kind":"Status"}',
      '65 the API server at URL did not return a pod list; check that it is an API server',
    ],
    [
      'a PodList whose items are not an array',
      '{"kind":"PodList","items":"none"}',
      '65 the API server at URL did not return a pod list; check that it is an API server',
    ],
    [
      'a response that is not JSON',
      '<html>',
      '65 the API server at URL did not return a pod list; check that it is an API server',
    ],
    [
      'a pod that cannot be read',
      '{"kind":"PodList","items":[{"metadata":{"name":"a"}},{"metadata":{"name":7}}]}',
      '65 the API server at URL returns a pod that cannot be read: items[1].metadata.name: expected a string, found a number; the last valid list stays in use',
    ],
  ])('a list fails with a clear error for %s', async (_sentence, text, whyUnavailable) => {
    server.misbehave({ kind: 'text', text });
    await expect(source().list(end.signal)).rejects.toThrow(
      whyUnavailable.slice(3).replaceAll('URL', server.url),
    );
  });

  it('an unreadable event leads to a fresh list', async () => {
    put('x');
    follow();
    await watched();
    server.watches[0]?.send('{"type":"MODIFIED","object":{"metadata":{"name":7}}}\n');
    put('y');
    await until('x y');
    expect(told).toEqual(['x', 'x y']);
  });

  it('a line that is not a watch event ends the watch with an error', async () => {
    put('x');
    follow();
    await watched();
    server.watches[0]?.send('<html>\n');
    put('y');
    await until('x y');
    expect(told[1]).toBe(
      '69 the API server at URL sent data that is not a watch event; check that the address points to the API server and not to a proxy',
    );
  });
});
