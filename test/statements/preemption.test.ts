import { describe, expect, it } from 'vitest';
import { planPodPreemption } from '#agent/tools/whatif/rules/preempt/plan-pod.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import {
  budgetFor,
  compositeNamed,
  nodeNamed,
  planFor,
  podGroupNamed,
  podNamed,
  snapshotOf,
  victimsByNode,
} from '../fakes/cluster/cluster.ts';

/** What is commonly said of preemption. */
describe('pod priority and preemption', () => {
  const incoming = podNamed('p', { priority: 'mid', requests: 'L' });

  it('pods without any priority count as 0', () => {
    const old = podNamed('old', { requests: 'L', node: 'n', spec: { priority: null } });
    const pending = podNamed('p', { priority: 1, requests: 'L' });
    expect(planFor(snapshotOf(pending, nodeNamed('n'), old)).victims).toMatchObject([
      { name: 'old', priority: 0 },
    ]);
    const equal = podNamed('p', { priority: 0, requests: 'L' });
    expect(planFor(snapshotOf(equal, nodeNamed('n'), old)).outcome).toBe('no-candidate');
  });

  it('a pod with preemptionPolicy Never can still be preempted', () => {
    const patient = podNamed('patient', { requests: 'L', node: 'n', spec: { preemptionPolicy: 'Never' } });
    expect(victimsByNode(planFor(snapshotOf(incoming, nodeNamed('n'), patient)))).toEqual({ n: ['patient'] });
  });

  it('a disruption budget is violated only if there is no alternative', () => {
    const guarded = podNamed('guarded', { requests: 'L', node: 'n', labels: { app: 'a' } });
    const budget = budgetFor('a', { app: 'a' }, 0);
    const only = planFor(snapshotOf(incoming, nodeNamed('n'), guarded, budget));
    expect(only.victims).toMatchObject([{ name: 'guarded', violatesPdb: true }]);
    const free = podNamed('free', { priority: 50, requests: 'L', node: 'm' });
    const both = planFor(snapshotOf(incoming, nodeNamed('n'), guarded, budget, nodeNamed('m'), free));
    expect(both.nominatedNode).toBe('m');
  });

  it('a pod never preempts victims on more than one node', () => {
    const half = (name: string, node: string, priority: 'low' | 'high') =>
      podNamed(name, { node, priority, requests: 'L' });
    const big = podNamed('p', { priority: 'mid', requests: 'XL' });
    const plan = planFor(
      snapshotOf(
        big,
        nodeNamed('m'),
        nodeNamed('n'),
        half('a', 'm', 'low'),
        podNamed('stays', { node: 'm', priority: 'high', requests: 'S' }),
        half('b', 'n', 'low'),
        podNamed('too', { node: 'n', priority: 'high', requests: 'S' }),
      ),
    );
    expect([plan.outcome, plan.victims]).toEqual(['no-candidate', []]);
  });

  it('a pod that names no class gets the global default, and 0 only without one', () => {
    const pending: PlainRecord = {
      kind: 'Pod',
      metadata: { name: 'p' },
      spec: { containers: [{ name: 'main', resources: { requests: { cpu: '300m' } } }] },
    };
    const usual = (globalDefault: boolean): PlainRecord => ({
      kind: 'PriorityClass',
      metadata: { name: 'usual' },
      value: 10,
      globalDefault,
    });
    const lower = podNamed('lower', { requests: 'L', node: 'n' });
    const outcome = (globalDefault: boolean) =>
      planFor(snapshotOf(pending, nodeNamed('n'), lower, usual(globalDefault))).outcome;
    expect([outcome(true), outcome(false)]).toEqual(['planned', 'no-candidate']);
  });

  it('the QoS class does not affect preemption', () => {
    const guaranteed = podNamed('guaranteed', {
      priority: 1,
      node: 'n',
      spec: {
        containers: [{ name: 'main', resources: { limits: { cpu: '200m', memory: '1Mi' } } }],
      },
    });
    const burstable = podNamed('burstable', { priority: 2, requests: 'M', node: 'n' });
    const plan = planFor(
      snapshotOf(incoming, nodeNamed('n', { allocatable: { memory: '1Gi' } }), guaranteed, burstable),
    );
    expect(victimsByNode(plan)).toEqual({ n: ['guaranteed'] });
  });

  it('nothing is preempted if the pod already fits, or if removing all lower-priority pods would not help', () => {
    const lower = podNamed('lower', { requests: 'L', node: 'n' });
    const free = planFor(snapshotOf(incoming, nodeNamed('n'), lower, nodeNamed('m')));
    expect([free.outcome, free.victims]).toEqual(['not-needed', []]);
    const equal = podNamed('equal', { priority: 'mid', requests: 'L', node: 'n' });
    const small = podNamed('small', { requests: 'S', node: 'n' });
    expect(planFor(snapshotOf(incoming, nodeNamed('n'), equal, small))).toMatchObject({
      outcome: 'no-candidate',
      candidates: [{ feasible: false, victims: [] }],
    });
  });

  it('only as many pods as necessary are preempted', () => {
    const pods = ['a', 'b'].map((name) => podNamed(name, { requests: 'M', node: 'n' }));
    const plan = planFor(snapshotOf(incoming, nodeNamed('n'), ...pods));
    expect(plan.victims.map(({ name }) => name)).toEqual(['b']);
  });

  it('only pods of strictly lower priority are preempted', () => {
    const outcome = (priority: number) =>
      planFor(snapshotOf(incoming, nodeNamed('n'), podNamed('a', { priority, requests: 'L', node: 'n' })))
        .outcome;
    expect([99, 100, 101].map(outcome)).toEqual(['planned', 'no-candidate', 'no-candidate']);
  });

  it('the node of the victims becomes the nominated node', () => {
    const plan = planFor(snapshotOf(incoming, nodeNamed('n'), podNamed('a', { requests: 'L', node: 'n' })));
    expect(plan.nominatedNode).toBe('n');
  });

  it('a pod with a nominated node can be scheduled on another node that has room', () => {
    const pending = podNamed('p', { priority: 'mid', requests: 'L', status: { nominatedNodeName: 'n' } });
    const full = podNamed('a', { requests: 'L', node: 'n' });
    const plan = planFor(snapshotOf(pending, nodeNamed('n'), full, nodeNamed('m')));
    expect([plan.outcome, plan.reason]).toEqual(['not-needed', 'it fits on m (on 1 of 2 nodes)']);
  });

  it('a pod can take a node that is nominated for a pod of lower priority', () => {
    const waiting = podNamed('w', { priority: 'low', requests: 'L', status: { nominatedNodeName: 'n' } });
    expect(planFor(snapshotOf(incoming, nodeNamed('n'), waiting)).outcome).toBe('not-needed');
    const higher = podNamed('w', { priority: 'high', requests: 'L', status: { nominatedNodeName: 'n' } });
    expect(planFor(snapshotOf(incoming, nodeNamed('n'), higher)).outcome).toBe('no-candidate');
  });

  it('a pod does not preempt a lower-priority pod that its affinity requires', () => {
    const term = { labelSelector: { matchLabels: { app: 'a' } }, topologyKey: 'kubernetes.io/hostname' };
    const affinity = { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
    const near = podNamed('p', { priority: 'mid', requests: 'L', spec: { affinity } });
    const lower = podNamed('lower', { requests: 'L', node: 'n', labels: { app: 'a' } });
    const node = nodeNamed('n', { labels: { 'kubernetes.io/hostname': 'n' } });
    expect(planFor(snapshotOf(near, node, lower)).outcome).toBe('no-candidate');
  });

  it('preemption is not planned for a running pod', () => {
    const running = podNamed('p', { priority: 'mid', requests: 'L', node: 'n' });
    const plan = planPodPreemption(
      snapshotOf(running, nodeNamed('n')),
      { namespace: 'default', name: 'p' },
      '1.37',
    );
    expect(plan.ok).toBe(false);
  });

  it('a running pod with a deferred resize is not planned as a pending one', () => {
    const sized = (name: string, cpu: string, allocated: string, priority: number): PlainRecord =>
      podNamed(name, {
        priority,
        requests: { cpu },
        node: 'n',
        status: {
          conditions: [{ type: 'PodResizePending', status: 'True', reason: 'Deferred' }],
          containerStatuses: [{ name: 'main', allocatedResources: { cpu: allocated } }],
        },
      });
    const others = ['b', 'c', 'd'].map((name) => sized(name, '200m', '50m', 0));
    const plan = planPodPreemption(
      snapshotOf(sized('p', '200m', '50m', 100), nodeNamed('n', { allocatable: { cpu: '200m' } }), ...others),
      { namespace: 'default', name: 'p' },
      '1.37',
    );
    expect(plan).toEqual({
      ok: false,
      message: 'pod default/p is not pending: it is on node n; choose a pod that is',
    });
  });

  it('the node with the lowest-priority victims is chosen, unless a budget or lack of room rules it out', () => {
    const on = (node: string, priority: number, labels = {}): readonly PlainRecord[] => [
      nodeNamed(node),
      podNamed(`on-${node}`, { priority, requests: 'L', node, labels }),
    ];
    const low = on('m', 1, { app: 'a' });
    const high = on('n', 99);
    expect(planFor(snapshotOf(incoming, ...low, ...high)).nominatedNode).toBe('m');
    const budget = budgetFor('a', { app: 'a' }, 0);
    expect(planFor(snapshotOf(incoming, ...low, ...high, budget)).nominatedNode).toBe('n');
    const stays = podNamed('stays', { priority: 'high', requests: 'L', node: 'm' });
    expect(planFor(snapshotOf(incoming, nodeNamed('m'), stays, ...high)).nominatedNode).toBe('n');
  });

  it('an unschedulable pod of higher priority does not block preemption for another pod', () => {
    const first = podNamed('first', { priority: 'vhigh', requests: { cpu: '9' } });
    const lower = podNamed('lower', { requests: 'L', node: 'n' });
    expect(planFor(snapshotOf(incoming, first, nodeNamed('n'), lower)).outcome).toBe('planned');
  });
});

describe('groups that a single pod preempts', () => {
  const member = (name: string, group: string, node: string, priority: number): PlainRecord =>
    podNamed(name, { priority, requests: 'L', node, spec: { schedulingGroup: { podGroupName: group } } });
  const cluster = (parent: PlainRecord): readonly PlainRecord[] => [
    podNamed('p', { priority: 'mid', requests: 'L' }),
    nodeNamed('n'),
    podGroupNamed('job', { parentCompositePodGroupName: 'root', priority: 7 }),
    compositeNamed('root', parent),
    member('a', 'job', 'n', 7),
    member('b', 'job', 'elsewhere', 7),
  ];

  it('the priority of the group counts, from 1.37 on', () => {
    const high = cluster({ priority: 1000 });
    expect(planFor(snapshotOf(...high), '1.37').outcome).toBe('no-candidate');
    expect(planFor(snapshotOf(...high), '1.36').victims.map(({ name }) => name)).toEqual(['a']);
  });

  it('a composite group is preempted according to its disruption mode', () => {
    const plan = (mode: PlainRecord) =>
      planFor(snapshotOf(...cluster({ priority: 7, disruptionMode: mode })));
    expect(plan({ all: {} }).victims.map(({ name }) => name)).toEqual(['a', 'b']);
    expect(plan({ single: {} }).victims.map(({ name }) => name)).toEqual(['a']);
  });
});
