import { describe, expect, it } from 'vitest';
import { hard } from '#test/fakes/eviction/eviction.ts';
import { MIB, settingsOf } from '#test/fakes/eviction/mitigation-node.ts';
import { throttledNode } from '#test/fakes/eviction/throttled-node.ts';
import { want } from '#test/fakes/memory-qos/reconciler-harness.ts';

const PROTECT = { ...settingsOf({}), liftsThrottles: true };

async function relievedNode(stuckContainers: object = {}) {
  const made = throttledNode(stuckContainers);
  await made.plans(100);
  await made.wants(120, 1);
  expect(made.high()).toBe(200);
  return made;
}

describe('relief of throttled containers, with default settings', () => {
  it("raises the agent's memory.high to the limit as soon as memory.events reports a stall, without a tick", async () => {
    const { node, web, high, plans } = throttledNode();
    await plans(100);
    expect(high()).toBe(100);
    Object.assign(web, { anon: 101, highEvents: 1 });
    await node.throttlingEvent(200);
    expect(high()).toBe(200);
    expect(node.lines('stuck')).toEqual([
      'default/web, container main, has no page cache left to give up, with a memory.current of 101Mi under a memory.high of 100Mi: the node has room for more',
    ]);
  });

  it.each([
    ['streams files', { anon: 20, inactive: 80 }, { highEvents: 100, reclaimed: 50, refaulted: 1 }, 300, []],
    ['is idle above memory.high', { anon: 101 }, {}, 0, []],
    [
      'reads back what is reclaimed',
      { anon: 20, inactive: 80 },
      { highEvents: 9, reclaimed: 2, refaulted: 2 },
      0,
      ['thrashing'],
    ],
    [
      'runs on its last pages of code',
      { anon: 97, inactive: 3 },
      { highEvents: 9, reclaimed: 2 },
      0,
      ['no-cache'],
    ],
    [
      'sleeps on cache that cannot be reclaimed',
      { anon: 20, inactive: 85 },
      { highEvents: 1 },
      0,
      ['no-progress'],
    ],
    [
      'waits for reclaim all the time',
      { anon: 20, inactive: 80 },
      { highEvents: 9, reclaimed: 9 },
      900,
      ['no-progress'],
    ],
  ])(
    'diagnoses correctly whether and why a container is stuck if it %s',
    async (_, amounts, perSecond: Record<string, number>, stalledMs, causes) => {
      const { node, web, plans } = throttledNode();
      await plans(100);
      Object.assign(web, amounts);
      for (let step = 1; step <= 15; step += 1) {
        if (node.events('stuck').length > 0) break;
        for (const key of ['highEvents', 'reclaimed', 'refaulted'] as const) web[key] += perSecond[key] ?? 0;
        const pressure = `full avg10=0.00 avg60=0.00 avg300=0.00 total=${step * stalledMs * 200}`;
        node.write(`${web.container}/memory.pressure`, pressure);
        await node.throttlingEvent(200);
      }
      expect(node.events('stuck').map(({ cause }) => cause)).toEqual(causes);
    },
  );

  it("leaves another writer's memory.high alone if none is planned", async () => {
    const { high, wants, anotherWriterSets, actions } = throttledNode();
    anotherWriterSets(100);
    await wants(150, 30);
    expect([high(), actions()]).toEqual([100, []]);
  });

  it('works without a pod list, even after a restart', async () => {
    const { node, high, plans, wants } = throttledNode();
    await plans(100);
    node.hasPodList = false;
    node.restart();
    await wants(120, 1);
    expect(high()).toBe(200);
  });

  it('works on a full disk', async () => {
    const { node, high, plans, wants } = throttledNode();
    await plans(100);
    node.limits.journal.record = () => Promise.resolve({ code: 'ENOSPC', message: 'the disk is full' });
    await wants(120, 1);
    expect(high()).toBe(200);
  });

  it("stops at the pod's memory.max, and raises nothing if a limit cannot be read", async () => {
    const { node, web, high, plans, wants } = throttledNode();
    await plans(100);
    node.write(`${web.container}/memory.max`, '');
    await wants(500, 3);
    expect(high()).toBe(100);
    node.write(`${web.container}/memory.max`, 'max');
    node.write(`${web.cgroup}/memory.max`, 110 * MIB);
    await wants(500, 3);
    expect(high()).toBe(110);
  });

  it('restores memory.high once usage has been well below it for five minutes, but not while it is close or the container thrashes', async () => {
    const { node, web, high, wants } = await relievedNode();
    await wants(97, 400);
    await node.ticks(20, 20_000, () => {
      Object.assign(web, { anon: 20, reclaimed: web.reclaimed + 5, refaulted: web.refaulted + 5 });
    });
    await wants(80, 300);
    expect(high()).toBe(200);
    await wants(80, 21);
    expect(high()).toBe(100);
  });

  it("leaves another writer's later value alone", async () => {
    const { node, high, wants, anotherWriterSets } = await relievedNode();
    anotherWriterSets(150);
    await wants(120, 2);
    expect(high()).toBe(150);
    expect([...node.limits.journal.journal.records.values()].map(({ restoreTo }) => restoreTo)).toEqual([
      undefined,
    ]);
  });
});

