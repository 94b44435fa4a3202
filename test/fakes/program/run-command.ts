import { runProgram } from '#agent/program.ts';
import { RecordingIo } from './recording-io.ts';

/** What one command line gave. */
export interface ProgramRun {
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly warnings: readonly string[];
}

/** Runs one command line in this process. */
export async function run(...argv: readonly string[]): Promise<ProgramRun> {
  const io = new RecordingIo();
  const status = await runProgram(argv, io);
  return { status, stdout: io.stdout, stderr: io.stderr, warnings: io.warnings };
}
