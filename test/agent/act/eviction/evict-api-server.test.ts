import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type ApiEvictorOptions, createApiEvictor } from '#agent/act/eviction/evict-api.ts';
import type { EvictionOutcome } from '#agent/model/eviction.ts';
import type { ApiClient } from '#agent/peers/api/api-client.ts';
import { AGENT, clientOf, SECRET_TOKEN } from '#test/fakes/api-server/agent-client.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';
import { Evictions } from '#test/fakes/api-server/eviction.ts';
import { REMEDY } from '#test/fakes/api-server/scripted-eviction.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { FastClock } from '#test/fakes/clocks/fast-clock.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';

const CACHE = { namespace: 'shop', name: 'cache', uid: 'u1' };
const POD = '/api/v1/namespaces/shop/pods/cache';
/** A second of the evictor's takes 20 ms. */
const clock = new FastClock(50);
let server: ApiServer;
let client: ApiClient;
let forget: () => void;
let evictions: Evictions;

beforeEach(async () => {
  server = new ApiServer();
  await server.start();
  evictions = new Evictions(server);
  // Its deadline is no part of these cases: it would pass fifty times too fast.
  ({ client, forget } = await clientOf(server, new FastClock(1)));
  server.store.put('pods', { metadata: CACHE });
});

afterEach(async () => {
  forget();
  await server.stop();
});

async function evicted(
  more: Partial<ApiEvictorOptions> = {},
  gracePeriodSeconds = 1,
  overridesBudgets = () => false,
): Promise<EvictionOutcome> {
  const evictor = createApiEvictor({ client, clock, ...more });
  const target = { pod: podOf({ metadata: CACHE }), place: undefined, gracePeriodSeconds, overridesBudgets };
  return await evictor.evict(target, new AbortController().signal);
}

function writes(): readonly string[] {
  return server.requests
    .filter(({ method }) => method !== 'GET')
    .map(({ method, path }) => `${method} ${path}`);
}

