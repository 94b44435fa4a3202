import { describe, expect, it } from 'vitest';
import { desiredValues } from '#agent/decide/memory-qos/node-plan.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { type MemoryQosPolicy, memoryQosPolicy } from '#config/policy.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { kubeletSettings, MACHINE, planInputs, podOf, policyWith } from '#test/fakes/memory-qos/planning.ts';

const GIB = 2n ** 30n;
const of = (request: string, limit: string): PlainRecord => ({
  requests: { memory: request },
  limits: { memory: limit },
});
const CONTAINERS = [
  { name: 'none' },
  { name: 'some', resources: of('1Gi', '2Gi') },
  { name: 'fixed', resources: of('1Gi', '1Gi') },
];

/** memory.swap.max in MiB, with a quarter as much swap as memory. */
function swapMib(spec: PlainRecord, policy: Partial<MemoryQosPolicy>): object {
  const pod = podOf({ metadata: { name: 'p', uid: 'u' }, spec: { containers: CONTAINERS, ...spec } });
  const machine = { ...MACHINE, memoryCapacityBytes: 16n * GIB, swapTotalBytes: 4n * GIB };
  const { desired } = desiredValues(
    planInputs([pod], { machine, policy: policyWith({ swap: 'LimitedSwap', ...policy }) }),
  );
  const swap = desired.filter(({ file }) => file === 'memory.swap.max');
  return Object.fromEntries(
    swap.map(({ container, desired: limit }) => [
      container ?? 'pod',
      limit === 'max' ? limit : Number(limit >> 20n),
    ]),
  );
}

describe('swap of a pod with pod-level resources', () => {
  const SHARED = { resources: of('4Gi', '8Gi') };
  const V38 = { kubeletMinor: 38 };
  const NONE = { pod: 0, none: 0, some: 0, fixed: 0 };

  it.each<[string, PlainRecord, Partial<MemoryQosPolicy>, object]>([
    ['is limited on the pod in 1.38', SHARED, V38, { pod: 1024, none: 'max', some: 256, fixed: 0 }],
    [
      'leaves out overhead',
      { ...SHARED, overhead: { memory: '1Gi' } },
      V38,
      { pod: 1024, none: 'max', some: 256, fixed: 0 },
    ],
    ['is off where its request equals its limit', { resources: of('4Gi', '4Gi') }, V38, NONE],
    ['is off for a critical pod', { ...SHARED, priority: 2_000_000_000 }, V38, NONE],
    ['is off under NoSwap', SHARED, { ...V38, swap: 'NoSwap' }, NONE],
    ['is limited per container before 1.38', SHARED, {}, { none: 0, some: 256, fixed: 0 }],
    [
      'is limited per container if the pod has no pod-level resources',
      {},
      V38,
      { none: 0, some: 256, fixed: 0 },
    ],
  ])('%s', (_, spec, policy, expected) => {
    expect(swapMib(spec, policy)).toEqual(expected);
  });
});

it('memoryQos.swap gives way to a swapBehavior that nodeqos does not model', () => {
  const text = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\nmemoryQos: {swap: LimitedSwap}';
  const { settings } = readNodeQosConfiguration({ file: 'f', text }, []);
  const policy = settings && memoryQosPolicy(kubeletSettings({ unmodelled: ['swap'] }), settings);
  expect([policy?.swap, policy?.leftToKubelet]).toEqual([undefined, ['swap']]);
});
