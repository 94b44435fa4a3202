/** A file with several workloads. test/peers/ compares many more with a real control plane. */

import { describe, expect, it } from 'vitest';
import { commands, installed, job, low, node, pod, spec, workload } from './applied-manifests.ts';

const { file, run, ask, apply } = commands();

const [A, B] = [node('a'), node('b')];
const LOW = low('low', '2500Mi', 'a');

const deployment = (name: string, memory: string, more = {}, podSpec = {}) =>
  workload('Deployment', spec(memory, podSpec), more, name);

describe('several workloads', () => {
  it('preempt a pod if each fits alone but they do not fit together', async () => {
    const chart = [
      deployment('web', '1Gi'),
      job(1, spec('1Gi'), {}, 'seed'),
      deployment('off', '9Gi', { replicas: 0 }),
    ];
    for (const one of chart) expect(await apply([A, LOW], one)).toBe('not-needed');
    expect(await ask([A, LOW], '--pod', file(chart))).toMatchObject({
      outcome: 'planned',
      victims: [{ name: 'low' }],
      workloadVictims: ['default/low'],
      workloads: [
        { kind: 'Deployment', name: 'web', outcome: 'not-needed', victims: [] },
        { kind: 'Job', name: 'seed', outcome: 'planned', victims: ['default/low'] },
        { name: 'off', outcome: 'not-needed' },
      ],
      assumptions: [expect.stringContaining('in the order of the file')],
    });
  });

  it('may be Pods and DaemonSets, and may share a name', async () => {
    const cluster = [A, LOW, B, low('other', '3900Mi', 'b')];
    const chart = [
      workload('DaemonSet', spec('500Mi')),
      pod('app', spec('100Mi')),
      deployment('app', '100Mi'),
    ];
    expect(await apply(cluster, ...chart)).toBe('planned other');
  });

  it('exit with 1 if a pod stays pending, and still name the victims', async () => {
    const chart = file([deployment('web', '2Gi'), deployment('huge', '5Gi')]);
    const { status, stdout } = await run('preempt', '--snapshot', file([A, LOW]), '--pod', chart);
    expect(status).toBe(1);
    expect(stdout).toContain('Deployment default/huge cannot be scheduled');
    expect(stdout).toMatch(/^default\/low +a /m);
  });

  it('have an unknown outcome if they fit without preemption only in file order', async () => {
    // The small pod prefers the emptier node, which is the only one with room for the large pod.
    const cluster = [A, LOW, B, low('other', '3200Mi', 'b')];
    const answer = await ask(
      cluster,
      '--pod',
      file([deployment('large', '1500Mi'), deployment('small', '500Mi')]),
    );
    expect(answer).toMatchObject({
      outcome: 'not-known',
      victims: [],
      workloads: [{ outcome: 'not-needed' }, { outcome: 'not-needed' }],
    });
    expect(answer.reason).toMatch(
      /order of the file, no pod is preempted; in another, default\/\w+ is preempted/,
    );
  });

  it('do not count on resources that another of them has yet to free', async () => {
    const cluster = [A, low('low', '1Gi', 'a'), ...installed(deployment('old', '2Gi'), 'a')];
    const shrunk = deployment('old', '100Mi', { strategy: { type: 'Recreate' } });
    expect(await apply(cluster, shrunk, deployment('new', '2Gi'))).toBe('not-known');
    expect(await apply(cluster, shrunk, deployment('new', '500Mi'))).toBe('not-needed');
  });

  it('are scheduled after the pods that are already pending', async () => {
    const chart = [deployment('web', '500Mi'), deployment('api', '500Mi')];
    const waiting = pod('waiting', spec('1Gi'), { creationTimestamp: '2026-01-01T00:00:00Z' });
    expect(await apply([A, LOW], ...chart)).toBe('not-needed');
    expect(await apply([A, LOW, waiting], ...chart)).toBe('planned low');
  });

  it.each([
    ['2Gi', 'planned low'],
    ['5Gi', 'no-candidate'],
  ])('count a replica of %s that is already pending: %s', async (memory, expected) => {
    const web = deployment('web', memory);
    const [stored = {}, replica] = installed(web, 'a');
    const cluster = [A, LOW, stored, { ...replica, spec: spec(memory) }];
    expect(await apply(cluster, web, deployment('api', '100Mi'))).toBe(expected);
  });

  it("leave out Helm's tests, and objects whose owner is in the file", async () => {
    const hook = (events: string) => pod('hook', spec('1Gi'), { annotations: { 'helm.sh/hook': events } });
    const web = deployment('web', '1Gi');
    const owned = pod('seed-x', spec('1Gi'), { ownerReferences: [{ kind: 'Job', name: 'seed' }] });
    expect(await apply([A, LOW], web, hook('test'))).toBe('not-needed');
    expect(await apply([A, LOW], web, hook('test,post-install'))).toBe('planned low');
    expect(
      (await ask([A], '--pod', file([web, job(1, spec('1Gi'), {}, 'seed'), owned]))).workloads,
    ).toHaveLength(2);
  });

  const rolling = deployment('other', '1Gi', { replicas: 2 });
  it.each([
    [
      'the pods of a Rollout come from a controller',
      { ...rolling, apiVersion: 'argoproj.io/v1alpha1', kind: 'Rollout' },
      [],
    ],
    ['use --group', job(2, spec('1Mi'), { scheduling: { schedulingPolicy: { gang: {} } } }, 'other'), []],
    ['its scheduler is batch', deployment('other', '1Mi', {}, { schedulerName: 'batch' }), []],
    ['it is on node a', deployment('other', '1Mi', {}, { nodeName: 'a' }), []],
    ['no RuntimeClass vm', deployment('other', '1Mi', {}, { runtimeClassName: 'vm' }), []],
    ['more than 1000 new pods', deployment('other', '1Mi', { replicas: 1001 }), []],
    ['a pod of web, which is in the same file', deployment('other', '4Gi', {}, { priority: 200 }), []],
    ['its rolling update', rolling, installed(deployment('other', '1500Mi', { replicas: 2 }), 'aa')],
  ])('have an unknown outcome, with the reason "%s"', async (reason, other, running) => {
    const answer = await ask([A, ...running], '--pod', file([deployment('web', '100Mi'), other]));
    expect(answer).toMatchObject({
      outcome: 'not-known',
      reason: expect.stringContaining('default/other') as unknown,
    });
    expect(answer.workloads?.[1]?.reason).toContain(reason);
  });
});

