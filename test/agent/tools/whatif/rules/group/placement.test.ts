import { describe, expect, it } from 'vitest';
import { parsePlacement } from '#agent/tools/whatif/rules/group/given-placement.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { namesOf, podNamed, snapshotOf } from '#test/fakes/cluster/cluster.ts';
import {
  counted,
  gang,
  groupPlanFor,
  job,
  jobOf,
  outline,
  placed,
  placesOf,
  roomy,
  run,
  wait,
} from '#test/fakes/cluster/group-cluster.ts';

describe('members of a group and their minimum', () => {
  it('no pod is preempted if all members fit', () => {
    const plan = groupPlanFor(snapshotOf(...job(2, 'high'), roomy('n2', 1), roomy('n1', 1)));
    expect([plan.outcome, plan.reason, placesOf(plan), plan.candidates]).toEqual([
      'not-needed',
      '2 of 2 pending members fit without preemption, and that is enough',
      ['m1=n1', 'm2=n2'],
      [],
    ]);
  });

  it('members that run count towards the minimum', () => {
    const minimum = (count: number) =>
      outline(
        jobOf(gang(count)),
        run('r', 'n1', 'job', 1000),
        wait('m1'),
        wait('m2'),
        roomy('n1', 2),
        roomy('n2', 1),
        run('high', 'n2', undefined, 1000),
      );
    expect(minimum(2)).toEqual(['not-needed', ['m1=n1'], []]);
    expect(minimum(3)).toEqual(['no-candidate', [], []]);
  });

  it('a gang that already has its minimum preempts for its remaining members', () => {
    expect(
      outline(jobOf(gang(1)), run('r', 'n1', 'job', 1000), wait('m1'), roomy('n1', 2), run('low', 'n1')),
    ).toEqual(['planned', ['m1=n1'], ['low']]);
  });

  it('a group starts with the members that fit, and preempts for the others in its next cycle', () => {
    const members = ['m1', 'm2', 'm3'].map((name) => wait(name));
    const plan = groupPlanFor(snapshotOf(jobOf(gang(1)), ...members, roomy('n1', 2), run('low', 'n1')));
    expect([plan.outcome, placesOf(plan), namesOf(plan.victims)]).toEqual([
      'planned',
      ['m1=n1', 'm2=n1'],
      ['low'],
    ]);
    expect(plan.reason).toBe(
      'PodGroup default/job starts with 1 member, without the rest; then 1 pod is preempted to make room for 1 of them; m3 stays pending, because no other pod has a lower priority',
    );
  });

  it('no pod is preempted if preemption would place no further member', () => {
    const plan = groupPlanFor(
      snapshotOf(
        jobOf(gang(1)),
        run('r', 'n1', 'job', 1000),
        counted('m2', { group: 'job', priority: 1000, cpu: 9 }),
        roomy('n1', 2),
        run('low', 'n1'),
        roomy('n2', 1),
      ),
    );
    expect([plan.outcome, plan.reason]).toEqual([
      'no-candidate',
      'no more of its members would fit even if all lower-priority pods were preempted',
    ]);
    expect(plan.candidates.map(({ node, feasible, reason }) => [node, feasible, reason])).toEqual([
      ['n1', false, 'cpu: 9 requested, 2 free even if the node were empty: preemption would not help'],
      ['n2', false, 'cpu: 9 requested, 1 free even if the node were empty: preemption would not help'],
    ]);
  });

  it('a basic group places the members that fit, and then preempts for the others', () => {
    const basic = jobOf({ schedulingPolicy: { basic: {} } });
    const cluster = [roomy('n1', 1), roomy('n2', 1), run('low', 'n1')];
    expect(outline(basic, wait('m1'), wait('m2'), ...cluster)).toEqual([
      'planned',
      ['m1=n2', 'm2=n1'],
      ['low'],
    ]);
    expect(outline(basic, wait('m1'), ...cluster, run('high', 'n2', undefined, 1000))).toEqual([
      'planned',
      ['m1=n1'],
      ['low'],
    ]);
    expect(outline(basic, run('r', 'n2', 'job', 1000), wait('m1'), wait('m2'), ...cluster)).toEqual([
      'planned',
      ['m1=n1'],
      ['low'],
    ]);
  });

  it('all members that fit after preemption are placed, even beyond the minimum', () => {
    expect(
      outline(jobOf(gang(1)), wait('m1'), wait('m2'), roomy('n1', 2), run('a', 'n1'), run('b', 'n1')),
    ).toEqual(['planned', ['m1=n1', 'm2=n1'], ['a', 'b']]);
  });

  it('members that are terminating, finished or gated are not tried', () => {
    const gated = counted('m2', {
      group: 'job',
      priority: 1000,
      spec: { schedulingGates: [{ name: 'quota' }] },
    });
    const deleted = counted('m3', { group: 'job', metadata: { deletionTimestamp: '2026-01-01T00:00:00Z' } });
    const ended = counted('m4', { group: 'job', status: { phase: 'Failed' } });
    const cluster = [roomy('n1', 9), deleted, ended];
    expect(outline(jobOf(gang(1)), wait('m1'), gated, ...cluster)).toEqual(['not-needed', ['m1=n1'], []]);
    const tooFew = groupPlanFor(snapshotOf(jobOf(gang(2)), wait('m1'), gated, ...cluster));
    expect([tooFew.outcome, tooFew.reason]).toEqual([
      'not-eligible',
      'it has fewer members than its minimum size, so preemption cannot help; one member is blocked by a scheduling gate',
    ]);
    const allGated = groupPlanFor(snapshotOf(jobOf(gang(1)), gated, ...cluster));
    expect([allGated.outcome, allGated.reason]).toEqual([
      'not-eligible',
      'its pods are blocked by scheduling gates',
    ]);
  });

  it('a node with a taint that is not tolerated takes no member, and a plan says why', () => {
    const plan = groupPlanFor(
      snapshotOf(
        ...job(1, 'high'),
        roomy('n1', 1, { spec: { unschedulable: true } }),
        run('cheap', 'n1'),
        roomy('n2', 1),
        run('low', 'n2'),
      ),
    );
    expect(namesOf(plan.victims)).toEqual(['low']);
    expect(plan.candidates[0]?.reason).toBe(
      'no member is placed there: its taint node.kubernetes.io/unschedulable:NoSchedule is not tolerated',
    );
  });
});

