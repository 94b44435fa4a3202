import { readFileSync } from 'node:fs';
import { endianness } from 'node:os';
import type { HugepageReservation, Lru, Nesting } from '#agent/model/node.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { LiveCgroups } from '#cgroup/write/journal.ts';
import { defined } from '#config/text/defined.ts';
import { cgroup2MountAt, type ProcMountEntry, parseMounts } from './cgroup2.ts';
import type { MovedDirectories } from './disk.ts';
import { readLru } from './lru.ts';
import { observeNesting } from './nested-root.ts';
import { ownNamespaceRoot } from './own-cgroup.ts';
import type { NodeRoot } from './root.ts';

/** The facts about the machine that a plan needs. An absent field could not be determined. */
export interface Machine {
  /** MemTotal of /proc/meminfo in bytes: what the kubelet reports as the node's capacity. */
  readonly memoryCapacityBytes?: bigint;
  /** No capacity is configured, so the capacity tracks MemTotal. */
  readonly followsMemTotal?: true;
  /** MemAvailable of /proc/meminfo in bytes. */
  readonly memAvailableBytes?: bigint;
  /** SwapTotal of /proc/meminfo in bytes. */
  readonly swapTotalBytes?: bigint;
  /** Memory set aside for huge pages of all sizes, in bytes. */
  readonly hugepagesBytes?: bigint;
  /** The sum of `hugepages-*` in the capacity of its Node, where one is given and has any. */
  readonly nodeHugepagesBytes?: bigint;
  /** Its kubelet has HugepageAwareEviction turned off. */
  readonly hugepagesCountAsAvailable?: true;
  /** Its kubelet is older than that gate. nodeqos then subtracts huge pages from memory.available, and the kubelet does not. */
  readonly kubeletIgnoresHugepages?: true;
  readonly pageSizeBytes: number;
  readonly kernelRelease?: string;
  /** Whether the cgroup2 mount in use has the option memory_recursiveprot. */
  readonly memoryRecursiveProt?: boolean;
  /** The LRU that was in use when the machine was observed. It can be switched at run time. */
  readonly lru?: Lru;
  /** The cgroup2 mount has the option memory_localevents, so memory.events does not count the events of descendants. */
  readonly memoryLocalEvents?: true;
  /** The root of the agent's own cgroup namespace, whose limits the kernel does not let it write. */
  readonly ownNamespaceRoot?: string;
  /** Absent unless the node is itself a container. */
  readonly nesting?: Nesting;
  readonly bootId?: string;
  readonly movedDirectories?: MovedDirectories;
}

/** A machine with the warnings from observing it. */
export interface MachineObservation extends Machine {
  readonly warnings: readonly Warning[];
}

/** The page size where none is known; right for x86_64 and for most arm64 nodes. */
export const DEFAULT_PAGE_SIZE_BYTES = 4096;

/**
 * Observes a root's machine. A captured page size is taken from the manifest, any other root that is not the host gets
 * 4096, so that nothing of the real host leaks in. Throws nothing.
 */
export function observeMachine(root: NodeRoot): MachineObservation {
  const meminfo = readMeminfo(root.files);
  const pageSize = observePageSize(root);
  const mounts = readMounts(root);
  // Use only the root's own /proc/mounts, since the mount may have other options in another namespace. Without that file, the options
  // are unknown.
  const mount = cgroup2MountAt(mounts, cgroupMountPoint(root));
  return {
    ...defined({
      memoryCapacityBytes: meminfo.get('MemTotal'),
      memAvailableBytes: meminfo.get('MemAvailable'),
      swapTotalBytes: meminfo.get('SwapTotal'),
      hugepagesBytes: hugepagesIn(meminfo),
      kernelRelease: readWord(root.files, 'proc/sys/kernel/osrelease'),
      memoryRecursiveProt: mount?.options.includes('memory_recursiveprot'),
    }),
    ...(mount?.options.includes('memory_localevents') === true && { memoryLocalEvents: true }),
    ...defined({
      ownNamespaceRoot: observeOwnNamespaceRoot(root, mount),
      nesting: observeNesting(root.cgroups, mounts),
      bootId: readBootId(root.files),
      lru: readLru(root.files),
    }),
    ...pageSize,
  };
}

