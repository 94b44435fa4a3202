import { describe, expect, it } from 'vitest';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { compositeNamed, namesOf, podGroupNamed, snapshotOf } from '#test/fakes/cluster/cluster.ts';
import {
  gang,
  gangOfGroups,
  groupPlanFor,
  outline,
  placesOf,
  roomy,
  run,
  wait,
} from '#test/fakes/cluster/group-cluster.ts';

describe('composite groups', () => {
  const composite = (policy: PlainRecord, more: PlainRecord = {}) =>
    compositeNamed('job', { ...policy, priority: 1000, ...more });
  const leaf = (name: string, minCount: number) =>
    podGroupNamed(name, { ...gang(minCount), priority: 1000, parentCompositePodGroupName: 'job' });
  const full = [roomy('n1', 1), roomy('n2', 1), run('v1', 'n1'), run('v2', 'n2')];

  it('preempt for all of their child groups together', () => {
    expect(
      outline(
        composite(gangOfGroups(2)),
        leaf('a', 1),
        leaf('b', 1),
        wait('b1', 'b'),
        wait('a1', 'a'),
        ...full,
      ),
    ).toEqual(['planned', ['a1=n1', 'b1=n2'], ['v1', 'v2']]);
  });

  it.each([
    ['1.38', ['v1']],
    // That scheduler also makes room for the members that the failed child had placed, and finds no pod that may stay.
    ['1.37', ['v1', 'v2']],
  ] as const)(
    'need no more child groups than their minimum, and a child that fails frees its resources (%s)',
    (release, victims) => {
      const members = [...['a1', 'a2', 'a3'].map((name) => wait(name, 'a')), wait('b1', 'b')];
      const plan = groupPlanFor(
        snapshotOf(composite(gangOfGroups(1)), leaf('a', 3), leaf('b', 1), ...members, ...full),
        { release },
      );
      expect([plan.outcome, plan.placement.map(({ name }) => name), namesOf(plan.victims)]).toEqual([
        'planned',
        ['b1'],
        victims,
      ]);
    },
  );

  it('are not eligible to preempt if they need two child groups and one of the two has too few pods', () => {
    const plan = groupPlanFor(
      snapshotOf(
        composite(gangOfGroups(2)),
        leaf('a', 2),
        leaf('b', 1),
        wait('a1', 'a'),
        wait('b1', 'b'),
        ...full,
      ),
    );
    expect(plan.outcome).toBe('not-eligible');
  });

  it('count running child groups towards their minimum', () => {
    expect(
      outline(
        composite(gangOfGroups(2)),
        leaf('a', 1),
        leaf('b', 1),
        run('a1', 'n1', 'a', 1000),
        wait('b1', 'b'),
        roomy('n1', 1),
        roomy('n2', 1),
        run('v2', 'n2'),
      ),
    ).toEqual(['planned', ['b1=n2'], ['v2']]);
  });

  it('preempt only as a whole, so a child group is referred to its root', () => {
    const plan = groupPlanFor(
      snapshotOf(composite(gangOfGroups(1)), leaf('a', 1), wait('a1', 'a'), ...full),
      { group: { namespace: 'default', name: 'a' } },
    );
    expect([plan.outcome, plan.reason]).toEqual([
      'not-eligible',
      'it belongs to the CompositePodGroup default/job, which preempts as a whole; use --group default/job',
    ]);
  });

  it('do not exist in 1.36: a group that names one preempts by itself, and by its own priority', () => {
    const plan = groupPlanFor(
      snapshotOf(composite(gangOfGroups(1)), leaf('a', 1), wait('a1', 'a'), ...full),
      { group: { namespace: 'default', name: 'a' }, release: '1.36' },
    );
    // Of equals the last by name is given back last; then its node is the one that the member moves to.
    expect([plan.outcome, placesOf(plan), namesOf(plan.victims), plan.warnings]).toEqual([
      'planned',
      ['a1=n2'],
      ['v2'],
      [],
    ]);
  });

  it('may contain other composite groups', () => {
    expect(
      outline(
        composite(gangOfGroups(1)),
        compositeNamed('inner', { ...gangOfGroups(1), priority: 1000, parentCompositePodGroupName: 'job' }),
        podGroupNamed('deep', { ...gang(1), priority: 1000, parentCompositePodGroupName: 'inner' }),
        wait('d1', 'deep'),
        ...full,
      ),
    ).toEqual(['planned', ['d1=n1'], ['v1']]);
  });
});
