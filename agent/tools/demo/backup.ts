// The demo's backup: the real agent keeps memory free on a fake node with a simulated kernel. Time is simulated, and stands still
// while the agent works, so the result is the same on a machine of any speed.

import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { betweenTicks } from '#agent/assembly/agent/between-ticks.ts';
import type { Daemon } from '#agent/assembly/agent/daemon.ts';
import { runDaemon } from '#agent/assembly/agent/run-agent.ts';
import { createDaemon } from '#agent/assembly/agent/startup.ts';
import { capacityOf, onNodeParams } from '#agent/cli/parse-params.ts';
import type { ExitStatus } from '#agent/exit.ts';
import type { RunParams } from '#agent/inputs/params.ts';
import type { Io } from '#agent/io.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { makeDirectories } from '#cgroup/disk/directories.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { BACKUP, backupFiles } from './demo-node.ts';
import { buildFakeTree } from './fake-tree-command.ts';
import { SimulatedKernel } from './simulated-kernel.ts';
import { SteppedClock } from './stepped-clock.ts';

export const SETTINGS_FILE = 'etc/nodeqos/nodeqos.yaml';

/** The agent ticks once a second. The kernel serves one request of at most 16Mi in each step, which must outpace the backup. */
const STEPS_PER_SECOND = 20;

export class BackupJobSimulation {
  /** The directory of the fake node. */
  readonly root: string;
  readonly #kernel: SimulatedKernel;
  readonly #clock: SteppedClock = new SteppedClock(systemClock.wallMs() - BACKUP.seconds * 1000);

  /** Builds the fake node below `directory`, with `settings` as its nodeqos.yaml. */
  constructor(directory: string, settings: string, io: Pick<Io, 'warn'>) {
    this.root = join(directory, 'backup');
    for (const [name, text] of backupFiles()) writeFileSync(join(directory, name), text);
    const params = {
      dir: this.root,
      pods: join(directory, 'backup-pods.json'),
      usage: join(directory, 'backup-usage.json'),
      memoryCapacityBytes: capacityOf(BACKUP.memory),
      lru: 'multi-generational',
    } as const;
    this.#kernel = new SimulatedKernel(this.root, buildFakeTree(params, io));
    makeDirectories(join(this.root, dirname(SETTINGS_FILE)));
    writeFileSync(join(this.root, SETTINGS_FILE), settings);
  }

  get databaseCacheBytes(): bigint {
    return this.#kernel.usageOf(BACKUP.database).fileBytes;
  }

  /** Runs the agent for the length of the backup, and calls `beforeStop` while the agent still answers on its socket. */
  async run(mode: RunParams['mode'], io: Io, beforeStop: () => Promise<void>): Promise<ExitStatus> {
    const params: RunParams = {
      ...onNodeParams({ root: this.root }),
      mode,
      listen: `unix:${join(this.root, 'agent.sock')}`,
      once: false,
      intervalMs: undefined,
      auditLog: undefined,
      page: undefined,
    };
    const daemon = await createDaemon(params, io, this.#clock);
    return await runDaemon(daemon, async () => {
      await this.#runTicks(daemon);
      await beforeStop();
    });
  }

  async #runTicks(daemon: Daemon): Promise<void> {
    const { agent, env } = daemon;
    const beforeTick = betweenTicks(daemon);
    for (let second = 0; second <= BACKUP.seconds && !env.io.signal.aborted; second += 1) {
      if (second > 0) await this.#readForOneSecond();
      await beforeTick();
      await agent.tick();
      await agent.writeAll();
      await agent.idle();
      // Yield to the event loop, so that a pending signal is delivered.
      await setImmediate();
    }
  }

  async #readForOneSecond(): Promise<void> {
    for (let step = 0; step < STEPS_PER_SECOND; step += 1) {
      this.#kernel.readFiles(BACKUP.reader, (BACKUP.mibPerSecond * MIB) / BigInt(STEPS_PER_SECOND));
      await this.#clock.advance(1000 / STEPS_PER_SECOND);
      this.#kernel.serveReclaimRequests();
    }
  }
}
