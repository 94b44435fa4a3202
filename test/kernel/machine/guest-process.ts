import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { Duplex } from 'node:stream';

/** The guest kernel hung or panicked. That says nothing about the test that was running, which may be tried again. */
export class KernelFailure extends Error {}

/** A command that boots a kernel, with the console on its standard output and the second serial line on descriptor 3. */
export interface BootCommand {
  readonly argv: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

const CONSOLE_TAIL_LINES = 40;

/** The guest sends a heartbeat every two seconds. */
const HUNG_AFTER_SECONDS = 90;

/** Kills the machine's process group when descriptor 4 closes, so no machine outlives its test, even one that is killed. */
const WITH_LIFELINE = '(read -r _ <&4; kill -9 0) 3>&- & exec "$@" 4>&-';

/** A booted machine as its host sees it: a process that answers requests, a line each, until it stops or hangs. */
export class GuestProcess {
  readonly #child: ChildProcess;
  readonly #line: Duplex;
  readonly #consoleFile: string;
  readonly #waiting = new Map<string, { resolve(answer: string): void; reject(error: Error): void }>();
  readonly #watchdog: NodeJS.Timeout;
  readonly #closed: Promise<unknown>;
  #silentSeconds = 0;
  #end: Error | undefined;

  /** Resolves when the guest takes requests. */
  static async boot(command: BootCommand, consoleFile: string): Promise<GuestProcess> {
    const guest = new GuestProcess(command, consoleFile);
    await guest.#answer('ready');
    return guest;
  }

  private constructor({ argv, env }: BootCommand, consoleFile: string) {
    this.#consoleFile = consoleFile;
    const output = openSync(consoleFile, 'a');
    this.#child = spawn('sh', ['-c', WITH_LIFELINE, 'sh', ...argv], {
      detached: true,
      env: { ...process.env, ...env },
      stdio: ['ignore', output, output, 'pipe', 'pipe'],
    });
    closeSync(output);
    const line = this.#child.stdio[3];
    if (!(line instanceof Duplex)) throw new Error('the machine has no serial line');
    this.#line = line;
    createInterface({ input: line })
      .on('line', (text) => {
        this.#take(text);
      })
      // The line breaks when the process exits, which is reported below.
      .on('error', () => undefined);
    line.on('error', () => undefined);
    this.#closed = new Promise((resolve) => this.#child.on('close', resolve));
    this.#child.on('exit', (status, signal) => {
      if (this.#end !== undefined) return;
      if (readFileSync(consoleFile, 'utf8').includes('Kernel panic'))
        this.#fail(KernelFailure, 'the guest kernel panicked');
      else this.#fail(Error, `the machine exited (${status ?? signal})`);
    });
    // Counts ticks instead of reading a clock: the time for which this process was blocked is not the guest's silence.
    this.#watchdog = setInterval(() => {
      this.#silentSeconds += 1;
      if (this.#silentSeconds > HUNG_AFTER_SECONDS)
        this.#fail(KernelFailure, `the guest kernel hung: no heartbeat for ${HUNG_AFTER_SECONDS} s`);
    }, 1000);
  }

  /** Why it no longer runs; undefined while it does. */
  get end(): Error | undefined {
    return this.#end;
  }

  /** Sends `REQUEST ID`, and gives the rest of the answer that begins with that ID. */
  async ask(request: string, id: string, timeoutMs: number): Promise<string> {
    if (this.#end !== undefined) throw this.#end;
    const timer = setTimeout(() => {
      this.#waiting
        .get(id)
        ?.reject(new Error(`timed out after ${timeoutMs / 1000} s\n${this.consoleTail()}`));
    }, timeoutMs);
    this.#line.write(`${request} ${id}\n`);
    try {
      return await this.#answer(id);
    } finally {
      clearTimeout(timer);
      this.#waiting.delete(id);
    }
  }

  consoleTail(): string {
    const lines = readFileSync(this.#consoleFile, 'utf8').trimEnd().split(/\r?\n/);
    return ['--- the end of the console', ...lines.slice(-CONSOLE_TAIL_LINES)].join('\n');
  }

  /** Pulls the plug. */
  async stop(): Promise<void> {
    this.#fail(Error, 'the machine was stopped');
    await this.#closed;
  }

  async #answer(id: string): Promise<string> {
    return await new Promise((resolve, reject) => {
      this.#waiting.set(id, { resolve, reject });
    });
  }

  #take(text: string): void {
    this.#silentSeconds = 0;
    const [id = ''] = text.split(' ', 1);
    this.#waiting.get(id)?.resolve(text.slice(id.length + 1));
  }

  #fail(kind: new (message: string) => Error, why: string): void {
    if (this.#end !== undefined) return;
    this.#end = new kind(`${why}\n${this.consoleTail()}`);
    clearInterval(this.#watchdog);
    this.#child.stdio[4]?.destroy();
    for (const waiting of this.#waiting.values()) waiting.reject(this.#end);
  }
}

const MOST_RETRIES = 2;

/** Tries again, and says so, when the guest kernel fails. A test that fails is never retried. */
export async function retryingKernelFailures<Result>(attempt: () => Promise<Result>): Promise<Result> {
  for (let retries = 0; ; retries += 1) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof KernelFailure) || retries === MOST_RETRIES) throw error;
      console.warn(`retrying on a new machine, because ${error.message}`);
    }
  }
}
