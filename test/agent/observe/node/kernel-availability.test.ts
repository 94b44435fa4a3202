import { afterEach, describe, expect, it } from 'vitest';
import { NO_HISTORY, withReadings } from '#agent/decide/eviction/history/history.ts';
import { EXHAUSTION_HORIZON_MS } from '#agent/decide/eviction/thresholds/confirmation.ts';
import type { MemoryAccounting } from '#agent/decide/signals/accounting.ts';
import { timeLeftMs } from '#agent/decide/signals/memory-trend.ts';
import { withKernelAvailableMemory } from '#agent/observe/node/kernel-availability.ts';
import { nodeReader } from '#agent/observe/node/node-reader.ts';
import { startFakeKubelet } from '#agent/tools/demo/fake-kubelet.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import { MI, used } from '#test/fakes/eviction/ranking.ts';
import { type Files, NodeFolder } from '#test/fakes/node/node-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';

const HONEST: MemoryAccounting = {
  availability: 'honest',
  swap: 'count',
  stall: { share: 0.1, durationMs: 5000 },
};
const POD = 'kubepods/besteffort/poduid-app';
const bytes = (mib: number): string => String(mib * 2 ** 20);

/** Amounts are MiB; the cache is active. */
function cgroup(
  path: string,
  { anon = 0, cache = 0, min = 0, low = 0, swapMax = 9999, swapped = 0, slab = 0 },
): Files {
  return {
    [`${path}/memory.current`]: bytes(anon + cache + slab),
    [`${path}/memory.stat`]: `inactive_anon ${bytes(anon)}\nactive_file ${bytes(cache)}\ninactive_file 0\nslab_reclaimable ${bytes(slab)}\nswapcached ${bytes(swapped / 10)}\n`,
    [`${path}/memory.min`]: bytes(min),
    [`${path}/memory.low`]: bytes(low),
    [`${path}/memory.swap.max`]: bytes(swapMax),
    [`${path}/memory.swap.current`]: bytes(swapped),
  };
}

function meminfo(available: number, swapFree?: number): Files {
  const swap = swapFree === undefined ? '' : `SwapTotal: 9999999 kB\nSwapFree: ${swapFree * 1024} kB\n`;
  return { 'proc/meminfo': `MemTotal: 2048000 kB\nMemAvailable: ${available * 1024} kB\n${swap}` };
}

/** One pod with 300Mi of its own and 600Mi of cache, and the same settings on its ancestors. */
function pods(settings: object, ofPod = settings): Files {
  const usage = { anon: 300, cache: 600 };
  return {
    ...cgroup('kubepods', { ...usage, ...settings }),
    ...cgroup('kubepods/besteffort', { ...usage, ...settings }),
    ...cgroup(POD, { ...usage, ...ofPod }),
  };
}

let folder: NodeFolder;
afterEach(() => {
  folder.remove();
});

function nodeWith(
  cgroups: Files,
  accounting?: MemoryAccounting,
  memoryRecursiveProt = false,
  isPodProtectionLowered = false,
) {
  const top = {
    'memory.stat': `anon ${bytes(950)}\nfile ${bytes(1000)}\ninactive_file 0\n`,
    'kubepods/memory.max': bytes(950),
  };
  folder = new NodeFolder({ ...top, ...cgroups }, meminfo(1000));
  const node = {
    root: {
      kind: 'folder',
      name: '',
      files: diskTree(folder.root),
      cgroups: diskTree(folder.mount),
      isFake: true,
    } as const,
    layout: cgroupLayout('cgroupfs', '/'),
    machine: { memoryCapacityBytes: 2000n * MI, pageSizeBytes: 4096, memoryRecursiveProt },
    isPodProtectionLowered,
  };
  const rules = { accounting, thresholds: [hard('memory.available', '100Mi')], isTraced: false };
  const reader = withKernelAvailableMemory(
    nodeReader({ ...node, pods: { read: () => ({ pods: [], ageMs: 0 }) } }),
    node,
    rules,
  );
  /** Of the node and of the pods' cgroup, in MiB. */
  const read = (key: 'honestBytes' | 'reserveBytes' | 'swappableBytes', atMs = 0) =>
    [...reader.signals(atMs).readings.values()].map((reading) => Number(reading[key]) / 2 ** 20);
  return { reader, read };
}

