import type { Io } from '#agent/io.ts';
import { visible } from '#agent/text/visible.ts';
import { wrapLines } from './wrap.ts';

/** Holds warnings back until the answer is printed, so that they neither bury it nor scroll away above a long one. */
export class LateWarnings {
  readonly #io: Io;
  readonly #messages = new Set<string>();
  #printed = 0;

  constructor(io: Io) {
    this.#io = io;
  }

  /** An Io for the command that collects its warnings instead of printing them. */
  bufferingIo(): Io {
    const io = this.#io;
    return {
      ...io,
      out: io.out.bind(io),
      err: io.err.bind(io),
      warn: (message) => {
        this.#messages.add(message);
      },
      flushWarnings: () => {
        this.flush();
      },
    };
  }

  flush(): void {
    const io = this.#io;
    for (const message of [...this.#messages].slice(this.#printed)) {
      if (isOnTerminal(io)) printDiagnostic(io, `warning: ${message}`);
      else io.warn(message);
    }
    this.#printed = this.#messages.size;
  }
}

/**
 * Prints one line on stderr, wrapped on a terminal. Control characters are escaped, since the line may quote untrusted data such
 * as a pod name.
 */
export function printDiagnostic(io: Io, line: string): void {
  io.err(`${isOnTerminal(io) ? wrapLines(visible(line), io.columns) : visible(line)}\n`);
}

/** Whether stderr can be wrapped. Both streams must be terminals, because the width is known only for stdout. */
function isOnTerminal(io: Io): boolean {
  return io.isTerminal && io.isErrTerminal === true;
}
