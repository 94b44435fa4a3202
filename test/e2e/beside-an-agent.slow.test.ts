// No command contradicts a running agent in silence: it takes the agent's options, or says which ones it lacks.
import { rmSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { BuiltNode, codesOf, runningPod } from '#test/fakes/node/built-node.ts';
import { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';

async function withAgent(optionsOf: (config: string) => readonly string[]) {
  const node = await BuiltNode.of({ pods: [runningPod('web', '1Gi')] });
  const config = node.json('agent.yaml', {
    apiVersion: 'nodeqos.dev/v1alpha1',
    kind: 'NodeQosConfiguration',
    profile: 'protect',
  });
  const agent = new RunningNodeqos(['run', '--root', node.root, '--listen', 'none', ...optionsOf(config)]);
  onTestFinished(async () => {
    await agent.kill();
  });
  await agent.until(async () => codesOf(await node.ask('status')).includes('agent-silent'), 'its lock');
  return { node, config };
}

const protection = async (node: BuiltNode) =>
  (await node.ask('doctor')).works.find(({ id }) => id === 'protection');

it('beside an agent that runs with --config, commands suggest that option until it is given', async () => {
  const { node, config } = await withAgent((path) => ['--config', path]);
  for (const command of [['plan'], ['rank'], ['explain', 'web'], ['advise']]) {
    expect((await node.run(...command)).warnings.join(), command[0]).toContain(
      `add --config ${config} to match it`,
    );
    expect((await node.run(...command, '--config', config)).warnings.join()).not.toContain(
      'the running agent',
    );
  }
  const thresholds = async (...options: string[]) => (await node.ask('status', ...options)).thresholds;
  expect(await thresholds()).toEqual(await thresholds('--config', config));
  expect(await thresholds()).not.toEqual(await thresholds('--profile', 'kubelet'));
  expect((await protection(node)).works).not.toBe('no');

  rmSync(config);
  for (const command of ['status', 'doctor'])
    expect(JSON.stringify(await node.ask(command)), command).toContain('cannot be read from here');
});

it('beside an agent that runs with --profile and a throttling factor, commands point out the difference', async () => {
  const { node } = await withAgent(() => ['--profile', 'protect', '--throttling-factor', '0.7']);
  expect((await protection(node)).works).not.toBe('no');
  expect((await node.run('plan', '--profile', 'protect')).warnings.join()).toContain(
    'add --throttling-factor 0.7 to match it',
  );
});
