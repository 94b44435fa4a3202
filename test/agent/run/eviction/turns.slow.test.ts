// Whatever holds up the eviction of a pod of lower priority, that pod keeps its turn, and the shortage keeps its cause.
import { describe, expect, it } from 'vitest';
import { noAnswer } from '#test/fakes/api-server/scripted-api.ts';
import { BUDGET, BUSY } from '#test/fakes/api-server/scripted-eviction.ts';
import { hard, readingsOf } from '#test/fakes/eviction/eviction.ts';
import { db, shipped, steady, untilAsked } from '#test/fakes/eviction/important-peak.ts';

describe('beside a slow kubelet, small pods are evicted in order and the growing pod is kept', () => {
  it.each([
    ['an eviction that is accepted after 3 s', 3000, 4500, 700],
    ['a victim that takes 8 s to stop', 20, 8000, 690],
  ])('with %s', async (_, answerMs, kubeletMs, peakMib) => {
    const small = [steady('a', 65), steady('b', 64), steady('c', 63)];
    const node = shipped(252, [db(10, { peakMib, growsFromMs: 20_000 }), ...small]);
    node.kubeletMs = kubeletMs;
    node.webhooks.set('a', [answerMs]);
    await node.runFor(50_000);
    expect(node.evicted.join(), node.story).toMatch(/^a(,b(,c)?)?$/);
  });
});

it('the growing pod is not evicted in place of a pod that eviction.limits.perOwner holds back', async () => {
  const node = shipped(252, [
    db(10, { peakMib: 680, growsFromMs: 20_000 }),
    steady('batch', 700, { requestMib: 650 }),
  ]);
  const recent = [{ key: 'predecessor', atMs: 0, owner: 'Job shop/batch', isSuccessor: true }];
  node.pendingText = JSON.stringify({ schemaVersion: 1, bootId: null, pending: [], recent });
  node.policy = { ...node.policy, limits: { ...node.policy.limits, perOwner: 1 } };
  const { pods } = node.reader;
  const listed = pods(0).pods?.map((one) =>
    one.name === 'batch' ? { ...one, controllerKind: 'Job', controllerName: 'batch' } : one,
  );
  node.reader.pods = () => ({ pods: listed, ageMs: 0 });
  await node.runFor(50_000);
  expect(node.evicted, node.story).toEqual([]);
  expect(node.lines.join()).toContain('perOwner');
});

it('no pod is evicted if a large pod is missing from the list while the API server is down', async () => {
  const node = shipped(252, [db(10, { peakMib: 680, growsFromMs: 20_000 }), steady('batch', 300)]);
  const { pods, signals } = node.reader;
  const kubepods = readingsOf({
    'allocatableMemory.available': { available: 1000n << 20n, capacity: 2400n << 20n },
  });
  node.reader.unlistedPods = () => 1;
  node.reader.pods = (atMs) => ({ ...pods(atMs), ageMs: 1000 });
  node.reader.signals = (atMs) => ({
    ...signals(atMs),
    readings: new Map([...signals(atMs).readings, ...kubepods]),
  });
  await node.runFor(50_000);
  expect(node.evicted, node.story).toEqual([]);
});

it('no further pod is evicted if the API server carried out a request although the connection broke', async () => {
  const node = shipped(252, [db(5, { peakMib: 680, growsFromMs: 30_000 }), steady('batch', 700)]);
  Object.assign(node, { mayKill: false, policy: { ...node.policy, neverKills: true } });
  node.faults = Array.from({ length: 50 }, () => noAnswer('the connection was reset'));
  await untilAsked(node);
  await node.runFor(200);
  node.faults = [];
  node.pod('batch').racer.endsAtMs = node.clock.nowMs() + 2000;
  await node.runFor(10_000);
  expect(node.evicted, node.story).toEqual([]);
  expect(node.lines.join()).toContain('shop/batch is making room for shop/db');
});

it('a pod that was refused in an earlier shortage is first again in the next', async () => {
  const node = shipped(400, [
    db(50, { peakMib: 790 }),
    steady('batch', 1500),
    steady('api', 700, { priority: 500, requestMib: 800 }),
  ]);
  node.protectedPods.add('batch');
  await untilAsked(node);
  await node.runFor(2000);
  Object.assign(node.pod('db').racer, { usedMib: 500, mibPerSecond: 0 });
  node.protectedPods.clear();
  await node.runFor(1000);
  node.pod('api').racer.usedMib = 820;
  node.pod('batch').racer.usedMib = 1000;
  node.stepMs = 500;
  for (let minutes = 0; minutes < 10; minutes += 2) await node.runFor(120_000);
  node.stepMs = 20;
  Object.assign(node.pod('db').racer, { mibPerSecond: 50, peakMib: 1200 });
  await node.runFor(30_000);
  expect(node.evicted, node.story).toEqual(['batch']);
});

