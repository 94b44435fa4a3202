import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { openRoot } from '#agent/observe/node/root.ts';
import { startFakeKubelet } from '#agent/tools/demo/fake-kubelet.ts';
import { evictedPod } from '#test/fakes/cluster/evicted-pod.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';
import { SECRETIVE_PODS } from '#test/fakes/program/secret-inputs.ts';

const work = new TempFolder();
const node = work.path('node');
const pods = ['--pods', join(node, 'pods.json')];
const HEAD = 'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n';

beforeAll(async () => {
  await run(
    'fake-tree',
    '--pods',
    work.write('pods.yaml', SECRETIVE_PODS),
    '--dir',
    node,
    '--memory-capacity',
    '8Gi',
  );
  startFakeKubelet(node);
});
afterAll(() => {
  work.remove();
});

/** Asks the node with these options and a capture that was made with them; the capture needs none. */
async function expectSameAnswers(
  name: string,
  options: readonly string[],
  questions: readonly (readonly string[])[],
): Promise<void> {
  const archive = work.path(`${name}.tar.gz`);
  const captured = await run('capture', archive, ...options);
  expect([captured.status, captured.stderr]).toEqual([0, '']);
  for (const question of questions) {
    const live = await run(...question, ...options);
    expect(live.status).toBe(0);
    expect(await run(...question, '--root', archive)).toEqual(live);
  }
}

describe('a capture keeps', () => {
  it('a KubeletConfiguration from a custom path, its drop-ins in order, and the original file names in warnings', async () => {
    const folder = work.path('dropins');
    mkdirSync(folder);
    work.write('dropins/20-last.conf', `${HEAD}memoryThrottlingFactor: 0.7\n`);
    work.write('dropins/10-first.conf', `${HEAD}memoryThrottlingFactor: 0.5\nnobodyKnowsThis: 1\n`);
    const options = [
      ...['--root', node, ...pods, '--kubelet-config', work.write('k.yaml', `${HEAD}alsoUnknown: 1\n`)],
      ...['--kubelet-config-dir', folder],
    ];
    await expectSameAnswers('dropins', options, [
      ['plan', '-o', 'json'],
      ['status', '-o', 'json'],
    ]);
    const plan = await run('plan', '--root', work.path('dropins.tar.gz'), '-o', 'json');
    expect((JSON.parse(plan.stdout) as { policy: object }).policy).toMatchObject({
      memoryThrottlingFactor: 0.7,
    });
    expect(plan.warnings.some((message) => message.startsWith(work.path('k.yaml:3:1: alsoUnknown')))).toBe(
      true,
    );
  });

  it('a nodeqos.yaml from a custom path', async () => {
    const own = work.write(
      'own.yaml',
      'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\nmemoryQos: {reservationPolicy: TieredReservation}\n',
    );
    await expectSameAnswers('own', ['--root', node, ...pods, '--config', own], [['plan', '-o', 'json']]);
  });

  it('a saved summary', async () => {
    const uid = '0b0b0b0b-1111-4222-8333-444444444444';
    const summary = work.write(
      'summary.json',
      JSON.stringify({
        node: {
          nodeName: 'n1',
          memory: { time: '2026-01-01T00:00:00Z', availableBytes: 5e8, workingSetBytes: 10e8 },
        },
        pods: [{ podRef: { name: 'web', namespace: 'shop', uid }, memory: { workingSetBytes: 7 } }],
      }),
    );
    const options = ['--root', node, ...pods, '--stats', `summary:${summary}`];
    await expectSameAnswers('summary', options, [
      ['rank', '-o', 'json'],
      ['status', '-o', 'json'],
      ['rank', '--signal', 'nodefs.available'],
    ]);
  });

  it("a summary's swap and anonymous memory", async () => {
    const memory = { workingSetBytes: 9e8, usageBytes: 10e8, rssBytes: 8e8 };
    const pod = {
      podRef: { uid: '0b0b0b0b-1111-4222-8333-444444444444' },
      memory,
      swap: { swapUsageBytes: 2e9 },
      containers: [{ name: 'app', memory }],
    };
    const summary = { node: { memory: { ...memory, availableBytes: 5e9 } }, pods: [pod] };
    const stats = work.write('swap.json', JSON.stringify(summary));
    const own = work.write(
      'swap.yaml',
      'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\neviction: {swap: count}\n',
    );
    const options = ['--root', node, ...pods, '--stats', stats, '--config', own];
    await expectSameAnswers('swap', options, [['rank', '-o', 'json']]);
    const captured = execFileSync('tar', ['-xzOf', work.path('swap.tar.gz'), '--wildcards', '*summary.json']);
    expect(JSON.parse(String(captured))).toEqual(summary);
  });

  it('the newest 500 finished pods', async () => {
    const items = Array.from({ length: 501 }, (_, index) => ({
      ...evictedPod('n1', index),
      spec: { containers: [{ name: 'main' }] },
      status: { phase: 'Failed', startTime: index === 7 ? '2026-01-01T00:00:00Z' : '2026-01-02T00:00:00Z' },
    }));
    const list = work.write('finished.json', JSON.stringify({ apiVersion: 'v1', kind: 'PodList', items }));
    await run('capture', work.path('finished.tar.gz'), '--root', node, '--pods', list);
    const { stdout, warnings } = await run('qos', '--root', work.path('finished.tar.gz'), '-o', 'json');
    expect(warnings).toContain('only the newest 500 of 501 finished pods were captured');
    expect(stdout).toContain('"evicted-0"');
    expect(stdout).not.toContain('"evicted-7"');
  });

  it('the node name, and the original paths of a custom cgroup mount', async () => {
    const mount = work.path('mount');
    execFileSync('cp', ['-r', join(node, 'sys/fs/cgroup'), mount]);
    const bare = work.path('bare');
    execFileSync('cp', ['-r', node, bare]);
    rmSync(join(bare, 'sys'), { recursive: true });
    const options = ['--root', bare, '--cgroup-root', mount, ...pods, '--node-name', 'n1'];
    await expectSameAnswers('mount', options, [['plan', '-o', 'json'], ['plan', '-o', 'sh'], ['status']]);
    const root = await openRoot({ root: work.path('mount.tar.gz') });
    expect(root.cgroups.nameOf('kubepods.slice')).toBe(`${mount}/kubepods.slice`);
    expect(root.capture?.inputs.nodeName).toBe('n1');
  });

  it('the host facts and only the cgroup mounts when the root is this machine', async () => {
    const options = ['--root', '/', '--cgroup-root', join(node, 'sys/fs/cgroup'), ...pods];
    await expectSameAnswers('host', options, [['plan', '-o', 'json']]);
    const root = await openRoot({ root: work.path('host.tar.gz') });
    expect(root.isFake).toBe(true);
    expect(root.capture?.host?.cpuCount).toBeGreaterThan(0);
    expect(root.files.nameOf('proc/meminfo')).toBe('/proc/meminfo');
    const mounts = root.files.readFile('proc/mounts');
    const types =
      mounts.kind === 'read'
        ? mounts.text
            .trim()
            .split('\n')
            .map((line) => line.split(' ')[2])
        : [];
    expect(types.filter((type) => type !== undefined && !['cgroup', 'cgroup2'].includes(type))).toEqual([]);
  });
});
