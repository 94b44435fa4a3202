import { describe, expect, it } from 'vitest';
import { readCpuListBytes } from '#agent/observe/node/available-memory.ts';
import { type Answer, BuiltNode, GI, MI, runningPod } from '../fakes/node/built-node.ts';

const PODS = 'sys/fs/cgroup/kubepods';
const POD = `${PODS}/burstable/poddb`;

const lines = (amounts: object, line: (key: string, bytes: number) => string) =>
  Object.entries(amounts)
    .map(([key, bytes]) => `${line(key, Number(bytes))}\n`)
    .join('');
const stat = (amounts: object) =>
  lines({ inactive_file: 0, active_file: 0, ...amounts }, (key, bytes) => `${key} ${bytes}`);
const meminfo = (amounts: object) =>
  lines({ MemTotal: 256 * GI, ...amounts }, (key, bytes) => `${key}: ${bytes / 1024} kB`);
const signalOf = ({ signals }: Answer, name = 'memory.available') =>
  signals.find(({ signal }) => signal === name);

/** Its threshold is 1Gi. Its default watermarks are at 2Gi, 2.5Gi and 3Gi. */
async function largeNode(files: Record<string, string>): Promise<BuiltNode> {
  const node = await BuiltNode.of({
    pods: [runningPod('db', '1Gi')],
    usage: { 'db/app': '2Gi' },
    kubelet: { evictionHard: { 'memory.available': '1Gi' } },
  });
  node.write({ 'proc/sys/vm/min_free_kbytes': `${(2 * GI) / 1024}\n`, ...files });
  return node;
}

function honest(node: BuiltNode): string {
  const head = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
  return `--config=${node.json('honest.json', { ...head, eviction: { availability: 'honest', swap: 'count' } })}`;
}

describe('a raised vm.watermark_scale_factor', () => {
  const zone = (name: string, bytes: number, reserveBytes: number) =>
    `Node 0, zone ${name}\n  managed  ${bytes / 4096}\n  cma      0\n  protection: (0, 0, ${reserveBytes / 4096})\n`;
  const widened = (factor: number, freeBytes: number) =>
    largeNode({
      'proc/meminfo': meminfo({ MemFree: freeBytes, MemAvailable: 0 }),
      'proc/sys/vm/watermark_scale_factor': `${factor}\n`,
      // The lower zones keep 1Gi together.
      'proc/zoneinfo':
        zone('DMA', 16 * MI, GI) + zone('DMA32', 2 * GI, 1008 * MI) + zone('Normal', 254 * GI, 0),
    });

  it('is not treated as a shortage, on the node or in a capture', async () => {
    const node = await widened(2000, 90 * GI);
    expect(await node.eviction(honest(node))).toBeUndefined();
    for (const answer of [await node.ask('status'), await node.askCapture('status')])
      expect(signalOf(answer)).toMatchObject({ honestBytes: 86 * GI, watermarkBytes: 86 * GI });
    expect((await node.run('status')).stdout).toContain('plus 86Gi for vm.watermark_scale_factor');
  });

  it('does not hide a real shortage', async () => {
    const node = await widened(2000, 4 * GI + 100 * MI);
    expect(await node.eviction(honest(node))).toMatchObject({ name: 'db', honestBytes: 100 * MI });
  });

  it('is required for a correction: with the default factor, a low MemAvailable is taken as it is', async () => {
    expect(signalOf(await (await widened(10, 90 * GI)).ask('status'))).toMatchObject({ honestBytes: 0 });
  });
});

describe('free pages on the per-CPU lists', () => {
  const withLists = (availableBytes: number, listBytes: number) =>
    largeNode({
      'proc/meminfo': meminfo({ MemAvailable: availableBytes }),
      'proc/zoneinfo': `Node 0, zone Normal\n  pagesets\n${`    cpu: 0\n      count: ${listBytes / 2 / 4096}\n`.repeat(2)}`,
    });

  it('are available, so no pod is evicted for them', async () => {
    const node = await withLists(100 * MI, 4 * GI);
    expect(await node.eviction(honest(node))).toBeUndefined();
    expect(signalOf(await node.ask('status'))).toMatchObject({ honestBytes: 4 * GI + 100 * MI });
  });

  it("are the host's, so they do not count in a container with a /proc/meminfo of its own", () => {
    const files = { readFile: () => ({ kind: 'read', text: '      count: 256\n' }) };
    const amounts = new Map([
      ['MemTotal', BigInt(8 * GI)],
      ['MemAvailable', 0n],
    ]);
    const counted = (hasOwnMeminfo: boolean) =>
      readCpuListBytes(files, amounts, { pageSizeBytes: 4096, nesting: { hasOwnMeminfo } });
    expect([counted(false), counted(true)]).toEqual([BigInt(MI), undefined]);
  });

  it('are counted again only when pages may have joined or left them, and at every tenth reading', () => {
    let [reads, listedMi] = [0, 400];
    const files = {
      readFile: () => ((reads += 1), { kind: 'read', text: `      count: ${listedMi * 256}\n` }),
    };
    const counted = (freeMi: number, anonMi: number) => {
      const amounts = { MemTotal: 8192, MemFree: freeMi, MemAvailable: freeMi, AnonPages: anonMi };
      const meminfo = new Map(Object.entries(amounts).map(([key, mi]) => [key, BigInt(mi * MI)]));
      return Number(readCpuListBytes(files, meminfo, { pageSizeBytes: 4096 })) / MI;
    };
    for (let takenMi = 0; takenMi < 200; takenMi += 10) expect(counted(500 - takenMi, takenMi)).toBe(400);
    expect(reads).toBe(2);
    counted(300, 200);
    listedMi = 390;
    expect([counted(300, 210), reads]).toEqual([390, 4]);
  });

  it('do not hide a real shortage, and are left out while memory is plentiful', async () => {
    const short = await withLists(100 * MI, 100 * MI);
    expect(await short.eviction(honest(short))).toMatchObject({ name: 'db', honestBytes: 200 * MI });
    expect(signalOf(await (await withLists(100 * GI, GI)).ask('status'))).toMatchObject({
      honestBytes: 100 * GI,
    });
  });
});

