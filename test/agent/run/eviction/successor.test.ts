// An agent that takes over in a shortage judges it as its predecessor would have.
import { describe, expect, it } from 'vitest';
import { BUSY } from '#test/fakes/api-server/scripted-eviction.ts';
import { db, shipped, steady, untilAsked } from '#test/fakes/eviction/important-peak.ts';

const SMALL = ['a', 'b', 'c'].map((name) => steady(name, 150));

it('a successor goes on with a group that only the record of a freeze knows of', async () => {
  const node = Object.assign(shipped(500, [db(100, { growsFromMs: 20_000, peakMib: 1150 }), ...SMALL]), {
    diskMs: 1000,
  });
  await untilAsked(node);
  await node.runFor(500);
  node.restart('SIGKILL', 2000);
  await node.runFor(20_000);
  expect(node.evicted, node.story).toEqual(['a', 'b']);
});

it('a successor does not take a pod whose request hung for one that is making room', async () => {
  const low = [steady('a', 600), steady('b', 2000, { requestMib: 1500 })];
  const node = shipped(400, [db(30, { growsFromMs: 20_000, peakMib: 1400 }), ...low]);
  node.webhooks.set('a', [10_000, BUSY]);
  await node.runUntil(() => node.evicted.length > 0);
  await node.runFor(3000);
  node.restart('SIGTERM', 300);
  await node.runFor(45_000);
  node.webhooks.clear();
  Object.assign(node.pod('db').racer, { peakMib: 5000, mibPerSecond: 100 });
  await node.runFor(35_000);
  expect(node.evicted, node.story).toEqual(['b', 'db']);
});

describe.each(['SIGTERM', 'SIGKILL'])('after %s, the successor', (signal) => {
  it('knows that a leak has outgrown its small neighbours', async () => {
    const node = Object.assign(shipped(1500, [db(100, { growsFromMs: 40_000 }), ...SMALL]), {
      answerMs: 300,
    });
    await untilAsked(node);
    await node.runFor(100);
    node.restart(signal, 300);
    await node.runFor(15_000);
    expect(node.evicted, node.story).toEqual(['db']);
  });

  it('goes on stepping back for a large pod, and spares the small ones', async () => {
    const node = shipped(1500, [
      db(100, { growsFromMs: 20_000, peakMib: 1885 }),
      steady('batch', 2000),
      ...SMALL,
    ]);
    node.protectedPods.add('batch');
    await untilAsked(node);
    await node.runFor(2000);
    node.restart(signal, 500);
    await node.runFor(40_000);
    expect(node.evicted, node.story).toEqual([]);
  });

  it('asks no third pod while two requests of its predecessor may still take effect', async () => {
    const low = ['a', 'b', 'c', 'd'].map((name) => steady(name, 1000));
    const node = Object.assign(shipped(260, [db(5, { growsFromMs: 40_000 }), ...low]), { answerMs: 30_000 });
    await node.runUntil(() => node.done.includes('POST b'));
    await node.runFor(4000);
    node.restart(signal, 300);
    await node.runFor(12_000);
    const asked = node.done.filter((what) => what.startsWith('POST'));
    expect(asked, node.story).toEqual(['POST a', 'POST b', 'POST a', 'POST b']);
  });

  it.each([200, 120])(
    'does not take a pod whose peak is over for the cause of a new leak, %iMi before the end',
    async (leftMib) => {
      const leak = steady('leak', 20, { mibPerSecond: 20, growsFromMs: 60_000 });
      const node = shipped(600, [
        db(100, { growsFromMs: 40_000, peakMib: 1300 }),
        steady('batch', 700),
        leak,
      ]);
      await node.runFor(60_000);
      await node.runUntil(() => node.leftMib <= leftMib + 40);
      node.restart(signal, 2000);
      await node.runFor(20_000);
      expect(
        node.evicted.filter((name) => name !== 'leak'),
        node.story,
      ).toEqual(['batch']);
    },
  );

  it('does not blame that pod either if it still moves a little', async () => {
    const leak = steady('leak', 20, { mibPerSecond: 20, growsFromMs: 60_000 });
    const node = shipped(600, [db(100, { growsFromMs: 40_000, peakMib: 1300 }), steady('batch', 700), leak]);
    await node.runFor(60_000);
    await node.runUntil(() => node.leftMib <= 260);
    node.restart(signal, 2000);
    await node.runFor(3000);
    Object.assign(node.pod('db').racer, { peakMib: 1315 });
    await node.runFor(20_000);
    expect(node.evicted, node.story).not.toContain('db');
  });

  it('awaits a volume whose pod is no longer listed', async () => {
    const batch = steady('batch', 2000, { hasVolume: true });
    const node = Object.assign(shipped(600, [db(100, { growsFromMs: 40_000, peakMib: 1500 }), batch]), {
      unmountMs: 3000,
    });
    await node.runUntil(() => !node.kernel.isPopulated(`${node.pod('batch').cgroup}/app`));
    await node.runFor(500);
    node.restart(signal, 300);
    await node.runFor(15_000);
    expect(node.evicted, node.story).toEqual(['batch']);
  });

  it('awaits the memory of a refused pod that the OOM killer has just taken', async () => {
    const node = shipped(600, [db(100, { growsFromMs: 40_000, peakMib: 1500 }), steady('batch', 2000)]);
    node.protectedPods.add('batch');
    await node.runUntil(() => node.leftMib === 0);
    node.restart(signal, 2000);
    await node.runFor(1700);
    node.pod('batch').racer.usedMib = 5;
    node.pod('db').racer.mibPerSecond = 0;
    node.laggingMib = 1995;
    await node.runFor(1000);
    node.laggingMib = 0;
    await node.runFor(5000);
    expect(node.evicted, node.story).toEqual([]);
  });
});
