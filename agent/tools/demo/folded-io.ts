import { fold } from '#agent/cli/console/wrap.ts';
import type { Io } from '#agent/io.ts';

/**
 * An Io that wraps long lines, continuing under the start of their last column (or slightly indented). Warnings appear in
 * order between the lines, each once. A word wider than a line is not broken.
 */
export function foldedIo(io: Io): Io {
  const logged = new Set<string>();
  return {
    out: (text) => {
      io.out(fold(text, io.columns));
    },
    err: (text) => {
      io.err(fold(text, io.columns));
    },
    warn: (message) => {
      if (!logged.has(message)) {
        logged.add(message);
        io.err(fold(`warning: ${message}\n`, io.columns));
      }
    },
    isTerminal: io.isTerminal,
    columns: io.columns,
    env: io.env,
    signal: io.signal,
  };
}
