// Stories of an ordinary node: one or two important pods beside many small ones of low priority. One pod peaks or leaks.
import { SimRandom } from '#test/fakes/simulation/sim-random.ts';
import { AGENT_MI } from './long-stories.ts';
import { type Life, type LifePod, type LifeStep, logUniform } from './short-stories.ts';
import { sumOf } from './workload.ts';

const PRIORITY = { low: -10, middle: 0, high: 1000 } as const;
const CHANCE = { leak: 0.4, importantLeaker: 0.5, lowWithoutRequest: 0.5, budget: 0.12 } as const;
const GROWS_AT_SECONDS = 120;
const AFTERMATH_SECONDS = 120;
const ROUNDS = 50;

/** The story of a seed, on a node with 6 to 24 pods of low priority that hold 30Mi to 300Mi each. */
export function smallPodsOf(seed: number): Life {
  const random = new SimRandom(Math.imul(seed, 0x85ebca6b));
  const between = (least: number, most: number, unit = 1): number => logUniform(random, least, most, unit);
  const group = (name: keyof typeof PRIORITY, length: number, sizes: () => [number, number]): LifePod[] =>
    Array.from({ length }, (_, index) => {
      const [usedMi, requestMi] = sizes();
      return {
        ...{ name: `${name}-${index}`, owner: `${name}-${index}`, priority: PRIORITY[name] },
        ...{ usedMi, requestMi, limitMi: undefined, startMiPerSecond: 50 },
        exitSeconds: random.pick([0, 0, 1, 5]) ?? 0,
      };
    });
  const sized = (usedMi: number, least: number, most: number): [number, number] => [
    usedMi,
    between(least, most, usedMi),
  ];
  const high = group('high', random.whole(1, 2), () => sized(between(250, 2000), 0.95, 1.1));
  const middle = group('middle', random.whole(0, 4), () => sized(between(100, 800), 0.7, 1.3));
  const low = group('low', random.whole(6, 24), () =>
    random.chance(CHANCE.lowWithoutRequest) ? [between(30, 300), 0] : sized(between(30, 300), 0.3, 0.9),
  );
  const pods = [...high, ...middle, ...low];

  const thresholdMi = random.pick([100, 100, 500]) ?? 100;
  const spareMi = between(150, 600);
  const leftMi = thresholdMi + AGENT_MI + spareMi;
  const reservedMi = between(300, 800);
  const capacityMi = reservedMi + leftMi + sumOf(pods, ({ usedMi }) => usedMi);

  const isLeak = random.chance(CHANCE.leak);
  const name = random.pick(!isLeak || random.chance(CHANCE.importantLeaker) ? high : pods)?.name ?? '';
  const growth = { name, atSeconds: GROWS_AT_SECONDS, miPerSecond: between(1, 100) };
  // A peak crosses the kubelet's threshold on a node without the agent too.
  const mi = isLeak ? capacityMi : AGENT_MI + spareMi + between(20, 300);
  const step: LifeStep = isLeak
    ? { ...growth, kind: 'leak' }
    : { ...growth, kind: 'burst', mi, holdSeconds: undefined };
  const seconds = GROWS_AT_SECONDS + Math.ceil(mi / growth.miPerSecond) + AFTERMATH_SECONDS;
  return {
    seed,
    node: { capacityMi, reservedMi, thresholdMi, systemMi: reservedMi },
    leftMi,
    pods,
    budgets: pods.filter(() => random.chance(CHANCE.budget)).map(({ owner }) => owner),
    steps: [step],
    long: { seconds, agentMi: AGENT_MI, rounds: ROUNDS },
  };
}
