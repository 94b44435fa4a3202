import { describe, expect, it } from 'vitest';
import type { PlainRecord } from '#config/text/plain-value.ts';
import {
  budgetFor,
  type ClusterPodParts,
  nodeNamed,
  planFor,
  podNamed,
  snapshotOf,
} from '#test/fakes/cluster/cluster.ts';

const pending = (parts: ClusterPodParts = {}): PlainRecord =>
  podNamed('p', { priority: 10, requests: 'L', ...parts });
const running = (name: string, priority: number, cpu: string): PlainRecord =>
  podNamed(name, { node: 'n', priority, requests: { cpu }, labels: { app: 'a' } });
const tainted = (key: string, allocatable = {}): PlainRecord =>
  nodeNamed('t', { allocatable, spec: { taints: [{ key, effect: 'NoSchedule' }] } });
const node = nodeNamed('n');

describe('the change that would help most', () => {
  it.each<readonly [string, readonly PlainRecord[], readonly string[]]>([
    [
      'is one that needs no preemption, if there is one',
      [pending(), node, running('a', 50, '300m'), tainted('gpu')],
      [
        'add a toleration for gpu:NoSchedule: it then fits on t without preemption',
        'lower its cpu request from 300m to 200m, and recreate the pod: it then fits on n without preemption',
        'raise its priority from 10 to at least 51 by giving it a new PriorityClass, and recreate the pod: it then preempts default/a on n',
      ],
    ],
    [
      'is the lowest sufficient priority rather than a cut of more than half',
      [
        pending(),
        node,
        running('a', 20, '100m'),
        running('b', 30, '200m'),
        running('c', 40, '190m'),
        { kind: 'PriorityClass', metadata: { name: 'gold' }, value: 35 },
      ],
      [
        'raise its priority from 10 to at least 31 by giving it another PriorityClass, such as gold (35), and recreate the pod: it then preempts default/a, default/b on n',
        'lower its cpu request from 300m to 10m, and recreate the pod: it then fits on n without preemption',
      ],
    ],
    [
      'may rely on preemption, but is never a system priority',
      [pending(), node, running('a', 2e9, '300m'), running('b', 0, '200m')],
      ['lower its cpu request from 300m to 200m, and recreate the pod: it then preempts default/b on n'],
    ],
    [
      'can be a priority that overtakes the queue',
      [pending(), node, podNamed('first', { priority: 70, requests: 'XL' })],
      [
        'raise its priority from 10 to at least 71 by giving it a new PriorityClass, and recreate the pod: it then fits on n without preemption',
      ],
    ],
    [
      'can be a preemption policy that allows preemption',
      [pending({ spec: { preemptionPolicy: 'Never' } }), node, running('a', 0, '500m')],
      [
        'give it another PriorityClass, whose preemptionPolicy is PreemptLowerPriority, and recreate the pod: it then preempts default/a on n',
      ],
    ],
    [
      'can be to widen a budget that would be violated',
      [
        pending({ requests: 'XL' }),
        node,
        running('a', 0, '200m'),
        running('b', 1, '200m'),
        budgetFor('web', { app: 'a' }, 0),
      ],
      [
        'raise the allowed disruptions of the budget default/web from 0 to 2: it then preempts default/a, default/b on n, within all budgets',
      ],
    ],
    [
      'can be to uncordon a node',
      [pending(), nodeNamed('n', { spec: { unschedulable: true } })],
      ['uncordon n: it then fits on n without preemption'],
    ],
    [
      'is to fix a not-ready node rather than to tolerate its taint',
      [pending(), tainted('node.kubernetes.io/not-ready')],
      ['fix the cause of node.kubernetes.io/not-ready:NoSchedule on t: it then fits on t without preemption'],
    ],
    [
      'can be to drop a node selector',
      [pending({ spec: { nodeSelector: { disk: 'ssd' } } }), node],
      ['drop its node selector, and recreate the pod: it then fits on n without preemption'],
    ],
    ['is none if two changes would be needed', [pending(), tainted('gpu', { cpu: '200m' })], []],
    ['is none for a pod that preempts within the budgets', [pending(), node, running('a', 0, '500m')], []],
  ])('%s', (_, objects, expected) => {
    expect(
      planFor(snapshotOf(...objects)).advice?.map(({ change, result }) => `${change}: ${result}`),
    ).toEqual(expected);
  });
});
