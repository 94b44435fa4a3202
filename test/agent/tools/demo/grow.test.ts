import { describe, expect, it } from 'vitest';
import { buildFakeTree } from '#agent/tools/demo/fake-tree-command.ts';
import { containerNamed, growUntilEviction } from '#agent/tools/demo/grow.ts';
import { SimulatedKernel } from '#agent/tools/demo/simulated-kernel.ts';
import { BuiltNode, GI, runningPod } from '#test/fakes/node/built-node.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';
import { run } from '#test/fakes/program/run-command.ts';

const LIMITED = {
  containers: [{ name: 'app', resources: { requests: { memory: '1Gi' }, limits: { memory: '2Gi' } } }],
};
const TIER = 'sys/fs/cgroup/kubepods/burstable';

function twoPods(): Promise<BuiltNode> {
  const pods = [runningPod('web', '1Gi'), runningPod('db', '1Gi', { spec: LIMITED })];
  return BuiltNode.of({ pods, usage: { 'web/app': '3Gi', 'db/app': '1Gi' } });
}

/** Grows a pod without waiting, and calls `onStep` after each step. Returns the output. */
async function grown(node: BuiltNode, name: string, onStep?: (io: RecordingIo) => void): Promise<string> {
  const io = new RecordingIo();
  const inputs = buildFakeTree({ dir: node.root }, io);
  const sleep = (): Promise<void> => {
    onStep?.(io);
    return Promise.resolve();
  };
  await growUntilEviction(new SimulatedKernel(node.root, inputs), containerNamed(name, inputs), io, {
    sleep,
  });
  return io.stdout;
}

describe('fake-tree on a fake node', () => {
  it('keeps the settings and usage that the options do not change', async () => {
    const node = await twoPods();
    await run('fake-tree', '--dir', node.root, '--memory-capacity', '8Gi', '--kernel', '5.15.0');
    expect(node.cgroupValue('burstable/podweb/memory.current') / GI).toBeCloseTo(3);
    await run('fake-tree', '--dir', node.root, '--pods', node.scratch.path('list.json'));
    expect(node.cgroupValue('memory.max')).toBe(8 * GI);
    expect(node.read('proc/sys/kernel/osrelease')).toBe('5.15.0\n');
  });

  it("lets a pod's main container grow, not its sidecar", async () => {
    const initContainers = [{ name: 'proxy', restartPolicy: 'Always' }];
    const node = await BuiltNode.of({
      pods: [runningPod('db', '1Gi', { spec: { ...LIMITED, initContainers } })],
    });
    const inputs = buildFakeTree({ dir: node.root }, new RecordingIo());
    expect(containerNamed('db', inputs)).toMatch(/db\/app$/);
  });

  it('refuses an unknown pod, and a new node without pods', async () => {
    const node = await twoPods();
    expect((await run('fake-tree', '--dir', node.root, '--grow', 'shop')).status).toBe(65);
    expect((await run('fake-tree', '--dir', node.scratch.path('new'), '--grow', 'web')).status).toBe(64);
  });
});

describe('a growing pod', () => {
  it('stops at its limit, with a hint', async () => {
    expect(await grown(await twoPods(), 'db')).toMatch(
      /reached its memory limit.*--memory-capacity.*back at 1Gi/s,
    );
  });

  it('takes the place of the page cache too, which comes back if no pod is evicted', async () => {
    const node = await twoPods();
    const before = node.read('proc/meminfo');
    const availableKib: number[] = [];
    await grown(node, 'web', () => {
      availableKib.push(Number(/^MemAvailable: +(\d+)/m.exec(node.read('proc/meminfo'))?.[1]));
    });
    expect([availableKib.at(-1), node.read('proc/meminfo')]).toEqual([0, before]);
  });

  it('does not grow while it is frozen', async () => {
    const node = await twoPods();
    node.write(`${TIER}/podweb/cgroup.freeze`, '1');
    const sizes = new Set([node.cgroupValue('memory.current')]);
    await grown(node, 'default/web', () => sizes.add(node.cgroupValue('memory.current')));
    expect(sizes.size).toBe(1);
  });

  it('returns to its former usage on an interrupt', async () => {
    const node = await twoPods();
    const before = node.read('proc/meminfo');
    await grown(node, 'default/web/app', ({ stop }) => {
      expect(node.read('proc/meminfo')).not.toBe(before);
      stop.abort();
    });
    expect(node.read('proc/meminfo')).toBe(before);
  });

  it('stops growing when any pod is killed, even by an eviction that began earlier', async () => {
    const node = await twoPods();
    node.write(`${TIER}/poddb/cgroup.kill`, '1');
    expect(await grown(node, 'web')).toContain('default/db is gone');
    expect(node.cgroupValue('memory.current') / GI).toBeCloseTo(3);
    expect((await node.ask('rank')).order).toMatchObject([{ name: 'web' }]);
  });
});
