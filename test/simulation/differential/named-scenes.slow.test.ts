import { describe, expect, it } from 'vitest';
import { playKubelet } from './kubelet.ts';
import type { SceneNode } from './node.ts';
import { refereed } from './referee.ts';
import { type Resource, type Scene, type ScenePod, step } from './scene.ts';

const MEMORY = { resource: 'memory', below: 300 } as const;
const DB: ScenePod = { name: 'db', priority: 1000, requestMi: 1024, uses: { memory: 900 } };
const IDLE: readonly ScenePod[] = [0, 1, 2, 3].map((index) => ({
  name: `idle-${index}`,
  requestMi: 100,
  uses: { memory: 200 - index },
}));

type Parts = Pick<Scene, 'available' | 'pods'> & Partial<Scene>;

function sceneWith(parts: Parts): Scene {
  return { hasKubelet: true, seconds: 45, thresholds: [MEMORY], ...parts };
}

/** Plays a scene with the agent, which must keep its guarantees. */
async function played(parts: Parts): Promise<SceneNode> {
  const { node, breaches } = await refereed(sceneWith(parts));
  expect(breaches, node.account.join('\n')).toEqual([]);
  return node;
}

async function expectBothToEvict(parts: Parts, names: readonly string[]): Promise<void> {
  expect((await played(parts)).evicted).toEqual(names);
  expect(playKubelet(sceneWith(parts)).evicted).toEqual(names);
}

describe('priority is not inverted:', () => {
  it.each([
    ['beside a kubelet', true],
    ['without a kubelet', false],
  ])(
    'when a protected pod grows %s, a tiny pod is evicted before a large one of higher priority',
    async (_, hasKubelet) => {
      const growth = { resource: 'memory', perSecond: 30, fromSeconds: 5 } as const;
      const { evicted } = await played({
        hasKubelet,
        available: { memory: 900 },
        pods: [
          { name: 'vital', isProtected: true, requestMi: 100, uses: { memory: 500 }, growth },
          { name: 'tiny', uses: { memory: 20 } },
          { name: 'batch', priority: 100, requestMi: 500, uses: { memory: 4000 } },
        ],
      });
      expect(evicted).toEqual(['tiny', 'batch']);
    },
  );

  it('when a budget refuses a steady pod, the small pods are evicted before a leaking one of higher priority', async () => {
    const growth = { resource: 'memory', perSecond: 10 } as const;
    const { evicted } = await played({
      available: { memory: 400 },
      pods: [
        { name: 'guarded', hasBudget: true, uses: { memory: 100 } },
        { name: 'small', uses: { memory: 50 } },
        { name: 'leak', priority: 1000, requestMi: 500, uses: { memory: 1500 }, growth },
      ],
    });
    expect(evicted).toEqual(['small', 'leak']);
  });

  it('when a budget refuses a pod in a PID shortage, a pod with few PIDs is evicted before one of higher priority', async () => {
    const { evicted } = await played({
      thresholds: [{ resource: 'pids', below: 300 }],
      available: { pids: 250 },
      pods: [
        { name: 'guarded', hasBudget: true, uses: { pids: 500 } },
        { name: 'few', uses: { pids: 100 } },
        { ...DB, uses: { pids: 2000 } },
      ],
    });
    expect(evicted).toEqual(['few']);
  });

  it('after an outage, a pod of lower priority that has exceeded its request meanwhile is evicted first', async () => {
    const growth = { resource: 'memory', perSecond: 15, fromSeconds: 1, untilSeconds: 5 } as const;
    const { evicted } = await played({
      outage: { fromSeconds: 0, untilSeconds: 10 },
      available: { memory: 140 },
      pods: [
        { ...DB, uses: { memory: 1500 } },
        { name: 'batch', requestMi: 500, uses: { memory: 480 }, growth },
      ],
    });
    expect(evicted).toEqual(['batch']);
  });
});

