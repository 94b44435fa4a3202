import { describe, expect, it } from 'vitest';
import { keepFreeOn } from '#agent/decide/memory-qos/lru-leak.ts';
import { CacheReader } from '#agent/observe/memory-qos/cache-reader.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import { FloodLimiter } from '#agent/run/memory-qos/flood-limiter.ts';
import { FreeMemoryKeeper } from '#agent/run/memory-qos/free-memory-keeper.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { FakeTree } from '#test/fakes/files/tree.ts';
import { MACHINE, policyWith } from '#test/fakes/memory-qos/planning.ts';

const MIB = 2 ** 20;
const bytes = (mib) => BigInt(mib * MIB);
/** Each cgroup's page cache and memory.low, in Mi. */
const CGROUPS = {
  kubepods: [2300, 340],
  'kubepods/db': [200, 400],
  'kubepods/db/app': [200, 400],
  'kubepods/streamer': [100, 100],
  'kubepods/streamer/app': [100, 100],
  'kubepods/flood': [2000, 0],
};

/** A node that is to keep 128Mi free, on which two pods are protected and a third is not. */
class Node {
  clock = new FakeClock();
  stopping = new AbortController();
  files = new FakeTree();
  cgroups = new FakeTree();
  events = [];
  requests = [];
  mode = 'enforce';
  keepFreeMib = 128;
  freeMib = 128;
  swapMib = 0;
  kernelRelease = '6.12.9';
  isPlanWritten = true;
  mustYield = false;
  writeMs = 5;
  mostWritesAtOnce = 0;
  answer = () => ({ kind: 'reclaimed' });
  #writing = 0;
  #lowEvents = new Map();

