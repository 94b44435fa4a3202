// An agent that takes over in a shortage finishes the pending evictions, and otherwise starts afresh.
import { describe, expect, it } from 'vitest';
import { db, shipped, steady, untilAsked } from '#test/fakes/eviction/important-peak.ts';
import { RacingNode } from '#test/fakes/eviction/racing-node.ts';

describe.each(['SIGTERM', 'SIGKILL'])('after %s, the restarted agent', (signal) => {
  it('has forgotten the refusal, and evicts a growing pod that it has itself seen outgrow the refused pod', async () => {
    const node = shipped(600, [db(50, { growsFromMs: 20_000, peakMib: 980 }), steady('batch', 600)]);
    node.protectedPods.add('batch');
    await untilAsked(node);
    await node.runFor(1000);
    node.restart(signal, 300);
    node.pod('batch').racer.usedMib = 50;
    Object.assign(node.pod('db').racer, { mibPerSecond: 100, peakMib: 5000 });
    await node.runUntil(() => node.evicted.length > 0);
    expect(node.evicted, node.story).toEqual(['db']);
  });

  it('misses a slow leak, says how briefly it has watched, and advises no larger request', async () => {
    const node = shipped(500, [steady('leak', 100, { mibPerSecond: 10 }), steady('large', 500)]);
    await node.runUntil(() => node.leftMib < 160);
    node.restart(signal, 1000);
    await node.runUntil(() => node.leftMib < 40);
    expect(node.evicted, node.story).toEqual([]);
    expect(node.lines.filter((line) => line.startsWith('no eviction'))).toEqual([
      'no eviction for memory.available: no pod over its request has grown substantially, so the shortage is left to the kubelet; nodeqos has watched the pods for less than a minute, and may have missed a slow leak',
    ]);
  });

  it.each([200, 120])(
    'does not blame a new leak on a pod whose peak is over, if it restarts with about %iMi left',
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

  it('does not blame a new leak on a pod whose peak is over but that still grows slightly', async () => {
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

  it('waits for the unmount of a volume whose victim is no longer listed', async () => {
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
});

it("the evictions of a killed agent count towards its successor's limits", async () => {
  const node = new RacingNode(100, [steady('a', 60), steady('b', 50)]);
  node.policy = { ...node.policy, limits: { ...node.policy.limits, perHour: 1 } };
  await node.runFor(5000);
  node.restart('SIGKILL', 300);
  await node.runFor(5000);
  expect(node.evicted, node.story).toEqual(['a']);
});
