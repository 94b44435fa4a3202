/** What controllers and admission do to a manifest: modelled, or named in the answers that it could change. */

import { describe, expect, it } from 'vitest';
import { commands, installed, job, low, node, pod, STORED, spec, workload } from './applied-manifests.ts';

const { file, run, ask, apply } = commands();

const CROWDED = [node('a'), low('low', '3Gi', 'a')];
const deployment = (memory: string, more = {}, podSpec = {}) =>
  workload('Deployment', spec(memory, podSpec), more);
const core = (kind: string, fields: object) => ({
  apiVersion: 'v1',
  kind,
  metadata: { name: 'team', ...STORED },
  ...fields,
});

async function assumed(cluster: readonly object[], ...manifest: object[]) {
  return (await ask(cluster, '--pod', file(manifest))).assumptions?.join('\n') ?? '';
}

describe('a ResourceQuota', () => {
  const quota = (hard: object, used = {}, more = {}) =>
    core('ResourceQuota', { spec: { hard, ...more }, status: { used } });
  const forClass = (operator: string) => ({
    scopeSelector: { matchExpressions: [{ scopeName: 'PriorityClass', operator, values: ['high'] }] },
  });
  const high = deployment('2Gi', {}, { priorityClassName: 'high' });
  const HIGH = {
    apiVersion: 'scheduling.k8s.io/v1',
    kind: 'PriorityClass',
    metadata: { name: 'high' },
    value: 100,
  };

  it.each([
    [
      'with enough memory left',
      quota({ 'requests.memory': '5Gi' }, { 'requests.memory': '3Gi' }),
      'planned low',
    ],
    ['with too little memory left', quota({ memory: '4Gi' }, { memory: '3Gi' }), 'not-eligible'],
    ['of 0 pods for the pod’s priority class', quota({ pods: '0' }, {}, forClass('In')), 'not-eligible'],
    ['of 0 pods for other priority classes', quota({ pods: '0' }, {}, forClass('NotIn')), 'planned low'],
    ['for BestEffort pods', quota({ pods: '0' }, {}, { scopes: ['BestEffort'] }), 'planned low'],
    ['for pods with a deadline', quota({ pods: '0' }, {}, { scopes: ['Terminating'] }), 'planned low'],
    ['on other objects', quota({ services: '0' }), 'planned low'],
    ['on a limit that the pod does not set', quota({ 'limits.memory': '64Gi' }), 'not-eligible'],
  ])('%s gives $2', async (_, one, expected) => {
    const cluster = [...CROWDED, HIGH, one];
    expect(await apply(cluster, high)).toBe(expected);
    expect(await apply(cluster, pod('single', high.spec.template.spec))).toBe(expected);
    expect(
      await apply(cluster, high, workload('Deployment', high.spec.template.spec, { replicas: 0 }, 'off')),
    ).toBe(expected);
  });

  it('is listed as an assumption if it depends on old pods ending', async () => {
    const running = [node('a'), quota({ pods: '1' }, { pods: '1' }), ...installed(deployment('1Gi'), 'a')];
    expect(await assumed(running, deployment('2Gi'))).toContain('ResourceQuota default/team');
  });

  it('rejects no pod while a terminating pod can release its quota, unless no pod could ever fit', async () => {
    const leaving = pod('leaving', spec('1Mi', { nodeName: 'a' }), {
      deletionTimestamp: '2026-01-01T00:00:00Z',
    });
    const under = (pods: string) =>
      apply([node('a'), leaving, quota({ pods }, { pods: '1' })], deployment('1Gi'));
    expect([await under('1'), await under('0')]).toEqual(['not-needed', 'not-eligible']);
  });

  it('stops a release at its pre-hook only if the quota is already in the cluster', async () => {
    const metadata = { name: 'migrate', annotations: { 'helm.sh/hook': 'pre-install' } };
    const hook = { ...job(1, spec('9Mi'), {}, 'migrate'), metadata };
    const small = quota({ 'requests.memory': '8Mi' });
    const ofChart = { ...small, metadata: { name: 'team' }, status: undefined };
    expect(await apply([node('a')], ofChart, hook, deployment('1Mi'))).toBe('not-needed');
    const { workloads } = await ask([node('a'), small], '--pod', file([hook, deployment('1Mi')]));
    expect(workloads).toMatchObject([
      { outcome: 'not-eligible' },
      { reason: expect.stringContaining('does not get as far') },
    ]);
  });

  it('has the limits of the manifest and the usage of the cluster', async () => {
    const raised = (pods: string) => ({ ...quota({ pods }), metadata: { name: 'team' }, status: undefined });
    const cluster = [...CROWDED, quota({ pods: '1' }, { pods: '1' })];
    expect(await apply(cluster, raised('2'), deployment('2Gi'))).toBe('planned low');
    expect(await apply(cluster, raised('1'), deployment('2Gi'))).toBe('not-eligible');
  });

  const ofChart = (hard: object, annotations = {}) => ({
    ...quota(hard),
    metadata: { name: 'team', annotations },
    status: undefined,
  });
  const PRE = { 'helm.sh/hook': 'pre-install' };
  const preHook = (name: string, one: object) => ({ ...one, metadata: { name, annotations: PRE } });
  const limited = (limits: object, more = {}) =>
    deployment('0', {}, { containers: [{ name: 'main', image: 'x', resources: { limits } }], ...more });

  it.each([
    ['requests.nvidia.com/gpu', 'not-eligible'],
    ['limits.nvidia.com/gpu', 'no-candidate'],
    ['nvidia.com/gpu', 'no-candidate'],
    ['hugepages-2Mi', 'not-eligible'],
    ['limits.hugepages-2Mi', 'no-candidate'],
  ])('of 0 on %s gives %s', async (key, expected) => {
    const trainer = limited({ memory: '1Gi', 'nvidia.com/gpu': 1, 'hugepages-2Mi': '2Mi' });
    expect(await apply([node('a'), quota({ [key]: '0' })], trainer)).toBe(expected);
  });

  it('on limits counts the overhead', async () => {
    const sandboxed = limited({ memory: '1Gi' }, { runtimeClassName: 'kata', overhead: { memory: '1Mi' } });
    expect(await apply([node('a'), quota({ 'limits.memory': '1Gi' })], sandboxed)).toBe('not-eligible');
  });

  it.each([
    [['other'], 'not-eligible'],
    [[], 'not-needed'],
  ])(
    'on cross-namespace affinity, for a term with the namespaces %j, gives %s',
    async (namespaces, expected) => {
      const terms = [{ topologyKey: 'zone', labelSelector: {}, namespaces }];
      const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms } };
      const scoped = quota({ pods: '0' }, {}, { scopes: ['CrossNamespacePodAffinity'] });
      expect(await apply([node('a'), scoped], deployment('1Gi', {}, { affinity }))).toBe(expected);
    },
  );

  it('on the number of ReplicaSets is listed as an assumption for an update if it is used up', async () => {
    const key = 'count/replicasets.apps';
    const under = (hard: string) =>
      assumed(
        [node('a'), quota({ [key]: hard }, { [key]: '1' }), ...installed(deployment('1Gi'), 'a')],
        deployment('2Gi'),
      );
    expect(await under('1')).toContain('count/replicasets.apps of ResourceQuota default/team');
    expect(await under('2')).toBe('');
  });

  it('for BestEffort pods does not cover one that a LimitRange gives requests', async () => {
    const cluster = [node('a'), quota({ pods: '0' }, {}, { scopes: ['BestEffort'] })];
    const range = core('LimitRange', {
      spec: { limits: [{ type: 'Container', defaultRequest: { cpu: '1' } }] },
    });
    expect(await apply(cluster, limited({}))).toBe('not-eligible');
    expect(await apply([...cluster, range], limited({}))).toBe('not-needed');
  });

  it('that is new, or has a new key, takes its usage from the existing pods', async () => {
    const manifest = [ofChart({ memory: '3Gi' }), deployment('1Gi')];
    expect(await apply(CROWDED, ...manifest)).toBe('not-eligible');
    expect(await apply([...CROWDED, quota({ pods: '9' }, { pods: '1' })], ...manifest)).toBe('not-eligible');
    expect(await apply(CROWDED, ofChart({ memory: '4Gi' }), deployment('1Gi'))).toBe('not-needed');
  });

  it('in the chart does not apply to a pre-hook, unless the quota is a pre-hook too', async () => {
    const hook = preHook('migrate', job(1, spec('1Mi')));
    const full = [node('a'), quota({ pods: '0' })];
    expect(await apply(full, ofChart({ pods: '9' }), hook, deployment('1Mi'))).toBe('not-eligible');
    expect(await apply(full, ofChart({ pods: '9' }), hook)).toBe('not-eligible');
    expect(await apply(full, ofChart({ pods: '9' }, PRE), hook)).toBe('not-needed');
    expect(await apply([node('a')], ofChart({ pods: '0' }), hook)).toBe('not-needed');
  });

  it.each([
    ['an earlier Job', preHook('a', job(1, spec('3Gi'))), 'not-eligible'],
    ['a later Job', preHook('c', job(1, spec('3Gi'))), 'not-eligible low'],
    ['a Deployment, which Helm does not wait for', preHook('a', deployment('3Gi')), 'not-eligible low'],
  ])(
    'that refuses a pre-hook stops only the workloads that wait for that hook: %s',
    async (_, refused, expected) => {
      const cluster = [...CROWDED, quota({ memory: '2Gi' })];
      expect(await apply(cluster, preHook('b', job(1, spec('2Gi'))), refused)).toBe(expected);
    },
  );

  it('does not apply to a pod that already exists', async () => {
    const pending = { ...pod('waiting', spec('2Gi'), STORED), status: { phase: 'Pending' } };
    expect((await ask([...CROWDED, quota({ pods: '0' }), pending], '--pod', 'waiting')).outcome).toBe(
      'planned',
    );
  });
});

