// The demo's leak: the real agent runs on a fake node, and this file plays the kernel. Time is simulated and passes only between
// ticks, so the result is the same on a machine of any speed.

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { pendingPath } from '#agent/act/eviction/pending-file.ts';
import { betweenTicks } from '#agent/assembly/agent/between-ticks.ts';
import type { Daemon } from '#agent/assembly/agent/daemon.ts';
import { runDaemon } from '#agent/assembly/agent/run-agent.ts';
import { createDaemon } from '#agent/assembly/agent/startup.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import type { ExitStatus } from '#agent/exit.ts';
import type { RunParams } from '#agent/inputs/params.ts';
import type { Io } from '#agent/io.ts';
import type { Pod } from '#agent/model/pod.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import type { Clock } from '#agent/ports.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { LEAK } from './demo-node.ts';
import { FAKE_CGROUP_MOUNT, type FakeNodeInputs, fakeNodeFiles, writeFakeNode } from './fake-node.ts';
import { addUsage, NO_USAGE, usageOf } from './memory-usage.ts';

const STEP_MS = 1000;
/** By then the leak has filled the node. */
const DURATION_MS = MINUTE_MS;
/** The agent runs on after an eviction, so that a second one would show. */
const AFTERMATH_MS = 5000;

export class LeakSimulation {
  readonly #directory: string;
  readonly #startWallMs: number = systemClock.wallMs() - DURATION_MS;
  #node: FakeNodeInputs;
  #files: ReadonlyMap<string, string>;
  #elapsedMs = 0;
  #endMs: number = DURATION_MS;

  readonly #clock: Clock = {
    nowMs: () => this.#elapsedMs,
    wallMs: () => this.#startWallMs + this.#elapsedMs,
    sleep: (ms, signal) => {
      // After a kill, the evictor sleeps until the pod is gone.
      this.#removeKilledPods();
      return systemClock.sleep(ms, signal);
    },
  };

  /** `node` is what the fake node in `directory` was built from. */
  constructor(directory: string, node: FakeNodeInputs) {
    this.#directory = directory;
    this.#node = node;
    this.#files = fakeNodeFiles(node);
  }

  get runningPods(): readonly Pod[] {
    return this.#node.running;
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
      // Lets a pending signal be delivered.
      await setImmediate();
      this.#advance();
    }
    // Its times are simulated, and would mislead the next agent on a node that is kept.
    rmSync(pendingPath(daemon.stateDirectory), { force: true });
  }

  #advance(): void {
    this.#elapsedMs += STEP_MS;
    const key = `${LEAK.pod}/${LEAK.container}`;
    const usage = new Map(this.#node.usage);
    usage.set(key, addUsage(usage.get(key) ?? NO_USAGE, usageOf(LEAK.mibPerSecond * MIB, 0n, 0n)));
    this.#node = { ...this.#node, usage };
    const files = fakeNodeFiles(this.#node);
    for (const [path, text] of files) {
      if (text !== this.#files.get(path)) writeFileSync(join(this.#directory, path), text);
    }
    this.#files = files;
  }

  #removeKilledPods(): void {
    const running = this.#node.running.filter((pod) => !this.#isKilled(pod));
    if (running.length === this.#node.running.length) return;
    this.#node = { ...this.#node, pods: running, running };
    this.#files = fakeNodeFiles(this.#node);
    writeFakeNode(this.#directory, this.#files, 'fake');
    this.#endMs = this.#elapsedMs + AFTERMATH_MS;
  }

  #isKilled(pod: Pod): boolean {
    const cgroup = pod.cgroupUid && this.#node.layout.podCgroup(qosClassInForce(pod), pod.cgroupUid);
    if (cgroup === undefined) return false;
    return readFileSync(join(this.#directory, FAKE_CGROUP_MOUNT, cgroup, 'cgroup.kill'), 'utf8') !== '';
  }
}
