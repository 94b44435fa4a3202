import { describe, expect, it } from 'vitest';
import { derivedThresholds } from '#config/eviction/derived.ts';
import { refusal } from '#test/fakes/api-server/scripted-api.ts';
import { BUDGET } from '#test/fakes/api-server/scripted-eviction.ts';
import { hard, soft } from '#test/fakes/eviction/eviction.ts';
import { type Racer, RacingNode } from '#test/fakes/eviction/racing-node.ts';

const NODE = { hasKubelet: true, capacityBytes: 8n << 30n };
const BATCH = { name: 'batch', usedMib: 2000, mibPerSecond: 0 };
const REPORT = { ...BATCH, name: 'report', usedMib: 1500 };
const IN_PROGRESS = { ...BUDGET, retryAfterMs: 10_000 };

/** A database of high priority grows beside a large pod. The kubelet ends a pod two seconds after its eviction. */
function growingAt(mibPerSecond: number, ...others: Racer[]): RacingNode {
  return beside([BATCH, ...others], mibPerSecond);
}

function beside(neighbours: Racer[], mibPerSecond: number, leftMib = 600): RacingNode {
  const db = { name: 'db', usedMib: 500, requestMib: 500, mibPerSecond, priority: 1000 };
  const node = new RacingNode(leftMib, [db, ...neighbours]);
  const thresholds = derivedThresholds([hard('memory.available', '100Mi')], NODE, 'kubelet');
  node.policy = { ...node.policy, thresholds, evictsCause: true };
  node.kubeletMs = 2000;
  return node;
}

async function deeds(node: RacingNode, records = 1) {
  await node.runUntil(() => node.records.length >= records);
  expect(node.leastLeftMib).toBeGreaterThan(0);
  return node.done.filter((what) => !/^(record|accept)/.test(what)).join(', ');
}

const asked = (node: RacingNode) => node.runUntil(() => node.done.some((what) => what.startsWith('POST')));

async function peak(node: RacingNode, mib: number) {
  const { racer } = node.pod('db');
  await node.runUntil(() => racer.usedMib >= 500 + mib || node.evicted.includes('db'));
  racer.mibPerSecond = 0;
  await node.runFor(3000);
  return node.evicted;
}

describe('small pods of low priority', () => {
  const low = (count: number, usedMib: number) =>
    Array.from({ length: count }, (_, at) => ({ ...BATCH, name: `low-${at}`, usedMib, priority: -10 }));
  const MIDDLE = { ...BATCH, name: 'middle', usedMib: 350, requestMib: 300 };

  it.each([
    ['six of them', low(6, 100)],
    ['three, before a larger pod of middle priority', [...low(3, 110), MIDDLE]],
  ])('make room for a peak: %s', async (_, neighbours) => {
    expect(await peak(beside(neighbours, 40, 280), 280)).toEqual(['low-0', 'low-1']);
  });

  it('cost a leak at most three of them', async () => {
    expect(await peak(beside(low(6, 400), 100, 280), Infinity)).toEqual(['low-0', 'low-1', 'low-2', 'db']);
  });
});