describe('the placement', () => {
  const cluster = [
    roomy('n1', 1),
    roomy('n2', 1),
    run('mid', 'n1', undefined, 100),
    run('low', 'n2', undefined, 0),
  ];

  it('is fixed in 1.37 and recomputed in 1.36 for each pod that is reprieved', () => {
    const snapshot = snapshotOf(...job(1, 'high'), ...cluster);
    const [now, before] = [groupPlanFor(snapshot), groupPlanFor(snapshot, { release: '1.36' })];
    expect([placesOf(now), namesOf(now.victims)]).toEqual([['m1=n1'], ['mid']]);
    expect([placesOf(before), namesOf(before.victims)]).toEqual([['m1=n2'], ['low']]);
  });

  it.each(['1.36', '1.37'] as const)('given with --placement is kept in %s', (release) => {
    const plan = groupPlanFor(snapshotOf(...job(1, 'high'), ...cluster), {
      release,
      placement: placed({ m1: 'n1' }),
    });
    expect([placesOf(plan), namesOf(plan.victims)]).toEqual([['m1=n1'], ['mid']]);
  });

  it.each<[string, PlainRecord, PlainRecord]>([
    [
      'tolerate more',
      { spec: { taints: [{ key: 'k', effect: 'NoSchedule' }] } },
      { tolerations: [{ operator: 'Exists' }] },
    ],
    ['ask for a label', { labels: { disk: 'ssd' } }, {}],
    ['name their nodes', {}, {}],
  ])('is recomputed for members that %s', (what, node, spec) => {
    const affinity = (operator: string, key: string, values: readonly string[]) => ({
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: {
          nodeSelectorTerms: [
            key === 'metadata.name'
              ? { matchFields: [{ key, operator, values }] }
              : { matchExpressions: [{ key, operator, values }] },
          ],
        },
      },
    });
    const first: Readonly<Record<string, PlainRecord>> = {
      'tolerate more': {},
      'ask for a label': { affinity: affinity('NotIn', 'disk', ['ssd']) },
      'name their nodes': { affinity: affinity('In', 'metadata.name', ['n2']) },
    };
    const plan = groupPlanFor(
      snapshotOf(
        jobOf(gang(2)),
        counted('m1', { group: 'job', priority: 1000, spec: first[what] ?? {} }),
        counted('m2', { group: 'job', priority: 1000, spec }),
        roomy('n1', 1, node),
        roomy('n2', 1),
      ),
    );
    expect(placesOf(plan)).toEqual(['m1=n2', 'm2=n1']);
  });

  it('follows the scores, even if the gang would fit in another way', () => {
    const sized = (name: string, cpu: number) => counted(name, { group: 'job', priority: 1000, cpu });
    const nodes = [roomy('n1', 1), roomy('n2', 4)];
    expect(outline(jobOf(gang(2)), sized('m1', 1), sized('m2', 2), ...nodes)).toEqual([
      'not-needed',
      ['m1=n2', 'm2=n2'],
      [],
    ]);
    expect(outline(jobOf(gang(2)), sized('m1', 1), sized('m2', 4), ...nodes)).toEqual([
      'no-candidate',
      [],
      [],
    ]);
  });

  it('needs no victim if the attempt without the possible victims finds a way beside them', () => {
    const sized = (name: string, cpu: number) => counted(name, { group: 'job', priority: 1000, cpu });
    const objects = [jobOf(gang(2)), sized('m1', 1), sized('m2', 4), roomy('n1', 4.5), roomy('n2', 4)];
    const low = counted('low', { node: 'n1', cpu: 3, priority: 0 });
    expect(outline(...objects, low)).toEqual(['not-needed', ['m1=n1', 'm2=n2'], []]);
  });

  it('takes the node with the cheapest possible victims from 1.38 on, whatever its score', () => {
    const dear = counted('dear', { node: 'n1', cpu: 8, priority: 100 });
    const snapshot = snapshotOf(...job(1, 'high'), roomy('n1', 8), roomy('n2', 1), dear, run('cheap', 'n2'));
    const victimsIn = (release: '1.37' | '1.38') => namesOf(groupPlanFor(snapshot, { release }).victims);
    expect([victimsIn('1.37'), victimsIn('1.38')]).toEqual([['dear'], ['cheap']]);
  });

  it('lists the victims of the other choices between equally good nodes', () => {
    const plan = groupPlanFor(snapshotOf(...job(1, 'high'), ...cluster));
    expect(plan).toMatchObject({
      isPlacementRandom: true,
      otherResults: [{ outcome: 'planned', victims: ['default/low'] }],
    });
    expect(groupPlanFor(snapshotOf(...job(1, 'high'), ...cluster), { release: '1.38' })).not.toHaveProperty(
      'isPlacementRandom',
    );
  });

  it('says that other choices may have other victims if the cluster is too large to try them', () => {
    const names = Array.from({ length: 300 }, (_, at) => `n${at}`);
    const pods = names.flatMap((name) => Array.from({ length: 100 }, (_, at) => run(`${name}-${at}`, name)));
    const plan = groupPlanFor(
      snapshotOf(...job(2, 'high'), ...names.map((name) => roomy(name, 100)), ...pods),
    );
    expect(plan.assumptions?.join()).toContain('another choice may have other victims');
  });

  it('puts no two members on one host port', () => {
    const ports = [{ containerPort: 80, hostPort: 80 }];
    const web = (name: string) =>
      podNamed(name, {
        priority: 1000,
        spec: { containers: [{ name: 'c', ports }], schedulingGroup: { podGroupName: 'job' } },
      });
    const plan = groupPlanFor(
      snapshotOf(jobOf(gang(2)), web('m1'), web('m2'), roomy('n1', 1), roomy('n2', 1)),
    );
    expect(placesOf(plan)).toEqual(['m1=n1', 'm2=n2']);
  });

  it('given with --placement is named as the reason why the other members stay pending', () => {
    const objects = [jobOf(gang(1)), wait('m1'), wait('m2'), ...cluster];
    expect(groupPlanFor(snapshotOf(...objects), { placement: placed({ m1: 'n1' }) }).reason).toContain(
      'm2 stays pending, because the placement gives it no node',
    );
  });

  it('given with --placement leaves out the members that it does not name', () => {
    const plan = groupPlanFor(snapshotOf(...job(2, 'high'), ...cluster), {
      placement: placed({ m1: 'n1' }),
    });
    expect([plan.outcome, plan.reason]).toEqual([
      'no-candidate',
      'fewer than its minimum number of members would fit even if all lower-priority pods were preempted; the placement comes from --placement',
    ]);
  });

  it("given with --placement names the omitted member as each node's reason", () => {
    const plan = groupPlanFor(snapshotOf(...job(2, 'high'), ...cluster), {
      placement: placed({ m2: 'n1' }),
    });
    expect(plan.candidates.map(({ node, feasible, reason }) => [node, feasible, reason])).toEqual([
      ['n1', false, 'the placement does not put m1 there'],
      ['n2', false, 'the placement does not put m1 there'],
    ]);
  });

  it('given with --placement needs no preemption if the members fit there', () => {
    const plan = groupPlanFor(snapshotOf(...job(1, 'high'), ...cluster, roomy('n3', 1)), {
      placement: placed({ m1: 'n3' }),
    });
    expect([plan.outcome, plan.reason]).toEqual([
      'not-needed',
      '1 of 1 pending member fits without preemption, and that is enough; the placement comes from --placement',
    ]);
  });

  it.each([
    ['a=n1', [['a', 'n1']]],
    [
      'a=n1,b=n1',
      [
        ['a', 'n1'],
        ['b', 'n1'],
      ],
    ],
  ])('is parsed from %s', (text, places) => {
    expect(parsePlacement(text)).toEqual({ ok: true, value: new Map(places as [string, string][]) });
  });

  it.each([
    ['', '"" is not a placement; write POD=NODE,POD=NODE'],
    ['a', '"a" is not a placement; write POD=NODE,POD=NODE'],
    ['a=', '"a=" is not a placement; write POD=NODE,POD=NODE'],
    ['=n', '"=n" is not a placement; write POD=NODE,POD=NODE'],
    ['a=n=m', '"a=n=m" is not a placement; write POD=NODE,POD=NODE'],
    ['a=n,', '"" is not a placement; write POD=NODE,POD=NODE'],
    ['a=n,a=m', 'pod a is listed twice; give each pod one node'],
  ])('is rejected for the text "%s"', (text, message) => {
    expect(parsePlacement(text)).toEqual({ ok: false, message });
  });
});
