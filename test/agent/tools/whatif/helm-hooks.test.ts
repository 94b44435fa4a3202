/** A chart as Helm applies it. The family `helm-hooks` of test/peers/ compares such charts with the real Helm. */

import { expect, it } from 'vitest';
import { commands, installed, job, low, node, spec, workload } from './applied-manifests.ts';

const { file, run, ask, apply } = commands();

const CLUSTER = [node('a'), low('low', '1Gi', 'a')];
const web = workload('Deployment', spec('2Gi'), {}, 'web');

function hook(name: string, events: string, memory: string, more = {}) {
  const annotations = { 'helm.sh/hook': events, ...more };
  return { ...job(1, spec(memory), {}, name), metadata: { name, annotations } };
}

it.each([
  ['a pre-hook has ended before the release begins', [hook('one', 'pre-install', '2Gi')], 'not-needed'],
  [
    'pre-hooks run one at a time',
    [hook('a', 'pre-install', '3Gi'), hook('b', 'pre-install', '3Gi')],
    'not-needed',
  ],
  ['a pre-hook can preempt', [hook('one', 'pre-install', '4Gi')], 'planned low'],
  [
    'a post-hook runs beside the release, in any case of its name',
    [hook('one', 'Post-Install', '2Gi')],
    'planned low',
  ],
  [
    'post-hooks run one at a time',
    [hook('a', 'post-install', '1Gi'), hook('b', 'post-install', '1Gi')],
    'not-needed',
  ],
  ['an install runs no upgrade hook', [hook('one', 'pre-upgrade', '9Gi')], 'not-needed'],
])('%s', async (_, hooks, expected) => {
  expect(await apply(CLUSTER, web, ...hooks)).toBe(expected);
});

it('an upgrade runs the upgrade hooks beside the existing pods', async () => {
  const cluster = [...CLUSTER, ...installed(web, 'a')];
  expect(await apply(cluster, web, hook('one', 'pre-install', '2Gi'))).toBe('not-needed');
  expect(await ask(cluster, '--pod', file([web, hook('one', 'pre-upgrade', '2Gi')]))).toMatchObject({
    workloadVictims: ['default/low'],
    assumptions: expect.arrayContaining([expect.stringContaining('the hooks of an upgrade')]),
  });
});

it('a hook that stays pending blocks all hooks of a higher weight, and the release', async () => {
  const weighted = (name: string, memory: string, weight: string) =>
    hook(name, 'pre-install', memory, { 'helm.sh/hook-weight': weight });
  const { outcome, workloads, victims } = await ask(
    CLUSTER,
    ...['--pod', file([web, weighted('a', '4Gi', '1'), weighted('b', '9Gi', '-1')])],
  );
  expect([outcome, victims]).toEqual(['no-candidate', []]);
  expect(workloads?.map(({ reason }) => reason.includes('an earlier hook stays pending'))).toEqual([
    true,
    true,
    false,
  ]);
});

it('a test hook is never simulated, and a custom resource gets a warning about its operator', async () => {
  const database = {
    apiVersion: 'db.example.com/v1',
    kind: 'Cluster',
    metadata: { name: 'db' },
    spec: { instances: 3 },
  };
  const ping = hook('ping', 'test', '1Mi');
  expect(await ask(CLUSTER, '--pod', file([database, ping]))).toMatchObject({
    outcome: 'not-known',
    notModelled: ['Cluster'],
  });
  expect(await run('preempt', '--snapshot', file(CLUSTER), '--pod', file([ping]))).toMatchObject({
    status: 65,
    stderr: expect.stringContaining('nothing that nodeqos can place'),
  });
  const { warnings } = await ask(CLUSTER, '--pod', file([database, web]));
  expect(warnings).toMatchObject([
    { message: expect.stringContaining('an operator may create for Cluster db') },
  ]);
});

it('a workload that stays pending is listed with its obstacles and with advice', async () => {
  const tainted = { ...node('a'), spec: { taints: [{ key: 'dedicated', effect: 'NoSchedule' }] } };
  const tolerant = workload(
    'Deployment',
    spec('9Gi', { tolerations: [{ operator: 'Exists' }] }),
    {},
    'cache',
  );
  const { stdout } = await run('preempt', '--snapshot', file([tainted]), '--pod', file([web, tolerant]));
  expect(stdout).toMatch(
    /Deployment default\/web pending:\s+a: .*dedicated.*add a toleration for dedicated/s,
  );
  expect(stdout).toMatch(/Deployment default\/cache pending:\s+a: memory: 9Gi requested/);
});
