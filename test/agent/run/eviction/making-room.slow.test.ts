import { describe, expect, it } from 'vitest';
import { BUDGET } from '#test/fakes/api-server/scripted-eviction.ts';
import { hard, soft } from '#test/fakes/eviction/eviction.ts';
import { actionsOf, db, protect, steady } from '#test/fakes/eviction/important-peak.ts';
import type { Racer, RacingNode } from '#test/fakes/eviction/racing-node.ts';

const [BATCH, REPORT] = [steady('batch', 2000), steady('report', 1500)];
const IN_PROGRESS = { ...BUDGET, retryAfterMs: 10_000 };

/** A database of high priority grows beside a large pod. The kubelet ends a pod two seconds after its eviction. */
function growingAt(mibPerSecond: number, ...others: Racer[]): RacingNode {
  return beside([BATCH, ...others], mibPerSecond);
}

function beside(neighbours: Racer[], mibPerSecond: number, leftMib = 600): RacingNode {
  return Object.assign(protect(leftMib, [db(mibPerSecond), ...neighbours]), { answerMs: 300 });
}

async function actions(node: RacingNode, records = 1) {
  await node.runUntil(() => node.records.length >= records);
  expect(node.leastLeftMib).toBeGreaterThan(0);
  return actionsOf(node);
}

async function peak(node: RacingNode, mib: number) {
  const { racer } = node.pod('db');
  await node.runUntil(() => racer.usedMib >= 500 + mib || node.evicted.includes('db'));
  racer.mibPerSecond = 0;
  await node.runFor(3000);
  return node.evicted;
}

describe('small low-priority pods', () => {
  const low = (count: number, usedMib: number) =>
    Array.from({ length: count }, (_, at) => ({ ...BATCH, name: `low-${at}`, usedMib, priority: -10 }));
  const MIDDLE = { ...BATCH, name: 'middle', usedMib: 350, requestMib: 300 };

  it.each([
    ['six of them', low(6, 100)],
    ['three, before a larger pod of middle priority', [...low(3, 110), MIDDLE]],
  ])('are evicted to make room for a peak: %s', async (_, neighbours) => {
    expect(await peak(beside(neighbours, 40, 280), 280)).toEqual(['low-0', 'low-1']);
  });

  it('are evicted for a leak, and then the leaking pod, not a middle-priority pod that uses too little', async () => {
    const node = beside([...low(2, 80), steady('middle', 20, { priority: 500 })], 10, 250);
    expect(await peak(node, Infinity)).toEqual(['low-0', 'low-1', 'db']);
  });

  it('of two different priorities are evicted to make room for a database with a limit', async () => {
    const node = protect(330, [
      db(40, { limitMib: 1000, peakMib: 990 }),
      steady('a', 160),
      steady('b', 160, { priority: 100 }),
    ]);
    await node.runFor(20_000);
    expect(node.evicted).toEqual(['a', 'b']);
  });

  it('are evicted for a leak, but at most three before the leaking pod itself', async () => {
    expect(await peak(beside(low(6, 400), 100, 280), Infinity)).toEqual(['low-0', 'low-1', 'low-2', 'db']);
  });
});

