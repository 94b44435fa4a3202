import type { Io } from '#agent/io.ts';
import { visible } from '#agent/text/visible.ts';
import { fold } from './wrap.ts';

/** Holds warnings back until the answer is printed, so that they neither bury it nor scroll away above a long one. */
export class LateWarnings {
  readonly #io: Io;
  readonly #messages = new Set<string>();
  #printed = 0;

  constructor(io: Io) {
    this.#io = io;
  }

  /** The Io for the command. */
  holding(): Io {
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

/** One line on stderr, folded on a terminal. It may quote untrusted data, such as a pod name, which must not move the cursor. */
export function printDiagnostic(io: Io, line: string): void {
  io.err(`${isOnTerminal(io) ? fold(visible(line), io.columns) : visible(line)}\n`);
}

/** The width is known for stdout only. */
function isOnTerminal(io: Io): boolean {
  return io.isTerminal && io.isErrTerminal === true;
}