describe('a cause', () => {
  it('that is already terminating gets no room', async () => {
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

  it('is frozen for at most 5 s while one request after another is put off', async () => {
    const node = growingAt(100, ...['a', 'b', 'c'].map((name) => ({ ...BATCH, name })));
    Object.assign(node, { answerMs: 20, faults: new Array(40).fill(IN_PROGRESS) });
    let frozenMs = 0;
    await node.runUntil(() => {
      if (node.kernel.isFrozen(node.pod('db').cgroup)) frozenMs += 10;
      return node.done.includes('POST db');
    });
    expect(frozenMs).toBeCloseTo(4800, -2.5);
    // The first pod was given up early enough to ask a second.
    expect(node.timeOf('POST b') - node.timeOf('POST a')).toBeLessThan(4500);
  });

  it.each([5, 30, 300])('of %i MiB/s goes in time if a webhook hangs for the victim', async (pace) => {
    const node = beside([BATCH], pace, Math.max(280, 2 * pace));
    node.webhooks.set('batch', [10_000, refusal(500, { message: 'the webhook timed out' })]);
    await node.runUntil(() => node.done.includes('accept db'));
    expect(node.leastLeftMib).toBeGreaterThan(20);
  });

  it.each([
    [
      'a reload',
      (node: RacingNode) => {
        node.agent.step.thaw();
      },
    ],
    [
      'a restart',
      (node: RacingNode) => {
        node.restart('SIGTERM', 200);
      },
    ],
    [
      'systemd',
      (node: RacingNode) => {
        node.kernel.thaw(node.pod('db').cgroup);
      },
    ],
  ])('that is thawed by %s is frozen again, within the same bound', async (_, thaw) => {
    const node = Object.assign(growingAt(100), { kubeletMs: 20_000 });
    await node.runUntil(() => node.done.includes('accept batch'));
    await node.runFor(1000);
    thaw(node);
    await node.runFor(500);
    expect(node.kernel.isFrozen(node.pod('db').cgroup)).toBe(true);
    await node.runFor(4000);
    expect(node.timeOf('kill batch/app') - node.timeOf('freeze db')).toBeCloseTo(4000, -2.5);
    expect(node.evicted).toEqual(['batch']);
  });

  it.each([
    ['batch', [BATCH]],
    ['db', []],
  ])(
    'is still known to an agent that restarts before the request for %s is accepted',
    async (name, others) => {
      const node = beside(others, 100);
      await asked(node);
      node.restart('SIGTERM', 300);
      await node.runFor(4000);
      expect([node.evicted, node.leastLeftMib > 50]).toEqual([[name], true]);
    },
  );

  it('that a killed agent left frozen keeps its gain and half of its time, although pending.json was not saved', async () => {
    const node = Object.assign(growingAt(100), { diskMs: 60_000, kubeletMs: 20_000 });
    await asked(node);
    node.restart('SIGKILL', 6000);
    await node.runUntil(() => node.done.includes('kill batch/app'));
    expect(node.evicted).toEqual(['batch']);
    expect(node.timeOf('kill batch/app') - node.timeOf('thaw db')).toBeCloseTo(1500, -2.5);
  });

  it('needs no frequent ticks once a shortage in which its victim was refused is over', async () => {
    const node = growingAt(10);
    node.policy = { ...node.policy, retriesBudgets: true };
    node.protectedPods.add('batch');
    await node.runUntil(() => node.records.length > 0);
    Object.assign(node.pod('db').racer, { mibPerSecond: 0, usedMib: 500 });
    await node.runFor(3000);
    expect(node.agent.step.nextTickInMs).toBe(Infinity);
  });
});

describe('no further request is sent', () => {
  const ENDS = {
    'the stop file exists': (node: RacingNode) => (node.stopFile = '/var/lib/nodeqos/stop'),
    'the mode is dry-run': (node: RacingNode) => (node.evictions = 'dry'),
    'the cause has gone': (node: RacingNode) => (node.pod('db').racer.endsAtMs = node.clock.nowMs()),
  };

  it.each(Object.entries(ENDS))('once %s', async (_, end) => {
    for (const budgetRefused of ['pass-over', 'delete'] as const) {
      const node = Object.assign(growingAt(100), { faults: [IN_PROGRESS], budgetRefused });
      await asked(node);
      end(node);
      await node.runFor(2500);
      expect(node.done.filter((what) => /^[A-Z]/.test(what))).toEqual(['POST batch']);
    }
  });
});

describe('waiting for a victim', () => {
  it('does not hold up the eviction of another leak', async () => {
    const node = beside([BATCH, { name: 'leak', usedMib: 20, mibPerSecond: 0, priority: 1000 }], 10, 250);
    Object.assign(node, { mayKill: false, kubeletMs: 25_000 });
    await node.runUntil(() => node.evicted.length > 0);
    node.pod('db').racer.mibPerSecond = 0;
    node.pod('leak').racer.mibPerSecond = 20;
    await node.runFor(12_000);
    expect(node.evicted).toEqual(['batch', 'leak']);
  });

  it('ends at a hard threshold by cutting its grace period, not by taking the cause', async () => {
    const node = Object.assign(beside([{ ...BATCH, usedMib: 900 }], 100, 1200), { kubeletMs: 30_000 });
    const thresholds = [soft('memory.available', '1000Mi', 1), hard('memory.available', '200Mi')];
    node.policy = { ...node.policy, thresholds, maxPodGracePeriodSeconds: 30 };
    expect(await peak(node, 1050)).toEqual(['batch']);
    expect(node.done).toContain('kill batch/app');
  });
});

describe('while a pod makes room', () => {
  it('for a fast cause, that is frozen until the pod has shut down', async () => {
    const node = growingAt(100);
    expect(await deeds(node)).toBe('freeze db, POST batch, thaw db');
    expect(node.timeOf('thaw db') - node.timeOf('accept batch')).toBeCloseTo(2000, -2);
    expect(node.lines.join('\n')).toMatch(
      /^evicting shop\/batch: it makes room for shop\/db, which has a higher priority and grew by \S+ in .* needs a request at least \S+ higher\. The node has only \S+ of memory to spare/m,
    );
    expect(node.lines.at(-1)).toContain('shop/db was meanwhile frozen for 2.3 s');
  });

  it('for a slow cause, nobody is frozen or killed', async () => {
    expect(await deeds(growingAt(10))).toBe('POST batch');
  });

  it.each([
    ['takes a cause of equal priority early', 0, 'POST db'],
    ['takes the neighbour of a cause of higher priority early', 1000, 'POST batch'],
  ])('a lookahead %s', async (_, priority, request) => {
    const node = growingAt(40);
    const accounting = { availability: 'honest', swap: 'ignore', stall: { share: 0.1, durationMs: 5000 } };
    node.policy = { ...node.policy, accounting, lookaheadMs: 5000 };
    node.pod('db').racer.priority = priority;
    await deeds(node);
    await node.runFor(5000);
    expect(node.done.filter((what) => what.startsWith('POST'))).toEqual([request]);
    expect(node.leastLeftMib).toBeGreaterThan(300);
  });

  it.each([{ kubeletMs: 20_000 }, { answerMs: 4000 }])(
    'it is killed before the freeze would end, at %j',
    async (delay) => {
      const node = growingAt(100);
      Object.assign(node, delay);
      await node.runUntil(() => node.done.includes('thaw db'));
      expect(await deeds(node, 0)).toBe('freeze db, POST batch, kill batch/app, thaw db');
      expect(node.timeOf('kill batch/app') - node.timeOf('freeze db')).toBeCloseTo(4000, -2);
    },
  );

  it('a cause is frozen later if the pod is too late for its pace', async () => {
    const node = Object.assign(growingAt(15), { kubeletMs: 6000 });
    expect(await deeds(node)).toBe('POST batch, freeze db, thaw db');
  });

  it('the cause is not evicted while the pod is still dying', async () => {
    const node = Object.assign(growingAt(10), { kubeletMs: 20_000, mayKill: false });
    await node.runUntil(() => node.records.length > 0);
    expect(node.done).toEqual(['POST batch', 'accept batch']);
  });

  it('it is killed if a pod within its request takes the rest', async () => {
    const node = growingAt(100, { name: 'api', usedMib: 0, requestMib: 9000, mibPerSecond: 100 });
    expect(await deeds(node)).toBe('freeze db, POST batch, kill batch/app, thaw db');
  });

  it('it is killed if the cause cannot be frozen', async () => {
    const node = Object.assign(growingAt(100), { recordFailure: 'the disk is full' });
    expect(await deeds(node)).toBe('POST batch, kill batch/app');
    expect(node.records).toMatchObject([{ warnings: ['shop/db was not frozen: the disk is full'] }]);
  });

  it('the stop file thaws the cause', async () => {
    const node = growingAt(100);
    await node.runUntil(() => node.done.includes('accept batch'));
    node.stopFile = '/var/lib/nodeqos/stop';
    await node.runFor(200);
    expect(await deeds(node, 0)).toBe('freeze db, POST batch, thaw db');
  });

  it('a cause that goes on leaking is frozen again, and evicted', async () => {
    expect(await deeds(growingAt(300, { ...REPORT, usedMib: 900 }), 2)).toBe(
      'freeze db, POST batch, thaw db, freeze db, POST db, kill db/app, thaw db',
    );
  });
});

describe('if a budget refuses the pod that should make room', () => {
  const REFUSED = 'freeze db, POST batch, thaw db, freeze db';

  it.each([
    ['the next one goes', 100, 300, [REPORT], `${REFUSED}, POST report, thaw db`],
    ['the cause goes if there is no other', 100, 300, [], `${REFUSED}, POST db, kill db/app, thaw db`],
    ['the cause goes if time runs out', 1000, 300, [REPORT], `${REFUSED}, POST db, kill db/app, thaw db`],
    ['a slow refusal does not hide the pace', 100, 3000, [], `${REFUSED}, POST db, kill db/app, thaw db`],
  ])('%s', async (_, rate, answerMs, others, expected) => {
    const node = Object.assign(growingAt(rate, ...others), { answerMs });
    node.protectedPods.add('batch');
    const done = await deeds(node, 2);
    expect(done).toBe(expected);
  });

  it('budgetRefused: retry asks for the same pod again', async () => {
    const node = growingAt(10, REPORT);
    node.policy = { ...node.policy, retriesBudgets: true };
    node.faults = [BUDGET];
    expect(await deeds(node, 2)).toBe('POST batch, POST batch');
  });

  it.each([false, true])('a slow cause waits for the kubelet (retry: %s)', async (retries) => {
    const node = beside([BATCH], 10, 280);
    node.policy = { ...node.policy, retriesBudgets: retries || undefined };
    node.protectedPods.add('batch');
    await node.runUntil(() => node.leftMib < 60);
    node.pod('batch').racer.endsAtMs = node.clock.nowMs() + 4000;
    await node.runFor(8000);
    expect(node.evicted).toEqual([]);
  });

  it.each([false, true])('a slow cause goes when the OOM killer is near (retry: %s)', async (retries) => {
    const node = beside([BATCH], 10, 280);
    node.policy = { ...node.policy, retriesBudgets: retries || undefined };
    node.protectedPods.add('batch');
    await node.runUntil(() => node.done.includes('POST db'));
    expect(node.leastLeftMib).toBeCloseTo(retries ? 48 : 27, -1.2);
    expect(node.lines.join('\n')).toMatch(
      /^evicting shop\/db: .*shop\/batch could not make room for it: a PodDisruptionBudget refuses it: .*disruption budget cache/m,
    );
  });

  it('a request that keeps being put off is given up for the next pod', async () => {
    const node = beside([BATCH, REPORT], 10, 250);
    node.webhooks.set('batch', [20, IN_PROGRESS]);
    await node.runUntil(() => node.done.includes('POST report') || node.done.includes('POST db'));
    expect(node.timeOf('POST report') - node.timeOf('POST batch')).toBeLessThan(4500);
  });

  it('a request to retry does not cost the cause', async () => {
    const node = Object.assign(growingAt(10), { faults: [IN_PROGRESS] });
    expect(await deeds(node)).toBe('POST batch, POST batch');
  });
});
