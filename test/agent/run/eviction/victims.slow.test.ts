import { describe, expect, it } from 'vitest';
import { actionsOf, db, K3S, protect, steady, untilAsked } from '#test/fakes/eviction/important-peak.ts';
import { RacingNode } from '#test/fakes/eviction/racing-node.ts';

const BATCH = steady('batch', 2000);

describe('a victim that is terminating', () => {
  it('is killed when memory is nearly exhausted, even without a sharp drop', async () => {
    const node = Object.assign(protect(250, [{ name: 'leak', usedMib: 100, mibPerSecond: 5 }], K3S), {
      kubeletMs: 60_000,
    });
    await node.runUntil(() => node.done.includes('kill leak/app'));
    expect(node.leftMib).toBeCloseTo(25, 0);
  });

  it('is killed as soon as the pod list shows the deletion, although its freeze is over and the read of its status hangs', async () => {
    const node = protect(600, [{ name: 'leak', usedMib: 100, mibPerSecond: 100 }]);
    Object.assign(node, { answerMs: 5200, readMs: 20_000 });
    await node.runUntil(() => node.done.includes('kill leak/app'));
    expect(node.timeOf('kill leak/app') - node.timeOf('accept leak')).toBeLessThanOrEqual(50);
  });

  it('is killed without waiting for the disk', async () => {
    const killedAtMs = async (diskMs: number) => {
      const node = Object.assign(protect(250, [db(5), BATCH], K3S), { kubeletMs: 60_000 });
      await node.runUntil(() => node.evicted.length > 0);
      node.diskMs = diskMs;
      await node.runUntil(() => node.leftMib < 26);
      node.oomKills = [{ cgroup: 'system.slice/other.service', processes: 1, isInferred: false }];
      await node.runUntil(() => node.done.includes('kill batch/app'));
      return node.timeOf('kill batch/app');
    };
    expect(await killedAtMs(60_000)).toBe(await killedAtMs(0));
  });

  it.each([
    ['the growing pod itself', [{ name: 'batch', usedMib: 100, mibPerSecond: 100 }]],
    ['a pod that makes room', [db(100), BATCH]],
  ])('is killed although the answer to its request was lost: %s', async (_, racers) => {
    const node = protect(600, racers);
    node.faults = [new Error('the connection was reset')];
    await node.runUntil(() => node.done.some((what) => what.startsWith('thaw')));
    node.pod('batch').racer.endsAtMs = Infinity;
    await node.runFor(200);
    expect(node.done).toContain('kill batch/app');
  });

  it('is awaited as usual if the connection breaks after the pod list has shown the deletion', async () => {
    const node = Object.assign(protect(600, [db(100), BATCH, steady('report', 1500)]), { answerMs: 1000 });
    node.faults = [new Error('the connection was reset')];
    await untilAsked(node);
    node.pod('batch').racer.endsAtMs = node.clock.nowMs() + 3000;
    await node.runUntil(() => node.records.length > 0);
    expect([actionsOf(node), node.records]).toMatchObject([
      'freeze db, POST batch, thaw db',
      [{ outcome: 'gone' }],
    ]);
  });

  it('is killed at once if the freeze of a fast-growing pod still waits for its record to be written', async () => {
    const node = Object.assign(protect(900, [db(400), BATCH]), { recordMs: 2000 });
    await node.runUntil(() => node.done.includes('kill batch/app'));
    expect(node.timeOf('kill batch/app')).toBe(node.timeOf('accept batch'));
  });

  it('is killed by the restarted agent', async () => {
    const node = Object.assign(protect(600, [db(100), BATCH]), { kubeletMs: 60_000 });
    await node.runUntil(() => node.evicted.length > 0);
    node.restart('SIGKILL', 1000);
    await node.runUntil(() => node.leftMib > 2000);
    expect(actionsOf(node)).toBe('freeze db, POST batch, thaw db, kill batch/app, freeze db, thaw db');
  });

  it('is not waited for again by an agent that starts after its memory was released', async () => {
    const node = protect(400, [db(200), steady('batch', 700)]);
    await node.runUntil(() => node.done.includes('thaw db'));
    await node.runFor(1000);
    node.restart('SIGKILL', 100);
    await node.runUntil(() => node.evicted.includes('db'));
    expect(node.leastLeftMib).toBeGreaterThan(50);
  });

  it('keeps a second growing pod from being evicted as long as nodeqos can kill the victim', async () => {
    const node = Object.assign(protect(500, [db(4), db(4, { name: 'db-2' }), BATCH], K3S), {
      kubeletMs: 60_000,
      recordFailure: 'the disk is full',
    });
    await node.runUntil(() => node.leftMib > 2000);
    expect(node.evicted).toEqual(['batch']);
  });

  it.each([
    ['no longer prevents the eviction of a second growing pod of the same priority', 0, ['batch', 'second']],
    ['still prevents the eviction of a second growing pod of higher priority', 1000, ['batch']],
  ])('and survives its kill %s', async (_, priority, evicted) => {
    const causes = [
      db(55, { growsFromMs: 20_000 }),
      db(45, { name: 'second', priority, growsFromMs: 20_000 }),
    ];
    const node = protect(600, [...causes, { ...BATCH, isStuck: true }]);
    await node.runFor(32_000);
    expect(node.evicted, node.story).toEqual(evicted);
  });
});