describe('the growing pod', () => {
  it('is killed, and no pod is evicted for it, if it is already terminating', async () => {
    const node = growingAt(100);
    node.pod('db').racer.endsAtMs = 30_000;
    await node.runFor(7000);
    expect([node.evicted, node.done.includes('kill db/app')]).toEqual([[], true]);
  });

  it("stays frozen until the victim's volume is unmounted", async () => {
    const node = beside([{ ...BATCH, hasVolume: true }], 200);
    await node.runUntil(() => node.done.includes('thaw db'));
    expect([node.pod('batch').racer.usedMib, node.leastLeftMib > 50]).toEqual([0, true]);
  });

  it('is frozen for at most 5 s while the API server postpones one request after another', async () => {
    const node = growingAt(100, ...['a', 'b', 'c'].map((name) => ({ ...BATCH, name })));
    Object.assign(node, { answerMs: 20, faults: new Array(40).fill(IN_PROGRESS) });
    let frozenMs = 0;
    await node.runUntil(() => {
      if (node.kernel.isFrozen(node.pod('db').cgroup)) frozenMs += 10;
      return node.done.includes('POST c');
    });
    expect(frozenMs).toBeCloseTo(4800, -2.5);
    // The first pod was given up early enough to ask a second.
    expect(node.timeOf('POST b') - node.timeOf('POST a')).toBeLessThan(4500);
  });

  it.each([
    [
      'a reload',
      (node: RacingNode) => {
        node.agent.step.thaw();
      },
    ],
    [
      'systemd',
      (node: RacingNode) => {
        node.kernel.thaw(node.pod('db').cgroup);
      },
    ],
  ])('that is thawed by %s is frozen again, within the original time limit', async (_, thaw) => {
    const node = Object.assign(growingAt(100), { kubeletMs: 20_000 });
    await node.runUntil(() => node.done.includes('accept batch'));
    await node.runFor(1000);
    thaw(node);
    await node.runFor(500);
    expect(node.kernel.isFrozen(node.pod('db').cgroup)).toBe(true);
    await node.runFor(4000);
    expect(node.timeOf('kill batch/app') - node.timeOf('freeze db')).toBeCloseTo(4100, -2.5);
    expect(node.evicted).toEqual(['batch']);
  });

  it('no longer causes fast ticks once a shortage with a refused eviction is over', async () => {
    const node = growingAt(10);
    node.policy = { ...node.policy, retriesBudgets: true };
    node.protectedPods.add('batch');
    await node.runUntil(() => node.records.length > 0);
    Object.assign(node.pod('db').racer, { mibPerSecond: 0, usedMib: 500 });
    await node.runFor(3000);
    expect(node.agent.step.nextTickInMs).toBe(Infinity);
  });
});

describe('waiting for a victim', () => {
  it('does not delay the eviction of a leaking pod that the victim cannot make room for', async () => {
    const node = beside([BATCH, { name: 'leak', usedMib: 20, mibPerSecond: 0 }], 10, 250);
    Object.assign(node, { mayKill: false, kubeletMs: 25_000 });
    await node.runUntil(() => node.evicted.length > 0);
    node.pod('db').racer.mibPerSecond = 0;
    node.pod('leak').racer.mibPerSecond = 20;
    await node.runFor(12_000);
    expect(node.evicted).toEqual(['batch', 'leak']);
  });

  it("ends at a hard threshold by cutting the victim's grace period short, not by evicting the growing pod", async () => {
    const node = Object.assign(beside([{ ...BATCH, usedMib: 900 }], 100, 1200), { kubeletMs: 30_000 });
    const thresholds = [soft('memory.available', '1000Mi', 1), hard('memory.available', '200Mi')];
    node.policy = { ...node.policy, thresholds, maxPodGracePeriodSeconds: 30 };
    expect(await peak(node, 1050)).toEqual(['batch']);
    expect(node.done).toContain('kill batch/app');
  });
});

