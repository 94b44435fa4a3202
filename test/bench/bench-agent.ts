import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { API_VERSION } from '#config/api-version.ts';
import type { State } from '../e2e/support/agent-on-node.ts';
import { answerOf } from '../e2e/support/http-answer.ts';
import type { BenchNode } from './fake-node.ts';

/** What a process has used so far, all its threads together. */
export interface Usage {
  readonly cpuMs: number;
  readonly residentMb: number;
  readonly anonymousMb: number;
  readonly peakMb: number;
}

const CLOCK_TICK_MS = 10;

/** schedstat counts in nanoseconds, but not every kernel has it. */
function cpuMsOf(pid: number): number {
  const read = (file: string): string => readFileSync(`/proc/${pid}/${file}`, 'latin1');
  if (!existsSync('/proc/self/schedstat')) {
    const [user, system] = read('stat')
      .replace(/^.*\) /, '')
      .split(' ')
      .slice(11);
    return (Number(user) + Number(system)) * CLOCK_TICK_MS;
  }
  return readdirSync(`/proc/${pid}/task`).reduce(
    (sum, task) => sum + Number.parseFloat(read(`task/${task}/schedstat`)) / 1e6,
    0,
  );
}

function usageOf({ pid = Number.NaN }: { readonly pid?: number }): Usage {
  const read = (file: string): string => readFileSync(`/proc/${pid}/${file}`, 'latin1');
  const status = read('status');
  const mb = (key: string): number =>
    (Number(new RegExp(`^${key}:\\s+(\\d+)`, 'm').exec(status)?.[1]) * 1024) / 1e6;
  return {
    cpuMs: cpuMsOf(pid),
    residentMb: mb('VmRSS'),
    anonymousMb: mb('RssAnon'),
    peakMb: mb('VmHWM'),
  };
}

const started: ChildProcess[] = [];
// A benchmark that fails leaves no agent behind.
process.on('exit', () => {
  for (const child of started) child.kill('SIGKILL');
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1));

/** Node.js in the environment of the service. NODE_EXTRA_CA_CERTS, for one, would make an empty process larger. */
function startNode(binary: string, args: readonly string[]): ChildProcess {
  const env = { NODE_OPTIONS: '--max-old-space-size=128' };
  // The scheduler shares the CPU among sessions. In one session, agents would starve each other on a busy host.
  const child = spawn(binary, args, { env, detached: true, stdio: ['ignore', 'ignore', 'inherit'] });
  started.push(child);
  return child;
}

/** More of Node's options, such as --cpu-prof to see where the time goes. */
const NODE_OPTIONS = (process.env['NODEQOS_BENCH_NODE_OPTIONS'] ?? '')
  .split(' ')
  .filter((word) => word !== '');

interface Launch {
  readonly binary?: string;
  readonly entry?: string;
}

/** The built agent, enforcing on a fake node and serving its routes. */
export class BenchAgent {
  readonly #socketPath: string;
  readonly #process: ChildProcess;
  readonly #exited: Promise<unknown>;

  constructor(
    node: BenchNode,
    options: readonly string[],
    settings = '',
    { binary = process.execPath, entry = 'dist/nodeqos.mjs' }: Launch = {},
  ) {
    this.#socketPath = join(node.root, 'agent.sock');
    const config = join(node.root, 'nodeqos.yaml');
    writeFileSync(config, `apiVersion: ${API_VERSION}\nkind: NodeQosConfiguration\n${settings}`);
    const places = ['--root', node.root, '--config', config, '--listen', `unix:${this.#socketPath}`];
    this.#process = startNode(binary, [...NODE_OPTIONS, entry, 'run', '--enforce', ...places, ...options]);
    this.#exited = once(this.#process, 'exit');
  }

  usage(): Usage {
    return usageOf(this.#process);
  }

  async ask(path: string): Promise<{ readonly text: string } | undefined> {
    return await answerOf({ socketPath: this.#socketPath }, path).catch(() => undefined);
  }

  /** Resolves when the agent has found all cgroups of this many pods, and written their limits. */
  async reconciled(podCount: number, pollMs: number): Promise<void> {
    while (this.#process.exitCode === null && this.#process.signalCode === null) {
      await sleep(pollMs);
      const answer = await answerOf({ socketPath: this.#socketPath }, '/state').catch(() => undefined);
      if (answer?.status !== 200) continue;
      const { pods, memoryQos } = JSON.parse(answer.text) as State;
      if (pods.count === podCount && memoryQos?.write === 0 && memoryQos.missing === 0) return;
    }
    throw new Error('the agent has exited');
  }

  async terminate(): Promise<void> {
    this.#process.kill('SIGTERM');
    await this.#exited;
  }
}
