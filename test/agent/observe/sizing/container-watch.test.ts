import { describe, expect, it } from 'vitest';
import { adviseLowerRequest } from '#agent/tools/advise/rules/lowering.ts';
import { mi, podNamed, WatchedNode } from '#test/fakes/program/watched-node.ts';

const NEIGHBOURS = 100;
const ONE_GI = { cpu: '1', memory: '1Gi' };

/** A node with room, on which `app` has long held 100Mi and was checked at the last tick. A rise of 60Mi is no jump there. */
async function settledNode({ app = podNamed('app'), hasMemoryPeak = true } = {}) {
  const node = Object.assign(new WatchedNode(), { hasRoom: true, hasMemoryPeak });
  for (let index = 0; index < NEIGHBOURS; index += 1) node.add(podNamed(`p${index}`), { anon: 50 });
  await node.tick();
  node.add(app, { anon: 100 });
  node.use('p0', { anon: 150 });
  await node.tick();
  node.use('p0', { anon: 47 });
  await node.tick(1, 20 * 60_000);
  return node;
}

function latestOf({ watch }: WatchedNode) {
  return watch.all.find(({ pod }) => pod.name === 'app')?.latest;
}

async function peak(node: WatchedNode, anon: number): Promise<void> {
  node.use('app', { anon });
  await node.tick(2);
  node.use('app', { anon: 100 });
}

describe('containers whose usage stays within its usual range', () => {
  it.each([
    ['two files every ten seconds on a node with free memory', true, 2 * 3],
    ['one file a second on a full node', false, 30],
  ])('are checked by reading %s', async (_, hasRoom, readsEach) => {
    const node = Object.assign(await settledNode(), { hasRoom, reads: 0 });
    for (let second = 0; second < 30; second += 1) {
      for (let index = 1; index < NEIGHBOURS; index += 1)
        node.use(`p${index}`, { anon: (index + second) % 2 === 0 ? 50 : 46 });
      await node.tick();
    }
    expect(node.reads).toBe(30 * 4 + (NEIGHBOURS + 1) * readsEach);
  });

  it('are sampled within a minute, even if the node is then idle', async () => {
    const node = await settledNode();
    node.use('app', { anon: 95 });
    await node.tick(61);
    expect(latestOf(node)?.anonBytes).toBe(mi(95));
  });

  it('are sampled at once when a viewer connects', async () => {
    const node = await settledNode();
    node.use('app', { anon: 95 });
    await node.tick(20);
    expect(latestOf(node)?.anonBytes).toBe(mi(100));
    node.watch.noteViewer(node.nowMs);
    await node.tick();
    expect(latestOf(node)?.anonBytes).toBe(mi(95));
  });
});

describe('a two-second peak on a node with spare memory', () => {
  it('is taken from memory.peak if no check saw it', async () => {
    const node = await settledNode();
    await peak(node, 160);
    await node.tick(10);
    expect((await node.stored())['app']).toMatchObject({ heldBytes: mi(100), mostBytes: mi(160) });
  });

  it.each([
    ['if it stands out in kubepods', 250, true],
    ['on a kernel without memory.peak', 160, false],
  ])('is sampled %s', async (_, anon, hasMemoryPeak) => {
    const node = await settledNode({ hasMemoryPeak });
    await peak(node, anon);
    expect((await node.stored())['app']?.heldBytes).toBe(mi(anon));
  });

  it('is sampled while the container is starting', async () => {
    const node = await settledNode({ app: podNamed('other') });
    node.add(podNamed('app'), { anon: 100 });
    node.use('p1', { anon: 150 });
    await node.tick(5, 60_000);
    node.use('p1', { anon: 47 });
    await node.tick();
    await peak(node, 160);
    expect((await node.stored())['app']?.heldBytes).toBe(mi(160));
  });

  it('stays below the advised limit, even if the container ends right after it', async () => {
    const node = await settledNode({
      app: podNamed('app', 'StatefulSet', 'app', { requests: ONE_GI, limits: ONE_GI }),
    });
    await peak(node, 160);
    node.remove('app');
    await node.tick();
    const { app } = await node.stored();
    expect(app && adviseLowerRequest({ ...app, coverage: 'all' })).toMatchObject({
      forBytes: mi(160),
      resize: { limitBytes: expect.toSatisfy((bytes: bigint) => bytes > mi(160)) as bigint },
    });
  });
});

describe('on a node with spare memory', () => {
  it('a leaking container is sampled every second once a check has found the leak', async () => {
    const node = await settledNode();
    for (let second = 1; second <= 13; second += 1) {
      node.use('app', { anon: 100 + 5 * second });
      await node.tick();
    }
    expect(latestOf(node)?.anonBytes).toBe(mi(165));
  });

  it('refaults are noticed within seconds', async () => {
    const node = await settledNode();
    node.use('app', { refaulted: 30, reclaimed: 30 });
    await node.tick(6);
    expect(latestOf(node)?.refaultedBytes).toBe(mi(30));
  });

  it('no state is left of the containers that started and ended during three days', async () => {
    const node = Object.assign(new WatchedNode(), { hasRoom: true, hasMemoryPeak: true });
    for (let hour = 0; hour < 72; hour += 1) {
      node.remove(`run-${hour - 1}`);
      node.add(podNamed(`run-${hour}`), { anon: 20 });
      await node.tick(1, 3_600_000);
    }
    expect(node.watch.all.map(({ pod }) => pod.name)).toEqual(['run-70', 'run-71']);
  });
});
