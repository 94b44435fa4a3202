// A budget on a pod of low priority must not change what the other pods do for the important one.
import { expect, it } from 'vitest';
import { db, shipped, steady } from '#test/fakes/eviction/important-peak.ts';

it('a group goes on after the kubelet has taken its first pod, which a budget held', async () => {
  const low = [steady('a', 220), steady('b', 219), steady('c', 218)];
  const node = shipped(532, [db(10, { growsFromMs: 65_000, peakMib: 1130 }), ...low]);
  node.protectedPods.add('a').add('b').add('c');
  await node.runFor(110_000);
  node.pod('a').racer.endsAtMs = node.clock.nowMs();
  node.protectedPods.clear();
  await node.runFor(40_000);
  expect(node.evicted, node.story).toEqual(['c']);
});

it('a group goes on if its first pod is refused, and its second is large enough alone', async () => {
  const low = [
    steady('a', 250),
    steady('b', 300, { requestMib: 100 }),
    steady('c', 250, { requestMib: 100 }),
  ];
  const node = shipped(400, [db(30, { growsFromMs: 20_000, peakMib: 1150 }), ...low]);
  node.protectedPods.add('a');
  await node.runFor(55_000);
  expect(node.evicted, node.story).toEqual(['b', 'c']);
});

it('a refused leak does not cost a pod for which room was made earlier', async () => {
  const leak = steady('leak', 20, { mibPerSecond: 100, growsFromMs: 38_500 });
  const node = shipped(700, [db(60, { growsFromMs: 20_000, peakMib: 1750 }), leak, steady('batch', 800)]);
  node.protectedPods.add('leak');
  await node.runFor(55_000);
  expect([node.done.includes('POST leak'), node.evicted], node.story).toEqual([true, ['batch']]);
});
