import { describe, expect, it } from 'vitest';
import { refusal } from '#test/fakes/api-server/scripted-api.ts';
import { BUDGET, BUSY } from '#test/fakes/api-server/scripted-eviction.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import { db, deedsOf, K3S, protect, steady, untilAsked } from '#test/fakes/eviction/important-peak.ts';
import type { RacingNode } from '#test/fakes/eviction/racing-node.ts';

const [BATCH, REPORT] = [steady('batch', 2000), steady('report', 1500)];
const PUT_OFF = { ...BUDGET, retryAfterMs: 10_000 };
const HANGING = [30_000, BUSY] as const;
const FAILURES = [
  ['a budget refuses', [20, BUDGET]],
  ['the request is put off', [20, PUT_OFF]],
  ['the server is busy', [20, BUSY]],
  ['the server rejects the credentials', [20, refusal(401, { message: 'Unauthorized' })]],
  ['a webhook hangs', HANGING],
] as const;

const requests = (node: RacingNode) => node.done.filter((what) => what.startsWith('POST'));

describe.each(FAILURES)('if %s', (_, answer) => {
  it.each([5, 100])('for the only pod that could make room, nobody goes at %i MiB/s', async (pace) => {
    const node = protect(240 + pace, [db(pace), BATCH, steady('a', 30), steady('b', 30)]);
    node.webhooks.set('batch', answer);
    await node.runUntil(() => node.leftMib === 0);
    await node.runFor(12_000);
    expect(new Set(requests(node))).toEqual(new Set(['POST batch']));
    expect(node.done.filter((what) => /freeze|thaw/.test(what))).toEqual(
      pace === 5 ? [] : ['freeze db', 'thaw db'],
    );
    expect(node.lines.join('\n')).toMatch(
      /no pod can make room for shop\/db now, so the shortage is left to the kubelet\. The request to evict shop\/batch did not succeed: \w/,
    );
  });

  it.each([5, 100, 1000])('for one pod, the next goes in time at %i MiB/s', async (pace) => {
    const node = protect(240 + pace, [db(pace), BATCH, REPORT], K3S);
    node.webhooks.set('batch', answer);
    await node.runUntil(() => node.leftMib > 1500);
    expect([node.evicted, node.leastLeftMib > 20], node.story).toEqual([['report'], true]);
  });

  it('for one pod, that is not asked again while others can make room', async () => {
    const node = protect(400, [
      db(100, { peakMib: 2600 }),
      steady('batch', 3000),
      steady('report', 1200),
      steady('third', 2500, { priority: 1 }),
    ]);
    node.webhooks.set('batch', [Math.min(answer[0], 10_000), answer[1]]);
    await node.runFor(30_000);
    expect([node.evicted, node.leastLeftMib > 50], node.story).toEqual([['report', 'third'], true]);
  });

  it('for a leak, a more important pod that has stopped growing does not go in its place', async () => {
    const leak = steady('leak', 20, { mibPerSecond: 100, growsFromMs: 20_000 });
    const node = protect(1600, [db(200, { growsFromMs: 5000, peakMib: 1500 }), leak]);
    node.webhooks.set('leak', answer);
    await node.runUntil(() => node.leftMib === 0);
    await node.runFor(7000);
    expect(new Set(requests(node))).toEqual(new Set(['POST leak']));
  });

  it('for a pod that someone else then deletes, that is killed in time', async () => {
    const node = protect(600, [db(50), BATCH]);
    node.webhooks.set('batch', answer);
    await node.runUntil(() => node.done.includes('thaw db'));
    node.pod('batch').racer.endsAtMs = Infinity;
    await node.runUntil(() => node.leftMib > 2000);
    expect([node.evicted, node.leastLeftMib > 50]).toEqual([[], true]);
  });

  it('the cause goes once it has outgrown that pod', async () => {
    const node = protect(260, [db(10, { growsFromMs: 40_000 }), steady('batch', 190)]);
    node.webhooks.set('batch', answer);
    await node.runUntil(() => node.evicted.length > 0);
    expect([node.evicted, node.pod('db').racer.usedMib > 690, node.leastLeftMib > 20]).toEqual([
      ['db'],
      true,
      true,
    ]);
    expect(node.lines.join('\n')).toContain('too much for pods of lower priority to make room');
  });

  describe.each<[string, Partial<RacingNode['policy']>]>([
    ['at a threshold that the user states', { thresholds: [hard('memory.available', '120Mi')] }],
    ['on a host without a kubelet', { isLastResort: true }],
  ])('%s', (_where, policy) => {
    it.each([10, 100])('the cause goes in time at %i MiB/s', async (pace) => {
      const node = protect(250 + pace, [db(pace), BATCH]);
      node.policy = { ...node.policy, ...policy };
      node.webhooks.set('batch', answer);
      await node.runUntil(() => node.evicted.length > 0);
      expect([node.evicted, node.leastLeftMib > 20], node.story).toEqual([['db'], true]);
    });
  });
});

