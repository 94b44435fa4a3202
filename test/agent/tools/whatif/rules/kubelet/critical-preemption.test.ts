import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Pod } from '#agent/model/pod.ts';
import {
  preemptForCritical,
  type Requirement,
} from '#agent/tools/whatif/rules/kubelet/critical-preemption.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';

const CRITICAL = podOf({ name: 'critical', spec: { priority: 2_000_000_000 } });

/** A pod with these requests; limits where they are given. */
function pod(name: string, requests: PlainRecord, limits: PlainRecord = {}, more: Partial<Pod> = {}): Pod {
  return { ...podOf({ name, spec: { containers: [container('c', requests, limits)] } }), ...more };
}
const guaranteed = (name: string, amounts: PlainRecord): Pod => pod(name, amounts, amounts);

const BE1 = pod('be1', {});
const BU1 = pod('bu1', { cpu: '100m', memory: '100' });
const BU2 = pod('bu2', { cpu: '300m', memory: '300' });
const G1 = guaranteed('g1', { cpu: '200m', memory: '200' });
const NODE = [BE1, BU1, BU2, G1];

const needs = (amounts: Readonly<Record<string, number>>): readonly Requirement[] =>
  Object.entries(amounts).map(([resource, amount]) => ({ resource, amount: BigInt(amount) }));
const victims = (others: readonly Pod[], amounts: Readonly<Record<string, number>>, preemptor = CRITICAL) => {
  const preemption = preemptForCritical(preemptor, others, needs(amounts));
  return preemption.kind === 'found' ? preemption.victims.map(({ name }) => name) : preemption.unmet;
};

describe('the victims of the kubelet for a critical pod', () => {
  it.each<[string, Readonly<Record<string, number>>, readonly string[]]>([
    ['are the Burstable pod closest to the needed amount', { memory: 200 }, ['bu2']],
    ['are the smaller of two pods that would each be enough', { memory: 50 }, ['bu1']],
    ['are the closest pod first, then another', { memory: 350 }, ['bu2', 'bu1']],
    [
      'include Guaranteed pods only if all others are not enough, and then fewer of the others',
      { memory: 450 },
      ['bu2', 'g1'],
    ],
    ['are a BestEffort pod if only a pod slot is needed', { pods: 1 }, ['be1']],
    ['are one pod that frees enough of two resources', { cpu: 100, memory: 250 }, ['bu2']],
    ['are ordered by QoS class if all are needed', { pods: 4 }, ['be1', 'bu1', 'bu2', 'g1']],
    ['are all pods with memory if exactly their sum is needed', { memory: 600 }, ['bu2', 'bu1', 'g1']],
    ['are none if nothing is needed', {}, []],
  ])('%s', (_what, amounts, expected) => {
    expect(victims(NODE, amounts)).toEqual(expected);
  });
  it.each<[string, Readonly<Record<string, number>>, readonly Requirement[]]>([
    ['are none if all pods together are not enough', { memory: 700 }, needs({ memory: 100 })],
    ['are none if one byte would still be missing', { memory: 601, pods: 1 }, needs({ memory: 1 })],
    [
      'are none if several resources would be missing, and each is reported',
      { memory: 700, cpu: 650, pods: 4 },
      needs({ memory: 100, cpu: 50 }),
    ],
  ])('%s', (_what, amounts, unmet) => {
    expect(victims(NODE, amounts)).toEqual(unmet);
  });
  it('weighs each resource by the share still missing, so a pod that covers most of both is chosen first', () => {
    const others = [pod('half', { memory: '500', cpu: '100m' }), pod('most', { memory: '800', cpu: '80m' })];
    expect(victims(others, { memory: 1000, cpu: 100 })).toEqual(['most', 'half']);
  });
  it('an extended resource counts like any other', () => {
    const others = [
      pod('small', { memory: '1', 'x.com/gpu': 1 }),
      pod('large', { memory: '1', 'x.com/gpu': 2 }),
    ];
    expect(victims(others, { 'x.com/gpu': 2 })).toEqual(['large']);
  });
  it('at equal distance, the pod with less memory is preempted first, then less cpu, then by namespace and name', () => {
    const others = [
      pod('a', { memory: '20', cpu: '5m' }),
      pod('b', { memory: '10', cpu: '7m' }),
      pod('d', { memory: '10', cpu: '6m' }, {}, { namespace: 'x' }),
      pod('c', { memory: '10', cpu: '6m' }, {}, { namespace: 'x' }),
      pod('z', { memory: '10', cpu: '6m' }, {}, { namespace: 'w' }),
    ];
    fc.assert(
      fc.property(fc.shuffledSubarray(others, { minLength: 5 }), (shuffled) => {
        expect(victims(shuffled, { pods: 5 })).toEqual(['z', 'c', 'd', 'b', 'a']);
      }),
    );
  });
});

