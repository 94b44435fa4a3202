// Memory that is on its way back must not cost the important pod: after a late answer, before an unmount, across a restart.
import { describe, expect, it } from 'vitest';
import { db, protect, steady, untilAsked } from '#test/fakes/eviction/important-peak.ts';
import type { Racer, RacingNode } from '#test/fakes/eviction/racing-node.ts';

/** With the shipped intervals and accounting. */
function shipped(leftMib: number, racers: readonly Racer[], unmountMs = 1900): RacingNode {
  const node = protect(leftMib, racers);
  const intervals = { intervalMs: 1000, minIntervalMs: 100, pollMemory: true };
  const accounting = { availability: 'honest', swap: 'ignore', stall: { share: 0.1, durationMs: 5000 } };
  return Object.assign(node, { intervals, stepMs: 20, unmountMs, policy: { ...node.policy, accounting } });
}

/** The pod list drops batch after this time, as it does a pod that has finished. */
function unlistBatchIn(node: RacingNode, ms: number): void {
  const [{ pods }, fromMs] = [node.reader, node.clock.nowMs() + ms];
  node.reader.pods = (atMs) => {
    const list = pods(atMs);
    return atMs < fromMs ? list : { ...list, pods: list.pods?.filter(({ name }) => name !== 'batch') };
  };
}

it.each([5000, 6500, 8000])(
  'a request that is accepted after %i ms is not taken for a kubelet that is down',
  async (ms) => {
    const within = steady('within', 100, {
      requestMib: 500,
      mibPerSecond: 20,
      growsFromMs: 6000,
      peakMib: 150,
    });
    const node = shipped(252, [
      db(25, { peakMib: 640 }),
      ...['a', 'b', 'c'].map((name) => steady(name, 50)),
      within,
    ]);
    node.webhooks.set('a', [ms]);
    await node.runFor(30_000);
    expect(node.evicted.toSorted().join(), node.story).toMatch(/^a,b(,c)?$/);
  },
);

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

describe('a memory-backed volume is awaited', () => {
  const batch = () => steady('batch', 700, { hasVolume: true, kubeletMs: 9000 });

  it('if the kubelet has evicted the pod that a budget held', async () => {
    const node = shipped(400, [db(10, { peakMib: 900 }), batch()]);
    node.protectedPods.add('batch');
    await node.runUntil(() => node.leftMib < 80);
    node.kernel.remove(`${node.pod('batch').cgroup}/app`);
    unlistBatchIn(node, 1000);
    await node.runFor(1500);
    node.pod('batch').racer.usedMib = 0;
    await node.runFor(10_000);
    expect(node.evicted, node.story).toEqual([]);
  });

  it('by a successor, which freezes the cause again', async () => {
    const node = shipped(400, [db(100, { peakMib: 1100 }), batch()]);
    await node.runUntil(() => node.done.includes('kill batch/app'));
    await node.runFor(300);
    node.restart('SIGTERM', 700);
    await node.runFor(8000);
    expect([node.evicted, node.leastLeftMib > 0], node.story).toEqual([['batch'], true]);
  });

  it.each(['SIGTERM', 'SIGKILL'] as const)(
    'if the victim has left the list while the agent was down after %s',
    async (signal) => {
      const node = shipped(300, [db(5, { peakMib: 1000 }), batch()]);
      await node.runUntil(() => node.evicted.includes('batch'));
      await node.runFor(2000);
      node.kernel.remove(`${node.pod('batch').cgroup}/app`);
      unlistBatchIn(node, 300);
      await node.runFor(500);
      node.restart(signal, 1000);
      await node.runFor(10_000);
      expect(node.evicted, node.story).toEqual(['batch']);
    },
  );
});
