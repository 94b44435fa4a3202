import { describe, expect, it } from 'vitest';
import { createApiEvictor } from '#agent/act/eviction/evict-api.ts';
import type { ApiAnswer } from '#agent/peers/api/api-client.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import {
  answered,
  noAnswer,
  refusal,
  type ScriptedAnswer,
  ScriptedApi,
} from '#test/fakes/api-server/scripted-api.ts';
import { BUSY, DYING, GONE, POD, play, TOLD, there } from '#test/fakes/api-server/scripted-eviction.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';

describe('the API evictor', () => {
  it('is named api', () => {
    const clock = new FakeClock();
    const client = new ScriptedApi(clock, () => TOLD);
    expect(createApiEvictor({ client, clock }).name).toBe('api');
  });

  it('sends grace period and UID to the API server, and polls until the pod is gone', async () => {
    const { outcome, api, asked } = await play({ grace: 30, look: [DYING, DYING, DYING, GONE] });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(asked).toEqual(['POST/eviction 0', 'GET 0', 'GET 0.2', 'GET 0.6', 'GET 1.4']);
    expect(api.requests[0]).toEqual({
      atMs: 0,
      method: 'POST',
      path: `${POD}/eviction`,
      body: {
        apiVersion: 'policy/v1',
        kind: 'Eviction',
        metadata: { name: 'cache', namespace: 'shop', labels: { 'app.kubernetes.io/managed-by': 'nodeqos' } },
        deleteOptions: { gracePeriodSeconds: 30, preconditions: { uid: 'u1' } },
      },
    });
    expect(api.requests[1]).toEqual({ atMs: 0, method: 'GET', path: POD });
  });

  it.each([{ name: '..' }, { name: '.' }, { namespace: '..' }])(
    'refuses, without a request, a pod whose metadata %j would change the URL path',
    async (metadata) => {
      const { outcome, asked } = await play({ metadata });
      expect([outcome?.kind, asked]).toEqual(['refused', []]);
    },
  );

  it('never sends a grace period of 0, which would remove the API object while the pod still runs', async () => {
    const { api } = await play({ grace: 0 });
    expect(api.requests[0]?.body).toMatchObject({ deleteOptions: { gracePeriodSeconds: 1 } });
  });

  it.each<[string, ApiAnswer]>([
    ['the API returns 404', GONE],
    [
      'its namespace is gone',
      refusal(404, { reason: 'NotFound', details: { name: 'shop', kind: 'namespaces' } }),
    ],
    ['another pod has its name', there({ uid: 'u2' })],
    [
      'all its containers have ended, and a finalizer holds the object',
      there({ finalizers: ['a/b'] }, 'Failed'),
    ],
    ['it has succeeded', there({}, 'Succeeded')],
  ])('treats the pod as gone when %s', async (_, look) => {
    expect((await play({ look: [look] })).outcome).toMatchObject({ kind: 'gone' });
  });

  it('reports the pod as already deleted if the eviction returns 404', async () => {
    const { outcome, asked } = await play({ tell: [GONE] });
    expect(outcome).toEqual({ kind: 'gone', wasAlreadyDeleted: true });
    expect(asked).toEqual(['POST/eviction 0']);
  });

  it('never touches a pod of the same name with another UID', async () => {
    const { outcome, asked } = await play({
      tell: [refusal(409, { message: 'uid' })],
      look: [there({ uid: 'u2' })],
    });
    expect(outcome).toEqual({ kind: 'gone', wasAlreadyDeleted: true });
    expect(asked).toEqual(['POST/eviction 0', 'GET 0']);
  });

  it('reports a 409 for the same pod as unreachable, not as a refusal', async () => {
    const { outcome, asked } = await play({
      tell: [refusal(409, { message: 'busy' }), TOLD],
      look: [there(), GONE],
    });
    expect(outcome).toEqual({ kind: 'unreachable', why: 'busy' });
    expect(asked).toEqual(['POST/eviction 0', 'GET 0']);
  });

  it('only waits for a pod that is already terminating, as after a restart of the agent', async () => {
    const metadata = { deletionTimestamp: '2026-03-04T05:06:08Z' };
    const { outcome, asked } = await play({ metadata, look: [DYING, GONE] });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(asked).toEqual(['GET 0', 'GET 0.2']);
  });

  it('waits for the namespace controller to delete a pod in a terminating namespace', async () => {
    const details = {
      causes: [{ reason: 'NamespaceTerminating', message: 'namespace shop is being terminated' }],
    };
    const tell = [refusal(403, { details })];
    expect(await play({ tell, look: [there(), DYING, GONE] })).toMatchObject({
      outcome: { kind: 'gone' },
      asked: ['POST/eviction 0', 'GET 0', 'GET 0.2', 'GET 0.6'],
      deletedAtMs: [200],
    });
    expect(await play({ tell, look: [there()] })).toMatchObject({
      outcome: {
        kind: 'still-there',
        why: 'the API server accepted it, and after 30 s the pod is not terminating',
      },
      deletedAtMs: [],
    });
  });

  it.each<[string, readonly ScriptedAnswer[], string, readonly number[]]>([
    ['a kill at once if the pod is terminating', [DYING, GONE], 'gone', [0]],
    [
      'a kill only once the pod has been read as terminating',
      [refusal(500), DYING, DYING, GONE],
      'gone',
      [200],
    ],
    ['no kill if the pod cannot be read', [refusal(500)], 'unreachable', []],
    ['no kill if the 201 deleted nothing', [there()], 'refused', []],
  ])('after an accepted eviction, allows %s', async (_, look, kind, deletedAtMs) => {
    expect(await play({ look })).toMatchObject({ outcome: { kind }, deletedAtMs });
  });

  it.each<[string, PlainRecord, string]>([
    ['has no UID', { uid: null }, 'it has no UID, so it cannot be identified at the API server'],
    [
      'is static',
      { annotations: { 'kubernetes.io/config.source': 'file' } },
      'it is a static pod: only removing its manifest stops it',
    ],
    [
      'is the mirror of a static pod',
      { annotations: { 'kubernetes.io/config.mirror': 'abc' } },
      'it is a static pod: only removing its manifest stops it',
    ],
  ])('refuses a pod that %s, and makes no request', async (_, metadata, why) => {
    const { outcome, asked } = await play({ metadata });
    expect(outcome).toEqual({ kind: 'refused', why });
    expect(asked).toEqual([]);
  });

  it.each<[string, ApiAnswer, string]>([
    [
      'a webhook denies the eviction with 429',
      refusal(429, { message: 'admission webhook "vm" denied the request: migrating' }),
      'the API server at https://10.0.0.1:443 denied the request: admission webhook "vm" denied the request: migrating',
    ],
    [
      'an admission webhook is down',
      refusal(500, { message: 'Internal error occurred: failed calling webhook "drain": no endpoints' }),
      'the API server at https://10.0.0.1:443 cannot admit it: Internal error occurred: failed calling webhook "drain": no endpoints',
    ],
    [
      'admission forbids the eviction',
      refusal(403, { message: 'admission webhook "keep.example" denied the request: no.' }),
      'the API server at https://10.0.0.1:443 denied the request: admission webhook "keep.example" denied the request: no',
    ],
    [
      'the server answers 422',
      refusal(422, { message: 'x'.repeat(301) }),
      `the API server rejects it: ${'x'.repeat(300)}…`,
    ],
    [
      'the server answers 400',
      { status: 400, body: 'no' },
      'the API server rejects it: the server returned status 400',
    ],
  ])('reports a refusal at once if %s', async (_, answer, why) => {
    const { outcome, asked } = await play({ tell: [answer] });
    expect(outcome).toEqual({ kind: 'refused', why });
    expect(asked).toEqual(['POST/eviction 0']);
  });
});

