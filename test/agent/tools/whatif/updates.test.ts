/** A file whose objects already exist in the cluster. test/cluster/updates.test.ts compares the rules with a real API server. */

import { describe, expect, it } from 'vitest';
import { commands, job, low, node, pod, STORED, spec, workload } from './applied-manifests.ts';

const { file, run, ask, apply } = commands();

function priorityClass(value: number, more = {}, metadata = {}) {
  return {
    apiVersion: 'scheduling.k8s.io/v1',
    kind: 'PriorityClass',
    metadata: { name: 'batch', ...metadata },
    value,
    ...more,
  };
}

function group(groupSpec: object, version = 'v1beta1', metadata = {}) {
  return {
    apiVersion: `scheduling.k8s.io/${version}`,
    kind: 'PodGroup',
    metadata: { name: 'ring', ...metadata },
    spec: groupSpec,
  };
}

const gang = (minCount: number) => ({ schedulingPolicy: { gang: { minCount } } });
const unclassed = (memory: string, more = {}) => spec(memory, { priority: undefined, ...more });
const members = [0, 1, 2].map((index) =>
  pod(`ring-${index}`, unclassed('2Gi', { schedulingGroup: { podGroupName: 'ring' } })),
);

describe('a file that changes a PriorityClass', () => {
  const cluster = [node('a'), low('idle', '3Gi', 'a'), priorityClass(10, {}, STORED)];
  const app = workload('Deployment', unclassed('2Gi', { priorityClassName: 'batch' }));

  it('fails to apply, so that no pod is preempted', async () => {
    const { status, stdout } = await run(
      'preempt',
      '--snapshot',
      file(cluster),
      '--pod',
      file([priorityClass(20), app]),
      '-o',
      'json',
    );
    expect(status).toBe(1);
    expect(JSON.parse(stdout)).toMatchObject({
      outcome: 'not-eligible',
      victims: [],
      reason:
        'applying PriorityClass batch fails, because value (10 in the cluster, 20 in the file) cannot be changed; create a PriorityClass with a new name, and use that name in priorityClassName',
    });
  });

  it('also fails as a second snapshot, before or after the cluster', async () => {
    const manifest = [priorityClass(10, { preemptionPolicy: 'Never' }), app];
    expect((await ask(cluster, '--snapshot', file(manifest), '--pod', 'app')).reason).toContain(
      'preemptionPolicy',
    );
    expect((await ask(manifest, '--snapshot', file(cluster), '--pod', 'app')).reason).toContain(
      'preemptionPolicy',
    );
  });

  it('uses the new value if the class is a hook, which Helm recreates', async () => {
    const hook = priorityClass(-1, {}, { annotations: { 'helm.sh/hook': 'pre-upgrade' } });
    expect(await apply(cluster, app)).toBe('planned idle');
    expect(await apply(cluster, hook, app)).toBe('no-candidate');
  });

  it('may make it the default, which then applies to the new pods', async () => {
    const plain = workload('Deployment', unclassed('2Gi'));
    expect(await apply(cluster, priorityClass(10), plain)).toBe('no-candidate');
    expect(await apply(cluster, priorityClass(10, { globalDefault: true }), plain)).toBe('planned idle');
  });
});