/** Numbers of /proc/meminfo by key; those in kB as bytes, plain counts as they are. */
export type Meminfo = Pick<ReadonlyMap<string, bigint>, 'get' | 'has'>;

const MEMINFO_VALUE = /[ \t]+(\d+)( kB)?[ \t\r]*$/my;

/** Reads the file once, and parses a line when it is asked for: a tick needs a few of about fifty. */
export function readMeminfo(files: FileTree | undefined): Meminfo {
  const read = files?.readFile('proc/meminfo');
  const text = read?.kind === 'read' ? `\n${read.text}` : '';
  const get = (key: string): bigint | undefined => {
    const label = `\n${key}:`;
    const start = text.indexOf(label);
    if (start < 0) return undefined;
    MEMINFO_VALUE.lastIndex = start + label.length;
    const match = MEMINFO_VALUE.exec(text);
    return match?.[1] === undefined ? undefined : BigInt(match[1]) * (match[2] === undefined ? 1n : 1024n);
  };
  return { get, has: (key) => get(key) !== undefined };
}

/** The current capacity, which changes with memory hotplug and ballooning. An explicitly configured capacity is returned unchanged. */
export function memoryCapacityOf(meminfo: Meminfo, machine: Machine): bigint | undefined {
  const totalBytes = machine.followsMemTotal === true ? (meminfo.get('MemTotal') ?? 0n) : 0n;
  return totalBytes > 0n ? totalBytes : machine.memoryCapacityBytes;
}

/** `Hugetlb` (Linux 4.16) covers all page sizes, the older lines only the default one. */
function hugepagesIn(meminfo: Meminfo): bigint | undefined {
  const pages = meminfo.get('HugePages_Total');
  const pageBytes = meminfo.get('Hugepagesize');
  return larger(
    meminfo.get('Hugetlb'),
    pages === undefined || pageBytes === undefined ? undefined : pages * pageBytes,
  );
}

function larger(a: bigint | undefined, b: bigint | undefined): bigint | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return a > b ? a : b;
}

/**
 * Bytes in huge pages of all sizes right now; the pools can be resized at any time. The Node's figure may be stale, so it
 * counts only where /proc/meminfo is missing (`files` is undefined offline), lacks the total or is another machine's.
 */
export function hugepagesBytesOf(meminfo: Meminfo, machine: Machine): bigint | undefined {
  const isComplete = meminfo.has('Hugetlb') && meminfo.get('MemTotal') === memoryCapacityOf(meminfo, machine);
  return larger(hugepagesIn(meminfo), isComplete ? undefined : machine.nodeHugepagesBytes);
}

/** The huge page reservation that memory.available has to exclude right now; undefined if there is none. */
export function hugepageReservation(meminfo: Meminfo, machine: Machine): HugepageReservation | undefined {
  const memoryCapacityBytes = memoryCapacityOf(meminfo, machine);
  if (memoryCapacityBytes === undefined || machine.hugepagesCountAsAvailable === true) return undefined;
  const reservedBytes = hugepagesBytesOf(meminfo, machine) ?? 0n;
  // A capacity below the pools, such as a container's, does not include them; subtracting would meet every threshold for ever.
  return reservedBytes === 0n || reservedBytes > memoryCapacityBytes
    ? undefined
    : { reservedBytes, memoryCapacityBytes, isIgnoredByKubelet: machine.kubeletIgnoresHugepages };
}

/** The root's boot ID; undefined if it has none, like most fake trees. */
export function readBootId(files: FileTree): string | undefined {
  return readWord(files, 'proc/sys/kernel/random/boot_id');
}

