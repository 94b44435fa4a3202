import { cpSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { betweenTicks } from '#agent/assembly/agent/between-ticks.ts';
import type { Daemon } from '#agent/assembly/agent/daemon.ts';
import { runDaemon } from '#agent/assembly/agent/run-agent.ts';
import { createDaemon } from '#agent/assembly/agent/startup.ts';
import { onNodeParams } from '#agent/cli/parse-params.ts';
import { lockPath } from '#cgroup/disk/lock-owner.ts';
import { PatientClock } from '../clocks/patient-clock.ts';
import type { LivingNode } from '../node/living-node.ts';
import { RecordingIo } from './recording-io.ts';

/** How long a stop lets the virtual clock wait for real writes. */
const LAST_WRITES_MS = 5000;

/** The whole daemon in this process, on a virtual clock. No file is watched, so it has to notice every change by itself. */
export class DrivenAgent {
  readonly daemon: Daemon;
  readonly #node: LivingNode;
  readonly #io: RecordingIo;
  readonly #clock: PatientClock;
  #beforeTick: (() => Promise<boolean>) | undefined;
  #endTicks = (): void => undefined;
  #ended: Promise<unknown> | undefined;
  #lastWrites: Promise<void> | undefined;

  private constructor(node: LivingNode, daemon: Daemon, io: RecordingIo, clock: PatientClock) {
    this.daemon = daemon;
    this.#node = node;
    this.#io = io;
    this.#clock = clock;
    const stop = daemon.throttles.stop.bind(daemon.throttles);
    daemon.throttles.stop = () => (this.#lastWrites = stop());
  }

  /** Resolves after the first tick. Rejects with the Failure that would end `nodeqos run`. `reclaim` plays the kernel's part of memory.reclaim. */
  static async start(node: LivingNode, reclaim?: Daemon['access']['reclaim']): Promise<DrivenAgent> {
    const [io, clock] = [new RecordingIo(), new PatientClock()];
    io.err = io.out.bind(io);
    io.warn = (message) => {
      io.out(`warning: ${message}\n`);
    };
    const unset = { mode: undefined, intervalMs: undefined, auditLog: undefined, page: undefined };
    const params = { ...onNodeParams({ root: node.root }), ...unset, listen: 'none', once: false };
    const agent = new DrivenAgent(node, await createDaemon(params, io, clock), io, clock);
    if (reclaim !== undefined) agent.daemon.access.reclaim = reclaim;
    await new Promise<void>((started, failed) => {
      const ticks = (): Promise<void> => {
        agent.#beforeTick = betweenTicks(agent.daemon);
        started();
        return new Promise((resolve) => (agent.#endTicks = resolve));
      };
      agent.#ended = runDaemon(agent.daemon, ticks);
      agent.#ended.catch(failed);
    });
    await agent.#tick();
    return agent;
  }

  get log(): string {
    return this.#io.stdout;
  }

  /** Lets this much time pass, with a tick after every step. */
  async live(seconds: number, stepSeconds = 5): Promise<void> {
    for (let lived = 0; lived < seconds; lived += stepSeconds) {
      await this.#clock.advance(Math.min(stepSeconds, seconds - lived) * 1000);
      await this.#clock.untilAnswered();
      await this.#tick();
    }
  }

  /** An orderly stop. Time goes on meanwhile, since it waits for peers that may be away. */
  async stop(): Promise<void> {
    const progress = { hasEnded: false };
    this.#endTicks();
    const ended = this.#ended?.finally(() => (progress.hasEnded = true));
    while (!progress.hasEnded) {
      await this.#clock.untilAnswered();
      await Promise.race([ended, new Promise((resolve) => setTimeout(resolve, 5))]);
      await Promise.race([this.#lastWrites, sleep(LAST_WRITES_MS, undefined, { ref: false })]);
      await this.#clock.advance(1000);
    }
  }

  /** Leaves the cgroups and the state directory as a kill between two ticks does, by undoing what the stop did to them. */
  async kill(): Promise<void> {
    const { stateDirectory } = this.daemon;
    const [cgroups, copy] = [this.#node.cgroups(), `${stateDirectory}.at-kill`];
    // The lock names this process, which lives on.
    cpSync(stateDirectory, copy, { recursive: true, filter: (path) => path !== lockPath(stateDirectory) });
    await this.stop();
    this.#node.writeCgroups(cgroups);
    cpSync(copy, stateDirectory, { recursive: true });
    rmSync(copy, { recursive: true });
  }

  async #tick(): Promise<void> {
    await this.#beforeTick?.();
    await this.#clock.untilAnswered();
    await this.daemon.agent.tick();
    await this.daemon.memoryQos.idle(this.#clock.nowMs());
    await this.#clock.untilAnswered();
    this.#node.endKilledPods();
  }
}