describe('a failing API server', () => {
  it.each<[string, ScriptedAnswer, string]>([
    [
      'a 403 from RBAC',
      refusal(403, {
        message: 'pods "cache" is forbidden: User "n" cannot create resource "pods/eviction" in API group ""',
      }),
      'the API server at https://10.0.0.1:443 does not let nodeqos (as n) create pods/eviction; grant it the verb "create" on pods/eviction in a ClusterRole',
    ],
    [
      'a 403 without a body',
      { status: 403, body: undefined },
      'the API server at https://10.0.0.1:443 does not let nodeqos create pods/eviction; grant it the verb "create" on pods/eviction in a ClusterRole',
    ],
    [
      'a 401',
      refusal(401),
      'the API server at https://10.0.0.1:443 does not accept a token; replace it with a current one that this cluster has issued',
    ],
    ['a 408 from a proxy', { status: 408, body: undefined }, 'the server returned status 408'],
    ['a 503', refusal(503, { message: 'etcdserver: leader changed' }), 'etcdserver: leader changed'],
    ['a 429', BUSY, 'too many requests, please try again later'],
    ['a 404 without a Status body', { status: 404, body: undefined }, 'the server returned status 404'],
    [
      'no answer',
      noAnswer('the API server at https://10.0.0.1:443 did not answer within 10 s'),
      'the API server at https://10.0.0.1:443 did not answer within 10 s',
    ],
  ])('gives the outcome unreachable, not refused, for %s', async (failure, answer, why) => {
    const { outcome, asked } = await play({ tell: [answer], look: [there()] });
    expect(asked.filter((one) => !one.startsWith('GET'))).toEqual(['POST/eviction 0']);
    const isUnanswered = failure === 'no answer' || undefined;
    expect(outcome).toEqual({ kind: 'unreachable', why, isUnanswered });
  });

  it.each([
    ['a broken connection', noAnswer('the connection was reset')],
    ['a gateway timeout', refusal(504)],
  ])('that deleted the pod before %s still gives the outcome gone', async (_, answer) => {
    const { outcome, deletedAtMs } = await play({ tell: [answer], look: [DYING, DYING, GONE] });
    expect([outcome, deletedAtMs]).toEqual([{ kind: 'gone' }, [0]]);
  });

  it('has its Retry-After delay included in the outcome', async () => {
    const { outcome } = await play({ tell: [{ ...BUSY, retryAfterMs: 20_000 }] });
    expect(outcome).toMatchObject({ kind: 'unreachable', retryAfterMs: 20_000 });
  });

  it('does not stop the polling until the pod is seen gone', async () => {
    const { outcome } = await play({
      look: [noAnswer('it is away'), refusal(500), answered('no pod'), GONE],
    });
    expect(outcome).toEqual({ kind: 'gone' });
  });
});

