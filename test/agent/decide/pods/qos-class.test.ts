import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { computeQosClass, qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import { container, type PodParts, podOf, sidecar } from '#test/fakes/cluster/pods.ts';

const GUARANTEED = { cpu: '100m', memory: '256Mi' };

describe('the QoS class of a pod', () => {
  const cases: readonly [string, PodParts, string][] = [
    ['no containers', { spec: {} }, 'BestEffort'],
    ['no resources', { spec: { containers: [container('a')] } }, 'BestEffort'],
    [
      'only zero amounts',
      { spec: { containers: [container('a', { cpu: 0, memory: '0' }, { cpu: '0m', memory: 0 })] } },
      'BestEffort',
    ],
    [
      'only ephemeral storage',
      {
        spec: {
          containers: [container('a', { 'ephemeral-storage': '2Gi' }, { 'ephemeral-storage': '4Gi' })],
        },
      },
      'BestEffort',
    ],
    [
      'only huge pages',
      { spec: { containers: [container('a', {}, { 'hugepages-2Mi': '2Mi' })] } },
      'BestEffort',
    ],
    [
      'requests equal to limits for cpu and memory',
      { spec: { containers: [container('a', GUARANTEED, GUARANTEED)] } },
      'Guaranteed',
    ],
    [
      'only limits, which become the requests',
      { spec: { containers: [container('a', {}, GUARANTEED)] } },
      'Guaranteed',
    ],
    [
      'equal amounts in different notations',
      {
        spec: {
          containers: [container('a', { cpu: '0.5', memory: '1Gi' }, { cpu: '500m', memory: '1024Mi' })],
        },
      },
      'Guaranteed',
    ],
    [
      'memory request below its limit',
      {
        spec: { containers: [container('a', { memory: '256Mi', cpu: 1 }, { memory: '512Mi', cpu: 1 })] },
      },
      'Burstable',
    ],
    [
      'equal memory and different cpu',
      {
        spec: {
          containers: [container('a', { memory: '512Mi', cpu: '50m' }, { memory: '512Mi', cpu: '100m' })],
        },
      },
      'Burstable',
    ],
    [
      'equal memory and no cpu',
      { spec: { containers: [container('a', {}, { memory: '15Mi' })] } },
      'Burstable',
    ],
    ['equal cpu and no memory', { spec: { containers: [container('a', {}, { cpu: '1' })] } }, 'Burstable'],
    ['a cpu request only', { spec: { containers: [container('a', { cpu: '100m' })] } }, 'Burstable'],
    ['a memory request only', { spec: { containers: [container('a', { memory: '128Mi' })] } }, 'Burstable'],
    [
      'a request of 0 below a limit',
      { spec: { containers: [container('a', { memory: 0 }, { memory: '512Mi' })] } },
      'Burstable',
    ],
    [
      'a cpu of 0, which counts as unset',
      { spec: { containers: [container('a', { cpu: 0, memory: '50Mi' }, { cpu: 0, memory: '50Mi' })] } },
      'Burstable',
    ],
    [
      'one container without resources',
      { spec: { containers: [container('a', GUARANTEED, GUARANTEED), container('b')] } },
      'Burstable',
    ],
    [
      'requests equal to limits in an init container and a container',
      {
        spec: {
          initContainers: [container('setup', { cpu: 1, memory: '1Gi' }, { cpu: 1, memory: '1Gi' })],
          containers: [container('a', GUARANTEED, GUARANTEED)],
        },
      },
      'Guaranteed',
    ],
    [
      'an init container without limits',
      {
        spec: { initContainers: [container('setup')], containers: [container('a', GUARANTEED, GUARANTEED)] },
      },
      'Burstable',
    ],
    [
      'a sidecar without limits',
      { spec: { initContainers: [sidecar('proxy')], containers: [container('a', GUARANTEED, GUARANTEED)] } },
      'Burstable',
    ],
    [
      'requests of an init container only',
      { spec: { initContainers: [container('setup', { cpu: 1 })], containers: [container('a')] } },
      'Burstable',
    ],
    [
      'an ephemeral container, which is ignored',
      {
        spec: {
          containers: [container('a', GUARANTEED, GUARANTEED)],
          ephemeralContainers: [container('debug')],
        },
      },
      'Guaranteed',
    ],
    [
      'overhead, which is ignored',
      { spec: { overhead: { memory: '120Mi', cpu: '1' }, containers: [container('a')] } },
      'BestEffort',
    ],
    [
      'equal pod-level requests and limits, and no container resources',
      {
        spec: {
          resources: { requests: { cpu: 1, memory: '1Gi' }, limits: { cpu: 1, memory: '1Gi' } },
          containers: [container('a'), container('b')],
        },
      },
      'Guaranteed',
    ],
    [
      'only pod-level limits',
      { spec: { resources: { limits: { cpu: 1, memory: '1Gi' } }, containers: [container('a')] } },
      'Guaranteed',
    ],
    [
      'equal pod-level requests and limits, and unequal ones in containers',
      {
        spec: {
          resources: { limits: { cpu: 1, memory: '200Mi' }, requests: { cpu: 1, memory: '200Mi' } },
          containers: [container('a', { cpu: '500m', memory: '50Mi' }, { cpu: '500m', memory: '100Mi' })],
        },
      },
      'Guaranteed',
    ],
    [
      'a pod-level request below its limit',
      {
        spec: {
          resources: { requests: { cpu: 1, memory: '128Mi' }, limits: { cpu: 1, memory: '256Mi' } },
          containers: [container('a')],
        },
      },
      'Burstable',
    ],
    [
      'only pod-level memory',
      {
        spec: {
          resources: { requests: { memory: '512Mi' }, limits: { memory: '1Gi' } },
          containers: [container('a')],
        },
      },
      'Burstable',
    ],
    [
      'only equal pod-level memory, and Guaranteed containers',
      { spec: { resources: { limits: { memory: '1Gi' } }, containers: [container('a', { cpu: '1' }, {})] } },
      'Burstable',
    ],
    [
      'only a pod-level cpu limit',
      { spec: { resources: { limits: { cpu: '2' } }, containers: [container('a', { memory: '100Mi' })] } },
      'Burstable',
    ],
    [
      'pod-level huge pages, and Guaranteed containers',
      {
        spec: {
          resources: { limits: { 'hugepages-2Mi': '2Mi' } },
          containers: [container('a', GUARANTEED, GUARANTEED)],
        },
      },
      'Guaranteed',
    ],
    [
      'empty pod-level resources, which are ignored',
      {
        spec: {
          resources: { requests: {}, limits: {} },
          containers: [container('a', GUARANTEED, GUARANTEED)],
        },
      },
      'Guaranteed',
    ],
    [
      'only pod-level ephemeral storage, which is ignored',
      {
        spec: {
          resources: { requests: { 'ephemeral-storage': '1Gi' } },
          containers: [container('a', GUARANTEED, GUARANTEED)],
        },
      },
      'Guaranteed',
    ],
    [
      'pod-level zeros and no container resources',
      { spec: { resources: { requests: { cpu: 0, memory: 0 } }, containers: [container('a')] } },
      'BestEffort',
    ],
  ];
  it.each(cases)('is computed correctly with %s', (_, parts, expected) => {
    expect(computeQosClass(podOf(parts))).toBe(expected);
  });

  it('is Guaranteed exactly if every container has positive cpu and memory requests that equal its limits', () => {
    const amount = fc.integer({ min: 0, max: 2 });
    const resources = fc.record({ cpu: amount, memory: amount }, { requiredKeys: [] });
    const one = fc.record({ requests: resources, limits: resources });
    fc.assert(
      fc.property(fc.array(one, { maxLength: 4 }), fc.nat({ max: 4 }), (all, init) => {
        const documents = all.map(({ requests, limits }, at) => container(`c${at}`, requests, limits));
        const pod = podOf({
          spec: { initContainers: documents.slice(0, init), containers: documents.slice(init) },
        });
        const effective = all.map(({ requests, limits }) => ({
          requests: { ...limits, ...requests },
          limits,
        }));
        const amounts = effective.flatMap(({ requests, limits }) =>
          [requests.cpu, requests.memory, limits.cpu, limits.memory].map((value) => value ?? 0),
        );
        const isFull = effective.every(({ limits }) => (limits.cpu ?? 0) > 0 && (limits.memory ?? 0) > 0);
        const sum = (kind: 'requests' | 'limits', resource: 'cpu' | 'memory'): number =>
          effective.reduce((total, { [kind]: own }) => total + (own[resource] ?? 0), 0);
        const isEqual =
          sum('requests', 'cpu') === sum('limits', 'cpu') &&
          sum('requests', 'memory') === sum('limits', 'memory');
        const expected = amounts.every((value) => value === 0)
          ? 'BestEffort'
          : isFull && isEqual
            ? 'Guaranteed'
            : 'Burstable';
        expect(computeQosClass(pod)).toBe(expected);
      }),
    );
  });
});

describe('the effective QoS class', () => {
  it("is taken from the pod's status", () => {
    const parts = { spec: { containers: [container('a')] }, status: { qosClass: 'Guaranteed' } };
    expect(qosClassInForce(podOf(parts))).toBe('Guaranteed');
  });
  it('is computed if the status has no valid class', () => {
    const parts = { spec: { containers: [container('a')] }, status: { qosClass: 'qosClassValue' } };
    expect(qosClassInForce(podOf(parts))).toBe('BestEffort');
  });
});
