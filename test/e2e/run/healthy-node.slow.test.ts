import { expect, it, onTestFinished } from 'vitest';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { THROTTLING_SETUP } from '#test/fakes/memory-qos/throttling-setup.ts';
import { BuiltNode, MI, runningPod } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';
import { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';
import { screenRows } from '#test/fakes/program/screen-rows.ts';
import { beside, isWritten, type State } from '../support/agent-on-node.ts';
import { answerOf } from '../support/http-answer.ts';

const RUNNING = { running: {} };
const FIXED = { memory: '2Gi', cpu: '1' };
const ELASTIC = [{ memory: '200Mi' }, { memory: '1200Mi' }];

function pod(
  name: string,
  resources: readonly PlainRecord[],
  ...states: readonly PlainRecord[]
): PlainRecord {
  const containers = states.map((_, index) => container(`c${index}`, ...resources));
  const containerStatuses = states.map((state, index) => ({
    name: `c${index}`,
    containerID: `containerd://c${index}`,
    state,
  }));
  return runningPod(name, '', { spec: { containers }, status: { containerStatuses } });
}

/** The recommended setup with a throttling factor beside a kubelet, on the multi-generational LRU. `search` needs more than its memory.high of 1000Mi, so it starts relieved. */
async function healthyNode(mode: string, memoryQos: object = THROTTLING_SETUP) {
  const node = await BuiltNode.of({
    pods: [
      pod('ledger', [FIXED, FIXED], RUNNING),
      pod('search', ELASTIC, RUNNING),
      pod('pipeline', ELASTIC, { terminated: { exitCode: 0 } }, RUNNING, {
        waiting: { reason: 'PodInitializing' },
      }),
      pod('idler', [], RUNNING),
    ],
    usage: { 'ledger/c0': '1500Mi', 'search/c0': '1040Mi', 'pipeline/c1': '90Mi', 'idler/c0': '5Mi' },
  });
  await run('fake-tree', '--dir', node.root, '--kubelet-state', 'running');
  node.write({ 'sys/kernel/mm/lru_gen/enabled': '0x0007\n', 'proc/sys/kernel/osrelease': '6.12.9\n' });
  const socketPath = node.path('agent.sock');
  const head = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
  const settings = { ...head, mode, listen: `unix:${socketPath}`, memoryQos };
  node.write('etc/nodeqos/nodeqos.yaml', JSON.stringify(settings));
  const agent = new RunningNodeqos(['run', '--root', node.root, '--interval', '100ms']);
  onTestFinished(async () => {
    await agent.kill();
  });
  const isReady = (state: State): boolean =>
    mode === 'enforce' ? isWritten(state) : state.memoryQos !== null;
  const state = await agent.untilState(
    () => answerOf({ socketPath }, '/state', 'GET'),
    isReady,
    'its values',
  );
  expect(state.memoryQos?.missing).toBe(0);
  /** The output of a command. It is repeated if a busy agent has missed the command's deadline. */
  const ask = async (...args: readonly string[]): Promise<string> => {
    let text = '';
    await agent.until(async () => {
      const { status, stdout, stderr } = await beside([...args, '--root', node.root]);
      text = `${stdout}${stderr}status ${status}`;
      return !/does not answer|whose state is not known/.test(text);
    }, 'an answer');
    return text;
  };
  return { node, agent, ask };
}

const COMMANDS = [
  'status',
  'doctor',
  'plan',
  'check',
  'rank',
  'qos',
  'advise',
  'explain search',
  'explain pipeline',
  'top --count 1',
];

it.each(['enforce', 'dry-run'])(
  'a healthy node in %s mode has no warning in the log or in any command',
  async (mode) => {
    const { agent, ask } = await healthyNode(mode);
    for (const command of COMMANDS) {
      const text = await ask(...command.split(' '));
      expect(text, command).not.toMatch(/^ *warning\b|"warnings":\[\{/m);
      expect(text, command).toMatch(/status 0$/);
    }
    await agent.kill('SIGTERM');
    expect(`${agent.stdout}${agent.stderr}`).not.toMatch(/Z (?:warning|error|crit):/);
  },
);

it('plan keeps a memory.high that the running agent has raised, and lowers it once the agent is gone', async () => {
  const { agent, ask } = await healthyNode('enforce');
  expect(await ask('plan')).toMatch(/relieved: the agent has raised it from 1000Mi.*\n0 values to write/s);
  await agent.kill();
  expect(await ask('plan')).toMatch(/-> 1000Mi.*warning: default\/search \(c0\) is relieved/s);
});

it.each(['enforce', 'dry-run'])(
  'check, the start-up log and status give the same summary in %s mode',
  async (mode) => {
    const { agent, ask } = await healthyNode(mode);
    const summaryIn = (text: string) => /Mode: .*?Evictions: [^\n]*/s.exec(text)?.[0];
    const ofCheck = summaryIn(await ask('check'));
    expect(ofCheck).toContain(`Mode: ${mode}`);
    expect(summaryIn((await ask('status')).replaceAll('\n  ', ' '))).toBe(ofCheck);
    expect(summaryIn(agent.stdout.replaceAll(/^\S+ info: /gm, ''))).toBe(ofCheck);
  },
);

it('status and doctor begin with Memory QoS, and leave the evictions to the kubelet', async () => {
  const { node, ask } = await healthyNode('enforce');
  const cgroup = 'sys/fs/cgroup/kubepods/podledger/c0';
  node.edit(`${cgroup}/memory.stat`, (text) =>
    text.replace(/(?<=^workingset_refault_file )\d+/m, `${(70 * MI) / 4096}`),
  );
  for (const file of ['memory.events', 'memory.events.local'])
    node.edit(`sys/fs/cgroup/kubepods/burstable/podpipeline/c1/${file}`, (text) =>
      text.replace('high 0', 'high 31'),
    );
  const status = (await ask('status')).replaceAll('\n  ', ' ');
  expect(status.split('\n').slice(0, 15)).toEqual([
    `Memory QoS: reservation policy ${THROTTLING_SETUP.reservationPolicy}, throttling factor 0.8, protection safe`,
    expect.stringMatching(/^Protection: holds; no failures since the agent started watching at .* UTC$/),
    expect.stringMatching(/^Values: (\d+) of \1 match the plan$/),
    expect.stringMatching(/^Protected: 1.7Gi in pods and \d+Mi in system services$/),
    expect.stringMatching(/^Kept free: up to 491.5Mi above the kernel's watermarks/),
    expect.stringMatching(/^Most throttled: default\/pipeline \(c1\) 31 times[^;]*$/),
    expect.stringMatching(/^Most rereads: default\/ledger \(c0\) 70Mi[^;]*$/),
    '',
    expect.stringMatching(/^Agent: enforce, PID \d+, last tick [^;]+$/),
    'Mode: enforce',
    expect.stringMatching(/^Protects: the requests of .*, and system services$/),
    'Keeps memory free: yes, if the kernel needs and supports it',
    'Throttles: Burstable and BestEffort containers (memory.high), with a factor of 0.8',
    'Evictions: left to the kubelet',
    '',
  ]);
  expect(status).not.toMatch(/SIGNAL|evicted/);
  expect(await ask('status', '--all')).toMatch(/\nSIGNAL .*default\/search\s+would\s+be\s+evicted\s+first/s);
  expect(await ask('explain', 'pipeline')).not.toContain('nodeqos advise');
  const [, rows = ''] = (await ask('doctor', '--all')).split('\n\n');
  expect(rows.match(/(?<=^ {2}\w+ +)\S.*?(?= {2})/gm)?.slice(-2)).toEqual(['Drift repair', 'Evictions']);
});

it('status shows the signals once one is near its threshold', async () => {
  const { node, ask } = await healthyNode('enforce');
  node.edit('var/lib/kubelet/config.yaml', (text) =>
    JSON.stringify({ ...JSON.parse(text), evictionHard: { 'memory.available': '78%' } }),
  );
  expect(await ask('status')).toMatch(
    /Evictions: left to the kubelet\n\nSIGNAL .*\nmemory.available .* NEAR\n/s,
  );
});

it.each(['enforce', 'dry-run'])(
  'doctor, status and check each fit on a screen of 24 lines and 80 columns in %s mode',
  async (mode) => {
    const { ask } = await healthyNode(mode, { reservationPolicy: 'Soft', protection: 'safe' });
    for (const command of ['doctor', 'status', 'check']) {
      const text = await ask(command);
      expect(screenRows(text), text).toBeLessThanOrEqual(24);
    }
  },
);
