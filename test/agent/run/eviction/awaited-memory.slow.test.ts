// Memory that is on its way back must not cost the important pod: after a late answer, before an unmount, across a restart.
import { describe, expect, it } from 'vitest';
import { BUSY } from '#test/fakes/api-server/scripted-eviction.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';
import { db, K3S, shipped, steady, untilAsked } from '#test/fakes/eviction/important-peak.ts';
import type { RacingNode } from '#test/fakes/eviction/racing-node.ts';

/** The pod shrinks to this size at once, and the node's counters follow so much later. */
async function shrinkWithLag(node: RacingNode, name: string, toMib: number, lagMs: number): Promise<void> {
  const { racer } = node.pod(name);
  node.laggingMib = racer.usedMib - toMib;
  racer.usedMib = toMib;
  await node.runFor(lagMs);
  node.laggingMib = 0;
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
  'an eviction that is accepted only after %i ms is not mistaken for a dead kubelet, so the growing pod is kept',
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

describe('while deferring to the kubelet, the growing pod is not evicted when the refused pod', () => {
  it.each([
    ['the OOM killer', 10, 1000],
    ['the kubelet', 95, 200],
    ['the kubelet', 95, 1000],
  ])('is killed by %s with %iMi left, and the counters lag by %i ms', async (_, leftMib, lagMs) => {
    const node = shipped(400, [db(10, { peakMib: 900, growsFromMs: 20_000 }), steady('batch', 2000)]);
    node.protectedPods.add('batch');
    await node.runUntil(() => node.leftMib < leftMib);
    await shrinkWithLag(node, 'batch', 0, lagMs);
    await node.runFor(10_000);
    expect(node.evicted, node.story).toEqual([]);
  });
});

describe('no further pod is evicted while a memory-backed volume is being unmounted', () => {
  const batch = () => steady('batch', 700, { hasVolume: true, kubeletMs: 9000 });

  it('after the kubelet has evicted the pod that a budget protected', async () => {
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

  it('after the kubelet has evicted the pod whose eviction request hangs', async () => {
    const node = shipped(252, [db(10, { peakMib: 680, growsFromMs: 20_000 }), batch()]);
    node.webhooks.set('batch', [30_000, BUSY]);
    await untilAsked(node);
    await node.runFor(4000);
    node.pod('batch').racer.endsAtMs = node.clock.nowMs();
    await node.runFor(10_000);
    expect(node.evicted, node.story).toEqual([]);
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

it("a restarted agent keeps a growing pod that has stopped at its container's limit, although its sidecar has no limit", async () => {
  const node = shipped(372, [db(20, { peakMib: 1040 }), steady('batch', 290)]);
  const { uid, racer } = node.pod('db');
  const containers = [container('app', { memory: '500Mi' }, { memory: '1050Mi' }), container('proxy', {})];
  const pod = podOf({
    metadata: { name: 'db', namespace: 'shop', uid },
    spec: { priority: 1000, containers },
    status: { phase: 'Running', containerStatuses: [{ name: 'app', containerID: 'containerd://app' }] },
  });
  const { pods, usage } = node.reader;
  node.reader.pods = (atMs) => {
    const list = pods(atMs);
    return { ...list, pods: list.pods?.map((one) => (one.uid === uid && !one.terminating ? pod : one)) };
  };
  node.reader.usage = (...args) => {
    const all = new Map(usage(...args));
    const containerHeldBytes = new Map([['app', BigInt(Math.round(racer.usedMib * 2 ** 20))]]);
    return all.set(uid, { ...all.get(uid), containerHeldBytes });
  };
  await node.runFor(40_000);
  node.restart('SIGTERM', 1000);
  await node.runFor(10_000);
  expect(node.evicted, node.story).toEqual(['batch']);
});

it.each([
  ['has left the list', 2000],
  ['is still listed', 8000],
])(
  'a restarted agent waits for lagging counters before evicting again if the victim %s',
  async (_, kubeletMs) => {
    const node = shipped(400, [
      db(10, { growsFromMs: 12_000, peakMib: 850 }),
      steady('batch', 2000, { kubeletMs }),
    ]);
    await node.runUntil(() => node.evicted.length > 0);
    await node.runFor(100);
    node.restart('SIGTERM', 2400);
    await node.runFor(1800);
    await shrinkWithLag(node, 'batch', 0, 1500);
    await node.runFor(10_000);
    expect(node.evicted, node.story).toEqual(['batch']);
  },
);

it('a request is not repeated once another pod has released enough, although the counters lag', async () => {
  const job = steady('job', 1000, { requestMib: 1200 });
  const node = shipped(400, [db(10, { growsFromMs: 12_000, peakMib: 900 }), steady('batch', 2000), job]);
  node.faults = [BUSY];
  await untilAsked(node);
  await node.runFor(100);
  await shrinkWithLag(node, 'job', 10, 1200);
  await node.runFor(10_000);
  expect(node.evicted, node.story).toEqual([]);
});

it.each([
  ["the API server shows the victim's deletion late", K3S, 522, {}, { readMs: 4000, listLagMs: 4000 }],
  ['nodeqos may not kill the victim', K3S, 522, {}, { mayKill: false }],
  ['the victim is stuck in the kernel', undefined, 692, { mibPerSecond: 12, isStuck: true }, {}],
])(
  'a pod that has stopped growing is not evicted after a leaking victim, even if %s',
  async (_, thresholds, leftMib, more, settings) => {
    const leak = steady('leak', 300, { mibPerSecond: 9, growsFromMs: 60_000, kubeletMs: 4500, ...more });
    const node = Object.assign(
      shipped(leftMib, [db(50, { growsFromMs: 78_000, peakMib: 700 }), leak], thresholds),
      settings,
    );
    node.policy = { ...node.policy, neverKills: !node.mayKill };
    await node.runFor(110_000);
    expect(node.evicted, node.story).toEqual(['leak']);
  },
);

it('when the kubelet evicts a pod by itself, no other pod is evicted during the 2 s unmount of its volume', async () => {
  const node = shipped(252, [
    db(10, { peakMib: 680, growsFromMs: 20_000 }),
    steady('batch', 700, { hasVolume: true }),
  ]);
  node.stopFile = '/stop';
  await node.runFor(40_000);
  node.pod('batch').racer.endsAtMs = node.clock.nowMs();
  node.stopFile = undefined;
  await node.runFor(10_000);
  expect(node.evicted, node.story).toEqual([]);
});

it('with several slowly growing pods, no other pod is evicted while the volume of a victim that exited just before its kill is unmounted', async () => {
  const causes = ['db', 'db2', 'db3'].map((name) => db(7, { name }));
  const node = shipped(577, [...causes, steady('batch', 2000, { hasVolume: true, kubeletMs: 3500 })]);
  await untilAsked(node);
  await node.runFor(1800);
  node.kernel.remove(`${node.pod('batch').cgroup}/app`);
  await node.runFor(7000);
  expect(node.evicted, node.story).toEqual(['batch']);
});

describe("waiting for the unmount of a victim's volume tracks only the victim's own memory", () => {
  it.each([
    ['the victim released some memory before its exit', 150, 0],
    ['a neighbour grows meanwhile', 0, 40],
  ])('so the growing pod thaws right after the unmount, even if %s', async (_, firstMib, mibPerSecond) => {
    const node = shipped(700, [
      db(200, { peakMib: 1150 }),
      steady('batch', 650, { hasVolume: true, kubeletMs: 500 }),
      steady('web', 100, { requestMib: 900, mibPerSecond, growsFromMs: 3400, peakMib: 200 }),
    ]);
    await node.runUntil(() => node.evicted.length > 0);
    await node.runFor(200);
    node.pod('batch').racer.usedMib -= firstMib;
    await node.runUntil(() => node.pod('batch').racer.usedMib === 0);
    expect(node.isFrozen('db'), node.story).toBe(true);
    await node.runFor(300);
    expect(node.isFrozen('db'), node.story).toBe(false);
  });

  it('if a neighbour releases memory during the wait, only the first victim is evicted and the growing pod is kept', async () => {
    const node = shipped(450, [
      db(400, { peakMib: 1550 }),
      steady('batch', 400, { hasVolume: true, kubeletMs: 4000 }),
      steady('job', 400, { requestMib: 500 }),
    ]);
    await node.runUntil(() => node.done.includes('kill batch/app'));
    await node.runFor(100);
    node.pod('job').racer.usedMib = 0;
    await node.runFor(10_000);
    expect(node.evicted, node.story).toEqual(['batch']);
  });
});
