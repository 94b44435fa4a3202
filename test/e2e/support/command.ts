import { runProgram } from '#agent/program.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';
import { IS_FULL } from '#test/tools/sizes.ts';
import { type BinaryRun, nodeqos } from './binary.ts';

/** For large tables of cases. Runs the bundle with NODEQOS_FULL=1, and otherwise the same program in this process. */
export async function runCommand(args: readonly string[]): Promise<BinaryRun> {
  if (IS_FULL) {
    const run = nodeqos(args);
    // Only the bundle's `run` puts the time before a warning.
    return { ...run, stderr: run.stderr.replace(/^\S+Z (?=warning: )/gm, '') };
  }
  const io = new RecordingIo();
  const status = await runProgram(args, io);
  const warnings = [...new Set(io.warnings)].map((warning) => `warning: ${warning}\n`);
  return { status, stdout: io.stdout, stderr: warnings.join('') + io.stderr };
}
