// A refused or late eviction of a pod of low priority must not change what the other pods do for the important one.
import { expect, it } from 'vitest';
import { noAnswer, refusal } from '#test/fakes/api-server/scripted-api.ts';
import { BUDGET, BUSY } from '#test/fakes/api-server/scripted-eviction.ts';
import { db, shipped, steady, untilAsked } from '#test/fakes/eviction/important-peak.ts';

it('a refused eviction of a leaking pod does not cause the eviction of a pod for which room was made earlier', async () => {
  const leak = steady('leak', 20, { mibPerSecond: 100, growsFromMs: 38_500 });
  const node = shipped(700, [db(60, { growsFromMs: 20_000, peakMib: 1750 }), leak, steady('batch', 800)]);
  node.protectedPods.add('leak');
  await node.runFor(55_000);
  expect([node.done.includes('POST leak'), node.evicted], node.story).toEqual([true, ['batch']]);
});

it.each([
  ['a budget', [20, BUDGET]],
  ['a hanging webhook', [30_000, BUSY]],
])(
  'if %s blocks the eviction of a low-priority leak, neither a pod that grew earlier and grows a little more nor an idle pod is evicted',
  async (_, answer) => {
    const leak = steady('leak', 20, { mibPerSecond: 80, growsFromMs: 40_000 });
    const node = shipped(600, [
      db(100, { growsFromMs: 12_000, peakMib: 1200 }),
      steady('batch', 800),
      leak,
      steady('idle', 300),
    ]);
    node.webhooks.set('leak', answer);
    await node.runFor(40_000);
    Object.assign(node.pod('db').racer, { mibPerSecond: 50, peakMib: 1400 });
    await node.runFor(14_000);
    expect(node.evicted, node.story).toEqual(['batch']);
  },
);

it.each([
  ['fails', noAnswer('the connection was reset')],
  ['is refused', BUDGET],
])('the eviction of the last pod of a group is retried if its request %s once', async (_, fault) => {
  const node = shipped(532, [
    db(50, { growsFromMs: 20_000, peakMib: 1250 }),
    steady('a', 215),
    steady('b', 205),
  ]);
  await node.runUntil(() => node.evicted.length === 1);
  node.faults = [fault];
  await node.runFor(18_000);
  expect(node.evicted, node.story).toEqual(['a', 'b']);
});

it('no more small pods are evicted if their group frees enough only together with a refused pod', async () => {
  const low = [
    steady('a', 200),
    steady('large', 2000, { requestMib: 1900 }),
    steady('c', 30),
    steady('d', 30),
  ];
  const node = shipped(532, [db(50, { growsFromMs: 20_000, peakMib: 1500 }), ...low]);
  node.protectedPods.add('large');
  await node.runFor(45_000);
  expect(node.evicted, node.story).toEqual(['a']);
});

const NAMESPACE_ENDS = refusal(403, {
  reason: 'Forbidden',
  details: { causes: [{ reason: 'NamespaceTerminating' }] },
});

it.each([
  ['its namespace is being deleted', { webhooks: new Map([['batch', [20, NAMESPACE_ENDS]]]) }],
  ['its deletion shows late', { listLagMs: 4000, readMs: 4000, kubeletMs: 5000 }],
  ['only the kubelet may end it', { mayKill: false, kubeletMs: 3600 }],
])(
  'a pod that peaks is not evicted while a low-priority leaking victim is slow to exit because %s',
  async (_, delay) => {
    const batch = steady('batch', 2000, { mibPerSecond: 11, growsFromMs: 20_000 });
    const node = Object.assign(shipped(392, [db(10, { growsFromMs: 20_000, peakMib: 700 }), batch]), delay);
    await untilAsked(node);
    await node.runFor(6000);
    expect(
      node.done.filter((what) => what.startsWith('POST')),
      node.story,
    ).toEqual(['POST batch']);
  },
);

it.each([
  ['a budget', [20, BUDGET]],
  ['a hanging webhook', [30_000, BUSY]],
])(
  'if %s blocks the eviction of a low-priority leak, no pod is evicted for another pod that has grown less',
  async (_, answer) => {
    const node = shipped(900, [
      db(50, { growsFromMs: 90_000, peakMib: 660 }),
      steady('leak', 100, { mibPerSecond: 15, growsFromMs: 60_000 }),
      ...['a', 'b', 'c'].map((name) => steady(name, 170, { priority: 500 })),
    ]);
    node.webhooks.set('leak', answer);
    node.stepMs = 50;
    for (let second = 0; second < 150; second += 1) await node.runFor(1000);
    expect([node.done.includes('POST leak'), node.evicted], node.story).toEqual([true, []]);
  },
);

it.each([
  [2000, 300],
  [900, 200],
  [900, 20],
])(
  'the growing pod is not evicted when a refused pod of %iMi refills at %i MiB/s after an OOM kill',
  async (peakMib, mibPerSecond) => {
    const node = shipped(600, [db(100, { growsFromMs: 60_000, peakMib: 1250 }), steady('batch', peakMib)]);
    node.protectedPods.add('batch');
    await node.runUntil(() => node.leftMib <= 0);
    node.pod('batch').racer.usedMib = 30;
    await node.runFor(1000);
    Object.assign(node.pod('batch').racer, { mibPerSecond, peakMib });
    await node.runFor(45_000);
    expect(node.evicted, node.story).toEqual([]);
  },
);

it('nodeqos keeps deferring to the kubelet if the refused pod dips below its request', async () => {
  const batch = steady('batch', 2010, { requestMib: 2000 });
  const node = shipped(500, [db(10, { growsFromMs: 90_000, peakMib: 895 }), batch]);
  node.protectedPods.add('batch');
  await node.runFor(132_000);
  node.pod('batch').racer.usedMib = 1995;
  await node.runFor(10_000);
  expect([node.done.includes('POST batch'), node.evicted], node.story).toEqual([true, []]);
});

it.each([
  ['keeps refusing for the whole group', false, []],
  ['recovers', true, ['a']],
])(
  'the growing pod is kept although it outgrows a group that was large enough when it was refused, if the budget %s',
  async (_, recovers, lost) => {
    const names = ['a', 'b', 'c'];
    const low = names.map((name) => steady(name, 150));
    const node = shipped(532, [db(50, { growsFromMs: 60_000, peakMib: 1000 }), ...low]);
    for (const name of names) node.protectedPods.add(name);
    await node.runFor(60_000);
    await untilAsked(node);
    await node.runFor(100);
    if (recovers) node.protectedPods.clear();
    await node.runFor(20_000);
    expect(node.evicted, node.story).toEqual(lost);
  },
);

it('four small pods can make room for growth that three do not cover, but at most three are evicted', async () => {
  const evictedAt = async (peakMib?: number) => {
    const low = ['a', 'b', 'c', 'd'].map((name) => steady(name, 95));
    const node = shipped(470, [db(40, { growsFromMs: 30_000, peakMib }), ...low]);
    await node.runFor(55_000);
    return node.evicted;
  };
  expect([await evictedAt(890), await evictedAt()]).toEqual([['a'], ['a', 'b', 'c', 'db']]);
});
