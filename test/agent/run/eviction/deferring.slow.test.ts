import { describe, expect, it } from 'vitest';
import { noAnswer, refusal } from '#test/fakes/api-server/scripted-api.ts';
import { BUDGET, BUSY } from '#test/fakes/api-server/scripted-eviction.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import {
  actionsOf,
  db,
  K3S,
  protect,
  shipped,
  steady,
  untilAsked,
} from '#test/fakes/eviction/important-peak.ts';
import type { RacingNode } from '#test/fakes/eviction/racing-node.ts';

const [BATCH, REPORT] = [steady('batch', 2000), steady('report', 1500)];
const PUT_OFF = { ...BUDGET, retryAfterMs: 10_000 };
const FAILURES = [
  ['a budget refuses', [20, BUDGET]],
  ['the request is postponed', [20, PUT_OFF]],
  ['the server is busy', [20, BUSY]],
  ['the server rejects the credentials', [20, refusal(401, { message: 'Unauthorized' })]],
] as const;

const requests = (node: RacingNode) => node.done.filter((what) => what.startsWith('POST'));

describe.each(FAILURES)('if %s', (_, answer) => {
  it('for the only pod that could make room, the growing pod is thawed and no pod is evicted', async () => {
    const node = protect(340, [db(100), BATCH, steady('a', 30), steady('b', 30)]);
    node.webhooks.set('batch', answer);
    await node.runUntil(() => node.leftMib === 0);
    await node.runFor(7000);
    expect(new Set(requests(node))).toEqual(new Set(['POST batch']));
    expect(node.done.filter((what) => /freeze|thaw/.test(what))).toEqual(['freeze db', 'thaw db']);
  });

  it('the growing pod is kept even when memory recovers for a moment', async () => {
    const web = steady('web', 100, { requestMib: 200 });
    const node = shipped(300, [db(20, { growsFromMs: 10_000 }), steady('batch', 190), web]);
    node.webhooks.set('batch', answer);
    await untilAsked(node);
    await node.runFor(200);
    node.pod('web').racer.usedMib -= 60;
    await node.runUntil(() => node.leftMib === 0);
    expect(new Set(requests(node))).toEqual(new Set(['POST batch']));
  });

  it('for a lower-priority pod, the growing pod is kept although it outgrows that pod', async () => {
    const node = shipped(300, [db(20, { growsFromMs: 20_000 }), steady('batch', 190)]);
    node.webhooks.set('batch', answer);
    await node.runUntil(() => node.leftMib === 0);
    await node.runFor(7000);
    expect(new Set(requests(node))).toEqual(new Set(['POST batch']));
  });

  it('for a leaking pod, a higher-priority pod that has stopped growing is not evicted instead', async () => {
    const leak = steady('leak', 20, { mibPerSecond: 100, growsFromMs: 20_000 });
    const node = protect(1600, [db(200, { growsFromMs: 5000, peakMib: 1500 }), leak]);
    node.webhooks.set('leak', answer);
    await node.runUntil(() => node.leftMib === 0);
    await node.runFor(7000);
    expect(new Set(requests(node))).toEqual(new Set(['POST leak']));
  });

  it('for a pod that someone else then deletes, that pod is killed before memory runs out', async () => {
    const node = protect(600, [db(50), BATCH]);
    node.webhooks.set('batch', answer);
    await node.runUntil(() => node.done.includes('thaw db'));
    node.pod('batch').racer.endsAtMs = Infinity;
    await node.runUntil(() => node.leftMib > 2000);
    expect([node.evicted, node.leastLeftMib > 50]).toEqual([[], true]);
  });
});