it('without a threshold of the kubelet, the shortage is said to be left to the OOM killer', async () => {
  const node = protect(400, [db(100), BATCH], K3S);
  node.protectedPods.add('batch');
  await node.runFor(5000);
  expect(node.lines.join('\n')).toContain(
    'no pod can make room for shop/db now, so the shortage is left to the OOM killer',
  );
});

it('a request that fails once does not cost the cause at a threshold that the user states', async () => {
  const node = protect(400, [db(10), BATCH], [hard('memory.available', '280Mi')]);
  node.faults = [new Error('the connection was reset')];
  await node.runUntil(() => node.evicted.length > 0);
  expect(requests(node)).toEqual(['POST batch', 'POST batch']);
});

it('a slow refusal hides the pace of no cause', async () => {
  const node = protect(600, [db(400), BATCH, REPORT], K3S);
  node.webhooks.set('batch', [3000, BUDGET]);
  await node.runUntil(() => node.done.includes('thaw db'));
  expect(deedsOf(node)).toBe('freeze db, POST batch, POST report, kill report/app, thaw db');
});

describe('a request that is open for 3.5 s', () => {
  it('counts as failed, and may cost a second pod if it is accepted late', async () => {
    const node = protect(250, [db(10), BATCH, REPORT, steady('third', 1000)]);
    node.webhooks.set('batch', [4000]);
    await node.runUntil(() => node.records.length === 2);
    expect(node.timeOf('POST report') - node.timeOf('POST batch')).toBeCloseTo(3500, -2.1);
    expect(node.evicted).toEqual(['report', 'batch']);
  });

  it('thaws the cause, and its pod is killed if it is accepted when memory would not last', async () => {
    const node = protect(600, [db(100), BATCH]);
    node.webhooks.set('batch', [4000]);
    await node.runUntil(() => node.records.length === 1);
    expect(node.timeOf('thaw db') - node.timeOf('freeze db')).toBeCloseTo(3500, -2.1);
    expect([deedsOf(node), node.leastLeftMib > 50]).toEqual([
      'freeze db, POST batch, thaw db, kill batch/app',
      true,
    ]);
  });

  it('is followed by only one more while both are unanswered', async () => {
    const node = protect(260, [
      db(10, { peakMib: 700 }),
      ...['a', 'b', 'c', 'd'].map((name) => steady(name, 1000)),
    ]);
    node.answerMs = 12_000;
    await node.runFor(50_000);
    expect(node.evicted).toEqual(['a', 'b']);
  });

  it('does not count as accepted for the agent that takes over', async () => {
    const node = protect(260, [db(10, { growsFromMs: 40_000 }), steady('batch', 190)]);
    node.webhooks.set('batch', HANGING);
    await untilAsked(node);
    await node.runFor(3600);
    node.restart('SIGTERM', 100);
    node.webhooks.set('batch', [20, BUDGET]);
    await node.runUntil(() => node.evicted.length > 0);
    expect([node.evicted, node.leastLeftMib > 20]).toEqual([['db'], true]);
  });

  it('is not followed by a deletion once another pod has been accepted in its place', async () => {
    const node = Object.assign(protect(250, [db(10), BATCH, REPORT]), { budgetRefused: 'delete' });
    node.webhooks.set('batch', [3700, BUDGET]);
    await node.runUntil(() => node.records.length === 2);
    expect(deedsOf(node)).toBe('POST batch, POST report');
  });

  it('blocks no other leak', async () => {
    const leak = { usedMib: 100, mibPerSecond: 100 };
    const node = protect(800, [
      { ...leak, name: 'a', usedMib: 110 },
      { ...leak, name: 'b' },
    ]);
    node.webhooks.set('a', HANGING);
    await node.runUntil(() => node.done.includes('thaw b'));
    expect(deedsOf(node)).toBe('freeze a, freeze b, POST a, POST b, kill b/app, thaw a, thaw b');
  });

  it('is not counted among the three pods of a group', async () => {
    const node = protect(260, [db(100), ...['a', 'b', 'c', 'd', 'e'].map((name) => steady(name, 150))]);
    node.webhooks.set('a', HANGING);
    await node.runUntil(() => node.evicted.includes('db'));
    expect(node.evicted).toEqual(['b', 'c', 'd', 'db']);
  });

  it('has no deadline under profile kubelet', async () => {
    const node = protect(250, [db(10), BATCH, REPORT], [hard('memory.available', '200Mi')]);
    Object.assign(node, { answerMs: 6000, policy: { ...node.policy, evictsCause: undefined } });
    await node.runUntil(() => node.records.length === 1);
    expect(requests(node)).toEqual(['POST batch']);
  });
});

