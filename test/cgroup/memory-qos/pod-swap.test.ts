import { describe, expect, it } from 'vitest';
import { desiredValues } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { readPod } from '#agent/observe/pods/podspec.ts';
import { podDocument } from '#agent/report/trace/pod-document.ts';
import { deriveSettings } from '#config/kubelet/derive.ts';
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
function swapMib(spec: PlainRecord, policy: Partial<MemoryQosPolicy>, more: PlainRecord = {}): object {
  const pod = podOf({
    metadata: { name: 'p', uid: 'u' },
    spec: { containers: CONTAINERS, ...spec },
    ...more,
  });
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

describe('limits.swap', () => {
  const V38 = { kubeletMinor: 38 };
  const asking = (swap: string): PlainRecord => ({
    containers: [
      ...CONTAINERS,
      { name: 'own', resources: { requests: { memory: '2Gi' }, limits: { swap } } },
    ],
  });
  const ofPod = (swap: string): PlainRecord => ({ resources: { limits: { swap } } });
  const OTHERS = { none: 0, some: 256, fixed: 0 };
  const NONE = { none: 0, some: 0, fixed: 0 };

  it.each<[string, PlainRecord, Partial<MemoryQosPolicy>, object]>([
    ['of 0 keeps a container out of swap', asking('0'), V38, { ...OTHERS, own: 0 }],
    ['above 0 is left to the kubelet', asking('3Gi'), V38, OTHERS],
    ['is left to the kubelet under NoSwap too', asking('3Gi'), { ...V38, swap: 'NoSwap' }, NONE],
    ['of 0 on the pod applies to every container', ofPod('0'), V38, { ...NONE, pod: 0 }],
    [
      'above 0 on the pod leaves every file',
      { resources: { requests: { memory: '4Gi' }, limits: { swap: '1Gi' } } },
      V38,
      {},
    ],
    ["on a container takes precedence over the pod's", { ...asking('0'), ...ofPod('1Gi') }, V38, { own: 0 }],
    [
      "on a container keeps NoSwap off the pod's cgroup",
      { ...asking('3Gi'), resources: of('4Gi', '8Gi') },
      { ...V38, swap: 'NoSwap' },
      NONE,
    ],
    ['plans nothing without memoryQos.swap', ofPod('0'), { ...V38, swap: undefined }, {}],
    ['on a container is ignored before 1.38', asking('0'), {}, { ...OTHERS, own: 512 }],
    ['on the pod is ignored before 1.38', ofPod('0'), {}, OTHERS],
  ])('%s', (_, spec, policy, expected) => {
    expect(swapMib(spec, policy)).toEqual(expected);
  });

  it('applies until the resize that removes it is carried out', () => {
    const resources = { limits: { memory: '2Gi', swap: '0' } };
    expect(swapMib({}, V38, { status: { containerStatuses: [{ name: 'some', resources }] } })).toEqual(NONE);
    expect(swapMib({}, V38, { status: { resources: { limits: { swap: '1Gi' } } } })).toEqual({});
  });

  it('leaves every file to a kubelet that applies it, if the pod source cannot report it', () => {
    const hidden = { nodeqos: { hasUnknownSwapLimits: true } };
    expect(swapMib({}, { ...V38, appliesSwapLimits: true }, hidden)).toEqual({});
    expect(swapMib({}, { ...V38, appliesSwapLimits: true })).toEqual(OTHERS);
    expect(swapMib({}, V38, hidden)).toEqual(OTHERS);
  });

  it('is kept in traces and captures', () => {
    const pod = podOf({
      metadata: { name: 'p', uid: 'u' },
      nodeqos: { hasUnknownSwapLimits: true },
      spec: { ...asking('0'), resources: { limits: { swap: '1Gi', pids: '512' } } },
    });
    expect(pod.swapAndPidLimits?.size).toBe(2);
    expect(readPod(podDocument(pod))).toEqual({ ok: true, value: pod });
  });
});

it.each([
  [true, true],
  [false, undefined],
])('the gate WorkloadControlledSwap: %s reaches the policy', (WorkloadControlledSwap, expected) => {
  const text = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration';
  const own = readNodeQosConfiguration({ file: 'f', text }, []).settings;
  const { settings } = deriveSettings({ featureGates: { WorkloadControlledSwap } }, [], 38);
  expect(own && memoryQosPolicy(settings, own).appliesSwapLimits).toBe(expected);
});

it('memoryQos.swap gives way to a swapBehavior that nodeqos does not model', () => {
  const text = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\nmemoryQos: {swap: LimitedSwap}';
  const { settings } = readNodeQosConfiguration({ file: 'f', text }, []);
  const policy = settings && memoryQosPolicy(kubeletSettings({ unmodelled: ['swap'] }), settings);
  expect([policy?.swap, policy?.leftToKubelet]).toEqual([undefined, ['swap']]);
});
