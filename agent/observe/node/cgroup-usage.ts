import { isFinished } from '#agent/decide/pods/pod.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import { type Compatibility, memoryLimitBytes } from '#agent/decide/pods/resources.ts';
import { podUnreclaimableBytes } from '#agent/decide/signals/accounting.ts';
import { NOISE_BYTES } from '#agent/decide/signals/memory-trend.ts';
import type { Container, Pod, PodUsage, UsageByUid, UsageDetail } from '#agent/model/pod.ts';
import { type DirectoryRead, type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import {
  flatKeyedValue,
  parseCounter,
  parseProcs,
  workingSetBytes,
  workingSetInText,
} from '#cgroup/tree/parse.ts';
import { isPopulated } from '#cgroup/tree/placement.ts';
import { podWarning, type Warning } from '#cgroup/warning.ts';
import { magnitude } from '#config/numbers/bytes.ts';
import { defined } from '#config/text/defined.ts';
import { readSlabInUseBytes } from './available-memory.ts';
import { CgroupReader } from './cgroup-reader.ts';
import type { SwapUse } from './node-counters.ts';
import { CHARGE_KEYS, readMaxLagBytes, unflushedBytes } from './stat-lag.ts';

/** Stands in for the listing of a cgroup without children, which costs more than reading its files. */
const LEAF: DirectoryRead = { kind: 'read', directories: [], files: [] };

/** Usage of pods, and what could not be read for it. */
export interface CgroupUsage {
  readonly usage: UsageByUid;
  readonly warnings: readonly Warning[];
}

interface UsageOptions {
  /** While the node's swap is `empty`, so is that of every pod. */
  readonly swap?: SwapUse;
  readonly detail?: UsageDetail;
  /** The kubelet measures a pod without processes like any other. */
  readonly compat?: Compatibility;
  /** The node's /proc is below this. Without it, all of a pod's reclaimable slab is taken to be unused. */
  readonly files?: FileTree;
  /** What earlier calls have read of containers. Without it, `containerHeldBytes` is not read. */
  readonly containers?: WeakMap<Pod, HeldByContainers>;
}

/** A pod's `containerHeldBytes`, and what the whole pod held when they were read. */
export interface HeldByContainers {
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
    const readHeld = (): ByName =>
      ofContainers(
        pod.containers.filter((one) => memoryLimitBytes(one) !== null),
        (path) => heldBytesOf(readMemory(new CgroupReader(cgroups), pod, path, { maxLagBytes, files })),
      );
    usage.set(pod.cgroupUid, {
      ...memory,
      ...readSwap(cgroups, cgroup, swap),
      ...readTasks(cgroups, cgroup, detail),
      ...defined({
        containerMemoryBytes:
          detail === 'full' ? ofContainers(pod.containers, (path) => workingSetOf(cgroups, path)) : undefined,
        containerHeldBytes: containers && heldByContainers(pod, memory, containers, readHeld),
      }),
    });
  }
  return { usage, warnings: [...absent, ...unreadable] };
}

/** Less than this, such as a lock file in /dev/shm, is not worth an eviction. */
const MIN_LEFT_BYTES = 1n << 20n;

/**
 * What deleting a pod without processes frees: its tmpfs and shared memory, in swap too. The rest of its charge is page
 * cache, which no eviction frees sooner, and a pod that was just killed must not rank as the largest.
 */
function leftBehind(cgroups: FileTree, pod: Pod, cgroup: string, swap: SwapUse): PodUsage | undefined {
  if (mayFillHostTmpfs(pod)) return undefined;
  const sharedBytes = flatKeyedValue(textOf(cgroups, `${cgroup}/memory.stat`), 'shmem') ?? 0n;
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
  const charges = maxLagBytes === undefined ? [] : CHARGE_KEYS;
  const keys = {
    needed: ['inactive_file'],
    wanted: ['active_file', 'slab_reclaimable', 'hugetlb', ...charges],
  } as const;
  const stat = reader.memoryStat(cgroup, keys, name, consequence);
  const { slab_reclaimable: slab = 0n, active_file: active = 0n, inactive_file: inactive = 0n } = stat;
  return {
    ...(current === undefined || stat.inactive_file === undefined
      ? {}
      : { memoryWorkingSetBytes: workingSetBytes(current, stat.inactive_file) }),
    ...defined({
      activeFileBytes: stat.active_file,
      reclaimableSlabBytes: stat.slab_reclaimable,
      slabInUseBytes:
        slab > NOISE_BYTES ? files && readSlabInUseBytes(files, slab, active + inactive) : undefined,
      hugetlbBytes: stat.hugetlb,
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

/** Most pods are at rest, so a pod's containers are read again only once it has grown or shrunk by this much. */
const REREAD_BYTES = 1n << 20n;

function heldByContainers(
  pod: Pod,
  usage: PodUsage,
  known: WeakMap<Pod, HeldByContainers>,
  read: () => ByName,
): ByName {
  const podBytes = pod.containers.length > 1 ? heldBytesOf(usage) : undefined;
  if (podBytes === undefined) return undefined;
  const last = known.get(pod);
  if (last !== undefined && magnitude(podBytes - last.podBytes) < REREAD_BYTES) return last.byName;
  const byName = read();
  known.set(pod, { podBytes, byName });
  return byName;
}

function heldBytesOf(usage: PodUsage): bigint | undefined {
  return usage.memoryWorkingSetBytes === undefined ? undefined : podUnreclaimableBytes(usage);
}

/** undefined if a number cannot be read. */
function workingSetOf(cgroups: FileTree, cgroup: string): bigint | undefined {
  const current = parseCounter(textOf(cgroups, `${cgroup}/memory.current`));
  return workingSetInText(current, textOf(cgroups, `${cgroup}/memory.stat`));
}

/** The swap cache and the compressed pages of zswap are in memory too, and so in the working set. */
function swappedBytes(cgroups: FileTree, cgroup: string): bigint | undefined {
  const bytes = parseCounter(textOf(cgroups, `${cgroup}/memory.swap.current`));
  if (bytes === undefined || bytes === 0n) return bytes;
  const stat = textOf(cgroups, `${cgroup}/memory.stat`);
  const resident = (flatKeyedValue(stat, 'swapcached') ?? 0n) + (flatKeyedValue(stat, 'zswap') ?? 0n);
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
