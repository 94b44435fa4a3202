import { NodeObject } from '#test/fakes/api-server/node-object.ts';
import { SimNode } from '#test/fakes/simulation/sim-node.ts';
import { SimTime } from '#test/fakes/simulation/sim-time.ts';
import { replace } from './controllers.ts';
import { DISK_MI_PER_SECOND, type Shortage, STEP_MS, TwinKernel } from './kernel.ts';
import { HOUSEKEEPING_MS, TwinKubelet } from './kubelet.ts';
import { type Life, type LifeStep, REREAD_SECONDS } from './short-stories.ts';
import type { PodWorkload } from './workload.ts';

export interface Death {
  readonly name: string;
  readonly atMs: number;
  readonly priority: number;
  /** A shortage stands for the OOM killer. */
  readonly by: Shortage | 'kubelet' | 'agent';
}

const DEFAULT_GRACE_SECONDS = 30;
const HEARTBEAT_MS = 100;
const MIN_STEP_MI = 8;
/** Ends a story whose containers are killed and restarted for ever. */
const LONGEST_MS = 180_000;

/** One node that lives a story through, with its kernel and its kubelet. */
export class Twin {
  readonly life: Life;
  readonly time = new SimTime();
  readonly node = new SimNode();
  readonly object = new NodeObject();
  readonly kernel: TwinKernel;
  readonly kubelet: TwinKubelet;
  readonly deaths: Death[] = [];
  /** What happened, for a person who looks into a story. */
  readonly account: string[] = [];
  #lastStepAtMs = 0;

  constructor(life: Life) {
    const { time, node } = this;
    const kernel = new TwinKernel(life.node);
    this.life = life;
    this.kernel = kernel;
    this.kubelet = new TwinKubelet({
      time,
      node,
      kernel,
      evicts: (pod) => {
        this.dies(pod, 'kubelet');
      },
    });
    time.nowMs = 0;
    if (life.mayNotTaint) this.object.answer = 'forbidden';
    this.object.onChange = () => {
      this.say(this.object.isTainted ? 'the agent taints the node' : 'the agent removes its taint');
    };
    time.passes = () => {
      if (life.long === undefined) kernel.advanceTo(time.nowMs);
      else kernel.stepTo(time.nowMs);
    };
    kernel.oomKill = (pod, at) => {
      this.dies(pod, at);
      this.kubelet.exited(pod);
    };
    for (const pod of life.pods) this.kubelet.start(pod, true);
    for (const step of life.steps)
      this.#at(step.atSeconds * 1000, () => {
        this.#take(step);
      });
    time.in((life.seed * 3701) % HOUSEKEEPING_MS, this.kubelet.housekeep);
    if (life.long === undefined) this.#beat();
  }

  /** Lets the next thing happen. In a long story, memory moves by no more than half the way to the kubelet's threshold meanwhile. */
  advance(): void {
    const { time, kernel, life } = this;
    if (life.long === undefined) {
      time.next();
      return;
    }
    const stepMi = Math.max(MIN_STEP_MI, (this.leftMi - life.node.thresholdMi) / 2);
    const cancel = time.in(
      Math.max(STEP_MS, Math.floor((1000 * stepMi) / kernel.miPerSecond)),
      () => undefined,
    );
    time.next();
    cancel();
  }

  /** A short story ends when nothing has moved since the kubelet last looked. */
  get isOver(): boolean {
    if (this.life.long !== undefined) return this.time.nowMs > this.life.long.seconds * 1000;
    const lastMs = Math.max(this.#lastStepAtMs, this.kernel.changedAtMs, this.deaths.at(-1)?.atMs ?? 0);
    return this.time.nowMs > Math.min(LONGEST_MS, lastMs + HOUSEKEEPING_MS);
  }

  /** What is left of the node or of kubepods, whichever is less. */
  get leftMi(): number {
    return Math.min(this.kernel.obtainableMi('node'), this.kernel.obtainableMi('kubepods'));
  }

  podNamed(name: string): PodWorkload | undefined {
    return this.kernel.pods.find(({ spec }) => spec.name === name);
  }

  dies({ spec, heldMi }: PodWorkload, by: Death['by']): void {
    const { name, priority } = spec;
    this.deaths.push({ name, atMs: this.time.nowMs, priority, by });
    const how = by === 'kubelet' || by === 'agent' ? `is ended by the ${by}` : `is OOM-killed (${by})`;
    this.say(`${name} ${how} with ${Math.round(heldMi)}Mi`);
    if (by !== 'kubelet' && by !== 'agent') return;
    replace(spec, {
      life: this.life,
      isTainted: () => this.object.isTainted || this.kubelet.hasPressure,
      after: this.#at.bind(this),
      start: (pod) => {
        this.say(`${pod.name} starts`);
        this.kubelet.start(pod, false);
      },
    });
  }

  say(sentence: string): void {
    this.account.push(
      `${(this.time.nowMs / 1000).toFixed(2)} s, ${Math.round(this.leftMi)}Mi left: ${sentence}`,
    );
  }

  #at(inMs: number, act: () => void): void {
    this.#lastStepAtMs = Math.max(this.#lastStepAtMs, this.time.nowMs + inMs);
    this.time.in(inMs, act);
  }

  #beat(): void {
    this.time.in(HEARTBEAT_MS, () => {
      this.#beat();
    });
  }

  #take(step: LifeStep): void {
    if (step.kind === 'start') this.kubelet.start(step.pod, false);
    else if (step.kind === 'service')
      this.kernel.system.rises.push({ restMi: step.mi, miPerSecond: step.miPerSecond });
    else {
      const pod = this.podNamed(step.name);
      if (pod !== undefined) this.#tell(pod, step);
    }
  }

  #tell(pod: PodWorkload, step: Extract<LifeStep, { name: string }>): void {
    if (step.kind === 'delete') this.kubelet.delete(pod, DEFAULT_GRACE_SECONDS);
    if (!pod.cgroup.containerRuns) return;
    if (step.kind === 'leak') pod.rises.push({ restMi: Infinity, miPerSecond: step.miPerSecond });
    if (step.kind === 'burst') this.#burst(pod, step);
    if (step.kind === 'file') {
      const seconds = step.use === 'reread' ? REREAD_SECONDS : step.mi / DISK_MI_PER_SECOND;
      pod.files.push({ use: step.use, mi: step.mi, untilMs: this.time.nowMs + seconds * 1000 });
    }
  }

  #burst(pod: PodWorkload, { mi, miPerSecond, holdSeconds }: Extract<LifeStep, { kind: 'burst' }>): void {
    const { restarts } = pod;
    const release = (): void => {
      if (pod.restarts === restarts) pod.hold(pod.heldMi - mi, this.time.nowMs);
    };
    const done = (): void => {
      if (holdSeconds !== undefined) this.#at(holdSeconds * 1000, release);
    };
    pod.rises.push({ restMi: mi, miPerSecond, done });
  }
}
