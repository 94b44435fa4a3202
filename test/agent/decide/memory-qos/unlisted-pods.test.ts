import { expect, it } from 'vitest';
import { sumsWithUnlistedPods, unlistedFailureText } from '#agent/decide/memory-qos/unlisted-pods.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { policyWith } from '#test/fakes/memory-qos/planning.ts';

const nodeWith = (memoryReservationPolicy) => ({
  layout: cgroupLayout('cgroupfs', '/'),
  policy: policyWith({ memoryReservationPolicy }),
});

it.each([
  ['TieredReservation', ['memory.min', 'memory.low']],
  ['Soft', ['memory.low']],
])(
  'under %s, the sums of kubepods and the Burstable tier are not lowered, and the report says so',
  (policy, files) => {
    const keys = ['kubepods', 'kubepods/burstable'].flatMap((cgroup) =>
      files.map((file) => `${cgroup}/${file}`),
    );
    expect(sumsWithUnlistedPods(nodeWith(policy)).files).toEqual(new Set(keys));
    expect(unlistedFailureText(2, nodeWith(policy))).toContain(
      `; meanwhile no ${files.join(' or ')} of kubepods and its tiers is lowered`,
    );
  },
);

it('blocks no lowering if the reservation policy is None', () => {
  expect(sumsWithUnlistedPods(nodeWith('None'))).toBeUndefined();
  expect(unlistedFailureText(2, nodeWith('None'))).toMatch(/in the list: 2; .* for this node$/);
});
