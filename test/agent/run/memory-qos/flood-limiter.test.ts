import { afterEach, describe, expect, it, vi } from 'vitest';
import { liftThrottles } from '#agent/act/memory-qos/temporary-writes.ts';
import { CacheReader } from '#agent/observe/memory-qos/cache-reader.ts';
import { WorkloadReader } from '#agent/observe/memory-qos/workload-reader.ts';
import { eventLine } from '#agent/report/log/event-line.ts';
import { FloodedNode, KEPT_FREE } from '#test/fakes/memory-qos/flooded-node.ts';

const DATABASE = { postgres: { request: 1000, cache: 800 } };
const FLOOD = { reads: { 'backup/main': 1000 } };

const BELOW_THRESHOLD = {
  readings: new Map([['memory.available', { isHonest: true }]]),
  decision: { thresholds: [{ threshold: { signal: 'memory.available' }, met: false, isDeferred: true }] },
};

afterEach(() => vi.restoreAllMocks());

/** A protected database, beside a backup that has filled the rest of the node with its page cache. */
function fullNode(backup = {}) {
  return new FloodedNode({ database: DATABASE, backup: { main: { cache: 1000 }, ...backup } });
}

async function limitedNode(backup = {}, prepare = () => undefined) {
  const node = fullNode(backup);
  prepare(node);
  await node.start();
  await node.play(3, FLOOD);
  expect(node.high('backup')).toBeDefined();
  return node;
}

/** The reason for the last lift, which the record at the end of the episode gives. */
async function lastLift(node) {
  await node.stop();
  return node.eventsOf('flood-limit').at(-1).because;
}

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

describe('the flood limit is lifted within a tenth of a second', () => {
  const main = (node) => node.at('backup', 'main');

  it.each([
    [
      'allocating',
      (node) =>
        Object.assign(main(node), {
          anon: main(node).cache + node.high('backup') - node.usage('backup') - 15,
          cache: 15,
        }),
    ],
    ['writing', (node) => (main(node).dirty = 9)],
    ['rereading', (node) => (main(node).refaults += 8)],
    ['swap', (node) => Object.assign(node, { swapMib: 1000 }) && (main(node).files['swap.max'] = 'max')],
    ['other-containers', (node) => (node.at('backup', 'sidecar').cache = 3)],
    ['pod-changed', (node) => node.addCgroup(node.cgroupOf('backup', 'debugger'))],
    ['pod-changed', (node) => node.removeCgroup(node.cgroupOf('backup', 'sidecar'))],
    ['pod-changed', (node) => (main(node).files.max = `${2 ** 32}`)],
    ['plan', (node) => (node.pods = node.pods.slice(0, 1)) && node.tick()],
    ['reset', (node) => (node.at('backup').files.high = 'max')],
    ['reset', (node) => (node.at('backup').files.high = `${2 ** 32}`)],
    ['shortage', (node) => (node.agent.daemon.agent.last = BELOW_THRESHOLD)],
    ['unreadable', (node) => (main(node).isUnreadable = true)],
    ['evicting', (node) => node.agent.limiter.lift(node.cgroupOf('backup'), 'evicting')],
    ['stopped', (node) => node.configure({ limitFloods: false }) ?? node.tick()],
    ['stopped', (node) => node.configure({ keepFree: 0 }) ?? node.tick()],
    ['stopped', (node) => node.configure({ mode: 'dry-run' }) ?? node.tick()],
  ])('because of %s (%#)', async (because, change) => {
    const node = await limitedNode({ sidecar: {} });

    await change(node);
    await node.play(0.1);

    expect(node.high('backup')).toBeUndefined();
    await node.play(2);
    expect(node.eventsOf('drift', 'stuck')).toEqual([]);
    expect(await lastLift(node)).toBe(because);
  });

  it('while a request to another pod hangs and the journal does not answer', async () => {
    const node = await limitedNode({}, (one) => {
      one.addPod('idle', { main: { cache: 1000 } });
      one.take(-1000);
    });
    Object.assign(node, { requestMs: 60_000, journalMs: 60_000, requests: [] });
    await node.play(1, FLOOD, () => node.take(60));
    expect(node.requests).toEqual([node.cgroupOf('idle', 'main')]);
    expect(node.high('backup')).toBeDefined();

    main(node).dirty = 9;
    await node.play(0.1);

    expect(node.high('backup')).toBeUndefined();
  });

  it('while a lowering is being written, and again once that has reached the file', async () => {
    const node = await limitedNode();
    node.highWriteMs = 2000;
    node.take(50);
    await node.play(0.5);

    main(node).dirty = 9;
    await node.play(0.1);
    expect(node.high('backup')).toBeUndefined();
    await node.play(2);

    expect(node.highs.slice(-3).map(({ text }) => text)).toEqual([
      'max',
      expect.stringMatching(/^\d+$/),
      'max',
    ]);
  });
});

