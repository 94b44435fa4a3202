import { describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { answerOf, BuiltNode, codesOf, GI, runningPod } from '../fakes/node/built-node.ts';
import { RecordingIo } from '../fakes/program/recording-io.ts';

const WEB = runningPod('web', '1Gi');
const DB = runningPod('db', '2Gi');

/** A node whose two pods are protected already. */
async function protectedNode(): Promise<BuiltNode> {
  const node = await BuiltNode.of({
    pods: [WEB, DB],
    kubelet: { memoryReservationPolicy: 'TieredReservation' },
  });
  await node.run('apply');
  return node;
}

describe('a pod list from another node', () => {
  const lists: readonly (readonly [string, (node: BuiltNode) => readonly string[]])[] = [
    ['other pods', (node) => ['--pods', node.list([runningPod('stranger', '5Gi')])]],
    ['no pod', (node) => ['--pods', node.list([])]],
    ['a wrong node name', () => ['--node-name', 'n2']],
  ];

  it.each(lists)('with %s is refused by apply and reported by the others', async (_, argumentsOf) => {
    const node = await protectedNode();
    const { status, stderr } = await node.run('apply', ...argumentsOf(node));
    expect(status).toBe(65);
    expect(stderr).toContain('nothing was written');
    expect(node.cgroupValue('memory.min')).toBe(3 * GI);
    for (const command of ['plan', 'rank', 'status']) {
      expect(codesOf(await node.ask(command, ...argumentsOf(node)))).toContain('pods-of-another-node');
    }
  });

  it.each([
    [
      [runningPod('stranger', '5Gi')],
      /memory.available: there is no usable list of pods: .* it is another node's/,
    ],
    [[], /memory.available: the pod list contains none of the pods that run on this node/],
  ])('is the reason that the agent gives for evicting no pod: %#', async (pods, why) => {
    const node = await BuiltNode.of({
      pods: [WEB, DB],
      kubelet: { evictionHard: { 'memory.available': '15Gi' } },
    });
    node.evictAsKubelet();
    const io = new RecordingIo();
    const agent = runProgram(['run', '--root', node.root, '--listen', 'none', '--pods', node.list(pods)], io);
    try {
      await expect.poll(() => io.stdout + io.stderr).toMatch(why);
    } finally {
      io.stop.abort();
      await agent;
    }
  });

  it('is not suspected if the list is empty and nothing runs on the node any more', async () => {
    const node = await protectedNode();
    for (const pod of ['web', 'db']) {
      node.edit(`sys/fs/cgroup/kubepods/burstable/pod${pod}/cgroup.events`, () => 'populated 0\n');
    }
    expect((await node.run('apply', '--pods', node.list([]))).status).toBe(0);
    expect(node.cgroupValue('memory.min')).toBe(0);
  });
});

describe('an incomplete pod list', () => {
  it.each([['plan'], ['apply'], ['rank'], ['status'], ['explain', 'web']])(
    'is reported by %s',
    async (...command) => {
      const node = await protectedNode();
      expect(codesOf(await node.ask(...command))).not.toContain('pods-not-listed');
      const codes = codesOf(await node.ask(...command, '--pods', node.list([WEB])));
      expect(codes).toContain('pods-not-listed');
      expect(codes).not.toContain('pods-of-another-node');
    },
  );

  it.each([true, false])('is reported by the agent with memoryQos.enabled: %s', async (enabled) => {
    const node = await protectedNode();
    const config = node.json('nodeqos.json', {
      apiVersion: 'nodeqos.dev/v1alpha1',
      kind: 'NodeQosConfiguration',
      memoryQos: { enabled },
    });
    const records = await node.tick('--config', config, '--pods', node.list([WEB]));
    expect(records.filter(({ part }) => part === 'unlisted')).toMatchObject([{ over: false }]);
  });

  it('is the reason why rank names no victim', async () => {
    const node = await protectedNode();
    node.evictAsKubelet();
    expect((await node.run('rank')).stdout).not.toContain('incomplete');
    expect((await node.run('rank', '--pods', node.list([WEB]))).stdout).toContain(
      'no pod would be evicted: the pod list is incomplete',
    );
  });

  it('is reported by record, and by a replay of its trace', async () => {
    const node = await protectedNode();
    const trace = node.scratch.path('trace.jsonl');
    const recorded = await node.run('record', '--out', trace, '--duration', '0s', '--pods', node.list([WEB]));
    for (const { warnings } of [recorded, await node.replay(trace)]) {
      expect(warnings.join()).toContain('1 pod runs here that is not in the list');
    }
  });

  it('is detected offline by comparing it with the pods in a summary', async () => {
    const node = await protectedNode();
    const summary = node.json('summary.json', {
      node: {},
      pods: ['web', 'db'].map((uid) => ({ podRef: { uid } })),
    });
    const ranking = await answerOf(
      'rank',
      '--offline',
      '--pods',
      node.list([WEB]),
      '--stats',
      `summary:${summary}`,
    );
    expect(codesOf(ranking)).toContain('pods-not-listed');
  });

  it('makes neither apply nor the script from plan lower any protection', async () => {
    const node = await protectedNode();
    const pods = ['--pods', node.list([runningPod('web', '512Mi')])];
    expect((await node.run('plan', '-o', 'sh', ...pods)).stdout).not.toContain('printf');
    const { status, warnings } = await node.run('apply', ...pods);
    expect(status).toBe(0);
    expect(warnings.join()).toContain('5 values of memory.min and memory.low are not lowered');
    const files = ['memory.min', 'memory.low', 'burstable/memory.low', 'burstable/podweb/memory.low'];
    expect(files.map((file) => node.cgroupValue(file) / GI)).toEqual([3, 3, 3, 1]);
  });

  it('still lets apply raise protection', async () => {
    const node = await protectedNode();
    await node.run('apply', '--pods', node.list([runningPod('web', '4Gi')]));
    expect(node.cgroupValue('memory.min')).toBe(4 * GI);
  });

  it('is not suspected if a running pod is listed as finished, so protection is lowered', async () => {
    const node = await protectedNode();
    await node.run(
      'apply',
      '--pods',
      node.list([WEB, runningPod('db', '2Gi', { status: { phase: 'Failed' } })]),
    );
    expect(node.cgroupValue('memory.min')).toBe(GI);
  });
});
