import { readFileSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT_PARTITION } from './disk-image.ts';
import type { BootCommand } from './guest-process.ts';

/** What a machine is made of. */
export interface Hardware {
  readonly kernel: string;
  /** The root disk, which is never written: changes last for one boot. */
  readonly root: string;
  readonly app: string;
  readonly memoryMib: number;
  readonly kernelArgs: readonly string[];
  /** An empty folder for the files of this boot. */
  readonly folder: string;
}

const COMMON_ARGS = ['console=ttyS0', 'quiet', 'init_on_alloc=0', `root=${ROOT_PARTITION}`, 'rw', 'rootwait'];

/**
 * Boots User-mode Linux, pinned to one of the CPUs that this process may use. The kernel and its processes wait for each other
 * at every system call, which takes several times as long across CPUs.
 */
export function umlCommand(
  { kernel, root, app, memoryMib, kernelArgs, folder }: Hardware,
  slot: number,
): BootCommand {
  const cpus = allowedCpus();
  return {
    argv: [
      ...['taskset', '--cpu-list', String(cpus[slot % cpus.length])],
      ...[kernel, `mem=${memoryMib}M`, `uml_dir=${folder}`, 'umid=uml'],
      ...[`ubd0=${join(folder, 'root.cow')},${root}`, `ubd1r=${app}`],
      ...['con=null', 'ssl=null', 'ssl0=null,fd:1', 'ssl1=fd:3'],
      ...COMMON_ARGS,
      ...kernelArgs,
    ],
    env: { TMPDIR: canHoldMemory('/dev/shm', memoryMib) ? '/dev/shm' : folder },
  };
}

function allowedCpus(): readonly number[] {
  const list = /^Cpus_allowed_list:\s*(\S+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '0';
  return list.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, index) => first + index);
  });
}

/** The guest's memory is a file, best in a tmpfs. That of a container is often small or noexec; other machines need room too. */
function canHoldMemory(mountPoint: string, memoryMib: number): boolean {
  const mount = readFileSync('/proc/self/mounts', 'utf8')
    .split('\n')
    .findLast((line) => line.includes(` ${mountPoint} `));
  if (mount === undefined || mount.includes('noexec')) return false;
  const { bavail, bsize } = statfsSync(mountPoint);
  return bavail * bsize > 2 * memoryMib * 2 ** 20;
}