describe('no second pod is evicted while the first is enough:', () => {
  /** A pod that takes 100 a second, and needs its whole grace period. */
  const hog = (resource: Resource): ScenePod => ({
    name: 'hog',
    uses: { [resource]: 3000 },
    growth: { resource, perSecond: 100 },
    shutdownSeconds: 30,
  });
  const softThenHard = (resource: Resource): Parts => ({
    maxPodGraceSeconds: 30,
    thresholds: [
      { resource, below: 1000 },
      { resource, below: 2000, graceSeconds: 5 },
    ],
    available: { [resource]: 2200 },
    pods: [hog(resource), ...IDLE, DB],
  });

  it.each<[Resource, boolean]>([
    ['pids', false],
    ['pids', true],
    ['disk', true],
    ['inodes', true],
  ])(
    'a pod that crosses the hard threshold for %s during its grace period has the period shortened (kubelet: %s)',
    async (resource, hasKubelet) => {
      const node = await played({ ...softThenHard(resource), hasKubelet });
      expect(node.evicted).toEqual(['hog']);
      expect(node.podNamed('hog').shutsDownAtMs).toBeLessThan(15_000);
    },
  );

  it('a forking pod whose grace period cannot be shortened is the only victim', async () => {
    await expectBothToEvict({ ...softThenHard('pids'), neverKills: true }, ['hog']);
  });

  it.each([
    ['can', false],
    ['cannot', true],
  ])(
    'a forking pod that somebody else has deleted causes no eviction if its grace period %s be shortened',
    async (_, neverKills) => {
      const pods = [{ ...hog('pids'), deletedAtSeconds: 1, shutdownSeconds: 20 }, ...IDLE, DB];
      const thresholds = [{ resource: 'pids', below: 1000 }] as const;
      await expectBothToEvict({ neverKills, thresholds, available: { pids: 1500 }, pods }, []);
    },
  );

  it('a protected forking pod that somebody else has deleted causes no eviction, and keeps its grace period', async () => {
    const pods = [
      { ...hog('pids'), isProtected: true, deletedAtSeconds: 1, shutdownSeconds: 20 },
      ...IDLE,
      DB,
    ];
    const node = await played({
      thresholds: [{ resource: 'pids', below: 1000 }],
      available: { pids: 1500 },
      pods,
    });
    expect([node.evicted, node.podNamed('hog').shutsDownAtMs]).toEqual([[], 21_000]);
  });

  it('a large pod that somebody else has deleted causes no eviction at a soft memory threshold', async () => {
    const old = { name: 'old', uses: { memory: 2000 }, shutdownSeconds: 30, deletedAtSeconds: 5 };
    const thresholds = [{ resource: 'memory', below: 500, graceSeconds: 10 }] as const;
    await expectBothToEvict(
      { thresholds, lagSeconds: 1, available: { memory: 450 }, pods: [old, ...IDLE] },
      [],
    );
  });

  it('a deleted pod with a grace period of 2 s is waited for, although nodeqos may not shorten the period', async () => {
    const old = {
      name: 'old',
      uses: { memory: 2000 },
      graceSeconds: 2,
      shutdownSeconds: 2,
      deletedAtSeconds: 0,
    };
    const pods = [old, { ...DB, uses: { memory: 1500 }, growth: step('memory', 250, 0.5) }];
    expect((await played({ neverKills: true, available: { memory: 400 }, pods })).evicted).toEqual([]);
  });

  it("one pod is enough if the node's counters lag behind those of kubepods", async () => {
    const pods = [
      { name: 'batch', uses: { memory: 1000 } },
      ...IDLE,
      { ...DB, growth: step('memory', 120, 2) },
    ];
    await expectBothToEvict({ hasPodsLimit: true, lagSeconds: 1, available: { memory: 400 }, pods }, [
      'batch',
    ]);
  });

  it('one pod is enough for memory and disk, although its files are removed 5 s after its exit', async () => {
    const thresholds = [MEMORY, { resource: 'disk', below: 1000 }] as const;
    const pods = [{ name: 'hog', uses: { memory: 1000, disk: 5000 }, cleanUpSeconds: 5 }, ...IDLE];
    await expectBothToEvict({ thresholds, available: { memory: 100, disk: 900 }, pods }, ['hog']);
  });

  it.each([
    ['beside a kubelet', true],
    ['without a kubelet', false],
  ])(
    'a single step in usage evicts one pod %s, although that pod takes 6 s to exit',
    async (_, hasKubelet) => {
      const pods = [
        { name: 'batch', uses: { memory: 3000 }, exitSeconds: 6 },
        { ...DB, uses: { memory: 4000 }, growth: step('memory', 250, 2) },
      ];
      await expectBothToEvict({ hasKubelet, available: { memory: 500 }, pods }, ['batch']);
    },
  );

  it.each([0.5, 1, 2, 3].flatMap((seconds) => [[seconds, true] as const, [seconds, false] as const]))(
    'but a pod that grows in steps every %s s is evicted before memory runs out, if the first victim is slow to exit (kubelet: %s)',
    async (everySeconds, hasKubelet) => {
      const growth = { resource: 'memory', perSecond: 40, everySeconds } as const;
      const pods = [
        { name: 'batch', uses: { memory: 2000 }, exitSeconds: 20 },
        { name: 'leak', priority: 10, requestMi: 100, uses: { memory: 600 }, growth },
      ];
      const node = await played({ hasKubelet, available: { memory: 330 }, pods });
      expect(node.evicted).toEqual(['batch', 'leak']);
      const grownMi = node.podNamed('leak').releasedMi - 600;
      expect(grownMi).toBeGreaterThan(0);
      expect(330 - grownMi).toBeGreaterThanOrEqual(50);
    },
  );

  it('one pod is enough if memory stops falling while the first victim is slow to exit', async () => {
    const growth = { resource: 'memory', perSecond: 100, fromSeconds: 6, untilSeconds: 10 } as const;
    const pods = [
      { name: 'batch', uses: { memory: 1500 }, exitSeconds: 9 },
      { name: 'other', uses: { memory: 600 } },
      { ...DB, growth },
    ];
    expect((await played({ neverKills: true, available: { memory: 500 }, pods })).evicted).toEqual(['batch']);
  });

  it('one pod is enough if the disk runs short after its exit, and before its files are removed', async () => {
    const thresholds = [MEMORY, { resource: 'disk', below: 1000 }] as const;
    const hog = { name: 'hog', uses: { memory: 1000, disk: 5000 }, cleanUpSeconds: 8 };
    const pods = [hog, ...IDLE, { ...DB, growth: step('disk', 200, 3) }];
    await expectBothToEvict({ thresholds, available: { memory: 100, disk: 1100 }, pods }, ['hog']);
  });

  it("two pods are enough for inodes, although one's files are removed before the other is killed for memory", async () => {
    const pods = [
      { name: 'slow', requestMi: 100, uses: { inodes: 202, memory: 202 }, exitSeconds: 9, cleanUpSeconds: 9 },
      { name: 'quick', requestMi: 500, uses: { inodes: 200, memory: 20 }, exitSeconds: 4, cleanUpSeconds: 1 },
      { name: 'web', priority: 100, uses: { inodes: 1500, memory: 1000 }, growth: step('memory', 300, 6) },
    ];
    const thresholds = [{ resource: 'inodes', below: 450, graceSeconds: 3 }, MEMORY] as const;
    const available = { inodes: 100, memory: 500 };
    const { evicted } = await played({ thresholds, maxPodGraceSeconds: 30, available, pods });
    expect(evicted).toEqual(['slow', 'quick']);
  });

  it("two pods are enough for a minimum reclaim, although the second is evicted before the node's counters reflect the first", async () => {
    const pods = [
      { name: 'first', uses: { memory: 450 } },
      { name: 'second', requestMi: 100, uses: { memory: 200 }, exitSeconds: 2 },
      { ...DB, uses: { memory: 1500 } },
    ];
    const thresholds = [{ ...MEMORY, minimumReclaim: 500 }];
    const scene = { hasKubelet: false, hasPodsLimit: true, lagSeconds: 1, thresholds, pods };
    expect((await played({ ...scene, available: { memory: 250 } })).evicted).toEqual(['first', 'second']);
  });

  it('two pods that are evicted together are enough, although the counters show their memory one after the other', async () => {
    const small = [
      { name: 'a', uses: { memory: 61 } },
      { name: 'b', uses: { memory: 60 }, exitSeconds: 0.6 },
    ];
    const pods = [...small, { ...DB, uses: { memory: 1500 } }];
    await expectBothToEvict({ lagSeconds: 1, available: { memory: 200 }, pods }, ['a', 'b']);
  });

  it('only one pod is evicted if the kubelet stops none', async () => {
    const pods = IDLE.map((pod) => ({ ...pod, exitSeconds: Infinity }));
    const { evicted } = await played({ neverKills: true, seconds: 120, available: { memory: 140 }, pods });
    expect(evicted).toEqual(['idle-0']);
  });
});

