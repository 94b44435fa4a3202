/** A preemptor that the API server rejects, or that the scheduler never tries, gets no node and no victims. */

import { describe, expect, it } from 'vitest';
import { commands, installed, job, low, node, pod, STORED, spec, workload } from './applied-manifests.ts';

const { file, run } = commands();

const CROWDED = [node('a'), low('low', '3Gi', 'a')];
const CREATED = { creationTimestamp: '2026-01-01T00:00:00Z' };
const NEVER = { preemptionPolicy: 'Never' };

function priorityClass(name: string, value: number, more = {}) {
  return { apiVersion: 'scheduling.k8s.io/v1', kind: 'PriorityClass', metadata: { name }, value, ...more };
}

function group(more = {}, metadata = {}) {
  const own = { schedulingPolicy: { gang: { minCount: 1 } }, priority: 100, ...more };
  return {
    apiVersion: 'scheduling.k8s.io/v1beta1',
    kind: 'PodGroup',
    metadata: { name: 'gang', ...metadata },
    spec: own,
  };
}

function composite(name: string, more = {}, metadata = {}) {
  const own = { schedulingPolicy: { gang: { minGroupCount: 1 } }, priority: 100, ...more };
  return {
    apiVersion: 'scheduling.k8s.io/v1alpha3',
    kind: 'CompositePodGroup',
    metadata: { name, ...metadata },
    spec: own,
  };
}

const memberSpec = (memory: string, more = {}) =>
  spec(memory, { schedulingGroup: { podGroupName: 'gang' }, ...more });
const member = (name: string, more = {}) => pod(name, memberSpec('2Gi', more));
const running = (more = {}) => pod('first', memberSpec('1Mi', { nodeName: 'a', ...more }));
const ofClass = (priorityClassName: string) => ({ priority: undefined, priorityClassName });

/** The exit status, the outcome and the victims in one line, and the reason. */
async function answer(cluster: readonly object[], ...args: string[]) {
  const { status, stdout, stderr } = await run('preempt', '--snapshot', file(cluster), ...args, '-o', 'json');
  expect(stdout, stderr).not.toBe('');
  const plan = JSON.parse(stdout) as { outcome: string; reason: string; victims: { name: string }[] };
  return { ...plan, result: [status, plan.outcome, ...plan.victims.map(({ name }) => name)].join(' ') };
}

const ofGang = (objects: readonly object[], ...args: string[]) =>
  answer([...CROWDED, ...objects], '--group', 'default/gang', ...args);

