import { EXIT, type ExitStatus, Failure } from '#agent/exit.ts';
import type { Io } from '#agent/io.ts';

/** A command of the demo, and the part of its output that the demo shows. */
export interface Excerpt {
  /** The command line, without `--root`. */
  readonly argv: readonly string[];
  readonly shown: RegExp;
}

/** Runs a command, and returns its command line and the excerpt. A command that fails is a bug in the demo, and ends it. */
export async function excerptOf(
  io: Io,
  { argv, shown }: Excerpt,
  run: (io: Io) => Promise<ExitStatus>,
): Promise<string> {
  let output = '';
  const collect = (text: string): void => {
    output += text;
  };
  const warn = (message: string): void => {
    collect(`warning: ${message}\n`);
  };
  const { columns, signal } = io;
  const status = await run({
    out: collect,
    err: collect,
    warn,
    isTerminal: false,
    columns,
    // Use an empty environment: inside a pod or a service, the real one names a real node and its API server.
    env: {},
    signal,
  });
  const command = `nodeqos ${argv.join(' ')}`;
  // An interrupted command may return any status. The demo then stops before the next scene.
  if (status === EXIT.ok || signal.aborted) {
    const parts = [...output.matchAll(shown)].map(([part]) => `${part}\n`);
    return `$ ${command} --root $NODE\n${parts.join('')}`;
  }
  io.err(output);
  throw new Failure(status, `the demo ended at "${command}", which gave status ${status}`);
}