describe('pods that are frozen for the same victim', () => {
  it.each([2000, 3500, 60_000])(
    'thaw together, and only the victim is evicted, if the kubelet needs %i ms',
    async (kubeletMs) => {
      const causes = ['db', 'db-2'].map((name) => db(100, { name, peakMib: 1100 }));
      const node = Object.assign(protect(800, [...causes, BATCH]), { kubeletMs });
      await node.runFor(11_000);
      expect([node.evicted, node.timeOf('thaw db-2')]).toEqual([['batch'], node.timeOf('thaw db')]);
      await node.runUntil(() => node.records.length > 0);
      expect(node.records).toMatchObject([{ alsoFrozen: [{ name: 'db' }, { name: 'db-2' }] }]);
    },
  );

  it('have the victim killed early enough for the pod with the least freeze time left', async () => {
    const node = protect(400, [
      db(100),
      db(500, { name: 'db-2', growsFromMs: 12_000 }),
      steady('a', 1001),
      steady('b', 1000, { kubeletMs: 60_000 }),
    ]);
    await node.runUntil(() => node.done.includes('kill b/app'));
    await node.runFor(500);
    expect(node.timeOf('kill b/app') - node.timeOf('POST b')).toBeCloseTo(2000, -2.3);
    expect([node.evicted, node.isFrozen('db'), node.isFrozen('db-2')]).toEqual([['a', 'b'], false, false]);
  });

  it('do not include one that would need over eight seconds to use up the memory', async () => {
    const others = [
      steady('slow', 100, { priority: 1000, mibPerSecond: 14 }),
      steady('quick', 100, { priority: 1000, mibPerSecond: 18 }),
    ];
    const node = protect(600, [db(100), BATCH, ...others]);
    await untilAsked(node);
    expect(actionsOf(node)).toBe('freeze db, freeze quick, POST batch');
  });

  it('include a pod that exceeds its request meanwhile, but no exempt pod', async () => {
    const others = [
      db(60, { name: 'web', usedMib: 310 }),
      db(20, { name: 'critical', priority: 2_000_000_000 }),
    ];
    const node = Object.assign(protect(680, [db(100), BATCH, ...others]), { answerMs: 1000 });
    await node.runUntil(() => node.records.length > 0);
    expect(actionsOf(node)).toMatch(
      /^freeze db, POST batch, freeze web, (kill batch.app, )?thaw db, thaw web$/,
    );
  });

  it('include the victim if it is growing too, and it is then killed at once', async () => {
    const node = protect(600, [db(100), { ...BATCH, mibPerSecond: 20 }]);
    await node.runUntil(() => node.records.length > 0);
    expect(actionsOf(node)).toBe('freeze db, freeze batch, POST batch, kill batch/app, thaw batch, thaw db');
  });

  it('are thawed in time even if the tick loop hangs', async () => {
    const node = Object.assign(protect(600, [db(100), BATCH]), { kubeletMs: 60_000 });
    await node.runUntil(() => node.evicted.length > 0);
    node.agent.hang();
    await node.runUntil(() => node.done.includes('thaw db'));
    expect([node.timeOf('thaw db') - node.timeOf('freeze db'), node.done.includes('kill batch/app')]).toEqual(
      [5000, false],
    );
  });

  it('are thawed at a later tick if the kernel rejects the thaw', async () => {
    const limits = {};
    const node = Object.assign(
      new RacingNode(600, [{ name: 'leak', usedMib: 100, mibPerSecond: 100 }], limits),
      { answerMs: 60_000 },
    );
    await untilAsked(node);
    limits.writes = 'out of memory';
    await node.runFor(6000);
    expect([node.isFrozen('leak'), node.lines]).toEqual([true, expect.arrayContaining(['out of memory'])]);
    limits.writes = undefined;
    await node.runFor(100);
    expect([node.isFrozen('leak'), node.onRecord.size, node.kernel.held]).toEqual([false, 0, 0]);
  });

  it('still have the victim killed on time if the configured tick interval is long', async () => {
    const node = Object.assign(protect(600, [db(100), BATCH]), { kubeletMs: 60_000 });
    await untilAsked(node);
    node.intervals = { intervalMs: 10_000, minIntervalMs: 3000 };
    await node.runUntil(() => node.done.includes('thaw db'));
    expect(node.timeOf('kill batch/app') - node.timeOf('freeze db')).toBeCloseTo(4050, -2.1);
  });
});