  keeper = new FreeMemoryKeeper({
    clock: this.clock,
    reporter: new EventReporter(
      [{ name: 'test', event: ({ event }) => void this.events.push(event) }],
      this.clock,
      'enforce',
    ),
    signal: this.stopping.signal,
    rules: (acceptsSwappiness) => {
      this.#showMemory();
      const { mode, isPlanWritten, mustYield, kernelRelease } = this;
      const machine = {
        ...MACHINE,
        lru: 'multi-generational',
        kernelRelease,
        swapTotalBytes: bytes(this.swapMib),
      };
      const safe = {
        memoryReservationPolicy: 'Soft',
        protection: 'safe',
        keepFree: { quantity: bytes(this.keepFreeMib) },
      };
      const keepFree = keepFreeOn({ machine, policy: policyWith({ ...safe }), acceptsSwappiness });
      return { mode, keepFree, isPlanWritten, mustYield, kubepods: 'kubepods', exposedServices: new Set() };
    },
    reader: new CacheReader(this, () => ({
      machine: { pageSizeBytes: 4096 },
      layout: { kubepods: 'kubepods' },
    })),
    workloads: { workloads: () => [], memoryOf: () => undefined },
    hasResetBelow: () => false,
    limiter: new FloodLimiter({ clock: this.clock }),
    reclaim: async (request) => {
      this.requests.push(request);
      this.#writing += 1;
      this.mostWritesAtOnce = Math.max(this.mostWritesAtOnce, this.#writing);
      await this.clock.sleep(this.writeMs, new AbortController().signal);
      this.#writing -= 1;
      const result = this.answer(request);
      if (result.kind === 'reclaimed') this.freeMib += Number(request.bytes) / MIB;
      return result;
    },
  });

  static with(changes = {}) {
    const node = Object.assign(new Node(), changes);
    for (const [cgroup, [cache, low]] of Object.entries(CGROUPS)) {
      const files = {
        stat: `inactive_file ${cache * MIB}`,
        current: cache * MIB,
        low: low * MIB,
        min: 0,
        'events.local': 'low 0',
      };
      for (const [name, text] of Object.entries(files))
        node.cgroups.write(`${cgroup}/memory.${name}`, `${text}\n`);
    }
    return node;
  }

  get sizes() {
    return this.requests.map((request) => Number(request.bytes) / MIB);
  }

  get troubles() {
    return this.events.filter(({ kind }) => kind === 'trouble');
  }

  /** The kernel has reclaimed within the memory.low of these cgroups. */
  countLowEvents(...cgroups) {
    for (const cgroup of cgroups) {
      this.#lowEvents.set(cgroup, (this.#lowEvents.get(cgroup) ?? 0) + 1);
      this.cgroups.write(`${cgroup}/memory.events.local`, `low ${this.#lowEvents.get(cgroup)}\n`);
    }
    const all = [...this.#lowEvents.values()].reduce((sum, count) => sum + count);
    this.cgroups.write('kubepods/memory.events', `low ${all}\n`);
  }

  async tick(thenMs = 1000) {
    await this.keeper.tick();
    await this.clock.advance(thenMs);
  }

  #showMemory() {
    const lines = { MemFree: this.freeMib, 'Inactive(file)': 2300, SwapTotal: this.swapMib };
    const text = Object.entries(lines).map(([key, mib]) => `${key}: ${mib * 1024} kB\n`);
    this.files.write('proc/meminfo', text.join(''));
  }
}

describe('the free memory keeper', () => {
  it('reclaims nothing until a plan has been written, and continues while a later pod waits for its values', async () => {
    const node = Node.with({ freeMib: 112, isPlanWritten: false });
    await node.tick();
    expect([node.sizes, node.keeper.stats]).toMatchObject([
      [],
      { keptBytes: 0n, limitedBy: 'unprotected-pods' },
    ]);
    node.isPlanWritten = true;
    await node.tick();
    Object.assign(node, { freeMib: 112, isPlanWritten: false });
    await node.tick();
    expect(node.sizes).toEqual([16, 16]);
  });

  it('writes one request at a time, and no tick waits for them', async () => {
    const node = Node.with({ freeMib: 0, keepFreeMib: 192 });
    await node.tick(52);
    expect(node.keeper.stats).toMatchObject({ freeBytes: bytes(160), reclaimedBytes: bytes(160) });
    await node.tick();
    expect([node.sizes, node.mostWritesAtOnce]).toEqual([Array(12).fill(16), 1]);
    expect(node.keeper.stats).toEqual({
      keptBytes: bytes(192),
      freeBytes: bytes(192),
      fastestReaders: [],
      reclaimedBytes: bytes(192),
    });
    expect(node.events).toEqual([{ kind: 'keep-free', state: 'started', bytes: bytes(192) }]);
  });

  it('reclaims during a flood between two ticks', async () => {
    const node = Node.with();
    await node.tick(300);
    node.freeMib -= 32;
    await node.clock.advance(100);
    expect(node.sizes).toEqual([16, 16]);
  });

  it('neither ends a backoff early nor scans the pods more than once a second, however often the agent ticks', async () => {
    const node = Node.with({ freeMib: 8, answer: () => ({ kind: 'partial' }) });
    for (let ticks = 0; ticks < 30; ticks += 1) await node.tick(100);
    const walks = node.cgroups.reads.filter((path) => path === 'kubepods/db/app/memory.stat');
    expect([node.sizes.length, walks.length]).toEqual([3, 3]);
  });

  it('ignores the low events of a pod at its own limit, but backs off when a request takes protected memory', async () => {
    const node = Node.with({ freeMib: 8 });
    node.answer = () => {
      node.countLowEvents('kubepods/streamer/app');
      if (node.requests.length === 4) node.countLowEvents(...Object.keys(CGROUPS).slice(1, 5));
      return { kind: 'reclaimed' };
    };
    await node.tick();
    expect(node.sizes).toHaveLength(4);
    await node.tick();
    expect(node.sizes).toHaveLength(7);
  });

  it('starts no write while relief or reclaim before eviction is writing', async () => {
    const node = Node.with({ freeMib: 112, mustYield: true });
    await node.tick();
    expect(node.sizes).toEqual([]);
    node.mustYield = false;
    await node.clock.advance(100);
    expect(node.sizes).toEqual([16]);
  });

  it('reports a refused write once with its remedy, and the recovery even if no memory is missing by then', async () => {
    const node = Node.with({ freeMib: 112 });
    node.answer = () => ({ kind: 'failed', code: 'EACCES', error: 'memory.reclaim: permission denied' });
    for (let ticks = 0; ticks < 3; ticks += 1) await node.tick();
    Object.assign(node, { freeMib: 900, answer: () => ({ kind: 'vanished', error: 'gone' }) });
    for (let ticks = 0; ticks < 3; ticks += 1) await node.tick();
    const sentence = expect.stringMatching(
      /^memory\.reclaim: permission denied; .* or set memoryQos\.keepFree: 0$/,
    );
    expect(node.troubles).toEqual(
      [false, true].map((over) => ({ kind: 'trouble', part: 'keep-free', sentence, over })),
    );
  });

  it('reports a write that hangs for 10 s, and still reports the current free memory meanwhile', async () => {
    const node = Node.with({ freeMib: 112, writeMs: 20_000 });
    await node.tick(9999);
    await node.tick(1);
    expect(node.troubles).toEqual([]);
    node.freeMib = 3;
    await node.tick(0);
    expect(node.keeper.stats.freeBytes).toBe(bytes(3));
    await node.clock.advance(10_000);
    await node.tick();
    expect(node.troubles).toMatchObject([
      { sentence: expect.stringContaining('memory.reclaim of kubepods has hung for over 10 s'), over: false },
      { over: true },
    ]);
  });

  it('says once in dry-run that it would keep memory free, and reads nothing', async () => {
    const node = Node.with({ freeMib: 0, mode: 'dry-run' });
    await node.tick();
    await node.tick();
    expect([node.events, node.files.reads]).toMatchObject([[{ kind: 'keep-free', state: 'wanted' }], []]);
    expect(node.keeper.stats.keptBytes).toBeUndefined();
  });

  it('reports nothing on a node that never needs memory kept free', async () => {
    const node = Node.with({ freeMib: 0, kernelRelease: '6.1.0' });
    await node.tick();
    expect([node.events, node.files.reads]).toEqual([[], []]);
  });

  it.each([
    ['dry-run', { mode: 'dry-run' }],
    ['keepFree: 0', { keepFreeMib: 0 }],
    ['a smaller keepFree', { keepFreeMib: 32 }],
  ])('starts no further write after a reload to %s, even before the next tick', async (_, changes) => {
    const node = Node.with({ freeMib: 0 });
    await node.tick(node.writeMs + 1);
    Object.assign(node, changes);
    await node.clock.advance(5000);
    expect(node.sizes).toEqual([16, 16]);
  });

  it('starts no further write after a shutdown has begun', async () => {
    const node = Node.with({ freeMib: 0 });
    await node.tick(1);
    node.stopping.abort();
    await node.clock.advance(5000);
    expect(node.sizes).toEqual([16]);
  });
});

describe('the free memory keeper on a node with swap', () => {
  const refusing = ({ isFileOnly }) =>
    isFileOnly ? { kind: 'failed', code: 'EINVAL', error: 'invalid argument' } : { kind: 'reclaimed' };

  async function after5Ticks(changes) {
    const node = Node.with({ freeMib: 96, swapMib: 1024, ...changes });
    for (let ticks = 0; ticks < 5; ticks += 1) await node.tick();
    return node;
  }

  it.each([
    ['6.12.9', [16, 16]],
    ['5.14.0-900.el9', [0, 16, 16]],
  ])(
    'reclaims only page cache on Linux %s if the kernel accepts swappiness=0',
    async (kernelRelease, sizes) => {
      const node = await after5Ticks({ kernelRelease });
      expect(node.sizes).toEqual(sizes);
      expect(node.requests.filter(({ isFileOnly }) => !isFileOnly)).toEqual([]);
    },
  );

  it.each([
    ['6.8.0-51-generic', []],
    ['6.12.9', [{ state: 'started' }, { state: 'stopped', because: expect.stringContaining('has swap') }]],
  ])(
    'makes no plain request once Linux %s has refused swappiness=0, until swap is turned off',
    async (kernelRelease, events) => {
      const node = await after5Ticks({ kernelRelease, answer: refusing });
      expect([node.requests, node.events]).toMatchObject([[{ isFileOnly: true }], events]);
      node.swapMib = 0;
      await node.tick();
      expect(node.requests.slice(1)).toMatchObject([{ isFileOnly: false }, { isFileOnly: false }]);
    },
  );

  it('makes no request in dry-run to find out what an older kernel accepts', async () => {
    const node = await after5Ticks({ kernelRelease: '6.8.0', mode: 'dry-run' });
    expect(node.requests).toEqual([]);
  });
});
