import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { EvictionOrder, EvictionOutcome } from '#agent/model/eviction.ts';
import type { ApiClient } from '#agent/peers/api/api-client.ts';
import { type ClosableSink, clusterEvents } from '#agent/report/cluster/cluster-events.ts';
import { AGENT, clientOf, SECRET_TOKEN } from '#test/fakes/api-server/agent-client.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';
import { sendJson } from '#test/fakes/api-server/calls.ts';
import { EventWrites } from '#test/fakes/api-server/events.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { FastClock } from '#test/fakes/clocks/fast-clock.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { evictionOrder, tickRecord, WALL_MS } from '#test/fakes/program/tick-records.ts';

const ORDER = evictionOrder();
const MINUTE_MS = 60_000;
let server: ApiServer;
let client: ApiClient;
let forget: () => void;
let troubles: (string | undefined)[];
let sink: ClosableSink;

beforeEach(async () => {
  server = new ApiServer();
  await server.start();
  new EventWrites(server);
  // The client's clock stands still: no request times out, so none is repeated on a slow machine.
  ({ client, forget } = await clientOf(server, new FakeClock()));
  // A list for each sink: what one reports late must not reach the next test.
  const own: typeof troubles = [];
  troubles = own;
  sink = clusterEvents({
    ...{ client, nodeName: () => 'node-1', clock: new FastClock(50) },
    reportFailure: (sentence) => void own.push(sentence),
  });
});

afterEach(async () => {
  await sink.close();
  forget();
  await server.stop();
});

interface Told {
  readonly order?: EvictionOrder;
  readonly outcome?: EvictionOutcome;
  readonly mode?: 'dry-run' | 'enforce';
  readonly wallMs?: number;
}

function tell({ order = ORDER, outcome = { kind: 'gone' }, mode = 'enforce', wallMs = WALL_MS }: Told): void {
  const times = { reactionMs: 5, tookMs: 1500 };
  void sink.event({ event: { kind: 'eviction', order, evictor: 'api', outcome, ...times }, mode, wallMs });
}

/** Resolves when this many Events have been sent or dropped. */
async function requests(events = 1): Promise<readonly object[]> {
  await expect.poll(() => troubles.length).toBe(events);
  await sink.close();
  return server.requests.map(({ method, path, body, headers }) => ({
    method,
    path,
    type: headers['content-type'],
    body,
  }));
}

it('a failure of protection sends an Event to its pod', async () => {
  const loss = { pod: 'shop/db-0', uid: 'u-1', container: 'pg', rereadBytes: 20 << 20 };
  void sink.event({ event: { kind: 'protection-failed', ...loss }, mode: 'enforce', wallMs: WALL_MS });
  const involvedObject = { kind: 'Pod', namespace: 'shop', name: 'db-0', uid: 'u-1' };
  expect(await requests()).toMatchObject([
    { path: '/api/v1/namespaces/shop/events', body: { involvedObject, reason: 'MemoryProtectionFailed' } },
  ]);
});