describe('a group whose members disagree', () => {
  it.each([
    ['a pending pod has a higher priority', [member('m', { priority: 200 })], 'its pod m has 200'],
    [
      'a running pod has another priority',
      [member('m'), running({ priority: 150 })],
      'its running pod first has 150',
    ],
    [
      'a running pod has another scheduler',
      [member('m'), running({ schedulerName: 'batch' })],
      'its pod m uses default-scheduler and its running pod first uses batch',
    ],
    ['a running pod has another preemption policy', [member('m'), running(NEVER)], 'its pod first has Never'],
  ])('is rejected from 1.37, but not in 1.36, if %s', async (_, pods, reason) => {
    for (const release of ['1.37', '1.38'])
      expect(await ofGang([group(), ...pods], '--compat', release)).toMatchObject({
        result: '1 not-eligible',
        placement: [],
        reason: expect.stringContaining(reason),
      });
    expect((await ofGang([group(), ...pods], '--compat', '1.36')).result).toBe('0 planned low');
  });

  it('is rejected even if it fits without preemption', async () => {
    const objects = [node('b'), group(), member('m', { priority: 0 })];
    expect((await ofGang(objects)).result).toBe('1 not-eligible');
  });

  it('is rejected if the pods come from a Job that is asked about with --pod', async () => {
    const manifest = file([group(), job(1, memberSpec('2Gi', { priority: 50 }))]);
    expect((await answer(CROWDED, '--pod', manifest)).result).toBe('1 not-eligible');
  });

  it.each([
    ['has finished', { ...running({ priority: 7 }), status: { phase: 'Succeeded' } }],
    ['has a scheduling gate', member('later', { priority: 7, schedulingGates: [{ name: 'wait' }] })],
  ])('is scheduled if the only pod that differs %s', async (_, odd) => {
    expect((await ofGang([group(), member('m'), odd])).result).toBe('0 planned low');
  });

  it("is rejected from 1.38 if only a child group's priority differs", async () => {
    const child = group({ priority: 5, parentCompositePodGroupName: 'all' });
    const cluster = [...CROWDED, composite('all'), child, member('m')];
    expect((await answer(cluster, '--group', 'all', '--compat', '1.37')).result).toBe('0 planned low');
    expect((await answer(cluster, '--group', 'all', '--compat', '1.38')).result).toBe('1 not-eligible');
  });

  const ofWorkload = (workloadName: string) => ({ workloadRef: { workloadName, templateName: 't' } });

  it.each([
    ['a gang has a basic child', {}, { schedulingPolicy: { basic: {} } }, 'make that child a gang'],
    [
      'only the parent is disrupted as a whole',
      { disruptionMode: { all: {} } },
      {},
      'give that child the mode all',
    ],
    ['the child belongs to another Workload', ofWorkload('a'), ofWorkload('b'), 'the same workloadRef'],
    [
      'a new basic group is disrupted as a whole',
      { schedulingPolicy: { basic: {} }, disruptionMode: { all: {} } },
      { disruptionMode: { all: {} } },
      'the API rejects',
    ],
  ])('is rejected from 1.38 if %s', async (_, parent, child, reason) => {
    const cluster = [
      ...CROWDED,
      composite('all', parent),
      group({ ...child, parentCompositePodGroupName: 'all' }),
      member('m'),
    ];
    expect((await answer(cluster, '--group', 'all', '--compat', '1.37')).result).toBe('0 planned low');
    expect(await answer(cluster, '--group', 'all', '--compat', '1.38')).toMatchObject({
      result: '1 not-eligible',
      reason: expect.stringContaining(reason),
    });
  });

  it("follows its pods' preemption policy if the group has none", async () => {
    const objects = [group({}, CREATED), member('m', NEVER)];
    expect(await ofGang(objects)).toMatchObject({
      result: '1 not-eligible',
      reason: 'its preemption policy is Never',
    });
    expect((await ofGang([node('b'), ...objects])).result).toBe('0 not-needed');
  });

  it("is rejected if the cluster's group has another preemption policy than its pods", async () => {
    expect((await ofGang([node('b'), group(NEVER, CREATED), member('m')])).result).toBe('1 not-eligible');
  });

  it('has an unknown outcome if its class and that of its pods differ only in the preemption policy', async () => {
    const classes = [priorityClass('eager', 100), priorityClass('patient', 100, NEVER)];
    expect(
      await ofGang([...classes, group(ofClass('patient')), member('m', ofClass('eager'))]),
    ).toMatchObject({
      result: '1 not-known',
      reason: expect.stringContaining('PodGroupPreemptionPolicy'),
    });
  });

  it('is explained in the answer itself, not in a warning', async () => {
    const snapshot = file([...CROWDED, group(), member('m', { priority: 0 })]);
    const { stdout, stderr } = await run('preempt', '--snapshot', snapshot, '--group', 'gang');
    expect(stdout).toMatch(
      /^Group default\/gang is blocked, and preempts nothing\.\nReason: the scheduler rejects/,
    );
    expect(stderr.trim()).toBe('');
  });
});

