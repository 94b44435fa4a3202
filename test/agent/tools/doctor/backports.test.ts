import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';

it('doctor finds the same cgroup files in a capture as on its node, regardless of the kernel version', async () => {
  const node = await BuiltNode.of({ pods: [runningPod('web', '1Gi')] });
  await run('fake-tree', '--dir', node.root, '--kernel', '5.10.0-custom');
  rmSync(node.path('sys/fs/cgroup/kubepods/cgroup.kill'));
  const archive = node.scratch.path('node.tar.gz');
  await node.run('capture', archive);
  for (const root of [node.root, archive]) {
    const { checks } = JSON.parse((await run('doctor', '--root', root, '-o', 'json')).stdout);
    const states = ['memory-reclaim', 'memory-peak', 'cgroup-kill'].map(
      (wanted) => checks.find(({ id }) => id === wanted).state,
    );
    expect(states, root).toEqual(['ok', 'ok', 'missing']);
  }
});
