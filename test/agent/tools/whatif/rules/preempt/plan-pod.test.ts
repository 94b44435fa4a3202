import { describe, expect, it } from 'vitest';
import {
  budgetFor,
  CPU,
  namesOf,
  nodeNamed,
  planFor,
  podNamed,
  snapshotOf,
  timeText,
  victimsByNode,
} from '#test/fakes/cluster/cluster.ts';

const FOO = { app: 'foo' };

describe('the victims of one node', () => {
  it('if each of two nodes has one lower-priority pod, that pod is the victim, and the nodes tie', () => {
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 'high', requests: 'L' }),
        nodeNamed('node1'),
        nodeNamed('node2'),
        podNamed('p1', { priority: 'mid', requests: 'L', node: 'node1' }),
        podNamed('p2', { priority: 'mid', requests: 'L', node: 'node2' }),
      ),
    );
    expect(victimsByNode(plan)).toEqual({ node1: ['p1'], node2: ['p2'] });
    expect(plan.tiedNodes).toEqual(['node1', 'node2']);
    expect(plan.nominatedNode).toBe('node1');
    expect(plan.reason).toBe(
      'node1 is nominated because the candidates tie on every criterion; node1, node2 are tied, so the scheduler may pick any of them',
    );
  });

  it('there is no candidate if no pod has a lower priority', () => {
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 'low', requests: 'L' }),
        nodeNamed('node1'),
        podNamed('p1', { priority: 'mid', requests: 'L', node: 'node1' }),
      ),
    );
    expect(plan).toMatchObject({
      outcome: 'no-candidate',
      reason: 'it would not fit on the only node even if all lower-priority pods were preempted',
      nominatedNode: null,
      tiedNodes: [],
      victims: [],
      candidates: [
        {
          node: 'node1',
          feasible: false,
          reason: 'cpu: 300m requested, 200m free, and no pod on this node has a lower priority',
          victims: [],
          spared: [],
          pdbViolations: 0,
          highestVictimPriority: null,
          prioritySum: 0,
          victimCount: 0,
          latestStartTime: null,
        },
      ],
      notModelled: [],
      warnings: [],
    });
  });

  it('the smaller and less important pod stays if preempting the other one is enough', () => {
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 'high', requests: 'L' }),
        nodeNamed('node1'),
        podNamed('p1.1', { priority: 'low', requests: 'S', node: 'node1' }),
        podNamed('p1.2', { priority: 'mid', requests: 'L', node: 'node1', startedAt: 7 }),
      ),
    );
    expect(plan.outcome).toBe('planned');
    expect(plan.reason).toBe('node1 is nominated because it is the only candidate');
    expect(plan.victims).toMatchObject([
      { namespace: 'default', name: 'p1.2', node: 'node1', priority: 100, violatesPdb: false },
    ]);
    expect(plan.candidates).toMatchObject([
      {
        node: 'node1',
        feasible: true,
        reason: '1 pod would be preempted',
        victims: plan.victims,
        spared: [{ namespace: 'default', name: 'p1.1', node: 'node1', priority: 0, violatesPdb: false }],
        pdbViolations: 0,
        highestVictimPriority: 100,
        prioritySum: 100,
        victimCount: 1,
        latestStartTime: timeText(7),
      },
    ]);
  });

  const four = (starts: readonly (number | undefined)[], middle: 'low' | 'mid') =>
    [
      ['1.1', middle, 'S'],
      ['1.2', 'low', 'S'],
      ['1.3', 'mid', 'M'],
      ['1.4', 'high', 'S'],
    ].map(([name, priority, requests], at) =>
      podNamed(`p${name}`, {
        priority: priority as 'low',
        requests: requests as 'S',
        node: 'node1',
        ...(starts[at] === undefined ? {} : { startedAt: starts[at] }),
      }),
    );

  it('pods of equal or higher priority stay, and a node that they fill is no candidate', () => {
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 'high', requests: 'L' }),
        nodeNamed('node1'),
        nodeNamed('node2'),
        ...four([], 'mid'),
        podNamed('p2', { priority: 'high', requests: 'L', node: 'node2' }),
      ),
    );
    expect(victimsByNode(plan)).toEqual({ node1: ['p1.3', 'p1.2'] });
  });

  it('of two pods of equal priority the younger one is preempted', () => {
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 'high', requests: 'L' }),
        nodeNamed('node1'),
        ...four([5, 4, 3, 2], 'low'),
      ),
    );
    expect(victimsByNode(plan)).toEqual({ node1: ['p1.3', 'p1.1'] });
  });

  it('a running pod whose anti-affinity is in the way is preempted', () => {
    const term = { labelSelector: { matchLabels: FOO }, topologyKey: 'kubernetes.io/hostname' };
    const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 'high', requests: 'S', labels: FOO }),
        nodeNamed('node1', { labels: { 'kubernetes.io/hostname': 'node1' } }),
        podNamed('p1.1', { priority: 'low', requests: 'S', node: 'node1', spec: { affinity } }),
        podNamed('p1.2', { priority: 'mid', requests: 'S', node: 'node1' }),
        podNamed('p1.3', { priority: 'high', requests: 'S', node: 'node1' }),
      ),
    );
    expect(victimsByNode(plan)).toEqual({ node1: ['p1.1'] });
  });

  it('a small pod of low priority does not come before a larger one of higher priority', () => {
    const milli = (cpu: number) => ({ cpu: `${cpu}m` });
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 1000, requests: milli(400) }),
        nodeNamed('node1', { allocatable: { cpu: '1' } }),
        podNamed('a', { priority: 500, requests: milli(600), node: 'node1' }),
        podNamed('b', { priority: 400, requests: milli(300), node: 'node1' }),
        podNamed('c', { priority: 300, requests: milli(100), node: 'node1' }),
      ),
    );
    expect(victimsByNode(plan)).toEqual({ node1: ['b', 'c'] });
  });

  it('pods of the same priority are never victims', () => {
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 'mid', requests: 'L' }),
        nodeNamed('node1'),
        podNamed('same', { priority: 'mid', requests: 'S', node: 'node1' }),
        podNamed('lower', { priority: 99, requests: 'M', node: 'node1' }),
      ),
    );
    expect(victimsByNode(plan)).toEqual({ node1: ['lower'] });
  });

  it('there is no candidate if the pod does not fit even without all lower-priority pods', () => {
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 'mid', requests: 'L' }),
        nodeNamed('node1'),
        podNamed('higher', { priority: 'high', requests: 'L', node: 'node1' }),
        podNamed('lower', { priority: 'low', requests: 'S', node: 'node1' }),
      ),
    );
    expect(plan.outcome).toBe('no-candidate');
    expect(plan.candidates[0]?.reason).toBe(
      'cpu: 300m requested, 100m free, and preempting all lower-priority pods would not free enough',
    );
  });

  it('the reason says "regardless of preemption" if no node matches the node selector', () => {
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 'high', requests: 'S', spec: { nodeSelector: { zone: 'a' } } }),
        nodeNamed('node1'),
        nodeNamed('node2'),
        podNamed('lower', { priority: 'low', requests: 'XL', node: 'node1' }),
      ),
    );
    expect([plan.outcome, plan.reason]).toEqual([
      'no-candidate',
      'it would not fit on any of the 2 nodes, regardless of preemption',
    ]);
  });

  it.each([
    ['one port', [80], 'host port 80/TCP is in use, and the port would still be in use'],
    [
      'two ports',
      [80, 81],
      'host port 80/TCP is in use; host port 81/TCP is in use, and ports would still be in use',
    ],
  ])(
    'reports %s held by a higher-priority pod as still in use, not as a lack of resources',
    (_, hostPorts, reason) => {
      const ports = hostPorts.map((hostPort) => ({ containerPort: hostPort, hostPort }));
      const spec = { containers: [{ name: 'c', ports }] };
      const plan = planFor(
        snapshotOf(
          podNamed('p', { priority: 'mid', spec }),
          nodeNamed('node1'),
          podNamed('higher', { priority: 'high', node: 'node1', spec }),
          podNamed('lower', { priority: 'low', node: 'node1' }),
        ),
      );
      expect(plan.candidates[0]?.reason).toBe(`${reason} after preempting all lower-priority pods`);
    },
  );
});

