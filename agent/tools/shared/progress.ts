import { statSync } from 'node:fs';
import type { Io } from '#agent/io.ts';

/** Commands that finish sooner show no progress. */
const QUIET_MS = 500;
const STEP_MS = 100;
const BAR_WIDTH = 30;

/**
 * Runs `work` with a progress bar, and erases the bar afterwards. `work` reports the fraction done through `show`, which is
 * undefined without a terminal.
 */
export function withProgress<T>(io: Io, label: string, work: (show?: (done: number) => void) => T): T {
  if (!canRedraw(io)) return work();
  const progress = new Progress(io, label, () => performance.now());
  try {
    return work(progress.show.bind(progress));
  } finally {
    progress.clear();
  }
}

function canRedraw(io: Io): boolean {
  return io.isErrTerminal === true && io.env['TERM'] !== 'dumb';
}

/** A progress bar on stderr, shown only on a terminal and only for a slow command. */
export class Progress {
  readonly #io: Io;
  readonly #label: string;
  readonly #nowMs: () => number;
  readonly #startMs: number;
  #shownMs: number | undefined;

  constructor(io: Io, label: string, nowMs: () => number) {
    this.#io = io;
    this.#label = label;
    this.#nowMs = nowMs;
    this.#startMs = nowMs();
  }

  /** `done` is the fraction done, from 0 to 1. */
  show(done: number): void {
    const nowMs = this.#nowMs();
    if (!canRedraw(this.#io) || nowMs - this.#startMs < QUIET_MS) return;
    if (this.#shownMs !== undefined && nowMs - this.#shownMs < STEP_MS) return;
    this.#shownMs = nowMs;
    const full = Math.round(Math.min(1, done) * BAR_WIDTH);
    const bar = '#'.repeat(full).padEnd(BAR_WIDTH, '.');
    const percent = `${Math.floor(Math.min(1, done) * 100)}%`.padStart(4);
    const left = this.#left(done, nowMs);
    const line = `${this.#label} [${bar}] ${percent}${left}`;
    // Keep the line narrower than the terminal, since a line that wraps cannot be redrawn.
    const maxWidth = this.#io.columns - 1;
    this.#io.err(
      `\r${line.length <= maxWidth ? line : `${this.#label} ${percent}${left}`.slice(0, maxWidth)}\u001b[K`,
    );
  }

  /** Erases the bar, so that the next message starts on a clean line. */
  clear(): void {
    if (this.#shownMs === undefined) return;
    this.#shownMs = undefined;
    this.#io.err('\r\u001b[K');
  }

  #left(done: number, nowMs: number): string {
    if (done <= 0 || done >= 1) return '';
    const seconds = Math.ceil(((nowMs - this.#startMs) * (1 - done)) / done / 1000);
    return `, ${seconds} s left`;
  }
}

type OnProgress = (done: number) => void;

/** Returns a progress listener for each file. Together they report the fraction of all bytes that is done. */
export function progressOfFiles(paths: readonly string[], onProgress: OnProgress): readonly OnProgress[] {
  const sizes = paths.map(sizeOf);
  const totalBytes = sizes.reduce((sum, size) => sum + size, 0);
  let doneBytes = 0;
  return sizes.map((size) => {
    let before = 0;
    return (done) => {
      doneBytes += (done - before) * size;
      before = done;
      onProgress(doneBytes / totalBytes);
    };
  });
}

/** A pipe has no size, so it counts as one byte and affects the progress only if there is no regular file. */
function sizeOf(path: string): number {
  try {
    return Math.max(1, statSync(path).size);
  } catch {
    return 1;
  }
}