it.each([
  ['its volume is unmounted after 12 s', { hasVolume: true, kubeletMs: 16_000 }, { unmountMs: 12_000 }],
  ['the kubelet needs 40 s', { kubeletMs: 40_000 }, { mayKill: false }],
  ['it is stuck in the kernel', { isStuck: true }, {}],
])(
  'no other pod is evicted while a victim is slow to free its memory because %s',
  async (_, batch, settings) => {
    const racers = [db(100, { growsFromMs: 20_000, peakMib: 800 }), steady('batch', 2000, batch)];
    const node = Object.assign(shipped(420, racers), settings);
    await node.runFor(70_000);
    expect(node.evicted, node.story).toEqual(['batch']);
  },
);

it.each([
  [1000, 260_000],
  [2000, 220_000],
])(
  'while deferring to the kubelet, no pod is evicted for the earlier growth of another pod of priority %i',
  async (priority, growsFromMs) => {
    const node = shipped(1420, [
      db(100, { name: 'idle', priority, growsFromMs: 200_000, peakMib: 1500 }),
      db(100, { usedMib: 1000, requestMib: 1000, growsFromMs, peakMib: 1300 }),
      steady('batch', 600),
    ]);
    node.protectedPods.add('batch');
    node.stepMs = 100;
    for (const ms of [140_000, 140_000, 30_000]) await node.runFor(ms);
    expect([node.done.includes('POST batch'), node.evicted], node.story).toEqual([true, []]);
  },
);

it.each([3000, 450])(
  "a middle-priority pod is not evicted for another pod's earlier growth, while a budget protects the %iMi pod that should make room",
  async (batchMib) => {
    const api = { requestMib: 200, priority: 500, mibPerSecond: 300, growsFromMs: 100_000, peakMib: 500 };
    const node = shipped(1420, [
      db(100, { growsFromMs: 60_000, peakMib: 1500 }),
      steady('api', 200, api),
      steady('batch', batchMib),
    ]);
    node.protectedPods.add('batch');
    await node.runFor(100_000);
    await node.runFor(70_000);
    expect([node.done.includes('POST batch'), node.evicted], node.story).toEqual([true, []]);
  },
);

it.each([20, 30_000])(
  'if the eviction of a low-priority leak is postponed after %i ms, the pod frozen beside it is not evicted',
  async (ms) => {
    const node = shipped(1530, [
      db(20, { growsFromMs: 60_000, peakMib: 1540 }),
      steady('leak', 20, { mibPerSecond: 200, growsFromMs: 108_000 }),
    ]);
    node.webhooks.set('leak', [ms, BUSY]);
    await node.runFor(120_000);
    expect([node.done.includes('freeze db'), node.evicted], node.story).toEqual([true, []]);
  },
);

it('if the eviction of a low-priority leak is refused, a pod that has grown less since the leak began is not evicted', async () => {
  const node = shipped(1930, [
    db(200, { growsFromMs: 60_000, peakMib: 1500 }),
    steady('leak', 20, { mibPerSecond: 60, growsFromMs: 100_000, peakMib: 660 }),
  ]);
  node.protectedPods.add('leak');
  await node.runFor(100_000);
  Object.assign(node.pod('db').racer, { mibPerSecond: 18, peakMib: 1720 });
  await node.runFor(40_000);
  expect([node.done.includes('POST leak'), node.evicted], node.story).toEqual([true, []]);
});

describe('after the eviction of a low-priority leak is refused, a pod that grew more before the leak is not evicted', () => {
  async function refused(more = {}, others = []) {
    const leak = steady('leak', 20, { mibPerSecond: 100, growsFromMs: 120_000, peakMib: 420, ...more });
    const node = shipped(1520, [db(100, { growsFromMs: 100_000, peakMib: 1500 }), leak, ...others]);
    node.protectedPods.add('leak');
    await untilAsked(node);
    await node.runFor(7000);
    return node;
  }

  it.each([
    ['is deleted', {}, 30_000],
    ['ends, and its volume is unmounted 4 s later', { hasVolume: true }, 0],
  ])('if the leaking pod %s', async (_, more, graceMs) => {
    const node = Object.assign(await refused(more), { unmountMs: 4000 });
    node.pod('leak').racer.endsAtMs = node.clock.nowMs() + graceMs;
    await node.runFor(40_000);
    expect(node.evicted, node.story).toEqual([]);
  });

  it('if the leak resumes in the same shortage', async () => {
    const node = await refused({}, [steady('job', 1200, { requestMib: 2000 })]);
    node.pod('job').racer.usedMib = 0;
    node.pod('db').racer.peakMib = 2500;
    await node.runFor(45_000);
    node.pod('leak').racer.peakMib = 620;
    await node.runFor(40_000);
    expect(node.evicted, node.story).toEqual([]);
  });
});

describe('while the pod list lags, only one pod is evicted', () => {
  const lagging = () => {
    const low = ['a', 'b', 'c', 'd', 'e'].map((name) => steady(name, 1000));
    return Object.assign(shipped(300, [db(10, { growsFromMs: 30_000, peakMib: 800 }), ...low]), {
      listLagMs: 2000,
    });
  };

  it('if the request is accepted in time, and the deletion is seen late', async () => {
    const node = Object.assign(lagging(), { answerMs: 2000, readMs: 2000 });
    await node.runFor(70_000);
    expect(node.evicted, node.story).toEqual(['a']);
  });

  it('if every answer is lost after the deletion', async () => {
    const node = Object.assign(lagging(), { losesAnswers: true });
    await node.runFor(70_000);
    expect(node.evicted, node.story).toEqual(['a']);
  });
});

