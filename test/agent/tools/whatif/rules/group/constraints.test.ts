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
  counted,
  gang,
  gangOfGroups,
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

const WEB = { app: 'web' };
const TERM = { labelSelector: { matchLabels: WEB }, topologyKey: 'zone' };
const required = (kind: string) => ({
  affinity: { [kind]: { requiredDuringSchedulingIgnoredDuringExecution: [TERM] } },
});
const inZone = (name: string, zone: string, cpu = 1) => roomy(name, cpu, { labels: { zone, host: name } });
const webJob = (count: number, spec: PlainRecord) => job(count, 1000, { pod: { labels: WEB, spec } });
const planOf = (...objects: readonly PlainRecord[]) => groupPlanFor(snapshotOf(...objects));
const planOf136 = (...objects: readonly PlainRecord[]) =>
  groupPlanFor(snapshotOf(...objects), { release: '1.36' });
const ZONES = [inZone('n1', 'a'), inZone('n2', 'a'), inZone('n3', 'b')];

describe('affinity and spread of members', () => {
  it.each([
    ['anti-affinity', required('podAntiAffinity')],
    ['spread', { topologySpreadConstraints: [{ ...TERM, maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }] }],
  ])('%s counts the members placed before', (_, spec) => {
    expect(outline(...webJob(2, spec), ...ZONES)).toEqual(['not-needed', ['m1=n1', 'm2=n3'], []]);
  });

  it("pod affinity keeps members in the first member's zone, even past a free node in another", () => {
    const nodes = [inZone('n1', 'a'), inZone('n2', 'b'), inZone('n3', 'a'), run('low', 'n3')];
    expect(outline(...webJob(2, required('podAffinity')), ...nodes)).toEqual([
      'planned',
      ['m1=n1', 'm2=n3'],
      ['low'],
    ]);
  });

  const hostile = counted('hostile', { node: 'n2', spec: required('podAntiAffinity') });

  it.each([planOf, planOf136])(
    'a pod on another node of the zone is preempted for its anti-affinity',
    (plan) => {
      const { victims, candidates } = plan(
        ...webJob(1, required('podAntiAffinity')),
        ...ZONES.slice(0, 2),
        hostile,
      );
      expect(victims).toMatchObject([{ name: 'hostile', decidedBy: 'conflict' }]);
      expect(victims[0]?.why).toContain('keeps the pod out of zone=a (for m1 on n1)');
      expect(candidates[1]?.reason).toContain('block members on other nodes');
    },
  );

  it("from 1.37 the scheduler overlooks that pod's anti-affinity if the members have no affinity of their own", () => {
    const objects = [...webJob(1, {}), ...ZONES.slice(0, 2), hostile];
    expect(planOf136(...objects).victims).toMatchObject([{ name: 'hostile' }]);
    expect(planOf(...objects)).toMatchObject({
      outcome: 'no-candidate',
      reason: 'the scheduler keeps nominating nodes without preempting the pods that are in the way',
    });
  });

  it('nobody is preempted for a gang that needs more zones than there are', () => {
    const plan = planOf(...webJob(3, required('podAntiAffinity')), ...ZONES, run('low', 'n2'));
    expect(plan).toMatchObject({ outcome: 'no-candidate', shortfalls: [{ minimum: 3, scheduled: 2 }] });
    expect(plan.candidates[1]?.reason).toContain('zone=a, which runs default/m1');
  });
});

describe('the topology constraint of a group', () => {
  const within = (key: string) => ({ schedulingConstraints: { topology: [{ key }] } });
  const zonal = (count: number) => job(count, 1000, { spec: within('zone') });

  it('keeps all members in one domain, even if that requires a victim', () => {
    const plan = planOf(...zonal(2), inZone('n0', 'c'), ...ZONES, run('low', 'n2'));
    expect([placesOf(plan), namesOf(plan.victims)]).toEqual([['m1=n1', 'm2=n2'], ['low']]);
    expect(plan.featureGates?.map(({ name }) => name)).toContain('TopologyAwareWorkloadScheduling');
  });

  it('prevents preemption in 1.36', () => {
    expect(planOf136(...zonal(2), ...ZONES, run('low', 'n2')).outcome).toBe('not-eligible');
  });

  it('uses the domain of the running members, and is unknown if their node is missing', () => {
    const cluster = [...zonal(1), ...ZONES, run('r', 'n4', 'job', 1000)];
    expect(placesOf(planOf(...cluster, inZone('n4', 'b')))).toEqual(['m1=n3']);
    expect(planOf(...cluster).outcome).toBe('not-known');
  });

  it('reports how many members fit in the best domain', () => {
    expect(planOf(...zonal(3), inZone('n0', 'c'), ...ZONES).shortfalls).toMatchObject([
      { scheduled: 2, topologyKey: 'zone' },
    ]);
  });

  it('is rejected without a key', () => {
    expect(() => snapshotOf(jobOf({ schedulingConstraints: { topology: [{}] } }))).toThrow('needs a key');
  });

  it('can be nested, with a zone for the composite group and a host for each child', () => {
    const child = (name: string) => [
      podGroupNamed(name, { ...gang(2), ...within('host'), parentCompositePodGroupName: 'job' }),
      wait(`${name}1`, name),
      wait(`${name}2`, name),
    ];
    const root = compositeNamed('job', { ...gangOfGroups(2), ...within('zone'), priority: 1000 });
    const nodes = [inZone('n1', 'a', 3), inZone('n2', 'a'), inZone('n3', 'b', 3), inZone('n4', 'b', 2)];
    expect(placesOf(planOf(root, ...child('x'), ...child('y'), ...nodes))).toEqual([
      'x1=n4',
      'x2=n4',
      'y1=n3',
      'y2=n3',
    ]);
  });
});

