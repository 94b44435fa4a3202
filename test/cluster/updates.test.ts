// `preempt` says that applying a file fails exactly where the API server refuses it.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { run } from '../fakes/program/run-command.ts';
import { ControlPlane } from './control-plane.ts';

let plane: ControlPlane;

beforeAll(async () => {
  plane = await ControlPlane.startBare({ 'disable-admission-plugins': 'ServiceAccount' });
});
afterAll(() => plane.stop());

const NODE = {
  kind: 'Node',
  metadata: { name: 'n1' },
  status: { allocatable: { memory: '16Gi', pods: '9' } },
};
const ASKED = { kind: 'Pod', metadata: { name: 'asked' }, spec: { containers: [{ name: 'main' }] } };

let count = 0;

function saved(...objects: readonly object[]): string {
  count += 1;
  const path = join(plane.folder, `${count}.json`);
  writeFileSync(path, objects.map((one) => JSON.stringify(one)).join('\n'));
  return path;
}

async function apply(object: object): Promise<object> {
  const { stdout } = await plane.kubectl(
    'apply',
    '--validate=false',
    '--openapi-patch=false',
    '-o',
    'json',
    '-f',
    saved(object),
  );
  return JSON.parse(stdout) as object;
}

/** Applies `before`, and then asks nodeqos and the server about `after`. */
async function expectAgreement(before: object, after: object, isRefused: boolean): Promise<void> {
  const metadata = { name: `object-${count}` };
  const stored = await apply({ ...before, metadata });
  const manifest = saved({ ...after, metadata }, ASKED);
  const { status, stdout } = await run(
    'preempt',
    '--snapshot',
    saved(NODE, stored),
    '--pod',
    manifest,
    '-o',
    'json',
  );
  const refusal = await apply({ ...after, metadata }).then(() => '', String);
  expect(/ is invalid: .*(?:immutable|Forbidden|may not change)/s.test(refusal), refusal).toBe(isRefused);
  expect(refusal !== '', refusal).toBe(isRefused);
  expect(stdout.includes('"immutable-field"'), stdout).toBe(isRefused);
  if (isRefused) expect([status, JSON.parse(stdout).outcome]).toEqual([1, 'not-eligible']);
  else expect(stdout).toContain('"outcome"');
}

describe('changing a PriorityClass', () => {
  const priorityClass = (fields: object): object => ({
    apiVersion: 'scheduling.k8s.io/v1',
    kind: 'PriorityClass',
    ...fields,
  });
  const versions = [{}, { value: 0 }, { value: 70 }].flatMap((value) =>
    [{}, { preemptionPolicy: 'PreemptLowerPriority' }, { preemptionPolicy: 'Never' }].map(
      (policy): { value?: number; preemptionPolicy?: string } => ({ ...value, ...policy }),
    ),
  );

  it.each(versions.flatMap((before) => versions.map((after) => [before, after] as const)))(
    'from %j to %j is refused by both nodeqos and the API server, or by neither',
    async (before, after) => {
      const isRefused =
        (before.value ?? 0) !== (after.value ?? 0) ||
        (before.preemptionPolicy === 'Never') !== (after.preemptionPolicy === 'Never');
      await expectAgreement(priorityClass(before), priorityClass(after), isRefused);
    },
  );

  it('is accepted by both nodeqos and the API server for its description and globalDefault', async () => {
    const before = priorityClass({ value: 5, globalDefault: true });
    await expectAgreement(
      before,
      priorityClass({ value: 5, globalDefault: false, description: 'Batch jobs' }),
      false,
    );
  });
});

