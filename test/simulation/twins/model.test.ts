import { describe, expect, it } from 'vitest';
import { Judge } from './judge.ts';
import { type Life, type LifePod, type LifeStep, lifeOf } from './life.ts';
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
  while (!twin.isOver && twin.time.nowMs < untilMs) twin.time.next();
  return twin;
}

describe('a node without the agent', () => {
  it.each<[string, Life, readonly string[]]>([
    ['loses nobody to a burst that fits', lifeWith(burst(390)), []],
    ['loses the pod that is furthest beyond its request', lifeWith(burst(450)), ['large kubelet']],
    ['loses the lowest priority before that', lifeWith(burst(450), { priority: -1 }), ['grower kubelet']],
    ['loses a leaker at its limit', lifeWith(leak(100), { limitMi: 300 }), ['grower limit']],
    [
      'loses nobody to a file',
      lifeWith({ atSeconds: 1, kind: 'file', name: 'db', use: 'write', mi: 900 }),
      [],
    ],
  ])('%s', (_, life, deaths) => {
    expect(played(life).deaths.map(({ name, by }) => `${name} ${by}`)).toEqual(deaths);
  });

  it('loses the highest OOM score to a leak that is faster than the kubelet', () => {
    expect(played(lifeWith(leak(200))).deaths[0]).toMatchObject({ name: 'large', by: 'kubepods' });
  });
});

describe('the judge, four seconds into a story', () => {
  it.each<[string, string, Life]>([
    ['grower', 'a leak', lifeWith(leak(100))],
    ['grower', 'a burst or a start', lifeWith(burst(350))],
    ['grower', 'its growth had ended', lifeWith(burst(100))],
    ['batch', 'nothing was growing', lifeWith(burst(100))],
    ['db', 'within its request', lifeWith(leak(100))],
    ['large', 'a bystander of a cause', lifeWith(leak(100), { priority: 1000 })],
    [
      'large',
      'case 2: it ranks before the cause and ends the shortage',
      lifeWith(leak(100), { limitMi: 900 }),
    ],
    ['large', 'case 1: growth into a request', lifeWith(burst(600), { requestMi: 800 })],
    ['large', 'a bystander of growth that fits its request', lifeWith(burst(350), { requestMi: 460 })],
    [
      'large',
      'a bystander of a service',
      lifeWith({ atSeconds: 1, kind: 'service', mi: 500, miPerSecond: 100 }),
    ],
  ])('says of %s: %s', (name, verdict, life) => {
    const twin = played(life, 4000);
    const victim = twin.podNamed(name);
    expect(victim && new Judge(twin).verdictOn(victim)).toBe(verdict);
  });
});

it('every story begins with what it says is left, and with requests that a scheduler would grant', () => {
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
