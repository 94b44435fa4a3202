/** A manifest is first turned into what the API server and its controller make of it. */

import { describe, expect, it } from 'vitest';
import {
  commands,
  HOST,
  installed,
  job,
  low,
  node,
  pod,
  STORED,
  spec,
  workload,
} from './applied-manifests.ts';

const { place, file, run, ask, apply } = commands();

const ZONE = 'topology.kubernetes.io/zone';
const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';

function term(kind: string, matchLabels: object, more = {}) {
  return {
    affinity: { [kind]: { [REQUIRED]: [{ topologyKey: HOST, labelSelector: { matchLabels }, ...more }] } },
  };
}

const [A, B] = [node('a'), node('b')];

describe('the labels that controllers add', () => {
  it.each(['job-name', 'batch.kubernetes.io/job-name'])(
    "include %s on a Job's pods, for affinity",
    async (key) => {
      const cluster = [A, B, low('low', '3500Mi', 'b')];
      expect(await apply(cluster, job(2, spec('1Gi', term('podAntiAffinity', { [key]: 'app' }))))).toBe(
        'planned low',
      );
      expect(await apply(cluster, job(2, spec('1Gi', term('podAffinity', { [key]: 'app' }))))).toBe(
        'not-needed',
      );
    },
  );

  const apart = term('podAntiAffinity', { app: 'app' }, { matchLabelKeys: ['pod-template-hash'] });
  const web = (image: string, replicas: number) =>
    workload('Deployment', spec('1Gi', apart, image), { replicas });
  const cluster = [A, B, ...installed(web('app:1', 2), 'ab')];

  it('include a new pod-template-hash for a changed template, and the old one for an unchanged template', async () => {
    expect(await apply(cluster, web('app:2', 2))).toBe('not-needed');
    expect(await apply(cluster, web('app:1', 3))).toBe('no-candidate');
    expect(await ask(cluster, '--pod', 'app')).toMatchObject({ outcome: 'no-candidate' });
  });

  it("include the pod name on a StatefulSet's pods", async () => {
    const affinity = term('podAntiAffinity', { 'statefulset.kubernetes.io/pod-name': 'app-1' });
    const guard = pod('guard', spec('1Gi', { nodeName: 'a', ...affinity }));
    expect(await apply([A, guard], workload('StatefulSet', spec('1Gi'), { replicas: 1 }))).toBe('not-needed');
    expect(await apply([A, guard], workload('StatefulSet', spec('1Gi'), { replicas: 2 }))).toBe(
      'no-candidate',
    );
  });
});