describe('--namespace', () => {
  const inShop = (object: { metadata: object }) => ({
    ...object,
    metadata: { ...object.metadata, namespace: 'shop' },
  });
  const web = deployment('web', '1Gi');
  const cluster = [A, LOW, ...installed(web, 'a').map(inShop)];

  it('applies to the objects that declare no namespace', async () => {
    expect((await ask(cluster, '--pod', file([web]))).outcome).toBe('planned');
    expect((await ask(cluster, '--pod', file([web]), '-n', 'shop')).outcome).toBe('not-needed');
    expect((await ask(cluster, '--pod', file([inShop(web)]), '-n', 'lab')).outcome).toBe('not-needed');
  });

  it.each([
    [['web', '-n', 'shop'], 0, ''],
    [['web', '-n', 'lab'], 65, 'no pod lab/web'],
    [['shop/web', '-n', 'lab'], 64, 'name different namespaces'],
    [['web', '-n', 'a/b'], 64, 'give the name of one namespace'],
  ])('applies to a name given with --pod: %j', async (words, status, message) => {
    const answer = await run('preempt', '--snapshot', file(cluster), '--pod', ...words);
    expect([answer.status, answer.stderr]).toEqual([status, expect.stringContaining(message)]);
  });
});

it.each([0, 1])(
  'an unknown PriorityClass is blamed on its manifest, beside %i other workloads',
  async (others) => {
    const mistyped = deployment('web', '1Gi', {}, { priority: undefined, priorityClassName: 'urgnet' });
    const [snapshot, manifest] = [
      file([A]),
      file([mistyped, ...[deployment('api', '1Gi')].slice(0, others)]),
    ];
    const { status, stderr } = await run('preempt', '--snapshot', snapshot, '--pod', manifest);
    expect([status, stderr]).toEqual([65, expect.stringContaining(`${manifest}:1:`)]);
    expect(stderr).toContain(
      'spec.template.spec.priorityClassName: Deployment web: there is no PriorityClass urgnet',
    );
    expect(stderr).not.toContain(snapshot);
  },
);