describe('an evicted pod that does not go away', () => {
  it.each<[string, ScriptedAnswer, number, string]>([
    [
      'its finalizers',
      there({ deletionTimestamp: '2026-03-04T05:06:08Z', finalizers: ['shop.example/drain', 'b/c'] }),
      30_000,
      'after 30 s it waits for its finalizers shop.example/drain, b/c',
    ],
    [
      'its kubelet',
      DYING,
      30_000,
      'it was due to terminate by 2026-03-04T05:06:08Z, and after 30 s its kubelet has not confirmed that',
    ],
  ])('is reported as still there, waiting for %s', async (_, look, endedAtMs, why) => {
    expect(await play({ look: [look] })).toMatchObject({ outcome: { kind: 'still-there', why }, endedAtMs });
  });

  it.each<[string, ScriptedAnswer, number, string]>([
    [
      'a server that does not answer',
      noAnswer('the API server is away'),
      30_000,
      'its status is unknown: the API server is away',
    ],
    [
      'a 403, as after a restart of the server',
      refusal(403),
      30_000,
      'its status is unknown: the API server at https://10.0.0.1:443 does not let nodeqos get pods; grant it the verb "get" on pods in a ClusterRole',
    ],
  ])(
    'gives the outcome unreachable if its status cannot be read because of %s',
    async (_, look, endedAtMs, why) => {
      const played = await play({ look: [look] });
      expect(played.outcome).toEqual({ kind: 'unreachable', why, wasAccepted: true });
      expect(played.endedAtMs).toBe(endedAtMs);
    },
  );

  it('is awaited for its grace period plus 29 s', async () => {
    const { endedAtMs } = await play({ look: [DYING], grace: 60 });
    expect(endedAtMs).toBe(89_000);
  });
});

describe('when the agent stops during an API eviction', () => {
  it('before the API server answers, the pod is reported as still there and no more requests are sent', async () => {
    const { outcome, asked } = await play({ tell: ['hangs'], abortAtMs: 300 });
    expect(outcome).toEqual({
      kind: 'still-there',
      why: 'the agent stopped before the API server had answered',
    });
    expect(asked).toEqual(['POST/eviction 0']);
  });

  it('after the eviction was accepted, the pod is reported as still there', async () => {
    const { outcome } = await play({ look: [DYING], abortAtMs: 700 });
    expect(outcome).toEqual({
      kind: 'still-there',
      why: 'the agent stopped before it was gone',
    });
  });

  it('a pod that was gone at the last poll is reported as gone', async () => {
    const { outcome } = await play({ look: [DYING, GONE], abortAtMs: 250 });
    expect(outcome).toEqual({ kind: 'gone' });
  });
});