const podSpec = (container: object = {}, more: object = {}): object => ({
  containers: [{ name: 'main', image: 'app:1', resources: { requests: { memory: '1Gi' } }, ...container }],
  ...more,
});
const memory = (amount: string): object => ({ resources: { requests: { memory: amount } } });
const pod = (spec: object): object => ({ apiVersion: 'v1', kind: 'Pod', spec });
const job = (spec: object, more: object = {}): object => ({
  apiVersion: 'batch/v1',
  kind: 'Job',
  spec: { template: { spec: { ...spec, restartPolicy: 'Never' } }, ...more },
});
const workload = (kind: string, more: object = {}, labels: object = { app: 'a' }): object => ({
  apiVersion: 'apps/v1',
  kind,
  spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: podSpec() }, ...more },
});
const claimSpec = (storage: string, more: object = {}): object => ({
  accessModes: ['ReadWriteOnce'],
  resources: { requests: { storage } },
  ...more,
});
const withClaims = (...sizes: readonly string[]): object =>
  workload('StatefulSet', {
    volumeClaimTemplates: sizes.map((size, at) => ({
      metadata: { name: `data${at}` },
      spec: claimSpec(size),
    })),
  });
const claim = (spec: object): object => ({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', spec });
const volume = (path: string, storage: string): object => ({
  apiVersion: 'v1',
  kind: 'PersistentVolume',
  spec: { accessModes: ['ReadWriteOnce'], capacity: { storage }, hostPath: { path } },
});
const storageClass = (more: object = {}): object => ({
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  provisioner: 'disks.example.com',
  ...more,
});
const driver = (spec: object): object => ({ apiVersion: 'storage.k8s.io/v1', kind: 'CSIDriver', spec });
const runtimeClass = (handler: string, more: object = {}): object => ({
  apiVersion: 'node.k8s.io/v1',
  kind: 'RuntimeClass',
  handler,
  ...more,
});
const quota = (scopes: readonly string[], pods = '50'): object => ({
  apiVersion: 'v1',
  kind: 'ResourceQuota',
  spec: { hard: { pods }, scopes },
});
const service = (more: object): object => ({
  apiVersion: 'v1',
  kind: 'Service',
  spec: { ports: [{ port: 80 }], ...more },
});
const deviceTemplate = (deviceClassName: string): object => ({
  apiVersion: 'resource.k8s.io/v1',
  kind: 'ResourceClaimTemplate',
  spec: { spec: { devices: { requests: [{ name: 'one', exactly: { deviceClassName } }] } } },
});
const INDEXED = { completionMode: 'Indexed', completions: 2, parallelism: 2 };
const ON_SSD = { nodeSelector: { disk: 'ssd' } };

it.each<readonly [string, object, object]>([
  ["a pod's request", pod(podSpec()), pod(podSpec(memory('2Gi')))],
  ["a pod's node selector, by removing it", pod(podSpec({}, ON_SSD)), pod(podSpec())],
  ["a pod's host network", pod(podSpec()), pod(podSpec({}, { hostNetwork: true }))],
  ["a Job's image", job(podSpec()), job(podSpec({ image: 'app:2' }))],
  ["a Job's node selector, by removing it", job(podSpec({}, ON_SSD)), job(podSpec())],
  ["a Job's completions", job(podSpec()), job(podSpec(), { completions: 3 })],
  ["a Job's completion mode", job(podSpec(), { completions: 2 }), job(podSpec(), INDEXED)],
  ["a Deployment's selector", workload('Deployment'), workload('Deployment', {}, { app: 'a', tier: 'b' })],
  [
    "a DaemonSet's selector, by removing a label",
    workload('DaemonSet', {}, { app: 'a', tier: 'b' }),
    workload('DaemonSet'),
  ],
  ["a StatefulSet's service", workload('StatefulSet'), workload('StatefulSet', { serviceName: 'peers' })],
  [
    "a StatefulSet's policy, by leaving it out",
    workload('StatefulSet', { podManagementPolicy: 'Parallel' }),
    workload('StatefulSet'),
  ],
  ["the size of a StatefulSet's claims", withClaims('1Gi'), withClaims('2Gi')],
  ["the number of a StatefulSet's claims", withClaims('1Gi', '1Gi'), withClaims('1Gi')],
  [
    "a claim's class",
    claim(claimSpec('1Gi', { storageClassName: 'a' })),
    claim(claimSpec('1Gi', { storageClassName: 'b' })),
  ],
  [
    "a claim's access modes",
    claim(claimSpec('1Gi')),
    claim(claimSpec('1Gi', { accessModes: ['ReadWriteMany'] })),
  ],
  ["a volume's source", volume('/a', '1Gi'), volume('/b', '1Gi')],
  [
    "a StorageClass's binding mode",
    storageClass(),
    storageClass({ volumeBindingMode: 'WaitForFirstConsumer' }),
  ],
  ["a StorageClass's parameters", storageClass({ parameters: { type: 'ssd' } }), storageClass()],
  ['whether a CSI driver attaches', driver({}), driver({ attachRequired: false })],
  ["a RuntimeClass's handler", runtimeClass('runc'), runtimeClass('kata')],
  ["a Service's cluster IP", service({}), service({ clusterIP: 'None' })],
  ["a claim template's device class", deviceTemplate('a.example.com'), deviceTemplate('b.example.com')],
  ["a quota's scopes", quota(['Terminating']), quota(['Terminating', 'BestEffort'])],
])('both nodeqos and the API server refuse to change %s', async (_, before, after) => {
  await expectAgreement(before, after, true);
});

it.each<readonly [string, object, object]>([
  [
    'a pod that is unchanged',
    pod(podSpec({ ports: [{ containerPort: 80 }] }, { hostPID: false })),
    pod(podSpec({ ports: [{ containerPort: 80 }] }, { hostPID: false })),
  ],
  ["a pod's new image", pod(podSpec()), pod(podSpec({ image: 'app:2' }))],
  ["a Job's request in other units", job(podSpec()), job(podSpec(memory('1024Mi')))],
  ["a Job's default, once it is left out", job(podSpec({ imagePullPolicy: 'IfNotPresent' })), job(podSpec())],
  ["a Job's new parallelism", job(podSpec()), job(podSpec(), { parallelism: 3 })],
  [
    "an indexed Job's new size",
    job(podSpec(), INDEXED),
    job(podSpec(), { ...INDEXED, completions: 4, parallelism: 4 }),
  ],
  [
    "a suspended Job's node selector",
    job(podSpec(), { suspend: true }),
    job(podSpec({}, ON_SSD), { suspend: true }),
  ],
  ["a Deployment's replicas", workload('Deployment'), workload('Deployment', { replicas: 3 })],
  ["a StatefulSet's claims in other units", withClaims('1Gi'), withClaims('1024Mi')],
  ["a claim's first class", claim(claimSpec('1Gi')), claim(claimSpec('1Gi', { storageClassName: 'a' }))],
  ["a volume's new size", volume('/a', '1Gi'), volume('/a', '2Gi')],
  [
    "a StorageClass's defaults, once they are explicit",
    storageClass(),
    storageClass({ reclaimPolicy: 'Delete', volumeBindingMode: 'Immediate' }),
  ],
  ["a CSI driver's capacity reports", driver({}), driver({ storageCapacity: true })],
  [
    "a RuntimeClass's overhead",
    runtimeClass('kata'),
    runtimeClass('kata', { overhead: { podFixed: { memory: '64Mi' } } }),
  ],
  ['a Service that leaves its cluster IP to the server', service({}), service({ selector: { app: 'a' } })],
  ['a claim template that is unchanged', deviceTemplate('a.example.com'), deviceTemplate('a.example.com')],
  [
    "a quota's new limit, with its scopes in another order",
    quota(['Terminating', 'BestEffort']),
    quota(['BestEffort', 'Terminating'], '60'),
  ],
])('both nodeqos and the API server accept %s', async (_, before, after) => {
  await expectAgreement(before, after, false);
});

it('qos recognises a real kubectl cluster-info dump, and reads it once the suggested sed has removed the logs', async () => {
  await apply({ ...pod(podSpec()), metadata: { name: 'dumped' } });
  const { stdout: dump } = await plane.kubectl('cluster-info', 'dump');
  const path = join(plane.folder, 'dump.json');
  writeFileSync(path, dump);
  const { status, stderr } = await run('qos', '--offline', '--pods', path);
  const script = /sed '(.*)'/.exec(stderr)?.[1] ?? '';
  expect([status, stderr]).toEqual([65, expect.stringContaining('kubectl cluster-info dump')]);
  writeFileSync(path, execFileSync('sed', [script], { input: dump }));
  expect((await run('qos', '--offline', '--pods', path)).stdout).toContain('default/dumped');
});
