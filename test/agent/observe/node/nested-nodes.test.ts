// What people reported about nodes that are containers, and about nodes with a past: the smallest node of each.

import { cpSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { startFakeKubelet } from '#agent/tools/demo/fake-kubelet.ts';
import { type Answer, BuiltNode, codesOf, GI, MI, runningPod } from '#test/fakes/node/built-node.ts';
import { nestedNode, setMemory } from '#test/fakes/node/nested-node.ts';

const PROTECT = ['--profile', 'protect'];
const CGROUPS = 'sys/fs/cgroup';
const EMPTY = 'populated 0\nfrozen 0\n';
const LIVE = 'populated 1\nfrozen 0\n';

interface Status extends Answer {
  readonly signals: readonly {
    readonly signal: string;
    readonly available: number;
    readonly capacity: number;
    readonly honestBytes?: number;
  }[];
}

/** memory.available in Mi. */
async function memoryOf(answer: Promise<Answer>) {
  const { signals } = (await answer) as Status;
  const {
    available = 0,
    capacity = 0,
    honestBytes = 0,
  } = signals.find(({ signal }) => signal === 'memory.available') ?? {};
  return { available: available / MI, capacity: capacity / MI, honest: honestBytes / MI };
}

async function checkOf(node: BuiltNode, id: string, ...argv: readonly string[]): Promise<string> {
  const { checks } = (await node.ask('doctor', ...argv)) as unknown as {
    readonly checks: readonly Readonly<Record<'id' | 'state' | 'found' | 'remedy', string>>[];
  };
  const check = checks.find((one) => one.id === id);
  return `${check?.state}: ${check?.found}; ${check?.remedy}`;
}

function messageOf({ warnings }: Answer, code: string): string | undefined {
  return warnings.find((one) => one.code === code)?.message;
}

function withSettings(node: BuiltNode, eviction: object): readonly string[] {
  return [
    '--config',
    node.json('nodeqos.json', { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration', eviction }),
  ];
}

describe('a node in a container whose limit the kubelet does not see', () => {
  it("reports the kubelet's memory.available, including kernel memory, and a corrected MemAvailable within the limit", async () => {
    const node = await nestedNode({ limit: 2048, anon: 1000, cache: 900, kernel: 100 });
    startFakeKubelet(node.root);
    const expected = { available: 16_384 - 1100, capacity: 16_384, honest: 948 };
    expect(await memoryOf(node.ask('status'))).toEqual(expected);
    expect(await memoryOf(node.askCapture('status'))).toEqual(expected);
    expect(await checkOf(node, 'node-container')).toMatch(
      /^warning: .* limit of 2Gi, and the kubelet counts with 16Gi/,
    );
    expect(await checkOf(node, 'node-container', ...PROTECT)).toMatch(/^ok/);
  });

  it.each([{ 'memory.available': '10%' }, { 'memory.available': '1Gi' }, { 'nodefs.available': '0%' }])(
    "evicts no pod under protect while idle, whatever the host's size or kernel, with evictionHard %j",
    async (evictionHard) => {
      const node = await nestedNode({ limit: 2048, anon: 1900, cache: 140 }, { evictionHard });
      expect((await node.run('status', ...PROTECT)).stdout.replace(/\s+/g, ' ')).toContain(
        "memory.available is 200Mi: the kubelet has none under the limit of the node's container, and the margin for 2Gi",
      );
      expect(await node.eviction(...PROTECT)).toBeUndefined();
    },
  );

  it('evicts under protect before a kubelet whose threshold lies within the limit', async () => {
    const evictionHard = { 'memory.available': '1Gi' };
    const node = await nestedNode({ limit: 16_000, anon: 15_700, host: 400 }, { evictionHard });
    expect((await node.run('status', ...PROTECT)).stdout).toContain('memory.available is 960Mi');
    expect(await node.eviction(...PROTECT)).toMatchObject({ name: 'web' });
  });

  it("computes a percentage threshold from the container's limit under availability: honest", async () => {
    const node = await nestedNode({ limit: 2048, anon: 1700 });
    const settings = withSettings(node, {
      availability: 'honest',
      thresholds: { hard: { 'memory.available': '10%' } },
    });
    expect(await node.eviction(...settings)).toBeUndefined();
    expect(await node.replayed(...settings)).not.toHaveProperty('evictions.0');
    setMemory(node, { limit: 2048, anon: 1990 });
    expect(await node.eviction(...settings)).toMatchObject({ name: 'web' });
  });
});

describe('the nodes of a cluster share one host', () => {
  it('no pod is evicted if other nodes have filled the host, but one is if this node has', async () => {
    const node = await nestedNode({ anon: 1000, host: 20 });
    expect((await memoryOf(node.ask('status'))).honest).toBe(20);
    expect(await node.eviction(...PROTECT)).toBeUndefined();
    expect((await node.run('rank', ...PROTECT)).stdout.replace(/\s+/g, ' ')).toContain(
      "other processes have used up the host's memory",
    );
    setMemory(node, { anon: 12_000, host: 20 });
    expect(await node.eviction(...PROTECT)).toMatchObject({ name: 'web' });
  });

  it("plan warns that protection does not hold against the host's reclaim unless the node's container has a limit", async () => {
    const node = await nestedNode({ anon: 1000 });
    expect(codesOf(await node.ask('plan', ...PROTECT))).toContain('container-without-limit');
    expect(codesOf(await node.ask('plan'))).not.toContain('container-without-limit');
    expect(await checkOf(node, 'node-container', ...PROTECT)).toMatch(/^warning: .*no memory limit/);
    setMemory(node, { anon: 1000, limit: 4096 });
    expect(codesOf(await node.ask('plan', ...PROTECT))).not.toContain('container-without-limit');
  });
});

describe('misleading limits and /proc/meminfo in a nested node', () => {
  it("the kubelet's capacity is inferred from kubepods when the agent's pod sees the host's meminfo", async () => {
    const node = await nestedNode({ limit: 2000, anon: 1000 }, { kubeReserved: { memory: '100Mi' } });
    expect((await memoryOf(node.ask('status'))).capacity).toBe(16_384);
    node.write({ [`${CGROUPS}/kubepods/memory.max`]: `${1948 * MI}\n` });
    expect(await memoryOf(node.ask('status'))).toEqual({ available: 1048, capacity: 2048, honest: 1000 });
    expect((await memoryOf(node.ask('status', '--memory-capacity', '3Gi'))).capacity).toBe(3072);
  });

  it("under lxcfs, page cache still counts as available, and the host's ZFS cache does not", async () => {
    const node = await nestedNode({ anon: 500, cache: 1500 });
    node.write({
      'proc/meminfo': 'MemTotal: 2097152 kB\nMemAvailable: 10240 kB\n',
      'proc/mounts': 'lxcfs /proc/meminfo fuse.lxcfs rw 0 0\n',
      'proc/spl/kstat/zfs/arcstats': `c_min 4 0\nsize 4 ${8 * GI}\n`,
    });
    expect(await memoryOf(node.ask('status'))).toEqual({ available: 1548, capacity: 2048, honest: 1548 });
    node.write({ 'proc/spl/kstat/zfs/arcstats': 'c_min 4 0\nsize 4 0\n' });
    expect((await memoryOf(node.askCapture('status'))).honest).toBe(1548);
    expect(await node.eviction(...PROTECT)).toBeUndefined();
  });

  it('a memory.high below memory.max caps the available memory', async () => {
    const node = await nestedNode({ limit: 2048, anon: 1800 });
    node.write({ [`${CGROUPS}/memory.high`]: `${1843 * MI}\n` });
    expect((await memoryOf(node.ask('status'))).honest).toBe(43);
  });

  it('swap and PSI are read from the container, not from the host', async () => {
    const node = await nestedNode({ limit: 2048, anon: 1000 });
    const stalled = (total: number) =>
      ['some', 'full'].map((kind) => `${kind} avg10=0.00 avg60=0.00 avg300=0.00 total=${total}\n`).join('');
    node.edit('proc/meminfo', (text) =>
      text.replace('SwapTotal: 0 kB', 'SwapTotal: 4194304 kB\nSwapFree: 4194304 kB'),
    );
    node.write({
      'proc/pressure/memory': stalled(900),
      'proc/vmstat': 'pgscan_kswapd 100\n',
      [`${CGROUPS}/memory.pressure`]: stalled(7),
      [`${CGROUPS}/memory.events.local`]: 'high 2\nmax 30\n',
      [`${CGROUPS}/memory.swap.max`]: '0\n',
    });
    const trace = node.scratch.path('trace.jsonl');
    await node.run('record', '--out', trace, '--duration', '0s');
    const { signals } = JSON.parse(readFileSync(trace, 'utf8')) as { signals: Record<string, object> };
    expect(signals['memory.available']).toMatchObject({ stallUs: 7, reclaimCount: 132, limitBytes: 2 * GI });
    expect(signals['memory.available']).not.toHaveProperty('swappableBytes');
  });

  it('a rootless container without the memory controller is advised Delegate=yes, not a boot option', async () => {
    const node = await BuiltNode.of({ pods: [] });
    node.write({ [`${CGROUPS}/cgroup.controllers`]: 'pids\n' });
    expect((await node.run('plan')).stderr).toContain('cgroup_enable=memory');
    node.write({ [`${CGROUPS}/cgroup.events`]: LIVE });
    expect((await node.run('plan')).stderr).toContain('Delegate=yes');
    expect(await checkOf(node, 'memory-controller')).toContain('Delegate=yes');
  });
});

describe('pod cgroups in unexpected places', () => {
  const pods = [runningPod('web', '100Mi')];
  const usage = { 'web/app': '600Mi' };

  it('pods under another cgroupRoot than the configured one give a warning', async () => {
    const node = await BuiltNode.of({ pods, usage, kubelet: { cgroupRoot: '/kubelet' } });
    expect(codesOf(await node.ask('plan'))).not.toContain('pods-misplaced');
    node.edit('var/lib/kubelet/config.yaml', (text) => text.replace('/kubelet"', '/"'));
    expect(messageOf(await node.ask('plan'), 'pods-misplaced')).toContain('run under cgroupRoot /kubelet,');
    expect(await checkOf(node, 'cgroup-driver')).toMatch(
      /^warning: the pods run under cgroupRoot \/kubelet,/,
    );
  });

  it('cgroupsPerQOS: false gives a warning that pods have no cgroups', async () => {
    const node = await BuiltNode.of({
      pods,
      kubelet: { cgroupsPerQOS: false, enforceNodeAllocatable: ['none'] },
    });
    expect(messageOf(await node.ask('rank'), 'pods-misplaced')).toContain('cgroupsPerQOS: false');
  });

  it('a cgroupRoot that ends in .slice is reported as fatal for a kubelet with the systemd driver', async () => {
    const node = await BuiltNode.of({ pods: [] });
    const said = async (cgroupDriver: string): Promise<string> => {
      const configuration = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };
      const file = node.json('root.json', { ...configuration, cgroupDriver, cgroupRoot: '/pods.slice' });
      const { stdout, stderr } = await node.run('check', '--kubelet-config', file);
      return stdout + stderr;
    };
    expect(await said('systemd')).toMatch(/cgroupRoot: .*will fail to start.*; write \/pods$/m);
    expect(await said('cgroupfs')).not.toContain('will fail to start');
  });

  it('a leftover tree of the former cgroup driver gives a warning only if it has processes', async () => {
    const node = await BuiltNode.of({ pods, usage, kubelet: { cgroupDriver: 'systemd' } });
    node.write({ [`${CGROUPS}/kubepods.slice/cgroup.events`]: EMPTY });
    expect((await node.ask('rank')).order).toMatchObject([
      { name: 'web', usage: expect.closeTo(600 * MI, -7) as number },
    ]);
    node.write({ [`${CGROUPS}/kubepods.slice/cgroup.events`]: LIVE });
    expect(messageOf(await node.ask('rank'), 'pods-misplaced')).toContain(
      'only those under systemd are seen',
    );
  });

  it('the leftover cgroup of a removed pod does not count in the sums', async () => {
    const node = await BuiltNode.of({ pods, usage });
    const tier = `${CGROUPS}/kubepods/burstable`;
    cpSync(`${node.root}/${tier}/podweb`, `${node.root}/${tier}/podgone`, { recursive: true });
    expect(codesOf(await node.ask('rank'))).toContain('pods-not-listed');
    node.write({ [`${tier}/podgone/cgroup.events`]: EMPTY });
    expect(codesOf(await node.ask('rank'))).toEqual([]);
    expect(codesOf(await node.ask('plan'))).not.toContain('pods-not-listed');
    node.edit(`${tier}/memory.low`, () => `${10 * GI}\n`);
    await node.tick('--enforce', '--reservation-policy', 'TieredReservation');
    expect(node.cgroupValue('burstable/memory.low')).toBe(100 * MI);
  });

  it('doctor warns of a runtime that uses another cgroup driver than the kubelet', async () => {
    const node = await BuiltNode.of({ pods, usage });
    node.write({ [`${CGROUPS}/kubepods-burstable-podweb.slice:cri-containerd:c1/cgroup.events`]: LIVE });
    expect(await checkOf(node, 'cgroup-driver')).toMatch(/^warning: .*SystemdCgroup/);
  });
});
