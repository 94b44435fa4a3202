import { afterEach, describe, expect, it, vi } from 'vitest';
import { CacheReader } from '#agent/observe/memory-qos/cache-reader.ts';
import { WorkloadReader } from '#agent/observe/memory-qos/workload-reader.ts';
import { DATABASE, FLOOD, fullNode, limitedNode } from '#test/fakes/memory-qos/backup-node.ts';
import { FloodedNode, KEPT_FREE } from '#test/fakes/memory-qos/flooded-node.ts';

afterEach(() => vi.restoreAllMocks());

describe('a pod that floods the page cache', () => {
  it('is limited at about its usage, and then needs no request and takes no protected cache', async () => {
    const node = await limitedNode();
    node.requests = [];

    await node.play(20, FLOOD, () => {
      expect(node.high('backup')).toBeGreaterThan(950);
      expect(node.free).toBeGreaterThan(KEPT_FREE - 50);
    });

    expect(node.requests.filter((cgroup) => cgroup === node.cgroupOf('backup', 'main'))).toEqual([]);
    expect(node.at('database', 'postgres').cache).toBe(800);
    expect(node.at('backup', 'main').files.high).toBe('max');
  });

  it('has one record in the journal before the first value, and every value goes straight to the file', async () => {
    const node = await limitedNode();
    const { journal } = node;

    await node.play(5, FLOOD);

    expect(node.highs.length).toBeGreaterThan(8);
    expect(node.highs.filter(({ isRecorded, writer }) => !isRecorded || writer !== 'cgroupfs')).toEqual([]);
    expect(node.journal).toBe(journal);
  });

  it('causes no drift, no relief and no write event, and its reclaim counts neither as throttled nor for the node', async () => {
    const node = await limitedNode();
    const { count } = node.agent.daemon.env.ownReclaims;
    node.events = [];

    await node.play(70, { ...FLOOD, rereads: { 'backup/main': 0.1 } });

    expect(node.events).toEqual([]);
    expect(node.at('backup').highEvents).toBeGreaterThan(1000);
    const { rereads } = node.agent.containers.all.find(({ pod }) => pod.name === 'backup');
    expect(Object.keys(rereads.bytes)).toEqual(['beyond-request']);
    expect(node.agent.daemon.env.ownReclaims.count).toBe(count);
  });

  it('gives up cache down to 32Mi of room if the node needs memory, and other pods give up the rest', async () => {
    const node = await limitedNode({}, (one) => {
      one.addPod('idle', { main: { cache: 1000 } });
      one.take(-1000);
    });

    await node.play(10, FLOOD, () => {
      node.take(7);
      expect(node.high('backup')).toBeGreaterThanOrEqual(32);
    });

    expect(node.high('backup')).toBeLessThan(100);
    expect(node.at('idle', 'main').cache).toBeLessThan(700);
    expect(node.at('database', 'postgres').cache).toBe(800);
  });

  it('stays limited after a request for an amount that is no multiple of the page size', async () => {
    const node = await limitedNode();
    node.highs = [];

    node.configure({ keepFree: 60 });
    node.take(KEPT_FREE - 60);
    await node.play(3, FLOOD, () => node.take(0.301));

    expect(node.highs.map(({ text }) => text)).not.toContain('max');
  });

  it.each([
    ['for three seconds if it is limited', () => undefined, 3.5],
    ['for three seconds if it cannot be limited', (node) => (node.at('backup', 'main').dirty = 9), 3.5],
    [
      'for three seconds if a request hangs',
      (node) => (node.requestMs = 60_000) && node.configure({ limitFloods: false }),
      3.5,
    ],
  ])('hurries the ticks %s', async (_, change, seconds) => {
    const node = await fullNode().start();
    await node.play(10);
    change(node);
    expect(node.agent.keeper.isFindingFlood()).toBe(false);

    node.at('backup', 'main').cache += 150;
    expect(node.agent.keeper.isFindingFlood()).toBe(true);
    await node.play(seconds, FLOOD);
    node.take(50);

    expect(node.agent.keeper.isFindingFlood()).toBe(false);
  });

  it('keeps 32Mi of room beyond its request', async () => {
    const node = await limitedNode({ main: { request: 600, cache: 1000 } });

    await node.play(10, FLOOD, () => node.take(2.5));
    await node.play(5, FLOOD);

    const lowest = Math.min(...node.highs.map(({ text }) => Number(text) / 2 ** 20).filter(Boolean));
    expect(lowest).toBeGreaterThanOrEqual(632);
    expect(lowest).toBeLessThan(700);
  });

  it('is limited although its requests are cheap, once free memory is below half the goal', async () => {
    const node = await fullNode().start();
    node.requestMs = 0;
    await node.play(3, { reads: { 'backup/main': 300 } });
    expect(node.highs).toEqual([]);

    await node.play(0.5, { reads: { 'backup/main': 3000 } });

    expect(node.high('backup')).toBeDefined();
  });

  it('is recorded while its requests are cheap, so that its limit does not wait for the journal', async () => {
    const node = await fullNode().start();
    node.requestMs = 0;
    await node.play(3, { reads: { 'backup/main': 300 } });
    node.journalMs = 60_000;

    await node.play(0.5, { reads: { 'backup/main': 3000 } });

    expect(node.high('backup')).toBeDefined();
  });

  it('puts off measuring the node for as long as the agent is behind', async () => {
    const node = await fullNode().start();
    node.requestMs = 200;
    node.configure({ limitFloods: false });
    await node.play(6, FLOOD);
    const measure = vi.spyOn(CacheReader.prototype, 'cgroups');

    await node.play(3, { reads: { 'backup/main': 75 } });
    expect(measure).not.toHaveBeenCalled();

    await node.play(6);
    expect(measure).toHaveBeenCalled();
  });

  it('is found at once even if it begins just after a sample', async () => {
    const node = new FloodedNode({
      database: DATABASE,
      idle: { main: { cache: 1000 } },
      backup: { main: {} },
    });
    await node.start();
    await node.play(10);
    const sample = vi.spyOn(WorkloadReader.prototype, 'workloads');
    while (sample.mock.calls.length === 0) await node.play(0.05);

    await node.play(0.3, { reads: { 'backup/main': 3000 } });

    // The first request after a pause goes to the largest cache.
    expect(node.requests).toEqual([node.cgroupOf('idle', 'main')]);
    expect(node.high('backup')).toBeDefined();
  });

  it('ends the fast polls of free memory once it is limited', async () => {
    const node = await limitedNode();
    const sleep = vi.spyOn(node.clock, 'sleep');
    const { signal } = node.agent.daemon.stopping;

    await node.play(5, FLOOD);

    const intervals = sleep.mock.calls.flatMap(([ms, until]) => (until === signal ? ms : []));
    expect(new Set(intervals)).toEqual(new Set([50]));
  });

  it('is sampled before it has filled a node with much free memory', async () => {
    const node = new FloodedNode({ database: DATABASE, backup: { main: { cache: 3000 } } });
    node.at('backup', 'main').cache = 0;
    await node.start();
    await node.play(10);
    const sample = vi.spyOn(WorkloadReader.prototype, 'workloads');

    while (sample.mock.calls.length === 0) await node.play(0.05, FLOOD);

    expect(node.free).toBeGreaterThan(5 * KEPT_FREE);
  });

  it('is limited at the first poll after a quiet minute', async () => {
    const node = await fullNode().start();
    await node.play(60);

    await node.play(0.1, { reads: { 'backup/main': 3000 } });

    expect(node.high('backup')).toBeDefined();
    expect(node.requests.filter((cgroup) => cgroup !== node.cgroupOf('backup', 'main'))).toEqual([]);
  });

  it.each([
    ['has a protected sidecar', { sidecar: { request: 64, cache: 24 }, main: { request: 16, cache: 1000 } }],
    [
      'has a pause container that could swap',
      { pause: { anon: 0.25, files: { min: '0', low: '0', high: 'max', max: 'max', 'swap.max': 'max' } } },
    ],
  ])('is limited if it %s', async (_, containers) => {
    const node = await limitedNode(containers, (one) => (one.swapMib = 1000));

    expect(node.at('backup', 'sidecar')?.reclaimed ?? 0).toBe(0);
  });

  it.each([
    ['its requests are cheap', (node) => (node.requestMs = 0.5)],
    ['it has more than 8Mi of dirty pages', (node) => (node.at('backup', 'main').dirty = 9)],
    [
      'it can swap',
      (node) =>
        Object.assign(node, { swapMib: 1000 }) && (node.at('backup', 'main').files['swap.max'] = 'max'),
    ],
    [
      'a sidecar has unprotected code',
      (node) => (node.addCgroup(node.cgroupOf('backup', 'sidecar')).cache = 3),
    ],
    ['an ended container has left cache in it', (node) => (node.at('backup').cache = 3)],
    [
      'it is being evicted',
      (node) => node.agent.daemon.evictions.pending.push({ namespace: 'shop', name: 'backup' }),
    ],
    ['it is not in the pod list', (node) => (node.pods = node.pods.slice(0, 1)) && node.tick()],
    ['memoryQos.limitFloods is false', (node) => node.configure({ limitFloods: false })],
    ['the journal takes no record', (node) => (node.journalFails = true)],
  ])('is reclaimed from, but not limited, if %s', async (_, change) => {
    const node = await fullNode().start();
    await change(node);

    await node.play(4, FLOOD);

    expect(node.highs).toEqual([]);
    expect(node.requests.length).toBeGreaterThan(200);
    expect(node.eventsOf('flood-limit')).toEqual([]);
  });

  it('is not limited if its other containers hold more than 32Mi of cache, even within their requests', async () => {
    const node = await fullNode({
      main: { request: 16, cache: 1000 },
      other: { request: 64, cache: 33 },
    }).start();

    await node.play(4, FLOOD);

    expect(node.highs).toEqual([]);
  });

  it('is limited only once the journal has its record, and is reclaimed from meanwhile', async () => {
    const node = await fullNode().start();
    node.journalMs = 3000;

    await node.play(3, FLOOD);
    expect(node.highs).toEqual([]);
    await node.play(2, FLOOD);

    expect(node.high('backup')).toBeDefined();
    expect(node.at('database', 'postgres').cache).toBe(800);
  });
});
