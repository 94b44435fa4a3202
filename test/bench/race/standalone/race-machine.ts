import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { BenchMachine, buildGuest, KERNEL_ARGS } from '#test/bench/support/bench-machine.ts';
import { makeAppDisk } from '#test/kernel/machine/app-disk.ts';
import { qemuCommand, umlCommand } from '#test/kernel/machine/boot-command.ts';
import { debianRoot } from '#test/kernel/machine/debian-root.ts';
import { kernelFolder } from '#test/kernel/machine/kernels.ts';
import { psiKernelFolder } from '#test/kernel/machine/psi-kernel.ts';
import { runTool } from '#test/kernel/machine/run-tool.ts';
import { builtPackage } from '#test/package/support/built.ts';
import { racePrograms } from '../programs.ts';
import { type Entry, MACHINES, type Measurement } from './entries.ts';

const MEMORY_MIB = 1024;

/** Builds the disk with contestants and workloads in an empty folder. `settings` is the nodeqos.yaml to race with. */
export async function raceMachine(
  folder: string,
  settings: string,
): Promise<BenchMachine<Entry, Measurement>> {
  const at = (name: string): string => join(folder, name);
  const programs = await racePrograms(folder);
  await runTool('dpkg-deb', ['--extract', builtPackage({ compression: 'none' }), at('nodeqos')]);
  const guest = await buildGuest('test/bench/race/standalone/guest/main.ts', folder);
  copyFileSync(settings, at('race.yaml'));
  await makeAppDisk(at('app.img'), [...programs, guest, ...['nodeqos', 'race.yaml'].map(at)]);
  return new BenchMachine(folder, async ({ machine }, bootFolder) => {
    const hardware = {
      kernel: await (machine === 'uml' ? psiKernelFolder() : kernelFolder('qemu-6.1')),
      root: await debianRoot(),
      app: at('app.img'),
      memoryMib: MEMORY_MIB,
      kernelArgs: KERNEL_ARGS,
      folder: bootFolder,
    };
    return machine === 'uml'
      ? umlCommand(hardware, process.pid)
      : qemuCommand(hardware, MACHINES[machine].cpus);
  });
}
