/** What decides besides the pod template: RuntimeClasses, autoscalers, and whatever holds a controller back. */

import { describe, expect, it } from 'vitest';
import { commands, installed, job, low, node, pod, STORED, spec, workload } from './applied-manifests.ts';

const { file, run, ask, apply } = commands();

const A = node('a');
const LOW = low('low', '2500Mi', 'a');

describe('a RuntimeClass', () => {
  const runtimeClass = (more: object) => ({
    apiVersion: 'node.k8s.io/v1',
    kind: 'RuntimeClass',
    metadata: { name: 'vm' },
    handler: 'vm',
    ...more,
  });
  const HEAVY = runtimeClass({ overhead: { podFixed: { memory: '1Gi' } } });
  const PICKY = runtimeClass({
    scheduling: { nodeSelector: { vm: 'yes' }, tolerations: [{ key: 'vm', operator: 'Exists' }] },
  });
  const sandboxed = (memory: string, more = {}) => spec(memory, { runtimeClassName: 'vm', ...more });

  it.each([workload('Deployment', sandboxed('1Gi')), pod('app', sandboxed('1Gi'))])(
    'adds its overhead to a $kind, from the file or from the cluster',
    async (manifest) => {
      expect(await apply([A, LOW], HEAVY, manifest)).toBe('planned low');
      expect(await ask([A, LOW, HEAVY], '--pod', file([manifest]))).toMatchObject({
        outcome: 'planned',
        warnings: [],
      });
      expect(
        await apply([A, LOW, { ...HEAVY, metadata: { name: 'vm', ...STORED } }], runtimeClass({}), manifest),
      ).toBe('not-needed');
    },
  );

  it('selects nodes and tolerates their taints', async () => {
    const reserved = { ...node('a', { vm: 'yes' }), spec: { taints: [{ key: 'vm', effect: 'NoSchedule' }] } };
    const cluster = [reserved, LOW, node('b')];
    expect(await apply(cluster, PICKY, workload('Deployment', sandboxed('2Gi')))).toBe('planned low');
    expect(await apply(cluster, PICKY, workload('DaemonSet', sandboxed('2Gi')))).toBe('not-known');
  });

  it('that is missing makes the outcome unknown, unless the pod declares its overhead', async () => {
    expect((await ask([A], '--pod', file([pod('app', sandboxed('1Gi'))]))).reason).toContain(
      'no RuntimeClass vm',
    );
    expect(await apply([A], pod('app', sandboxed('1Gi', { overhead: {} })))).toBe('not-needed');
  });

  it("that contradicts the pod's nodeSelector exits 65", async () => {
    const manifest = file([PICKY, pod('app', sandboxed('1Gi', { nodeSelector: { vm: 'no' } }))]);
    const { status, stderr } = await run('preempt', '--snapshot', file([A]), '--pod', manifest);
    expect([status, stderr]).toEqual([65, expect.stringContaining('remove vm from its nodeSelector')]);
  });
});

describe('an autoscaler', () => {
  const autoscaler = (name: string, minReplicas: number) => ({
    apiVersion: 'autoscaling/v2',
    kind: 'HorizontalPodAutoscaler',
    metadata: { name: 'scaler' },
    spec: { scaleTargetRef: { kind: 'Deployment', name }, minReplicas, maxReplicas: 9 },
  });
  const keda = {
    apiVersion: 'keda.sh/v1alpha1',
    kind: 'ScaledObject',
    metadata: { name: 'scaler' },
    spec: { scaleTargetRef: { name: 'app' }, minReplicaCount: 2 },
  };

  it.each([
    ['raises an unset replica count to its minimum', {}, autoscaler('app', 2), 'planned low'],
    ['raises an explicit replica count to its minimum', { replicas: 1 }, autoscaler('app', 2), 'planned low'],
    ['does not lower the replica count', { replicas: 2 }, autoscaler('app', 1), 'planned low'],
    ['does not scale up from 0 replicas', { replicas: 0 }, autoscaler('app', 2), 'not-needed'],
    ['scales only its target', {}, autoscaler('other', 2), 'not-needed'],
    ['may be a KEDA ScaledObject', {}, keda, 'planned low'],
  ])('%s', async (_, count, scaler, expected) => {
    expect(await apply([A, LOW], workload('Deployment', spec('1Gi'), count), scaler)).toBe(expected);
  });

  it('gets a warning if its target is in another namespace because -n is missing', async () => {
    const scaler = { ...autoscaler('app', 2), metadata: { name: 'scaler', namespace: 'shop' } };
    const app = { ...workload('Deployment', spec('1Gi')), metadata: { name: 'app' } };
    const command = ['preempt', '--snapshot', file([A, LOW]), '--pod', file([app, scaler])];
    expect((await run(...command)).stderr).toContain('its target is not in the input (Deployment shop/app)');
    expect((await run(...command, '-n', 'shop')).stderr).not.toContain('autoscaler');
  });
});

