import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import {
  type BootCommand,
  GuestProcess,
  KernelFailure,
  retryingKernelFailures,
} from '#test/kernel/machine/guest-process.ts';

const RUN_TIMEOUT_MS = 600_000;

/** Huge pages would raise the kernel's reserve, which is out of proportion on so small a node. */
export const KERNEL_ARGS = ['guest.cases=/app/guest.mjs', 'transparent_hugepage=never', 'loglevel=1'];

/** Bundles the program that answers in the machine, and gives the file for its app disk. */
export async function buildGuest(entryPoint: string, folder: string): Promise<string> {
  const outfile = join(folder, 'guest.mjs');
  await build({ entryPoints: [entryPoint], outfile, bundle: true, platform: 'node', format: 'esm' });
  return outfile;
}

/** Runs entries one after the other. It boots for the first, and anew only after it was stopped or its kernel has failed. */
export class BenchMachine<Entry, Measurement> {
  readonly #folder: string;
  readonly #command: (bootFolder: string) => Promise<BootCommand>;
  #booted: { readonly guest: GuestProcess; readonly folder: string } | undefined;

  constructor(folder: string, command: (bootFolder: string) => Promise<BootCommand>) {
    this.#folder = folder;
    this.#command = command;
  }

  async run(entry: Entry): Promise<Measurement> {
    return await retryingKernelFailures(async () => {
      const guest = await this.#guest();
      return JSON.parse(await guest.ask(JSON.stringify(entry), 'result', RUN_TIMEOUT_MS)) as Measurement;
    });
  }

  async stop(): Promise<void> {
    if (this.#booted === undefined) return;
    await this.#booted.guest.stop();
    rmSync(this.#booted.folder, { recursive: true, force: true });
    this.#booted = undefined;
  }

  async #guest(): Promise<GuestProcess> {
    if (this.#booted !== undefined && !(this.#booted.guest.end instanceof KernelFailure))
      return this.#booted.guest;
    await this.stop();
    const folder = mkdtempSync(join(this.#folder, 'boot-'));
    const guest = await GuestProcess.boot(await this.#command(folder), join(folder, 'console.log'));
    this.#booted = { guest, folder };
    return guest;
  }
}
