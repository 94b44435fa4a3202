// The demo's leak: the real agent runs on a fake node with a simulated kernel. Time is simulated and passes only between
// ticks, so the result is the same on a machine of any speed.

import { rmSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { pendingPath } from '#agent/act/eviction/pending-file.ts';
import { betweenTicks } from '#agent/assembly/agent/between-ticks.ts';
import type { Daemon } from '#agent/assembly/agent/daemon.ts';
import { runDaemon } from '#agent/assembly/agent/run-agent.ts';
import { createDaemon } from '#agent/assembly/agent/startup.ts';
import type { ExitStatus } from '#agent/exit.ts';
import type { RunParams } from '#agent/inputs/params.ts';
import type { Io } from '#agent/io.ts';
import type { Pod } from '#agent/model/pod.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import type { Clock } from '#agent/ports.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { LEAK } from './demo-node.ts';
import type { FakeNodeInputs } from './fake-node.ts';
import { SimulatedKernel } from './simulated-kernel.ts';

const STEP_MS = 1000;
/** Long enough for the leak to fill the node. */
const DURATION_MS = MINUTE_MS;
/** How long the agent keeps running after an eviction, so that a second eviction would be seen. */
const AFTERMATH_MS = 5000;

export class LeakSimulation {
  readonly #kernel: SimulatedKernel;
  readonly #startWallMs: number = systemClock.wallMs() - DURATION_MS;
  #elapsedMs = 0;
  #endMs: number = DURATION_MS;

  readonly #clock: Clock = {
    nowMs: () => this.#elapsedMs,
    wallMs: () => this.#startWallMs + this.#elapsedMs,
    sleep: (ms, signal) => {
      // The evictor sleeps after a kill until the pod is gone, so remove killed pods whenever the agent sleeps.
      if (this.#kernel.removeKilledPods().length > 0) this.#endMs = this.#elapsedMs + AFTERMATH_MS;
      return systemClock.sleep(ms, signal);
    },
  };

  /** `node` holds the inputs that the fake node in `directory` was built from. */
  constructor(directory: string, node: FakeNodeInputs) {
    this.#kernel = new SimulatedKernel(directory, node);
  }

  get runningPods(): readonly Pod[] {
    return this.#kernel.runningPods;
  }

  async run(params: RunParams, io: Io): Promise<ExitStatus> {
    const daemon = await createDaemon(params, io, this.#clock);
    return await runDaemon(daemon, () => this.#runTicks(daemon));
  }

  async #runTicks(daemon: Daemon): Promise<void> {
    const { agent, env } = daemon;
    const beforeTick = betweenTicks(daemon);
    while (this.#elapsedMs < this.#endMs && !env.io.signal.aborted) {
      await beforeTick();
      await agent.tick();
      await agent.writeAll();
      await agent.idle();
      // Yield to the event loop, so that a pending signal is delivered.
      await setImmediate();
      this.#advance();
    }
    // Delete the pending evictions, since their simulated timestamps would mislead the next agent on a node kept with --dir.
    rmSync(pendingPath(daemon.stateDirectory), { force: true });
  }

  #advance(): void {
    this.#elapsedMs += STEP_MS;
    this.#kernel.grow(`${LEAK.pod}/${LEAK.container}`, LEAK.mibPerSecond * MIB);
  }
}