describe('an eviction that begins', () => {
  const begin = (order: EvictionOrder, evictor = 'api', mode = 'enforce') =>
    void sink.event({ event: { kind: 'evicting', order, evictor }, mode, wallMs: WALL_MS });
  const sent = async (count: number) =>
    ((await requests(count)) as { body: { reason: string; involvedObject: { kind: string } } }[]).map(
      ({ body }) => [body.reason, body.involvedObject.kind],
    );
  const job = {
    controllerApiVersion: 'batch/v1',
    controllerKind: 'Job',
    controllerName: 'import',
    controllerUid: 'uid-import',
  };

  it('sends Events to its pod and its controller at the end of the tick, and again for its outcome', async () => {
    const order = { ...ORDER, pod: { ...ORDER.pod, ...job } };
    begin(order);
    sink.tick?.(tickRecord({ agent: { ...tickRecord().agent, evictions: 'dry' } }));
    await expect.poll(() => troubles.length).toBe(2);
    tell({ order });
    expect(await sent(4)).toEqual([
      ['Evicting', 'Pod'],
      ['Evicting', 'Job'],
      ['Evicted', 'Pod'],
      ['Evicted', 'Job'],
    ]);
    expect(server.requests[1]?.body).toMatchObject({
      involvedObject: { apiVersion: 'batch/v1', namespace: 'shop', name: 'import', uid: 'uid-import' },
      message: 'Pod cache: nodeqos is evicting this pod. The node was low on resource: memory.',
    });
  });

  it.each([
    [200, ['Pod', 'ReplicaSet', undefined, 'Deployment']],
    [403, ['Pod', 'ReplicaSet', undefined]],
  ])(
    "also sends an Event to the ReplicaSet's Deployment, if the ReplicaSet may be read: status %i",
    async (status, kinds) => {
      const owner = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'cache', uid: 'uid-deployment' };
      server.route(({ response, info }) => {
        if (info.resource !== 'replicasets') return false;
        sendJson(response, status, { metadata: { ownerReferences: [{ ...owner, controller: true }] } });
        return true;
      });
      const replicaSet = { ...job, controllerApiVersion: 'apps/v1', controllerKind: 'ReplicaSet' };
      begin({ ...ORDER, pod: { ...ORDER.pod, ...replicaSet } });
      sink.tick?.(tickRecord({ agent: { ...tickRecord().agent, evictions: 'dry' } }));
      await expect.poll(() => server.requests.length).toBe(kinds.length);
      await sink.close();
      const objects = server.requests.map(
        ({ body }) => (body as { involvedObject?: { kind: string } } | undefined)?.involvedObject,
      );
      expect(objects.map((one) => one?.kind)).toEqual(kinds);
      expect(objects[3]).toEqual(status === 200 ? { ...owner, namespace: 'shop' } : undefined);
      expect(troubles.filter(Boolean)).toEqual([]);
    },
  );

  it.each([
    ['shop/web-1', 'shop/web-1'],
    ['bank/ledger-0', 'a pod of another namespace'],
  ])('for the growing pod %s refers to it as %s', async (cause, named) => {
    const own = { ...ORDER.candidates[0], namespace: 'shop', name: 'cache', uid: ORDER.pod.uid };
    const firstBecause = `it ranks before ${cause}, which is growing`;
    begin({ ...ORDER, candidates: [{ ...own, firstBy: 'stand-in', firstBecause, why: firstBecause }] });
    sink.tick?.(tickRecord({ agent: { ...tickRecord().agent, evictions: 'dry' } }));
    const text = JSON.stringify(await requests());
    expect(text.match(/before [^,]*/g)).toEqual([`before ${named}`, `before ${named}`]);
  });

  it('sends Evicting before the outcome, but not for a retry, in dry-run or to a Node as owner', async () => {
    begin({ ...ORDER, retry: { attempt: 2, lastError: 'timeout' } });
    begin(ORDER, 'dry');
    begin(ORDER, 'api', 'dry-run');
    begin({ ...ORDER, pod: { ...ORDER.pod, ...job, controllerKind: 'Node' } });
    tell({});
    expect(await sent(2)).toEqual([
      ['Evicting', 'Pod'],
      ['Evicted', 'Pod'],
    ]);
  });
});

