import { correctedMemAvailableBytes } from '#agent/decide/signals/honest.ts';
import type { KubepodsMemory, NodeCounters } from '#agent/decide/signals/signals.ts';
import type { MemoryTotals, NodeFilesystems, Pressure } from '#agent/model/node.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { parseCounter, parsePressure } from '#cgroup/tree/parse.ts';
import type { Warning } from '#cgroup/warning.ts';
import { greatest, least } from '#config/numbers/bytes.ts';
import {
  gpuReclaimIn,
  readCpuListBytes,
  readNodeSlabInUseBytes,
  readSlabInUseBytes,
  readWatermarkBytes,
} from './available-memory.ts';
import { CgroupReader } from './cgroup-reader.ts';
import { filesystemsOf } from './disk.ts';
import { hugepageReservation, type Machine, memoryCapacityOf, readMeminfo } from './machine.ts';
import { rootLimitBytes, swapFreeWithin } from './nested-root.ts';
import type { NodeRoot } from './root.ts';
import { readArcBytes } from './zfs-arc.ts';

/** The numbers behind the signals of a node, and what could not be read for them. */
export interface CountersRead {
  readonly counters: NodeCounters & ProcNumbers & MemoryTotals & { readonly filesystems: NodeFilesystems };
  readonly warnings: readonly Warning[];
}

/** Reads /proc, the cgroup2 root, the pods' cgroup and the disks of a root. Throws nothing. */
export function readNodeCounters(root: NodeRoot, layout: CgroupLayout, machine: Machine): CountersRead {
  const reader = new CgroupReader(root.cgroups);
  const stat = reader.memoryStat(
    '',
    { needed: ['anon', 'file', 'inactive_file'], wanted: ['active_file', 'pgsteal', 'slab_reclaimable'] },
    null,
    'memory.available is not observed',
  );
  const meminfo = readMeminfo(root.files);
  const counters = {
    memAvailableBytes: meminfo.get('MemAvailable'),
    activeFileBytes: stat.active_file,
    arcBytes: readArcBytes(root.files),
    gpuReclaimBytes: gpuReclaimIn(meminfo),
    watermarkBytes: readWatermarkBytes(root.files, meminfo, machine),
    cpuListBytes: readCpuListBytes(root.files, meminfo, machine),
    slabInUseBytes: readNodeSlabInUseBytes(root.files, meminfo),
    swapFreeBytes: swapFreeIn(meminfo),
    cacheTurnoverBytes:
      stat.file === undefined || stat.pgsteal === undefined
        ? undefined
        : stat.file + stat.pgsteal * BigInt(machine.pageSizeBytes),
    unreclaimableBytes: unreclaimableIn(meminfo),
    memTotalBytes: memoryCapacityOf(meminfo, machine),
    hugepages: hugepageReservation(meminfo, machine),
    root: { anonBytes: stat.anon, fileBytes: stat.file, inactiveFileBytes: stat.inactive_file },
    ...readKubepods(root, layout.kubepods, reader),
    ...readProc(root.files),
    filesystems: filesystemsOf(root, machine.movedDirectories),
  };
  if (machine.nesting === undefined) return { counters, warnings: reader.warnings };
  const hostBytes = machine.nesting.hasOwnMeminfo ? undefined : meminfo.get('MemTotal');
  const ofContainer = readContainer(root, reader, { counters, stat, hostBytes });
  return { counters: { ...counters, ...ofContainer }, warnings: reader.warnings };
}

type CacheStat = { readonly [Key in 'inactive_file' | 'active_file' | 'slab_reclaimable']?: bigint };

interface ReadSoFar {
  readonly counters: CountersRead['counters'];
  readonly stat: CacheStat;
  /** The host's memory, if /proc/meminfo describes the host. */
  readonly hostBytes: bigint | undefined;
}

/** What a node that is a container has in its root cgroup, in place of the host's numbers in /proc. */
function readContainer(
  { files, cgroups }: NodeRoot,
  reader: CgroupReader,
  { counters, stat, hostBytes }: ReadSoFar,
): Partial<CountersRead['counters']> {
  const { memTotalBytes: capacityBytes, swapFreeBytes } = counters;
  const currentBytes = reader.counter('', 'memory.current', null, 'memory.available is not observed');
  const ownBytes = takenBytes(currentBytes, stat);
  if (ownBytes === undefined || capacityBytes === undefined) return { root: undefined };
  const sizeBytes = least(capacityBytes, rootLimitBytes(cgroups) ?? capacityBytes);
  const hostFreeBytes = correctedMemAvailableBytes(counters.memAvailableBytes, counters);
  return {
    root: { ...counters.root, currentBytes },
    nested: {
      limitBytes: sizeBytes < capacityBytes ? sizeBytes : undefined,
      freeableBytes: greatest(sizeBytes - ownBytes, 0n),
      slabInUseBytes: slabInUseOf(files, stat),
      host:
        hostBytes === undefined || hostFreeBytes === undefined
          ? undefined
          : { ownBytes, othersBytes: hostBytes - hostFreeBytes - ownBytes },
    },
    unreclaimableBytes: ownBytes,
    swapFreeBytes: swapFreeBytes === undefined ? undefined : swapFreeWithin(cgroups, swapFreeBytes),
    memoryPressure: pressureIn(cgroups, 'memory.pressure') ?? counters.memoryPressure,
  };
}