describe('an update', () => {
  const recreate = { strategy: { type: 'Recreate' } };
  const noSurge = { strategy: { rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } } };
  const surge = { updateStrategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } };
  const onDelete = { updateStrategy: { type: 'OnDelete' } };

  // Each node has 2500Mi of a neighbour and 1Gi of an old pod.
  it.each([
    ['Deployment', 'a', '500Mi', {}, 'not-needed'],
    ['Deployment', 'a', '1Gi', {}, 'planned low-a'],
    ['Deployment', 'a', '1Gi', noSurge, 'not-known'],
    ['Deployment', 'ab', '500Mi', {}, 'not-needed'],
    ['Deployment', 'ab', '1Gi', {}, 'not-known'],
    ['Deployment', 'ab', '2Gi', {}, 'not-known'],
    ['Deployment', 'ab', '5Gi', {}, 'no-candidate'],
    ['Deployment', 'ab', '1500Mi', recreate, 'not-needed'],
    ['Deployment', 'ab', '3Gi', recreate, 'planned low-a low-b'],
    ['StatefulSet', 'a', '1500Mi', {}, 'not-needed'],
    ['StatefulSet', 'a', '2Gi', {}, 'planned low-a'],
    ['StatefulSet', 'ab', '1Gi', {}, 'not-needed'],
    ['StatefulSet', 'ab', '1500Mi', {}, 'not-known'],
    ['StatefulSet', 'ab', '3Gi', onDelete, 'not-needed'],
    ['DaemonSet', 'ab', '1Gi', {}, 'not-needed'],
    ['DaemonSet', 'ab', '1Gi', surge, 'planned low-a low-b'],
    ['DaemonSet', 'ab', '3Gi', onDelete, 'not-needed'],
  ])('of a %s on %s to %s with %j: %s', async (kind, nodes, memory, strategy, expected) => {
    const count = kind === 'DaemonSet' ? {} : { replicas: nodes.length };
    const cluster = [
      ...nodes.split('').flatMap((name) => [node(name), low(`low-${name}`, '2500Mi', name)]),
      ...installed(workload(kind, spec('1Gi'), count), nodes),
    ];
    const update = workload(kind, spec(memory, {}, 'app:2'), { ...count, ...strategy });
    expect(await apply(cluster, update)).toBe(expected);
  });

  it.each(['Deployment', 'StatefulSet', 'DaemonSet'])(
    'that leaves a %s as it is creates no pod',
    async (kind) => {
      const same = workload(kind, spec('1Gi'), kind === 'DaemonSet' ? surge : { replicas: 1 });
      const answer = await ask(
        [A, low('low', '2500Mi', 'a'), ...installed(same, 'a')],
        '--pod',
        file([same]),
      );
      expect([answer.outcome, answer.reason]).toEqual([
        'not-needed',
        expect.stringContaining('creates no pod'),
      ]);
    },
  );

  it.each([
    ['Deployment', { strategy: { type: 'recreate' } }, 'did you mean Recreate?'],
    ['Deployment', { strategy: { type: 'Recreate', rollingUpdate: {} } }, 'Recreate takes none'],
    [
      'Deployment',
      { strategy: { rollingUpdate: { maxSurge: 0, maxUnavailable: '0%' } } },
      'cannot both be 0',
    ],
    ['DaemonSet', { updateStrategy: { rollingUpdate: { maxSurge: 1 } } }, 'needs maxUnavailable: 0'],
    ['StatefulSet', { podManagementPolicy: 'parallel' }, 'did you mean Parallel?'],
  ])('of a %s with %j is rejected', async (kind, strategy, message) => {
    const manifest = file([workload(kind, spec('1Gi'), strategy)]);
    const { status, stderr } = await run('preempt', '--snapshot', file([A]), '--pod', manifest);
    expect([status, stderr]).toEqual([65, expect.stringContaining(message)]);
  });

  it("without spec.replicas keeps the cluster's replica count", async () => {
    const cluster = [A, ...installed(workload('Deployment', spec('1Gi'), { replicas: 3 }), 'aaa')];
    expect(await apply(cluster, workload('Deployment', spec('2Gi'), recreate))).toBe('no-candidate');
  });

  it('to larger replicas is detected from the pods if the snapshot has no workloads', async () => {
    const web = (memory: string, replicas: number) => workload('Deployment', spec(memory), { replicas });
    const cluster = [A, B, low('low', '2Gi', 'a'), ...installed(web('512Mi', 2), 'bb').slice(1)];
    expect(await apply(cluster, web('512Mi', 3))).toBe('not-needed');
    expect(await apply(cluster, web('2500Mi', 3))).toBe('not-known');
  });

  const variable = (value: string) => ({ env: [{ name: 'RELEASE', value }] });
  const probe = (httpGet: object) => ({ livenessProbe: { httpGet: { port: 80, ...httpGet } } });
  const inContainer = (more: object) => ({ containers: [{ ...spec('1Gi').containers[0], ...more }] });

  // The recorded answers of a real API server have many more of these.
  it.each([
    ['drops a field that had another value than its default', { dnsPolicy: 'Default' }, {}, 'planned low'],
    [
      'changes a string that reads as the same quantity',
      inContainer(variable('3.5')),
      inContainer(variable('3.50')),
      'planned low',
    ],
    [
      'leaves a default out',
      inContainer(probe({ path: '/', scheme: 'HTTP' })),
      inContainer(probe({})),
      'not-needed',
    ],
    [
      'uses an old name',
      { serviceAccount: 'app', serviceAccountName: 'app' },
      { serviceAccount: 'app' },
      'not-needed',
    ],
  ])('that %s is compared after API defaults are applied', async (_, before, after, expected) => {
    const cluster = [
      A,
      low('low', '2500Mi', 'a'),
      ...installed(workload('Deployment', spec('1Gi', before)), 'a'),
    ];
    expect(await apply(cluster, workload('Deployment', spec('1Gi', after)))).toBe(expected);
  });

  it('ignores the annotation of kubectl rollout restart, and starts no rollout', async () => {
    const web = workload('Deployment', spec('1Gi'));
    const restarted = structuredClone(web);
    Object.assign(restarted.spec.template.metadata, {
      annotations: { 'kubectl.kubernetes.io/restartedAt': 'noon' },
    });
    expect(await apply([A, low('low', '2500Mi', 'a'), ...installed(restarted, 'a')], web)).toBe('not-needed');
  });
});

