import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { CaseResult } from '../guest/result.ts';
import { qemuCommand, umlCommand } from '../machine/boot-command.ts';
import { busyboxRoot } from '../machine/busybox-root.ts';
import { debianRoot } from '../machine/debian-root.ts';
import { GuestProcess, KernelFailure, retryingKernelFailures } from '../machine/guest-process.ts';
import { kernelFolder } from '../machine/kernels.ts';
import type { Batch } from './batches.ts';

const SYSTEMS = {
  busybox: { root: busyboxRoot, init: '/init', memoryMib: 1792 },
  systemd: { root: debianRoot, init: '/sbin/init', memoryMib: 1024 },
} as const;

/** A case that hangs must not keep the others from running. */
const CASE_TIMEOUT_MS = 900_000;

/** Runs batches on several machines side by side; whichever is free takes the next. `folder` holds `app.img`. */
export class Pool {
  readonly #queue: ((worker: Worker) => Promise<void>)[] = [];
  readonly #results = new Map<Batch, Promise<readonly CaseResult[]>>();
  readonly #workers: readonly Promise<void>[];

  constructor(batches: readonly Batch[], machines: number, folder: string) {
    for (const batch of batches) {
      const results = new Promise<readonly CaseResult[]>((resolve) => {
        this.#queue.push(async (worker) => {
          resolve(await worker.run(batch));
        });
      });
      this.#results.set(batch, results);
    }
    this.#workers = Array.from({ length: machines }, async (_, slot) => {
      const worker = new Worker(slot, folder);
      while (this.#queue.length > 0) await this.#queue.shift()?.(worker);
      await worker.stop();
    });
  }

  async result(batch: Batch, position: number): Promise<CaseResult> {
    return (await this.#results.get(batch))?.[position] ?? failure('the case was not scheduled');
  }

  /** Starts no more batches, and waits until every machine has stopped. */
  async close(): Promise<void> {
    this.#queue.length = 0;
    await Promise.all(this.#workers);
  }
}

/** Has one machine at a time. */
class Worker {
  readonly #slot: number;
  readonly #app: string;
  readonly #folder: string;
  #machine: { readonly kind: string; readonly guest: GuestProcess } | undefined;

  constructor(slot: number, folder: string) {
    this.#slot = slot;
    this.#app = join(folder, 'app.img');
    this.#folder = join(folder, String(slot));
  }

  /** A result for each case; never rejects. */
  async run(batch: Batch): Promise<readonly CaseResult[]> {
    const results: CaseResult[] = [];
    try {
      await retryingKernelFailures(async () => {
        // A retry repeats the whole batch, since cases build on each other. What has failed stays failed.
        const guest = await this.#guestFor(batch);
        for (const [position, one] of batch.cases.entries()) {
          const result = await runCase(guest, one);
          if (results[position]?.error === undefined) results[position] = result;
        }
      });
    } catch (error) {
      results.push(...batch.cases.slice(results.length).map(() => failure(String(error))));
    }
    // Cases under systemd leave packages and services behind, and a failed case may leave anything.
    if (batch.system === 'systemd' || results.some(({ error }) => error !== undefined)) await this.stop();
    return results;
  }

  async stop(): Promise<void> {
    await this.#machine?.guest.stop();
    this.#machine = undefined;
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #guestFor({ kernel, system, machine }: Batch): Promise<GuestProcess> {
    const kind = JSON.stringify([kernel, system, machine]);
    if (this.#machine?.kind === kind && this.#machine.guest.end === undefined) return this.#machine.guest;
    await this.stop();
    mkdirSync(this.#folder);
    const { root, init, memoryMib } = SYSTEMS[system];
    const [kernelAt, rootAt] = await Promise.all([kernelFolder(kernel), root()]);
    const kernelArgs = [`init=${init}`, `guest.cases=/app/${system}.mjs`];
    const hardware = {
      kernel: kernelAt,
      root: rootAt,
      app: this.#app,
      memoryMib,
      ...machine,
      kernelArgs,
      folder: this.#folder,
    };
    const command = kernel.startsWith('uml') ? umlCommand(hardware, this.#slot) : qemuCommand(hardware);
    const guest = await GuestProcess.boot(command, join(this.#folder, 'console.log'));
    this.#machine = { kind, guest };
    return guest;
  }
}

async function runCase(guest: GuestProcess, { name, index }: Batch['cases'][number]): Promise<CaseResult> {
  try {
    return JSON.parse(await guest.ask('case', String(index), CASE_TIMEOUT_MS)) as CaseResult;
  } catch (error) {
    throw error instanceof KernelFailure ? error : new Error(`in "${name}": ${String(error)}`);
  }
}

function failure(error: string): CaseResult {
  return { ms: 0, notes: [], error };
}