describe('against a fake API server, the API evictor', () => {
  it('evicts a pod with its grace period, using one POST and then only GETs of that pod', async () => {
    expect(await evicted({}, 30)).toEqual({ kind: 'gone' });
    expect(evictions.told).toEqual([
      { pod: 'shop/cache', uid: 'u1', way: 'evicted', gracePeriodSeconds: 30 },
    ]);
    expect(server.requests[0]).toMatchObject({
      method: 'POST',
      path: `${POD}/eviction`,
      query: {},
      user: AGENT,
      body: {
        apiVersion: 'policy/v1',
        kind: 'Eviction',
        metadata: { name: 'cache', namespace: 'shop', labels: { 'app.kubernetes.io/managed-by': 'nodeqos' } },
        deleteOptions: { gracePeriodSeconds: 30, preconditions: { uid: 'u1' } },
      },
    });
    expect(server.requests[0]?.headers['content-type']).toBe('application/json');
    expect(new Set(server.requests.slice(1).map(({ method, path }) => `${method} ${path}`))).toEqual(
      new Set([`GET ${POD}`]),
    );
    expect(server.store.get('pods', 'cache', 'shop')).toBeUndefined();
  });

  it('leaves a pod alone that was recreated under the same name', async () => {
    server.store.remove('pods', 'cache', 'shop');
    server.store.put('pods', { metadata: { ...CACHE, uid: 'u2' } });
    expect(await evicted()).toEqual({ kind: 'gone', wasAlreadyDeleted: true });
    expect(evictions.told).toEqual([]);
    expect(server.store.get('pods', 'cache', 'shop')?.metadata).toMatchObject({ uid: 'u2' });
    expect(server.store.get('pods', 'cache', 'shop')?.metadata).not.toHaveProperty('deletionTimestamp');
  });

  it('treats the victim as gone if it is recreated while the evictor waits', async () => {
    evictions.kubeletMs = undefined;
    const outcome = evicted({}, 30);
    await expect.poll(() => evictions.told.length).toBe(1);
    server.store.remove('pods', 'cache', 'shop');
    server.store.put('pods', { metadata: { ...CACHE, uid: 'u2' } });
    expect(await outcome).toEqual({ kind: 'gone' });
    expect(evictions.told).toHaveLength(1);
  });

  it("reports a budget's refusal with its message, and leaves the pod alone", async () => {
    evictions.budgets.push({ name: 'cache-budget', needed: 2, healthy: 2, pods: ['shop/cache'] });
    expect(await evicted()).toEqual({
      kind: 'refused',
      why: `a PodDisruptionBudget refuses it: The disruption budget cache-budget needs 2 healthy pods and has 2 currently; ${REMEDY}`,
      budget: {},
    });
    expect(evictions.told).toEqual([]);
    expect(server.store.get('pods', 'cache', 'shop')?.metadata).not.toHaveProperty('deletionTimestamp');
  });

  it('deletes with the same grace period and UID under budgetRefused: delete', async () => {
    evictions.budgets.push({ name: 'b', needed: 2, healthy: 2, pods: ['shop/cache'] });
    // Setting the condition has a short deadline, which must not pass on a busy machine.
    const slow = new FastClock(0.1);
    expect(await evicted({ clock: slow }, 20, () => true)).toEqual({ kind: 'gone' });
    expect(writes()).toEqual([`POST ${POD}/eviction`, `PATCH ${POD}/status`, `DELETE ${POD}`]);
    expect(evictions.told).toEqual([
      { pod: 'shop/cache', uid: 'u1', way: 'deleted', gracePeriodSeconds: 20 },
    ]);
  });

  it('treats two budgets on one pod as a refusal', async () => {
    for (const name of ['a', 'b'])
      evictions.budgets.push({ name, needed: 0, healthy: 9, pods: ['shop/cache'] });
    expect(await evicted()).toEqual({
      kind: 'refused',
      why: `a PodDisruptionBudget refuses it: This pod has more than one PodDisruptionBudget, which the eviction subresource does not support; ${REMEDY}`,
      budget: {},
    });
  });

  it('names the missing permission, and never the token', async () => {
    server.forbidden.add('create pods/eviction');
    const outcome = await evicted();
    expect(outcome).toEqual({
      kind: 'unreachable',
      why: `${client.name} does not let nodeqos (as ${AGENT}) create pods/eviction; grant it the verb "create" on pods/eviction in a ClusterRole`,
    });
    server.tokens.clear();
    const unknown = await evicted();
    expect(unknown).toMatchObject({ kind: 'unreachable' });
    expect(JSON.stringify([outcome, unknown])).not.toContain(SECRET_TOKEN);
  });

  it('succeeds on the third attempt after a dropped connection and a 429', async () => {
    server.misbehave({ kind: 'drop' }, { verb: 'create' });
    server.misbehave(
      { kind: 'status', code: 429, reason: 'TooManyRequests', message: 'busy' },
      { verb: 'create' },
    );
    server.misbehave(
      { kind: 'status', code: 500, reason: 'InternalError', message: 'no leader' },
      { verb: 'get' },
    );
    expect([await evicted(), await evicted(), await evicted()].map(({ kind }) => kind)).toEqual([
      'unreachable',
      'unreachable',
      'gone',
    ]);
    expect(writes()).toHaveLength(3);
    expect(evictions.told).toHaveLength(1);
  });

  it('reports a server that is down as unreachable', async () => {
    await server.stop();
    // This clock stands still, so that a busy machine cannot make the server seem slow.
    expect(await evicted({ clock: new FakeClock() })).toEqual({
      kind: 'unreachable',
      isUnanswered: true,
      why: `${client.name} refused the connection; check the address, and that it is running`,
    });
  });

  it('reports whether finalizers or the kubelet keep a pod from going away', async () => {
    server.store.put('pods', { metadata: { ...CACHE, finalizers: ['shop.example/drain'] } });
    expect(await evicted({ terminationTimeoutMs: 4000 })).toMatchObject({
      kind: 'still-there',
      why: expect.stringContaining('it waits for its finalizers shop.example/drain') as string,
    });
    evictions.kubeletMs = undefined;
    server.store.put('pods', { metadata: CACHE });
    expect(await evicted({ terminationTimeoutMs: 4000 })).toMatchObject({
      kind: 'still-there',
      why: expect.stringContaining('its kubelet has not confirmed that') as string,
    });
    expect(evictions.told.map(({ gracePeriodSeconds }) => gracePeriodSeconds)).toEqual([1, 1]);
  });
});
