import { execFileSync } from 'node:child_process';
import { readFileSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT_PARTITION } from './disk-image.ts';
import type { BootCommand } from './guest-process.ts';

/** What a machine is made of. */
export interface Hardware {
  /** See `kernelFolder`. */
  readonly kernel: string;
  /** The root disk, which is never written: changes last for one boot. */
  readonly root: string;
  readonly app: string;
  readonly memoryMib: number;
  /** Only for qemu. */
  readonly cpus?: number;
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
      ...['env', `--chdir=${kernel}`, `LD_LIBRARY_PATH=${kernel}/lib`, ...preloadForAmx(folder)],
      ...['./linux', `guest.modules=${kernel}/modules`, `mem=${memoryMib}M`, `uml_dir=${folder}`, 'umid=uml'],
      ...[`ubd0=${join(folder, 'root.cow')},${root}`, `ubd1r=${app}`],
      ...['con=null', 'ssl=null', 'ssl0=null,fd:1', 'ssl1=fd:3'],
      // User-mode Linux 6.12 maps its rings wrongly ("Bad page map") and panics later. Node.js does without.
      'sysctl.kernel.io_uring_disabled=2',
      ...COMMON_ARGS,
      ...kernelArgs,
    ],
    env: { TMPDIR: canHoldMemory('/dev/shm', memoryMib) ? '/dev/shm' : folder },
  };
}

/** See whole-xstate.c. */
function preloadForAmx(folder: string): readonly string[] {
  if (!/\bamx_tile\b/.test(readFileSync('/proc/cpuinfo', 'utf8'))) return [];
  const library = join(folder, 'whole-xstate.so');
  execFileSync('gcc', [
    '-O2',
    '-Wall',
    '-shared',
    '-fPIC',
    '-o',
    library,
    'test/kernel/machine/whole-xstate.c',
  ]);
  return [`LD_PRELOAD=${library}`];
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

/** Without cmpxchg16b: emulated, it loses the guest's flags now and then, and newer kernels use it in their allocator. */
const EMULATED_CPU = 'qemu64,-cx16';

/** Emulation is much faster without page table isolation, and with programs at fixed addresses, which are translated once. */
const QEMU_ARGS = ['psi=1', 'panic=-1', 'mitigations=off', 'norandmaps', 'cryptomgr.notests'];

/** Boots a kernel on emulated CPUs. KVM is not used, because /dev/kvm can exist and hang. */
export function qemuCommand({ kernel, root, app, memoryMib, cpus = 1, kernelArgs }: Hardware): BootCommand {
  // No machine writes to these files, but qemu would take the read lock of a User-mode Linux for a conflict.
  const disk = (id: number, file: string, how: string): readonly string[] => [
    ...['-drive', `file=${file},if=none,id=d${id},format=raw,cache=unsafe,file.locking=off,${how}`],
    ...['-device', `nvme-ns,drive=d${id},bus=n0,nsid=${id}`],
  ];
  return {
    argv: [
      ...['qemu-system-x86_64', '-accel', 'tcg,tb-size=512', '-cpu', EMULATED_CPU, '-m', String(memoryMib)],
      ...['-smp', String(cpus), '-display', 'none', '-nodefaults', '-no-reboot', '-monitor', 'none'],
      ...['-serial', 'stdio', '-chardev', 'socket,id=host,fd=3', '-serial', 'chardev:host'],
      ...[
        '-kernel',
        join(kernel, 'linux'),
        '-append',
        [...COMMON_ARGS, ...QEMU_ARGS, ...kernelArgs].join(' '),
      ],
      ...['-device', 'nvme,id=n0,serial=vm', ...disk(1, root, 'snapshot=on'), ...disk(2, app, 'readonly=on')],
    ],
  };
}
