import { describe, expect, it } from 'vitest';
import { withoutThreshold } from './families.ts';
import { Judge, type Violation } from './judge.ts';
import { daysOf } from './long-stories.ts';
import { recordedOf } from './recorded-stories.ts';
import { type Life, type LifePod, type LifeStep, lifeOf } from './short-stories.ts';
import { COUNTS } from './totals.ts';
import { Twin } from './twin.ts';
import { sumOf } from './workload.ts';

function pod(name: string, usedMi: number, requestMi: number, more: Partial<LifePod> = {}): LifePod {
  const rest = { limitMi: undefined, priority: 0, startMiPerSecond: 100, exitSeconds: 0 };
  return { name, owner: name, usedMi, requestMi, ...rest, ...more };
}

/** Kubepods has 500Mi left, and the kubelet looks at 0 s, 10 s and so on. */
function lifeWith(step: LifeStep, grower: Partial<LifePod> = {}): Life {
  return {
    seed: 0,
    node: { capacityMi: 3072, reservedMi: 372, thresholdMi: 100, systemMi: 300 },
    leftMi: 500,
    pods: [
      pod('batch', 40, 0),
      pod('large', 1000, 500),
      pod('db', 1060, 1200, { limitMi: 1200 }),
      pod('grower', 100, 100, grower),
    ],
    budgets: [],
    steps: [step],
  };
}

function leak(miPerSecond: number): LifeStep {
  return { atSeconds: 1, kind: 'leak', name: 'grower', miPerSecond };
}

function burst(mi: number): LifeStep {
  return { atSeconds: 1, kind: 'burst', name: 'grower', mi, miPerSecond: 100, holdSeconds: undefined };
}

function played(life: Life, untilMs = Infinity): Twin {
  const twin = new Twin(life);
  while (!twin.isOver && twin.time.nowMs < untilMs) twin.advance();
  return twin;
}

describe('a node without the agent', () => {
  it.each<[string, Life, readonly string[]]>([
    ['loses no pod to a burst that fits', lifeWith(burst(390)), []],
    ['loses the pod that is furthest beyond its request', lifeWith(burst(450)), ['large kubelet']],
    ['loses no pod to a burst if there is no threshold', withoutThreshold(lifeWith(burst(450))), []],
    ['loses the lowest priority before that', lifeWith(burst(450), { priority: -1 }), ['grower kubelet']],
    ['loses a leaker at its limit', lifeWith(leak(100), { limitMi: 300 }), ['grower limit']],
    [
      'loses no pod to page cache',
      lifeWith({ atSeconds: 1, kind: 'file', name: 'db', use: 'write', mi: 900 }),
      [],
    ],
  ])('%s', (_, life, deaths) => {
    expect(played(life).deaths.map(({ name, by }) => `${name} ${by}`)).toEqual(deaths);
  });

  it('OOM-kills the pod with the highest OOM score if a leak is faster than the kubelet', () => {
    expect(played(lifeWith(leak(200))).deaths[0]).toMatchObject({ name: 'large', by: 'kubepods' });
  });
});

