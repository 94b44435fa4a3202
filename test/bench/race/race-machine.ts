import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { makeAppDisk } from '../../kernel/machine/app-disk.ts';
import { qemuCommand, umlCommand } from '../../kernel/machine/boot-command.ts';
import { debianRoot } from '../../kernel/machine/debian-root.ts';
import { GuestProcess, KernelFailure, retryingKernelFailures } from '../../kernel/machine/guest-process.ts';
import { kernelFolder, packageFiles } from '../../kernel/machine/kernels.ts';
import { runTool } from '../../kernel/machine/run-tool.ts';
import { builtPackage } from '../../package/support/built.ts';
import { type Entry, MACHINES, type MachineName, type Measurement } from './entries.ts';
import { psiKernelFolder } from './psi-kernel.ts';

const MEMORY_MIB = 1024;
const RUN_TIMEOUT_MS = 600_000;

/** Runs entries one after the other. It boots anew only for another kind of machine, or after its kernel has failed. */
export class RaceMachine {
  readonly #folder: string;
  #booted: { readonly name: MachineName; readonly guest: GuestProcess; readonly folder: string } | undefined;

  /** Builds the disk with contestants and workloads in an empty folder. `settings` is the nodeqos.yaml to race with. */
  static async prepare(folder: string, settings: string): Promise<RaceMachine> {
    const at = (name: string): string => join(folder, name);
    await runTool('gcc', ['-O2', '-Wall', '-static', '-o', at('loads'), 'test/bench/race/guest/loads.c']);
    await runTool('dpkg-deb', ['--extract', builtPackage({ compression: 'none' }), at('nodeqos')]);
    await build({
      entryPoints: ['test/bench/race/guest/main.ts'],
      outfile: at('race.mjs'),
      bundle: true,
      platform: 'node',
      format: 'esm',
    });
    copyFileSync(settings, at('race.yaml'));
    const peers = await packageFiles('bookworm', ['earlyoom', 'systemd-oomd']);
    await makeAppDisk(at('app.img'), [peers, ...['loads', 'nodeqos', 'race.mjs', 'race.yaml'].map(at)]);
    return new RaceMachine(folder);
  }

  private constructor(folder: string) {
    this.#folder = folder;
  }

  async run(entry: Entry): Promise<Measurement> {
    return await retryingKernelFailures(async () => {
      const guest = await this.#guest(entry.machine);
      return JSON.parse(await guest.ask(JSON.stringify(entry), 'result', RUN_TIMEOUT_MS)) as Measurement;
    });
  }

  async stop(): Promise<void> {
    if (this.#booted === undefined) return;
    await this.#booted.guest.stop();
    rmSync(this.#booted.folder, { recursive: true, force: true });
    this.#booted = undefined;
  }

  async #guest(name: MachineName): Promise<GuestProcess> {
    if (this.#booted?.name === name && !(this.#booted.guest.end instanceof KernelFailure))
      return this.#booted.guest;
    await this.stop();
    const { cpus } = MACHINES[name];
    const folder = mkdtempSync(join(this.#folder, 'boot-'));
    const hardware = {
      kernel: await (name === 'uml' ? psiKernelFolder() : kernelFolder('qemu-6.1')),
      root: await debianRoot(),
      app: join(this.#folder, 'app.img'),
      memoryMib: MEMORY_MIB,
      // Huge pages would raise the kernel's reserve, which is out of proportion on so small a node.
      kernelArgs: ['guest.cases=/app/race.mjs', 'transparent_hugepage=never', 'loglevel=1'],
      folder,
    };
    const command = name === 'uml' ? umlCommand(hardware, process.pid) : qemuCommand(hardware, cpus);
    const guest = await GuestProcess.boot(command, join(folder, 'console.log'));
    this.#booted = { name, guest, folder };
    return guest;
  }
}