describe('a refused pod', () => {
  it('that leaks stays the one to go after a restart, although an important pod has gained more', async () => {
    const leak = steady('leak', 20, { mibPerSecond: 100, growsFromMs: 30_000 });
    const node = protect(600, [db(100, { peakMib: 1240 }), steady('batch', 700), leak]);
    node.protectedPods.add('leak');
    await node.runUntil(() => node.done.includes('thaw leak'));
    node.restart('SIGKILL', 100);
    await node.runFor(3000);
    expect(requests(node)).toEqual(['POST batch', 'POST leak', 'POST leak']);
  });

  it('that leaks does not cost a more important pod whose usage only wobbles', async () => {
    const leak = steady('leak', 20, { mibPerSecond: 100, growsFromMs: 20_000 });
    const node = protect(1600, [db(200, { growsFromMs: 5000, peakMib: 1500 }), leak]);
    node.protectedPods.add('leak');
    await node.runFor(20_000);
    for (let step = 0; step < 40; step += 1) {
      Object.assign(node.pod('db').racer, { mibPerSecond: 0, usedMib: 1488 + 12 * (step % 2) });
      await node.runFor(250);
    }
    expect(new Set(requests(node))).toEqual(new Set(['POST leak']));
  });

  it('that was to make room, and leaks later, does not cost the pod that has stopped', async () => {
    const held = steady('held', 200, { mibPerSecond: 100, growsFromMs: 60_000 });
    const node = protect(300, [
      db(100, { growsFromMs: 30_000, peakMib: 1100 }),
      held,
      ...['b', 'c', 'd'].map((name) => steady(name, 190)),
    ]);
    node.protectedPods.add('held');
    await node.runFor(70_000);
    expect(node.evicted).toEqual(['b', 'c', 'd']);
  });

  it('is asked again every five seconds, and goes once its budget allows that', async () => {
    const node = protect(250, [db(10), BATCH]);
    node.faults = [BUDGET];
    await node.runUntil(() => node.evicted.length > 0);
    expect(node.timeOf('accept batch') - node.timeOf('POST batch')).toBeCloseTo(5050, -2.1);
  });

  it('freezes the cause again only after the threshold has been clear for 30 s', async () => {
    const node = protect(600, [db(100), BATCH]);
    const { racer } = node.pod('db');
    node.protectedPods.add('batch');
    const freezesAfter = async (clearMs: number) => {
      Object.assign(racer, { usedMib: 500, mibPerSecond: 0 });
      await node.runFor(clearMs);
      racer.mibPerSecond = 100;
      await node.runUntil(() => node.leftMib < 60);
      return node.done.filter((what) => what === 'freeze db').length;
    };
    expect([await freezesAfter(0), await freezesAfter(20_000), await freezesAfter(30_000)]).toEqual([
      1, 1, 2,
    ]);
    expect(requests(node)).toHaveLength(3);
  });

  it('freezes nobody after a restart of the agent either', async () => {
    const node = protect(600, [db(100, { peakMib: 1050 }), BATCH]);
    node.protectedPods.add('batch');
    await node.runUntil(() => node.done.includes('thaw db'));
    node.restart('SIGKILL', 100);
    await node.runFor(1000);
    expect(deedsOf(node)).toBe('freeze db, POST batch, thaw db, POST batch');
  });

  it('that leaks costs no pod that has stopped growing', async () => {
    const burst = { name: 'burst', usedMib: 500, requestMib: 500, mibPerSecond: 200, peakMib: 1600 };
    const node = protect(1500, [burst, { ...burst, name: 'leak', growsFromMs: 9500, peakMib: undefined }]);
    node.protectedPods.add('leak');
    await node.runFor(12_000);
    expect([node.evicted, node.done.includes('freeze burst')]).toEqual([[], false]);
  });
});

