import { describe, expect, it } from 'vitest';
import { commands, job, node, pod, STORED, spec, workload } from './applied-manifests.ts';

const { file, run, ask, apply } = commands();

const member = spec('1Gi', { priority: 0, schedulingGroup: { podGroupName: 'ring' } });
const GROUP = {
  apiVersion: 'scheduling.k8s.io/v1beta1',
  kind: 'PodGroup',
  metadata: { name: 'ring' },
  spec: { schedulingPolicy: { gang: { minCount: 1 } } },
};

function custom(apiVersion: string, kind: string, ownSpec: object) {
  return { apiVersion, kind, metadata: { name: 'model' }, spec: ownSpec };
}

const LEADER_WORKER_SET = custom('leaderworkerset.x-k8s.io/v1', 'LeaderWorkerSet', {
  leaderWorkerTemplate: { size: 2, workerTemplate: { spec: member } },
});

describe.each([
  LEADER_WORKER_SET,
  custom('argoproj.io/v1alpha1', 'Rollout', { template: { spec: member } }),
  custom('batch.volcano.sh/v1alpha1', 'Job', { tasks: [{ template: { spec: member } }] }),
  custom('trainer.kubeflow.org/v1alpha1', 'TrainJob', { runtimeRef: { name: 'torch' } }),
])('a $kind of $apiVersion is named, with the outcome not-known', (resource) => {
  it.each<readonly [string, () => string[]]>([
    ['alone with --pod', () => ['--pod', file([resource])]],
    ['alone with --group', () => ['--group', file([resource])]],
    ['beside a PodGroup with --pod', () => ['--pod', file([GROUP, resource])]],
    ['beside a PodGroup with --group', () => ['--group', file([resource, GROUP])]],
    ['by its name', () => ['--snapshot', file([resource]), '--pod', 'model']],
    ['for a kubelet', () => ['--pod', file([resource]), '--kubelet', 'a']],
  ])('%s', async (_, subject) => {
    const { status, stdout, stderr } = await run(
      'preempt',
      '--snapshot',
      file([node('a')]),
      ...subject(),
      '-o',
      'json',
    );
    expect(status, stderr).toBe(1);
    expect(JSON.parse(stdout)).toMatchObject({
      outcome: 'not-known',
      notModelled: [resource.kind],
      reason: expect.stringMatching(`${resource.kind} default/model .*same pod template.*pending pods`),
    });
  });
});

it("a group's outcome is unknown while a custom resource may create more of its members", async () => {
  const manifest = file([GROUP, job(1, member), LEADER_WORKER_SET]);
  expect((await ask([node('a')], '--group', manifest)).outcome).toBe('not-known');
});

it('a group can be asked about once its custom resource has created the pods', async () => {
  const created = { ...LEADER_WORKER_SET, metadata: { name: 'model', ...STORED } };
  const cluster = [node('a'), GROUP, created, pod('model-0', member, STORED)];
  expect((await ask(cluster, '--group', 'ring')).outcome).toBe('not-needed');
});

it('a name means the pod if a custom resource has the same name', async () => {
  const cluster = [node('a'), LEADER_WORKER_SET, pod('model', spec('1Gi'))];
  expect((await ask(cluster, '--pod', 'model')).outcome).toBe('not-needed');
});

it("a nested pod template makes a chart's outcome unknown, but a policy about templates does not", async () => {
  const app = workload('Deployment', spec('1Gi'));
  const policy = custom('kyverno.io/v1', 'ClusterPolicy', {
    rules: [{ validate: { pattern: { spec: { template: { spec: { containers: [{ name: '*' }] } } } } } }],
  });
  expect(await apply([node('a')], app, LEADER_WORKER_SET)).toBe('not-known');
  expect(await apply([node('a')], app, policy)).toBe('not-needed');
});

it('a misspelt built-in kind is still an error', async () => {
  const manifest = file([workload('Deploymnet', spec('1Gi'))]);
  expect(await run('preempt', '--snapshot', file([node('a')]), '--pod', manifest)).toMatchObject({
    status: 65,
    stderr: expect.stringContaining('check its apiVersion and kind'),
  });
});

it('admit names a custom resource, and says what to pass instead', async () => {
  const inputs = ['--node', file([node('a')]), '--pods', file([pod('other', spec('1Gi'))])];
  const { status, stderr } = await run('admit', '--pod', file([LEADER_WORKER_SET]), ...inputs);
  expect(status).toBe(65);
  expect(stderr).toMatch(/LeaderWorkerSet default\/model .*pass one of its pods/);
});
