import { expect, it } from 'vitest';
import { headroomOf, kubeletThresholdBytes } from '#agent/decide/eviction/protect/headroom.ts';
import { crossedProtectThresholds, signalsDueForEviction } from '#agent/decide/eviction/protect/overruns.ts';
import { derivedThresholds } from '#config/eviction/derived.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import { contextAfter, mi, NOW_MS, OWN_THRESHOLD, SIGNAL } from '#test/fakes/eviction/last-second.ts';

const [GROWING, STILL] = [{ a: [0, 100] }, { a: [100, 100] }];
const WITHOUT_KUBELETS = derivedThresholds([], { hasKubelet: true, capacityBytes: 8n << 30n }, 'kubelet');

it.each([
  ['overrun if a pod grows and an eviction is due', 131, GROWING, {}, true],
  ['not overrun if a pod grows but no eviction is due yet', 132, GROWING, {}, false],
  ['not overrun if no pod grows', 100, STILL, {}, false],
  ["overrun if no pod grows but the kubelet's threshold is crossed", 99, STILL, {}, true],
  ['not overrun if no pod grows and there is no kubelet', 99, STILL, { isLastResort: true }, false],
  [
    'not overrun if no pod grows and the kubelet has no threshold',
    10,
    STILL,
    { thresholds: WITHOUT_KUBELETS },
    false,
  ],
  ['not overrun at a user-configured threshold', 10, GROWING, { thresholds: [hard(SIGNAL, '300Mi')] }, false],
])('under protect, a memory signal is %s', (_, left, pods, policy, expected) => {
  expect(signalsDueForEviction(contextAfter({ left: [left, left], pods, policy }))).toEqual(
    expected ? [SIGNAL] : [],
  );
});

it('no signal is due for an eviction at a tick that has not sampled the pods', () => {
  const context = contextAfter({ left: [99, 99], pods: GROWING });
  expect(
    signalsDueForEviction({ ...context, observation: { ...context.observation, atMs: NOW_MS + 1 } }),
  ).toEqual([]);
});

it('page cache that is in use counts as used', () => {
  const samples = [{ cacheInUseBytes: mi(200), outside: new Map() }];
  const reading = (left) => ({
    available: 0n,
    capacity: mi(8192),
    honestBytes: mi(left),
    isHonest: true,
    activeCacheBytes: mi(900),
  });
  const near = (left) =>
    crossedProtectThresholds(samples, new Map([[SIGNAL, reading(left)]]), { thresholds: [OWN_THRESHOLD] })
      .length;
  expect([near(499), near(500)]).toEqual([1, 0]);
  expect(headroomOf(OWN_THRESHOLD, reading(900), samples)).toMatchObject({
    toOomBytes: mi(700),
    toThresholdBytes: mi(400),
  });
});

it("on a node in a container, the kubelet's threshold is raised by the capacity beyond the container's limit, unless it is 0", () => {
  const limits = { capacityBytes: mi(8192), limitBytes: mi(7168) };
  expect([mi(100), 0n].map((kubeletBytes) => kubeletThresholdBytes({ ...limits, kubeletBytes }))).toEqual([
    mi(1124),
    0n,
  ]);
});
