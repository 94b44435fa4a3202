import { createHash } from 'node:crypto';
import { SimApi } from '../fakes/simulation/sim-api.ts';
import { SimKernel } from '../fakes/simulation/sim-kernel.ts';
import { SimKubelet } from '../fakes/simulation/sim-kubelet.ts';
import { SimLimitState } from '../fakes/simulation/sim-limits.ts';
import { SimNode } from '../fakes/simulation/sim-node.ts';
import { SimRandom } from '../fakes/simulation/sim-random.ts';
import { SimVisibility } from '../fakes/simulation/sim-reader.ts';
import { Lifeline, SimTime, untilAllWait } from '../fakes/simulation/sim-time.ts';
import { BenefitCheck } from './benefit-check.ts';
import { EvictionLedger } from './eviction-ledger.ts';
import { FreezeGuarantees } from './freeze-guarantees.ts';
import { LimitEvents } from './limit-events.ts';
import { LimitGuarantees } from './limit-guarantees.ts';
import { MemoryEvents } from './memory-events.ts';
import { NodeEvents, type WeightedEvents, type WorldParts } from './node-events.ts';
import { RunLog } from './run-log.ts';
import { randomSettings, type SimSettings } from './settings.ts';
import { SimulatedAgent } from './simulated-agent.ts';
import { type MemoryQosParts, resetAfterStop } from './simulated-memory-qos.ts';

export interface SimOptions {
  /** An even seed gives the node a kernel. */
  readonly seed: number;
  readonly ticks: number;
  /** The lists of pods come in the other order. */
  readonly isReversed?: boolean;
  /** Every configuration is dry. */
  readonly isDry?: boolean;
}

/** What a simulated life of a node came to. */
export interface SimResult {
  readonly ticks: number;
  /** Over everything that the agents left on record. */
  readonly digest: string;
  readonly counts: Readonly<Record<string, number>>;
  /** The first promise that was broken, with the story before it. */
  readonly broken: string | undefined;
}

/** How often a process is killed within its next steps, and how many those are at most. */
const KILL_CHANCE = 0.02;
const STEPS_TO_LIVE = 40;

/**
 * A node with its agents, one after the other, from one seed. Without a kernel its numbers jump to the edges of the
 * rules. With one, memory behaves as memory does, the agent reads it from files, and any settings apply.
 */
class Simulation {
  readonly #options: SimOptions;
  readonly #random: SimRandom;
  readonly #time = new SimTime();
  readonly #node = new SimNode();
  readonly #api = new SimApi();
  readonly #sight = new SimVisibility();
  readonly #ledger = new EvictionLedger();
  readonly #story: RunLog;
  readonly #hash = createHash('sha256');
  readonly #world: NodeEvents;
  readonly #kernel: SimKernel | undefined;
  readonly #memoryWorld: MemoryEvents | undefined;
  readonly #benefit: BenefitCheck;
  readonly #freezing: FreezeGuarantees;
  readonly #limitState = new SimLimitState();
  readonly #limitGuarantees: LimitGuarantees;
  readonly #limitWorld: LimitEvents;
  readonly counts: Record<string, number> = {};
  #settings: SimSettings;
  #isRefused = false;
  #lifeline: Lifeline;
  #agent: SimulatedAgent;
  #ticks = 0;
  #broken: string | undefined;

