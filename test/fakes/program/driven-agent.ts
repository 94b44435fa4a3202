import { betweenTicks } from '#agent/assembly/agent/between-ticks.ts';
import type { Daemon } from '#agent/assembly/agent/daemon.ts';
import { runDaemon } from '#agent/assembly/agent/run-agent.ts';
import { createDaemon } from '#agent/assembly/agent/startup.ts';
import { onNodeParams } from '#agent/cli/parse-params.ts';
import { PatientClock } from '../clocks/patient-clock.ts';
import type { LivingNode } from '../node/living-node.ts';
import { RecordingIo } from './recording-io.ts';

/** The whole daemon in this process, on a virtual clock. No file is watched, so it has to notice every change by itself. */
export class DrivenAgent {
  readonly daemon: Daemon;
  readonly #node: LivingNode;
  readonly #io: RecordingIo;
  readonly #clock: PatientClock;
  #beforeTick: (() => Promise<boolean>) | undefined;
  #endTicks = (): void => undefined;
  #ended: Promise<unknown> | undefined;

  private constructor(node: LivingNode, daemon: Daemon, io: RecordingIo, clock: PatientClock) {
    this.daemon = daemon;
    this.#node = node;
    this.#io = io;
    this.#clock = clock;
  }

  /** Resolves after the first tick. Rejects with the Failure that would end `nodeqos run`. */
  static async start(node: LivingNode): Promise<DrivenAgent> {
    const [io, clock] = [new RecordingIo(), new PatientClock()];
    io.err = io.out.bind(io);
    io.warn = (message) => {
      io.out(`warning: ${message}\n`);
    };
    const unset = { mode: undefined, intervalMs: undefined, auditLog: undefined, page: undefined };
    const params = { ...onNodeParams({ root: node.root }), ...unset, listen: 'none', once: false };
    const agent = new DrivenAgent(node, await createDaemon(params, io, clock), io, clock);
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
      await this.#clock.advance(1000);
    }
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