describe('corrected MemAvailable of a cgroup tree', () => {
  it.each<[string, Files, number[], number[]]>([
    ['no protection', pods({}), [1000, 650], [0, 0]],
    ['a memory.min that anonymous memory fills', pods({ min: 300 }), [1000, 650], [0, 0]],
    ['cache under memory.min', pods({ min: 500 }), [800, 450], [0, 0]],
    ['cache under memory.min and memory.low', pods({ min: 500, low: 5000 }), [400, 50], [400, 400]],
    ['slab under memory.min', pods({ min: 500, cache: 0, slab: 200 }), [800, 450], [0, 0]],
    ['a memory.min that no ancestor backs', pods({}, { min: 500 }), [1000, 650], [0, 0]],
    ['a memory.min that no pod claims', pods({ min: 500 }, {}), [1000, 650], [0, 0]],
    [
      'a protected service',
      { ...pods({}), ...cgroup('nodeqos.slice', { cache: 50, min: 128 }) },
      [950, 650],
      [0, 0],
    ],
  ])('subtracts only protected reclaimable memory, with %s', (_name, files, honest, reserve) => {
    const { read } = nodeWith(files, HONEST);
    expect([read('honestBytes'), read('reserveBytes')]).toEqual([honest, reserve]);
  });

  it("passes a parent's unused protection down to its children under memory_recursiveprot", () => {
    expect(nodeWith(pods({ min: 500 }, {}), HONEST, true).read('honestBytes')).toEqual([800, 450]);
  });

  it('includes the cache of pods whose protection would be lowered, but not that of a service', () => {
    const files = { ...pods({ min: 500, low: 5000 }), ...cgroup('nodeqos.slice', { cache: 50, min: 128 }) };
    expect(nodeWith(files, HONEST, true, true).read('honestBytes')).toEqual([950, 650]);
  });

  it('rescans the tree only rarely by default, however little memory is available', () => {
    const { read } = nodeWith(pods({ min: 500 }));
    for (const atMs of [0, 5000]) read('honestBytes', atMs);
    folder.writeCgroups(pods({}));
    folder.write(meminfo(250));
    expect([64_000, 65_000].map((atMs) => read('honestBytes', atMs)[0])).toEqual([50, 250]);
    folder.writeCgroups(pods({ min: 500 }));
    expect([964_000, 965_000].map((atMs) => read('honestBytes', atMs)[0])).toEqual([250, 50]);
  });

  it('postpones the rescan while memory is running out, if the number is only reported', () => {
    const { read } = nodeWith(pods({ min: 500 }));
    for (const atMs of [0, 5000, 99_000]) read('honestBytes', atMs);
    folder.writeCgroups({ ...pods({}), 'kubepods/memory.current': `${1400n * MI}\n` });
    folder.write(meminfo(250));
    expect([100_000, 101_500].map((atMs) => read('honestBytes', atMs)[0])).toEqual([50, 250]);
  });

  it('rescans the tree once new page cache could have used up the headroom', () => {
    const reclaimed = (mib: number) => ({
      'memory.stat': `anon 0\nfile 0\ninactive_file 0\npgsteal ${mib * 256}\n`,
    });
    const { read } = nodeWith({ ...pods({}), ...reclaimed(0) }, HONEST);
    for (const atMs of [0, 5000]) read('honestBytes', atMs);
    folder.writeCgroups(pods({ min: 500 }));
    expect(read('honestBytes', 100_000)[0]).toBe(1000);
    folder.writeCgroups(reclaimed(900));
    expect(read('honestBytes', 101_000)[0]).toBe(800);
  });

  it('rescans the tree before it reports a threshold as crossed', () => {
    const { read } = nodeWith(pods({ min: 500 }), HONEST);
    read('honestBytes');
    folder.writeCgroups(pods({}));
    expect(read('honestBytes', 100)[0]).toBe(800);
    folder.write(meminfo(250));
    expect(read('honestBytes', 200)[0]).toBe(250);
  });

  it('is used by status, rank and explain, and by the replay of a trace that was recorded with it turned off', async () => {
    nodeWith(pods({ min: 500 }));
    folder.write({
      'pods.yaml':
        '{apiVersion: v1, kind: Pod, metadata: {name: app, uid: uid-app}, spec: {nodeName: node, containers: [{name: main}]}}',
      'honest.yaml':
        '{apiVersion: nodeqos.dev/v1alpha1, kind: NodeQosConfiguration, listen: none, eviction: {availability: honest}}',
    });
    const node = ['--root', folder.root, '--pods', folder.path('pods.yaml')];
    const honest = ['--config', folder.path('honest.yaml')];
    expect((await run('status', ...node, ...honest)).stdout).toMatch(
      /^memory.available +800Mi .* 700Mi +ok$/m,
    );
    for (const command of [['rank'], ['explain', 'default/app']]) {
      const { stdout } = await run(...command, ...node, ...honest, '-o', 'json');
      expect(stdout).toContain('uses 300Mi (not counting 600Mi of active page cache)');
    }
    const trace = folder.path('trace.jsonl');
    startFakeKubelet(folder.root);
    await run('record', ...node, '--out', trace, '--duration', '1s');
    expect((await run('replay', trace)).stdout).toContain(': 1 eviction.');
    expect((await run('replay', trace, ...honest)).stdout).toContain(': 0 evictions.');
    folder.write({ 'trace.jsonl': folder.read('trace.jsonl').replaceAll('honestBytes', 'unknown') });
    expect((await run('replay', trace, ...honest)).warnings.join()).toContain('the trace lacks the numbers');
  });
});

