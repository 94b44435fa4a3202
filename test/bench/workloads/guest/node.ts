import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { meminfoMib } from '#test/bench/support/guest.ts';
import { counter, MIB, MOUNT, sleep, writeCgroup } from '#test/kernel/guest/machine.ts';
import { tiers } from '#test/kernel/guest/pod.ts';
import { removeCgroup } from '#test/kernel/guest/test-node.ts';
import { succeed } from '#test/kernel/systemd/commands.ts';
import type { Lru } from '../entries.ts';

/** Where the programs' disk is mounted: the root of every container. */
export const IMAGE = '/image';
export const KUBEPODS = 'kubepods';
/** The services of the stories. systemd leaves this cgroup alone, and nodeqos knows its name from Talos. */
export const SERVICES = 'system';

const CONTROLLERS = '+memory +pids +cpu +io';

/** The observer and the clients run in guest.service, and are kept out of every shortage. */
const SET_UP = String.raw`
mkdir -p ${IMAGE} /var/lib/kubelet /etc/nodeqos /usr/lib/nodeqos
mount -o noatime,nobarrier /dev/ubdc ${IMAGE}
for folder in dev proc; do mkdir -p ${IMAGE}/$folder; mount --bind /$folder ${IMAGE}/$folder; done
mount -t tmpfs -o size=100% shm ${IMAGE}/dev/shm
mkdir ${IMAGE}/data/scripts
cp /app/scripts/* ${IMAGE}/data/scripts
echo root:x:0: >${IMAGE}/etc/group
ip link set lo up
install /app/launcher.sh /usr/bin/nodeqos
ln -s /opt/guest/node /app/nodeqos.mjs /usr/lib/nodeqos
systemd-sysusers /app/nodeqos.sysusers
cd /etc/systemd/system
cp /app/nodeqos.service /app/nodeqos.slice .
printf '[Slice]\nMemoryMin=256M\nMemorySwapMax=0\nIOAccounting=yes\nCPUWeight=100\n' >system.slice
systemctl daemon-reload
systemctl set-property --runtime guest.service MemoryMin=256M
sync`;

export async function setUpNode(): Promise<void> {
  await succeed('sh', '-ec', SET_UP);
  writeCgroup('', 'cgroup.subtree_control', CONTROLLERS);
  // Free pages on per-CPU lists are missing from MemAvailable.
  writeFileSync('/proc/sys/vm/percpu_pagelist_high_fraction', '1000');
  // As a kubelet sets it.
  writeFileSync('/proc/sys/vm/overcommit_memory', '1');
}

const LRU_SWITCH = '/sys/kernel/mm/lru_gen/enabled';

/** A kernel without the switch has only the classic LRU. */
export function switchLru(lru: Lru): void {
  if (lru === 'multi-generational' || existsSync(LRU_SWITCH))
    writeFileSync(LRU_SWITCH, lru === 'classic' ? 'n' : 'y');
}

/** In ten-thousandths of the memory. The kernel's default is 10. */
export function scaleWatermarks(factor = 10): void {
  writeFileSync('/proc/sys/vm/watermark_scale_factor', String(factor));
}

/** As a kubelet limits kubepods. */
export function reserve(mib: number): void {
  writeCgroup(KUBEPODS, 'memory.max', String(Math.floor((meminfoMib('MemTotal') - mib) * MIB)));
}

/** Points the shipped unit at the present build, or at the earlier one. */
export async function selectBuild(isPrevious: boolean): Promise<void> {
  await succeed('ln', '-sf', `/app/${isPrevious ? 'previous/' : ''}nodeqos.mjs`, '/usr/lib/nodeqos');
}

/** Runs a story on a node without pods or page cache, and leaves it so. */
export async function onFreshNode<Result>(swapMib: number, act: () => Promise<Result>): Promise<Result> {
  const swap = `${IMAGE}/swap`;
  if (swapMib > 0)
    await succeed('sh', '-ec', `fallocate -l ${swapMib}M ${swap}; mkswap ${swap}; swapon ${swap}`);
  for (const cgroup of [...tiers('cgroupfs'), SERVICES]) makeGroup(cgroup);
  reserve(0);
  scaleWatermarks();
  writeFileSync('/proc/sys/vm/drop_caches', '3');
  try {
    return await act();
  } finally {
    await freezePods();
    for (const cgroup of [KUBEPODS, SERVICES]) await removeCgroup(cgroup);
    const leftovers = `${swap} ${IMAGE}/dev/shm/* ${IMAGE}/tmp/* ${IMAGE}/tmp/.s.* ${IMAGE}/data/*/postmaster.pid`;
    await succeed('sh', '-ec', `${swapMib > 0 ? `swapoff ${swap};` : ''} rm -rf ${leftovers}; sync`);
  }
}

/** User-mode Linux can panic in a fork that fails, as one does whose process is killed. PostgreSQL forks for each probe. */
async function freezePods(): Promise<void> {
  writeCgroup(KUBEPODS, 'cgroup.freeze', '1');
  for (let tries = 0; tries < 100 && counter(KUBEPODS, 'cgroup.events', 'frozen') === 0; tries += 1)
    await sleep(50);
}

export function makeGroup(cgroup: string): void {
  mkdirSync(`${MOUNT}/${cgroup}`);
  writeCgroup(cgroup, 'cgroup.subtree_control', CONTROLLERS);
}

/** A cloud's ordinary volume gives 125 MB/s, and answers one who reads page by page within a millisecond. */
export function slowDiskDown(cgroup: string): void {
  if (!existsSync(`${MOUNT}/${cgroup}/io.max`)) return;
  const disk = readFileSync('/sys/block/ubdc/dev', 'utf8').trim();
  writeCgroup(cgroup, 'io.max', `${disk} riops=1000 wiops=1000 rbps=125000000 wbps=125000000`);
}
