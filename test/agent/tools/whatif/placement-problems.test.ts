/** A pod that gets a node, but does not start or stay there. */

import { describe, expect, it } from 'vitest';
import { commands, HOST, job, low, node, pod, spec, workload } from './applied-manifests.ts';

const { file, run } = commands();

const TOLERANT = { tolerations: [{ operator: 'Exists' }] };
const BRIEF = { tolerations: [{ operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 40 }] };

function nodeWith(name: string, nodeSpec: object, status = {}) {
  return { ...node(name), spec: nodeSpec, status: { ...node(name).status, ...status } };
}

const reporting = (name: string, type: string, status = 'True') =>
  nodeWith(name, {}, { conditions: [{ type, status }] });
const tainted = (name: string, key: string, effect: string) => nodeWith(name, { taints: [{ key, effect }] });

interface Answer {
  placementProblems: { code: string; pod: string; node: string; evictAfterSeconds: number | null }[];
  warnings: { code: string }[];
}

/** The exit status and the problems, such as `kubelet-rejects default/app a`. */
async function problemsOf(...args: string[]) {
  const { status, stdout, stderr } = await run(...args, '-o', 'json');
  expect(stdout, stderr).not.toBe('');
  const { placementProblems } = JSON.parse(stdout) as Answer;
  return [status, ...placementProblems.map((one) => `${one.code} ${one.pod} ${one.node}`)];
}

const preempt = (cluster: readonly object[], ...manifest: object[]) =>
  ['preempt', '--snapshot', file(cluster), '--pod', file(manifest)] as const;

