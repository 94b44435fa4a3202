import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { container, sidecar } from '../fakes/cluster/pods.ts';
import { BuiltNode, codesOf, GI, runningPod } from '../fakes/node/built-node.ts';

const SHORT = { evictionHard: { 'memory.available': '15Gi' }, enforceNodeAllocatable: ['none'] };
const PODS = [runningPod('web', '1Gi'), runningPod('db', '1Gi')];

/** A node of 16Gi with these working sets, in its tree, in a summary and in a trace. */
async function measured(nodeBytes: number, dbBytes: number) {
  const node = await BuiltNode.of({
    hasKubelet: true,
    pods: PODS,
    usage: { 'web/app': '2Gi', 'db/app': '1Gi' },
    kubelet: SHORT,
  });
  node.edit('sys/fs/cgroup/memory.stat', () => `anon ${nodeBytes}\nfile 0\ninactive_file 0\n`);
  node.edit('sys/fs/cgroup/kubepods/burstable/poddb/memory.current', () => `${dbBytes}\n`);
  const available = 16 * GI - nodeBytes;
  const used = Object.entries({ web: 2 * GI, db: dbBytes });
  const summary = node.json('summary.json', {
    node: { memory: { availableBytes: available, workingSetBytes: nodeBytes } },
    pods: used.map(([uid, workingSetBytes]) => ({ podRef: { uid }, memory: { workingSetBytes } })),
  });
  const trace = node.json('given.jsonl', {
    atMs: 0,
    signals: { 'memory.available': { available, capacity: 16 * GI } },
    pods: PODS,
    usage: Object.fromEntries(used.map(([uid, memoryWorkingSetBytes]) => [uid, { memoryWorkingSetBytes }])),
  });
  return { node, sources: ['cgroup', `summary:${summary}`], trace };
}

describe('a working set of more than twice the memory', () => {
  it('of the node meets no threshold in any command', async () => {
    const { node, sources, trace } = await measured(33 * GI, GI);
    for (const source of sources) {
      const status = await node.ask('status', '--stats', source);
      expect(status.signals.map(({ signal }) => signal)).not.toContain('memory.available');
      expect(status).toMatchObject({ conditions: [] });
      expect(codesOf(status)).toContain('impossible-reading');
      expect(codesOf(await node.ask('rank', '--stats', source))).toContain('impossible-reading');
      expect(await node.eviction('--stats', source)).toBeUndefined();
    }
    const { stdout, warnings } = await node.replay(trace);
    expect(JSON.parse(stdout)).toMatchObject({ conditions: [], evict: null });
    expect(warnings.join()).toContain('cannot be right');
    expect((await node.replay(trace, '--compat', 'kubelet')).stdout).toContain('"name":"web"');
  });

  it.each([
    ['of a pod leaves it unmeasured in every command', 33 * GI, 'web'],
    ['is required to discard a reading: a pod at exactly twice the memory is still measured', 32 * GI, 'db'],
  ])('%s', async (_, dbBytes, name) => {
    const { node, sources, trace } = await measured(32 * GI, dbBytes);
    for (const source of sources) {
      const { order } = await node.ask('rank', '--stats', source);
      expect(order.find(({ usage }) => usage !== null)?.name).toBe(name);
      expect(await node.eviction('--stats', source)).toMatchObject({ name });
    }
    expect(JSON.parse((await node.replay(trace)).stdout)).toMatchObject({ evict: { name } });
  });
});

describe('the eviction message, with statistics of the cgroup tree', () => {
  it.each(['containerd', 'cri-o'])('names the containers over their requests under %s', async (runtime) => {
    const spec = { initContainers: [sidecar('proxy', { memory: '64Mi' })] };
    const status = {
      initContainerStatuses: [{ name: 'proxy', containerID: `${runtime}://${'a'.repeat(64)}` }],
    };
    const node = await BuiltNode.of({
      hasKubelet: true,
      pods: [runningPod('mesh', '512Mi', { spec, status })],
      usage: { 'mesh/proxy': '2Gi', 'mesh/app': '100Mi' },
      kubelet: SHORT,
    });
    const message = (await node.eviction())?.['message'];
    expect(message).toContain('Container proxy was using 2Gi, request is 64Mi,');
    expect(message).not.toContain('Container app');
  });

  it('prints a pod-level request without the overhead', async () => {
    const spec = {
      resources: { requests: { memory: '1Gi' } },
      overhead: { memory: '100Mi' },
      containers: [container('app')],
    };
    const node = await BuiltNode.of({
      hasKubelet: true,
      pods: [runningPod('vm', '', { spec })],
      usage: { 'vm/app': '2Gi' },
      kubelet: SHORT,
    });
    expect((await node.eviction())?.['message']).toMatch(/Pod vm was using \w+, request is 1Gi,/);
  });
});

describe('process IDs', () => {
  it('are ranked by task count, and by process count in kubelet mode', async () => {
    const node = await BuiltNode.of({ pods: [runningPod('jvm', '1Gi'), runningPod('shell', '1Gi')] });
    const tier = 'sys/fs/cgroup/kubepods/burstable';
    const processes = node.cgroupValue('burstable/podjvm/pids.current');
    node.edit(`${tier}/podjvm/pids.current`, () => '500\n');
    node.edit(`${tier}/podshell/cgroup.procs`, () => '7\n8\n9\n');
    node.edit(`${tier}/podshell/pids.current`, () => `${processes + 3}\n`);
    const rank = ['rank', '--signal', 'pid.available'];
    const shell = { name: 'shell', usage: processes + 3 };
    const { order } = await node.ask(...rank);
    expect(order).toMatchObject([{ name: 'jvm', usage: 500 }, shell]);
    expect(order[0]?.why).toContain(`runs 500 threads in ${processes} process`);
    expect((await node.askCapture(...rank, '--compat', 'kubelet')).order).toMatchObject([
      shell,
      { name: 'jvm', usage: processes },
    ]);
    await node.replayed();
    expect(readFileSync(node.scratch.path('trace.jsonl'), 'utf8')).toContain(
      `"processCount":${processes},"taskCount":500`,
    );
  });
});
