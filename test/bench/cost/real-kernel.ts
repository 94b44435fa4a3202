import { cpSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeAppDisk } from '#test/kernel/machine/app-disk.ts';
import { umlCommand } from '#test/kernel/machine/boot-command.ts';
import { debianRoot } from '#test/kernel/machine/debian-root.ts';
import { psiKernelFolder } from '#test/kernel/machine/psi-kernel.ts';
import { BenchMachine, buildGuest, KERNEL_ARGS } from '../support/bench-machine.ts';
import { scratchFolder } from '../support/results-file.ts';
import type { Cost } from './compare.ts';

/** Enough for the node to have room. */
const MEMORY_MIB = 4096;

export interface KernelRun {
  readonly entries: readonly string[];
  readonly seconds: number;
}

/** On User-mode Linux, where the kernel has to compute memory.stat. System calls are slow there, so only the ratios count. */
export async function onRealKernel(entries: readonly string[], seconds: number): Promise<readonly Cost[]> {
  const folder = scratchFolder('cost');
  const [app, builds] = [join(folder, 'app.img'), join(folder, 'builds')];
  for (const [index, entry] of entries.entries())
    for (const name of ['nodeqos.mjs', 'nodeqos-chunks'])
      cpSync(join(dirname(entry), name), `${builds}/${index}/${name}`, { recursive: true });
  await makeAppDisk(app, [await buildGuest('test/bench/cost/guest/main.ts', folder), builds]);
  const machine = new BenchMachine<KernelRun, readonly Cost[]>(folder, async (bootFolder) => {
    const [kernel, root] = [await psiKernelFolder(), await debianRoot()];
    const hardware = { kernel, root, app, memoryMib: MEMORY_MIB, kernelArgs: KERNEL_ARGS };
    return umlCommand({ ...hardware, folder: bootFolder }, process.pid);
  });
  try {
    return await machine.run({ entries: entries.map((_, at) => `/app/builds/${at}/nodeqos.mjs`), seconds });
  } finally {
    await machine.stop();
  }
}