describe('the Event of an eviction', () => {
  const ended = (more: object) =>
    void sink.event({
      event: { kind: 'eviction', order: ORDER, evictor: 'api', outcome: { kind: 'gone' }, ...more },
      mode: 'enforce',
      wallMs: WALL_MS,
    });

  it('says that nodeqos froze and killed the pod', async () => {
    ended({ freezeReport: { frozenMs: 80.4, killed: { because: 'running-out', graceMs: 0 } } });
    const annotations = { 'nodeqos.dev/frozen': '80ms', 'nodeqos.dev/killed': 'running-out' };
    const message: unknown = expect.stringMatching(
      /^The node was low on resource: memory. nodeqos killed its containers/,
    );
    expect(await requests()).toMatchObject([
      { body: { reason: 'Evicted', message, metadata: { annotations } } },
    ]);
  });

  it('is EvictionFailed if the OOM killer killed the pod first', async () => {
    ended({ isOomKilled: true });
    const message: unknown = expect.stringContaining('OOM killer killed');
    expect(await requests()).toMatchObject([{ body: { reason: 'EvictionFailed', message } }]);
  });

  it('is about its pod, with the kubelet’s wording and nodeqos’ reasons', async () => {
    const evidence = { memAvailableBytes: 300n * 1024n * 1024n };
    tell({ order: { ...ORDER, evidence } });
    expect(await requests()).toEqual([
      {
        method: 'POST',
        path: '/api/v1/namespaces/shop/events',
        type: 'application/json',
        body: {
          apiVersion: 'v1',
          kind: 'Event',
          metadata: {
            namespace: 'shop',
            name: expect.stringMatching(/^cache\.[0-9a-f]{16}$/) as string,
            annotations: {
              'nodeqos.dev/controller': 'ReplicaSet',
              'nodeqos.dev/evictor': 'api',
              'nodeqos.dev/why': 'the pod uses 70Mi and has no request; priority -5; first to be evicted',
              'nodeqos.dev/mem-available': '300Mi',
              'nodeqos.dev/signal': 'memory.available',
              'nodeqos.dev/threshold': 'hard 100Mi',
              'nodeqos.dev/available': '48Mi',
              starved_resource: 'memory',
            },
          },
          involvedObject: {
            ...{ apiVersion: 'v1', kind: 'Pod', namespace: 'shop', name: 'cache', uid: 'uid-cache' },
          },
          reason: 'Evicted',
          message: 'The node was low on resource: memory.',
          type: 'Warning',
          count: 1,
          firstTimestamp: '2026-03-04T05:06:07Z',
          lastTimestamp: '2026-03-04T05:06:07Z',
          source: { component: 'nodeqos', host: 'node-1' },
          reportingComponent: 'nodeqos',
          reportingInstance: 'node-1',
        },
      },
    ]);
    expect(troubles).toEqual([undefined]);
  });

  it.each<[string, EvictionOutcome, string, string]>([
    [
      'was refused',
      { kind: 'refused', why: 'a budget' },
      'EvictionRefused',
      'nodeqos tried to evict this pod and was refused: a budget. The node was low on resource: memory.',
    ],
    [
      'was refused with a full sentence as the reason',
      { kind: 'refused', why: 'It would violate a budget.' },
      'EvictionRefused',
      'nodeqos tried to evict this pod and was refused: It would violate a budget. The node was low on resource: memory.',
    ],
    [
      'failed',
      { kind: 'still-there', why: 'a finalizer' },
      'EvictionFailed',
      'nodeqos evicted this pod, but it is still there: a finalizer. The node was low on resource: memory.',
    ],
  ])('that %s reports that outcome', async (_, outcome, reason, message) => {
    tell({ outcome });
    expect(await requests()).toMatchObject([{ body: { reason, message } }]);
  });

  it('has the annotations controller: none, evictor and limit for a pod without a controller that exceeds its own storage limit', async () => {
    const pod = podOf({ metadata: { namespace: 'shop', name: 'cache' } });
    const trigger = { kind: 'storage-limit', limit: 'emptydirfs.limit', message: 'x' } as const;
    tell({ order: { ...ORDER, pod, trigger, candidates: [] } });
    const annotations = {
      'nodeqos.dev/controller': 'none',
      'nodeqos.dev/evictor': 'api',
      'nodeqos.dev/limit': 'emptydirfs.limit',
    };
    const involvedObject = { apiVersion: 'v1', kind: 'Pod', namespace: 'shop', name: 'cache' };
    expect(await requests()).toMatchObject([{ body: { involvedObject } }]);
    expect(server.requests[0]?.body).toHaveProperty('metadata.annotations', annotations);
  });

  it('is not sent in dry-run, or if evictions are dry', async () => {
    tell({ mode: 'dry-run' });
    tell({ outcome: { kind: 'dry-run' } });
    expect(await requests(0)).toEqual([]);
  });

  it('is updated with a higher count if it recurs within ten minutes', async () => {
    tell({});
    tell({ wallMs: WALL_MS + 9 * MINUTE_MS, order: { ...ORDER, message: 'again. ' } });
    tell({ wallMs: WALL_MS + 18 * MINUTE_MS });
    tell({ wallMs: WALL_MS + 28 * MINUTE_MS });
    const [made, second, third, anew] = (await requests(4)) as {
      readonly path: string;
      readonly body: object;
    }[];
    const { name } = (made?.body as { metadata: { name: string } }).metadata;
    expect(second).toMatchObject({
      method: 'PATCH',
      path: `/api/v1/namespaces/shop/events/${name}`,
      type: 'application/strategic-merge-patch+json',
      body: { message: 'again. ', count: 2, lastTimestamp: '2026-03-04T05:15:07Z' },
    });
    expect(third).toMatchObject({ method: 'PATCH', body: { count: 3 } });
    expect(anew).toMatchObject({ method: 'POST', body: { count: 1 } });
    expect(server.store.all('events').map(({ count }) => count)).toEqual([3, 1]);
  });

  it('is created again if the earlier Event was deleted, or the reason differs', async () => {
    tell({});
    await expect.poll(() => troubles.length).toBe(1);
    const [event] = server.store.all('events');
    server.store.remove('events', event?.metadata.name ?? '', 'shop');
    tell({ wallMs: WALL_MS + 1 });
    tell({ wallMs: WALL_MS + 2, outcome: { kind: 'refused', why: 'no' } });
    const methods = (await requests(3)).map((request) => (request as { method: string }).method);
    expect(methods).toEqual(['POST', 'PATCH', 'POST', 'POST']);
    expect(server.store.all('events').map(({ reason, count }) => [reason, count])).toEqual([
      ['Evicted', 1],
      ['EvictionRefused', 1],
    ]);
  });

  it.each([`${'a'.repeat(235)}.b`, 'a'.repeat(253), `${'a'.repeat(235)}-b`, 'x'])(
    'of a pod named %s has a name that the API accepts',
    async (name) => {
      const pod = podOf({ metadata: { namespace: 'shop', name, uid: 'u' } });
      tell({ order: { ...ORDER, pod } });
      tell({ order: { ...ORDER, pod }, outcome: { kind: 'refused', why: 'no' } });
      await requests(2);
      expect(server.store.all('events')).toHaveLength(2);
      expect(troubles).toEqual([undefined, undefined]);
    },
  );

  it("has its message truncated to the API's limit, without splitting a character", async () => {
    tell({ order: { ...ORDER, message: 'ä'.repeat(600) } });
    const [told] = (await requests()) as { readonly body: { readonly message: string } }[];
    expect(told?.body.message).toBe(`${'ä'.repeat(510)}…`);
    expect(Buffer.byteLength(told?.body.message ?? '')).toBe(1023);
  });
});