describe('after a disruption budget has refused an eviction', () => {
  it.each([5, 100, 1000])('the next pod makes room in time at %i MiB/s', async (pace) => {
    const node = protect(240 + pace, [db(pace), BATCH, REPORT], K3S);
    node.protectedPods.add('batch');
    await node.runUntil(() => node.leftMib > 1500);
    expect([node.evicted, node.leastLeftMib > 20], node.story).toEqual([['report'], true]);
  });

  it.each<[string, Partial<RacingNode['policy']>]>([
    ['at a user-configured threshold', { thresholds: [hard('memory.available', '120Mi')] }],
    ['on a host without a kubelet', { isLastResort: true }],
  ])(
    'the growing pod is evicted before memory runs out %s, because nodeqos does not defer to the kubelet there',
    async (_, policy) => {
      const node = protect(350, [db(100), BATCH]);
      node.policy = { ...node.policy, ...policy };
      node.protectedPods.add('batch');
      await node.runUntil(() => node.evicted.length > 0);
      expect([node.evicted, node.leastLeftMib > 20], node.story).toEqual([['db'], true]);
    },
  );

  it('another leaking pod is logged as waiting, and is evicted two minutes after the last request', async () => {
    const node = shipped(600, [
      db(100, { growsFromMs: 5000, peakMib: 1000 }),
      steady('leak', 20),
      steady('batch', 600),
    ]);
    node.protectedPods.add('batch');
    await untilAsked(node);
    await node.runFor(1000);
    Object.assign(node.pod('db').racer, { mibPerSecond: 0, usedMib: 610 });
    node.stepMs = 100;
    await node.runFor(100_000);
    Object.assign(node.pod('leak').racer, { mibPerSecond: 100, peakMib: 410 });
    await node.runFor(10_000);
    expect(requests(node), node.story).toEqual(['POST batch']);
    expect(node.lines.join('\n')).toMatch(
      /shop\/leak is using up the memory, but nodeqos is deferring to the kubelet for another pod .* The request to evict shop\/batch did not succeed: a PodDisruptionBudget/,
    );
    await node.runFor(12_000);
    expect(node.evicted, node.story).toEqual(['leak']);
  });

  it('each refusal and the deferral to the kubelet are logged once, however often the requests are retried', async () => {
    const names = ['a', 'b', 'c', 'd'];
    const node = shipped(300, [
      db(40, { growsFromMs: 20_000, peakMib: 795 }),
      ...names.map((name) => steady(name, 95)),
    ]);
    for (const name of names) node.protectedPods.add(name);
    await node.runFor(60_000);
    const count = (start: string) => node.warnings.filter((line) => line.startsWith(start)).length;
    const asked = new Set(requests(node));
    expect([asked.size > 1, requests(node).length > 3 * asked.size], node.story).toEqual([true, true]);
    expect(count('shop/'), node.warnings.join('\n')).toBe(asked.size);
    expect(
      count(
        'no eviction for memory.available: no pod can make room for shop/db now, so the shortage is left to the kubelet',
      ),
    ).toBe(1);
  });

  it.each([
    ['between two requests', 2000],
    ['while a request is open', 6100],
  ])('a pod that is OOM-killed %s is not logged as evicted', async (_, afterMs) => {
    const node = shipped(400, [db(40, { growsFromMs: 20_000, peakMib: 890 }), BATCH]);
    node.webhooks.set('batch', [1000, BUDGET]);
    await untilAsked(node);
    await node.runFor(afterMs);
    node.pod('batch').racer.endsAtMs = node.clock.nowMs();
    node.oomKills.push({
      pod: { namespace: 'shop', name: 'batch', uid: node.pod('batch').uid },
    });
    node.laggingMib = 2000;
    await node.runFor(1500);
    node.laggingMib = 0;
    await node.runFor(5000);
    expect(node.lines.filter((line) => /(?<!not )evicted/.test(line))).toEqual([]);
  });
});

it('if an eviction is refused and the kubelet has no memory threshold, the log says that the shortage is left to the OOM killer', async () => {
  const node = protect(400, [db(100), BATCH], K3S);
  node.protectedPods.add('batch');
  await node.runFor(5000);
  expect(node.lines.join('\n')).toContain(
    'no pod can make room for shop/db now, so the shortage is left to the OOM killer',
  );
});

it('a request that fails once is retried, and the growing pod is kept, at a user-configured threshold', async () => {
  const node = protect(400, [db(10), BATCH], [hard('memory.available', '280Mi')]);
  node.faults = [new Error('the connection was reset')];
  await node.runUntil(() => node.evicted.length > 0);
  expect(requests(node)).toEqual(['POST batch', 'POST batch']);
});

it("a slow refusal does not hide the frozen pod's growth rate, so the next victim is still killed in time", async () => {
  const node = protect(600, [db(400), BATCH, REPORT], K3S);
  node.webhooks.set('batch', [3000, BUDGET]);
  await node.runUntil(() => node.done.includes('thaw db'));
  expect(actionsOf(node)).toBe('freeze db, POST batch, POST report, kill report/app, thaw db');
});