describe('the judge', () => {
  const HEAP = { swing: { shape: 'sawtooth', mi: 390, seconds: 2 } } as const;

  it.each<[string, number, Violation | undefined, Life]>([
    ['grower', 4.8, undefined, lifeWith(leak(100))],
    ['grower', 3, 'memory is not running out', lifeWith(leak(100))],
    ['db', 4.8, 'it is critical, or within its request', lifeWith(leak(100))],
    ['large', 4.8, 'it has no substantial gain', lifeWith(leak(100))],
    ['large', 4.8, undefined, lifeWith(leak(100), { priority: 1000 })],
    ['large', 3, 'memory is not running out', lifeWith(leak(100), { priority: 1000 })],
    ['batch', 4.8, 'it has no substantial gain', lifeWith(leak(100), { priority: 1000 })],
    ['batch', 4.8, undefined, lifeWith(leak(100), { priority: 1000, limitMi: 900 })],
    ['batch', 4.8, 'it has no substantial gain', lifeWith(leak(100), { priority: 1000, limitMi: 2000 })],
    ['grower', 1.3, 'limits end the growth in time', lifeWith(leak(1000), { limitMi: 440 })],
  ])('rates the eviction of %s after %d s as: %s', (name, seconds, violation, life) => {
    const twin = played(life, seconds * 1000);
    expect(new Judge(twin).ofEviction(twin.podNamed(name) ?? expect.unreachable())).toBe(violation);
  });

  it.each<[string, number, Violation | undefined]>([
    ['large', 60, 'it has no substantial gain'],
    ['large', 600, undefined],
    ['batch', 600, 'it has no substantial gain'],
    ['grower', 600, 'it spares a pod a second time'],
  ])('rates the eviction of %s, %d s after the large pod was spared, as: %s', (name, seconds, violation) => {
    const twin = played(lifeWith(leak(100)), 4800);
    const judge = new Judge(twin);
    judge.ofEviction(twin.podNamed('grower') ?? expect.unreachable());
    twin.time.standStill(seconds * 1000);
    expect(judge.ofEviction(twin.podNamed(name) ?? expect.unreachable())).toBe(violation);
  });

  it('finds no substantial growth in a heap whose peak the agent has already sampled', () => {
    const twin = played(lifeWith(burst(0), HEAP), 41_900);
    const heap = twin.podNamed('grower') ?? expect.unreachable();
    expect(new Judge(twin).ofEviction(heap)).toBeUndefined();
    heap.samples.push({ atMs: 1900, mi: 470 });
    expect(new Judge(twin).ofEviction(heap)).toBe('it has no substantial gain');
  });

  it('lets only a growing pod be frozen', () => {
    const twin = played(lifeWith(leak(100)), 4000);
    const allowed = twin.kernel.pods.filter((one) => new Judge(twin).ofFreeze(one) === undefined);
    expect(allowed.map(({ spec }) => spec.name)).toEqual(['grower']);
  });
});

it('the long scenarios have nodes of up to 1Ti, and every kind of workload', () => {
  const stories = Array.from({ length: 50 }, (_, at) => daysOf(at + 1));
  const pods = stories.flatMap((one) => [
    ...one.pods,
    ...one.steps.flatMap((step) => (step.kind === 'start' ? step.pod : [])),
  ]);
  expect(new Set(pods.map(({ name }) => name.split('-')[0]))).toEqual(
    new Set(['steady', 'heap', 'web', 'cache', 'job', 'new']),
  );
  expect(Math.max(...stories.map(({ node }) => node.capacityMi))).toBe(2 ** 20);
  expect(stories.some(({ long }) => long?.agentRestartSeconds !== undefined)).toBe(true);
});

it('every scenario starts with the available memory that it declares, and with requests that a scheduler would grant', () => {
  for (let seed = 1; seed <= 200; seed += 1) {
    const life = lifeOf(seed);
    const { capacityMi, reservedMi, thresholdMi } = life.node;
    const pods = [...life.pods, ...life.steps.flatMap((step) => (step.kind === 'start' ? [step.pod] : []))];
    const atOnce = pods.filter(({ name }) => name !== 'web-new-b');
    expect(Math.abs(new Twin(life).leftMi - life.leftMi)).toBeLessThan(5);
    expect(sumOf(atOnce, ({ requestMi }) => requestMi)).toBeLessThanOrEqual(
      capacityMi - reservedMi - thresholdMi,
    );
  }
});

it.each([
  [burst(300), 1],
  [leak(100), 0],
])('counts a lost pod of high priority as healthy unless it leaks', (step, healthy) => {
  const twin = played(lifeWith(step, { priority: 1000, limitMi: 300 }));
  expect([COUNTS['Pods lost'](twin), COUNTS['Healthy pods of high priority'](twin)]).toEqual([1, healthy]);
});

it('plays each recording in turn, with a first quarter that fits and a peak that does not', () => {
  const curves = [Array.from({ length: 210 }, (_, at) => 100 + at)];
  const recordings = [60, 300].map((stepSeconds) => ({ stepSeconds, curves }));
  for (const [seed, { stepSeconds }] of recordings.entries()) {
    const life = recordedOf(seed, { hasLeak: false, isCrowded: false }, recordings);
    expect([life.long?.seconds, new Twin(life).leftMi]).toEqual([200 * stepSeconds, life.leftMi]);
    expect(played(life).deaths[0]?.atMs).toBeGreaterThan(50 * stepSeconds * 1000);
  }
});