describe("the growing pod's five seconds of freeze time", () => {
  it('are reset two minutes after the last eviction', async () => {
    const lower = ['a', 'b', 'c'].map((name) => steady(name, 2000, { kubeletMs: 60_000 }));
    const node = protect(400, [db(0), ...lower, steady('filler', 0, { requestMib: 9000 })]);
    const frozenMsAfter = async (sinceLastMetMs: number) => {
      Object.assign(node.pod('db').racer, { mibPerSecond: 0 });
      await node.runFor(sinceLastMetMs);
      node.pod('filler').racer.usedMib += node.leftMib - 400;
      await node.runFor(2000);
      node.pod('db').racer.mibPerSecond = 100;
      const before = node.timeline.length;
      await node.runUntil(() => node.leftMib > 1000);
      await node.runFor(200);
      const times = node.timeline.slice(before).filter(([, what]) => /^(freeze|thaw) db/.test(what));
      return Math.round(((times[1]?.[0] ?? 0) - (times[0]?.[0] ?? 0)) / 1000);
    };
    node.intervals = { intervalMs: 1000, minIntervalMs: 50, pollMemory: true };
    expect([await frozenMsAfter(0), await frozenMsAfter(100_000), await frozenMsAfter(149_000)]).toEqual([
      4, 0, 4,
    ]);
  });

  it('are enough for two small victims with memory-backed volumes', async () => {
    const node = protect(700, [
      db(400, { peakMib: 1900 }),
      ...['a', 'b'].map((name) => steady(name, 500, { hasVolume: true })),
    ]);
    await node.runFor(10_000);
    expect([node.evicted, node.leastLeftMib > 50], node.story).toEqual([['a', 'b'], true]);
  });

  it('are enough for a slow victim and then one with a volume', async () => {
    const lower = [
      steady('b', 400, { kubeletMs: 4000 }),
      steady('c', 2000, { hasVolume: true, priority: 1 }),
    ];
    const node = protect(450, [db(400, { peakMib: 1900 }), ...lower]);
    await node.runFor(10_000);
    expect([node.evicted, node.leastLeftMib > 50], node.story).toEqual([['b', 'c'], true]);
  });

  it('do not include the five seconds for its own eviction', async () => {
    const node = protect(400, [db(100), steady('batch', 300, { kubeletMs: 60_000 })]);
    node.webhooks.set('db', [4500]);
    await node.runUntil(() => node.done.includes('kill db/app'));
    expect([actionsOf(node), node.leastLeftMib > 100]).toEqual([
      'freeze db, POST batch, kill batch/app, thaw db, freeze db, POST db, kill db/app, thaw db',
      true,
    ]);
  });
});

it('a pod that has stopped growing is not frozen while room is made for it', async () => {
  const node = protect(800, [
    db(200, { peakMib: 900 }),
    BATCH,
    steady('api', 0, { requestMib: 900, mibPerSecond: 100, growsFromMs: 3000 }),
  ]);
  await node.runUntil(() => node.records.length > 0);
  expect(actionsOf(node)).toBe('POST batch, kill batch/app');
});

it('the eviction of an unmeasured victim that has exited is not repeated while the pod list lags', async () => {
  const node = Object.assign(new RacingNode(200, [steady('batch', 2000, { hasVolume: true })]), {
    listLagMs: 2000,
  });
  node.reader.usage = () => new Map([[node.pod('batch').uid, { taskCount: 1n }]]);
  node.policy = { ...node.policy, unmeasured: 'evict' };
  await node.runUntil(() => node.evicted.length > 0);
  node.kernel.remove(`${node.pod('batch').cgroup}/app`);
  await node.runFor(1400);
  expect(node.evicted, node.story).toEqual(['batch']);
});
