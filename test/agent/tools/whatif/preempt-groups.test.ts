import { afterAll, beforeAll, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { podGroupNamed, podNamed } from '#test/fakes/cluster/cluster.ts';
import { counted, job, roomy } from '#test/fakes/cluster/group-cluster.ts';
import { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const member = podNamed('a', {
  requests: { cpu: '1' },
  node: 'n',
  spec: { schedulingGroup: { podGroupName: 'job' } },
});
const items = [
  podNamed('p', { priority: 'high', requests: { cpu: '1' } }),
  podGroupNamed('job', { parentCompositePodGroupName: 'gone' }),
  roomy('n', 1),
  member,
];

const againstAll = {
  requiredDuringSchedulingIgnoredDuringExecution: [{ labelSelector: {}, topologyKey: 'host' }],
};
const repelled = [
  ...job(1, 'high'),
  roomy('n', 2, { labels: { host: 'n' } }),
  counted('guard', { node: 'n', priority: 5, spec: { affinity: { podAntiAffinity: againstAll } } }),
  counted('low', { node: 'n', priority: 0 }),
];

let files: NodeFolder;
beforeAll(() => {
  files = new NodeFolder(
    {},
    {
      'cluster.json': JSON.stringify({ kind: 'List', items }),
      'repelled.json': JSON.stringify({ kind: 'List', items: repelled }),
    },
  );
});
afterAll(() => {
  files.remove();
});

async function codes(...args: readonly string[]): Promise<readonly string[]> {
  const io = new RecordingIo();
  const asked = ['preempt', '--snapshot', files.path('cluster.json'), '--pod', 'default/p', '-o', 'json'];
  await runProgram([...asked, ...args], io);
  const { warnings } = JSON.parse(io.stdout) as { warnings: readonly { readonly code: string }[] };
  expect(io.warnings).toHaveLength(warnings.length);
  return warnings.map(({ code }) => code);
}

it("preempt warns about a victim's missing parent group, but not with --compat 1.36 or --kubelet", async () => {
  expect(await codes()).toEqual(['parent-not-in-snapshot']);
  expect(await codes('--compat', '1.36')).toEqual([]);
  expect(await codes('--kubelet', 'n')).toEqual([]);
});

it('preempt exits with 1 for a group that has victims but stays pending, and names what is in its way', async () => {
  const io = new RecordingIo();
  const status = await runProgram(
    ['preempt', '--snapshot', files.path('repelled.json'), '--group', 'job'],
    io,
  );
  expect([status, io.stdout.split('\n')[0]]).toEqual([
    1,
    'Group default/job preempts default/low, but stays pending.',
  ]);
  expect(io.stdout).toContain('the anti-affinity of default/guard');
});
