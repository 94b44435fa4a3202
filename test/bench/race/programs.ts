import { join } from 'node:path';
import { packageFiles } from '#test/kernel/machine/kernels.ts';
import { runTool } from '#test/kernel/machine/run-tool.ts';

/** The machine's /app/loads and /app/packages: the workloads, built in `folder`, and Debian's earlyoom. */
export async function racePrograms(folder: string): Promise<readonly string[]> {
  const loads = join(folder, 'loads');
  await runTool('gcc', ['-O2', '-Wall', '-static', '-o', loads, 'test/bench/race/loads.c']);
  return [loads, await packageFiles('bookworm', ['earlyoom'])];
}
