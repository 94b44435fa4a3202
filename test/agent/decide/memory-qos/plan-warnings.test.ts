import { expect, it } from 'vitest';
import { unlistedSums } from '#agent/decide/memory-qos/plan-warnings.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { policyWith } from '#test/fakes/memory-qos/planning.ts';

const LAYOUT = cgroupLayout('cgroupfs', '/');
const TIERED = policyWith().scheme;

it('does not lower the protection of kubepods and its tiers while pods are missing from the list, and warns of that', () => {
  expect(unlistedSums('2 pods are not listed', TIERED, LAYOUT)).toEqual({
    unlisted:
      '2 pods are not listed; meanwhile no memory.min or memory.low of kubepods and its tiers is lowered',
    notLowered: {
      why: 'the pod list is incomplete',
      files: new Set([
        'kubepods/memory.min',
        'kubepods/memory.low',
        'kubepods/burstable/memory.min',
        'kubepods/burstable/memory.low',
      ]),
    },
  });
});

it('blocks no lowering if every pod is listed, or if the reservation policy is None', () => {
  expect(unlistedSums(undefined, TIERED, LAYOUT)).toEqual({ unlisted: undefined });
  expect(unlistedSums('one', policyWith({ memoryReservationPolicy: 'None' }).scheme, LAYOUT)).toEqual({
    unlisted: 'one',
  });
});