it.each([
  [{ limits: { 'nvidia.com/gpu': 1 } }, true],
  [{}, false],
])('with the resources %j, ExtendedResourceToleration is suggested: %s', async (resources, isGiven) => {
  const { status } = node('a');
  const gpuNode = {
    ...node('a'),
    spec: { taints: [{ key: 'nvidia.com/gpu', effect: 'NoSchedule' }] },
    status: { allocatable: { ...status.allocatable, 'nvidia.com/gpu': '1' } },
  };
  const trainer = deployment('1Gi', {}, { containers: [{ name: 'main', image: 'x', resources }] });
  const { stdout } = await run('preempt', '--snapshot', file([gpuNode]), '--pod', file([trainer]));
  expect(stdout.includes('ExtendedResourceToleration')).toBe(isGiven);
});

it("a victim's replacement is listed as an assumption only if a lower-priority pod is left for it to preempt", async () => {
  const search = installed(workload('Deployment', spec('3Gi', { priority: 50 }), {}, 'search'), 'a');
  const db = deployment('3Gi', {}, { nodeSelector: { pool: 'big' } });
  const cluster = [node('a', { pool: 'big' }), node('b'), ...search];
  expect(await assumed(cluster, db)).toBe('');
  expect(await assumed([...cluster, low('report', '3Gi', 'b')], db)).toContain(
    'in place of default/search-0',
  );
});

