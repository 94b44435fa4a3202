// Starts agent.ts on the packaged Node.js with the shipped heap limit, and measures it.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync, readdirSync, statSync } from 'node:fs';
import { buildSync } from 'esbuild';
import { nodeRuntime } from '#systemd/deb/runtime.ts';
import { answerOf } from '#test/e2e/support/http-answer.ts';
import { usageOf } from '../bench-agent.ts';
import { NODE_NAME } from '../fake-node.ts';
import type { Request } from './agent.ts';

/** `nodeqos run` keeps its young generation small too. A large one would leave the old one no room. */
const NODE_OPTIONS = ['--max-old-space-size=128', '--max-semi-space-size=2', '--expose-gc'];

export interface Sample {
  readonly heapMib: number;
  readonly descriptors: number;
  readonly series: number;
  readonly journalKib: number;
  /** The other state files, except for the audit log, which rotates. */
  readonly stateKib: number;
}

export class DrivenAgent {
  readonly #root: string;
  readonly #child: ChildProcess;
  readonly #exit = new AbortController();

  /** Its program is in dist/bench/NAME/, and its log is dist/bench/NAME.log. */
  constructor(name: string, root: string, busSocket: string) {
    const outdir = `dist/bench/${name}`;
    const entryPoints = ['test/bench/soak/agent.ts'];
    // The HTTP thread needs a chunk of its own.
    buildSync({
      entryPoints,
      outdir,
      splitting: true,
      bundle: true,
      platform: 'node',
      format: 'esm',
      packages: 'external',
    });
    const { binary } = nodeRuntime(process.arch === 'arm64' ? 'arm64' : 'amd64');
    const args = [...NODE_OPTIONS, `${outdir}/agent.js`, root, NODE_NAME, busSocket];
    const log = openSync(`dist/bench/${name}.log`, 'w');
    this.#root = root;
    this.#child = spawn(binary, args, { env: {}, stdio: ['ignore', log, 'inherit', 'ipc'] });
    this.#child.once('exit', () => {
      this.#exit.abort('the agent has exited');
    });
  }

  async tick(afterMs: number): Promise<void> {
    await this.#ask({ kind: 'tick', afterMs });
  }

  async metrics(): Promise<string> {
    return (await answerOf({ socketPath: `${this.#root}/agent.sock` }, '/metrics')).text;
  }

  async sample(): Promise<Sample> {
    const series = (await this.metrics()).split('\n').filter((line) => /^[a-z]/.test(line)).length;
    const heapBytes = await this.#ask({ kind: 'collect' });
    return {
      heapMib: Number((heapBytes / 2 ** 20).toFixed(1)),
      descriptors: usageOf(this.#child).descriptors,
      series,
      journalKib: this.#stateKib(/^journal/),
      stateKib: this.#stateKib(/^(?!journal|audit)/),
    };
  }

  async kill(): Promise<void> {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit');
  }

  #stateKib(names: RegExp): number {
    const directory = `${this.#root}/var/lib/nodeqos`;
    const sizes = readdirSync(directory, { recursive: true, encoding: 'utf8' })
      .filter((name) => names.test(name))
      .map((name) => statSync(`${directory}/${name}`, { throwIfNoEntry: false })?.size ?? 0);
    return Math.ceil(sizes.reduce((sum, size) => sum + size, 0) / 1024);
  }

  async #ask(request: Request): Promise<number> {
    this.#child.send(request);
    const [heapBytes] = (await once(this.#child, 'message', { signal: this.#exit.signal })) as [number];
    return heapBytes;
  }
}