describe('a group whose parent is missing', () => {
  const orphan = [group({ parentCompositePodGroupName: 'all' }), member('m')];

  it('has an unknown outcome if the snapshot may just lack CompositePodGroups', async () => {
    expect(await ofGang(orphan)).toMatchObject({
      result: '1 not-known',
      reason: expect.stringContaining('kubectl get compositepodgroups'),
    });
  });

  it("is not eligible if the snapshot lists the namespace's CompositePodGroups", async () => {
    expect((await ofGang([...orphan, composite('other', {}, CREATED)])).result).toBe('1 not-eligible');
  });

  it('is not scheduled if the gap is further up the hierarchy', async () => {
    const cluster = [...CROWDED, ...orphan, composite('all', { parentCompositePodGroupName: 'top' })];
    expect((await answer(cluster, '--group', 'all')).result).toBe('1 not-known');
  });

  it('is scheduled by 1.36, which has no hierarchies', async () => {
    expect((await ofGang(orphan, '--compat', '1.36')).result).toBe('0 planned low');
  });
});

describe('a group that the API rejects', () => {
  const eager = priorityClass('eager', 100);

  it.each([
    ['has no scheduling policy', [group({ schedulingPolicy: undefined })], '1 not-eligible'],
    ['contradicts the policy of its class', [group({ ...ofClass('eager'), ...NEVER })], '1 not-eligible'],
    ['names a class that the input lacks', [group(ofClass('absent'))], '1 not-known'],
  ])('gets no victims if it %s', async (_, objects, expected) => {
    expect((await ofGang([eager, ...objects, member('m', ofClass('eager'))])).result).toBe(expected);
  });

  it('may have a system class only from 1.38', async () => {
    const critical = ofClass('system-cluster-critical');
    const objects = [eager, group(critical), member('m', critical)];
    expect((await ofGang(objects)).result).toBe('1 not-eligible');
    expect((await ofGang(objects, '--compat', '1.38')).result).toBe('0 planned low');
  });
});

it("a file that adds a second default PriorityClass gets no victims, unless it unsets the cluster's", async () => {
  const standard = priorityClass('standard', 1, { globalDefault: true });
  const cluster = [...CROWDED, { ...standard, metadata: { name: 'standard', ...STORED } }];
  const manifest = [
    priorityClass('urgent', 100, { globalDefault: true }),
    pod('new', spec('2Gi', ofClass('urgent'))),
  ];
  expect((await answer(cluster, '--pod', file(manifest))).result).toBe('1 not-known');
  const unset = { ...standard, globalDefault: false };
  expect((await answer(cluster, '--pod', file([unset, ...manifest]))).result).toBe('0 planned low');
});

describe('a ResourceQuota', () => {
  const quota = (hard: object, used = {}, namespace = 'default') => ({
    apiVersion: 'v1',
    kind: 'ResourceQuota',
    metadata: { name: 'team', namespace, ...STORED },
    spec: { hard },
    status: { used },
  });
  const three = (memory: string, name = 'app') => workload('Deployment', spec(memory), { replicas: 3 }, name);
  const apply = async (cluster: readonly object[], ...manifest: object[]) =>
    (await answer(cluster, '--pod', file(manifest))).result;

  it('that admits only some replicas makes the workload not eligible', async () => {
    expect(await apply([node('a'), quota({ pods: '2' })], three('1Mi'))).toBe('1 not-eligible');
    expect(await apply([node('a'), quota({ pods: '3' })], three('1Mi'))).toBe('0 not-needed');
  });

  it('leaves the victims unknown if the replicas that it admits may preempt', async () => {
    expect(await apply([...CROWDED, quota({ pods: '2' })], three('1Gi'))).toBe('1 not-known');
  });

  it('admits the later replicas once the victims of the first have released their share', async () => {
    expect(await apply([...CROWDED, quota({ pods: '3' }, { pods: '1' })], three('1Gi'))).toBe(
      '0 planned low',
    );
  });

  it('counts the workloads of a chart together, but not its hooks', async () => {
    const cluster = [node('a'), quota({ pods: '4' })];
    const metadata = { name: 'migrate', annotations: { 'helm.sh/hook': 'pre-install' } };
    expect(await apply(cluster, three('1Mi'), three('1Mi', 'other'))).toBe('1 not-eligible');
    expect(await apply(cluster, three('1Mi'), { ...job(2, spec('1Mi')), metadata })).toBe('0 not-needed');
  });

  it('that admits no member blocks a group', async () => {
    const manifest = file([group(), job(1, memberSpec('2Gi'))]);
    expect((await answer([...CROWDED, quota({ pods: '0' })], '--group', manifest)).result).toBe(
      '1 not-eligible',
    );
  });

  it('on the number of Deployments affects a new one, but not one that is scaled up', async () => {
    const cluster = [node('a'), quota({ 'count/deployments.apps': '1' }, { 'count/deployments.apps': '1' })];
    const existing = installed(workload('Deployment', spec('1Mi')), 'a');
    expect(await apply(cluster, three('1Mi'))).toBe('1 not-known');
    expect(await apply([...cluster, ...existing], three('1Mi'))).toBe('0 not-needed');
  });
});