describe('a pre-hook that Helm does not wait for', () => {
  const preHook = (name: string, one: object, more = {}) => ({
    ...one,
    metadata: { name, annotations: { 'helm.sh/hook': 'pre-install', ...more } },
  });
  const migrate = preHook('migrate', job(1, spec('1Gi')));

  it('runs beside later hooks, but not beside earlier ones', async () => {
    expect(await apply(CROWDED, migrate, preHook('db', deployment('1Gi')))).toBe('planned low');
    expect(await apply(CROWDED, migrate, preHook('queue', deployment('1Gi')))).toBe('not-needed');
  });

  it('may be gone before the release if Helm deletes it', async () => {
    const puller = (more = {}) => preHook('pull', workload('DaemonSet', spec('1Gi')), more);
    const deleted = puller({ 'helm.sh/hook-delete-policy': 'before-hook-creation,hook-succeeded' });
    expect(await apply(CROWDED, puller(), deployment('1Gi'))).toBe('planned low');
    expect(await apply(CROWDED, deleted, deployment('1Gi'))).toBe('not-known');
    expect(await apply([node('a')], deleted, deployment('1Gi'))).toBe('not-needed');
  });
});

describe('an autoscaler', () => {
  const scaled = (kind: string, apiVersion: string, fields: object, annotations = {}) => ({
    apiVersion,
    kind,
    metadata: { name: 'app', annotations },
    spec: { scaleTargetRef: { kind: 'Deployment', name: 'app' }, ...fields },
  });
  const hpa = scaled('HorizontalPodAutoscaler', 'autoscaling/v2', { minReplicas: 2, maxReplicas: 9 });
  const keda = (fields = {}, annotations = {}) =>
    scaled('ScaledObject', 'keda.sh/v1alpha1', { minReplicaCount: 2, ...fields }, annotations);

  it('is listed as an assumption if its later replicas could have other victims', async () => {
    expect(await assumed(CROWDED, deployment('1Gi'), hpa)).toContain('its autoscaler adds some');
    expect(await assumed([node('a')], deployment('1Gi'), hpa)).not.toContain('autoscaler');
    expect(await assumed(CROWDED, deployment('1Gi', { replicas: 2 }), hpa)).not.toContain('autoscaler');
  });

  it.each([
    [hpa, 'not-needed'],
    [keda(), 'planned low'],
    [keda({ idleReplicaCount: 0 }), 'not-needed'],
    [keda({}, { 'autoscaling.keda.sh/paused': 'true' }), 'not-needed'],
  ])(
    'scales up from 0 replicas only if it is an active KEDA ScaledObject: %#',
    async (autoscaler, expected) => {
      expect(await apply(CROWDED, deployment('1Gi', { replicas: 0 }), autoscaler)).toBe(expected);
    },
  );
});

