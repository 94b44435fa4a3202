import { describe, expect, it } from 'vitest';
import { MemoryQosReconciler } from '../../../../agent/run/memory-qos/reconciler.ts';
import { MIB, ReliefNode, settingsOf } from '../../../fakes/eviction/relief-node.ts';
import { want } from '../../../fakes/memory-qos/harness.ts';

/** A container with a memory.high of 100 MiB. */
function throttledNode(settings: object = {}) {
  const node = new ReliefNode({ stuckContainers: { mode: 'enforce', ...settings } });
  const web = node.add('web', {}, { memory: '50Mi', priority: 10 });
  node.write(`${web.container}/memory.high`, 100 * MIB);
  const high = (): number => Number(node.highMib(web.container));
  /** For so many seconds, the container wants this much, and gets at most 4 MiB beyond memory.high. */
  const wants = (mib: number, seconds: number): Promise<void> =>
    node.ticks(seconds / 3, 3000, () => {
      web.anon = Math.min(mib, Math.floor(high()) + 4);
      if (web.anon > high()) web.highEvents += 20;
    });
  return { node, web, high, wants, actions: () => node.events('stuck').map(({ action }) => action) };
}

describe('the stuck detector', () => {
  it('waits, raises memory.high in steps, and restores it once the container has shrunk for long enough', async () => {
    const { node, high, wants } = throttledNode({ restoreAfter: '20s' });
    await wants(150, 12);
    expect(high()).toBe(100);
    await wants(150, 3);
    expect(high()).toBe(130);
    expect(node.lines('stuck')).toEqual([
      'default/web, container main, has been stuck for 12 s, using 104Mi with a memory.high of 100Mi: the node has room for more',
    ]);
    await wants(150, 6);
    expect(high()).toBe(167.5);
    await wants(150, 30);
    await wants(80, 21);
    expect(high()).toBe(167.5);
    await wants(80, 3);
    expect(high()).toBe(100);
  });

  it.each(['container', 'cgroup'] as const)("stops at memory.max of the pod's %s", async (level) => {
    const { node, web, high, wants, actions } = throttledNode();
    node.write(`${web[level]}/memory.max`, 110 * MIB);
    await wants(500, 36);
    expect([high(), actions()]).toEqual([110, ['relax', 'at-limit']]);
    node.write(`${web[level]}/memory.max`, 105 * MIB);
    await wants(500, 3);
    expect(high()).toBe(100);
  });

  it('raises nothing if memory.max cannot be read', async () => {
    const { node, web, high, wants } = throttledNode();
    node.write(`${web.container}/memory.max`, '');
    await wants(500, 21);
    expect(high()).toBe(100);
  });

  it.each([
    ['streams files', { events: 500, reclaimed: 300, stalledMs: 300 }, []],
    ['rests above memory.high', { events: 0, reclaimed: 0, stalledMs: 0 }, []],
    ['thrashes', { events: 500, reclaimed: 300, stalledMs: 2700 }, ['relax']],
  ])('judges a container that %s', async (_, { events, reclaimed, stalledMs }, expected) => {
    const { node, web, actions } = throttledNode();
    let totalUs = 0;
    web.anon = 101;
    await node.ticks(5, 3000, () => {
      web.highEvents += events;
      web.reclaimed += reclaimed;
      totalUs += stalledMs * 1000;
      node.write(
        `${web.container}/memory.pressure`,
        `full avg10=0.00 avg60=0.00 avg300=0.00 total=${totalUs}`,
      );
    });
    expect(actions()).toEqual(expected);
  });

  it.each([
    ['report', 'no-room', 'batch'],
    ['evict-first', 'evict-first', 'web'],
  ])('never feeds a leak into a threshold; withoutRoom: %s', async (withoutRoom, action, victim) => {
    const { node, wants, actions } = throttledNode({ withoutRoom });
    const batch = node.add('batch', { anon: 1300 });
    await wants(5000, 60);
    expect([actions().at(-1), node.evicted]).toEqual([action, []]);
    batch.anon += 20;
    await wants(5000, 3);
    expect(node.evicted).toEqual([victim]);
  });

  it('says once in dry-run what it would write', async () => {
    const { node, high, wants } = throttledNode({ mode: 'dry-run' });
    await wants(150, 90);
    expect(node.events('write')).toMatchObject([{ outcome: 'wanted', to: String(130 * MIB) }]);
    expect(high()).toBe(100);
  });

  it.each([
    ['enforce', 130],
    ['dry-run', 100],
  ])('after a reload to %s leaves %i MiB', async (mode, expected) => {
    const { node, high, wants } = throttledNode();
    await wants(120, 15);
    node.loaded.use(settingsOf({ stuckContainers: { mode, step: '10%' } }));
    await wants(120, 3);
    expect(high()).toBe(expected);
  });

  it("leaves another writer's later value alone", async () => {
    const { node, web, high, wants } = throttledNode();
    await wants(120, 15);
    node.write(`${web.container}/memory.high`, 300 * MIB);
    await wants(120, 3);
    expect([high(), node.limits.journal.journal.records.size]).toEqual([300, 0]);
  });

  it.each([
    ['the planned value returns after a crash', 100, 130],
    ['a new planned value wins', 200, 200],
  ])('is no drift to Memory QoS, and %s', async (_, laterMib, expected) => {
    const { node, web, high, wants } = throttledNode();
    let plannedMib = 100;
    const desired = () => ({
      values: [want(web.container, 'memory.high', BigInt(plannedMib * MIB))],
      unlisted: undefined,
    });
    const reconciler = new MemoryQosReconciler(
      { tree: node.tree, limits: () => node.limits, reporter: node.reporter },
      { mode: 'enforce', maxWritesPerTick: 64, desired, likelyWriter: () => '' },
    );
    const reconcile = async (): Promise<void> => {
      await reconciler.reconcile([], node.clock.nowMs());
      await reconciler.idle(node.clock.nowMs());
    };
    node.write(`${web.container}/memory.high`, 'max');
    await reconcile();
    await wants(120, 15);
    plannedMib = laterMib;
    await reconcile();
    expect(high()).toBe(expected);
    node.restart();
    await node.ticks(1);
    expect(high()).toBe(laterMib);
    await reconcile();
    expect(node.events('drift')).toEqual([]);
    expect([...node.limits.journal.journal.records.values()]).toMatchObject([
      { before: 'max\n', written: String(laterMib * MIB) },
    ]);
  });
});
