import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { makeAppDisk } from './app-disk.ts';
import { umlCommand } from './boot-command.ts';
import { debianRoot } from './debian-root.ts';
import { GuestProcess, KernelFailure, retryingKernelFailures } from './guest-process.ts';
import { kernelFolder } from './kernels.ts';
import { psiKernelFolder } from './psi-kernel.ts';
import { lackOf } from './run-tool.ts';

export interface MachineOptions {
  /** 6.12 starts processes faster. `psi` is the 6.12 of `psiKernelFolder`, which has no modules. */
  readonly linux?: '6.1' | '6.12' | 'psi';
  readonly memoryMib?: number;
  /** Files and folders of the host to copy into /app, beside the bundle. */
  readonly files?: readonly string[];
  /** Folders of the host to mount read-only, by their mount points. */
  readonly mounts?: Readonly<Record<string, string>>;
  readonly kernelArgs?: readonly string[];
}

export interface ScriptResult {
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

const SCRIPT_TIMEOUT_MS = 600_000;

/** Each worker of vitest keeps to a CPU of its own. The machines of any other process take the CPUs in turn. */
const WORKER_SLOT = process.env['VITEST_POOL_ID'];
let nextSlot = process.pid;

/** Debian with systemd on User-mode Linux, driven from the host with shell scripts. */
export class Machine {
  /** The folder of the host that the machine has as /host. */
  readonly shared: string;
  readonly #folder: string;
  readonly #guest: GuestProcess;
  #jobs = 0;

  /** What has to be installed before a machine can boot here; undefined if nothing. */
  static whyUnavailable(): string | undefined {
    return lackOf(['mmdebstrap']);
  }

  /** Boots a machine for `act` and stops it afterwards. If its kernel hangs or panics, `act` starts over on a new one. */
  static async use<Result>(
    options: MachineOptions,
    act: (machine: Machine) => Promise<Result>,
  ): Promise<Result> {
    return await retryingKernelFailures(async () => {
      const machine = await Machine.#boot(options);
      try {
        return await act(machine);
      } catch (error) {
        throw machine.#guest.end instanceof KernelFailure ? machine.#guest.end : error;
      } finally {
        await machine.#guest.stop();
        rmSync(machine.#folder, { recursive: true, force: true });
      }
    });
  }

  static async #boot({
    linux = '6.1',
    memoryMib = 1024,
    files = [],
    mounts = {},
    kernelArgs = [],
  }: MachineOptions): Promise<Machine> {
    const [root, kernel] = await Promise.all([
      debianRoot(),
      linux === 'psi' ? psiKernelFolder() : kernelFolder(`uml-${linux}`),
    ]);
    const folder = mkdtempSync(join(tmpdir(), 'nodeqos-machine-'));
    let guest: GuestProcess | undefined;
    try {
      const app = join(folder, 'app.img');
      await makeAppDisk(app, files);
      mkdirSync(join(folder, 'host/.jobs'), { recursive: true });
      const args = [`guest.shared=${folder}/host`, ...kernelArgs];
      nextSlot += 1;
      const slot = Number(WORKER_SLOT ?? nextSlot);
      const command = umlCommand({ kernel, root, app, memoryMib, kernelArgs: args, folder }, slot);
      guest = await GuestProcess.boot(command, join(folder, 'console.log'));
      const machine = new Machine(folder, guest);
      for (const [point, source] of Object.entries(mounts))
        await machine.succeed(
          `mkdir -p '${point}'; mount -t hostfs -o 'ro,${resolve(source)}' none '${point}'`,
        );
      return machine;
    } catch (error) {
      await guest?.stop();
      rmSync(folder, { recursive: true, force: true });
      throw error;
    }
  }

  private constructor(folder: string, guest: GuestProcess) {
    this.#folder = folder;
    this.#guest = guest;
    this.shared = join(folder, 'host');
  }

  /** Runs a script as root with `bash -e`. Several may run at once. */
  async run(script: string, timeoutMs = SCRIPT_TIMEOUT_MS): Promise<ScriptResult> {
    this.#jobs += 1;
    const id = String(this.#jobs);
    const jobs = join(this.shared, '.jobs');
    writeFileSync(join(jobs, `${id}.sh`), script);
    const status = Number(await this.#guest.ask('run', id, timeoutMs));
    const read = (stream: string): string => readFileSync(join(jobs, `job-${id}.${stream}`), 'utf8');
    return { status, stdout: read('out'), stderr: read('err') };
  }

  /** Runs a script and gives its output. Rejects, with that output, unless it exits with 0. */
  async succeed(script: string, timeoutMs = SCRIPT_TIMEOUT_MS): Promise<string> {
    const { status, stdout, stderr } = await this.run(script, timeoutMs);
    if (status !== 0) throw new Error(`exit status ${status} of\n${script}\n${stdout}\n${stderr}`);
    return stdout;
  }
}
