/** Kubernetes 1.38 and later, whose rules are known only in part. */

import { expect, it } from 'vitest';
import { commands, node, pod, STORED, spec, workload } from './applied-manifests.ts';

const { file, run, ask, apply } = commands();

function nodeOf(minor: number) {
  return { ...node('a'), status: { ...node('a').status, nodeInfo: { kubeletVersion: `v1.${minor}.0` } } };
}

it.each([
  [37, 'podNetwork', 65, 'the API would reject'],
  [38, 'powerProfile', 65, 'the API would reject'],
  [39, 'powerProfile', 1, 'Kubernetes 1.39 or later may have'],
  [39, 'nodeSelecter', 65, 'did you mean nodeSelector?'],
])('on 1.%i, the field %s gives status %i', async (minor, field, status, message) => {
  const [cluster, podSpec] = [file([nodeOf(minor)]), spec('1Gi', { [field]: 'x' })];
  const stderr = expect.stringContaining(message);
  const manifest = file([workload('Deployment', podSpec)]);
  expect(await run('preempt', '--snapshot', cluster, '--pod', manifest)).toMatchObject({ status, stderr });
  const others = file([pod('other', spec('1Gi', { nodeName: 'a' }))]);
  expect(await run('admit', '--node', cluster, '--pods', others, '--pod', manifest)).toMatchObject({
    status: status === 65 ? 65 : 0,
    stderr,
  });
});

it.each([
  [38, 'Deferred', 'not-needed', 'is deferred until a has room; it fits there now'],
  [37, 'Deferred', 'not-eligible', 'is deferred until a has room, and by default'],
  [38, 'Infeasible', 'not-eligible', 'is infeasible on a'],
])('on 1.%i, a pod whose resize is %s has the outcome %s', async (minor, reason, outcome, text) => {
  const status = {
    phase: 'Running',
    conditions: [{ type: 'PodResizePending', status: 'True', reason }],
    containerStatuses: [{ name: 'main', allocatedResources: { memory: '1Gi' } }],
  };
  const db = { ...pod('db', spec('3Gi', { nodeName: 'a' }), STORED), status };
  expect(await ask([nodeOf(minor), db], '--pod', 'db')).toMatchObject({
    outcome,
    reason: expect.stringContaining(`its resize (memory request from 1Gi to 3Gi) ${text}`),
  });
});

it.each([
  [37, 'older'],
  [38, 'member'],
])(
  'on 1.%i, between an older plain pod and a newer group member that is disrupted alone, the victim is %s',
  async (minor, victim) => {
    const group = {
      apiVersion: 'scheduling.k8s.io/v1beta1',
      kind: 'PodGroup',
      metadata: { name: 'loose', ...STORED },
      spec: { priority: 0, schedulingPolicy: { basic: {} }, disruptionMode: { single: {} } },
    };
    const running = (name: string, hour: number, more = {}) => ({
      ...pod(name, spec('2Gi', { nodeName: 'a', priority: 0, ...more }), STORED),
      status: { phase: 'Running', startTime: `2027-01-01T0${hour}:00:00Z` },
    });
    const pods = [running('older', 1), running('member', 2, { schedulingGroup: { podGroupName: 'loose' } })];
    expect(await apply([nodeOf(minor), group, ...pods], workload('Deployment', spec('2Gi')))).toBe(
      `planned ${victim}`,
    );
  },
);

it.each([
  [37, true],
  [38, false],
])("on 1.%i, a device's taint evicts a pod whose toleration has no effect: %s", async (minor, isEvicted) => {
  const resource = (kind: string, name: string, fields: object) => ({
    apiVersion: 'resource.k8s.io/v1',
    kind,
    metadata: { name },
    ...fields,
  });
  const result = {
    request: 'r',
    driver: 'gpu',
    pool: 'a',
    device: 'gpu-0',
    tolerations: [{ operator: 'Exists' }],
  };
  const claim = resource('ResourceClaim', 'gpu', {
    spec: {},
    status: {
      reservedFor: [{ resource: 'pods', name: 'train', uid: 'train' }],
      allocation: { devices: { results: [result] } },
    },
  });
  const devices = [{ name: 'gpu-0', taints: [{ key: 'hot', effect: 'NoExecute' }] }];
  const slice = resource('ResourceSlice', 's', {
    spec: { driver: 'gpu', nodeName: 'a', pool: { name: 'a', generation: 1 }, devices },
  });
  const train = pod(
    'train',
    spec('1Gi', { nodeName: 'a', resourceClaims: [{ name: 'g', resourceClaimName: 'gpu' }] }),
    { uid: 'train' },
  );
  const { stdout } = await run(
    'taints',
    '--snapshot',
    file([claim, slice]),
    '--node',
    file([nodeOf(minor)]),
    '--pods',
    file([train]),
  );
  expect(/default\/train +until 0 s/.test(stdout.split('DECIDED BY')[1] ?? ''), stdout).toBe(isEvicted);
});