describe('relief on a node without spare memory', () => {
  it.each([
    ['report', 'no-room', 'batch'],
    ['evict-first', 'evict-first', 'web'],
  ])(
    'keeps a leak throttled for 10 s, and then leaves it to the eviction thresholds; withoutRoom: %s',
    async (withoutRoom, action, victim) => {
      const { node, high, plans, wants, actions } = throttledNode({ withoutRoom });
      await plans(100);
      node.add('batch', { anon: 1390 });
      await wants(150, 10);
      expect([high(), actions(), node.evicted]).toEqual([100, [action], []]);
      await wants(150, 2);
      expect([high(), actions(), node.evicted]).toEqual([200, [action, 'release'], [victim]]);
    },
  );

  it.each([
    ['never has free memory', 95],
    ['has a little free memory in between', 90],
  ])('releases a container that repeatedly crosses memory.high, if the node %s', async (_case, lowMib) => {
    const { node, high, plans, wants, actions } = throttledNode();
    await plans(100);
    node.add('batch', { anon: 1390 });
    await wants(105, 1);
    await wants(lowMib, 11);
    expect(high()).toBeLessThan(115);
    await wants(115, 1);
    expect([high(), actions().at(0), actions().at(-1)]).toEqual([200, 'no-room', 'release']);
  });

  it('throttles a container again after it has long stayed below memory.high', async () => {
    const { node, high, plans, wants } = throttledNode();
    await plans(100);
    node.add('batch', { anon: 1390 });
    await wants(105, 1);
    await wants(60, 320);
    await wants(105, 5);
    expect(high()).toBe(100);
  });

  it('releases a throttled container as soon as there is spare memory', async () => {
    const { node, high, plans, wants } = throttledNode();
    await plans(100);
    const batch = node.add('batch', { anon: 1390 });
    await wants(150, 3);
    batch.anon = 0;
    await wants(150, 1);
    expect(high()).toBe(200);
  });

  it('raises memory.high by half of the spare memory at a time', async () => {
    const { node, high, plans, wants } = throttledNode();
    await plans(100);
    node.add('batch', { anon: 1336 });
    await wants(150, 1);
    expect(high()).toBe(104 + 30);
  });

  it("keeps a container throttled if a raise would cross the kubelet's threshold", async () => {
    const { node, high, plans, wants, actions } = throttledNode();
    node.use({ ...settingsOf({}), kubeletThresholds: [hard('memory.available', '1890Mi')] });
    await plans(100);
    await wants(150, 3);
    expect([high(), actions()]).toEqual([100, ['no-room']]);
  });
});

describe('a memory.high raised by relief', () => {
  it.each(['enforce', 'dry-run', 'disabled'])('survives a reload to %s', async (mode) => {
    const { node, high, plans, wants } = await relievedNode();
    node.use(settingsOf({ stuckContainers: { mode, step: '10%' } }));
    await wants(60, 3);
    await plans(100);
    expect(high()).toBe(200);
  });

  it('survives a restart, is not reported as drift, and is restored by the next run', async () => {
    const { node, high, plans, wants } = await relievedNode();
    await wants(60, 1);
    await node.stop();
    node.restart();
    await plans(100);
    expect(high()).toBe(200);
    await wants(60, 340);
    await plans(100);
    expect([high(), node.events('drift')]).toEqual([100, []]);
    expect([...node.limits.journal.journal.records.values()]).toMatchObject([
      { before: 'max\n', written: String(100 * MIB) },
    ]);
  });

  it.each([
    ['is lower than before, even if the container fits under it now', 60, 90],
    ['is higher than before, but too low for the container', 150, 150],
  ])(
    'survives a new planned value that %s, which is applied when the relief ends',
    async (_, usedMib, plannedMib) => {
      const { high, plans, wants } = await relievedNode();
      await wants(usedMib, 1);
      await plans(plannedMib);
      expect(high()).toBe(200);
      await wants(60, 340);
      expect(high()).toBe(plannedMib);
    },
  );

  it('ends at once if the planned value rises to one that the container fits under', async () => {
    const { node, high, plans, wants } = await relievedNode();
    await plans(150);
    expect([high(), node.events('drift')]).toEqual([150, []]);
    expect([...node.limits.journal.journal.records.values()].map(({ restoreTo }) => restoreTo)).toEqual([
      undefined,
    ]);
    await wants(120, 340);
    expect(high()).toBe(150);
  });

  it('survives a higher planned value that has no room for the page cache that the container uses', async () => {
    const { web, high, plans } = await relievedNode();
    web.active = 60;
    await plans(150);
    expect(high()).toBe(200);
  });

  it('is replaced by the planned value for a larger limit', async () => {
    const { node, web, high, plans } = await relievedNode();
    node.write(`${web.container}/memory.max`, 400 * MIB);
    await plans(300);
    expect([high(), node.events('drift')]).toEqual([300, []]);
  });

  it('is written from the start if the planned value would stall the container at once', async () => {
    const { node, web, high, plans, wants } = throttledNode();
    web.anon = 98;
    await plans(100);
    await plans(100);
    expect(node.events('write').map(({ to }) => to)).toEqual([String(200 * MIB)]);
    await wants(60, 340);
    expect(high()).toBe(100);
  });

  it.each([
    ["only the container's page cache exceeds the planned value", {}, { anon: 20, inactive: 150 }],
    ['relief is disabled', { mode: 'disabled' }, { anon: 150 }],
  ])('is not written in place of the planned one if %s', async (_, settings, amounts) => {
    const { web, high, plans } = throttledNode(settings);
    Object.assign(web, amounts);
    await plans(100);
    expect(high()).toBe(100);
  });
});