describe('preempt', () => {
  const pressed = reporting('a', 'PIDPressure');
  const gang = {
    apiVersion: 'scheduling.k8s.io/v1beta1',
    kind: 'PodGroup',
    metadata: { name: 'gang' },
    spec: { schedulingPolicy: { gang: { minCount: 1 } }, priority: 100 },
  };
  const small = spec('1Mi', TOLERANT);

  it.each([
    ['a Pod', [pod('app', small)], ['app']],
    ['a Deployment', [workload('Deployment', small, { replicas: 3 })], ['app']],
    ['a StatefulSet', [workload('StatefulSet', small)], ['app']],
    ['a DaemonSet', [workload('DaemonSet', small)], ['app']],
    ['a Job', [job(2, small)], ['app']],
    ['a chart', [job(1, small), workload('DaemonSet', small, {}, 'logs')], ['app', 'logs']],
    ['a group', [gang, job(1, { ...small, schedulingGroup: { podGroupName: 'gang' } })], ['app-0']],
  ])('says that the kubelet of a node under pressure rejects %s, and exits 0', async (_, manifest, names) => {
    const rejected = names.map((name) => `kubelet-rejects default/${name} a`);
    expect(await problemsOf(...preempt([pressed], ...manifest))).toEqual([0, ...rejected]);
    expect(await problemsOf(...preempt([node('a')], ...manifest))).toEqual([0]);
  });

  it.each([
    [
      'the pressure taint alone',
      tainted('a', 'node.kubernetes.io/disk-pressure', 'NoSchedule'),
      TOLERANT,
      'kubelet-rejects',
    ],
    ['another operating system', node('a'), { os: { name: 'windows' } }, 'kubelet-rejects'],
    ['an unreachable node', reporting('a', 'Ready', 'Unknown'), TOLERANT, 'node-not-ready'],
    [
      'a node that is not ready',
      tainted('a', 'node.kubernetes.io/not-ready', 'NoExecute'),
      TOLERANT,
      'node-not-ready',
    ],
    ['a toleration that ends', tainted('a', 'repair', 'NoExecute'), BRIEF, 'taint-evicts'],
  ])('reports %s', async (_, one, more, code) => {
    expect(await problemsOf(...preempt([one], pod('app', spec('1Mi', more))))).toEqual([
      0,
      `${code} default/app a`,
    ]);
  });

  it.each([
    ['a critical pod under disk pressure', reporting('a', 'DiskPressure'), { priority: 2_000_000_000 }],
    ['a Burstable pod under memory pressure', reporting('a', 'MemoryPressure'), {}],
    ['a toleration without an end', tainted('a', 'repair', 'NoExecute'), TOLERANT],
  ])('reports no problem for %s', async (_, one, more) => {
    expect(await problemsOf(...preempt([one], pod('app', spec('1Mi', more))))).toEqual([0]);
  });

  it.each(['a', 'b'])('finds the problem on node %s, whichever replica goes there', async (name) => {
    const cluster = ['a', 'b'].map((one) => (one === name ? reporting(one, 'DiskPressure') : node(one)));
    const pair = workload('Deployment', spec('3Gi', TOLERANT), { replicas: 2 });
    expect(await problemsOf(...preempt(cluster, pair))).toEqual([0, `kubelet-rejects default/app ${name}`]);
  });

  it('keeps the victims, and says in its first lines that the pod will not stay', async () => {
    const cluster = [tainted('a', 'repair', 'NoExecute'), low('low', '3Gi', 'a')];
    const args = preempt(cluster, pod('app', spec('2Gi', BRIEF)));
    expect((await run(...args)).stdout.split('\n').slice(0, 3)).toEqual([
      'Pod default/app preempts default/low to make room on a, but it will not stay on a.',
      'The taint repair:NoExecute evicts default/app from a after 40 s, when its toleration ends.',
      'Reason: a is nominated because it is the only candidate.',
    ]);
    expect(JSON.parse((await run(...args, '-o', 'json')).stdout)).toMatchObject({
      outcome: 'planned',
      victims: [{ name: 'low' }],
      placementProblems: [{ evictAfterSeconds: 40 }],
      warnings: [],
    });
  });

  it('warns if the pod would not run on a node that is tied with the chosen one', async () => {
    const { stderr } = await run(...preempt([node('a'), reporting('b', 'DiskPressure')], pod('app', small)));
    expect(stderr).toContain('may pick a tied node instead, and the kubelet of b rejects default/app');
  });

  it("warns that the chosen node is cordoned, except for a DaemonSet's pod", async () => {
    const cluster = [nodeWith('a', { unschedulable: true }), node('b')];
    const pinned = spec('1Mi', { ...TOLERANT, nodeSelector: { [HOST]: 'a' } });
    expect((await run(...preempt(cluster, workload('Deployment', pinned)))).stderr).toContain(
      'node a is cordoned',
    );
    expect((await run(...preempt(cluster, workload('DaemonSet', pinned)))).stderr).not.toContain('cordoned');
  });
});

it('admit says that a taint evicts the pod that the kubelet admits', async () => {
  const inputs = [
    '--node',
    file([tainted('a', 'repair', 'NoExecute')]),
    '--pods',
    file([low('low', '1Gi', 'a')]),
  ];
  const args = ['admit', '--pod', file([pod('app', spec('1Mi', BRIEF))]), ...inputs];
  expect(await problemsOf(...args)).toEqual([0, 'taint-evicts default/app a']);
  expect((await run(...args)).stdout).toMatch(
    /^Pod default\/app would be admitted on node a, but it will not stay on a\.\n/,
  );
});

it('taints says that the kubelet rejects a schedulable pod, but not one that runs or is kept off the node', async () => {
  const pods = [
    pod('new', spec('1Mi', TOLERANT)),
    pod('barred', spec('1Mi')),
    pod('old', spec('1Mi', { ...TOLERANT, nodeName: 'a' })),
  ];
  const args = ['taints', '--node', file([reporting('a', 'DiskPressure')]), '--pods', file(pods)];
  expect(await problemsOf(...args)).toEqual([0, 'kubelet-rejects default/new a']);
  expect((await run(...args)).stdout.split('\n').slice(0, 2)).toEqual([
    'On node a, no pod would be evicted, and 1 could not be scheduled.',
    'The kubelet of a rejects default/new, because the node has DiskPressure.',
  ]);
});
