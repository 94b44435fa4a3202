import { describe, expect, it } from 'vitest';
import { createApiEvictor } from '#agent/act/eviction/evict-api.ts';
import type { PendingEviction } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Evictor } from '#agent/ports.ts';
import { answered, podNotFound, type ScriptedAnswer, ScriptedApi } from '../fakes/api-server/scripted-api.ts';
import { BUDGET, NEEDED, REMEDY } from '../fakes/api-server/scripted-eviction.ts';
import type { FakeClock } from '../fakes/clocks/fake-clock.ts';
import { container, podOf } from '../fakes/cluster/pods.ts';
import { hard, soft } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { ShortNode } from '../fakes/eviction/short-node.ts';

const MI = 1024n * 1024n;
const THRESHOLD = hard('memory.available', '100Mi');

function pod(name: string, more: Partial<Pod> = {}): Pod {
  return { ...podOf({ metadata: { namespace: 'shop', name, uid: `uid-${name}` } }), ...more };
}

const TERMINATING = answered({ metadata: { uid: 'uid-web', deletionTimestamp: '2026-03-04T05:06:08Z' } });

/** A node whose API server answers so, and everything that it was asked. */
function nodeWith(answer: (request: string) => ScriptedAnswer): { node: ShortNode; asked: string[] } {
  const asked: string[] = [];
  const evictor = (clock: FakeClock): Evictor => {
    const client = new ScriptedApi(clock, ({ method, path }) => {
      const request = `${method} ${path.slice('/api/v1/namespaces/shop/pods/'.length)}`;
      asked.push(request);
      return answer(request);
    });
    return createApiEvictor({ client, clock });
  };
  return { node: new ShortNode(evictor), asked };
}

describe('when a disruption budget refuses the first candidate, the agent', () => {
  it('evicts the next pod at the next tick, and retries the first when no other is left', async () => {
    const { node } = nodeWith((request) => {
      if (request === 'POST web/eviction') return BUDGET;
      return request.startsWith('POST') ? answered({}, 201) : podNotFound('x');
    });
    node.pods = [pod('web'), pod('db'), pod('job')];
    node.used = new Map([
      ['uid-web', 300n * MI],
      ['uid-db', 200n * MI],
      ['uid-job', 100n * MI],
    ]);
    await node.look(0);
    await node.look(1);
    node.pods = [pod('web'), pod('job')];
    // What db has used is back, and it was not enough.
    node.available = '99Mi';
    await node.look(15);
    node.pods = [pod('web')];
    await node.look(16);
    expect(node.told).toEqual([
      'evicting web',
      `refused web: a PodDisruptionBudget refuses it: ${NEEDED}; ${REMEDY}`,
      'evicting db',
      'gone db',
      'evicting job',
      'gone job',
    ]);
    await node.look(30);
    expect(node.told.slice(6)).toEqual(['evicting web']);
    const second = node.events.find((event) => event.kind === 'evicting' && event.order.pod.name === 'db');
    expect(second?.kind === 'evicting' ? second.order.candidates : []).toMatchObject([
      {
        name: 'web',
        evictable: false,
        why: 'skipped: it is in backoff after a failed eviction (eviction.backOff); uses 300Mi and has no request; priority 0',
      },
      { name: 'db', evictable: true },
      { name: 'job', evictable: true },
    ]);
  });
});

