import { copyFileSync, cpSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { debianSource } from '#systemd/image/mirror.ts';
import { copyLibraries } from './busybox-root.ts';
import { cached, contentHash } from './cache.ts';
import { makeRootDisk } from './disk-image.ts';
import { runTool } from './run-tool.ts';

/** What is put over the installed system, as it is to lie there. */
const OVERLAY = 'test/kernel/machine/root';

const SUITE = 'bookworm';

/** Debian's packages of the machine, besides those that every Debian has. */
const PACKAGES = [
  ...['systemd', 'systemd-sysv', 'dbus', 'polkitd', 'containerd', 'runc', 'busybox-static'],
  ...['kmod', 'iproute2', 'procps', 'curl', 'apparmor', 'crun', 'containernetworking-plugins'],
];

/** Units that would only slow the boot down. */
const MASKED_UNITS = [
  ...[
    'apt-daily-upgrade.timer',
    'apt-daily.timer',
    'dpkg-db-backup.timer',
    'e2scrub_all.timer',
    'fstrim.timer',
  ],
  ...[
    'e2scrub_reap.service',
    'systemd-tmpfiles-clean.timer',
    'ldconfig.service',
    'kmod-static-nodes.service',
  ],
  ...['getty.target', 'getty@tty1.service', 'serial-getty@ttyS0.service', 'getty-static.service'],
  ...['modprobe@.service', 'proc-sys-fs-binfmt_misc.automount', 'sys-fs-fuse-connections.mount'],
  ...['dev-hugepages.mount', 'dev-mqueue.mount', 'sys-kernel-debug.mount', 'sys-kernel-tracing.mount'],
  ...['sys-kernel-config.mount', 'systemd-binfmt.service', 'systemd-boot-system-token.service'],
  ...['systemd-firstboot.service', 'systemd-hwdb-update.service', 'systemd-journal-catalog-update.service'],
  ...['systemd-logind.service', 'systemd-modules-load.service', 'systemd-networkd.service'],
  ...['systemd-pcrphase-sysinit.service', 'systemd-pcrphase.service', 'systemd-pstore.service'],
  ...['systemd-random-seed.service', 'systemd-remount-fs.service', 'systemd-repart.service'],
  ...['systemd-resolved.service', 'systemd-sysusers.service', 'systemd-timesyncd.service'],
  ...['systemd-udev-trigger.service', 'systemd-udevd.service', 'systemd-update-done.service'],
  ...['systemd-update-utmp-runlevel.service', 'systemd-update-utmp.service', 'systemd-user-sessions.service'],
];

/** Those that a case starts itself. */
const LATER_UNITS = ['multi-user.target.wants/containerd.service', 'sysinit.target.wants/apparmor.service'];

/** Room for what the cases install and make; the file is a sparse one. */
const SPARE_MIB = 3072;

/** What is of no use in the machine. */
const LEFT_OUT = [
  ...['var/cache/apt', 'var/lib/apt/lists', 'usr/share/zoneinfo', 'usr/lib/x86_64-linux-gnu/gconv'],
  ...['usr/bin/containerd-shim', 'usr/bin/containerd-shim-runc-v1', 'usr/bin/containerd-stress'],
  // They would take most of the time of a daemon-reload.
  'usr/lib/systemd/system-generators',
];

/** The root disk with Debian, systemd, D-Bus, polkit, containerd and this Node.js. Building it takes a Debian mirror and root. */
export async function debianRoot(): Promise<string> {
  const settings = [SUITE, PACKAGES, MASKED_UNITS, LATER_UNITS, LEFT_OUT, SPARE_MIB];
  const inputs = [settings, contentHash(OVERLAY), contentHash(process.execPath)];
  const folder = await cached('debian-root', inputs, async (into) => {
    const root = join(into, 'root');
    mkdirSync(root);
    await runTool('tar', ['--extract', '--numeric-owner', '--file', await debianArchive(), '-C', root]);
    for (const name of LEFT_OUT) rmSync(join(root, name), { recursive: true, force: true });
    configure(root);
    copyFileSync(process.execPath, join(root, 'opt/guest/node'));
    await copyLibraries(process.execPath, root);
    await makeRootDisk(root, join(into, 'root.img'), SPARE_MIB);
    rmSync(root, { recursive: true });
  });
  return join(folder, 'root.img');
}

/** Cached on its own, since installing takes far longer than making a disk of the result. */
async function debianArchive(): Promise<string> {
  const dpkg = [
    'force-unsafe-io',
    ...['doc', 'man', 'locale'].map((name) => `path-exclude=/usr/share/${name}/*`),
  ];
  const settings = [
    ...['--quiet', '--variant=minbase', '--aptopt=Acquire::Languages "none"'],
    ...dpkg.map((option) => `--dpkgopt=${option}`),
    `--include=${PACKAGES.join(',')}`,
    SUITE,
  ];
  const folder = await cached('debian', settings, async (into) => {
    await runTool('mmdebstrap', [...settings, join(into, 'root.tar'), debianSource(SUITE)]);
  });
  return join(folder, 'root.tar');
}

function configure(root: string): void {
  const units = join(root, 'etc/systemd/system');
  for (const unit of MASKED_UNITS) {
    rmSync(join(units, unit), { force: true });
    symlinkSync('/dev/null', join(units, unit));
  }
  for (const unit of LATER_UNITS) rmSync(join(units, unit), { force: true });
  for (const name of ['app', 'data']) mkdirSync(join(root, name), { recursive: true });
  // With a number of its own the machine is not one that is started for the first time.
  writeFileSync(join(root, 'etc/machine-id'), `${'6e6f6465716f73'.padEnd(32, '0')}\n`);
  writeFileSync(join(root, 'etc/hostname'), 'node\n');
  writeFileSync(join(root, 'etc/hosts'), '127.0.0.1 localhost node\n');
  writeFileSync(join(root, 'etc/fstab'), '');
  cpSync(OVERLAY, root, { recursive: true });
  symlinkSync('/etc/systemd/system/guest.service', join(units, 'multi-user.target.wants/guest.service'));
  rmSync(join(units, 'default.target'), { force: true });
  symlinkSync('/lib/systemd/system/multi-user.target', join(units, 'default.target'));
}