it.each([
  ['512Mi', '0 not-needed'],
  ['2Gi', '1 not-known'],
  ['9Gi', '1 not-known'],
])("a LimitRange's default request of %s gives %s for a pod without requests", async (memory, expected) => {
  const limits = [{ type: 'Container', defaultRequest: { memory } }];
  const range = { apiVersion: 'v1', kind: 'LimitRange', metadata: { name: 'team' }, spec: { limits } };
  const bare = spec('0', { containers: [{ name: 'main', image: 'x' }] });
  for (const manifest of [pod('new', bare), workload('Deployment', bare)])
    expect((await answer([...CROWDED, range], '--pod', file([manifest]))).result).toBe(expected);
});

it.each([
  ['tolerationSeconds without an effect', { tolerations: [{ operator: 'Exists', tolerationSeconds: 5 }] }],
  [
    'tolerationSeconds for NoSchedule',
    { tolerations: [{ operator: 'Exists', effect: 'NoSchedule', tolerationSeconds: 5 }] },
  ],
  ['a toleration with Exists and a value', { tolerations: [{ key: 'a', operator: 'Exists', value: 'b' }] }],
  ['a toleration without a key', { tolerations: [{ value: 'b' }] }],
  ['an unknown toleration operator', { tolerations: [{ key: 'a', operator: 'In' }] }],
  ['an unknown toleration effect', { tolerations: [{ key: 'a', effect: 'Evict' }] }],
  ['an invalid toleration key', { tolerations: [{ key: 'a b' }] }],
  ['an invalid toleration value', { tolerations: [{ key: 'a', operator: 'Gt', value: 'many' }] }],
  [
    'one invalid node affinity term beside a valid one',
    {
      affinity: {
        nodeAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: {
            nodeSelectorTerms: [
              { matchExpressions: [{ key: 'pool', operator: 'DoesNotExist' }] },
              { matchExpressions: [{ key: 'pool', operator: 'In' }] },
            ],
          },
        },
      },
    },
  ],
])('a manifest with %s gets no answer, since the API rejects it', async (_, more) => {
  const manifest = file([pod('new', spec('1Mi', more))]);
  expect((await run('preempt', '--snapshot', file(CROWDED), '--pod', manifest)).status).toBe(65);
});

it('a Deployment with spec.scheduling has an unknown outcome on 1.38, which makes a PodGroup of it', async () => {
  const gang = workload('Deployment', spec('1Mi'), { scheduling: { schedulingPolicy: { gang: {} } } });
  expect((await answer(CROWDED, '--pod', file([gang]), '--compat', '1.38')).result).toBe('1 not-known');
});

it.each([
  [
    'has PID pressure',
    { conditions: [{ type: 'PIDPressure', status: 'True' }] },
    {},
    'the node has PIDPressure',
  ],
  ['lacks a selected label', {}, { nodeSelector: { pool: 'gpu' } }, 'NodeAffinity'],
])('--kubelet does not promise admission on a node that %s', async (_, status, more, reason) => {
  const cluster = [
    { ...node('a'), status: { ...node('a').status, ...status } },
    pod('new', spec('1Mi', more)),
  ];
  expect(await answer(cluster, '--pod', 'new', '--kubelet', 'a')).toMatchObject({
    result: '1 not-eligible',
    reason: expect.stringContaining(reason),
  });
});

