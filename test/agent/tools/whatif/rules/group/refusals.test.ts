import { describe, expect, it } from 'vitest';
import { planGroupPreemption } from '#agent/tools/whatif/rules/group/plan-group.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { compositeNamed, podGroupNamed, snapshotOf } from '#test/fakes/cluster/cluster.ts';
import { counted, gang, groupPlanFor, job, placed, roomy } from '#test/fakes/cluster/group-cluster.ts';

const JOB = { namespace: 'default', name: 'job' };
const below = (parent: string) => ({ parentCompositePodGroupName: parent });

function refusal(
  objects: readonly PlainRecord[],
  question: { release?: '1.36' | '1.37'; placement?: ReadonlyMap<string, string> } = {},
): string {
  const plan = planGroupPreemption(snapshotOf(...objects), { group: JOB, release: '1.37', ...question });
  return plan.ok ? `it was planned: ${plan.value.reason}` : plan.message;
}

describe('planning for a group refuses', () => {
  const node = roomy('n1', 1);

  it.each([
    [
      'a group that is not in the snapshot',
      [node],
      'the snapshot contains no PodGroup or CompositePodGroup default/job; check the name',
    ],
    [
      'a group that pods refer to but the snapshot lacks',
      [node, counted('m', { group: 'job' })],
      'pods refer to PodGroup default/job, which is not in the snapshot; add the output of: kubectl get podgroups -A -o yaml',
    ],
    [
      'a name of two groups',
      [node, podGroupNamed('job'), compositeNamed('job')],
      'both a PodGroup and a CompositePodGroup are called default/job; remove one of them from the snapshot',
    ],
    [
      'a group without pending pods',
      [node, podGroupNamed('job'), counted('m', { group: 'job', node: 'n1' })],
      'no pod of PodGroup default/job is pending; choose a group with pending pods',
    ],
    [
      'a snapshot without nodes',
      job(1, 'high'),
      'the snapshot contains no Node, so nothing can be planned; add the output of: kubectl get nodes -o yaml',
    ],
    [
      'parents that form a cycle',
      [
        node,
        podGroupNamed('job', below('a')),
        compositeNamed('a', below('b')),
        compositeNamed('b', below('a')),
      ],
      'the parents of PodGroup default/job form a cycle; correct parentCompositePodGroupName',
    ],
    [
      'too many levels above the group',
      [
        node,
        podGroupNamed('job', below('a')),
        compositeNamed('a', below('b')),
        compositeNamed('b', below('c')),
        compositeNamed('c', below('d')),
        compositeNamed('d', below('e')),
        compositeNamed('e'),
      ],
      'the parents of PodGroup default/job exceed the limit of 5 levels; correct parentCompositePodGroupName',
    ],
    [
      'five levels below a topology constraint in 1.37',
      [
        node,
        compositeNamed('job', { schedulingConstraints: { topology: [{ key: 'zone' }] } }),
        compositeNamed('a', below('job')),
        compositeNamed('b', below('a')),
        compositeNamed('c', below('b')),
        podGroupNamed('leaf', below('c')),
        counted('m', { group: 'leaf' }),
      ],
      'the groups below CompositePodGroup default/job exceed the limit of 4 levels at PodGroup default/leaf; correct parentCompositePodGroupName',
    ],
  ])('%s', (_, objects, message) => {
    expect(refusal(objects)).toBe(message);
  });

  it('only hierarchies beyond the maximum depth, and accepts one of exactly that depth', () => {
    const objects = [
      node,
      compositeNamed('job', { priority: 5 }),
      compositeNamed('a', below('job')),
      compositeNamed('b', below('a')),
      compositeNamed('c', below('b')),
      podGroupNamed('leaf', below('c')),
      counted('m', { group: 'leaf' }),
    ];
    expect(refusal(objects)).toContain('1 of 1 pending member fits without preemption');
  });

  it('a composite group in 1.36', () => {
    expect(refusal([node, compositeNamed('job')], { release: '1.36' })).toBe(
      'default/job is a CompositePodGroup, which 1.36 does not support; use --compat 1.37',
    );
  });

  it.each([
    [
      'a pod that is no member',
      { x: 'n1' },
      'the placement names pod default/x, which is not a pending member',
    ],
    [
      'a pod of another namespace',
      { 'other/m1': 'n1' },
      'the placement names pod other/m1, which is not a pending member',
    ],
    [
      'a pod twice, with its namespace and without',
      { m1: 'n1', 'default/m1': 'n1' },
      'the placement names pod default/m1 twice; give each pod one node',
    ],
    [
      'a node that is not there',
      { m1: 'n9' },
      'the placement puts default/m1 on node n9, which is not in the snapshot',
    ],
  ])('a placement of %s', (_, places, message) => {
    expect(refusal([node, ...job(1, 'high')], { placement: placed(places) })).toBe(message);
  });
});

describe("the warnings of a group's plan", () => {
  const full = [roomy('n1', 1), counted('low', { node: 'n1' })];
  const codes = (...objects: readonly PlainRecord[]) =>
    groupPlanFor(snapshotOf(...objects, ...full)).warnings.map(({ code, message }) => [code, message]);

  it('are empty for a valid group', () => {
    expect(codes(...job(2, 'high'))).toEqual([]);
  });

  it('omit pods with the policy Never if the group has it too', () => {
    const preemptionPolicy = 'Never';
    expect(
      codes(...job(1, 'high', { spec: { preemptionPolicy }, pod: { spec: { preemptionPolicy } } })),
    ).toEqual([]);
  });

  it('a resource claim that the snapshot lacks is listed as not modelled', () => {
    const plan = groupPlanFor(
      snapshotOf(
        podGroupNamed('job', { ...gang(1), schedulingConstraints: { topology: [{ key: 'rack' }] } }),
        counted('m', { group: 'job', spec: { resourceClaims: [{ name: 'gpu' }] } }),
        ...full,
      ),
    );
    expect(plan.notModelled).toEqual(['resource claims']);
  });
});