describe('while a victim makes room for the growing pod', () => {
  it('a fast-growing pod is frozen until the victim has shut down', async () => {
    const node = growingAt(100);
    expect(await actions(node)).toBe('freeze db, POST batch, thaw db');
    expect(node.timeOf('thaw db') - node.timeOf('accept batch')).toBeCloseTo(2000, -2.1);
    expect(node.lines.join('\n')).toMatch(
      /^evicting shop\/batch: it makes room for shop\/db, which has a higher priority and grew by \S+ in .* needs a request at least \S+ higher\. The node has only \S+ of memory to spare/m,
    );
    expect(node.lines.at(-1)).toContain('shop/db was meanwhile frozen for 2.3 s');
  });

  it('no pod is frozen or killed if the growth is slow', async () => {
    expect(await actions(growingAt(10))).toBe('POST batch');
  });

  it.each([
    ['evicts the growing pod early if its neighbour has the same priority', 0, 'POST db'],
    ['evicts the neighbour early if the growing pod has a higher priority', 1000, 'POST batch'],
  ])('a lookahead %s', async (_, priority, request) => {
    const node = growingAt(40);
    const accounting = { availability: 'honest', swap: 'ignore', stall: { share: 0.1, durationMs: 5000 } };
    node.policy = { ...node.policy, accounting, lookaheadMs: 5000 };
    node.pod('db').racer.priority = priority;
    await actions(node);
    await node.runFor(5000);
    expect(node.done.filter((what) => what.startsWith('POST'))).toEqual([request]);
    expect(node.leastLeftMib).toBeGreaterThan(300);
  });

  it.each([{ kubeletMs: 20_000 }, { answerMs: 3400, kubeletMs: 2000 }])(
    'the victim is killed before the freeze would end, with the delays %j',
    async (delay) => {
      const node = growingAt(100);
      Object.assign(node, delay);
      await node.runUntil(() => node.done.includes('thaw db'));
      expect(await actions(node, 0)).toBe('freeze db, POST batch, kill batch/app, thaw db');
      expect(node.timeOf('kill batch/app') - node.timeOf('freeze db')).toBeCloseTo(4000, -2);
    },
  );

  it('the growing pod is frozen later if the victim exits too slowly for its growth rate', async () => {
    const node = Object.assign(growingAt(15), { kubeletMs: 6000 });
    expect(await actions(node)).toBe('POST batch, freeze db, thaw db');
  });

  it('the growing pod is not evicted while the victim is still terminating', async () => {
    const node = Object.assign(growingAt(10), { kubeletMs: 20_000, mayKill: false });
    await node.runUntil(() => node.records.length > 0);
    expect(node.done).toEqual(['POST batch', 'accept batch']);
  });

  it('the victim is killed if a pod within its request uses up the remaining memory', async () => {
    const node = growingAt(100, { name: 'api', usedMib: 0, requestMib: 9000, mibPerSecond: 100 });
    expect(await actions(node)).toBe('freeze db, POST batch, kill batch/app, thaw db');
  });

  it('the victim is killed if the growing pod cannot be frozen', async () => {
    const node = Object.assign(growingAt(100), { recordFailure: 'the disk is full' });
    expect(await actions(node)).toBe('POST batch, kill batch/app');
    expect(node.records).toMatchObject([{ warnings: ['shop/db was not frozen: the disk is full'] }]);
  });

  it('a postponed request is retried, without a freeze if the growth is slow', async () => {
    expect(await actions(Object.assign(growingAt(10), { faults: [IN_PROGRESS] }))).toBe(
      'POST batch, POST batch',
    );
  });

  it('the stop file thaws the growing pod', async () => {
    const node = growingAt(100);
    await node.runUntil(() => node.done.includes('accept batch'));
    node.stopFile = '/var/lib/nodeqos/stop';
    await node.runFor(200);
    expect(await actions(node, 0)).toBe('freeze db, POST batch, thaw db');
  });

  it('a growing pod that goes on leaking is frozen again, and evicted', async () => {
    expect(await actions(growingAt(300, { ...REPORT, usedMib: 900 }), 2)).toBe(
      'freeze db, POST batch, thaw db, freeze db, POST db, kill db/app, thaw db',
    );
  });
});

it('a restart does not reset eviction.limits', async () => {
  const node = protect(200, [db(5), steady('batch', 300)]);
  node.policy = { ...node.policy, limits: { ...node.policy.limits, perHour: 1 } };
  await node.runUntil(() => node.evicted.includes('batch'));
  await node.runFor(10_000);
  node.restart('SIGTERM', 1000);
  await node.runFor(60_000);
  expect([node.evicted, node.leftMib < 100], node.story).toEqual([['batch'], true]);
});