it('a group whose running members fill their rack is told that it is bound to that rack', async () => {
  const racks = [node('a', { rack: 'east' }), node('b', { rack: 'west' }), node('c')];
  const gang = group({ schedulingConstraints: { topology: [{ key: 'rack' }] } });
  const cluster = [...racks, gang, pod('first', memberSpec('3Gi', { nodeName: 'a' })), member('m')];
  expect(await answer(cluster, '--group', 'gang')).toMatchObject({
    result: '1 no-candidate',
    rejectedNodes: [
      { node: 'a', reason: expect.stringContaining('memory') },
      { node: 'b', reason: 'PodGroup default/gang is bound to rack=east, where its members already run' },
      { node: 'c', reason: expect.stringContaining('it lacks the label rack') },
    ],
  });
});

describe('a group of plain Pods under a ResourceQuota', () => {
  const quota = (hard: string, used: string) => ({
    apiVersion: 'v1',
    kind: 'ResourceQuota',
    metadata: { name: 'team' },
    spec: { hard: { 'requests.memory': hard } },
    status: { used: { 'requests.memory': used } },
  });
  const applied = (...cluster: object[]) =>
    answer([...CROWDED, ...cluster], '--group', file([group(), member('m')]));

  it('preempts only if the quota admits its pods', async () => {
    expect((await applied(quota('1Gi', '0'))).result).toBe('1 not-eligible');
    expect((await applied(quota('5Gi', '3Gi'))).result).toBe('0 planned low');
  });

  it('is not charged twice for a pod that the cluster has already', async () => {
    const pending = { ...pod('m', memberSpec('2Gi'), STORED), status: { phase: 'Pending' } };
    expect((await applied(quota('5Gi', '5Gi'), pending)).result).toBe('0 planned low');
  });
});

describe('the bounds of a LimitRange', () => {
  const range = (bounds: object, namespace = 'default') => ({
    apiVersion: 'v1',
    kind: 'LimitRange',
    metadata: { name: 'sizes', namespace },
    spec: { limits: [{ type: 'Container', ...bounds }] },
  });
  const app = (resources: object) =>
    workload('Deployment', spec('2Gi', { containers: [{ name: 'main', image: 'app:1', resources }] }));
  const [small, medium, large] = [{ memory: '1Gi' }, { memory: '2Gi' }, { memory: '3Gi' }];

  it.each([
    ['request is above the maximum', { max: small }, { requests: medium }],
    ['limit is above the maximum', { max: medium }, { requests: medium, limits: large }],
    ['request is below the minimum', { min: large }, { requests: medium }],
    ['request is above the default limit', { default: small }, { requests: medium }],
  ])('reject a container whose %s', async (fault, bounds, resources) => {
    expect(await answer([...CROWDED, range(bounds)], '--pod', file([app(resources)]))).toMatchObject({
      result: '1 not-eligible',
      reason: expect.stringContaining(`container main, whose memory ${fault}`),
    });
  });

  it.each([
    ['is exactly at the bounds', range({ min: medium, max: medium }), { requests: medium }],
    ['states only a limit, below the default', range({ max: large }), { limits: medium }],
    ['is in another namespace', range({ max: small }, 'other'), { requests: medium }],
  ])('admit a container that %s', async (_, limitRange, resources) => {
    expect((await answer([...CROWDED, limitRange], '--pod', file([app(resources)]))).result).toBe(
      '0 planned low',
    );
  });

  it('make the outcome unknown if they come with the file', async () => {
    const manifest = file([range({ max: small }), app({ requests: medium })]);
    expect((await answer(CROWDED, '--pod', manifest)).result).toBe('1 not-known');
  });
});
