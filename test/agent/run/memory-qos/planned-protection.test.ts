import { describe, expect, it, onTestFinished } from 'vitest';
import { ResetNode } from '#test/fakes/memory-qos/reset-node.ts';

const TIER = 'kubepods/burstable';
const POD = `${TIER}/shop`;
const DATABASE = `${POD}/db`;
const JOB = 'kubepods/besteffort/batch/job';
const PLAN = { kubepods: 3000, [TIER]: 3000, [POD]: 3072, [DATABASE]: 3072 };
/** Too small to be candidates, so their cache is only reclaimed through kubepods. */
const SMALL_PODS = Object.fromEntries([1, 2, 3, 4, 5].map((n) => [`kubepods/besteffort/p${n}/app`, 50]));

async function protectedNode(others, plan = {}, hasWatch = true) {
  const node = new ResetNode({ [DATABASE]: 3000, ...others }, { ...PLAN, ...plan }, hasWatch);
  onTestFinished(() => node.stopping.abort());
  await node.repair();
  return node;
}

/** Another writer insists on its value until repairs pause. */
async function loseFight(node, cgroup, mib) {
  for (let round = 0; round < 4; round += 1) {
    node.setLow(cgroup, mib);
    await node.repair();
  }
  expect(node.low(cgroup)).toBe(mib);
}

describe('keeping memory free after a reset', () => {
  it('does not raise its goal because protected cache looks unprotected', async () => {
    const node = await protectedNode({ [JOB]: 100 });
    for (const cgroup of ['kubepods', TIER]) node.setLow(cgroup, 0);
    expect(await node.keepFree(60)).toEqual([]);
    expect(node.keeper.stats).toMatchObject({ keptBytes: 40n << 20n, limitedBy: 'little-cache' });
  });

  it('goes on reclaiming from an unprotected container, and not from the larger protected one', async () => {
    const node = await protectedNode({ [JOB]: 1000 });
    for (const cgroup of Object.keys(PLAN)) node.setLow(cgroup, 0);
    expect(await node.keepFree(0)).toEqual([JOB]);
  });

  it('goes on reclaiming from a service, unless the protection of services is lifted', async () => {
    const node = await protectedNode({ 'system/backup': 2000 }, { system: 40, 'system/backup': 40 });
    for (const cgroup of ['system', 'system/backup']) node.setLow(cgroup, 0);
    await node.startWrites();
    expect(await node.keepFree(0)).toEqual(['system/backup']);
    node.replan({ system: 0, 'system/backup': 0 });
    await node.repair();
    expect(await node.keepFree(0)).toEqual([]);
  });

  it('counts a value that is left to another writer as it is in the file, but not once it is reset', async () => {
    const node = await protectedNode({ [JOB]: 400 });
    await loseFight(node, POD, 2000);
    await loseFight(node, DATABASE, 2000);
    expect(await node.keepFree(0)).toEqual([DATABASE]);
    node.setLow(DATABASE, 0);
    expect(await node.keepFree(0)).toEqual([JOB]);
  });
});

describe.each([
  ['with inotify', true],
  ['without inotify', false],
])('a request to a parent cgroup, %s,', (_, hasWatch) => {
  const newNode = () => protectedNode(SMALL_PODS, {}, hasWatch);

  it.each([
    [TIER, 0],
    [POD, 0],
    [DATABASE, 0],
    [DATABASE, 100],
  ])('waits until the memory.low of %s has been repaired from %iMi', async (cgroup, mib) => {
    const node = await newNode();
    node.setLow(cgroup, mib);
    expect(await node.keepFree(0)).toEqual([]);
    await node.startWrites();
    expect(await node.keepFree(0)).toEqual([]);
    await node.repair();
    expect(await node.keepFree(0)).toEqual(['kubepods']);
  });

  it('waits for a value that the agent found in force, and so never wrote', async () => {
    const node = new ResetNode({ [DATABASE]: 3000, ...SMALL_PODS }, PLAN, hasWatch);
    onTestFinished(() => node.stopping.abort());
    for (const [cgroup, mib] of Object.entries(PLAN)) node.setLow(cgroup, mib);
    await node.repair();
    node.setLow(TIER, 0);
    expect(await node.keepFree(0)).toEqual([]);
    node.replan({});
    await node.startWrites();
    expect(await node.keepFree(0)).toEqual([]);
    await node.repair();
    expect(await node.keepFree(0)).toEqual(['kubepods']);
  });

  it('waits for leftover cache too, but only in the tier that has the reset value', async () => {
    const node = await protectedNode({ [TIER]: 2000, 'kubepods/besteffort': 900 }, {}, hasWatch);
    node.setLow(POD, 0);
    expect(await node.keepFree(200)).toEqual(['kubepods/besteffort']);
    await node.repair();
    expect(await node.keepFree(200)).toEqual([TIER]);
  });

  it.each([
    ["the parent's own value, which the kernel ignores", (node) => node.setLow('kubepods', 0)],
    ['a sum that is rising', (node) => node.replan({ kubepods: 3050, [TIER]: 3050 })],
    ['a lowering', (node) => node.replan({ [DATABASE]: 3008 })],
    [
      "a new pod's first write",
      (node) => {
        node.add(`${TIER}/new/app`, 0);
        node.replan({ [`${TIER}/new`]: 64, [`${TIER}/new/app`]: 64 });
      },
    ],
    [
      'a value in backoff',
      async (node) => {
        node.unwritable.add(POD);
        node.setLow(POD, 0);
        await node.repair();
      },
    ],
    ['a value that is left to another writer', (node) => loseFight(node, POD, 3000)],
  ])('does not wait for %s', async (_name, change) => {
    const node = await newNode();
    await node.keepFree(300);
    await change(node);
    await node.startWrites();
    expect(await node.keepFree(0)).toEqual(['kubepods']);
  });
});

it('with inotify, finding no reset below a parent reads no file', async () => {
  const node = await protectedNode(SMALL_PODS);
  node.tree.reads.length = 0;
  expect([node.reconciler.planned.hasResetBelow('kubepods'), node.tree.reads]).toEqual([false, []]);
});