describe('budgetRefused: retry', () => {
  function retrying(node: RacingNode): RacingNode {
    return Object.assign(node, { policy: { ...node.policy, retriesBudgets: true } });
  }

  it('asks for the same pod again', async () => {
    const node = retrying(protect(250, [db(10), BATCH, REPORT]));
    node.faults = [BUDGET];
    await node.runUntil(() => node.evicted.length > 0);
    expect(requests(node)).toEqual(['POST batch', 'POST batch']);
  });

  it.each([
    ['one pod', [BATCH]],
    ['the first of a group', [steady('batch', 150), steady('b', 140), steady('c', 140)]],
  ])('keeps asking for %s when the OOM killer is near', async (_, lower) => {
    const node = retrying(protect(250, [db(10), ...lower]));
    node.protectedPods.add('batch');
    await node.runUntil(() => node.leftMib === 0);
    expect(requests(node)).toEqual(new Array(4).fill('POST batch'));
  });

  it('gives way to the cause then at a threshold that the user states', async () => {
    const node = retrying(protect(250, [db(10), BATCH], [hard('memory.available', '120Mi')]));
    node.protectedPods.add('batch');
    await node.runUntil(() => node.evicted.length > 0);
    expect([node.evicted, Math.round(node.leftMib / 5) * 5]).toEqual([['db'], 50]);
  });
});