describe('the order of placement', () => {
  it('the older child group is placed first, and the other is reported as a shortfall', () => {
    const child = (name: string, minute: number) => [
      {
        ...podGroupNamed(name, { ...gang(1), parentCompositePodGroupName: 'job' }),
        metadata: { name, creationTimestamp: timeText(minute) },
      },
      wait(`${name}1`, name),
    ];
    const plan = planOf(
      compositeNamed('job', gangOfGroups(1)),
      ...child('x', 2),
      ...child('y', 1),
      roomy('n1', 1),
    );
    expect([placesOf(plan), plan.shortfalls?.map(({ name }) => name)]).toEqual([['y1=n1'], ['x']]);
  });

  it('a member tries its nominated node first', () => {
    expect(
      placesOf(planOf(...job(1, 1000, { pod: { status: { nominatedNodeName: 'n3' } } }), ...ZONES)),
    ).toEqual(['m1=n3']);
  });

  it('a pod ahead in the queue takes the free resources, and a group ahead makes the outcome unknown', () => {
    const cluster = [...job(1, 1000), roomy('n1', 1)];
    expect(planOf(...cluster, counted('first', { priority: 2000 }))).toMatchObject({
      outcome: 'no-candidate',
      queue: [{ name: 'first', node: 'n1' }],
    });
    expect(
      planOf(...cluster, podGroupNamed('other', { ...gang(2), priority: 2000 }), wait('o1', 'other', 2000))
        .outcome,
    ).toBe('not-known');
  });

  it('in 1.36 a pod consumes no budget after the first that it exceeds', () => {
    const plan = planOf136(
      ...job(1, 1000),
      roomy('n1', 3),
      counted('both', { node: 'n1', priority: 3, labels: { a: 'x', b: 'x' } }),
      counted('none', { node: 'n1', priority: 2 }),
      counted('second', { node: 'n1', priority: 1, labels: { b: 'x' } }),
      budgetFor('a', { a: 'x' }, 0),
      budgetFor('b', { b: 'x' }, 1),
    );
    expect(namesOf(plan.victims)).toEqual(['second']);
  });
});

describe('a cheaper placement', () => {
  const cluster = (first: number, second: number) =>
    snapshotOf(
      ...job(1, 1000),
      ...ZONES.slice(0, 2),
      run('v1', 'n1', undefined, first),
      run('v2', 'n2', undefined, second),
    );

  it('is reported beside the plan, and gives the same victims with --placement', () => {
    expect(groupPlanFor(cluster(500, 50))).toMatchObject({
      victims: [{ name: 'v1' }],
      cheaperPlacement: { placement: [{ name: 'm1', node: 'n2' }], victims: [{ name: 'v2' }] },
    });
    expect(namesOf(groupPlanFor(cluster(500, 50), { placement: placed({ m1: 'n2' }) }).victims)).toEqual([
      'v2',
    ]);
  });

  it.each([50, 500])("is not reported if its victim has priority %i, against the plan's 50", (priority) => {
    expect(groupPlanFor(cluster(50, priority)).cheaperPlacement).toBeUndefined();
  });
});

describe("a group's outcome is unknown", () => {
  it("if the snapshot lacks a member's volume claim", () => {
    const volumes = [{ name: 'v', persistentVolumeClaim: { claimName: 'data' } }];
    expect(outline(...webJob(1, { volumes }), roomy('n1', 1), run('low', 'n1'))).toEqual([
      'not-known',
      [],
      [],
    ]);
  });

  it('for another scheduler, unless --scheduler-name names it', () => {
    const snapshot = snapshotOf(...webJob(1, { schedulerName: 'batch' }), ...ZONES);
    expect(groupPlanFor(snapshot).outcome).toBe('not-known');
    expect(groupPlanFor(snapshot, { schedulerName: 'batch' }).outcome).toBe('not-needed');
  });
});
