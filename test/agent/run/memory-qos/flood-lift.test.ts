import { describe, expect, it } from 'vitest';
import { liftThrottles } from '#agent/act/memory-qos/temporary-writes.ts';
import { eventLine } from '#agent/report/log/event-line.ts';
import { FLOOD, fullNode, limitedNode } from '#test/fakes/memory-qos/backup-node.ts';

const BELOW_THRESHOLD = {
  readings: new Map([['memory.available', { isHonest: true }]]),
  decision: { thresholds: [{ threshold: { signal: 'memory.available' }, met: false, isDeferred: true }] },
};

/** The reason for the last lift, which the record at the end of the episode gives. */
async function lastLift(node) {
  await node.stop();
  return node.eventsOf('flood-limit').at(-1).because;
}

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
