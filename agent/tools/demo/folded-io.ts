import { wrapLines } from '#agent/cli/console/wrap.ts';
import type { Io } from '#agent/io.ts';

/**
 * An Io that wraps long lines, continuing under the start of their last column (or slightly indented). Warnings appear in
 * order between the lines, each once. A word wider than a line is not broken.
 */
export function lineWrappingIo(io: Io): Io {
  const logged = new Set<string>();
  return {
    out: (text) => {
      io.out(wrapLines(text, io.columns));
    },
    err: (text) => {
      io.err(wrapLines(text, io.columns));
    },
    warn: (message) => {
      if (!logged.has(message)) {
        logged.add(message);
        io.err(wrapLines(`warning: ${message}\n`, io.columns));
      }
    },
    isTerminal: io.isTerminal,
    columns: io.columns,
    env: io.env,
    signal: io.signal,
  };
}
