import { cpSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { BUNDLE, makeAppDisk } from '#test/kernel/machine/app-disk.ts';
import { umlCommand } from '#test/kernel/machine/boot-command.ts';
import { debianRoot } from '#test/kernel/machine/debian-root.ts';
import { runTool } from '#test/kernel/machine/run-tool.ts';
import { BenchMachine, buildGuest, KERNEL_ARGS } from '../support/bench-machine.ts';
import type { Entry, Measurement } from './entries.ts';
import { type ProgramSet, programsDisk } from './programs.ts';
import { NODE_MIB } from './stories.ts';

const HERE = 'test/bench/workloads';
const SERVICE = ['nodeqos.service', 'nodeqos.slice', 'nodeqos.sysusers', 'deb/launcher.sh'].map(
  (name) => `systemd/${name}`,
);

export type WorkloadMachine = BenchMachine<Entry, Measurement>;

export interface MachineOptions {
  readonly guestProgram?: string;
  readonly memoryMib?: number;
  /** The bundle of an earlier build, which the machine finds in /app/previous. */
  readonly previous?: string;
}

function copyPreviousBuild(bundle: string, folder: string): string {
  const copy = join(folder, 'previous');
  for (const name of BUNDLE) cpSync(join(dirname(bundle), name), join(copy, name), { recursive: true });
  return copy;
}

/** A node with these programs and the present sources, on the User-mode Linux in the folder `kernel`. */
export async function workloadMachine<Asked = Entry, Answer = Measurement>(
  folder: string,
  kernel: string,
  sets: readonly ProgramSet[],
  { guestProgram = `${HERE}/guest/main.ts`, memoryMib = NODE_MIB, previous }: MachineOptions = {},
): Promise<BenchMachine<Asked, Answer>> {
  const app = join(folder, 'app.img');
  const guest = await buildGuest(guestProgram, folder);
  const otherBuilds = previous === undefined ? [] : [copyPreviousBuild(previous, folder)];
  const [root, programs] = await Promise.all([
    debianRoot(),
    programsDisk(sets),
    makeAppDisk(app, [guest, `${HERE}/guest/scripts`, ...SERVICE, ...otherBuilds]),
  ]);
  return new BenchMachine(folder, async (bootFolder) => {
    // A copy-on-write disk would split each request into parts of 32 KiB, which io.max counts one by one.
    const copy = join(bootFolder, 'programs.img');
    await runTool('cp', ['--sparse=always', programs, copy]);
    const kernelArgs = [...KERNEL_ARGS, `ubd2=${copy}`];
    return umlCommand({ kernel, root, app, memoryMib, kernelArgs, folder: bootFolder }, process.pid);
  });
}