describe('lifting memory.high when the agent stops', () => {
  it("resets the agent's value to max until the next run", async () => {
    const { node, high, plans } = throttledNode();
    await plans(100);
    node.use(PROTECT);
    await node.stop();
    expect(high()).toBe('max');
    node.restart();
    await plans(100);
    expect([high(), node.events('drift')]).toEqual([100, []]);
  });

  it('also happens on a reload to dry-run', async () => {
    const { node, high, plans } = throttledNode();
    node.use(PROTECT);
    await plans(100);
    node.use({ ...settingsOf({ stuckContainers: { mode: 'dry-run' } }), mode: 'dry-run' });
    await node.ticks(1);
    expect(high()).toBe('max');
  });

  it.each([
    ['a stop', true],
    ['a kill', false],
  ])('does not bring the old value back if none is planned after %s', async (_end, isStopped) => {
    const { node, high, plans, wants } = await relievedNode();
    await wants(60, 1);
    node.use(PROTECT);
    if (isStopped) await node.stop();
    node.restart();
    await plans('max');
    await wants(60, 340);
    expect([high(), node.events('drift')]).toEqual(['max', []]);
  });

  it.each([
    ['alone', false],
    ['behind a write that waits for it', true],
  ])('does not wait for a stalled disk, %s', async (_case, isBehind) => {
    const { node, high, plans } = throttledNode();
    node.use(PROTECT);
    await plans(100);
    const other = node.add('other', { anon: 150 });
    await node.ticks(1);
    node.limits.journal.record = () => new Promise(() => undefined);
    const value = { ...want(other.container, 'memory.high', 1n), namespace: 'default', pod: 'other' };
    const entry = { ...value, current: 'max', desired: String(100 * MIB), action: 'write' } as const;
    if (isBehind) expect(node.throttles.relief.startsRelieved(entry)).toBe(true);
    void node.stop();
    const highLater = async () => {
      await node.clock.advance(200);
      return high();
    };
    await expect.poll(highLater, { timeout: 20_000 }).toBe('max');
  });

  it('reports no write when only the planned value of a relieved container changes, and later restores the new value', async () => {
    const { node, high, plans, wants } = await relievedNode();
    const writes = node.events('write').length;
    await plans(105);
    expect([high(), node.events('write').length]).toEqual([200, writes]);
    await wants(60, 340);
    expect(high()).toBe(105);
  });

  it('keeps a relieved container relieved in the next run', async () => {
    const { node, high, plans, wants } = await relievedNode();
    await wants(60, 1);
    node.use(PROTECT);
    await node.stop();
    node.restart();
    await plans(100);
    expect(high()).toBe('max');
    await wants(60, 340);
    expect(high()).toBe(100);
  });

  it("leaves another writer's value alone", async () => {
    const { node, high, plans, anotherWriterSets } = throttledNode();
    await plans(100);
    anotherWriterSets(90);
    node.use(PROTECT);
    await node.stop();
    expect(high()).toBe(90);
  });
});

describe('relief with explicit settings', () => {
  it("waits for `after`, and raises another writer's value by `step`", async () => {
    const { node, high, wants, anotherWriterSets } = throttledNode({
      mode: 'enforce',
      after: '10s',
      step: '25%',
      restoreAfter: '20s',
    });
    anotherWriterSets(100);
    await wants(150, 10);
    expect(high()).toBe(100);
    await wants(150, 1);
    expect(high()).toBe(130);
    expect(node.lines('stuck')[0]).toContain('and has been stuck for 10 s');
    await wants(150, 30);
    await wants(80, 20);
    expect(high()).toBe(167.5);
    await wants(80, 1);
    expect([high(), node.limits.journal.journal.records.size]).toEqual([100, 0]);
  });

  it('logs once in dry-run what it would write', async () => {
    const { node, high, wants, anotherWriterSets } = throttledNode({ mode: 'dry-run' });
    anotherWriterSets(100);
    await wants(150, 90);
    expect(node.events('write')).toMatchObject([{ outcome: 'wanted', to: String(200 * MIB) }]);
    expect(high()).toBe(100);
  });

  it('reports a container whose memory.high already equals its limit', async () => {
    const { wants, anotherWriterSets, actions } = throttledNode({ mode: 'enforce' });
    anotherWriterSets(200);
    await wants(500, 5);
    expect(actions()).toEqual(['at-limit']);
  });
});