describe('a Job', () => {
  const seed = job(1, spec('2Gi'));
  const done = {
    ...seed,
    metadata: { name: 'app', ...STORED },
    status: { conditions: [{ type: 'Complete', status: 'True' }] },
  };

  it('that has finished runs again only as a hook', async () => {
    const asHook = { ...seed, metadata: { name: 'app', annotations: { 'helm.sh/hook': 'pre-install' } } };
    expect(await apply([...CROWDED, done], seed)).toBe('not-needed');
    expect(await apply([...CROWDED, done], asHook)).toBe('planned low');
  });

  it('that another controller manages has an unknown outcome', async () => {
    expect(await apply(CROWDED, job(1, spec('2Gi'), { managedBy: 'example.com/queue' }))).toBe('not-known');
  });
});

it("a LimitRange gets a warning for the manifest's pods, but not for the cluster's other workloads", async () => {
  const range = core('LimitRange', {
    spec: { limits: [{ type: 'Container', defaultRequest: { cpu: '1' } }] },
  });
  const cluster = [node('a'), range, ...installed(workload('Deployment', spec('1Gi'), {}, 'other'), '')];
  const { warnings } = await ask(cluster, '--pod', file([deployment('1Gi')]));
  expect(warnings).toMatchObject([
    { message: expect.stringContaining('would make default/app request more cpu;') },
  ]);
});

it('-n gets a warning if the manifest declares another namespace', async () => {
  const stated = { ...deployment('1Gi'), metadata: { name: 'app', namespace: 'default' } };
  const codes = async (one: object) => (await ask([node('a')], '--pod', file([one]), '-n', 'shop')).warnings;
  expect(await codes(stated)).toMatchObject([{ code: 'namespace-not-used' }]);
  expect(await codes(deployment('1Gi'))).toEqual([]);
});

it("an overhead that differs from the RuntimeClass's is rejected", async () => {
  const kata = {
    apiVersion: 'node.k8s.io/v1',
    kind: 'RuntimeClass',
    metadata: { name: 'kata' },
    handler: 'kata',
    overhead: { podFixed: { memory: '160Mi' } },
  };
  const status = async (memory: string) => {
    const manifest = file([deployment('1Gi', {}, { runtimeClassName: 'kata', overhead: { memory } })]);
    return (await run('preempt', '--snapshot', file([node('a'), kata]), '--pod', manifest)).status;
  };
  expect([await status('160Mi'), await status('120Mi')]).toEqual([0, 65]);
});

it("a chart's new budget gets a warning only if it covers a pod", async () => {
  const budget = {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: 'app' },
    spec: { selector: { matchLabels: { app: 'app' } } },
  };
  const manifest = file([deployment('1Gi'), budget]);
  expect((await ask([node('a')], '--pod', manifest)).warnings).toEqual([]);
  expect(
    (await ask([node('a'), ...installed(deployment('1Gi'), 'a')], '--pod', manifest)).warnings,
  ).toMatchObject([{ code: 'budget-without-status' }]);
});
