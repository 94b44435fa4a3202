import { describe, expect, it, onTestFinished } from 'vitest';
import { container } from '#test/fakes/cluster/pods.ts';
import { THROTTLING_SETTINGS } from '#test/fakes/memory-qos/throttling-setup.ts';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';
import { PATIENCE_MS, RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';
import { answerOf } from '../support/http-answer.ts';

const CAUSES = ['limit', 'throttled', 'within-request', 'beyond-request'];
const LIMITED = { containers: [container('app', { memory: '400Mi' }, { memory: '1Gi' })] };

function fourPods(): Promise<BuiltNode> {
  return BuiltNode.of({
    pods: CAUSES.map((name) => runningPod(name, '', { spec: LIMITED })),
    usage: Object.fromEntries(CAUSES.map((name) => [`${name}/app`, '200Mi'])),
  });
}

function started(...args: string[]): RunningNodeqos {
  const program = new RunningNodeqos(args);
  onTestFinished(async () => {
    await program.kill();
  });
  return program;
}

function enforcing(node: BuiltNode): RunningNodeqos {
  const own = `{apiVersion: nodeqos.dev/v1alpha1, kind: NodeQosConfiguration, ${THROTTLING_SETTINGS}}`;
  node.write('etc/nodeqos/nodeqos.yaml', own);
  return started('run', '--enforce', '--root', node.root, '--listen', `unix:${node.scratch.path('s')}`);
}

describe('fake-tree --reread', () => {
  it('gives a running agent each of the four causes, and restores the usage but not the counters at its end', async () => {
    const node = await fourPods();
    const usage = node.cgroupValue('memory.current');
    const agent = enforcing(node);
    await agent.until(() => node.cgroupValue('burstable/podthrottled/memory.low') > 0, 'protection');
    await agent.says(/wrote memory.high of default\/throttled/);
    const kernel = started(
      'fake-tree',
      '--dir',
      node.root,
      '--reread',
      CAUSES.map((one) => `${one}=${one}`).join(),
    );
    const series = async (): Promise<readonly string[]> => {
      const { text } = await answerOf({ socketPath: node.scratch.path('s') }, '/metrics', 'GET');
      const lines = text
        .split('\n')
        .filter((line) => line.startsWith('nodeqos_container_memory_reread_bytes_total{'));
      return lines
        .map((line) => `${/pod="(.*?)"/.exec(line)?.[1]}=${/cause="(.*?)"/.exec(line)?.[1]}`)
        .sort();
    };
    await expect
      .poll(series, { timeout: PATIENCE_MS, interval: 500 })
      .toEqual(CAUSES.map((one) => `${one}=${one}`).sort());
    expect(await kernel.kill('SIGINT')).toEqual({ code: 0, signal: null });
    await run('fake-tree', '--dir', node.root);
    expect(node.cgroupValue('memory.current')).toBe(usage);
    expect(node.read('sys/fs/cgroup/kubepods/memory.stat')).toMatch(/^workingset_refault_file [1-9]/m);
  });

  it('refuses beyond-request for a container whose limit equals its request', async () => {
    const spec = { containers: [container('app', { memory: '1Gi' }, { memory: '1Gi' })] };
    const node = await BuiltNode.of({ pods: [runningPod('db', '', { spec })] });
    const { status, stderr } = await run('fake-tree', '--dir', node.root, '--reread', 'db=beyond-request');
    expect([status, stderr]).toEqual([65, expect.stringContaining('keeps it within its request')]);
  });

  it.each([
    ['free', 64, 'write POD=CAUSE, with one of limit, throttled'],
    ['free=slow', 64, 'write POD=CAUSE'],
    ['other=limit', 65, 'no such pod runs'],
    ['free=limit', 65, 'it has no memory limit'],
    ['free=throttled', 65, 'it has no memory.high'],
    ['free=within-request', 65, 'it has no memory request'],
  ])('%s is refused for a pod without resources', async (option, status, message) => {
    const node = await BuiltNode.of({
      pods: [runningPod('free', '', { spec: { containers: [{ name: 'app' }] } })],
    });
    expect(await run('fake-tree', '--dir', node.root, '--reread', option)).toMatchObject({
      status,
      stderr: expect.stringContaining(message),
    });
  });
});

describe('fake-tree --full', () => {
  const freeMib = (node: BuiltNode): number =>
    Number(/MemFree: +(\d+)/.exec(node.read('proc/meminfo'))?.[1]) / 1024;

  it('with the multi-generational LRU makes the agent reclaim the idle page cache', async () => {
    const node = await fourPods();
    await run('fake-tree', '--dir', node.root, '--lru', 'multi-generational', '--full');
    const request = (): string => node.read('sys/fs/cgroup/user.slice/session-1.scope/memory.reclaim');
    await enforcing(node).until(() => request() !== '', 'a request to reclaim');
    expect(request()).toMatch(/^\d+/);
  });

  it('lasts, like --lru, until an option changes it', async () => {
    const node = await fourPods();
    const free = freeMib(node);
    await run('fake-tree', '--dir', node.root, '--lru', 'multi-generational', '--full');
    await run('fake-tree', '--dir', node.root);
    expect([Math.round(freeMib(node)), node.read('sys/kernel/mm/lru_gen/enabled')]).toEqual([82, '0x0007\n']);
    await run('fake-tree', '--dir', node.root, '--lru', 'classic', '--no-full');
    expect([freeMib(node), node.read('sys/kernel/mm/lru_gen/enabled')]).toEqual([free, '0x0000\n']);
  });
});