describe('a file that changes a PodGroup', () => {
  const stored = { ...gang(3), priority: 0, disruptionMode: { single: {} } };
  const answer = (groupSpec: object, version?: string) =>
    ask(
      [node('a'), group(stored, version, STORED)],
      '--group',
      file([group(groupSpec, version), ...members]),
    );

  it('may lower the minimum of a gang', async () => {
    expect((await answer(gang(3))).outcome).toBe('no-candidate');
    expect((await answer(gang(2))).outcome).toBe('not-needed');
  });

  it.each<readonly [string, object, string?]>([
    ['spec.schedulingPolicy.gang.minCount (3 in the cluster, 2 in the file)', gang(2), 'v1alpha2'],
    ['spec.schedulingPolicy (gang in the cluster, basic in the file)', { schedulingPolicy: { basic: {} } }],
    [
      'spec.disruptionMode (single in the cluster, all in the file)',
      { ...gang(3), disruptionMode: { all: {} } },
    ],
    [
      'spec.priorityClassName (none in the cluster, system-node-critical in the file)',
      { ...gang(3), priorityClassName: 'system-node-critical' },
    ],
    [
      'spec.schedulingConstraints.topology',
      { ...gang(3), schedulingConstraints: { topology: [{ key: 'rack' }] } },
    ],
  ])('fails for %s', async (field, groupSpec, version = 'v1beta1') => {
    expect(await answer(groupSpec, version)).toMatchObject({
      outcome: 'not-eligible',
      reason: expect.stringContaining(
        `applying PodGroup default/ring fails, because ${field} cannot be changed`,
      ),
    });
  });
});

it.each([
  ['6Gi', 'not-needed'],
  ['5120Mi', 'not-needed'],
  ['4Gi', 'not-eligible'],
])('a bound claim of 5Gi that a file sets to %s gives %s', async (storage, outcome) => {
  const claim = (size: string, more = {}) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'data' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: size } }, ...more },
  });
  const bound = {
    ...claim('5Gi', { volumeName: 'disk' }),
    status: { phase: 'Bound', capacity: { storage: '5Gi' } },
  };
  const disk = {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: 'disk' },
    spec: { capacity: { storage: '5Gi' } },
  };
  const user = pod(
    'user',
    spec('1Gi', { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] }),
  );
  expect(await apply([node('a'), bound, disk], claim(storage), user)).toBe(outcome);
});

it.each([
  [{}, 'not-eligible'],
  [{ 'helm.sh/hook': 'post-install,post-upgrade' }, 'not-needed'],
  [{ 'argocd.argoproj.io/sync-options': 'Force=true,Replace=true' }, 'not-needed'],
])('a Job with a new image and the annotations %j gives %s', async (annotations, outcome) => {
  const updated = { ...job(1, spec('1Gi', {}, 'app:2')), metadata: { name: 'app', annotations } };
  expect(await apply([node('a'), job(1, spec('1Gi'))], updated)).toBe(outcome);
});

it.each([
  [undefined, 'to 4Gi, and recreate the pod'],
  ['Job', 'to 4Gi, and recreate its Job'],
  ['StatefulSet', "to 4Gi, in its workload's pod template, and let the pod be replaced"],
])(
  'advice for a pending pod whose controller is %s does not change the pod in place',
  async (kind, ending) => {
    const ownerReferences = kind === undefined ? [] : [{ kind, name: 'app', controller: true }];
    const pending = {
      ...pod('app-0', spec('5Gi'), { ...STORED, ownerReferences }),
      status: { phase: 'Pending' },
    };
    expect(await ask([node('a'), pending], '--pod', 'app-0')).toMatchObject({
      advice: [{ change: `lower its memory request from 5Gi ${ending}` }],
    });
  },
);

it('advice for the manifest of a pod that is pending in the cluster says to recreate the pod', async () => {
  const pending = { ...pod('solo', spec('5Gi'), STORED), status: { phase: 'Pending' } };
  expect(await ask([node('a'), pending], '--pod', file([pod('solo', spec('5Gi'))]))).toMatchObject({
    advice: [{ change: 'lower its memory request from 5Gi to 4Gi, and recreate the pod' }],
  });
});

it.each([
  ['IfNotPresent', 'not-needed'],
  ['Always', 'not-eligible'],
])('a Job with an empty imagePullPolicy, which the cluster has as %s, gives %s', async (stored, outcome) => {
  const withPolicy = (imagePullPolicy: string) =>
    job(1, spec('1Gi', { containers: [{ name: 'main', image: 'app:1', imagePullPolicy }] }));
  expect(await apply([node('a'), withPolicy(stored)], withPolicy(''))).toBe(outcome);
});