function readWord(files: FileTree, path: string): string | undefined {
  const word = textOf(files, path).trim();
  return word === '' ? undefined : word;
}

function readMounts(root: NodeRoot): readonly ProcMountEntry[] {
  return parseMounts(textOf(root.files, 'proc/mounts'));
}

function observeOwnNamespaceRoot(root: NodeRoot, mount: ProcMountEntry | undefined): string | undefined {
  const { kind, cgroups, cgroupMountPath } = root;
  const isClosed = kind === 'host' && mount?.options.includes('nsdelegate') === true;
  return isClosed && cgroupMountPath !== undefined ? ownNamespaceRoot(cgroups, cgroupMountPath) : undefined;
}

/** Where the root's own /proc/mounts has the cgroup2 mount in use, or would have it. */
export function cgroupMountPoint(root: NodeRoot): string {
  if (root.capture !== undefined) {
    return root.capture.cgroupMountPoint;
  }
  return root.kind === 'host' && root.cgroupMountPath !== undefined ? root.cgroupMountPath : '/sys/fs/cgroup';
}

function observePageSize(root: NodeRoot): { pageSizeBytes: number; warnings: readonly Warning[] } {
  if (root.kind !== 'host') {
    return { pageSizeBytes: root.capture?.pageSizeBytes ?? DEFAULT_PAGE_SIZE_BYTES, warnings: [] };
  }
  const pageSizeBytes = hostPageSize();
  return pageSizeBytes === undefined
    ? {
        pageSizeBytes: DEFAULT_PAGE_SIZE_BYTES,
        warnings: [
          warning(
            'page-size-unknown',
            `/proc/self/auxv does not report the page size; ${DEFAULT_PAGE_SIZE_BYTES} is assumed (--page-size sets it)`,
          ),
        ],
      }
    : { pageSizeBytes, warnings: [] };
}

/** Node has no getpagesize; the kernel hands the page size to every process in its auxiliary vector. */
function hostPageSize(): number | undefined {
  try {
    return parsePageSize(readFileSync('/proc/self/auxv'), {
      wordBytes: ['arm', 'ia32', 'mips', 'mipsel'].includes(process.arch) ? 4 : 8,
      isLittleEndian: endianness() === 'LE',
    });
  } catch {
    // No /proc in this container: the caller warns and assumes a default.
    return undefined;
  }
}

/** How a process' auxiliary vector is laid out: pairs of words, the first a type, the second its value. */
export interface VectorLayout {
  readonly wordBytes: 4 | 8;
  readonly isLittleEndian: boolean;
}

const AT_PAGESZ = 6n;

/**
 * The page size in bytes from /proc/self/auxv (getauxval(3), AT_PAGESZ); undefined if it is not in there or is not a power
 * of two, which means that the layout is another one.
 */
export function parsePageSize(vector: Uint8Array, layout: VectorLayout): number | undefined {
  const view = new DataView(vector.buffer, vector.byteOffset, vector.byteLength);
  const word = (offset: number): bigint =>
    layout.wordBytes === 8
      ? view.getBigUint64(offset, layout.isLittleEndian)
      : BigInt(view.getUint32(offset, layout.isLittleEndian));
  const pairBytes = layout.wordBytes * 2;
  for (let offset = 0; offset + pairBytes <= vector.byteLength; offset += pairBytes) {
    if (word(offset) === AT_PAGESZ) {
      const size = word(offset + layout.wordBytes);
      const isPlausible = size >= 1024n && size <= 16n * 1024n * 1024n && (size & (size - 1n)) === 0n;
      return isPlausible ? Number(size) : undefined;
    }
  }
  return undefined;
}

/** The cgroups of a root, against which the records of its journal are checked. */
export function liveCgroups({ files, cgroups }: NodeRoot): LiveCgroups {
  return { bootId: readBootId(files) ?? null, inodeOf: (cgroup) => cgroups.inodeOf(cgroup) };
}
