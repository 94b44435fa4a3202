import type {
  FilesystemLayout,
  FilesystemStats,
  HugepageReservation,
  NestedMemory,
  NodeFilesystems,
  Readings,
  SignalReading,
} from '#agent/model/node.ts';
import { workingSetBytes } from '#cgroup/tree/parse.ts';
import { least } from '#config/numbers/bytes.ts';
import type { Signal } from '#config/signal.ts';

/** The root cgroup's counters that make up the node's usage. */
interface RootMemory {
  /** The root cgroup has a memory.current only if the node is a container. The kubelet then uses it. */
  readonly currentBytes?: bigint;
  readonly anonBytes?: bigint;
  readonly fileBytes?: bigint;
  readonly inactiveFileBytes?: bigint;
}

/** The memory counters of kubepods, the parent cgroup of all pods. */
export interface KubepodsMemory {
  readonly max?: bigint | 'max';
  readonly currentBytes?: bigint;
  readonly inactiveFileBytes?: bigint;
}

/** One sample of a node's raw counters; an absent field was missing or unreadable. */
export interface NodeCounters {
  /** The node's memory capacity: the explicit one, as from `--memory-capacity`, or else MemTotal of /proc/meminfo. */
  readonly memTotalBytes?: bigint;
  readonly hugepages?: HugepageReservation;
  readonly root?: RootMemory;
  readonly nested?: NestedMemory;
  readonly kubepods?: KubepodsMemory;
  readonly pidMax?: bigint;
  readonly threadsMax?: bigint;
  /** Tasks, threads included: the number after the slash in /proc/loadavg. */
  readonly tasks?: bigint;
  readonly filesystems?: NodeFilesystems;
}

/** The kubelet's summary treats a memory limit strictly above 2^62 as unlimited. */
const UNLIMITED_ABOVE = 1n << 62n;

/**
 * Computes the signals from raw counters, with the formulas of the kubelet's summary API (cgroup v2) and eviction helpers.
 * `available` may be negative. A signal is omitted if one of its counters is missing, and its thresholds are then neither met nor
 * cleared.
 */
export function signalReadings(counters: NodeCounters): Readings {
  const readings = new Map<Signal, SignalReading>();
  const add = (signal: Signal, reading: SignalReading | undefined): void => {
    if (reading !== undefined) readings.set(signal, reading);
  };
  add('memory.available', nodeMemory(counters));
  add('allocatableMemory.available', podsMemory(counters.kubepods));
  add('pid.available', processIds(counters));
  for (const name of ['nodefs', 'imagefs', 'containerfs'] as const) {
    const figures = counters.filesystems?.get(name);
    add(`${name}.available`, figures === undefined ? undefined : bytesOf(name, figures));
    add(`${name}.inodesFree`, figures === undefined ? undefined : inodesOf(name, figures));
  }
  return withoutHugepages(readings, counters.hugepages);
}

/**
 * anon + file in bytes: the usage of the cgroup2 root, which has no memory.current. Slab, kernel stacks and page tables are
 * not in it (runc's libcontainer, fs2).
 */
export function rootUsageBytes(anonBytes: bigint, fileBytes: bigint): bigint {
  return anonBytes + fileBytes;
}

/** Filesystem statistics with optional fields, as in a saved summary. */
export type PartialFilesystemStats = { readonly [K in keyof FilesystemStats]?: bigint };

/**
 * Infers from their statistics which filesystems are separate: `split` if containerfs differs from imagefs, or else
 * `dedicated-imagefs` if imagefs differs from nodefs. One without statistics is not considered separate.
 */
export function filesystemLayout(filesystems: ReadonlyMap<string, PartialFilesystemStats>): FilesystemLayout {
  const nodefs = filesystems.get('nodefs');
  const imagefs = filesystems.get('imagefs');
  const containerfs = filesystems.get('containerfs');
  if (imagefs === undefined || nodefs === undefined) return 'single';
  if (containerfs !== undefined && !(sameBytes(imagefs, containerfs) && sameInodes(imagefs, containerfs))) {
    return 'split';
  }
  return sameBytes(imagefs, nodefs) ? 'single' : 'dedicated-imagefs';
}

function sameBytes(a: PartialFilesystemStats, b: PartialFilesystemStats): boolean {
  return a.capacityBytes === b.capacityBytes && a.availableBytes === b.availableBytes;
}

