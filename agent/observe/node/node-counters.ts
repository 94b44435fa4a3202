import { correctedMemAvailableBytes } from '#agent/decide/signals/kernel-availability.ts';
import type { KubepodsMemory, NodeCounters } from '#agent/decide/signals/signals.ts';
import type { MemoryTotals, NodeFilesystems, Pressure } from '#agent/model/node.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import type { MemoryStat } from '#cgroup/tree/memory-stat.ts';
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

/** The counters from which a node's signals are computed, with warnings about those that could not be read. */
export interface CountersRead {
  readonly counters: NodeCounters & ProcNumbers & MemoryTotals & { readonly filesystems: NodeFilesystems };
  readonly warnings: readonly Warning[];
}

/** Reads /proc, the cgroup2 root, the pods' cgroup and the disks of a root. Throws nothing. */
export function readNodeCounters(root: NodeRoot, layout: CgroupLayout, machine: Machine): CountersRead {
  const reader = new CgroupReader(root.cgroups);
  const stat = reader.memoryStat(
    '',
    ['anon', 'file', 'inactive_file'],
    null,
    'memory.available is not observed',
  );
  const cache = reclaimableIn(stat);
  const [fileBytes, reclaimedPages] = [stat.bytes('file'), stat.reclaimedPages];
  const meminfo = readMeminfo(root.files);
  const counters = {
    memAvailableBytes: meminfo.get('MemAvailable'),
    activeFileBytes: cache.active,
    arcBytes: readArcBytes(root.files),
    gpuReclaimBytes: gpuReclaimIn(meminfo),
    watermarkBytes: readWatermarkBytes(root.files, meminfo, machine),
    cpuListBytes: readCpuListBytes(root.files, meminfo, machine),
    slabInUseBytes: readNodeSlabInUseBytes(root.files, meminfo),
    swapFreeBytes: swapFreeIn(meminfo),
    cacheTurnoverBytes:
      fileBytes === undefined || reclaimedPages === undefined
        ? undefined
        : fileBytes + reclaimedPages * BigInt(machine.pageSizeBytes),
    unreclaimableBytes: unreclaimableIn(meminfo),
    memTotalBytes: memoryCapacityOf(meminfo, machine),
    hugepages: hugepageReservation(meminfo, machine),
    root: { anonBytes: stat.bytes('anon'), fileBytes, inactiveFileBytes: cache.inactive },
    ...readKubepods(root, layout.kubepods, reader),
    ...readProc(root.files),
    filesystems: filesystemsOf(root, machine.movedDirectories),
  };
  if (machine.nesting === undefined) return { counters, warnings: reader.warnings };
  const hostBytes = machine.nesting.hasOwnMeminfo ? undefined : meminfo.get('MemTotal');
  const ofContainer = readContainer(root, reader, { counters, cache, hostBytes });
  return { counters: { ...counters, ...ofContainer }, warnings: reader.warnings };
}

/** A cgroup's inactive and active page cache and its reclaimable slab, in bytes. */
type CacheStat = Readonly<Record<'inactive' | 'active' | 'slab', bigint | undefined>>;

function reclaimableIn(stat: MemoryStat): CacheStat {
  return {
    inactive: stat.bytes('inactive_file'),
    active: stat.bytes('active_file'),
    slab: stat.bytes('slab_reclaimable'),
  };
}

interface ReadSoFar {
  readonly counters: CountersRead['counters'];
  readonly cache: CacheStat;
  /** The host's memory, if /proc/meminfo describes the host. */
  readonly hostBytes: bigint | undefined;
}

/** For a node that is a container, reads the counters of its root cgroup, which replace the host's numbers from /proc. */
function readContainer(
  { files, cgroups }: NodeRoot,
  reader: CgroupReader,
  { counters, cache, hostBytes }: ReadSoFar,
): Partial<CountersRead['counters']> {
  const { memTotalBytes: capacityBytes, swapFreeBytes } = counters;
  const currentBytes = reader.counter('', 'memory.current', null, 'memory.available is not observed');
  const ownBytes = estimatedUnreclaimableBytes(currentBytes, cache);
  if (ownBytes === undefined || capacityBytes === undefined) return { root: undefined };
  const sizeBytes = least(capacityBytes, rootLimitBytes(cgroups) ?? capacityBytes);
  const hostFreeBytes = correctedMemAvailableBytes(counters.memAvailableBytes, counters);
  return {
    root: { ...counters.root, currentBytes },
    nested: {
      limitBytes: sizeBytes < capacityBytes ? sizeBytes : undefined,
      freeableBytes: greatest(sizeBytes - ownBytes, 0n),
      slabInUseBytes: slabInUseOf(files, cache),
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

/**
 * A cgroup's unreclaimable memory. Half of the reclaimable slab counts, since part of it is in use; MemAvailable discounts up to half
 * too.
 */
function estimatedUnreclaimableBytes(
  currentBytes: bigint | undefined,
  { inactive, active = 0n, slab = 0n }: CacheStat,
): bigint | undefined {
  return currentBytes === undefined || inactive === undefined
    ? undefined
    : currentBytes - inactive - active - slab / 2n;
}

/** The slab that `estimatedUnreclaimableBytes` counts as free, but that is in use. */
function slabInUseOf(
  files: FileTree,
  { inactive = 0n, active = 0n, slab = 0n }: CacheStat,
): bigint | undefined {
  return readSlabInUseBytes(files, slab / 2n, inactive + active);
}

function readKubepods(
  root: NodeRoot,
  cgroup: string,
  reader: CgroupReader,
): { readonly kubepods?: KubepodsMemory } & Pick<MemoryTotals, 'podsFreeableBytes' | 'podsSlabInUseBytes'> {
  // Check the inode first. Only a listing distinguishes a missing cgroup from a forbidden one, but it is too slow for every tick.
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
  const cache = reclaimableIn(reader.memoryStat(cgroup, ['inactive_file'], null, consequence));
  const kubepods = { max, currentBytes, inactiveFileBytes: cache.inactive };
  const usedBytes = estimatedUnreclaimableBytes(currentBytes, cache);
  if (typeof max !== 'bigint' || usedBytes === undefined || cache.active === undefined) return { kubepods };
  return { kubepods, podsFreeableBytes: max - usedBytes, podsSlabInUseBytes: slabInUseOf(root.files, cache) };
}

/** The meminfo counters, besides AnonPages, that grow during a leak or a fork bomb. */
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

/** The memory pressure of the whole node. If the node is a container, it comes from the root cgroup instead of the host's /proc. */
export function readMemoryPressure({ files, cgroups }: NodeRoot, { nesting }: Machine): Pressure | undefined {
  return (nesting && pressureIn(cgroups, 'memory.pressure')) ?? pressureIn(files, MACHINE_PRESSURE);
}

/** Undefined, never 0, if PSI is unavailable: the file is then missing, or reading it fails with EOPNOTSUPP (psi=0). */
function pressureIn(files: FileTree, path: string): Pressure | undefined {
  const { some, full } = parsePressure(textOf(files, path)) ?? {};
  if (some === undefined) return undefined;
  return full === undefined ? { some } : { some, full };
}

function counterOf(files: FileTree, path: string): bigint | undefined {
  return parseCounter(textOf(files, path));
}