describe('disruption budgets', () => {
  const three = (names: readonly string[], requests: keyof typeof CPU = 'M') =>
    names.map((name) =>
      podNamed(name, {
        priority: 'mid',
        requests,
        node: 'node1',
        labels: FOO,
        startedAt: Number(name.slice(-1)),
      }),
    );
  const violations = (names: readonly string[], disruptedPods: readonly string[]) => {
    const candidate = planFor(
      snapshotOf(
        podNamed('p', { priority: 'high', requests: 'XL' }),
        nodeNamed('node1', { allocatable: { cpu: names.length === 3 ? '600m' : CPU.XL } }),
        ...three(names),
        budgetFor('foo', FOO, 1, { disruptedPods }),
      ),
    ).candidates[0];
    return { victims: namesOf(candidate?.victims ?? []), pdbViolations: candidate?.pdbViolations };
  };
  const ALL_THREE = ['p1.1', 'p1.2', 'p1.3'];

  it.each([
    ['the second pod of a budget that allows one breaks it', ['p1.1', 'p1.2'], [], 1],
    ['a disrupted pod that is not a victim changes nothing', ['p1.1', 'p1.2'], ['p2'], 1],
    ['a pod that is disrupted already uses nothing of its budget', ['p1.1', 'p1.2'], ['p1.2'], 0],
    ['two more pods than the disrupted one break it once', ALL_THREE, ['p1.3'], 1],
  ])('%s', (_, names, disrupted, pdbViolations) => {
    expect(violations(names, disrupted)).toEqual({ victims: names, pdbViolations });
  });

  it('a pod whose preemption would violate a budget is reprieved before a more important one', () => {
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 'high', requests: 'L' }),
        nodeNamed('node1'),
        podNamed('hi', { priority: 'mid', requests: 'M', node: 'node1' }),
        podNamed('lo', { priority: 'low', requests: 'M', node: 'node1', labels: FOO }),
        budgetFor('foo', FOO, 0),
      ),
    );
    expect(victimsByNode(plan)).toEqual({ node1: ['hi'] });
    expect(plan.candidates[0]?.pdbViolations).toBe(0);
    expect(plan.candidates[0]?.spared).toMatchObject([
      { namespace: 'default', name: 'lo', node: 'node1', priority: 0, violatesPdb: true },
    ]);
  });

  it('victims are listed most important first, even though budget violators are tried first', () => {
    const plan = planFor(
      snapshotOf(
        podNamed('p', { priority: 'high', requests: 'XL' }),
        nodeNamed('node1'),
        podNamed('hi', { priority: 'mid', requests: 'M', node: 'node1' }),
        podNamed('lo', { priority: 'low', requests: 'M', node: 'node1', labels: FOO }),
        budgetFor('foo', FOO, 0),
      ),
    );
    expect(plan.victims.map(({ name, violatesPdb }) => [name, violatesPdb])).toEqual([
      ['hi', false],
      ['lo', true],
    ]);
    expect(plan.candidates[0]?.reason).toBe(
      '2 pods would be preempted, 1 of them in violation of a disruption budget',
    );
  });
});
