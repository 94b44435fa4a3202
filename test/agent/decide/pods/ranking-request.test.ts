import { describe, expect, it } from 'vitest';
import { isPodLevelResource, podMemoryRequestBytes, rankingRequest } from '#agent/decide/pods/resources.ts';
import { quantityToInteger } from '#config/numbers/quantity.ts';
import { container, type PodParts, podOf } from '#test/fakes/cluster/pods.ts';

const MI = 1024n * 1024n;
const GI = 1024n * MI;

describe('the request that pods are ranked by', () => {
  const ranked = (parts: PodParts, resource: string, compatibility: 'nodeqos' | 'kubelet'): bigint =>
    quantityToInteger(rankingRequest(podOf(parts), resource, compatibility));

  it('includes the ephemeral storage of a pod with pod-level resources, except in kubelet mode', () => {
    const parts = {
      spec: {
        resources: { limits: { cpu: '1' } },
        containers: [container('a', { 'ephemeral-storage': '10Gi' })],
      },
    };
    expect(ranked(parts, 'ephemeral-storage', 'kubelet')).toBe(0n);
    expect(ranked(parts, 'ephemeral-storage', 'nodeqos')).toBe(10n * GI);
  });

  it("is the containers' request in both modes if there is no pod-level request", () => {
    const parts = { spec: { containers: [container('a', { 'ephemeral-storage': '2Gi', memory: '1Gi' })] } };
    for (const mode of ['nodeqos', 'kubelet'] as const) {
      expect(ranked(parts, 'ephemeral-storage', mode)).toBe(2n * GI);
      expect(ranked(parts, 'memory', mode)).toBe(GI);
    }
  });

  it('is the pod-level request in both modes', () => {
    const parts = {
      spec: { resources: { requests: { memory: '2Gi' } }, containers: [container('a', { memory: '1Gi' })] },
    };
    expect(ranked(parts, 'memory', 'nodeqos')).toBe(2n * GI);
    expect(ranked(parts, 'memory', 'kubelet')).toBe(2n * GI);
  });

  it.each(['nodeqos', 'kubelet'] as const)(
    'includes the overhead only if the request is above 0 (%s)',
    (mode) => {
      const overhead = { memory: '64Mi' };
      const requesting = { spec: { overhead, containers: [container('a', { memory: '1Mi' })] } };
      const idle = { spec: { overhead, containers: [container('a')] } };
      expect(ranked(requesting, 'memory', mode)).toBe(65n * MI);
      expect(ranked(idle, 'memory', mode)).toBe(0n);
      expect(podMemoryRequestBytes(podOf(idle))).toBe(64n * MI);
    },
  );

  it('is not affected by the overhead of another resource', () => {
    const parts = { spec: { overhead: { cpu: '1' }, containers: [container('a', { memory: '1Mi' })] } };
    expect(ranked(parts, 'memory', 'nodeqos')).toBe(MI);
  });
});

describe('resources that can be set at pod level', () => {
  it.each([
    ['cpu', true],
    ['memory', true],
    ['hugepages-2Mi', true],
    ['hugepages', false],
    ['x-hugepages-2Mi', false],
    ['ephemeral-storage', false],
    ['nvidia.com/gpu', false],
  ])('%s: %s', (resource, expected) => {
    expect(isPodLevelResource(resource)).toBe(expected);
  });
});