it("after a leak's eviction is refused, a pod whose heap regrows to below its earlier peak is not evicted", async () => {
  const leak = steady('leak', 20, { mibPerSecond: 6, growsFromMs: 240_000, peakMib: 270 });
  const node = Object.assign(shipped(1360, [db(100, { growsFromMs: 200_000, peakMib: 1500 }), leak]), {
    stepMs: 100,
  });
  node.protectedPods.add('leak');
  for (const ms of [120_000, 100_000]) await node.runFor(ms);
  Object.assign(node.pod('db').racer, {
    usedMib: 1000,
    mibPerSecond: 25,
    growsFromMs: 258_000,
    peakMib: 1495,
  });
  await node.runFor(120_000);
  expect([node.done.includes('POST leak'), node.evicted], node.story).toEqual([true, []]);
});

it('an old refusal does not prevent a freeze for a pod that is deleted later', async () => {
  const node = shipped(400, [
    db(50, { growsFromMs: 20_000, peakMib: 790 }),
    steady('batch', 2000, { hasVolume: true }),
  ]);
  node.protectedPods.add('batch');
  await node.runFor(28_000);
  Object.assign(node.pod('db').racer, { usedMib: 500, mibPerSecond: 0 });
  node.pod('batch').racer.usedMib = 1400;
  await node.runFor(140_000);
  node.pod('batch').racer.endsAtMs = node.clock.nowMs() + 30_000;
  Object.assign(node.pod('db').racer, { mibPerSecond: 200, peakMib: 1800 });
  await node.runFor(20_000);
  expect(node.leastLeftMib, node.story).toBeGreaterThan(20);
});

it('refusals are remembered for the whole shortage, even if nodeqos may not freeze pods', async () => {
  const low = [steady('a', 400), steady('b', 400, { priority: 100 })];
  const node = Object.assign(shipped(520, [db(10, { growsFromMs: 100_000, peakMib: 915 }), ...low]), {
    mayKill: false,
    stepMs: 100,
  });
  node.protectedPods.add('a').add('b');
  for (const ms of [100_000, 140_000, 60_000]) await node.runFor(ms);
  expect([node.done.includes('POST b'), node.evicted], node.story).toEqual([true, []]);
});

it('a request that is retried in the same tick as its failure freezes no pod', async () => {
  const node = shipped(400, [steady('leak', 100, { mibPerSecond: 5, growsFromMs: 60_000 })]);
  node.webhooks.set('leak', [16_000, BUSY]);
  await node.runFor(145_000);
  expect(node.done.join(), node.story).toMatch(/^(POST leak,)+POST leak$/);
});

it('a victim whose eviction is accepted only after 30 s is still killed before memory runs out', async () => {
  const node = shipped(300, [db(3), steady('batch', 2000, { kubeletMs: 60_000 })]);
  node.webhooks.set('batch', [31_500]);
  await node.runFor(120_000);
  expect(node.leastLeftMib, node.story).toBeGreaterThan(10);
});

it('the eviction of a pod that has become exempt is not retried', async () => {
  const node = shipped(300, [db(10, { growsFromMs: 30_000, peakMib: 700 }), steady('batch', 2000)]);
  node.faults = [BUSY];
  await untilAsked(node);
  node.policy = { ...node.policy, protected: { ...node.policy.protected, namespaces: ['shop'] } };
  await node.runFor(5000);
  expect(node.done, node.story).toEqual(['POST batch']);
});

it('under budgetRefused: retry, the same pod stays the victim while its budget postpones the request', async () => {
  const node = shipped(260, [
    db(5, { peakMib: 680 }),
    steady('batch', 2000),
    steady('report', 1500, { priority: 100 }),
  ]);
  node.policy = { ...node.policy, retriesBudgets: true };
  node.webhooks.set('batch', [20, { ...BUDGET, retryAfterMs: 10_000 }]);
  await untilAsked(node);
  await node.runFor(5000);
  node.webhooks.clear();
  await node.runFor(14_000);
  expect(node.evicted, node.story).toEqual(['batch']);
});

it('at a user-configured threshold, budgetRefused: retry moves on to the next low-priority pod before evicting the growing pod', async () => {
  const racers = [
    db(20, { growsFromMs: 20_000, peakMib: 1000 }),
    steady('batch', 2000),
    steady('report', 1500),
  ];
  const node = shipped(400, racers, [hard('memory.available', '200Mi')]);
  node.policy = { ...node.policy, retriesBudgets: true };
  node.protectedPods.add('batch');
  await node.runFor(50_000);
  expect([node.evicted, node.timeOf('POST report') > 35_000], node.story).toEqual([['report'], true]);
});