describe('the guarantees do not let a leak run on:', () => {
  const leak = (perSecond: number): ScenePod => ({
    name: 'leak',
    priority: 1000,
    requestMi: 500,
    uses: { memory: 1500 },
    growth: { resource: 'memory', perSecond },
  });

  it('a leaking pod is evicted although a budget keeps a tiny pod of lower priority', async () => {
    const pods = [{ name: 'tiny', uses: { memory: 20 }, hasBudget: true }, leak(10)];
    const { evicted, leastMemoryMi } = await played({ available: { memory: 500 }, pods });
    expect(evicted).toEqual(['leak']);
    expect(leastMemoryMi).toBeGreaterThan(250);
  });

  const stuck: ScenePod = { name: 'stuck', uses: { memory: 1000 }, exitSeconds: 25 };

  it('a leaking pod is evicted once it has exhausted the memory while a victim is slow to exit', async () => {
    const parts = { hasKubelet: false, seconds: 10, available: { memory: 700 }, pods: [stuck, leak(200)] };
    expect((await played(parts)).evicted).toEqual(['stuck', 'leak']);
  });

  it('a leaking pod is evicted before memory runs out while a victim is slow to exit, if it leaks slowly enough', async () => {
    const node = await played({ hasKubelet: false, available: { memory: 400 }, pods: [stuck, leak(30)] });
    expect(node.evicted).toEqual(['stuck', 'leak']);
    expect(node.leastMemoryMi).toBeGreaterThan(100);
  });
});

it('an idle pod that is killed after a single step in usage is not reported as about to exhaust the memory', async () => {
  const pods = [
    { name: 'batch', uses: { memory: 1000 }, shutdownSeconds: 1 },
    { ...DB, uses: { memory: 500 }, growth: step('memory', 200, 5) },
  ];
  const { account } = await played({ available: { memory: 450 }, pods });
  expect(account.join('\n')).toContain(
    'killed its containers because memory was nearly exhausted or had dropped sharply',
  );
});