it('preempt names the victims of all replicas, even if the last replica fits without preemption', async () => {
  const cluster = [A, low('low', '3500Mi', 'a')];
  expect(await apply(cluster, workload('StatefulSet', spec('1Gi'), { replicas: 3 }))).toBe('planned low');
  const both = [...cluster, B, low('other', '3500Mi', 'b')];
  const manifest = file([workload('Deployment', spec('3Gi'), { replicas: 2 })]);
  const { stdout } = await run('preempt', '--snapshot', file(both), '--pod', manifest);
  expect(stdout).toContain('In all, its new pods preempt default/low, default/other.');
});

describe('a new volume claim', () => {
  const claimSpec = (more = {}) => ({
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '5Gi' } },
    ...more,
  });
  const claim = (more = {}) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'data' },
    spec: claimSpec(more),
  });
  const storageClass = (name: string, volumeBindingMode: string, isDefault = false, more = {}) => ({
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name, annotations: { 'storageclass.kubernetes.io/is-default-class': String(isDefault) } },
    provisioner: 'disk.example.com',
    volumeBindingMode,
    ...more,
  });
  const STANDARD = storageClass('standard', 'WaitForFirstConsumer', true);
  const SHARED = storageClass('shared', 'Immediate');
  const db = workload(
    'Deployment',
    spec('1Gi', { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] }),
  );

  it('gets the default class, unless it asks for none', async () => {
    expect(await apply([A, STANDARD], claim(), db)).toBe('not-needed');
    expect(await apply([A, STANDARD], claim({ storageClassName: '' }), db)).toBe('no-candidate');
    expect(await apply([A, SHARED], claim(), db)).toBe('no-candidate');
    expect(await apply([A], claim(), db)).toBe('not-known');
  });

  it('with Immediate binding counts as bound, unless its zone could decide the node', async () => {
    const shared = claim({ storageClassName: 'shared' });
    expect(await apply([A, B, SHARED], shared, db)).toBe('not-needed');
    expect(await apply([node('a', { [ZONE]: '1' }), node('b', { [ZONE]: '2' }), SHARED], shared, db)).toBe(
      'not-known',
    );
    expect(await apply([A, SHARED, { ...shared, status: { phase: 'Pending' } }], db)).toBe('no-candidate');
  });

  it('is made from a template for each pod', async () => {
    const allowedTopologies = [{ matchLabelExpressions: [{ key: HOST, values: ['b'] }] }];
    const cluster = [A, B, low('low', '3Gi', 'b'), { ...STANDARD, allowedTopologies }];
    const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: claimSpec() }];
    const volumes = [{ name: 'data', ephemeral: { volumeClaimTemplate: { spec: claimSpec() } } }];
    expect(
      await apply(cluster, workload('StatefulSet', spec('1Gi'), { replicas: 2, volumeClaimTemplates })),
    ).toBe('planned low');
    expect(await apply(cluster, job(2, spec('1Gi', { volumes })))).toBe('planned low');
    expect(await apply(cluster, pod('app', spec('2Gi', { volumes })))).toBe('planned low');
  });
});

