import { describe, expect, it } from 'vitest';
import { resolvePriority } from '#agent/decide/pods/priority.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container, podDocument } from '../fakes/cluster/pods.ts';
import { type Answer, BuiltNode, codesOf, runningPod } from '../fakes/node/built-node.ts';
import { type ProgramRun, run } from '../fakes/program/run-command.ts';

const SHORT = { evictionHard: { 'memory.available': '15Gi' } };
const NODE = {
  apiVersion: 'v1',
  kind: 'Node',
  metadata: { name: 'n1' },
  status: { allocatable: { memory: '1000Mi', 'ephemeral-storage': '1Gi', pods: 9 } },
};

function names({ order }: Answer): readonly string[] {
  return order.map(({ name }) => name);
}

/** What the scheduler's preemption, the kubelet's preemption and its admission answer a new pod of 500Mi beside this one. */
async function answersTo(spec: PlainRecord, there: PlainRecord): Promise<readonly ProgramRun[]> {
  const files = await BuiltNode.of({ pods: [] });
  const pod = files.json(
    'pod.json',
    podDocument({ name: 'new', spec: { containers: [container('app', { memory: '500Mi' })], ...spec } }),
  );
  const [node, pods] = [files.json('node.json', NODE), files.list([there])];
  const preempt = ['preempt', '--snapshot', node, pods, pod, '--pod', 'default/new'];
  return [
    await run(...preempt),
    await run(...preempt, '--kubelet', 'n1'),
    await run('admit', '--pod', pod, '--node', node, '--pods', pods),
  ];
}

describe.each([
  ['system-node-critical', 2_000_001_000],
  ['system-cluster-critical', 2_000_000_000],
])('the class %s, without a priority value or a PriorityClass object,', (priorityClassName, priority) => {
  it('makes a pod critical', async () => {
    const pods = [runningPod('agent', '1Mi', { spec: { priorityClassName } }), runningPod('web', '1Mi')];
    const node = await BuiltNode.of({
      hasKubelet: true,
      pods,
      usage: { 'agent/app': '2Gi', 'web/app': '1Gi' },
      kubelet: SHORT,
    });
    const list = ['--pods', node.list(pods)];
    expect(await node.ask('qos', ...list)).toMatchObject({ pods: [{ priority, critical: true }, {}] });
    expect(codesOf(await node.ask('rank', ...list))).not.toContain('priority-not-resolved');
    expect(await node.eviction(...list)).toMatchObject({ name: 'web' });
  });

  it('lets a pod preempt', async () => {
    const answers = await answersTo(
      { priorityClassName },
      runningPod('web', '900Mi', { spec: { priority: 50 } }),
    );
    expect(answers.map(({ status }) => status)).toEqual([0, 0, 0]);
  });

  it('is resolved for a group too', () => {
    const resolved = resolvePriority({ priorityClassName }, { called: () => 'PodGroup', isNew: true }, []);
    expect(resolved).toMatchObject({ value: { priority }, warnings: [] });
  });
});

describe('a PriorityClass that is missing from the input', () => {
  const spec = { priorityClassName: 'gold' };

  it('ranks a pod after those of known priority, but before any within its request if it exceeds its own', async () => {
    const node = await BuiltNode.of({
      hasKubelet: true,
      pods: [
        runningPod('gold-over', '1Gi', { spec }),
        runningPod('gold-within', '1Gi', { spec }),
        runningPod('known-over', '1Gi', { spec: { priority: 1000 } }),
        runningPod('known-within', '1Gi', { spec: { priority: 5 } }),
      ],
      usage: {
        'gold-over/app': '5Gi',
        'gold-within/app': '900Mi',
        'known-over/app': '2Gi',
        'known-within/app': '1Mi',
      },
      kubelet: SHORT,
    });
    const ranking = await node.ask('rank');
    expect(names(ranking)).toEqual(['known-over', 'gold-over', 'known-within', 'gold-within']);
    expect(ranking.order[1]?.why).toContain('priority unknown (class gold)');
    expect(codesOf(ranking)).toContain('priority-not-resolved');
    expect(names(await node.ask('rank', '--signal', 'pid.available')).slice(0, 2)).toEqual([
      'known-within',
      'known-over',
    ]);
    expect(names(await node.ask('rank', '--compat', 'kubelet'))[0]).toBe('gold-over');
    expect(await node.eviction()).toMatchObject({ name: 'known-over' });
    expect(await node.replayed()).toMatchObject({ evict: { name: 'known-over' } });
  });

  it('is refused for the pod that preempt and admit are asked about', async () => {
    for (const { status, stderr } of await answersTo(spec, runningPod('web', '1Mi'))) {
      expect([status, stderr]).toEqual([65, expect.stringContaining('no PriorityClass gold')]);
    }
  });

  it('is refused for a pending member of a group', async () => {
    const files = await BuiltNode.of({ pods: [] });
    const group = {
      apiVersion: 'scheduling.k8s.io/v1beta1',
      kind: 'PodGroup',
      metadata: { name: 'job' },
      spec: { schedulingPolicy: { gang: { minCount: 1 } } },
    };
    const member = podDocument({
      spec: { ...spec, containers: [{ name: 'c' }], schedulingGroup: { podGroupName: 'job' } },
    });
    const { status, stderr } = await run(
      'preempt',
      '--snapshot',
      files.list([NODE, group, member]),
      '--group',
      'default/job',
    );
    expect([status, stderr]).toEqual([65, expect.stringContaining('no PriorityClass gold')]);
  });
});

describe("the kubelet's preemption for a critical pod, unlike the scheduler's,", () => {
  const priorityClassName = 'system-node-critical';

  it.each([
    ['0', [0, 1, 1]],
    ['1Mi', [0, 0, 0]],
  ])('counts overhead as freed only if the pod has a request above 0: %s', async (request, statuses) => {
    const answers = await answersTo(
      { priorityClassName },
      runningPod('vm', request, { spec: { overhead: { memory: '600Mi' } } }),
    );
    expect(answers.map(({ status }) => status)).toEqual(statuses);
  });

  it("counts only the resources that a pod's pod-level resources declare", async () => {
    const containers = [container('app', { 'ephemeral-storage': '1Gi' })];
    const there = runningPod('web', '', { spec: { resources: { requests: { memory: '1Mi' } }, containers } });
    expect((await answersTo({ priorityClassName, containers }, there)).map(({ status }) => status)).toEqual([
      0, 1, 1,
    ]);
  });
});
