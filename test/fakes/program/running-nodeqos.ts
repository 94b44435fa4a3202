import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, fstatSync, mkdtempSync, openSync, readSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { StringDecoder } from 'node:string_decoder';
import { setTimeout as sleep } from 'node:timers/promises';
import { BINARY } from '#test/e2e/support/binary.ts';
import type { Answer } from '#test/e2e/support/http-answer.ts';

/** Only a failing test waits this long. Below the timeout of a test, so that the failure shows the agent's output. */
export const PATIENCE_MS = 150_000;
const LOOK_EVERY_MS = 20;

/** How a process ended. */
export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/**
 * An output stream, as a file without a name. A pipe would lag behind the program's other channels. This holds every line that
 * was logged before what a test has seen in a route or in the audit log.
 */
class Output {
  readonly descriptor: number;
  readonly #decoder = new StringDecoder();
  #text = '';
  #readBytes = 0;
  #isOpen = true;

  constructor() {
    const folder = mkdtempSync(join(tmpdir(), 'nodeqos-output-'));
    this.descriptor = openSync(join(folder, 'output'), 'a+');
    rmSync(folder, { recursive: true });
  }

  read(): string {
    if (!this.#isOpen) return this.#text;
    const fresh = Buffer.alloc(fstatSync(this.descriptor).size - this.#readBytes);
    const length = readSync(this.descriptor, fresh, 0, fresh.length, this.#readBytes);
    this.#readBytes += length;
    this.#text += this.#decoder.write(fresh.subarray(0, length));
    return this.#text;
  }

  close(): void {
    this.read();
    this.#isOpen = false;
    closeSync(this.descriptor);
  }
}

/** The shipped bundle as a process beside the tests, and what it has said so far. */
export class RunningNodeqos {
  readonly child: ChildProcess;
  readonly ended: Promise<Ended>;
  readonly #stdout = new Output();
  readonly #stderr = new Output();

  constructor(
    args: readonly string[],
    command: readonly string[] = [],
    env: Readonly<Record<string, string>> = {},
  ) {
    const words = [...command, process.execPath, BINARY, ...args];
    this.child = spawn(words[0] ?? '', words.slice(1), {
      stdio: ['ignore', this.#stdout.descriptor, this.#stderr.descriptor],
      env: { PATH: process.env['PATH'], ...env },
    });
    this.ended = once(this.child, 'close').then(([code, signal]) => {
      this.#stdout.close();
      this.#stderr.close();
      return { code: code as number | null, signal: signal as NodeJS.Signals | null };
    });
  }

  get stdout(): string {
    return this.#stdout.read();
  }

  get stderr(): string {
    return this.#stderr.read();
  }

  get isRunning(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  /** Waits until it has said something; throws when it ends or is silent for too long. */
  async says(text: string | RegExp): Promise<void> {
    await this.until(
      () => {
        const all = `${this.stdout}\n${this.stderr}`;
        return typeof text === 'string' ? all.includes(text) : text.test(all);
      },
      `it says ${String(text)}`,
    );
  }

  /** Waits until something holds. Unlike `expect.poll`, it works in concurrent tests. */
  async until(isMet: () => boolean | Promise<boolean>, what: string | (() => string)): Promise<void> {
    const endMs = performance.now() + PATIENCE_MS;
    for (;;) {
      const why = performance.now() > endMs ? 'in time' : this.isRunning ? undefined : 'before it ended';
      if (await isMet()) return;
      if (why !== undefined) {
        const wanted = typeof what === 'string' ? what : what();
        throw new Error(`not ${why}: ${wanted}\n--- stdout\n${this.stdout}\n--- stderr\n${this.stderr}`);
      }
      await sleep(LOOK_EVERY_MS);
    }
  }

  /** Waits until its /state, which `ask` fetches, satisfies a condition; gives that state. */
  async untilState<State>(
    ask: () => Promise<Answer>,
    isMet: (state: State) => boolean,
    what: string,
  ): Promise<State> {
    let text = 'no answer';
    let troubles: readonly string[] = [];
    await this.until(
      async () => {
        const answer = await ask().catch(() => undefined);
        text = answer?.text ?? 'no answer';
        if (answer?.status !== 200) return false;
        const state = JSON.parse(text) as State & { readonly troubles?: readonly string[] };
        troubles = state.troubles ?? [];
        return isMet(state);
      },
      // The summary of a run quotes only the start of a message, and a trouble is the likeliest explanation.
      () => [what, ...troubles, text].join('\n'),
    );
    return JSON.parse(text) as State;
  }

  /** Stops it during a change of several steps, so that it finds none of the states in between. */
  whileStopped(change: () => void): void {
    this.child.kill('SIGSTOP');
    try {
      change();
    } finally {
      this.child.kill('SIGCONT');
    }
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<Ended> {
    this.child.kill(signal);
    return await this.ended;
  }
}
