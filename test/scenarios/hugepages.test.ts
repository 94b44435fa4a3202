import { describe, expect, it } from 'vitest';
import { hugepageReservation, observeMachine, readMeminfo } from '#agent/observe/node/machine.ts';
import { openRoot } from '#agent/observe/node/root.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { live, rising } from '../fakes/eviction/growing-pods.ts';
import { type Answer, answerOf, BuiltNode, GI, runningPod } from '../fakes/node/built-node.ts';

const EIGHT_GI = 'Hugetlb: 8388608 kB';
const NODE = {
  apiVersion: 'v1',
  kind: 'Node',
  metadata: { name: 'n1' },
  status: { capacity: { memory: '16Gi', 'hugepages-1Gi': '6Gi', 'hugepages-2Mi': '2Gi' } },
};

/** A node of 16Gi with a working set of 7Gi and a hard threshold of 2Gi. */
async function nodeWith(meminfo: string, kubelet: PlainRecord = {}): Promise<BuiltNode> {
  const node = await BuiltNode.of({
    pods: [runningPod('web', '1Gi')],
    usage: { 'web/app': '6Gi' },
    kubelet: { evictionHard: { 'memory.available': '2Gi' }, ...kubelet },
  });
  node.edit('proc/meminfo', () => `MemTotal: 16777216 kB\nHugepagesize: 2048 kB\n${meminfo}\n`);
  node.edit('sys/fs/cgroup/memory.stat', () => `anon ${7 * GI}\nfile 0\ninactive_file 0\n`);
  return node;
}

function summary(node: BuiltNode, availableBytes: number): readonly string[] {
  const pods = [{ podRef: { uid: 'web' }, memory: { workingSetBytes: 6 * GI } }];
  const memory = { availableBytes, workingSetBytes: 7 * GI };
  return ['--stats', `summary:${node.json('summary.json', { node: { memory }, pods })}`];
}

function available({ signals }: Answer): number | undefined {
  return signals.find(({ signal }) => signal === 'memory.available')?.available;
}

describe('memory.available on a node with huge pages', () => {
  it.each([
    ['excludes the default size on a kernel without a total', 'HugePages_Total: 4096', GI],
    ['excludes all sizes, each once', `HugePages_Total: 1024\n${EIGHT_GI}`, GI],
    ['is not made negative by them', 'Hugetlb: 12582912 kB', 0],
    ['is unchanged by empty pools', 'HugePages_Total: 0\nHugetlb: 0 kB', 9 * GI],
  ])('%s', async (_, meminfo, bytes) => {
    const node = await nodeWith(meminfo);
    expect(available(await node.ask('status'))).toBe(bytes);
  });

  it('is the same for the agent, a trace and a capture, and allocatable excludes them too', async () => {
    const node = await nodeWith(`HugePages_Total: 0\n${EIGHT_GI}`);
    expect(await node.eviction()).toMatchObject({ name: 'web', available: GI });
    expect(await node.replayed()).toMatchObject({ evict: { name: 'web' } });
    expect(available(await node.askCapture('status'))).toBe(GI);
    expect(await node.ask('plan')).toMatchObject({ node: { statusAllocatableBytes: 6 * GI } });
  });

  it('includes them if the feature gate HugepageAwareEviction is false, and recognises that gate', async () => {
    const node = await nodeWith(EIGHT_GI, { featureGates: { HugepageAwareEviction: false } });
    expect(available(await node.ask('status'))).toBe(9 * GI);
    expect(available(await node.ask('status', ...summary(node, 9 * GI)))).toBe(9 * GI);
    expect(await node.eviction()).toBeUndefined();
    expect(JSON.stringify((await node.ask('check')).warnings)).not.toContain('Hugepage');
  });

  it.each([
    ['has not subtracted them', 9 * GI],
    ['has subtracted them', GI],
  ])('excludes them exactly once, given the summary of a kubelet that %s', async (_, reported) => {
    const node = await nodeWith(EIGHT_GI);
    const stats = summary(node, reported);
    const offline = ['--offline', '--node', node.json('node.json', NODE)];
    expect(available(await node.ask('status', ...stats))).toBe(GI);
    expect(available(await answerOf('status', ...offline, ...stats))).toBe(GI);
    expect(await node.eviction(...stats)).toMatchObject({ available: GI });
    expect(await node.replayed(...stats)).toMatchObject({ evict: { name: 'web' } });
  });

  it('is not adjusted in the summary of another machine', async () => {
    const node = await nodeWith(EIGHT_GI);
    expect(available(await node.ask('status', ...summary(node, 11 * GI)))).toBe(11 * GI);
  });

  it.each([
    ['goes by the Node where the kernel has no total', 'HugePages_Total: 1024', GI],
    ["goes by the kernel's total where the Node is stale", 'Hugetlb: 0 kB', 9 * GI],
  ])('%s', async (_, meminfo, bytes) => {
    const node = await nodeWith(meminfo);
    expect(available(await node.ask('status', '--node', node.json('node.json', NODE)))).toBe(bytes);
  });

  it('tracks huge page pools that are resized after the start', async () => {
    const node = await nodeWith(EIGHT_GI);
    const root = await openRoot({ root: node.root, cgroupRoot: undefined });
    const atStart = observeMachine(root);
    node.edit('proc/meminfo', (text) => text.replace(EIGHT_GI, 'Hugetlb: 1048576 kB'));
    expect(hugepageReservation(readMeminfo(root.files), atStart)?.reservedBytes).toBe(BigInt(GI));
  });
});

it.each([
  ['1.34', []],
  ['1.37', ['burst']],
])(
  'protect measures the distance to the threshold as kubelet %s counts huge pages',
  async (version, dead) => {
    const record = await (await nodeWith(EIGHT_GI)).eviction(`--kubelet-version=${version}`);
    const { kubeletHugepagesBytes = 0 } = record as { kubeletHugepagesBytes?: number };
    const reading = () => ({ kubeletHugepagesBytes: BigInt(kubeletHugepagesBytes) });
    expect(live({ left: 500, reading, pods: { burst: { holds: rising(20, 0, 420) } } }).dead).toEqual(dead);
  },
);
