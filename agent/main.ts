import './working-directory.ts';
import { processIo } from './cli/console/process-io.ts';
import { EXIT } from './exit.ts';
import { runProgram } from './program.ts';

/** Runs the command line of this process. Sets exitCode instead of calling exit(), so that stdout is flushed first. */
export async function main(): Promise<void> {
  const io = processIo(process);
  const argv = process.argv.slice(2);
  // Tune V8 before loading the parser, which would grow the heap permanently. If this check misses a daemon, `run` tunes V8 itself.
  if (argv[0] === 'run' && !argv.includes('--once'))
    (await import('./assembly/agent/process/v8-flags.ts')).tuneV8ForDaemon();
  const status = await runProgram(argv, io);
  // Set early, since the deadline after a signal may expire while output is being flushed.
  process.exitCode = status;
  const { errorCode, isDrained } = await io.close();
  if (errorCode !== undefined) {
    process.stderr.write(
      `nodeqos: the output could not be written (${errorCode}); the command ended with ${status}\n`,
    );
  }
  process.exitCode = errorCode === undefined ? status : EXIT.ioError;
  // A stalled reader would otherwise keep the process alive.
  if (!isDrained) process.exit();
}
