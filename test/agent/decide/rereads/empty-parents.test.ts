import { expect, it } from 'vitest';
import { emptyParentsText } from '#agent/decide/rereads/empty-parents.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';
import { policyWith } from '#test/fakes/memory-qos/planning.ts';
import { watchedContainer } from '#test/fakes/node/watched-container.ts';

const SOFT = policyWith({ memoryReservationPolicy: 'Soft' });
const TIERED = policyWith({ memoryReservationPolicy: 'TieredReservation' });
const WITHOUT_ROOT_LOW = policyWith({ memoryReservationPolicy: 'TieredReservation', kubeletMinor: 36 });
const MIN_AND_LOW = policyWith({ memoryReservationPolicy: 'Hard', protection: 'safe' });

const SIZE = { cpu: '1', memory: '1Gi' };
const BURSTABLE = watchedContainer('web', [{}]);
const GUARANTEED = {
  ...BURSTABLE,
  pod: podOf({ name: 'db', spec: { containers: [container('app', SIZE, SIZE)] } }),
};

/** `sums` are the files that the kubelet writes, with their values. */
function textFor(
  policy: MemoryQosPolicy,
  sums: Readonly<Record<string, number>>,
  watched: readonly WatchedContainer[] = [BURSTABLE, GUARANTEED],
): string | undefined {
  const leftToKubelet = new Map(Object.entries(sums).map(([file, value]) => [file, { isZero: value === 0 }]));
  return emptyParentsText(watched, { policy, layout: cgroupLayout('cgroupfs', '/'), leftToKubelet });
}

it.each([
  [
    SOFT,
    { 'kubepods/memory.min': 9, 'kubepods/memory.low': 0 },
    /kubepods.memory.low .* Guaranteed and Burstable pods .* hand/,
  ],
  [
    SOFT,
    { 'kubepods/memory.low': 9, 'kubepods/burstable/memory.low': 0 },
    /burstable.memory.low .* so Burstable pods/,
  ],
  [TIERED, { 'kubepods/memory.min': 0 }, /kubepods.memory.min .* so Guaranteed pods/],
  [WITHOUT_ROOT_LOW, {}, /kubelet 1.36 leave kubepods.memory.low at 0, so Burstable pods .* set memoryQos/],
])('names the file that cancels the protection of a QoS class (case %#)', (policy, sums, expected) => {
  expect(textFor(policy, sums)).toMatch(expected);
});

it.each([
  ['the agent writes the parents itself', SOFT, {}],
  ["the kubelet's sums are not 0", TIERED, { 'kubepods/memory.min': 9, 'kubepods/memory.low': 9 }],
  ['the file that is 0 is not needed', SOFT, { 'kubepods/memory.min': 0 }],
  ['the other kind of protection has an effect', MIN_AND_LOW, { 'kubepods/memory.low': 0 }],
])('finds nothing if %s', (_, policy, sums) => {
  expect(textFor(policy, sums)).toBeUndefined();
});

it('finds nothing if no pod of that class is running', () => {
  const watched = [GUARANTEED, { ...BURSTABLE, endedAtMs: 1 }];
  expect(textFor(SOFT, { 'kubepods/burstable/memory.low': 0 }, watched)).toBeUndefined();
});
