import { isFinished } from '#agent/decide/pods/pod.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import { type Compatibility, memoryLimitBytes } from '#agent/decide/pods/resources.ts';
import { podUnreclaimableBytes } from '#agent/decide/signals/accounting.ts';
import { NOISE_BYTES } from '#agent/decide/signals/memory-trend.ts';
import type { Container, Pod, PodUsage, UsageByUid, UsageDetail } from '#agent/model/pod.ts';
import { type DirectoryRead, type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { readMemoryStat } from '#cgroup/tree/memory-stat.ts';
import { parseCounter, parseProcs, workingSetBytes } from '#cgroup/tree/parse.ts';
import { isPopulated } from '#cgroup/tree/placement.ts';
import { podWarning, type Warning } from '#cgroup/warning.ts';
import { magnitude } from '#config/numbers/bytes.ts';
import { defined } from '#config/text/defined.ts';
import { readSlabInUseBytes } from './available-memory.ts';
import { CgroupReader } from './cgroup-reader.ts';
import type { SwapUse } from './node-counters.ts';
import { readMaxLagBytes, unflushedBytes } from './stat-lag.ts';

/** Replaces the directory listing of a cgroup without children, since listing it costs more than reading its files. */
const LEAF: DirectoryRead = { kind: 'read', directories: [], files: [] };

/** The usage of pods, with warnings about files that could not be read. */
export interface CgroupUsage {
  readonly usage: UsageByUid;
  readonly warnings: readonly Warning[];
}

interface UsageOptions {
  /** The node's use of swap. While it is `empty`, the pods' swap files are not read. */
  readonly swap?: SwapUse;
  readonly detail?: UsageDetail;
  /**
   * How a pod without processes is measured. With `nodeqos`, only the memory that its eviction would free counts. With `kubelet`,
   * it is measured like any other pod.
   */
  readonly compat?: Compatibility;
  /** The root that contains the node's /proc. Without it, all of a pod's reclaimable slab is taken to be unused. */
  readonly files?: FileTree;
  /** A cache of the containers' usage from earlier calls. Without it, `containerHeldBytes` is not read. */
  readonly containers?: WeakMap<Pod, UnreclaimableByContainer>;
}

/** A pod's `containerHeldBytes`, and the unreclaimable memory of the whole pod when they were read. */
export interface UnreclaimableByContainer {
  readonly podBytes: bigint;
  readonly byName: ReadonlyMap<string, bigint> | undefined;
}

/**
 * The memory and process usage of pods, from their cgroups, which do not account for local storage. A pod without a cgroup,
 * or with nothing in it that an eviction frees, has no usage and causes a warning. Throws nothing.
 */
export function readCgroupUsage(
  cgroups: FileTree,
  layout: CgroupLayout,
  pods: readonly Pod[],
  { swap = 'none', detail = 'full', compat = 'nodeqos', files, containers }: UsageOptions = {},
): CgroupUsage {
  const usage = new Map<string, PodUsage>();
  const absent: Warning[] = [];
  const unreadable: Warning[] = [];
  const maxLagBytes = readMaxLagBytes(cgroups);
  for (const pod of pods) {
    if (isFinished(pod) || pod.cgroupUid === undefined) continue;
    const cgroup = layout.podCgroup(qosClassInForce(pod), pod.cgroupUid);
    if (cgroup !== undefined && compat === 'nodeqos' && !isPopulated(cgroups, cgroup)) {
      const left = leftBehind(cgroups, pod, cgroup, swap);
      if (left === undefined) absent.push(emptyCgroup(pod, cgroup));
      else usage.set(pod.cgroupUid, left);
      continue;
    }
    const reader = new CgroupReader(cgroups);
    const memory = cgroup === undefined ? {} : readMemory(reader, pod, cgroup, { maxLagBytes, files });
    if (cgroup === undefined || (reader.warnings.length > 0 && isMissing(cgroups, cgroup))) {
      absent.push(absentCgroup(pod, cgroup));
      continue;
    }
    unreadable.push(...reader.warnings);
    const ofContainers = (wanted: readonly Container[], read: (path: string) => bigint | undefined): ByName =>
      byContainer(layout, wanted, (leaf) => read(`${cgroup}/${leaf}`));
    const readUnreclaimable = (): ByName =>
      ofContainers(
        pod.containers.filter((one) => memoryLimitBytes(one) !== null),
        (path) =>
          unreclaimableBytesOf(readMemory(new CgroupReader(cgroups), pod, path, { maxLagBytes, files })),
      );
    usage.set(pod.cgroupUid, {
      ...memory,
      ...readSwap(cgroups, cgroup, swap),
      ...readTasks(cgroups, cgroup, detail),
      ...defined({
        containerMemoryBytes:
          detail === 'full' ? ofContainers(pod.containers, (path) => workingSetOf(cgroups, path)) : undefined,
        containerHeldBytes:
          containers && unreclaimableByContainer(pod, memory, containers, readUnreclaimable),
      }),
    });
  }
  return { usage, warnings: [...absent, ...unreadable] };
}

/** Less than this, such as a lock file in /dev/shm, is not worth an eviction. */
const MIN_LEFT_BYTES = 1n << 20n;

/**
 * The usage of a pod without processes, which is the memory that deleting it frees: its tmpfs and shared memory, in swap too. The rest
 * of its charge is page cache, which no eviction frees sooner, and a pod that was just killed must not rank as the largest.
 */
function leftBehind(cgroups: FileTree, pod: Pod, cgroup: string, swap: SwapUse): PodUsage | undefined {
  if (mayFillHostTmpfs(pod)) return undefined;
  const sharedBytes = readMemoryStat(cgroups, cgroup).bytes('shmem') ?? 0n;
  const swapped = readSwap(cgroups, cgroup, swap);
  if (sharedBytes + (swapped.swapBytes ?? 0n) < MIN_LEFT_BYTES) return undefined;
  return {
    memoryWorkingSetBytes: sharedBytes,
    activeFileBytes: 0n,
    ...swapped,
    processCount: 0n,
    taskCount: 0n,
  };
}

/** Files in a tmpfs of the host are charged to the pod that wrote them, and outlive it. */
function mayFillHostTmpfs({ volumes }: Pod): boolean {
  return volumes.some(({ kind }) => kind === 'hostPath') && !volumes.some(({ memoryBacked }) => memoryBacked);
}

function emptyCgroup(pod: Pod, cgroup: string): Warning {
  const name = `${pod.namespace}/${pod.name}`;
  const message = `${name} is unmeasured: its cgroup ${cgroup} holds no process, and no tmpfs that deleting it would free`;
  return podWarning('empty-cgroup', name, message);
}

function isMissing(cgroups: FileTree, cgroup: string): boolean {
  return cgroups.readDirectory(cgroup).kind === 'missing';
}

function absentCgroup(pod: Pod, cgroup: string | undefined): Warning {
  const where = cgroup === undefined ? 'a UID that names no cgroup' : `no cgroup ${cgroup}`;
  const name = `${pod.namespace}/${pod.name}`;
  return podWarning('no-cgroup', name, `${name} has ${where}: its usage is not known`);
}

function readMemory(
  reader: CgroupReader,
  pod: Pod,
  cgroup: string,
  { maxLagBytes, files }: { readonly maxLagBytes?: bigint; readonly files?: FileTree },
): PodUsage {
  const name = `${pod.namespace}/${pod.name}`;
  const consequence = 'the working set is not known';
  const current = reader.counter(cgroup, 'memory.current', name, consequence);
  const stat = reader.memoryStat(cgroup, ['inactive_file'], name, consequence);
  const inactive = stat.bytes('inactive_file');
  const active = stat.bytes('active_file');
  const slab = stat.bytes('slab_reclaimable');
  return {
    ...(current === undefined || inactive === undefined
      ? {}
      : { memoryWorkingSetBytes: workingSetBytes(current, inactive) }),
    ...defined({
      activeFileBytes: active,
      reclaimableSlabBytes: slab,
      slabInUseBytes:
        slab !== undefined && slab > NOISE_BYTES
          ? files && readSlabInUseBytes(files, slab, (active ?? 0n) + (inactive ?? 0n))
          : undefined,
      hugetlbBytes: stat.bytes('hugetlb'),
      unflushedBytes: unflushedBytes(current, stat, maxLagBytes),
    }),
  };
}

function readSwap(cgroups: FileTree, cgroup: string, swap: SwapUse): PodUsage {
  if (swap === 'none') return {};
  return defined({ swapBytes: swap === 'empty' ? 0n : swappedBytes(cgroups, cgroup) });
}

function readTasks(cgroups: FileTree, cgroup: string, detail: UsageDetail): PodUsage {
  if (detail === 'memory') return {};
  const taskCount = parseCounter(textOf(cgroups, `${cgroup}/pids.current`));
  // Without the pids controller, processes stand in for tasks.
  const processCount =
    detail === 'full' || taskCount === undefined
      ? countProcesses(cgroups, cgroup, cgroups.readDirectory(cgroup))
      : undefined;
  return defined({ taskCount, processCount });
}

type ByName = ReadonlyMap<string, bigint> | undefined;

/**
 * An amount for each running container; undefined if there is none. Containers come and go, so one that cannot be read is
 * skipped without a warning.
 */
function byContainer(
  layout: CgroupLayout,
  containers: readonly Container[],
  read: (leaf: string) => bigint | undefined,
): ByName {
  const amounts = new Map<string, bigint>();
  for (const { name, containerId, terminated } of containers) {
    if (containerId === undefined || terminated) continue;
    for (const leaf of layout.containerLeafNames(containerId.runtime, containerId.id)) {
      const bytes = read(leaf);
      if (bytes !== undefined) amounts.set(name, bytes);
    }
  }
  return amounts.size === 0 ? undefined : amounts;
}

/** Most pods are idle, so a pod's containers are read again only once it has grown or shrunk by this much. */
const REREAD_BYTES = 1n << 20n;

function unreclaimableByContainer(
  pod: Pod,
  usage: PodUsage,
  known: WeakMap<Pod, UnreclaimableByContainer>,
  read: () => ByName,
): ByName {
  const podBytes = pod.containers.length > 1 ? unreclaimableBytesOf(usage) : undefined;
  if (podBytes === undefined) return undefined;
  const last = known.get(pod);
  if (last !== undefined && magnitude(podBytes - last.podBytes) < REREAD_BYTES) return last.byName;
  const byName = read();
  known.set(pod, { podBytes, byName });
  return byName;
}

function unreclaimableBytesOf(usage: PodUsage): bigint | undefined {
  return usage.memoryWorkingSetBytes === undefined ? undefined : podUnreclaimableBytes(usage);
}

/** undefined if a number cannot be read. */
function workingSetOf(cgroups: FileTree, cgroup: string): bigint | undefined {
  const current = parseCounter(textOf(cgroups, `${cgroup}/memory.current`));
  return readMemoryStat(cgroups, cgroup).workingSetBytes(current);
}

/** The cgroup's swap usage without the swap cache and zswap, which are still in memory and so already in the working set. */
function swappedBytes(cgroups: FileTree, cgroup: string): bigint | undefined {
  const bytes = parseCounter(textOf(cgroups, `${cgroup}/memory.swap.current`));
  if (bytes === undefined || bytes === 0n) return bytes;
  const resident = readMemoryStat(cgroups, cgroup).sumBytes('swapcached', 'zswap');
  return bytes > resident ? bytes - resident : 0n;
}

/** The processes in a cgroup and below it, as the kubelet counts them: without their threads. */
function countProcesses(cgroups: FileTree, cgroup: string, children: DirectoryRead): bigint | undefined {
  const procs = cgroups.readFile(`${cgroup}/cgroup.procs`);
  if (procs.kind !== 'read' || children.kind !== 'read') return undefined;
  let count = BigInt(parseProcs(procs.text).length);
  for (const child of children.directories) {
    const path = `${cgroup}/${child}`;
    // A child removed since the listing has no processes.
    count +=
      countProcesses(cgroups, path, cgroups.isLeaf?.(path) === true ? LEAF : cgroups.readDirectory(path)) ??
      0n;
  }
  return count;
}
