import { appendFileSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { dayOf, KEPT_DAYS, MAX_CONTAINERS } from '#agent/decide/sizing/history.ts';
import type { OomKill } from '#agent/model/agent-event.ts';
import type { Lru } from '#agent/model/node.ts';
import type { Pod } from '#agent/model/pod.ts';
import { readHistoryFile } from '#agent/observe/sizing/history-files.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { DAY_MS, MI, mi, podNamed, WatchedNode } from '#test/fakes/program/watched-node.ts';

describe('the history of a container', () => {
  it('records a two-second peak, even at a limit where memory.current does not change', async () => {
    const node = new WatchedNode();
    node.add(podNamed('free'), { anon: 20 });
    node.add(podNamed('full'), { anon: 20, inactive: 236, atLimit: 1 });
    for (const [name, peak, after] of [
      ['free', { anon: 200 }, { anon: 20 }],
      ['full', { anon: 180, inactive: 76, atLimit: 2 }, { anon: 20, inactive: 236 }],
    ] as const) {
      await node.tick(100);
      node.use(name, peak);
      await node.tick(2);
      node.use(name, after);
    }
    await node.tick(10);
    expect(await node.stored()).toMatchObject({
      free: { heldBytes: mi(200), isGrowing: false },
      full: { heldBytes: mi(180) },
    });
  });

  it('records page cache as needed if it is in use or read back, but not if it is streamed', async () => {
    const node = new WatchedNode();
    for (const name of ['stream', 'again', 'warm', 'scan', 'lookups', 'squeezed'])
      node.add(podNamed(name), { anon: 10 });
    for (let second = 1; second < 100; second += 1) {
      node.use('stream', { inactive: 240, reclaimed: 100 * second, atLimit: second });
      // The refaults of a file that another cgroup had lost.
      node.use('again', {
        inactive: 240,
        refaulted: 240 + 100 * second,
        reclaimed: 100 * second,
        atLimit: second,
      });
      node.use('lookups', {
        active: 120,
        inactive: 120,
        refaulted: 2 * second,
        reclaimed: 50 + 2 * second,
        atLimit: second,
      });
      node.use('squeezed', {
        anon: 250,
        inactive: 6,
        refaulted: second,
        reclaimed: 40 + second,
        atLimit: second,
      });
      node.use('warm', { active: 90, inactive: 100 });
      // Round and round through 400Mi.
      node.use('scan', {
        inactive: 240,
        refaulted: 100 * second,
        reclaimed: 160 + 100 * second,
        atLimit: second,
      });
      await node.tick();
    }
    expect(await node.stored()).toMatchObject({
      stream: { neededBytes: mi(10) },
      again: { neededBytes: mi(10) },
      squeezed: { neededBytes: mi(296) },
      lookups: { neededBytes: mi(300) },
      warm: { neededBytes: mi(100) },
      scan: { neededBytes: mi(410), thrashedAtBytes: mi(250), refaultedBytes: mi(9800) },
    });
  });

  it.each<[Lru, object]>([
    ['multi-generational', { data: mi(110) }],
    ['classic', {}],
  ])(
    'recognises a cached data set, as opposed to streams and logs, only under the multi-generational LRU: %s',
    async (lru, expected) => {
      const node = new WatchedNode();
      node.lru = lru;
      await node.tick(20);
      for (const name of ['data', 'log', 'slow-log', 'stream', 'streamed'])
        node.add(podNamed(name), { anon: 10 });
      for (let second = 1; second < 400; second += 1) {
        node.use('data', { inactive: Math.min(10 * second, 100) });
        node.use('log', { inactive: second });
        node.use('slow-log', { inactive: second / 16 });
        node.use('stream', { inactive: Math.min(second, 240), reclaimed: Math.max(second - 240, 0) });
        node.use('streamed', { inactive: 240, reclaimed: 100 * Math.min(second, 20), atLimit: 1 });
        await node.tick();
      }
      const all = Object.values(await node.stored());
      expect(Object.fromEntries(all.map((one) => [one.workload, one.settledBytes]))).toEqual(expected);
    },
  );

  it("watches page cache from before the agent's start for an hour before counting it as stable", async () => {
    const node = new WatchedNode();
    node.lru = 'multi-generational';
    for (const name of ['data', 'log']) node.add(podNamed(name), { anon: 10, inactive: 5000 });
    for (let minute = 0; minute < 90; minute += 1) {
      node.use('log', { inactive: 5000 + minute / 16 });
      await node.tick(1, 60_000);
    }
    const { data, log } = await node.stored();
    expect([data?.settledBytes, log?.settledBytes]).toEqual([mi(5010), undefined]);
  });

  it('tells a leak from a program that has warmed up', async () => {
    const node = new WatchedNode();
    for (const name of ['leak', 'warm']) node.add(podNamed(name), { anon: 10 });
    for (let second = 0; second < 200; second += 1) {
      node.use('leak', { anon: 10 + second });
      node.use('warm', { anon: 10 + Math.min(second, 100) });
      await node.tick();
    }
    expect(await node.stored()).toMatchObject({ leak: { isGrowing: true }, warm: { isGrowing: false } });
  });

  it('treats a container that exits within seconds of growing as a leak, unless it belongs to a Job', async () => {
    const node = new WatchedNode();
    node.add(podNamed('server'), { anon: 10 });
    node.add(podNamed('job', 'Job'), { anon: 10 });
    for (let second = 1; second < 10; second += 1) {
      for (const name of ['server', 'job']) node.use(name, { anon: 200 * second });
      await node.tick();
    }
    for (const name of ['server', 'job']) node.remove(name);
    await node.tick(5);
    const stored = await node.stored();
    expect([stored['server']?.isGrowing, stored['job']?.isGrowing]).toEqual([true, undefined]);
  });

  it('remembers a leak whose last reading was of its emptied cgroup, beside an idle replica', async () => {
    const node = new WatchedNode();
    for (const name of ['loop-0', 'loop-1']) node.add(podNamed(name, 'StatefulSet', 'loop'), { anon: 10 });
    node.add(podNamed('warming'), { anon: 10 });
    for (let second = 1; second < 10; second += 1) {
      node.use('loop-0', { anon: 20 * second });
      node.use('warming', { anon: 6 * second });
      await node.tick();
    }
    node.use('loop-0', { anon: 1 });
    await node.tick();
    for (const name of ['loop-0', 'warming']) node.remove(name);
    await node.tick(200);
    const stored = await node.stored();
    expect([stored['loop']?.wasCutShort, stored['warming']?.wasCutShort]).toEqual([true, undefined]);
  });

  it('records page cache as needed if it becomes active while memory.current does not change', async () => {
    const node = new WatchedNode();
    node.add(podNamed('nginx'), { anon: 10, inactive: 128 });
    await node.tick(2);
    node.use('nginx', { active: 128, inactive: 0 });
    await node.tick(20);
    expect((await node.stored())['nginx']?.neededBytes).toBe(mi(138));
  });

  it.each([
    ['classic', 10],
    ['multi-generational', 138],
  ] as const)('under the %s LRU, estimates that the container needs at most %dMi', async (lru, mostMi) => {
    const node = new WatchedNode();
    node.lru = lru;
    await node.tick(12);
    node.add(podNamed('nginx'), { anon: 10, inactive: 128 });
    await node.tick(2);
    expect((await node.stored())['nginx']).toMatchObject({ neededBytes: mi(10), mostBytes: mi(mostMi) });
  });

  it('records whether its start was watched, and whether its job has run again', async () => {
    const node = new WatchedNode();
    node.add(podNamed('old'), { anon: 10 });
    node.add(podNamed('backup-a', 'Job', 'backup-29000000'), { anon: 10 });
    await node.tick();
    node.add(podNamed('backup-b', 'Job', 'backup-29000000'), { anon: 10 });
    await node.tick();
    const first = await node.stored();
    expect([first['old']?.hasStart, first['backup']?.hasStart]).toEqual([undefined, true]);
    expect(first['backup']?.hasRunAgain).toBeUndefined();
    node.add(podNamed('backup-c', 'Job', 'backup-29001440'), { anon: 10 });
    await node.tick();
    expect((await node.stored())['backup']?.hasRunAgain).toBe(true);
  });

  it.each([
    [{ of: 'pod', bytes: mi(175) }],
    [{ of: 'container', bytes: mi(175) }],
    [{ of: 'inner', bytes: mi(64) }],
    [undefined],
  ])('counts an OOM kill at another limit, or at an unknown one, separately: case %#', async (limit) => {
    const node = new WatchedNode();
    const pod = podNamed('proxy');
    node.add(pod, { anon: 100 });
    await node.tick(1, 1000, [{ pod, container: 'app', limit } as unknown as OomKill]);
    const { oomKills, oomLimitBytes, hasOtherOomKill } = (await node.stored())['proxy'] ?? {};
    expect([oomKills, oomLimitBytes, hasOtherOomKill]).toEqual([0, undefined, true]);
  });

  it('continues across replicas and restarts of pod and agent, and counts overlapping time once', async () => {
    const node = new WatchedNode();
    node.add(podNamed('db-0', 'StatefulSet', 'db'), { anon: 150 });
    node.add(podNamed('db-1', 'StatefulSet', 'db'), { anon: 30 });
    await node.tick(601);
    expect((await node.stored())['db']?.watchedMs).toBe(600_000);
    node.remove('db-0');
    node.add(podNamed('db-2', 'StatefulSet', 'db'), { anon: 40 });
    await node.tick(301);
    expect((await node.stored())['db']).toMatchObject({
      heldBytes: mi(150),
      watchedMs: 900_000,
      requestBytes: mi(64),
    });
  });

  it("counts its OOM kills, and records the limit only for kills at the container's own limit", async () => {
    const node = new WatchedNode();
    const pods = [podNamed('container'), podNamed('node')];
    for (const pod of pods) node.add(pod, { anon: 100 });
    await node.tick();
    node.remove('container');
    await node.tick(
      1,
      1000,
      pods.map((pod) => ({ pod, container: 'app', limit: { of: pod.name } }) as unknown as OomKill),
    );
    const stored = await node.stored();
    expect(stored).toMatchObject({
      container: { oomKills: 1, oomLimitBytes: mi(256) },
      node: { oomKills: 1 },
    });
    expect(stored['node']).not.toHaveProperty('oomLimitBytes');
  });

  it('reads no container while the node is idle', async () => {
    const node = new WatchedNode();
    for (let index = 0; index < 100; index += 1) node.add(podNamed(`p${index}`), { anon: 20 });
    await node.tick();
    node.reads = 0;
    await node.tick(200);
    expect(node.reads).toBe(200 * 4);
  });
});

describe('the stored history', () => {
  it('loses only the line or the file that is damaged', async () => {
    const node = new WatchedNode();
    for (const name of ['first', 'second', 'third']) {
      node.add(podNamed(name), { anon: 100 });
      await node.tick(2);
      node.remove(name);
      await node.tick(3, DAY_MS / 3);
    }
    await node.stored();
    const [first = '', second = ''] = readdirSync(node.directory);
    writeFileSync(`${node.directory}/${first}`, '\0'.repeat(300));
    appendFileSync(`${node.directory}/${second}`, '{"namespace":"default","kind":"Sta');
    expect(Object.keys(await node.stored())).toEqual(['second', 'third']);
    expect(readHistoryFile(diskTree(node.directory), second).warnings).toMatchObject([
      { code: 'history-damaged' },
    ]);
  });

  it("stays small whatever an owner's name is", async () => {
    const node = new WatchedNode();
    node.add(podNamed('odd', '\0'.repeat(1e6), 'x'.repeat(1e6)), { anon: 100 });
    await node.tick(2);
    expect(Object.keys(await node.stored())).toEqual([`${'x'.repeat(252)}?`]);
    expect(statSync(`${node.directory}/${readdirSync(node.directory).join()}`).size).toBeLessThan(1000);
  });

  it.each([
    ['bytes', 'x'.repeat(5 * MI)],
    ['lines', '\n'.repeat(MI)],
  ])('skips, with a warning, a file with too many %s', (_, text) => {
    const { directory } = new WatchedNode();
    mkdirSync(directory);
    writeFileSync(`${directory}/2026-03-01.v1.jsonl`, text);
    const { warnings } = readHistoryFile(diskTree(directory), '2026-03-01.v1.jsonl');
    expect(warnings.map(({ message }) => message).join()).toContain("larger than any day's history");
  });

  it('reports a failure, and the agent keeps running, if it cannot be written', async () => {
    const node = new WatchedNode();
    mkdirSync(`${node.directory}/new/in-the-way`, { recursive: true });
    node.add(podNamed('db'), { anon: 100 });
    await node.tick(12);
    expect(node.troubles).toEqual([expect.stringContaining('the sizes of containers are not stored')]);
  });

  it('stays within its bounds for ten days of 500 pods with churn, and keeps a nightly job', async () => {
    const node = new WatchedNode();
    const long = 'x'.repeat(40);
    for (let index = 0; index < 100; index += 1) node.add(podNamed(`lasting-${long}-${index}`), { anon: 50 });
    // 400 one-off pods are replaced six times a day, which is more than a day keeps.
    for (let hour = 0; hour < 240; hour += 4) {
      const pods = Array.from({ length: 400 }, (_, index) => ({
        ...ONE_OFF,
        ...oneOff(`run-${long}-${hour}-${index}`),
      }));
      if (hour % 24 === 0) pods.push(podNamed(`backup-${hour}`, 'Job', `backup-${29_000_000 + hour}`));
      for (const pod of pods) node.add(pod, { anon: pod.controllerKind === 'Job' ? 500 - hour : 20 });
      await node.tick(1, 4 * 3_600_000 - 1000);
      for (const { name } of pods) node.remove(name);
      await node.tick();
    }
    await node.tick();
    const stored = await node.stored();
    const files = readdirSync(node.directory);
    expect(files).toHaveLength(KEPT_DAYS);
    expect(files[0]).toContain(dayOf(20_009 * DAY_MS, KEPT_DAYS - 1));
    for (const name of files) {
      expect(readHistoryFile(diskTree(node.directory), name).histories.length).toBeLessThanOrEqual(
        MAX_CONTAINERS,
      );
      expect(statSync(`${node.directory}/${name}`).size).toBeLessThan(MI);
    }
    expect(Object.keys(stored).filter((name) => name.startsWith('lasting'))).toHaveLength(100);
    // That of the first two nights is forgotten.
    expect(stored['backup']).toMatchObject({ kind: 'CronJob', heldBytes: mi(500 - 48) });
  });
});

const ONE_OFF = podNamed('run', 'Workflow');

/** Parsing 24,000 pods would take most of the test's time. */
function oneOff(name: string): Partial<Pod> {
  const containers = ONE_OFF.containers.map((one) => ({
    ...one,
    containerId: { runtime: 'containerd', id: name } as const,
  }));
  return { name, cgroupUid: name, controllerName: name, containers };
}

describe('the history that is exported as metrics', () => {
  it('includes a workload with all its replicas, until an hour after the last one is gone', async () => {
    const node = new WatchedNode();
    node.add(podNamed('db-0', 'StatefulSet', 'db'), { anon: 20 });
    node.add(podNamed('db-1', 'StatefulSet', 'db'), { anon: 90 });
    await node.tick();
    expect(node.recent).toEqual({ db: [90, 2] });
    for (const name of ['db-0', 'db-1']) node.remove(name);
    await node.tick(55, 60_000);
    expect(node.recent).toEqual({ db: [90, undefined] });
    await node.tick(10, 60_000);
    expect(node.recent).toEqual({});
  });

  it('keeps the last peak of a day for the first hour of the next day', async () => {
    const node = new WatchedNode();
    node.add(podNamed('db'), { anon: 200 });
    await node.tick(1, DAY_MS - 2000);
    node.use('db', { anon: 20 });
    await node.tick(55, 60_000);
    expect(node.recent).toEqual({ db: [200, 1] });
    await node.tick(25, 60_000);
    expect(node.recent).toEqual({ db: [20, 1] });
  });
});