it('a suspended Job or CronJob creates no pod', async () => {
  const batch = job(1, spec('2Gi'));
  const nightly = (more: object) => ({
    ...batch,
    kind: 'CronJob',
    spec: { schedule: '@daily', jobTemplate: { spec: batch.spec }, ...more },
  });
  expect(await apply([A, LOW], nightly({ suspend: false }))).toBe('planned low');
  for (const manifest of [job(1, spec('2Gi'), { suspend: true }), nightly({ suspend: true })]) {
    const { outcome, reason } = await ask([A, LOW], '--pod', file([manifest]));
    expect([outcome, reason]).toEqual(['not-needed', expect.stringContaining('it is suspended')]);
  }
});

describe('a paused Deployment', () => {
  const web = (memory: string, more: object) => workload('Deployment', spec(memory), more);
  const running = [A, LOW, ...installed(web('1Gi', { replicas: 1 }), 'a')];

  it('creates no pod, whether it is new or updated', async () => {
    expect(await apply([A, LOW], web('2Gi', { paused: true }))).toBe('not-needed');
    expect(await apply(running, web('2Gi', { paused: true }))).toBe('not-needed');
  });

  it('still scales, with the earlier template', async () => {
    expect(await apply(running, web('1Gi', { paused: true, replicas: 2 }))).toBe('planned low');
    expect(await apply(running, web('100Mi', { paused: true, replicas: 2 }))).toBe('not-known');
  });

  it.each([
    [0, 'planned low'],
    [1, 'not-needed'],
  ])('with %i of 1 pods updated is resumed: %s', async (updatedReplicas, expected) => {
    const [stored, ...pods] = installed(web('1Gi', { paused: true }), 'a');
    const cluster = [A, LOW, { ...stored, status: { replicas: 1, updatedReplicas } }, ...pods];
    expect(await apply(cluster, web('1Gi', { paused: false }))).toBe(expected);
  });
});

describe("a StatefulSet's partition", () => {
  const db = (memory: string, partition: number, replicas = 2) =>
    workload('StatefulSet', spec(memory), { replicas, updateStrategy: { rollingUpdate: { partition } } });
  const neighbours = [A, LOW, node('b'), low('other', '2600Mi', 'b')];
  const cluster = [...neighbours, ...installed(db('1Gi', 0), 'ba')];

  it('replaces only the pods at or above that ordinal', async () => {
    expect(await apply(cluster, db('3500Mi', 2))).toBe('not-needed');
    expect(await apply(cluster, db('3500Mi', 1))).toBe('planned low');
  });

  it('makes the outcome unknown for a missing pod below it, which gets the earlier template', async () => {
    expect(await apply(cluster, db('100Mi', 3, 3))).toBe('not-known');
  });

  it('that is lowered starts the rollout that it held back', async () => {
    const staged = [
      ...neighbours,
      ...installed(db('3500Mi', 2), ''),
      ...installed(db('1Gi', 0), 'ba').slice(1),
    ];
    expect(await apply(staged, db('3500Mi', 2))).toBe('not-needed');
    expect(await apply(staged, db('3500Mi', 1))).toBe('planned low');
  });
});