describe('a drop in corrected MemAvailable', () => {
  const tree = (ofKubepods: number, cache = 600): Files => ({
    ...pods({ cache, min: ofKubepods }, { cache, min: 900 }),
    ...cgroup('kubepods/besteffort', { anon: 300, cache, min: 900 }),
  });

  /** Steps are 5 s apart, so that each is scanned: the tree, and MemAvailable in MiB. */
  function confirmations(...steps: readonly (readonly [Files, number])[]) {
    const { reader } = nodeWith(tree(0), HONEST);
    let history = NO_HISTORY;
    return steps.map(([files, availableMib], index) => {
      const turnover = `anon 0\nfile 0\ninactive_file 0\npgsteal ${index * 1_000_000}\n`;
      folder.writeCgroups({ ...files, 'memory.stat': turnover });
      folder.write(meminfo(availableMib));
      const atMs = index * 5000;
      const { readings } = reader.signals(atMs);
      history = withReadings(history, { readings, atMs }, HONEST);
      const reading = readings.get('memory.available');
      const isFalling = timeLeftMs(history.trend, 'memory.available') < EXHAUSTION_HORIZON_MS;
      return `${Number(reading?.honestBytes) / 2 ** 20} ${isFalling ? 'running-out' : 'rests'}`;
    });
  }

  it('does not count as running out if it comes from protection being written or repaired', () => {
    expect(confirmations([tree(0), 850], [tree(900), 850], [tree(0), 850], [tree(900), 850])).toEqual([
      '850 rests',
      '250 rests',
      '850 rests',
      '250 rests',
    ]);
  });

  it('is confirmed as running-out if a pod leaks while protection is written', () => {
    expect(confirmations([tree(0), 950], [tree(900), 850]).at(-1)).toBe('250 running-out');
  });

  it('is confirmed as running-out if protected page cache grows', () => {
    expect(confirmations([tree(900, 400), 850], [tree(900), 850]).at(-1)).toBe('250 running-out');
  });
});

describe('swappable memory in a cgroup tree', () => {
  it.each<[string, Files, number, number]>([
    ['anonymous memory', pods({}), 5000, 300],
    ['free swap', pods({}), 70, 70],
    ['memory.swap.max', pods({}, { swapMax: 100, swapped: 60 }), 5000, 40],
    ["an ancestor's memory.swap.max", pods({ swapMax: 0 }, {}), 5000, 0],
    ['memory.min', pods({ min: 800 }), 5000, 100],
  ])('is bounded by %s', (_name, files, swapFree, expected) => {
    const { read } = nodeWith(files);
    folder.write(meminfo(1000, swapFree));
    expect(read('swappableBytes')).toEqual([expected, expected]);
  });

  it('shrinks between scans, and does not count at a cgroup limit if swappiness is 0', () => {
    const { read } = nodeWith(pods({}));
    folder.write({ ...meminfo(1000, 5000), 'proc/sys/vm/swappiness': '0\n' });
    read('swappableBytes');
    folder.write(meminfo(1000, 4900));
    expect(read('swappableBytes', 100)).toEqual([200, 0]);
  });

  it.each([
    ['ignore', 300],
    ['count', 0],
  ] as const)(
    'with swap: %s, is %i MiB one second after a scan if memory has run low and memory.swap.max has become 0',
    (swap, expected) => {
      const { read } = nodeWith(pods({}), { ...HONEST, swap });
      folder.write(meminfo(1000, 5000));
      read('swappableBytes');
      folder.writeCgroups({
        ...pods({ swapMax: 0 }),
        'memory.stat': `anon ${bytes(1950)}\nfile ${bytes(40)}\ninactive_file 0\n`,
      });
      folder.write(meminfo(50, 5000));
      expect(read('swappableBytes', 1000)[0]).toBe(expected);
    },
  );

  it('is rescanned only by age if swap is ignored, and not while memory usage changes', () => {
    const { read } = nodeWith(pods({}), { ...HONEST, swap: 'ignore' });
    const swappableAt = (atMs: number, anonMib: number) => {
      folder.writeCgroups({ 'memory.stat': `anon ${bytes(anonMib)}\nfile 0\ninactive_file 0\n` });
      folder.write(meminfo(2000 - anonMib, 5000));
      return read('swappableBytes', atMs)[0];
    };
    for (const atMs of [0, 5000]) swappableAt(atMs, 1500);
    folder.writeCgroups(pods({ swapMax: 0 }));
    const afterEviction = swappableAt(7000, 1300);
    swappableAt(99_000, 1500);
    const atStartOfLeak = swappableAt(100_000, 1540);
    expect([afterEviction, atStartOfLeak, swappableAt(101_500, 1540)]).toEqual([300, 300, 0]);
  });

  it('is measured per pod without the swap cache, once the node has swap', () => {
    const { reader } = nodeWith(pods({ swapped: 100 }));
    const swapBytes = () => reader.usage([used('app').pod]).get('uid-app')?.swapBytes;
    expect(swapBytes()).toBeUndefined();
    folder.write(meminfo(1000, 0));
    expect(swapBytes()).toBe(90n * MI);
  });
});
