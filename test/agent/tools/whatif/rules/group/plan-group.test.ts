import { describe, expect, it } from 'vitest';
import type { PlainRecord } from '#config/text/plain-value.ts';
import {
  budgetFor,
  compositeNamed,
  namesOf,
  podGroupNamed,
  snapshotOf,
  timeText,
} from '#test/fakes/cluster/cluster.ts';
import {
  ALL,
  counted,
  groupPlanFor,
  job,
  placed,
  placesOf,
  roomy,
  SINGLE,
} from '#test/fakes/cluster/group-cluster.ts';

const victims = (...objects: readonly PlainRecord[]) => namesOf(groupPlanFor(snapshotOf(...objects)).victims);
const APP = { app: 'a' };

describe('the victims of a group', () => {
  const three = [roomy('n1', 1), roomy('n2', 1), roomy('n3', 1)];

  it('at equal priority, a pod without a group is preempted before members of groups', () => {
    const plan = groupPlanFor(
      snapshotOf(
        ...job(1, 'high'),
        ...three,
        counted('p1', { node: 'n1' }),
        counted('p2', { node: 'n2', group: 'pg1' }),
        counted('p3', { node: 'n3', group: 'pg2' }),
        podGroupNamed('pg1'),
        podGroupNamed('pg2'),
      ),
    );
    expect(plan.victims).toMatchObject([
      { namespace: 'default', name: 'p1', node: 'n1', priority: 0, violatesPdb: false },
    ]);
    expect(plan.nominatedNode).toBeNull();
    expect(plan.placement).toEqual([{ namespace: 'default', name: 'm1', node: 'n1' }]);
    expect(plan.reason).toBe('room is made for 1 member of PodGroup default/job, and 1 pod is preempted');
  });

  it('in a group that is disrupted pod by pod, the younger pod is preempted', () => {
    expect(
      victims(
        ...job(1, 'high'),
        ...three,
        podGroupNamed('pg1', SINGLE),
        counted('p1', { node: 'n1', group: 'pg1', startedAt: 1 }),
        counted('p2', { node: 'n2', group: 'pg1', startedAt: 0 }),
        counted('p3', { node: 'n3', priority: 'mid' }),
      ),
    ).toEqual(['p1']);
  });

  it('as many pods are preempted as the group has members, those of the lowest priority', () => {
    expect(
      [
        ...victims(
          ...job(3, 'high'),
          ...three,
          roomy('n4', 1),
          roomy('n5', 1),
          podGroupNamed('pg1'),
          podGroupNamed('pg2'),
          counted('p1', { node: 'n1', group: 'pg1', startedAt: 2 }),
          counted('p2', { node: 'n2', group: 'pg1', startedAt: 1 }),
          counted('p3', { node: 'n3', group: 'pg2', startedAt: 0 }),
          counted('p4', { node: 'n4', priority: 'mid' }),
          counted('p5', { node: 'n5', priority: 'high' }),
        ),
      ].sort(),
    ).toEqual(['p1', 'p2', 'p3']);
  });

  it('a pod whose preemption would violate a budget is reprieved before one without a budget', () => {
    expect(
      victims(
        ...job(1, 'high'),
        roomy('n1', 2),
        counted('victim-pdb', { node: 'n1', labels: APP }),
        counted('victim-no-pdb', { node: 'n1' }),
        budgetFor('a', APP, 0),
      ),
    ).toEqual(['victim-no-pdb']);
  });

  it('a group disrupted as a whole is reprieved for its budget before pods of higher priority', () => {
    const plan = groupPlanFor(
      snapshotOf(
        ...job(2, 'mid'),
        roomy('n1', 2),
        roomy('n2', 2),
        podGroupNamed('pgP', { ...ALL, priority: 10 }),
        counted('p1', { node: 'n1', group: 'pgP', priority: 10, labels: APP }),
        counted('p2', { node: 'n2', group: 'pgP', priority: 10 }),
        counted('q1', { node: 'n1', priority: 50 }),
        counted('q2', { node: 'n2', priority: 50 }),
        budgetFor('a', APP, 0),
      ),
      { placement: placed({ m1: 'n1', m2: 'n2' }) },
    );
    expect(namesOf(plan.victims)).toEqual(['q1', 'q2']);
    expect(
      plan.candidates.map(({ node, victims, spared }) => [node, namesOf(victims), namesOf(spared)]),
    ).toEqual([
      ['n1', ['q1'], ['p1']],
      ['n2', ['q2'], ['p2']],
    ]);
    expect(plan.reason).toMatch(/; the placement comes from --placement$/);
  });

  const two = (mode: PlainRecord) => [
    roomy('n1', 4),
    roomy('n2', 4),
    podGroupNamed('pgA', { ...mode, priority: 10 }),
    counted('a1', { node: 'n1', group: 'pgA', priority: 10, cpu: 2 }),
    counted('a2', { node: 'n2', group: 'pgA', priority: 10, cpu: 2 }),
    counted('b1', { node: 'n1', priority: 10, cpu: 2 }),
    counted('b2', { node: 'n2', priority: 10, cpu: 2 }),
  ];

  it.each([
    ['a group that is disrupted as a whole is reprieved if a single pod is enough', 2, ALL, ['b1']],
    [
      'a group that is disrupted as a whole is preempted on every node, even where no member is placed',
      4,
      ALL,
      ['a1', 'a2', 'b1'],
    ],
    ['in a group that is disrupted pod by pod, only the blocking pod is preempted', 4, SINGLE, ['a1', 'b1']],
  ])('%s', (_, cpu, mode, expected) => {
    expect(victims(...job(1, 'mid', { cpu }), ...two(mode))).toEqual(expected);
  });

  it('lists the members, victims and reprieved pods of each node', () => {
    expect(
      groupPlanFor(snapshotOf(...job(1, 'mid', { cpu: 4 }), ...two(ALL), roomy('n3', 1))).candidates,
    ).toMatchObject([
      {
        node: 'n1',
        feasible: true,
        reason: 'it takes m1; 2 pods would be preempted',
        victims: [
          { namespace: 'default', name: 'a1', node: 'n1', priority: 10, violatesPdb: false },
          { namespace: 'default', name: 'b1', node: 'n1', priority: 10, violatesPdb: false },
        ],
        spared: [],
        pdbViolations: 0,
        highestVictimPriority: 10,
        prioritySum: 20,
        victimCount: 2,
        latestStartTime: null,
      },
      {
        node: 'n2',
        feasible: false,
        reason: 'no member is placed there; its victims belong to groups that are preempted as a whole',
        victims: [{ namespace: 'default', name: 'a2', node: 'n2', priority: 10, violatesPdb: false }],
        spared: [],
        pdbViolations: 0,
        highestVictimPriority: 10,
        prioritySum: 10,
        victimCount: 1,
        latestStartTime: null,
      },
      {
        node: 'n3',
        feasible: false,
        reason: 'no member is placed there: cpu: 4 requested, 1 free even if the node were empty',
        victims: [],
        spared: [],
        pdbViolations: 0,
        highestVictimPriority: null,
        prioritySum: 0,
        victimCount: 0,
        latestStartTime: null,
      },
    ]);
  });

  it('of two groups disrupted as a whole the smaller one is preempted, though it is older', () => {
    const big = ['b1', 'b2', 'b3'].map((name) =>
      counted(name, { node: 'n1', group: 'pgBig', startedAt: 500 }),
    );
    const small = ['s1', 's2'].map((name) => counted(name, { node: 'n1', group: 'pgSmall', startedAt: 1 }));
    expect(
      victims(
        ...job(1, 'mid'),
        roomy('n1', 5),
        podGroupNamed('pgBig', ALL),
        podGroupNamed('pgSmall', ALL),
        ...big,
        ...small,
      ),
    ).toEqual(['s1', 's2']);
  });

  const composite = (priority: number, count: number) => [
    compositeNamed('cpg', { ...ALL, priority }),
    podGroupNamed('leaf', { parentCompositePodGroupName: 'cpg', priority }),
    ...Array.from({ length: count }, (_, at) =>
      counted(`c${at + 1}`, { node: 'n1', group: 'leaf', priority, startedAt: 900 }),
    ),
  ];

  it('a PodGroup is preempted before a CompositePodGroup, whatever their sizes and ages', () => {
    expect(
      victims(
        ...job(1, 'mid'),
        roomy('n1', 4),
        ...composite(0, 1),
        podGroupNamed('pg', ALL),
        ...['g1', 'g2', 'g3'].map((name) => counted(name, { node: 'n1', group: 'pg', startedAt: 1 })),
      ),
    ).toEqual(['g1', 'g2', 'g3']);
  });

  it('priority comes before the kind of a unit', () => {
    expect(
      victims(
        ...job(1, 'mid', { cpu: 3 }),
        roomy('n1', 4),
        ...composite(5, 3),
        counted('pod', { node: 'n1', priority: 10 }),
      ),
    ).toEqual(['c1', 'c2', 'c3']);
  });

  it("there are no victims if all running pods have the group's priority", () => {
    const plan = groupPlanFor(
      snapshotOf(
        ...job(1, 10),
        roomy('n1', 1),
        podGroupNamed('pg', { ...ALL, priority: 10 }),
        counted('a', { node: 'n1', group: 'pg', priority: 1 }),
      ),
    );
    expect([plan.outcome, plan.reason, plan.victims, plan.candidates]).toEqual([
      'no-candidate',
      'no pod in the cluster has a lower priority',
      [],
      [],
    ]);
  });

  it('a pod on a node that the group does not need is not preempted', () => {
    const plan = groupPlanFor(
      snapshotOf(
        ...job(2, 'high'),
        ...three,
        counted('v1', { node: 'n1' }),
        counted('v2', { node: 'n2' }),
        counted('v3', { node: 'n3' }),
      ),
    );
    expect([namesOf(plan.victims), placesOf(plan)]).toEqual([
      ['v1', 'v2'],
      ['m1=n1', 'm2=n2'],
    ]);
    expect(plan.candidates[2]?.reason).toBe('no member is placed there, and its pods may stay');
  });

  it('the disruption modes Pod and PodGroup of 1.36 are understood too', () => {
    const old = (name: string, disruptionMode: string) => ({
      ...podGroupNamed(name, { disruptionMode }),
      apiVersion: 'scheduling.k8s.io/v1alpha2',
    });
    const inGroup = (mode: string) =>
      victims(
        ...job(1, 'mid'),
        roomy('n1', 1),
        roomy('n2', 1),
        old('pg', mode),
        counted('a1', { node: 'n1', group: 'pg' }),
        counted('a2', { node: 'n2', group: 'pg' }),
      );
    expect([inGroup('Pod'), inGroup('PodGroup')]).toEqual([['a1'], ['a1', 'a2']]);
  });
});

