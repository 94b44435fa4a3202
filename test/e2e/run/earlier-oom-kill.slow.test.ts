import { expect, it, onTestFinished } from 'vitest';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';
import { PATIENCE_MS, RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';
import { answerOf } from '../support/http-answer.ts';

it('exports the limit of an OOM kill from before its start only if the pod reached a limit', async () => {
  const lastState = { terminated: { exitCode: 137, reason: 'OOMKilled' } };
  const parts = {
    spec: { containers: [container('app', { memory: '400Mi' }, { memory: '3Gi' })] },
    status: { containerStatuses: [{ name: 'app', restartCount: 1, state: { running: {} }, lastState }] },
  };
  const node = await BuiltNode.of({
    pods: ['culprit', 'bystander'].map((name) => runningPod(name, '', parts)),
  });
  node.writeCgroups({
    'kubepods/burstable/podculprit/memory.events': 'oom 1\noom_kill 1\n',
    'kubepods/burstable/podculprit/memory.peak': `${3 * 2 ** 30}\n`,
    'kubepods/burstable/podbystander/memory.events': 'oom 0\noom_kill 1\n',
  });
  const socketPath = node.scratch.path('agent.sock');
  const agent = new RunningNodeqos(['run', '--root', node.root, '--listen', `unix:${socketPath}`]);
  onTestFinished(async () => {
    await agent.kill();
  });
  const workloadsWith = async (label: string) => {
    const { text } = await answerOf({ socketPath }, '/metrics');
    const lines = text.split('\n').filter((line) => line.includes(`="${label}"`));
    return lines.flatMap((line) => /workload_name="(\w+)"/.exec(line)?.[1] ?? []);
  };
  await expect
    .poll(() => workloadsWith('oom-kill'), { timeout: PATIENCE_MS })
    .toEqual(['bystander', 'culprit']);
  expect(await workloadsWith('oom-limit')).toEqual(['culprit']);
});