  constructor(options: SimOptions) {
    this.#options = options;
    this.#random = new SimRandom(options.seed);
    this.#story = new RunLog(30, (line) => {
      this.#hash.update(line);
    });
    this.#sight.isReversed = options.isReversed === true;
    this.#kernel = options.seed % 2 === 0 ? new SimKernel(this.#node) : undefined;
    const parts = this.#worldParts();
    this.#world = new NodeEvents(parts);
    this.#memoryWorld = this.#kernel && new MemoryEvents(parts, this.#kernel);
    this.#benefit = new BenefitCheck({ ...parts, kernel: this.#kernel, broken: this.#break.bind(this) });
    this.#freezing = new FreezeGuarantees({ ...parts, broken: this.#break.bind(this) });
    this.#connect(parts.kubelet);
    this.#limitGuarantees = new LimitGuarantees({
      node: this.#node,
      nowMs: () => this.#time.nowMs,
      broken: (sentence) => {
        this.#break(sentence);
      },
    });
    this.#limitWorld = new LimitEvents({
      random: this.#random,
      time: this.#time,
      node: this.#node,
      state: this.#limitState,
      guarantees: this.#limitGuarantees,
    });
    this.#settings = this.#randomSettings();
    this.#lifeline = this.#newLifeline();
    this.#agent = this.#newAgent();
  }

  async run(): Promise<SimResult> {
    this.#agent.start();
    this.#goOn();
    while (this.#ticks < this.#options.ticks && this.#broken === undefined) {
      this.#time.next();
      await untilAllWait();
      if (this.#lifeline.isDead) await this.#afterDeath();
    }
    return {
      ticks: this.#ticks,
      digest: this.#hash.digest('hex'),
      counts: this.counts,
      broken: this.#broken,
    };
  }

  #worldParts(): WorldParts {
    const count = this.#count.bind(this);
    const parts = { random: this.#random, time: this.#time, node: this.#node, sight: this.#sight, count };
    return {
      ...parts,
      api: this.#api,
      kubelet: new SimKubelet(parts),
      thresholds: () => this.#settings.policy.thresholds,
      comingBack: (signal) => this.#agent.guarantees.comingBack(signal),
    };
  }

  #connect(kubelet: SimKubelet): void {
    const [api, kernel, benefit] = [this.#api, this.#kernel, this.#benefit];
    api.pods = () => kubelet.pods;
    api.requested = benefit.requested.bind(benefit);
    api.terminate = (pod, graceSeconds) => {
      benefit.progresses();
      kubelet.delete(pod, graceSeconds, true);
    };
    if (kernel === undefined) return;
    kernel.hasPsi = this.#random.chance(0.85);
    kernel.kills = ({ pod }, at) => {
      this.#story.say(`${this.#time.nowMs} the kernel kills ${pod.name} at the ${at}`);
      if (at === 'node') benefit.ranOut();
    };
    this.#time.passes = kernel.advance.bind(kernel);
  }

  /** The world, step by step. Memory takes its time, so a node with a kernel has fewer mishaps. */
  #goOn(): void {
    const random = this.#random;
    const { mishaps, jumps } = this.#world;
    this.#time.in(random.whole(1, 20) * 100, () => {
      if (this.#memoryWorld === undefined) this.#playOneOf([...mishaps, ...jumps]);
      else if (!this.#memoryWorld.isQuiet) {
        if (random.chance(0.1)) this.#memoryWorld.step(this.#settings);
        else if (random.chance(0.6)) this.#playOneOf(mishaps);
      }
      this.#kernel?.settle();
      this.#goOn();
    });
  }

  /** One of these happens to the node, and now and then something to the agent. */
  #playOneOf(events: WeightedEvents): void {
    const random = this.#random;
    random.weighted(events, () => undefined)();
    if (random.chance(0.7)) this.#world.publish();
    if (random.chance(0.04)) this.#limitWorld.step();
    if (random.chance(this.#kernel === undefined ? 0.02 : 0.08)) this.#reconfigure();
    if (random.chance(0.02)) this.#ledger.storeFails = !this.#ledger.storeFails && random.chance(0.3);
    if (random.chance(KILL_CHANCE)) this.#lifeline.stepsLeft = random.whole(1, STEPS_TO_LIVE);
    if (random.chance(0.003)) this.#end();
    if (random.chance(0.1)) this.#agent.wake();
    if (random.chance(0.01)) this.#time.standStill(random.whole(1, 120) * 500);
  }

  #reconfigure(): void {
    this.#isRefused = this.#random.chance(0.2);
    if (!this.#isRefused) this.#settings = this.#randomSettings();
    this.#agent.wantReload();
  }

  #randomSettings(): SimSettings {
    return randomSettings(this.#random, this.#kernel, this.#options.isDry === true);
  }

  /** Asked to stop, and gone for good a moment later. */
  #end(): void {
    this.#count('ends');
    const lifeline = this.#lifeline;
    this.#agent.stop();
    this.#time.in(200, () => {
      lifeline.kill('its end');
    });
  }

  async #afterDeath(): Promise<void> {
    this.#count('deaths');
    if (this.#node.cgroups.some(({ isFrozen }) => isFrozen)) this.#count('death with a frozen pod');
    this.#benefit.forget();
    this.#story.say(`the agent died at ${this.#lifeline.diedAt ?? ''}`);
    await resetAfterStop(this.#memoryQosParts(), this.#settings);
    this.#lifeline = this.#newLifeline();
    const waitMs = this.#random.pick([0, 300, 2000, 20_000, 90_000]) ?? 0;
    if (this.#random.chance(0.3)) this.#settings = this.#randomSettings();
    const left = this.#random.pick(this.#ledger.stored);
    if (left !== undefined && this.#random.chance(0.4)) this.#world.makeAgain(left);
    this.#isRefused = false;
    const agent = this.#newAgent();
    this.#agent = agent;
    this.#time.in(waitMs, () => {
      agent.start();
    });
  }

  #newLifeline(): Lifeline {
    return new Lifeline((what) => {
      if (!this.#random.chance(this.#kernel === undefined ? 0.004 : 0.0002) || what.includes('signals'))
        return;
      this.#count('pauses');
      this.#time.standStill(this.#random.whole(1, 8) * 700);
      if (this.#kernel === undefined) this.#world.jolt();
    }, this.#kernel === undefined);
  }

  #memoryQosParts(): MemoryQosParts {
    return {
      lifeline: this.#lifeline,
      time: this.#time,
      node: this.#node,
      kernel: this.#kernel,
      limitState: this.#limitState,
      limitGuarantees: this.#limitGuarantees,
      broken: this.#break.bind(this),
      count: this.#count.bind(this),
    };
  }

  #newAgent(): SimulatedAgent {
    const lifeline = this.#lifeline;
    return new SimulatedAgent({
      ...this.#memoryQosParts(),
      benefit: this.#benefit,
      freezing: this.#freezing,
      sight: this.#sight,
      api: this.#api,
      ledger: this.#ledger,
      story: this.#story,
      first: this.#settings,
      configured: () => (this.#isRefused ? undefined : this.#settings),
      logFails: () => this.#random.chance(0.001),
      ticked: () => {
        this.#ticks += 1;
      },
      count: (what) => {
        this.#count(what);
        if (what === 'freezes' && this.#random.chance(0.15)) lifeline.stepsLeft = this.#random.whole(1, 8);
      },
    });
  }

  #break(sentence: string): void {
    this.#broken ??= `${sentence}\n${this.#story.last.join('\n')}`;
  }

  #count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }
}

/** Lives one seed through; the same options give the same result, whatever the machine. */
export async function simulate(options: SimOptions): Promise<SimResult> {
  return await new Simulation(options).run();
}
