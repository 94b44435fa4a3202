import { describe, expect, it } from 'vitest';
import { settingsOf } from '#test/fakes/eviction/mitigation-node.ts';
import { throttledNode } from '#test/fakes/eviction/throttled-node.ts';

/** The kubelet has written a memory.high of 120 MiB before the agent plans the same value. */
async function throttledByKubelet(stuckContainers: object = {}) {
  const made = throttledNode(stuckContainers);
  made.anotherWriterSets(120);
  await made.plans(120);
  expect(made.node.events('write')).toEqual([]);
  return made;
}

describe("a kubelet's memory.high that equals the plan", () => {
  it('is raised if it stalls its container, and is not reported as drift', async () => {
    const { node, high, plans, wants, actions } = await throttledByKubelet();
    await wants(160, 2);
    await plans(120);
    expect([high(), actions(), node.events('drift')]).toEqual([200, ['relax'], []]);
  });

  it('is raised without waiting for a further event, if the container stalled before the first plan', async () => {
    const { node, web, high, plans, anotherWriterSets } = throttledNode();
    anotherWriterSets(120);
    Object.assign(web, { anon: 123, highEvents: 700 });
    await plans(120);
    await node.ticks(1, 1000);
    expect(high()).toBe(200);
  });

  it('is restored once the container fits under it again, and then leaves no record', async () => {
    const { node, high, wants } = await throttledByKubelet();
    await wants(160, 2);
    await wants(60, 340);
    expect([high(), node.limits.journal.journal.records.size]).toEqual([120, 0]);
  });

  it('is raised again each time the kubelet rewrites it', async () => {
    const { node, high, plans, wants, anotherWriterSets } = await throttledByKubelet();
    await wants(160, 2);
    for (let rewrites = 0; rewrites < 5; rewrites += 1) {
      anotherWriterSets(120);
      await plans(120);
      await wants(160, 3);
      expect(high()).toBe(200);
    }
    expect(node.events('drift')).toEqual([]);
  });

  it.each([
    ['disabled', 120, []],
    ['dry-run', 120, ['relax']],
    ['enforce', 200, ['relax']],
  ])('follows a stated stuckContainers.mode of %s', async (mode, highMib, reported) => {
    const { high, wants, actions } = await throttledByKubelet({ mode });
    await wants(160, 5);
    expect([high(), actions()]).toEqual([highMib, reported]);
  });

  it('is reported, but not raised, by an agent in dry-run', async () => {
    const { node, high, wants, actions } = await throttledByKubelet();
    node.use({ ...settingsOf({}), mode: 'dry-run' });
    await wants(160, 5);
    expect([high(), actions()]).toEqual([120, ['relax']]);
  });

  it.each([
    ['stays at a stop if it has not been relieved', 60, 120],
    ['is lifted at a stop if it has been relieved', 160, 'max'],
  ])('%s', async (_, usedMib, highMib) => {
    const { node, high, wants } = await throttledByKubelet();
    node.use({ ...settingsOf({}), liftsThrottles: true });
    await wants(usedMib, 2);
    await node.stop();
    expect(high()).toBe(highMib);
  });
});

describe("another writer's memory.high that differs from the plan", () => {
  it.each([
    ['is not raised by default', {}, 110],
    ['is raised under a stated stuckContainers.mode of enforce', { mode: 'enforce' }, 200],
  ])('%s', async (_, settings, highMib) => {
    const { high, wants, anotherWriterSets } = await throttledByKubelet(settings);
    anotherWriterSets(110);
    await wants(160, 5);
    expect(high()).toBe(highMib);
  });
});
