import { describe, expect, it } from 'vitest';
import type { Pod, Resources } from '#agent/model/pod.ts';
import { kubeletPreemption } from '#agent/tools/whatif/rules/kubelet/critical-preemption.ts';
import {
  insufficientResources,
  requestOf,
} from '#agent/tools/whatif/rules/kubelet/insufficient-resources.ts';
import { parseQuantity } from '#config/numbers/quantity.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';

function resources(amounts: Readonly<Record<string, string>>): Resources {
  return new Map(
    Object.entries(amounts).map(([name, text]) => {
      const quantity = parseQuantity(text);
      if (!quantity.ok) throw new Error(quantity.message);
      return [name, quantity.value];
    }),
  );
}
function pod(name: string, requests: PlainRecord, more: Partial<Pod> = {}): Pod {
  return { ...podOf({ name, spec: { containers: [container('c', requests)] } }), ...more };
}
const CRITICAL: Partial<Pod> = { priority: 2_000_000_000 };

describe('the resources that a node lacks for a pod', () => {
  const NODE = resources({ cpu: '1', memory: '1000', pods: '2' });
  it.each<
    [string, PlainRecord, readonly Pod[], Resources, readonly (readonly [string, bigint, bigint, bigint])[]]
  >([
    ['nothing where it fits exactly', { cpu: '1', memory: '1000' }, [], NODE, []],
    ['one thousandth of cpu', { cpu: '1001m' }, [], NODE, [['cpu', 1001n, 0n, 1000n]]],
    [
      'what others hold',
      { memory: '501' },
      [pod('a', { memory: '500' })],
      NODE,
      [['memory', 501n, 500n, 1000n]],
    ],
    [
      'a pod slot, though nothing is requested',
      {},
      [pod('a', {}), pod('b', {})],
      NODE,
      [['pods', 1n, 2n, 2n]],
    ],
    [
      'no pod slot if the node states no pod limit',
      {},
      [pod('a', {}), pod('b', {})],
      resources({ cpu: '1' }),
      [],
    ],
    [
      'a native resource that the node does not list',
      { 'hugepages-2Mi': '2Mi' },
      [],
      NODE,
      [['hugepages-2Mi', 2_097_152n, 0n, 0n]],
    ],
    ['nothing for an extended resource that the node does not list', { 'x.com/gpu': 1 }, [], NODE, []],
    [
      'an extended resource that the node lists as 0',
      { 'x.com/gpu': 1 },
      [],
      resources({ 'x.com/gpu': '0' }),
      [['x.com/gpu', 1n, 0n, 0n]],
    ],
    [
      'an unlisted resource under kubernetes.io, which counts as native',
      { 'node.kubernetes.io/x': 1 },
      [],
      NODE,
      [['node.kubernetes.io/x', 1n, 0n, 0n]],
    ],
    [
      'an unlisted resource with the prefix requests., which counts as native',
      { 'requests.x.com/gpu': 1 },
      [],
      NODE,
      [['requests.x.com/gpu', 1n, 0n, 0n]],
    ],
    ['nothing for a request of 0', { cpu: '0' }, [pod('a', { cpu: '2' })], NODE, []],
    [
      'several, in the order of the kubelet',
      { 'a.com/x': 1, 'ephemeral-storage': '1', memory: '2000', cpu: '2' },
      [pod('a', {}), pod('b', {})],
      resources({ cpu: '1', memory: '1000', pods: '2', 'a.com/x': '0' }),
      [
        ['pods', 1n, 2n, 2n],
        ['cpu', 2000n, 0n, 1000n],
        ['memory', 2000n, 0n, 1000n],
        ['ephemeral-storage', 1n, 0n, 0n],
        ['a.com/x', 1n, 0n, 0n],
      ],
    ],
  ])('%s', (...row) => {
    const [, requests, others, allocatable, expected] = row;
    expect(insufficientResources(pod('new', requests), others, allocatable)).toEqual(
      expected.map(([resource, requested, used, capacity]) => ({ resource, requested, used, capacity })),
    );
  });
  it('amounts are rounded up for the pod as a whole', () => {
    expect(requestOf(pod('a', { cpu: '1500u', memory: '1500m' }), 'cpu')).toBe(2n);
    expect(requestOf(pod('a', { cpu: '1500u', memory: '1500m' }), 'memory')).toBe(2n);
    expect(requestOf(pod('a', {}), 'pods')).toBe(1n);
    expect(requestOf(pod('a', {}), 'memory')).toBe(0n);
  });
});

describe("the kubelet's own preemption", () => {
  const NODE = resources({ memory: '1000' });
  const SHORT = { resource: 'memory', requested: 600n, used: 500n, capacity: 1000n };
  const a = pod('a', { memory: '500' });
  it('is not needed where the pod fits', () => {
    expect(kubeletPreemption(pod('new', { memory: '500' }, CRITICAL), [a], NODE)).toEqual({
      outcome: 'not-needed',
    });
  });
  it('is only for critical pods', () => {
    expect(kubeletPreemption(pod('new', { memory: '600' }), [a], NODE)).toEqual({
      outcome: 'not-eligible',
      shortages: [SHORT],
    });
  });
  it('preempts only as many pods as needed', () => {
    expect(kubeletPreemption(pod('new', { memory: '600' }, CRITICAL), [a], NODE)).toEqual({
      outcome: 'planned',
      shortages: [SHORT],
      victims: [a],
    });
  });
  it('preempts no pod if preemption would not free enough', () => {
    const held = { ...a, priority: 2_000_000_000 };
    expect(kubeletPreemption(pod('new', { memory: '600' }, CRITICAL), [held], NODE)).toEqual({
      outcome: 'no-candidate',
      shortages: [SHORT],
      unmet: [{ resource: 'memory', amount: 100n }],
    });
  });
  it.each<[string, readonly Pod[], string]>([
    [
      'pods that have ended occupy no resources',
      [
        { ...a, phase: 'Failed' },
        { ...a, phase: 'Succeeded' },
      ],
      'not-needed',
    ],
    ['terminating pods still hold their resources', [{ ...a, terminating: true }], 'planned'],
    ['the incoming pod is not counted against itself', [pod('new', { memory: '500' })], 'not-needed'],
    [
      'a pod of the same name in another namespace is counted',
      [pod('new', { memory: '500' }, { namespace: 'x' })],
      'planned',
    ],
  ])('%s', (_what, pods, outcome) => {
    expect(kubeletPreemption(pod('new', { memory: '600' }, CRITICAL), pods, NODE).outcome).toBe(outcome);
  });
});
