// The second family of stories: hours or days on a node whose memory always moves. Pods, jobs and starts are sized by the node's
// capacity, not by what it has left, so many stories never get close to a shortage.
import { SimRandom } from '#test/fakes/simulation/sim-random.ts';
import {
  type Life,
  type LifeNode,
  type LifePod,
  type LifeStep,
  logUniform,
  PRIORITIES,
} from './short-stories.ts';
import type { Swing } from './swing.ts';
import { sumOf } from './workload.ts';

const HOUR_SECONDS = 3600;
const ROUNDS = 150;
export const AGENT_MI = 90;
const CHANCE = { leak: 0.6, fastLeak: 0.3, agentRestart: 0.3, limit: 0.4, budget: 0.12 } as const;

/** The story of a seed, which lasts from an hour to three days on a node of 4Gi to 1Ti. */
export function daysOf(seed: number): Life {
  return new Author(seed).write();
}

class Author {
  readonly #seed: number;
  readonly #random: SimRandom;
  readonly #node: LifeNode;
  readonly #seconds: number;
  readonly #steps: LifeStep[] = [];
  /** What the scheduler can still give out. */
  #unrequestedMi: number;

  constructor(seed: number) {
    this.#seed = seed;
    this.#random = new SimRandom(Math.imul(seed, 0x85ebca6b));
    const capacityMi = 1024 * 2 ** this.#random.whole(2, 10);
    const reservedMi = 256 + this.#between(0.01, 0.06, capacityMi);
    const thresholdMi = capacityMi >= 8192 ? (this.#random.pick([100, 100, 500, 750]) ?? 100) : 100;
    this.#node = { capacityMi, reservedMi, thresholdMi, systemMi: this.#between(0.6, 1.4, reservedMi) };
    this.#seconds = this.#between(1, 72, HOUR_SECONDS);
    this.#unrequestedMi = capacityMi - reservedMi - thresholdMi;
  }

  write(): Life {
    const random = this.#random;
    const { capacityMi, reservedMi, systemMi, thresholdMi } = this.#node;
    const forPodsMi = capacityMi - Math.max(systemMi, reservedMi);
    const spareMi = thresholdMi + this.#between(0.05, 0.4, forPodsMi);
    for (let count = random.whole(0, 2); count > 0; count -= 1) this.#recurringJob(`job-${count}`);
    for (let count = random.whole(0, 2); count > 0; count -= 1) this.#heavyStart(`new-${count}`);
    const weights = Array.from({ length: random.whole(6, 12) }, () => this.#between(2, 100));
    const miPerWeight = (forPodsMi - spareMi) / sumOf(weights, (weight) => weight);
    const pods = weights.map((weight, index) => this.#resident(index, Math.floor(weight * miPerWeight)));
    const leaker = random.chance(CHANCE.leak) ? random.pick(pods) : undefined;
    if (leaker !== undefined) this.#leak(leaker, spareMi);
    const agentRestartSeconds = random.chance(CHANCE.agentRestart) ? this.#at(1) : undefined;
    return {
      seed: this.#seed,
      node: this.#node,
      leftMi: forPodsMi - sumOf(pods, ({ usedMi }) => usedMi),
      pods,
      budgets: pods.filter(() => random.chance(CHANCE.budget)).map(({ owner }) => owner),
      steps: this.#steps.toSorted((a, b) => a.atSeconds - b.atSeconds),
      long: { seconds: this.#seconds, agentMi: AGENT_MI, rounds: ROUNDS, agentRestartSeconds },
    };
  }

  /** A swing stays within `mi`, whereas a cache warms up beyond it. */
  #resident(index: number, mi: number): LifePod {
    const kind = this.#random.pick(['steady', 'steady', 'heap', 'heap', 'web', 'web', 'cache']) ?? 'steady';
    const name = `${kind}-${index}`;
    if (kind === 'steady') return this.#pod(name, mi, mi);
    if (kind === 'cache') {
      const warmMi = this.#between(0.1, 0.6, mi);
      const miPerSecond = warmMi / this.#between(0.1, 0.8, this.#seconds);
      this.#steps.push({
        atSeconds: this.#at(0.3),
        kind: 'burst',
        name,
        mi: warmMi,
        miPerSecond,
        holdSeconds: undefined,
      });
      return this.#pod(name, mi, mi + warmMi);
    }
    const swingMi = kind === 'heap' ? this.#between(0.1, 0.5, mi) : this.#between(0.02, 0.2, mi);
    const seconds = this.#between(20, kind === 'heap' ? 600 : 24 * HOUR_SECONDS);
    const swing: Swing = {
      shape: kind === 'heap' ? 'sawtooth' : 'triangle',
      mi: swingMi,
      seconds: Math.max(seconds, Math.ceil(swingMi / 100)),
    };
    return { ...this.#pod(name, mi - swingMi, mi), swing };
  }

  /** Its limit, if it has one, covers its healthy peak. Half of the pods request less than that peak. */
  #pod(name: string, usedMi: number, peakMi: number): LifePod {
    const random = this.#random;
    const kind = random.pick(['best-effort', 'over', 'over', 'within', 'within', 'guaranteed'] as const);
    const wantedMi = kind === 'over' ? this.#between(0.3, 0.9, peakMi) : this.#between(1.05, 1.4, peakMi) + 1;
    const requestMi = kind === 'best-effort' ? 0 : Math.min(wantedMi, this.#unrequestedMi);
    this.#unrequestedMi -= requestMi;
    const looseMi =
      requestMi > 0 && random.chance(CHANCE.limit) ? this.#between(1.5, 4, peakMi) + 2 : undefined;
    return {
      name,
      owner: name,
      requestMi,
      limitMi: kind === 'guaranteed' && requestMi === wantedMi ? requestMi : looseMi,
      priority: random.weighted(PRIORITIES, 0),
      usedMi,
      startMiPerSecond: Math.min(1000, Math.ceil(peakMi / this.#between(3, 60))),
      exitSeconds: random.pick([0, 0, 1, 5]) ?? 0,
    };
  }

  /** Each run is a new pod. */
  #recurringJob(owner: string): void {
    const mi = this.#between(0.003, 0.04, this.#node.capacityMi);
    const template = this.#pod(owner, mi, mi);
    const runs = this.#random.whole(3, 12);
    const everySeconds = Math.floor(this.#seconds / runs);
    const [firstSeconds, runSeconds] = [this.#at(1 / runs), this.#between(90, everySeconds / 2)];
    for (let run = 0; run < runs; run += 1) {
      const [name, atSeconds] = [`${owner}-${run}`, firstSeconds + run * everySeconds];
      this.#steps.push({ atSeconds, kind: 'start', pod: { ...template, name } });
      this.#steps.push({ atSeconds: atSeconds + runSeconds, kind: 'delete', name });
    }
  }

  /** A new pod needs up to three times its usual memory while it starts. */
  #heavyStart(name: string): void {
    const usedMi = this.#between(0.005, 0.04, this.#node.capacityMi);
    const mi = this.#between(0.5, 2, usedMi);
    const pod = this.#pod(name, usedMi, usedMi + mi);
    const [atSeconds, holdSeconds] = [this.#at(1), this.#between(5, 120)];
    this.#steps.push({ atSeconds, kind: 'start', pod });
    this.#steps.push({ atSeconds, kind: 'burst', name, mi, miPerSecond: pod.startMiPerSecond, holdSeconds });
  }

  /** A slow leak may or may not fill the node before the story ends. */
  #leak({ name }: LifePod, spareMi: number): void {
    const isFast = this.#random.chance(CHANCE.fastLeak);
    const miPerSecond = isFast ? this.#between(5, 1000) : this.#between(0.7, 5, spareMi) / this.#seconds;
    this.#steps.push({ atSeconds: this.#at(isFast ? 0.9 : 0.3), kind: 'leak', name, miPerSecond });
  }

  /** A moment within this share of the story. */
  #at(share: number): number {
    return this.#random.whole(1, Math.floor(share * this.#seconds));
  }

  #between(least: number, most: number, unit = 1): number {
    return logUniform(this.#random, least, most, unit);
  }
}
