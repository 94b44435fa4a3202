import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { cached } from './cache.ts';
import { packageFiles } from './kernels.ts';
import { runTool } from './run-tool.ts';

const SOURCE = 'linux-source-6.12';

/** What it is built with. */
export const PSI_KERNEL_TOOLS = ['gcc', 'make', 'flex', 'bison', 'bc', 'xz'] as const;

/** Everything else is off, so that it builds in a few minutes. */
const OPTIONS = {
  machine: '64BIT BINFMT_ELF BINFMT_SCRIPT HIGH_RES_TIMERS NO_HZ_IDLE PRINTK_TIME',
  consoles: 'STDERR_CONSOLE SSL NULL_CHAN',
  disks: 'BLK_DEV BLK_DEV_UBD EXT4_FS HOSTFS',
  memory: 'CGROUPS MEMCG LRU_GEN PSI SWAP BLK_CGROUP CGROUP_PIDS CGROUP_SCHED FAIR_GROUP_SCHED',
  limits: 'BLK_DEV_THROTTLING CFS_BANDWIDTH',
  systemd: 'DEVTMPFS DEVTMPFS_MOUNT TMPFS TMPFS_POSIX_ACL INOTIFY_USER SECCOMP SYSVIPC',
  namespaces: 'UTS_NS IPC_NS PID_NS NET_NS',
  network: 'NET UNIX INET PACKET NETDEVICES UML_NET UML_NET_VECTOR',
  containers: 'OVERLAY_FS TMPFS_XATTR EXT4_FS_POSIX_ACL EXT4_FS_SECURITY POSIX_MQUEUE KEYS USER_NS',
  devices: 'BPF_SYSCALL CGROUP_BPF HW_RANDOM UML_RANDOM',
};

/** The folder of a User-mode Linux with PSI and the multi-generational LRU, which Debian's lacks. It is built once, from Debian's source. */
export async function psiKernelFolder(): Promise<string> {
  return await cached('uml-psi', [SOURCE, OPTIONS], async (into) => {
    console.error('building User-mode Linux with PSI, which takes a few minutes');
    const archive = join(await packageFiles('trixie', [SOURCE]), `usr/src/${SOURCE}.tar.xz`);
    await runTool('tar', ['--extract', '--file', archive, '-C', into]);
    const cwd = join(into, SOURCE);
    const names = Object.values(OPTIONS).flatMap((group) => group.split(' '));
    writeFileSync(join(cwd, 'bench.config'), names.map((name) => `CONFIG_${name}=y\n`).join(''));
    await runTool('make', ['ARCH=um', 'KCONFIG_ALLCONFIG=bench.config', 'allnoconfig'], { cwd });
    await runTool('make', ['ARCH=um', `--jobs=${availableParallelism()}`, 'linux'], { cwd });
    renameSync(join(cwd, 'linux'), join(into, 'linux'));
    mkdirSync(join(into, 'modules'));
    rmSync(cwd, { recursive: true });
  });
}