describe('a manifest that repeats objects of the snapshot', () => {
  const budget = {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: 'low' },
    spec: { maxUnavailable: 1, selector: { matchLabels: { app: 'low' } } },
  };
  const cluster = [
    A,
    pod('low', spec('3Gi', { nodeName: 'a', priority: 0 }), { labels: { app: 'low' } }),
    { ...budget, metadata: { name: 'low', ...STORED }, status: { disruptionsAllowed: 1 } },
    pod('big', spec('9Gi'), STORED),
  ];
  const manifest = [budget, pod('big', spec('2Gi'))];
  const expected = { outcome: 'planned', victims: [{ name: 'low', violatesPdb: false }], warnings: [] };

  it("replaces the cluster's pods but not its other objects, in any order of the files", async () => {
    expect(await ask(cluster, '--snapshot', file(manifest), '--pod', 'big')).toMatchObject(expected);
    expect(await ask(manifest, '--snapshot', file(cluster), '--pod', 'big')).toMatchObject(expected);
  });

  it('fails to apply if it changes the request of an existing pod, but not if it leaves the pod as it is', async () => {
    expect((await ask(cluster, '--pod', file(manifest))).reason).toContain(
      'applying Pod default/big fails, because spec.containers[main].resources.requests.memory cannot be changed',
    );
    const small = [...cluster.slice(0, -1), pod('big', spec('2Gi'), STORED)];
    expect(await ask(small, '--pod', file(manifest))).toMatchObject(expected);
  });
});

describe('a gang that does not exist yet', () => {
  const group = { apiVersion: 'scheduling.k8s.io/v1beta1', kind: 'PodGroup', metadata: { name: 'ring' } };
  const ring = (minCount: number) => ({
    ...group,
    spec: { priority: 100, schedulingPolicy: { gang: { minCount } } },
  });
  const members = (count: number) => job(count, spec('2Gi', { schedulingGroup: { podGroupName: 'ring' } }));
  const cluster = [node('a', { rack: '1' }), node('b', { rack: '2' }), low('low', '3Gi', 'a')];

  it("has its workload's replicas as members, with --pod and with --group", async () => {
    const manifest = file([ring(3), members(3)]);
    const expected = {
      outcome: 'planned',
      victims: [{ name: 'low' }],
      placement: [{ name: 'app-0' }, {}, {}],
    };
    expect(await ask(cluster, '--pod', manifest)).toMatchObject(expected);
    expect(await ask(cluster, '--group', manifest)).toMatchObject(expected);
    expect(await ask(cluster, '--snapshot', manifest, '--group', 'ring')).toMatchObject(expected);
    expect(await apply(cluster, ring(5), members(5))).toBe('no-candidate');
  });

  it('is made for a Job with spec.scheduling', async () => {
    const gang = { schedulingPolicy: { gang: {} } };
    const inOneRack = { ...gang, schedulingConstraints: { topology: [{ key: 'rack' }] } };
    expect(await apply(cluster, job(3, spec('2Gi'), { scheduling: gang }))).toBe('planned low');
    expect(await apply(cluster, job(3, spec('2Gi'), { scheduling: inOneRack }))).toBe('no-candidate');
  });

  it('needs as many members as its parallelism, even with fewer completions', async () => {
    const scheduling = { schedulingPolicy: { gang: {} } };
    expect(await apply(cluster, job(2, spec('100Mi'), { scheduling }))).toBe('not-needed');
    expect(await apply(cluster, job(2, spec('100Mi'), { scheduling, parallelism: 3 }))).toBe('not-eligible');
  });

  it('is not made for a Job that another controller owns', async () => {
    const gang = job(5, spec('2Gi'), { scheduling: { schedulingPolicy: { gang: {} } } });
    const nightly = {
      ...gang,
      kind: 'CronJob',
      spec: { schedule: '@daily', jobTemplate: { spec: gang.spec } },
    };
    const owned = {
      ...gang,
      metadata: { name: 'app', ownerReferences: [{ kind: 'Flow', name: 'f', controller: true }] },
    };
    expect(await apply(cluster, gang)).toBe('no-candidate');
    expect(await apply(cluster, nightly)).toBe('no-candidate low');
    expect(await apply(cluster, owned)).toBe('no-candidate low');
  });

  it('has no members while its Job is suspended', async () => {
    const gang = job(3, spec('2Gi'), { scheduling: { schedulingPolicy: { gang: {} } }, suspend: true });
    expect(await ask(cluster, '--group', file([gang]))).toMatchObject({
      outcome: 'not-needed',
      reason: 'the Job creates no pod, since it is suspended',
    });
  });

  it('has to be the only one in the file of --group', async () => {
    const other = { ...ring(1), metadata: { name: 'other' } };
    const askGroup = (objects: object[]) =>
      run('preempt', '--snapshot', file(cluster), '--group', file(objects));
    expect((await askGroup([ring(1), other])).stderr).toContain('the groups default/ring');
    expect(await askGroup([members(1)])).toMatchObject({ status: 65 });
  });
});

