import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { shellWord } from '#agent/text/shell-word.ts';
import { BINARY } from '../e2e/support/binary.ts';

/** Only a failing test waits this long. */
const TIMEOUT_MS = 120_000;

/** A shell in a tmux server of its own. `$NODE $NODEQOS` runs the built program. */
export class Tmux {
  readonly #directory = mkdtempSync(join(tmpdir(), 'nodeqos-tmux-'));

  constructor(columns: number, rows: number) {
    const shell = `env PS1='$ ' NODE=${shellWord(process.execPath)} NODEQOS=${shellWord(BINARY)} sh -i`;
    this.#run('new-session', '-d', '-x', `${columns}`, '-y', `${rows}`, '-c', this.#directory, shell);
    this.resize(columns, rows);
  }

  /** Types a command line into the shell. */
  enter(line: string): void {
    this.#run('send-keys', '-l', `${line}\r`);
  }

  /** By tmux's names: `Down`, `C-c`, `q`. */
  press(...keys: readonly string[]): void {
    this.#run('send-keys', ...keys);
  }

  resize(columns: number, rows: number): void {
    this.#run('resize-window', '-x', `${columns}`, '-y', `${rows}`);
  }

  /** Waits for a screen that matches all patterns, and returns it. */
  async shows(...patterns: readonly RegExp[]): Promise<string> {
    const endMs = performance.now() + TIMEOUT_MS;
    for (;;) {
      const screen = this.#run('capture-pane', '-p');
      const missing = patterns.find((pattern) => !pattern.test(screen));
      if (missing === undefined) return screen;
      if (performance.now() > endMs) throw new Error(`${String(missing)} is not on the screen:\n${screen}`);
      await sleep(50);
    }
  }

  /** The screen with its colours as escape sequences. */
  coloured(): string {
    return this.#run('capture-pane', '-p', '-e');
  }

  /** Expands a tmux format, such as `#{cursor_flag}`. */
  format(format: string): string {
    return this.#run('display-message', '-p', format).trim();
  }

  close(): void {
    this.#run('kill-server');
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #run(...args: readonly string[]): string {
    return execFileSync('tmux', ['-S', join(this.#directory, 'socket'), '-f', '/dev/null', ...args], {
      encoding: 'utf8',
      env: { PATH: process.env['PATH'], LANG: 'C.UTF-8', SHELL: '/bin/sh' },
    });
  }
}