describe("a group's eligibility to preempt", () => {
  const full = [roomy('n1', 1), counted('p1', { node: 'n1' })];

  it('a group with the policy Never does not preempt', () => {
    const spec = { preemptionPolicy: 'Never' };
    const plan = groupPlanFor(snapshotOf(...job(1, 'high', { spec, pod: { spec } }), ...full));
    expect([plan.outcome, plan.reason, plan.victims]).toEqual([
      'not-eligible',
      'its preemption policy is Never',
      [],
    ]);
  });

  const neverPod = job(1, 'high', {
    spec: { preemptionPolicy: 'PreemptLowerPriority' },
    pod: { spec: { preemptionPolicy: 'Never' } },
  });

  it('in 1.36, one pending member with the policy Never prevents preemption', () => {
    const plan = groupPlanFor(snapshotOf(...neverPod, ...full), { release: '1.36' });
    expect([plan.outcome, plan.reason, plan.warnings]).toEqual([
      'not-eligible',
      'the preemption policy of its pod default/m1 is Never',
      [],
    ]);
  });

  const ending = (node: string, parts: { priority?: 'low' | 'high'; group?: string } = {}) =>
    counted('ending', {
      node,
      ...parts,
      metadata: { deletionTimestamp: timeText(9) },
      status: {
        conditions: [{ type: 'DisruptionTarget', status: 'True', reason: 'PreemptionByScheduler' }],
      },
    });
  const nominated = { pod: { status: { nominatedNodeName: 'n1' } } };
  const lower = podGroupNamed('lower', { priority: 0 });
  const higher = podGroupNamed('higher', { priority: 1000 });

  it("a group waits while a preempted pod is terminating on a member's nominated node", () => {
    const plan = groupPlanFor(snapshotOf(...job(1, 'high', nominated), roomy('n1', 1), ending('n1')));
    expect([plan.outcome, plan.reason]).toEqual([
      'not-needed',
      '1 of 1 pending member fits without preemption, and that is enough; it waits for default/ending to terminate',
    ]);
  });

  it('a group waits only for the terminating pods that are in its way', () => {
    const slow = ending('n2', { spec: { terminationGracePeriodSeconds: 3600 } });
    const elsewhere = { ...slow, metadata: { ...slow.metadata, name: 'slow', uid: 'slow' } };
    const cordoned = roomy('n2', 1, { spec: { unschedulable: true } });
    const plan = groupPlanFor(
      snapshotOf(...job(1, 'high', nominated), roomy('n1', 1), ending('n1'), cordoned, elsewhere),
    );
    expect([plan.reason.split('; ')[1], plan.roomFreeAfterSeconds]).toEqual([
      'it waits for default/ending to terminate',
      30,
    ]);
  });

  it('a group waits for ever if that node is unreachable', () => {
    const dead = roomy('n1', 1, {
      spec: { taints: [{ key: 'node.kubernetes.io/unreachable', effect: 'NoExecute' }] },
    });
    const plan = groupPlanFor(snapshotOf(...job(1, 'high', nominated), dead, ending('n1')));
    expect([plan.outcome, plan.reason]).toEqual([
      'not-eligible',
      'n1 is already nominated for its pod m1: pod default/ending was preempted and is still terminating',
    ]);
  });

  it('in 1.36 the group does not wait, and picks the terminating pod again', () => {
    const snapshot = snapshotOf(...job(1, 'high', nominated), roomy('n1', 1), ending('n1'));
    expect(namesOf(groupPlanFor(snapshot, { release: '1.36' }).victims)).toEqual(['ending']);
  });

  it('a preempted pod terminating on another node does not make the group wait', () => {
    const plan = groupPlanFor(
      snapshotOf(
        ...job(1, 'high', nominated),
        roomy('n1', 1),
        counted('p1', { node: 'n1' }),
        roomy('n2', 1),
        ending('n2'),
      ),
    );
    expect([plan.outcome, namesOf(plan.victims)]).toEqual(['planned', ['p1']]);
  });

  it("a terminating pod of high priority makes the group wait if its own group's priority is lower", () => {
    const snapshot = snapshotOf(
      ...job(1, 'high', nominated),
      roomy('n1', 1),
      lower,
      ending('n1', { priority: 'high', group: 'lower' }),
    );
    expect(groupPlanFor(snapshot)).toMatchObject({ outcome: 'not-needed', victims: [] });
  });

  it("a terminating pod of low priority does not make the group wait if its own group's priority is higher", () => {
    const snapshot = snapshotOf(
      ...job(1, 'mid', nominated),
      roomy('n1', 2),
      higher,
      ending('n1', { priority: 'low', group: 'higher' }),
      counted('p1', { node: 'n1' }),
    );
    const plan = groupPlanFor(snapshot);
    expect([plan.outcome, namesOf(plan.victims)]).toEqual(['planned', ['p1']]);
  });

  it('a group with fewer pods than its minimum is not tried', () => {
    const plan = groupPlanFor(
      snapshotOf(...job(4, 'high', { spec: { schedulingPolicy: { gang: { minCount: 5 } } } }), ...full),
    );
    expect([plan.outcome, plan.reason]).toEqual([
      'not-eligible',
      'it has fewer members than its minimum size, so preemption cannot help',
    ]);
  });
});