describe('pod-level resources', () => {
  const requests = { cpu: '1', memory: '1Gi' };
  const containers = [{ name: 'main', image: 'app', resources: { requests, limits: requests } }];

  it.each([
    [{}, '1.34', 'BestEffort'],
    [{}, '1.36', 'BestEffort'],
    [{}, '1.37', 'Guaranteed'],
    [{ requests }, '1.36', 'Burstable'],
    [{ requests }, '1.37', 'Guaranteed'],
    [{ limits: requests }, '1.34', 'Guaranteed'],
    [{ limits: { memory: '1Gi' } }, '1.34', 'Burstable'],
  ])('of %j make a pod of %s %s', async (resources, version, qosClass) => {
    const pods = file([workload('Deployment', { resources, containers })]);
    for (const command of ['qos', 'plan']) {
      const { stdout } = await run(
        command,
        '--offline',
        '--pods',
        pods,
        '--kubelet-version',
        version,
        '-o',
        'json',
      );
      expect(stdout, command).toContain(`"qosClass": "${qosClass}"`);
    }
  });

  it("follow the node's release in admit", async () => {
    const admit = async (kubeletVersion: string) => {
      const conditions = [{ type: 'MemoryPressure', status: 'True' }];
      const short = file([{ ...A, status: { ...A.status, conditions, nodeInfo: { kubeletVersion } } }]);
      const incoming = file([pod('app', { resources: {}, containers })]);
      return (
        await run('admit', '--node', short, '--pod', incoming, '--pods', file([low('low', '1Gi', 'a')]))
      ).status;
    };
    expect([await admit('v1.34.1'), await admit('v1.37.0')]).toEqual([1, 0]);
  });
});

it("fake-tree creates a workload's replicas only on request, and says how to request that", async () => {
  const pods = file([workload('Deployment', spec('1Gi'), { replicas: 2 }), job(0, spec('1Gi'), {}, 'idle')]);
  const build = async (dir: string, ...more: string[]) => {
    const { stderr } = await run('fake-tree', '--dir', place.path(dir), '--pods', pods, ...more);
    const { stdout } = await run('qos', '--root', place.path(dir), '-o', 'json');
    return [
      (JSON.parse(stdout) as { pods: { name: string }[] }).pods.map(({ name }) => name),
      stderr.includes('--replicas'),
    ];
  };
  expect(await build('one')).toEqual([['app', 'idle'], true]);
  expect(await build('all', '--replicas')).toEqual([['app-0', 'app-1'], false]);
});

it('plan accepts the reservation policy that it prints for the profile protect', async () => {
  const plan = ['plan', '--offline', '--pods', 'examples/pods', '--reservation-policy', 'Soft'];
  const { status, stdout } = await run(...plan);
  expect([status, stdout]).toEqual([0, expect.stringContaining('reservation policy Soft')]);
});