describe('eligible victims', () => {
  const ended = (preemptor: Partial<Pod>, other: Partial<Pod>): boolean =>
    preemptForCritical({ ...podOf(), ...preemptor }, [{ ...BE1, ...other }], needs({ pods: 1 })).kind ===
    'found';
  const NODE_CRITICAL = 2_000_001_000;
  it.each<[string, Partial<Pod>, Partial<Pod>, boolean]>([
    ['for a critical pod, a non-critical pod', { isStatic: true }, { priority: 1_999_999_999 }, true],
    ['for a static pod, a pod without a priority', { isStatic: true }, {}, true],
    ['a critical pod of lower priority', { priority: NODE_CRITICAL }, { priority: 2_000_000_000 }, true],
    ['a critical pod of equal priority', { priority: NODE_CRITICAL }, { priority: NODE_CRITICAL }, false],
    ['a critical pod of higher priority', { priority: 2_000_000_000 }, { priority: NODE_CRITICAL }, false],
    ['a static pod of lower priority', { priority: NODE_CRITICAL }, { isStatic: true, priority: 5 }, true],
    ['a static pod without a priority', { priority: NODE_CRITICAL }, { isStatic: true }, false],
    [
      'for a static pod without a priority, a mirror pod',
      { isStatic: true },
      { isMirror: true, priority: 5 },
      false,
    ],
  ])('%s may be preempted: $3', (_what, preemptor, other, expected) => {
    expect(ended(preemptor, other)).toBe(expected);
  });
});

describe('any set of victims', () => {
  const amount = fc.integer({ min: 0, max: 5 });
  const others = fc
    .array(fc.record({ memory: amount, cpu: amount, isGuaranteed: fc.boolean() }), { maxLength: 8 })
    .map((pods) =>
      pods.map(({ memory, cpu, isGuaranteed }, at) => {
        const requests = { memory: String(memory), cpu: `${cpu}m` };
        return isGuaranteed ? guaranteed(`p${at}`, requests) : pod(`p${at}`, requests);
      }),
    );
  const freed = (pods: readonly Pod[], resource: string): number =>
    pods.reduce((sum, one) => {
      const quantity = one.containers[0]?.requests.get(resource);
      const factor = resource === 'cpu' ? 3 : 0;
      return (
        sum + (quantity === undefined ? 0 : Number(quantity.unscaled) * 10 ** (quantity.exponent + factor))
      );
    }, 0);

  it('frees enough, and does not depend on the order of the pods', () => {
    fc.assert(
      fc.property(
        others,
        fc.integer({ min: 1, max: 12 }),
        fc.integer({ min: 1, max: 12 }),
        (pods, memory, cpu) => {
          const requirements = needs({ memory, cpu });
          const preemption = preemptForCritical(CRITICAL, pods, requirements);
          const isEnough = freed(pods, 'memory') >= memory && freed(pods, 'cpu') >= cpu;
          expect(preemption.kind).toBe(isEnough ? 'found' : 'not-enough');
          if (preemption.kind === 'found') {
            expect(freed(preemption.victims, 'memory')).toBeGreaterThanOrEqual(memory);
            expect(freed(preemption.victims, 'cpu')).toBeGreaterThanOrEqual(cpu);
          }
          expect(preemptForCritical(CRITICAL, pods.toReversed(), requirements)).toEqual(preemption);
        },
      ),
    );
  });
});
