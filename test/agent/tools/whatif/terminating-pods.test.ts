import { describe, expect, it } from 'vitest';
import { podTaintEntry } from '#agent/tools/whatif/rules/taints/taint-match.ts';
import { taintLines } from '#agent/tools/whatif/rules/taints/taint-report.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { commands, installed, job, low, node, pod, STORED, spec, workload } from './applied-manifests.ts';

const { file, run, ask, apply } = commands();

const UNREACHABLE = 'node.kubernetes.io/unreachable';
const DELETED = { deletionTimestamp: '2026-03-01T10:00:00Z' };
const PARALLEL = { podManagementPolicy: 'Parallel' };

function dead(...more: object[]) {
  const taints = [...['NoSchedule', 'NoExecute'].map((effect) => ({ key: UNREACHABLE, effect })), ...more];
  return { ...node('d'), spec: { taints } };
}

/** The objects, with these pods deleted. */
function deleting(objects: readonly { metadata: { name: string } }[], ...names: string[]) {
  return objects.map((one) =>
    names.includes(one.metadata.name) ? { ...one, metadata: { ...one.metadata, ...DELETED } } : one,
  );
}

describe('a pod that is stuck on an unreachable node', () => {
  const set = (replicas: number, more = {}, image = 'app:1') =>
    workload('StatefulSet', spec('3Gi', {}, image), { replicas, ...more });
  const FULL = [dead(), node('a'), low('idle', '3Gi', 'a')];

  it("holds back a StatefulSet's replacement, and the answer names it", async () => {
    const cluster = [...FULL, ...deleting(installed(set(1), 'd'), 'app-0')];
    for (const subject of [file([set(1)]), 'app']) {
      expect(await ask(cluster, '--pod', subject)).toMatchObject({
        outcome: 'not-eligible',
        reason: expect.stringContaining('default/app-0 is stuck in Terminating on the unreachable node d'),
        victims: [],
        warnings: expect.arrayContaining([expect.objectContaining({ code: 'pod-stuck-terminating' })]),
      });
    }
  });

  it.each([
    ['holds back the higher ordinals too', set(2), 'not-eligible'],
    ['leaves the victims of parallel replicas unknown', set(2, PARALLEL), 'not-known'],
    ['does not matter once its ordinal is no longer wanted', set(0), 'not-needed'],
  ])('%s', async (_, manifest, expected) => {
    expect(await apply([...FULL, ...deleting(installed(manifest, 'd'), 'app-0')], manifest)).toBe(expected);
  });

  it('does not hold back a lower ordinal', async () => {
    const objects = deleting(installed(set(2), 'ad'), 'app-1').filter(
      ({ metadata }) => metadata.name !== 'app-0',
    );
    expect(await apply([...FULL, ...objects], set(2))).toBe('not-known');
  });

  it('is foreseen if an update would delete it', async () => {
    const answer = await ask([...FULL, ...installed(set(1), 'd')], '--pod', file([set(1, {}, 'app:2')]));
    expect(answer.reason).toContain('default/app-0 would be stuck in Terminating');
  });

  it('goes once the node is out of service', async () => {
    const off = dead({ key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' });
    expect(await apply([off, ...FULL.slice(1), ...deleting(installed(set(1), 'd'), 'app-0')], set(1))).toBe(
      'planned idle',
    );
  });

  it.each([
    ['RollingUpdate', 'app:2', 'planned idle'],
    ['Recreate', 'app:1', 'planned idle'],
    ['Recreate', 'app:2', 'not-eligible'],
  ])('of a Deployment with %s and the image %s gives %s', async (type, image, expected) => {
    const app = (name: string) => workload('Deployment', spec('3Gi', {}, name), { strategy: { type } });
    expect(await apply([...FULL, ...deleting(installed(app('app:1'), 'd'), 'app-0')], app(image))).toBe(
      expected,
    );
  });

  it.each([
    [{}, 'planned idle'],
    [{ podReplacementPolicy: 'Failed' }, 'not-eligible'],
    [
      {
        podFailurePolicy: { rules: [{ action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget' }] }] },
      },
      'not-eligible',
    ],
  ])('of a Job with %j gives %s', async (policy, expected) => {
    const ownerReferences = [{ kind: 'Job', name: 'app', controller: true }];
    const old = pod('app-x', spec('3Gi', { nodeName: 'd' }), { ...STORED, ...DELETED, ownerReferences });
    expect(await apply([...FULL, old], job(1, spec('3Gi'), policy))).toBe(expected);
  });

  it.each([
    [[], 'not-needed'],
    [[{ operator: 'Exists' }], 'not-eligible'],
  ])('of a DaemonSet with the tolerations %j gives %s', async (tolerations, expected) => {
    const daemon = workload('DaemonSet', spec('1Gi', { tolerations }));
    expect(await apply([...FULL, ...deleting(installed(daemon, 'da'), 'app-0')], daemon)).toBe(expected);
  });

  it('holds back only its own workload in a file', async () => {
    const web = workload('Deployment', spec('3Gi'), {}, 'web');
    const answer = await ask(
      [...FULL, ...deleting(installed(set(1), 'd'), 'app-0')],
      '--pod',
      file([set(1), web]),
    );
    expect(answer.workloads).toMatchObject([
      { name: 'app', outcome: 'not-eligible', reason: expect.stringContaining('default/app-0 is stuck') },
      { name: 'web', outcome: 'planned', victims: ['default/idle'] },
    ]);
  });
});

it("a StatefulSet's pod that terminates on a healthy node leaves its room to its replacement", async () => {
  const set = workload('StatefulSet', spec('2Gi'));
  const cluster = [node('a'), low('idle', '2Gi', 'a'), ...deleting(installed(set, 'a'), 'app-0')];
  expect(await ask(cluster, '--pod', file([set]))).toMatchObject({
    outcome: 'not-needed',
    assumptions: ['default/app-0 has finished terminating, which the StatefulSet waits for'],
  });
});

describe('a toleration gives no more time to a pod that is already deleted', () => {
  const tolerations = [{ key: UNREACHABLE, operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 300 }];
  const here = spec('1Gi', { nodeName: 'd', tolerations });
  const taints = (...more: string[]) =>
    run(
      'taints',
      '--offline',
      '--node',
      file([dead()]),
      '--pods',
      file([pod('gone', here, DELETED), pod('live', here)]),
      ...more,
    );

  it('in the text of taints', async () => {
    const text = (await taints()).stdout.replaceAll(/\s+/g, ' ');
    expect(text).toContain('1 of 1 pod would be evicted (1 after tolerationSeconds)');
    expect(text).toContain('1 pod is already terminating.');
    expect(text).toContain('default/gone no - no: already terminating');
    expect(text).toContain('default/gone stays in Terminating');
  });

  it('in its JSON', async () => {
    expect(JSON.parse((await taints('-o', 'json')).stdout).pods).toMatchObject([
      { name: 'gone', terminating: true, noExecute: 'evict-now', evictAfterSeconds: null },
      { name: 'live', noExecute: 'evict-after', evictAfterSeconds: 300 },
    ]);
  });

  it("for a device's taint", async () => {
    const apiVersion = 'resource.k8s.io/v1';
    const devices = [
      { name: 'a', taints: [{ key: 'hot', effect: 'NoExecute', timeAdded: '2026-03-01T10:00:00Z' }] },
    ];
    const slice = {
      apiVersion,
      kind: 'ResourceSlice',
      spec: { driver: 'gpu', pool: { name: 'p' }, nodeName: 'd', devices },
    };
    const status = {
      allocation: { devices: { results: [{ driver: 'gpu', pool: 'p', device: 'a' }] } },
      reservedFor: [{ resource: 'pods', name: 'gone', uid: '' }],
    };
    const claim = { apiVersion, kind: 'ResourceClaim', metadata: { name: 'c' }, status };
    const { stdout } = await taints('--snapshot', file([slice, claim]));
    expect(stdout).toMatch(/default\/gone +no: already terminating +hot:NoExecute/);
  });

  it('in explain', () => {
    const deleted = { ...podOf({ spec: { tolerations } }), terminating: true };
    const lines = taintLines(podTaintEntry(deleted, [{ key: UNREACHABLE, value: '', effect: 'NoExecute' }]));
    expect(lines.at(-1)).toBe('It is already terminating, so no toleration keeps it here.');
  });
});
