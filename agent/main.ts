import './working-directory.ts';
import { processIo } from './cli/console/process-io.ts';
import { EXIT } from './exit.ts';
import { runProgram, startsAgent } from './program.ts';

/** Runs the command line of this process. Sets exitCode instead of calling exit(), so that stdout is flushed first. */
export async function main(): Promise<void> {
  const io = processIo(process);
  const argv = process.argv.slice(2);
  if (startsAgent(argv)) {
    // A signal has to wait until the agent knows whether an earlier one has left a pod frozen.
    io.signals?.catch();
    // A hangup would end it without a thaw, also where there is nothing to reload.
    process.on('SIGHUP', () => undefined);
    // Before the agent's code is loaded, which would grow the heap and start the compilers.
    if (!argv.includes('--once')) (await import('./assembly/agent/v8-flags.ts')).tuneV8ForDaemon();
  }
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