describe('the flood limit', () => {
  it('lets a pod allocate far more than its room', async () => {
    const node = await limitedNode();
    node.addPod('idle', { main: { cache: 1000 } });
    node.take(-1000);

    await node.play(3, { allocates: { 'backup/main': 500 } });

    expect(node.at('backup', 'main').anon).toBeGreaterThan(1400);
  });

  it('stays on a pod that was already rereading', async () => {
    const node = await fullNode().start();

    await node.play(10, { rereads: { 'backup/main': 1000 } });

    expect(node.high('backup')).toBeDefined();
    await node.stop();
    expect(node.eventsOf('flood-limit')).toMatchObject([{ reason: 'displacing' }, { limits: 1 }]);
  });

  it('ends 30 s after the last request to a pod that has stopped reading', async () => {
    const node = await limitedNode();

    await node.play(28);
    expect(node.high('backup')).toBeDefined();
    await node.play(4);

    expect(node.high('backup')).toBeUndefined();
    expect(await lastLift(node)).toBe('not-needed');
  });

  it('ends once the free memory would last the pod for two seconds, and lets it have a smaller surplus', async () => {
    const node = await limitedNode();

    node.take(-500);
    await node.play(10, FLOOD, () => expect(node.high('backup')).toBeDefined());
    expect(node.high('backup')).toBeGreaterThan(1450);
    node.take(-2500);
    await node.play(1.2, FLOOD);

    expect(node.high('backup')).toBeUndefined();
    expect(await lastLift(node)).toBe('enough-free');
  });

  it('ends after three rises without a request, even if the keeper is stuck', async () => {
    const node = await limitedNode();
    node.agent.temporary.queue.add(() => new Promise(() => undefined));

    await node.play(2, FLOOD);
    expect(node.high('backup')).toBeDefined();
    await node.play(3, FLOOD);

    expect(node.high('backup')).toBeUndefined();
  });

  it('is not set if it is lifted while its record is being written', async () => {
    const node = await fullNode().start();
    node.journalMs = 3000;
    await node.play(2, FLOOD);

    node.agent.limiter.lift(node.cgroupOf('backup'), 'evicting');
    node.agent.daemon.evictions.pending.push({ namespace: 'shop', name: 'backup' });
    await node.play(3, FLOOD);

    expect(node.journal.records.has(`${node.cgroupOf('backup')}/memory.high`)).toBe(true);
    expect(node.highs).toEqual([]);
  });

  it("holds up no request while a slow disk removes its episode's record", async () => {
    const node = await limitedNode();
    node.at('backup', 'main').dirty = 9;
    node.journalMs = 10_000;

    await node.play(36, FLOOD);

    expect(node.eventsOf('flood-limit')).toHaveLength(2);
    expect(node.at('database', 'postgres').cache).toBe(800);
  });

  it('returns no sooner than a second after a lift', async () => {
    const node = await limitedNode();
    node.agent.limiter.liftAll();

    await node.play(0.95, FLOOD);
    expect(node.high('backup')).toBeUndefined();
    await node.play(0.5, FLOOD);

    expect(node.high('backup')).toBeDefined();
  });

  it('is reported once at the beginning of an episode and once at its end, when its record is removed', async () => {
    const node = await limitedNode();
    node.agent.limiter.liftAll();
    await node.play(3, FLOOD);
    expect(node.agent.keeper.stats.limitedPods).toMatchObject([{ pod: 'shop/backup' }]);
    node.at('backup', 'main').dirty = 9;

    await node.play(32);

    expect(node.eventsOf('flood-limit').map((event) => eventLine({ event, mode: 'enforce' }).line)).toEqual([
      expect.stringMatching(
        /^shop\/backup is flooding the page cache; its memory.high is now [\d.]+[MG]i, about its present usage/,
      ),
      expect.stringMatching(
        /^shop\/backup is no longer limited, after 2 limits in .* s; the last was lifted because the pod was writing files$/,
      ),
    ]);
    expect(node.agent.keeper.stats.limitedPods).toBeUndefined();
    expect(node.journal.records.has(`${node.cgroupOf('backup')}/memory.high`)).toBe(false);
  });

  it('is lifted again until that works, and the failure is reported', async () => {
    const node = await limitedNode();
    node.writesFail = true;
    node.at('backup', 'main').dirty = 9;
    await node.play(1);
    expect(node.eventsOf('write').at(-1)).toMatchObject({ to: 'max', outcome: 'failed' });

    node.writesFail = false;
    await node.play(11);

    expect(node.high('backup')).toBeUndefined();
  });

  it('gives way to reclaim before an eviction, which restores max', async () => {
    const node = await limitedNode();
    const { temporary } = node.agent;
    const cgroup = node.cgroupOf('backup');
    const owner = { namespace: 'shop', pod: 'backup', container: null };
    const from = BigInt(node.at('backup').files.high);

    await temporary.lower(
      { cgroup, inode: node.at('backup').inode, owner, from, to: 900n << 20n, reason: '' },
      () => true,
    );
    await node.play(3, FLOOD);
    expect(node.high('backup')).toBe(900);
    temporary.release(cgroup, 'reclaim has ended');
    await node.play(0.1);

    expect(node.high('backup')).toBeUndefined();
  });
});

describe('a flood limit does not outlive its agent:', () => {
  it('the stop signal lifts it before anything else runs', async () => {
    const node = await limitedNode();

    node.agent.daemon.stopping.abort();

    expect(node.high('backup')).toBeUndefined();
  });

  it('a stop waits for a write that is on its way, and lifts that too', async () => {
    const node = await limitedNode();
    node.highWriteMs = 2000;
    await node.play(1.2, FLOOD);
    node.highs = [];

    await node.stop();

    expect(node.highs.slice(-2).map(({ text }) => text)).toEqual([expect.stringMatching(/^\d+$/), 'max']);
    expect(node.high('backup')).toBeUndefined();
  });

  it.each([
    ['the next agent', (node) => node.start()],
    [
      '`reset --after-stop`',
      async (node) => liftThrottles((await node.start({ mode: 'dry-run' })).agent.limits, '', node.clock),
    ],
  ])('after a kill, %s lifts a value that the journal has never seen', async (_, lift) => {
    const node = await limitedNode();
    node.take(100);
    await node.play(1, FLOOD);
    node.kill();
    const { written } = node.journal.records.get(`${node.cgroupOf('backup')}/memory.high`);
    expect(Number(node.at('backup').files.high)).toBeLessThan(Number(written));

    await lift(node);

    expect(node.high('backup')).toBeUndefined();
    expect(node.eventsOf('drift')).toEqual([]);
  });
});
