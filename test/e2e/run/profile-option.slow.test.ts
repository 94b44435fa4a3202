import { expect, it } from 'vitest';
import { run } from '#test/fakes/program/run-command.ts';
import { onCalmNode } from '../support/agent-on-node.ts';

it(
  "status adopts the running agent's --profile, and other commands suggest it",
  onCalmNode(async (on) => {
    on.configure('listen: none');
    const root = ['--root', on.node.root];
    const thresholds = async (...options: string[]) => {
      const { stdout } = await run('status', ...root, '-o', 'json', ...options);
      return (JSON.parse(stdout) as { thresholds: unknown }).thresholds;
    };
    const ofFile = await thresholds();
    const agent = await on.started(['--dry-run', '--profile', 'protect']);
    expect(agent.stdout).toContain(`listen unix:${on.socket}`);
    expect(await thresholds()).toEqual(await thresholds('--profile', 'protect'));
    expect(await thresholds()).not.toEqual(ofFile);
    expect(await thresholds('--profile', 'kubelet')).toEqual(ofFile);

    const hint = 'add --profile protect to match it';
    expect((await run('rank', ...root)).warnings.join()).toContain(hint);
    expect((await run('rank', ...root, '--profile', 'protect')).warnings.join()).not.toContain(hint);
    await agent.kill();
    expect(await thresholds()).toEqual(ofFile);
  }),
);
