import { mkdirSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { memoryPoll } from '#agent/decide/pacing/memory-poll.ts';
import { nodeReader } from '#agent/observe/node/node-reader.ts';
import { openRoot } from '#agent/observe/node/root.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { hard } from '../fakes/eviction/eviction.ts';
import { live, rising } from '../fakes/eviction/growing-pods.ts';
import { MI } from '../fakes/eviction/ranking.ts';
import { type Answer, BuiltNode, GI, runningPod } from '../fakes/node/built-node.ts';
import { tickRecord } from '../fakes/program/tick-records.ts';

function honest(node: BuiltNode): string {
  const head = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
  return `--config=${node.json('honest.json', { ...head, eviction: { availability: 'honest' } })}`;
}

describe('the ZFS ARC', () => {
  /** MemAvailable is 1Gi, a third of the threshold. */
  async function nodeWith(arcstats: string): Promise<BuiltNode> {
    const node = await BuiltNode.of({
      pods: [runningPod('db', '1Gi')],
      usage: { 'db/app': '2Gi' },
      kubelet: { evictionHard: { 'memory.available': '3Gi' } },
    });
    node.edit('proc/meminfo', (text) => text.replace(/^MemAvailable:.*/m, 'MemAvailable: 1048576 kB'));
    mkdirSync(`${node.root}/proc/spl/kstat/zfs`, { recursive: true });
    writeFileSync(`${node.root}/proc/spl/kstat/zfs/arcstats`, `name type data\n${arcstats}`);
    return node;
  }
  const stats = (sizeBytes: number) =>
    `c_min      4    ${GI}\nl2_size    4    ${99 * GI}\nsize       4    ${sizeBytes}\n`;
  const memoryIn = ({ signals }: Answer) => signals.find(({ signal }) => signal === 'memory.available');

  it('counts as available above its minimum size, on the node and in a capture', async () => {
    const node = await nodeWith(stats(11 * GI));
    expect(await node.eviction(honest(node))).toBeUndefined();
    for (const answer of [await node.ask('status'), await node.askCapture('status')])
      expect(memoryIn(answer)).toMatchObject({ honestBytes: 11 * GI, arcBytes: 10 * GI });
    node.evictAsKubelet();
    expect((await node.run('status')).stdout).toContain('MemAvailable misses 10Gi');
  });

  it.each([
    ['below its minimum', stats(GI / 2)],
    ['without a minimum', `size 4 ${11 * GI}\n`],
  ])('adds nothing to available memory %s', async (_, arcstats) => {
    const node = await nodeWith(arcstats);
    expect(await node.eviction(honest(node))).toMatchObject({ name: 'db', honestBytes: GI });
  });

  it('is included both in the polled amount and in the baseline that it is compared with', async () => {
    const root = await openRoot({ root: (await nodeWith(stats(11 * GI))).root });
    const pods = { read: () => ({ pods: [], ageMs: 0 }) };
    const reader = nodeReader({
      root,
      layout: cgroupLayout('cgroupfs', '/'),
      machine: { pageSizeBytes: 4096 },
      pods,
    });
    expect(reader.memAvailableBytes?.()).toBe(BigInt(11 * GI));
    const reading = {
      available: BigInt(4 * GI),
      capacity: BigInt(16 * GI),
      arcBytes: BigInt(10 * GI),
      source: '',
    };
    const record = tickRecord({
      readings: new Map([['memory.available', reading]]),
      memAvailableBytes: BigInt(GI),
      nextInMs: 1000,
    });
    const thresholds = [
      { threshold: hard('memory.available', '3Gi'), met: false, metSinceMs: undefined, inGrace: false },
    ];
    expect(memoryPoll({ ...record, decision: { ...record.decision, thresholds } })?.startBytes).toBe(
      BigInt(11 * GI),
    );
  });
});

describe.each([
  ['slab_reclaimable', 'reclaimable slab'],
  ['hugetlb', 'huge pages'],
])('%s of a pod', (key, words) => {
  async function built(): Promise<BuiltNode> {
    const node = await BuiltNode.of({
      hasKubelet: true,
      pods: [runningPod('other', '1Gi'), runningPod('leak', '1Gi')],
      usage: { 'other/app': '8704Mi', 'leak/app': '5Gi' },
      kubelet: { evictionHard: { 'memory.available': '8Gi' } },
    });
    node.edit('sys/fs/cgroup/kubepods/burstable/podother/memory.stat', (text) => `${key} ${8 * GI}\n${text}`);
    return node;
  }

  it('does not count in the ranking with eviction.availability: honest', async () => {
    const node = await built();
    const { order } = await node.ask('rank', honest(node));
    expect(order.map(({ name }) => name)).toEqual(['leak', 'other']);
    expect(order[1]?.why).toContain(`(not counting 8Gi of ${words})`);
    expect(await node.eviction(honest(node))).toMatchObject({ name: 'leak' });
  });

  it('counts under protect only if it is slab in use', async () => {
    const node = await built();
    mkdirSync(`${node.root}/proc/sys/fs`, { recursive: true });
    writeFileSync(`${node.root}/proc/sys/fs/dentry-state`, '4000000 1000 45 0 0 0\n');
    const first = async (option: string) => (await node.ask('rank', option)).order[0]?.name;
    expect(await first('--profile=protect')).toBe(key === 'hugetlb' ? 'leak' : 'other');
    expect(await first(honest(node))).toBe('leak');
  });

  it("counts in the kubelet's ranking", async () => {
    const node = await built();
    const { order } = await node.ask('rank');
    expect(order.map(({ name }) => name)).toEqual(['other', 'leak']);
    expect(order[0]?.why).toContain(`(8Gi of it ${words})`);
    expect((await node.run('rank', '--compat', 'kubelet')).stdout).not.toContain(words);
  });
});

it("the services' mapped code counts as page cache in use, so that nodeqos still acts before the kubelet", async () => {
  const node = await BuiltNode.of({
    hasKubelet: true,
    pods: [runningPod('db', '1Gi')],
    usage: { 'db/app': '2Gi' },
    kubelet: { evictionHard: { 'memory.available': '15Gi' }, enforceNodeAllocatable: ['none'] },
  });
  mkdirSync(`${node.root}/sys/fs/cgroup/system.slice`, { recursive: true });
  writeFileSync(`${node.root}/sys/fs/cgroup/system.slice/memory.low`, '0');
  writeFileSync(
    `${node.root}/sys/fs/cgroup/system.slice/memory.stat`,
    `active_file ${800n * MI}\nfile_mapped ${600n * MI}\n`,
  );
  const bytes = BigInt(((await node.eviction()) as { servicesCacheBytes?: number }).servicesCacheBytes ?? 0);
  expect(bytes / MI).toBe(600n);
  const reading = (left: bigint) => ({
    available: left - bytes,
    activeCacheBytes: bytes,
    servicesCacheBytes: bytes,
  });
  const { evicted } = live({ left: 1200, reading, pods: { leaker: { holds: rising(20) } } });
  expect(evicted[0]?.left).toBeGreaterThan(700);
});