describe('an API eviction that an earlier agent run began', () => {
  const left: PendingEviction = {
    ...{ namespace: 'shop', name: 'web', uid: 'uid-web', evictedAtMs: 1000, gracePeriodSeconds: 20 },
    usage: { memoryWorkingSetBytes: 300n * MI },
    unfinished: {
      trigger: { kind: 'threshold', threshold: THRESHOLD, available: 50n * MI, capacity: 1024n * MI },
    },
  };

  it('is awaited and not requested again, although it has no cgroup in the tree', async () => {
    let isThere = true;
    const { node, asked } = nodeWith(() => (isThere ? TERMINATING : podNotFound('web')));
    node.inode = undefined;
    node.pods = [pod('web', { terminating: true }), pod('db')];
    node.turn.adopt({ pending: [left] });
    await node.look(5);
    isThere = false;
    await node.look(7);
    await node.look(8);
    expect(node.told).toEqual(['gone web']);
    expect(new Set(asked)).toEqual(new Set(['GET web']));
  });

  it.each([
    ['is not requested once the shortage is over', '15Gi', []],
    ['is decided again while the shortage lasts', '50Mi', ['POST web/eviction']],
  ])('and that never reached the server %s', async (_, available, requests) => {
    const { node, asked } = nodeWith(() => podNotFound('web'));
    node.available = available;
    node.pods = [pod('web')];
    node.used = new Map([['uid-web', 300n * MI]]);
    node.turn.adopt({ pending: [left] });
    await node.look(5);
    expect(node.told[0]).toMatch(/^refused web: .* decides again$/);
    expect(asked).toEqual(requests);
  });

  it('is awaited even if its pod has since become protected, because it cannot be undone', async () => {
    const { node, asked } = nodeWith(() => podNotFound('web'));
    node.pods = [pod('web', { terminating: true, priority: 2_000_000_000 })];
    node.turn.adopt({ pending: [left] });
    await node.look(5);
    await node.look(6);
    expect(node.told).toEqual(['gone web']);
    expect(asked).toEqual(['GET web']);
  });

  it('is resumed by the API evictor, but not by the cgroup evictor, if the cgroup of its pod has been recreated', async () => {
    const placed = {
      ...left,
      unfinished: { ...left.unfinished, place: { cgroup: 'kubepods/poduid-web', inode: 6n } },
    };
    const { node, asked } = nodeWith(() => podNotFound('web'));
    node.pods = [pod('web', { terminating: true })];
    node.turn.adopt({ pending: [placed as PendingEviction] });
    await node.look(5);
    expect(asked).toEqual(['GET web']);
    const called: string[] = [];
    const other = new ShortNode(() => ({
      name: 'cgroup',
      evict: ({ pod: { name } }) => {
        called.push(name);
        return Promise.resolve({ kind: 'gone' });
      },
    }));
    other.pods = [pod('web')];
    other.turn.adopt({ pending: [placed as PendingEviction] });
    await other.look(5);
    await other.look(6);
    expect(called).toEqual([]);
    expect(other.told).toEqual(['gone web']);
  });

  it('is not resumed by the cgroup evictor if its pod has since become protected', async () => {
    const node = new ShortNode(() => ({ name: 'cgroup', evict: () => Promise.resolve({ kind: 'gone' }) }));
    node.policy = policyOf([THRESHOLD], { protected: { namespaces: ['shop'], labels: new Map() } });
    node.pods = [pod('web')];
    node.turn.adopt({ pending: [left] });
    await node.look(5);
    expect(node.told).toEqual([expect.stringMatching(/^refused web: .*protects the namespace shop/)]);
  });

  it('is not resumed by an evictor that knows pods only by their cgroups', async () => {
    const called: string[] = [];
    const node = new ShortNode(() => ({
      name: 'cgroup',
      evict: ({ pod: { name } }) => {
        called.push(name);
        return Promise.resolve({ kind: 'gone' });
      },
    }));
    node.available = '15Gi';
    node.pods = [pod('web', { terminating: true })];
    node.used = new Map([['uid-web', 300n * MI]]);
    node.turn.adopt({ pending: [left] });
    await node.look(5);
    await node.look(6);
    expect(called).toEqual([]);
    expect(node.turn.pending.map(({ name }) => name)).toEqual(['web']);
  });
});

describe('a pod that stays terminating', () => {
  it('causes no eviction of another pod, even when its own eviction is repeated', async () => {
    const { node } = nodeWith(() => TERMINATING);
    node.available = '-1Gi';
    node.pods = [pod('web')];
    node.used = new Map([
      ['uid-web', 300n * MI],
      ['uid-db', 200n * MI],
    ]);
    await node.look(0);
    node.pods = [pod('web', { terminating: true }), pod('db')];
    for (const second of [10, 40, 41, 110, 111]) await node.look(second);
    expect(node.told.filter((line) => line.startsWith('evicting'))).toEqual(['evicting web', 'evicting web']);
  });

  it('keeps its grace period once it is within its request, although it is counted with its peak usage', async () => {
    const node = new ShortNode(() => ({ name: 'cgroup', evict: () => new Promise(() => undefined) }));
    node.policy = policyOf([soft('memory.available', '1Gi', 0), THRESHOLD], {
      maxPodGracePeriodSeconds: 600,
    });
    node.available = '900Mi';
    const { containers } = podOf({ spec: { containers: [container('main', { memory: '256Mi' })] } });
    node.pods = [pod('web', { containers }), pod('leak')];
    node.used = new Map([['uid-web', 3000n * MI]]);
    await node.look(0);
    node.available = '99Mi';
    node.used = new Map([
      ['uid-web', 200n * MI],
      ['uid-leak', 2000n * MI],
    ]);
    await node.look(60);
    expect(node.told).toEqual(['evicting web', 'evicting leak']);
  });
});

describe('an eviction that begins', () => {
  it('is saved with its trigger even if the pod has no cgroup', async () => {
    const { node } = nodeWith((request) => (request.startsWith('POST') ? answered({}, 201) : TERMINATING));
    node.inode = undefined;
    node.pods = [pod('web')];
    node.used = new Map([['uid-web', 300n * MI]]);
    await node.look(0);
    expect(node.saved).toMatchObject([{ name: 'web', unfinished: { trigger: { kind: 'threshold' } } }]);
    expect(node.saved[0]?.unfinished?.place).toBeUndefined();
  });
});