function sameInodes(a: PartialFilesystemStats, b: PartialFilesystemStats): boolean {
  return a.inodes === b.inodes && a.inodesFree === b.inodesFree;
}

/**
 * Computes memory.available. Unless a capacity is given explicitly, it is MemTotal, even if the node is a container with a lower
 * limit, because that is what cAdvisor's raw handler reports for the root cgroup.
 */
function nodeMemory({ memTotalBytes: capacity, root, nested }: NodeCounters): SignalReading | undefined {
  const { currentBytes, anonBytes, fileBytes, inactiveFileBytes } = root ?? {};
  if (capacity === undefined || anonBytes === undefined || fileBytes === undefined) return undefined;
  if (inactiveFileBytes === undefined) return undefined;
  const workingSet = workingSetBytes(currentBytes ?? rootUsageBytes(anonBytes, fileBytes), inactiveFileBytes);
  const usage = currentBytes === undefined ? 'anon + file' : 'memory.current';
  return {
    available: capacity - workingSet,
    capacity,
    limitBytes: nested?.limitBytes,
    source: `MemTotal - (${usage} - inactive_file) of the root cgroup`,
  };
}

function podsMemory(kubepods: KubepodsMemory | undefined): SignalReading | undefined {
  const { max, currentBytes, inactiveFileBytes } = kubepods ?? {};
  if (typeof max !== 'bigint' || max > UNLIMITED_ABOVE) return undefined;
  if (currentBytes === undefined || inactiveFileBytes === undefined) return undefined;
  return {
    available: max - workingSetBytes(currentBytes, inactiveFileBytes),
    capacity: max,
    source: 'memory.max - (memory.current - inactive_file) of the pods cgroup',
  };
}

function processIds(counters: NodeCounters): SignalReading | undefined {
  const { pidMax, threadsMax, tasks } = counters;
  const capacity = smaller(pidMax, threadsMax);
  if (capacity === undefined || tasks === undefined) return undefined;
  return {
    available: capacity - tasks,
    capacity,
    source: 'min(pid_max, threads-max) - tasks of /proc/loadavg',
  };
}

function smaller(a: bigint | undefined, b: bigint | undefined): bigint | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return a < b ? a : b;
}

function bytesOf(name: string, figures: FilesystemStats): SignalReading {
  return {
    available: figures.availableBytes,
    capacity: figures.capacityBytes,
    source: `statfs of ${name}`,
  };
}

function inodesOf(name: string, figures: FilesystemStats): SignalReading | undefined {
  // A filesystem without a fixed inode count (btrfs) reports 0 of 0, which is not a reading.
  if (figures.inodes === 0n) return undefined;
  return { available: figures.inodesFree, capacity: figures.inodes, source: `statfs of ${name}` };
}

/**
 * Subtracts reserved huge pages from memory.available, stopping at 0. They are in no working set, and no ordinary allocation can
 * use them (kubelet 1.37: HugepageAwareEviction). A reading that already excludes them is left as it is.
 */
export function withoutHugepages(readings: Readings, reservation: HugepageReservation | undefined): Readings {
  const memory = readings.get('memory.available');
  if (memory === undefined || reservation === undefined) return readings;
  if (memory.available <= 0n || !includesHugepages(memory, reservation)) return readings;
  const takenBytes = least(memory.available, reservation.reservedBytes);
  return new Map(readings).set('memory.available', {
    ...memory,
    available: memory.available - takenBytes,
    kubeletHugepagesBytes: reservation.isIgnoredByKubelet && takenBytes,
    source: `${memory.source}, less huge pages`,
  });
}

/**
 * Whether a reading still counts huge pages as available. The kubelet's summary does not say. But subtracting them also lowers
 * the reading's capacity, so they are still counted if that capacity is about the node's.
 */
function includesHugepages(
  { capacity }: SignalReading,
  { reservedBytes, memoryCapacityBytes }: HugepageReservation,
): boolean {
  const gapBytes =
    capacity > memoryCapacityBytes ? capacity - memoryCapacityBytes : memoryCapacityBytes - capacity;
  return gapBytes * 2n < reservedBytes && gapBytes * 100n < memoryCapacityBytes;
}
