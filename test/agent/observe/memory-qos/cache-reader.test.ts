import { describe, expect, it } from 'vitest';
import { CacheReader } from '#agent/observe/memory-qos/cache-reader.ts';
import { FakeTree } from '#test/fakes/files/tree.ts';

const MIB = 2 ** 20;

function node({ memoryRecursiveProt = true } = {}) {
  const [files, cgroups] = [new FakeTree(), new FakeTree()];
  const reader = new CacheReader({ files, cgroups }, () => ({
    machine: { pageSizeBytes: 4096, memoryRecursiveProt },
    layout: { kubepods: 'kubepods' },
  }));
  /** Amounts are in Mi, and include those of the descendants. */
  const set = (cgroup: string, { anon = 0, cache = 0, dirty = 0, min = 0, low = 0, stolen = 0 }) => {
    const stat = { inactive_file: cache * MIB, file_dirty: dirty * MIB, pgsteal: stolen * 256 };
    cgroups
      .write(
        `${cgroup}/memory.stat`,
        Object.entries(stat)
          .map((line) => `${line.join(' ')}\n`)
          .join(''),
      )
      .write(`${cgroup}/memory.current`, `${(anon + cache) * MIB}\n`)
      .write(`${cgroup}/memory.min`, `${min * MIB}\n`)
      .write(`${cgroup}/memory.low`, `${low * MIB}\n`);
  };
  const unprotected = (atMs = 0, exposed = []) =>
    Object.fromEntries(
      reader.cgroups(atMs, new Set(exposed)).map((one) => [one.cgroup, Number(one.unprotectedBytes) / MIB]),
    );
  return { files, cgroups, reader, set, unprotected };
}

describe('unprotected page cache', () => {
  it("is the clean cache beyond each container's protection, and includes that of ended pods", () => {
    const { set, unprotected } = node();
    // 70Mi of the cache are in no child.
    set('kubepods', { anon: 50, cache: 770, dirty: 100, low: 200 });
    set('kubepods/db', { anon: 50, cache: 200, low: 200 });
    set('kubepods/flood', { cache: 500, dirty: 100 });
    set('user.slice', { cache: 30 });
    expect(unprotected()).toEqual({ kubepods: 50 + 400 + 70, 'user.slice': 30 });
  });

  it("counts the dirty pages of a cache flood separately, without those that a database's request covers", () => {
    const { set, reader } = node();
    set('kubepods', { cache: 350, dirty: 160, low: 200 });
    set('kubepods/db', { cache: 200, dirty: 60, low: 200 });
    set('kubepods/flood', { cache: 150, dirty: 100 });
    expect(reader.cgroups(0, new Set())).toMatchObject([
      { unprotectedBytes: BigInt(50 * MIB), unprotectedDirtyBytes: BigInt(100 * MIB) },
    ]);
  });

  it("excludes the cache that the target cgroup's own protection covers, although the kernel would reclaim that too", () => {
    const { set, unprotected } = node();
    set('init.scope', { anon: 10, cache: 30, low: 35 });
    set('nodeqos.slice', { anon: 60, cache: 40, min: 128 });
    set('nodeqos.slice/nodeqos.service', { anon: 60, cache: 40 });
    expect(unprotected()).toEqual({ 'init.scope': 5, 'nodeqos.slice': 0 });
  });

  it.each([
    [true, 0],
    [false, 100],
  ])(
    'is computed from the effective protection, with memory_recursiveprot %s',
    (memoryRecursiveProt, mib) => {
      const { set, unprotected } = node({ memoryRecursiveProt });
      set('kubepods', { cache: 100, low: 100 });
      set('kubepods/db', { cache: 100, low: 100 });
      set('kubepods/db/app', { cache: 100 });
      set('system.slice', { cache: 80 });
      set('system.slice/containerd.service', { cache: 80, low: 80 });
      expect(unprotected()).toEqual({ kubepods: mib, 'system.slice': 80 });
    },
  );

  it.each([
    [true, 0],
    [false, 900],
  ])(
    "counts the cache of a container's earlier run as its pod's, with memory_recursiveprot %s",
    (memoryRecursiveProt, mib) => {
      const { set, unprotected } = node({ memoryRecursiveProt });
      set('kubepods', { anon: 100, cache: 950, low: 1100 });
      set('kubepods/db', { anon: 100, cache: 950, low: 2000 });
      set('kubepods/db/app', { anon: 100, cache: 50, low: 2000 });
      expect(unprotected()).toEqual({ kubepods: mib });
    },
  );

  it("includes a flood's cache that is covered only by the surplus protection of kubepods", () => {
    const { set, unprotected } = node();
    set('kubepods', { cache: 250, low: 200 });
    set('kubepods/db', { cache: 100, low: 500 });
    set('kubepods/flood', { cache: 150 });
    expect(unprotected()).toEqual({ kubepods: 150 });
  });

  it('excludes the code of services while their protection is lifted, and after it is restored', () => {
    const { set, unprotected } = node();
    set('system.slice', { cache: 80 });
    expect(unprotected(0, ['system.slice'])).toEqual({ 'system.slice': 0 });
    set('system.slice', { cache: 80, low: 70 });
    expect(unprotected(1)).toEqual({ 'system.slice': 10 });
  });

  it('is not known for a cgroup without the memory controller', () => {
    const { cgroups, unprotected } = node();
    cgroups.write('other/cgroup.procs', '');
    expect(unprotected()).toEqual({});
  });
});