describe('4Gi of reclaimable slab, of which half counts as available', () => {
  const withSlab = (dentries: string, cacheBytes: number, more = {}) => {
    const ofPods = stat({ slab_reclaimable: 4 * GI, inactive_file: cacheBytes });
    return largeNode({
      'proc/meminfo': meminfo({
        MemAvailable: 3 * GI + cacheBytes,
        SReclaimable: 4 * GI,
        'Inactive(file)': cacheBytes,
      }),
      'proc/sys/fs/dentry-state': dentries,
      [`${PODS}/memory.max`]: `${11 * GI}\n`,
      [`${PODS}/memory.current`]: `${10 * GI}\n`,
      [`${PODS}/memory.stat`]: ofPods,
      ...more,
    });
  };

  it.each([
    ['is taken off if no directory entry is unused', '4000000\t0\t45\n', 0, GI],
    ['stays if the entries are unused', '4000000\t3900000\t45\n', 0, 3 * GI],
    ['stays if their number is unknown', '', 0, 3 * GI],
    ['stays beside as much page cache', '4000000\t0\t45\n', 2 * GI, 5 * GI],
  ])('%s', async (_, dentries, cacheBytes, honestBytes) => {
    const node = await withSlab(dentries, cacheBytes);
    for (const answer of [await node.ask('status'), await node.askCapture('status')])
      for (const signal of ['memory.available', 'allocatableMemory.available'])
        expect(signalOf(answer, signal)).toMatchObject({ honestBytes });
  });

  it('is subtracted only once if memory.min also protects it', async () => {
    const node = await withSlab('4000000\t0\t45\n', 0, {
      'sys/fs/cgroup/indexer/memory.min': `${GI}\n`,
      'sys/fs/cgroup/indexer/memory.current': `${GI}\n`,
      'sys/fs/cgroup/indexer/memory.stat': stat({ slab_reclaimable: GI }),
    });
    expect(signalOf(await node.ask('status'))).toMatchObject({ honestBytes: GI, slabInUseBytes: 2 * GI });
  });
});

describe("a pod's usage", () => {
  it('does not grow when 1Gi moves into zswap', async () => {
    const node = await largeNode({
      'proc/meminfo': meminfo({ MemAvailable: GI, SwapTotal: 8 * GI, SwapFree: 7 * GI }),
      [`${POD}/memory.current`]: `${GI + 300 * MI}\n`,
      [`${POD}/memory.swap.current`]: `${GI}\n`,
      [`${POD}/memory.stat`]: stat({ anon: GI, kernel: 300 * MI, zswap: 300 * MI, zswapped: GI }),
    });
    expect((await node.ask('rank', honest(node))).order).toMatchObject([{ usage: 2 * GI }]);
  });

  it.each([
    ['0-127,256-383', 150, 0],
    ['0-255', 500, 308],
    ['0-3', 150, 150],
  ])(
    'with the CPUs %s and %dMi that memory.stat does not show grows by %dMi',
    async (cpus, newMib, grownMib) => {
      const node = await largeNode({
        'sys/fs/cgroup/cpuset.cpus.effective': `${cpus}\n`,
        [`${POD}/memory.current`]: `${2 * GI + newMib * MI}\n`,
        [`${POD}/memory.stat`]: stat({ anon: 2000 * MI, file: 0, kernel: 40 * MI, sock: 8 * MI }),
      });
      for (const { order } of [
        await node.ask('rank', honest(node)),
        await node.askCapture('rank', honest(node)),
      ])
        expect(order).toMatchObject([{ usage: 2 * GI + grownMib * MI }]);
      expect((await node.ask('rank', '--compat', 'kubelet')).order).toMatchObject([
        { usage: 2 * GI + newMib * MI },
      ]);
    },
  );
});

it("a GPU driver's pool of idle pages is available", async () => {
  const node = await BuiltNode.of({ pods: [runningPod('web', '100Mi')] });
  const before = Number(signalOf(await node.ask('status')).honestBytes);
  node.edit('proc/meminfo', (text) => `${text}GPUActive: 1024 kB\nGPUReclaim: 1048576 kB\n`);
  expect(signalOf(await node.ask('status'))).toMatchObject({ honestBytes: before + GI, gpuReclaimBytes: GI });
});
