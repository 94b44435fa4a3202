import { describe, expect, it } from 'vitest';
import type { CasePod, GroupAnswer, GroupCase, PodCase, SchedulerAnswer } from './case.ts';
import { compare } from './compare.ts';
import { timestamp, WANTED } from './generate/draft.ts';
import { FAMILIES, questionOf } from './generate/families.ts';
import { shrink } from './shrink.ts';

function running(name: string, node: string, minute: number, cpu = '1'): CasePod {
  return { name: `a/${name}`, node, priority: 0, start: timestamp(minute), requests: { cpu } };
}

function caseOf(pods: readonly CasePod[], expected: Partial<SchedulerAnswer>): PodCase {
  return {
    name: 'case',
    nodes: ['n1', 'n2'].map((name) => ({ name, allocatable: { cpu: '2', memory: '4Gi', pods: '9' } })),
    pods: [...pods, { name: WANTED, priority: 9, requests: { cpu: '1' } }],
    objects: [],
    pod: WANTED,
    expected: { outcome: 'planned', nodes: ['n1'], victims: {}, ...expected },
  };
}

function groupCaseOf(others: readonly CasePod[], expected: GroupAnswer): GroupCase {
  const { name, nodes, pods } = caseOf(others, {});
  const spec = { schedulingGroup: { podGroupName: 'job' } };
  const group = {
    apiVersion: 'scheduling.k8s.io/v1beta1',
    kind: 'PodGroup',
    metadata: { namespace: 'a', name: 'job' },
    spec: { schedulingPolicy: { gang: { minCount: 1 } }, priority: 9 },
  };
  const members = pods.map((pod) => (pod.name === WANTED ? { ...pod, spec } : pod));
  return { name, release: '1.37', nodes, pods: members, objects: [group], group: 'a/job', expected };
}

describe('the comparison with a scheduler', () => {
  const old = running('old', 'n2', 0, '2');
  const twins = [running('x', 'n1', 5), running('y', 'n1', 5), old];
  const unequal = [running('x', 'n1', 4), running('y', 'n1', 5), old];
  const onN1 = (...n1: string[]) => ({ victims: { n1, n2: ['a/old'] } });
  const fits = (scores: Record<string, number>) => ({ outcome: 'not-needed', scores });

  it.each<[string, string, readonly CasePod[], Partial<SchedulerAnswer>]>([
    ['the same victims', 'same', twins, onN1('a/y')],
    ['the other of two equal pods', 'tie', twins, onN1('a/x')],
    ['both of two equal pods', 'different', twins, onN1('a/x', 'a/y')],
    ['a pod that started earlier', 'different', unequal, onN1('a/x')],
    ['other victims on a node that lost', 'different', twins, { victims: { n1: ['a/y'] } }],
    ['a node of another cost', 'different', twins, { ...onN1('a/y'), nodes: ['n2'] }],
    [
      'the other of two equal nodes',
      'same',
      [running('x', 'n1', 0, '2'), old],
      { ...onN1('a/x'), nodes: ['n2'] },
    ],
    ['another outcome', 'different', twins, { outcome: 'no-candidate', nodes: [] }],
    ['the same scores', 'same', [], fits({ n1: 447, n2: 447 })],
    ['scores that are one point off', 'different', [], fits({ n1: 448, n2: 448 })],
    ['fewer nodes that fit', 'different', [running('x', 'n2', 0)], fits({})],
  ])('classifies %s as "%s"', (_, verdict, pods, expected) => {
    expect(compare(caseOf(pods, expected)).verdict).toBe(verdict);
  });

  it('accepts no other of two equal pods from 1.38, which orders them by UID', () => {
    const verdicts = ['a/x', 'a/y'].map(
      (victim) => compare({ ...caseOf(twins, onN1(victim)), release: '1.38' }).verdict,
    );
    expect(verdicts.sort()).toEqual(['different', 'same']);
  });

  const onlyOnN1 = { outcome: 'planned', victims: ['a/y'], placement: { [WANTED]: 'n1' } };
  const kept = { ...old, priority: 99 };

  it.each<[string, string, readonly CasePod[], Partial<GroupAnswer>]>([
    ['the same result', 'same', unequal.with(2, kept), {}],
    ['other victims', 'different', unequal.with(2, kept), { victims: ['a/x'] }],
    ['another placement', 'different', unequal.with(2, kept), { placement: { [WANTED]: 'n2' } }],
    [
      'no placement',
      'same',
      [kept, { ...kept, name: 'a/x', node: 'n1' }],
      { outcome: 'not-placed', victims: [], placement: {} },
    ],
  ])('classifies %s for a group as "%s"', (_, verdict, pods, expected) => {
    expect(compare(groupCaseOf(pods, { ...onlyOnN1, ...expected })).verdict).toBe(verdict);
  });

  it('shrinks a case to the minimum that still shows the difference', async () => {
    const small = await shrink({ ...caseOf(twins, {}), release: '1.36' }, ({ pods }) =>
      Promise.resolve(pods.some(({ name }) => name === 'a/y')),
    );
    expect([...small.nodes, ...small.pods].map(({ name }) => name)).toEqual(['n1', 'a/y', WANTED]);
  });

  it.each(FAMILIES)('generates $name cases from the seed alone', (family) => {
    expect(questionOf(family, 1)).toEqual(questionOf(family, 1));
    expect({ ...questionOf(family, 1), name: '' }).not.toEqual({ ...questionOf(family, 2), name: '' });
  });
});