describe("the scan of the pods' cgroups", () => {
  function surveyed() {
    const own = node();
    own.set('kubepods', { cache: 500, low: 100 });
    own.set('kubepods/db', { cache: 100, low: 300 });
    own.set('kubepods/flood', { cache: 400 });
    own.unprotected();
    const walksAt = (atMs: number) => {
      own.cgroups.reads.length = 0;
      own.unprotected(atMs);
      return own.cgroups.reads.includes('kubepods/db/memory.stat');
    };
    return { ...own, walksAt };
  }

  it('is repeated only every 30 s while little cache is read, but the unprotected amount is updated immediately', () => {
    const { set, walksAt, unprotected } = surveyed();
    set('kubepods', { cache: 520, low: 100, stolen: 60 });
    expect([walksAt(29_000), unprotected(29_000), walksAt(30_000)]).toEqual([false, { kubepods: 420 }, true]);
  });

  it.each([
    ['a quarter of the unprotected cache has been replaced', { cache: 500, low: 100, stolen: 101 }],
    ['the protection has changed', { cache: 500, low: 201 }],
  ])('is repeated after a second once %s', (_, changed) => {
    const { set, walksAt } = surveyed();
    set('kubepods', changed);
    expect([walksAt(999), walksAt(1000), walksAt(2000)]).toEqual([false, true, false]);
  });

  it('is repeated after a second for a cgroup that freed less than expected', () => {
    const { reader, walksAt } = surveyed();
    reader.invalidate('kubepods');
    expect([walksAt(999), walksAt(1000), walksAt(2000)]).toEqual([false, true, false]);
  });

  it('is repeated in a flood only after 10 ms for each cgroup that it reads', () => {
    const { set, walksAt } = surveyed();
    for (let pod = 0; pod < 498; pod += 1) set(`kubepods/pod${pod}`, {});
    walksAt(30_000);
    set('kubepods', { cache: 500, low: 100, stolen: 9000 });
    expect([walksAt(34_999), walksAt(35_000)]).toEqual([false, true]);
  });
});

describe('the low events that reveal reclaim of protected memory', () => {
  /** Each cgroup has counted as many events as its name has letters. */
  function witnessAmong(cgroups) {
    const { set, reader, unprotected, ...own } = node();
    for (const [cgroup, amounts] of Object.entries({ kubepods: { cache: 900, low: 500 }, ...cgroups })) {
      set(cgroup, amounts);
      own.cgroups.write(`${cgroup}/memory.events.local`, `low ${cgroup.length}\n`);
    }
    unprotected();
    return Object.keys(cgroups).find((cgroup) => BigInt(cgroup.length) === reader.lowEvents('kubepods'));
  }

  it('are read from the pod that is furthest below its memory.low, and not from its container', () => {
    expect(
      witnessAmong({
        'kubepods/full': { cache: 100, low: 100 },
        'kubepods/db': { cache: 100, low: 200 },
        'kubepods/db/app': { cache: 10, low: 200 },
      }),
    ).toBe('kubepods/db');
  });

  it('are read from a Burstable pod if its tier is above its memory.low', () => {
    expect(
      witnessAmong({
        'kubepods/burstable': { cache: 800, low: 150 },
        'kubepods/burstable/flood': { cache: 700, low: 20 },
        'kubepods/burstable/db': { cache: 100, low: 200 },
      }),
    ).toBe('kubepods/burstable/db');
  });

  it('are not read from a cgroup that is empty or within its memory.min, which reclaim skips', () => {
    expect(
      witnessAmong({ 'kubepods/idle': { low: 200 }, 'kubepods/db': { cache: 50, min: 60, low: 200 } }),
    ).toBeUndefined();
  });
});

describe('free memory', () => {
  const MEMINFO = [
    'MemTotal: 4000000',
    'MemFree: 100000',
    'Active(file): 700',
    'Inactive(file): 400',
    'Dirty: 60',
    'Writeback: 16',
  ]
    .map((line) => `${line} kB\n`)
    .join('');
  const zone = (
    name: string,
    { high = 0, boost = 0, managed = 0, protection = '0, 0' },
  ) => `Node 0, zone ${name}
  pages free     5
        boost    ${boost}
        high     ${high}
        managed  ${managed}
        protection: (${protection})
  pagesets
    cpu: 0
              high:  9999
`;

  it("is counted from each zone's high watermark and lowmem reserve, without a boost", () => {
    const { files, reader } = node();
    const zones = [
      zone('DMA', { high: 90, managed: 3840, protection: '0, 3000, 3900' }),
      zone('DMA32', { high: 7000, boost: 2000, managed: 760_000, protection: '0, 0, 900' }),
      zone('Movable', { high: 32 }),
    ];
    files.write('proc/meminfo', MEMINFO).write('proc/zoneinfo', zones.join(''));
    expect(reader.memory(0)).toEqual({
      freeBytes: 100_000n * 1024n - (3840n + 5900n) * 4096n,
      cleanCacheBytes: 1024n * 1024n,
      hasSwap: false,
    });
  });

  it('is counted from the default watermarks if the zones are not known, and is unknown without /proc/meminfo', () => {
    const { files, reader } = node();
    expect(reader.memory(0)).toBeUndefined();
    files.write('proc/meminfo', MEMINFO).write('proc/sys/vm/min_free_kbytes', '40000\n');
    expect(reader.memory(0)?.freeBytes).toBe((100_000n - 60_000n) * 1024n);
  });
});