/** What reclaim cannot free of a cgroup. Part of the reclaimable slab is in use; MemAvailable discounts up to half of it too. */
function takenBytes(
  currentBytes: bigint | undefined,
  { inactive_file: inactive, active_file: active = 0n, slab_reclaimable: slab = 0n }: CacheStat,
): bigint | undefined {
  return currentBytes === undefined || inactive === undefined
    ? undefined
    : currentBytes - inactive - active - slab / 2n;
}

/** How much is in use of the slab that `takenBytes` counts as free. */
function slabInUseOf(
  files: FileTree,
  { inactive_file: inactive = 0n, active_file: active = 0n, slab_reclaimable: slab = 0n }: CacheStat,
): bigint | undefined {
  return readSlabInUseBytes(files, slab / 2n, inactive + active);
}

function readKubepods(
  root: NodeRoot,
  cgroup: string,
  reader: CgroupReader,
): { readonly kubepods?: KubepodsMemory } & Pick<MemoryTotals, 'podsFreeableBytes' | 'podsSlabInUseBytes'> {
  // The listing tells missing from forbidden, but is too slow for every tick.
  if (root.cgroups.inodeOf(cgroup) === undefined && root.cgroups.readDirectory(cgroup).kind === 'missing') {
    const name = root.cgroups.nameOf(cgroup);
    reader.warnings.push({
      code: 'no-pods-cgroup',
      message: `${name} is not there: allocatableMemory.available is not observed`,
      cgroup,
      pod: null,
    });
    return {};
  }
  const consequence = 'allocatableMemory.available is not observed';
  const maxText = reader.text(cgroup, 'memory.max', null, consequence);
  const max = maxText === undefined ? undefined : parseLimit(maxText);
  const currentBytes = reader.counter(cgroup, 'memory.current', null, consequence);
  const keys = { needed: ['inactive_file'], wanted: ['active_file', 'slab_reclaimable'] } as const;
  const stat = reader.memoryStat(cgroup, keys, null, consequence);
  const kubepods = { max, currentBytes, inactiveFileBytes: stat.inactive_file };
  const usedBytes = takenBytes(currentBytes, stat);
  if (typeof max !== 'bigint' || usedBytes === undefined || stat.active_file === undefined)
    return { kubepods };
  return { kubepods, podsFreeableBytes: max - usedBytes, podsSlabInUseBytes: slabInUseOf(root.files, stat) };
}

/** What leaks and fork bombs fill, besides AnonPages. */
const UNRECLAIMABLE_KEYS = ['Shmem', 'SUnreclaim', 'KernelStack', 'PageTables'];

function unreclaimableIn(meminfo: Pick<ReadonlyMap<string, bigint>, 'get'>): bigint | undefined {
  const anonBytes = meminfo.get('AnonPages');
  return anonBytes === undefined
    ? undefined
    : UNRECLAIMABLE_KEYS.reduce((sum, key) => sum + (meminfo.get(key) ?? 0n), anonBytes);
}

/** SwapFree; undefined on a node without swap. */
function swapFreeIn(meminfo: Pick<ReadonlyMap<string, bigint>, 'get'>): bigint | undefined {
  return (meminfo.get('SwapTotal') ?? 0n) > 0n ? meminfo.get('SwapFree') : undefined;
}

export type SwapUse = 'none' | 'empty' | 'used';

/** Whether a node has swap, and anything in it. */
export function swapUseIn(meminfo: Pick<ReadonlyMap<string, bigint>, 'get'>): SwapUse {
  const freeBytes = swapFreeIn(meminfo);
  if (freeBytes === undefined) return 'none';
  return freeBytes === meminfo.get('SwapTotal') ? 'empty' : 'used';
}

/** Task counts and pressure from /proc; an unreadable number is absent. */
export interface ProcNumbers {
  readonly pidMax?: bigint;
  readonly threadsMax?: bigint;
  /** Tasks, threads included. */
  readonly tasks?: bigint;
  /** /proc/pressure/memory; absent if the kernel has none or it is off. */
  readonly memoryPressure?: Pressure;
}

/** Reads /proc below a node's root. Throws nothing. */
export function readProc(files: FileTree): ProcNumbers {
  return {
    pidMax: counterOf(files, 'proc/sys/kernel/pid_max'),
    threadsMax: counterOf(files, 'proc/sys/kernel/threads-max'),
    tasks: parseTasks(textOf(files, 'proc/loadavg')),
    memoryPressure: pressureIn(files, MACHINE_PRESSURE),
  };
}

/**
 * All tasks of the machine: the number behind the slash in the fourth field of /proc/loadavg (proc_loadavg(5)). It counts
 * threads, as the kubelet's signal does.
 */
export function parseTasks(loadavg: string): bigint | undefined {
  const [, total] = /^\S+ \S+ \S+ [0-9]+\/([0-9]+)(?:\s|$)/.exec(loadavg) ?? [];
  return total === undefined ? undefined : BigInt(total);
}

const MACHINE_PRESSURE = 'proc/pressure/memory';

/** Pressure of the whole node, which for a container is not that of the machine. */
export function readMemoryPressure({ files, cgroups }: NodeRoot, { nesting }: Machine): Pressure | undefined {
  return (nesting && pressureIn(cgroups, 'memory.pressure')) ?? pressureIn(files, MACHINE_PRESSURE);
}

/** A file that is missing, and one that opens and then answers EOPNOTSUPP (psi=0), both mean that there is none: absent, never 0. */
function pressureIn(files: FileTree, path: string): Pressure | undefined {
  const { some, full } = parsePressure(textOf(files, path)) ?? {};
  if (some === undefined) return undefined;
  return full === undefined ? { some } : { some, full };
}

function counterOf(files: FileTree, path: string): bigint | undefined {
  return parseCounter(textOf(files, path));
}