describe('a pod whose eviction was refused', () => {
  it('does not, by leaking, cause the eviction of a higher-priority pod whose usage only fluctuates', async () => {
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

  it('does not, by leaking later, cause the eviction of the pod that it was to make room for, which has stopped growing', async () => {
    const held = steady('held', 200, { mibPerSecond: 100, growsFromMs: 60_000 });
    const node = protect(300, [
      db(100, { growsFromMs: 30_000, peakMib: 1100 }),
      held,
      ...['b', 'c', 'd'].map((name) => steady(name, 190)),
    ]);
    node.protectedPods.add('held');
    await node.runFor(70_000);
    expect(node.evicted).not.toContain('db');
  });

  it('is retried every five seconds, and is evicted once its budget allows that', async () => {
    const node = protect(250, [db(10), BATCH]);
    node.faults = [BUDGET];
    await node.runUntil(() => node.evicted.length > 0);
    expect(node.timeOf('accept batch') - node.timeOf('POST batch')).toBeCloseTo(5050, -2.1);
  });

  it('lets the growing pod be frozen again only two minutes after the last request', async () => {
    const node = shipped(600, [db(100), BATCH]);
    const { racer } = node.pod('db');
    node.protectedPods.add('batch');
    const freezesAfter = async (clearMs: number) => {
      Object.assign(racer, { usedMib: 500, mibPerSecond: 0 });
      await node.runFor(clearMs);
      // A gain is what exceeds the earlier peak.
      node.pod('batch').racer.usedMib -= 200;
      racer.mibPerSecond = 100;
      await node.runUntil(() => node.leftMib < 60);
      return node.done.filter((what) => what === 'freeze db').length;
    };
    expect([await freezesAfter(0), await freezesAfter(60_000), await freezesAfter(120_000)]).toEqual([
      1, 1, 2,
    ]);
    expect(requests(node)).toHaveLength(3);
  });

  it('does not, by leaking, cause the eviction or freeze of a pod that has stopped growing', async () => {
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

  it('retries the eviction of the same pod', async () => {
    const node = retrying(protect(250, [db(10), BATCH, REPORT]));
    node.faults = [BUDGET];
    await node.runUntil(() => node.evicted.length > 0);
    expect(requests(node)).toEqual(['POST batch', 'POST batch']);
  });

  it.each([
    ['one pod', [BATCH]],
    ['the first of a group', [steady('batch', 150), steady('b', 140), steady('c', 140)]],
  ])('keeps retrying the eviction of %s when an OOM kill is near', async (_, lower) => {
    const node = retrying(protect(250, [db(10), ...lower]));
    node.protectedPods.add('batch');
    await node.runUntil(() => node.leftMib === 0);
    expect(requests(node)).toEqual(new Array(4).fill('POST batch'));
  });

  it('evicts the growing pod when an OOM kill is near at a user-configured threshold', async () => {
    const node = retrying(protect(250, [db(10), BATCH], [hard('memory.available', '120Mi')]));
    node.protectedPods.add('batch');
    await node.runUntil(() => node.evicted.length > 0);
    expect([node.evicted, Math.round(node.leftMib / 5) * 5]).toEqual([['db'], 50]);
  });
});

describe('an eviction request', () => {
  const ENDS = Object.entries<(node: RacingNode) => unknown>({
    'the stop file exists': (node) => (node.stopFile = '/var/lib/nodeqos/stop'),
    'the mode is dry-run': (node) => (node.evictions = 'dry'),
    'the growing pod is terminating': (node) => (node.pod('db').racer.endsAtMs = Infinity),
    'the growing pod has gone': (node) => (node.pod('db').racer.endsAtMs = node.clock.nowMs()),
    'the peak is over': (node) => Object.assign(node.pod('db').racer, { mibPerSecond: 0, usedMib: 550 }),
  });

  it.each(ENDS)('is not retried once %s', async (_, end) => {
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
    'is not sent after a wait for the disk if %s by then',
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
  ])(
    'for an early eviction is retried only while it is still due: the growing pod %s',
    async (_, pace, count) => {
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
    },
  );

  it('whose retry is cancelled by the stop file does not get the growing pod evicted', async () => {
    const node = protect(280, [db(10), BATCH]);
    node.faults = [BUDGET, PUT_OFF];
    await node.runUntil(() => requests(node).length === 2);
    node.stopFile = '/var/lib/nodeqos/stop';
    await node.runFor(1000);
    node.stopFile = undefined;
    await node.runUntil(() => node.evicted.length > 0);
    expect(node.evicted).toEqual(['batch']);
  });
});

/** From now on, the pod list shows `db` changed. */
function showDb(node: RacingNode, change: (pod) => object): void {
  const { pods } = node.reader;
  const changed = new WeakMap();
  node.reader.pods = (...args) => {
    const list = pods(...args);
    if (!changed.has(list.pods))
      changed.set(
        list.pods,
        list.pods.map((pod) => (pod.name === 'db' ? change(pod) : pod)),
      );
    return { ...list, pods: changed.get(list.pods) };
  };
}

describe('deferring to the kubelet depends on the growing pod', () => {
  const shrink = (usedMib: number) => (node: RacingNode) => Object.assign(node.pod('db').racer, { usedMib });
  const remove = (node: RacingNode) => Object.assign(node.pod('db').racer, { endsAtMs: node.clock.nowMs() });
  const fail = (node: RacingNode) => {
    shrink(0)(node);
    showDb(node, (pod) => ({ ...pod, phase: 'Failed' }));
    const { usage } = node.reader;
    node.reader.usage = (...args) =>
      new Map([...usage(...args)].filter(([uid]) => uid !== node.pod('db').uid));
  };

  it.each([
    ['is back at its old size', ['web'], shrink(500)],
    ['keeps 90Mi of its growth', ['web'], shrink(590)],
    ['keeps 110Mi of its growth', [], shrink(610)],
    ['is gone', ['web'], remove],
    ['has failed, and is still listed', ['web'], fail],
  ])(
    'if that pod %s after a lost connection, the next leak leads to the eviction of %j',
    async (_, evicted, change) => {
      const node = shipped(600, [db(100, { growsFromMs: 10_000 }), steady('batch', 600), steady('web', 100)]);
      node.faults = [noAnswer('the connection was reset')];
      await untilAsked(node);
      await node.runFor(200);
      node.pod('db').racer.mibPerSecond = 0;
      change(node);
      await node.runFor(5000);
      node.pod('web').racer.mibPerSecond = 100;
      await node.runFor(15_000);
      expect(node.evicted, node.story).toEqual(evicted);
      expect(node.leastLeftMib > 0).toBe(evicted.length > 0);
    },
  );

  it('and continues if that pod restarts and grows to barely more than its old size', async () => {
    const node = shipped(430, [
      db(10, { requestMib: 200, growsFromMs: 100_000 }),
      steady('batch', 330),
      steady('web', 100, { requestMib: 600, peakMib: 380 }),
    ]);
    node.protectedPods.add('batch');
    await node.runUntil(() => node.leftMib < 1);
    showDb(node, (pod) => ({
      ...pod,
      containers: pod.containers.map((one) => ({ ...one, past: { ...one.past, restarts: 1 } })),
    }));
    Object.assign(node.pod('db').racer, { usedMib: 10, mibPerSecond: 0, peakMib: 540 });
    node.pod('web').racer.mibPerSecond = 100;
    await node.runFor(3000);
    node.pod('db').racer.mibPerSecond = 100;
    const before = requests(node).length;
    await node.runFor(20_000);
    expect(new Set(requests(node).slice(before)), node.story).toEqual(new Set(['POST batch']));
  });
});

describe('while deferring to the kubelet is suspended', () => {
  /** The request to make room for `db` fails, and its peak ends. */
  async function suspended(others): Promise<RacingNode> {
    const node = shipped(430, [db(50, { growsFromMs: 20_000 }), steady('batch', 350), ...others]);
    node.faults = [noAnswer('the connection was reset')];
    await untilAsked(node);
    await node.runFor(200);
    Object.assign(node.pod('db').racer, { usedMib: 500, mibPerSecond: 0 });
    node.protectedPods.add('batch').add('report');
    await node.runFor(10_000);
    return node;
  }

  it('a second growing pod is also kept if the same victim is refused for it', async () => {
    const node = await suspended([db(0, { name: 'db2' })]);
    node.pod('db2').racer.mibPerSecond = 50;
    await node.runFor(25_000);
    expect([node.evicted, node.leftMib], node.story).toEqual([[], 0]);
  });

  it('a second deferral can begin, and its growing pod is kept when the first deferral resumes', async () => {
    const node = await suspended([
      steady('report', 400, { priority: 1 }),
      db(0, { name: 'web', priority: 500, peakMib: 810 }),
    ]);
    node.pod('web').racer.mibPerSecond = 50;
    await node.runFor(10_000);
    node.pod('db').racer.mibPerSecond = 50;
    await node.runFor(15_000);
    expect([node.evicted, node.leftMib], node.story).toEqual([[], 0]);
  });
});