describe('a shortage', () => {
  const agent = { ...tickRecord().agent, evictions: 'on' } as const;

  it('sends one Event about the Node each time it begins', async () => {
    const { decision } = tickRecord();
    const over = { ...decision, thresholdsMet: [] };
    for (const one of [decision, decision, over, decision]) sink.tick?.(tickRecord({ agent, decision: one }));
    const told = await requests(2);
    expect(told).toMatchObject([
      {
        method: 'POST',
        path: '/api/v1/namespaces/default/events',
        body: {
          metadata: { namespace: 'default' },
          involvedObject: { apiVersion: 'v1', kind: 'Node', name: 'node-1', uid: 'node-1' },
          reason: 'EvictionThresholdMet',
          message: 'Attempting to reclaim memory',
          type: 'Warning',
        },
      },
      { method: 'PATCH', body: { count: 2 } },
    ]);
    expect(told[0]).not.toHaveProperty('body.metadata.annotations');
  });

  it('sends no Event if evictions are not enforced', async () => {
    sink.tick?.(tickRecord());
    sink.tick?.(tickRecord({ agent: { ...agent, mode: 'dry-run' } }));
    expect(await requests(0)).toEqual([]);
  });
});

describe('Events that cannot be sent', () => {
  it('without a permission are reported once, with the remedy and without the token', async () => {
    server.forbidden.add('create events');
    tell({});
    await expect.poll(() => troubles.length).toBe(1);
    expect(troubles).toEqual([
      `${client.name} does not let nodeqos (as ${AGENT}) create events; grant it the verb "create" on events in a ClusterRole (api.events needs create and patch)`,
    ]);
    expect(server.requests).toHaveLength(1);
    expect(JSON.stringify(troubles)).not.toContain(SECRET_TOKEN);
    server.forbidden.clear();
    tell({});
    await expect.poll(() => troubles.length).toBe(2);
    expect(troubles[1]).toBeUndefined();
  });

  it('are retried after a failure, and dropped if it persists', async () => {
    const busy = { kind: 'status', code: 503, reason: 'ServiceUnavailable', message: 'no' } as const;
    server.misbehave({ kind: 'drop' });
    server.misbehave(busy);
    tell({});
    await expect.poll(() => troubles.length).toBe(1);
    server.misbehave(busy, { times: 6 });
    tell({ outcome: { kind: 'refused', why: 'lost' } });
    tell({ outcome: { kind: 'still-there', why: 'told' } });
    await requests(3);
    expect(server.store.all('events').map(({ reason }) => reason)).toEqual(['Evicted', 'EvictionFailed']);
    expect(troubles).toEqual([
      undefined,
      `${client.name} failed to create events (status 503); check its log`,
      undefined,
    ]);
  });

  it('in a terminating namespace are dropped silently', async () => {
    const details = { causes: [{ reason: 'NamespaceTerminating', message: 'x' }] };
    server.misbehave({ kind: 'status', code: 403, reason: 'Forbidden', message: 'x', details });
    const gone = { kind: 'namespaces', name: 'shop' };
    server.misbehave({ kind: 'status', code: 404, reason: 'NotFound', message: 'x', details: gone });
    tell({});
    tell({});
    expect(await requests(2)).toHaveLength(2);
    expect(troubles).toEqual([undefined, undefined]);
  });

  it('block neither the caller nor a shutdown, and the oldest are dropped', async () => {
    server.misbehave({ kind: 'hang' }, { times: 1000 });
    for (let count = 0; count < 500; count += 1) {
      const pod = podOf({ metadata: { namespace: 'shop', name: `p${count}`, uid: `u${count}` } });
      tell({ order: { ...ORDER, pod } });
    }
    await expect.poll(() => server.requests.length).toBe(1);
    await sink.close();
    tell({});
    expect(server.requests).toHaveLength(1);
  });

  it('are dropped oldest first if the queue is full', { timeout: 600_000 }, async () => {
    server.misbehave({ kind: 'status', code: 500, reason: 'InternalError', message: 'x' });
    for (let count = 0; count < 150; count += 1) {
      const pod = podOf({ metadata: { namespace: 'shop', name: `p${count}`, uid: `u${count}` } });
      tell({ order: { ...ORDER, pod } });
    }
    // One wait for each Event: together their TLS handshakes can outlast any single one.
    for (let count = 0; count < 101; count += 1)
      await expect.poll(() => troubles.length).toBeGreaterThan(count);
    expect(server.store.all('events')).toHaveLength(101);
    const names = server.store
      .all('events')
      .map((event) => (event['involvedObject'] as { name: string }).name);
    expect(names).toContain('p0');
    expect(names).not.toContain('p49');
    expect(names).toContain('p50');
    expect(names).toContain('p149');
  });
});

