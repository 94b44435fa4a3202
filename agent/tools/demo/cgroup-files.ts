import { type MemoryUsage, PAGE_BYTES, type ReclaimCounters, wholePages } from './memory-usage.ts';

/** One cgroup of a fake node. Its counters include those of the cgroups below it, as the kernel's do. */
export interface FakeCgroup {
  /** The cgroup's path, relative to the cgroup2 mount. */
  readonly cgroup: string;
  readonly usage: MemoryUsage;
  readonly maxBytes: bigint | null;
  /** The kubelet sets memory.oom.group and disables swap on a container's cgroup. */
  readonly isContainer: boolean;
  /** Processes in the cgroup itself; only leaves have any. */
  readonly processIds: readonly number[];
  /** The number of tasks in this cgroup and its descendants. */
  readonly tasks: number;
}

/** The files that the agent writes; rebuilding a fake node preserves them. */
export const LIMIT_FILES = ['memory.min', 'memory.low', 'memory.high'] as const;

const CONTROLLERS = 'cpuset cpu io memory hugetlb pids rdma misc\n';
const NO_PRESSURE =
  'some avg10=0.00 avg60=0.00 avg300=0.00 total=0\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=0\n';

/** The files of a non-root cgroup with their contents, as Linux 6.1 shows them just after the cgroup is created. */
export function cgroupFiles(cgroup: FakeCgroup): ReadonlyMap<string, string> {
  const { usage, maxBytes, isContainer, processIds, tasks } = cgroup;
  return new Map([
    ['cgroup.controllers', CONTROLLERS],
    ['cgroup.events', `populated ${tasks > 0 ? 1 : 0}\nfrozen 0\n`],
    ['cgroup.freeze', '0\n'],
    ['cgroup.kill', ''],
    ['cgroup.procs', processIds.map((processId) => `${processId}\n`).join('')],
    // A cgroup with processes cannot enable controllers for children.
    ['cgroup.subtree_control', processIds.length > 0 ? '' : CONTROLLERS],
    ['cgroup.type', 'domain\n'],
    ['memory.current', `${usage.currentBytes}\n`],
    ['memory.events', eventsText(usage.reclaims)],
    ['memory.events.local', eventsText(isContainer ? usage.reclaims : undefined)],
    ['memory.high', 'max\n'],
    ['memory.low', '0\n'],
    ['memory.max', maxBytes === null ? 'max\n' : `${wholePages(maxBytes)}\n`],
    ['memory.min', '0\n'],
    ['memory.oom.group', isContainer ? '1\n' : '0\n'],
    ['memory.peak', `${usage.currentBytes}\n`],
    ['memory.pressure', NO_PRESSURE],
    ['memory.reclaim', ''],
    ['memory.stat', memoryStatText(usage)],
    ['memory.swap.current', '0\n'],
    ['memory.swap.events', 'high 0\nmax 0\nfail 0\n'],
    ['memory.swap.high', 'max\n'],
    ['memory.swap.max', isContainer ? '0\n' : 'max\n'],
    ['pids.current', `${tasks}\n`],
    ['pids.max', 'max\n'],
  ]);
}

function eventsText(reclaims: ReclaimCounters | undefined): string {
  const { lowEvents = 0n, highEvents = 0n, maxEvents = 0n } = reclaims ?? {};
  return `low ${lowEvents}\nhigh ${highEvents}\nmax ${maxEvents}\noom 0\noom_kill 0\noom_group_kill 0\n`;
}

/** The files of the root cgroup, which has neither limits nor memory.current. */
export function rootCgroupFiles(usage: MemoryUsage): ReadonlyMap<string, string> {
  return new Map([
    ['cgroup.controllers', CONTROLLERS],
    ['cgroup.procs', ''],
    ['cgroup.subtree_control', CONTROLLERS],
    ['memory.pressure', NO_PRESSURE],
    ['memory.reclaim', ''],
    ['memory.stat', memoryStatText(usage)],
  ]);
}

/** Every key of memory.stat on a 6.1 kernel, in its order. */
const KEYS = [
  ...['anon', 'file', 'kernel', 'kernel_stack', 'pagetables', 'sec_pagetables', 'percpu', 'sock', 'vmalloc'],
  ...['shmem', 'zswap', 'zswapped', 'file_mapped', 'file_dirty', 'file_writeback', 'swapcached', 'anon_thp'],
  ...['file_thp', 'shmem_thp', 'inactive_anon', 'active_anon', 'inactive_file', 'active_file', 'unevictable'],
  ...['slab_reclaimable', 'slab_unreclaimable', 'slab', 'workingset_refault_anon', 'workingset_refault_file'],
  ...['workingset_activate_anon', 'workingset_activate_file', 'workingset_restore_anon'],
  ...['workingset_restore_file', 'workingset_nodereclaim', 'pgscan', 'pgsteal', 'pgscan_kswapd'],
  ...['pgscan_direct', 'pgsteal_kswapd', 'pgsteal_direct', 'pgfault', 'pgmajfault', 'pgrefill', 'pgactivate'],
  ...['pgdeactivate', 'pglazyfree', 'pglazyfreed', 'zswpin', 'zswpout', 'thp_fault_alloc'],
  'thp_collapse_alloc',
] as const;

/** memory.stat of a cgroup with this usage: all keys of Linux 6.1 in the kernel's order, amounts in bytes. */
export function memoryStatText(usage: MemoryUsage): string {
  const { anonBytes, fileBytes, inactiveFileBytes } = usage;
  const kernel = usage.currentBytes - anonBytes - fileBytes;
  const reclaimable = kernel / 2n;
  const unreclaimable = kernel / 8n;
  const stacks = wholeQuarter(kernel);
  const reclaimedPages = usage.reclaims?.pages ?? 0n;
  const values = new Map<string, bigint>([
    ['anon', anonBytes],
    ['file', fileBytes],
    ['kernel', kernel],
    ['kernel_stack', stacks],
    ['pagetables', stacks],
    ['file_mapped', wholeQuarter(fileBytes)],
    ['inactive_anon', anonBytes],
    ['inactive_file', inactiveFileBytes],
    ['active_file', fileBytes - inactiveFileBytes],
    ['slab_reclaimable', reclaimable],
    ['slab_unreclaimable', unreclaimable],
    ['slab', reclaimable + unreclaimable],
    ['workingset_refault_file', usage.reclaims?.refaultedPages ?? 0n],
    ['pgscan', reclaimedPages],
    ['pgsteal', reclaimedPages],
    ['pgfault', (anonBytes / PAGE_BYTES) * 3n],
    ['pgmajfault', fileBytes / (PAGE_BYTES * 64n)],
  ]);
  return KEYS.map((key) => `${key} ${values.get(key) ?? 0n}\n`).join('');
}

function wholeQuarter(bytes: bigint): bigint {
  const share = bytes / 4n;
  return share - (share % PAGE_BYTES);
}
