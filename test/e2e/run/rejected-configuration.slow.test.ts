import { describe, expect, it, onTestFinished } from 'vitest';
import type { DoctorReport } from '#agent/tools/doctor/rules/report.ts';
import { run } from '#test/fakes/program/run-command.ts';
import { AgentOnNode } from '../support/agent-on-node.ts';

const KUBELET_FILE = 'var/lib/kubelet/config.yaml';
const SETTINGS = ['mode: enforce', 'stateDir: /var/lib/elsewhere', 'listen: none'];
const REJECTED = 'Agent: it has rejected the configuration on disk, and keeps its earlier settings: ';

function nodeWithSettings() {
  const on = new AgentOnNode();
  onTestFinished(() => on.remove());
  on.configure(...SETTINGS);
  const ask = async (...argv: string[]) => {
    const answer = await run(...argv, '--root', on.node.root);
    return { ...answer, text: answer.stdout.replace(/\s+/g, ' ') };
  };
  const report = async () => JSON.parse((await ask('doctor', '-o', 'json')).stdout) as DoctorReport;
  return { on, ask, report };
}

function statesOf({ checks }: DoctorReport, ids: readonly string[]): readonly (string | undefined)[] {
  return ids.map((id) => checks.find((check) => check.id === id)?.state);
}

const MISTAKES = [
  {
    file: 'nodeqos.yaml',
    scope: '',
    make: (on: AgentOnNode) => {
      on.configure(...SETTINGS.slice(1), 'mode: dry-run', 'eviction: {enabled: nope}');
    },
    unknown: ['pods-source', 'stats-source', 'evictor', 'memory-room', 'kubelet-access'],
  },
  {
    file: 'config.yaml',
    scope: "this concerns only the kubelet's settings, and changes to nodeqos.yaml still take effect: ",
    make: (on: AgentOnNode) => {
      on.node.write(KUBELET_FILE, `${on.node.read(KUBELET_FILE)}\nmaxPods: [many\n`);
    },
    unknown: ['memory-room', 'kubelet-read-only-port', 'kubelet-memory-qos'],
  },
];

describe.each(MISTAKES)('with a mistake in $file', ({ file, scope, make, unknown }) => {
  it.each(['kubelet', 'protect'])(
    'status and doctor still report on the running agent, with profile %s',
    async (profile) => {
      const { on, ask, report } = nodeWithSettings();
      const agent = await on.started(['--profile', profile]);
      expect((await ask('status')).text).toContain('Agent: enforce, PID');
      make(on);
      await on.state(agent, (state) => state.agent['configurationValid'] === false, 'a rejected file');

      const [status, doctor] = [await ask('status'), await ask('doctor')];
      expect([status.status, doctor.status]).toEqual([65, 69]);
      for (const { text, stderr } of [status, doctor]) {
        expect(text).toMatch(new RegExp(`Agent: enforce, PID \\d+.*? ${REJECTED}${scope}\\S*${file}`));
        expect(stderr).toContain(file);
      }
      const seen = { agent: { mode: 'enforce', configurationValid: false } };
      expect(JSON.parse((await ask('status', '-o', 'json')).stdout)).toMatchObject(seen);
      const diagnosed = await report();
      expect(diagnosed).toMatchObject(seen);
      expect(diagnosed.checks.find(({ id }) => id === 'mode')?.found).toMatch(/^enforce/);
      expect(statesOf(diagnosed, unknown)).toEqual(unknown.map(() => 'not-known'));
    },
  );

  it('and no agent, status prints only the error', async () => {
    const { on, ask } = nodeWithSettings();
    make(on);
    expect(await ask('status')).toMatchObject({ status: 65, stdout: '' });
  });
});

it('doctor does not guess the mode of an agent that cannot be reached', async () => {
  const { on, ask, report } = nodeWithSettings();
  await on.start(['--listen', 'none']).says('evictions: enabled');
  on.configure(...SETTINGS.slice(1), 'mode: off');
  for (const command of ['status', 'doctor'])
    expect((await ask(command)).text).toMatch(/Agent: PID \d+, whose state is not known/);
  expect(statesOf(await report(), ['mode', 'lock'])).toEqual(['not-known', 'ok']);
});