it('are retried through a restart of the server that refuses all requests at first', async () => {
  for (const code of [503, 403]) server.misbehave({ kind: 'status', code, reason: '', message: '' });
  tell({});
  expect(await requests()).toHaveLength(3);
  expect(troubles).toEqual([undefined]);
});

it('OOM kills send Events in enforce mode: one per container, or about the Node if the pod is unknown', async () => {
  const pod = { namespace: 'shop', name: 'web', uid: 'u' };
  const kill = {
    kind: 'oom-kill',
    cgroup: 'kubepods',
    processes: 1,
    qosClass: 'Guaranteed',
    isInferred: false,
    pod,
    container: 'app',
  } as const;
  void sink.event({ event: kill, mode: 'dry-run', wallMs: WALL_MS });
  for (const event of [
    kill,
    { ...kill, container: 'proxy' },
    kill,
    { ...kill, pod: undefined, container: undefined },
  ]) {
    void sink.event({ event, mode: 'enforce', wallMs: WALL_MS });
  }
  const message = "the kernel's OOM killer killed 1 process of shop/web, container app";
  expect(await requests(4)).toMatchObject([
    { method: 'POST', body: { reason: 'OOMKilled', involvedObject: { kind: 'Pod', ...pod }, message } },
    { method: 'POST', body: { metadata: { annotations: { 'nodeqos.dev/container': 'proxy' } } } },
    { method: 'PATCH', body: { count: 2, message } },
    { method: 'POST', body: { involvedObject: { kind: 'Node', name: 'node-1' } } },
  ]);
});
