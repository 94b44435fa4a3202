import type { Reporter } from 'vitest/node';

const LINES = 20;

/** Prints whole lines as test files end, so that a log or a pipe shows progress too. */
export class Progress implements Reporter {
  #fileCount = 0;
  #endedCount = 0;

  onTestRunStart(files: readonly unknown[]): void {
    this.#fileCount = files.length;
  }

  onTestModuleEnd(): void {
    this.#endedCount += 1;
    if (this.#endedCount % Math.ceil(this.#fileCount / LINES) === 0)
      console.log(`${this.#endedCount} of ${this.#fileCount} test files`);
  }
}