describe('no request is sent', () => {
  const ENDS = Object.entries<(node: RacingNode) => unknown>({
    'the stop file exists': (node) => (node.stopFile = '/var/lib/nodeqos/stop'),
    'the mode is dry-run': (node) => (node.evictions = 'dry'),
    'the cause is terminating': (node) => (node.pod('db').racer.endsAtMs = Infinity),
    'the cause has gone': (node) => (node.pod('db').racer.endsAtMs = node.clock.nowMs()),
    'the peak is over': (node) => Object.assign(node.pod('db').racer, { mibPerSecond: 0, usedMib: 550 }),
  });

  it.each(ENDS)('again once %s', async (_, end) => {
    for (const [pace, budgetRefused] of [
      [10, 'pass-over'],
      [100, 'pass-over'],
      [100, 'delete'],
    ] as const) {
      const node = Object.assign(protect(280, [db(pace), BATCH]), {
        faults: [PUT_OFF],
        budgetRefused,
        answerMs: 300,
      });
      await untilAsked(node);
      end(node);
      await node.runFor(2500);
      expect(node.done.filter((what) => /^[A-Z].* batch/.test(what))).toEqual(['POST batch']);
      expect(node.isFrozen('db')).toBe(false);
    }
  });

  it.each(ENDS.filter(([name]) => /stop|peak/.test(name)))(
    'after a wait for the disk, if %s by then',
    async (_, end) => {
      const node = Object.assign(protect(260, [db(5), BATCH]), { diskMs: 800 });
      await node.runUntil(() => node.lines.some((line) => line.startsWith('evicting')));
      end(node);
      await node.runFor(5000);
      expect([requests(node), node.records]).toMatchObject([[], [{ outcome: 'refused' }]]);
    },
  );

  it.each([
    ['stops growing', 0, 1],
    ['keeps growing', 40, 2],
  ])('again for an early eviction only while it is due: the cause %s', async (_, pace, count) => {
    const node = Object.assign(protect(800, [db(40), BATCH]), {
      faults: [PUT_OFF],
      answerMs: 300,
      mayKill: false,
    });
    const accounting = { availability: 'honest', swap: 'ignore', stall: { share: 0.1, durationMs: 5000 } };
    node.policy = { ...node.policy, accounting, lookaheadMs: 5000 };
    await untilAsked(node);
    node.pod('db').racer.mibPerSecond = pace;
    await node.runFor(2500);
    expect(requests(node)).toHaveLength(count);
  });

  it('and a withdrawn retry does not cost the cause', async () => {
    const node = protect(280, [db(10), BATCH]);
    node.faults = [BUDGET, PUT_OFF];
    await node.runUntil(() => requests(node).length === 2);
    node.stopFile = '/var/lib/nodeqos/stop';
    await node.runFor(1000);
    node.stopFile = undefined;
    await node.runUntil(() => node.evicted.length > 0);
    expect(node.evicted).toEqual(['batch']);
  });

  it('and a withdrawn one does not hold its pod back when the peak returns', async () => {
    const node = Object.assign(protect(280, [db(100), BATCH]), { faults: [PUT_OFF], answerMs: 300 });
    await untilAsked(node);
    node.pod('db').racer.usedMib = 550;
    await node.runUntil(() => node.evicted.length > 0);
    expect([node.evicted, node.leastLeftMib > 100]).toEqual([['batch'], true]);
  });
});

// The agent has to decide before it can tell these cases apart. The guide lists what that costs.
describe('the price of a refusal', () => {
  it('a peak that outgrows the refused pod goes exactly as a leak does', async () => {
    const stories = [];
    for (const peakMib of [undefined, 650]) {
      const node = protect(260, [db(10, { growsFromMs: 40_000, peakMib }), steady('batch', 140)]);
      node.protectedPods.add('batch');
      await node.runUntil(() => node.evicted.length > 0);
      expect([node.done.includes('POST batch'), node.evicted]).toEqual([true, ['db']]);
      stories.push(node.story);
    }
    expect(stories[0]).toBe(stories[1]);
  });

  it.each([
    ['hang', HANGING, ['db']],
    ['are accepted late', [8000], ['batch', 'db', 'report']],
  ])('at a stated threshold, the cause is asked after two requests that %s', async (_, answer, lost) => {
    const node = protect(
      600,
      [db(200, { growsFromMs: 20_000 }), BATCH, REPORT],
      [hard('memory.available', '200Mi')],
    );
    node.webhooks.set('batch', answer).set('report', answer);
    await node.runFor(40_000);
    expect([node.evicted.toSorted(), node.leastLeftMib > 0], node.story).toEqual([lost, true]);
  });
});
