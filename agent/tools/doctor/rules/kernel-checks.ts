import { lruConsequence, lruRemedy } from '#agent/decide/memory-qos/lru-leak.ts';
import { HOST_RECLAIM_WARNING, isExposedToHostReclaim } from '#agent/decide/node/exposed-node.ts';
import { humanBytes } from '#agent/text/human.ts';
import {
  firstFixedRelease,
  hasKernelFault,
  isAtLeast,
  type KernelVersion,
  kernelVersion,
} from '#cgroup/kernel-fixes.ts';
import { type DoctorCheck, ok, onlyOnNode, problem, type Subject, skipped } from './check.ts';
import type { DoctorFacts, KernelFacts, NodeqosFacts } from './facts.ts';

const group = 'kernel' as const;
const RELEASE: Subject = { id: 'kernel-release', group, title: 'Kernel' };
const MEMORY: Subject = { id: 'memory-capacity', group, title: 'Memory' };
const CONTAINER: Subject = { id: 'node-container', group, title: 'Node in a container' };
const PAGE_SIZE: Subject = { id: 'page-size', group, title: 'Page size' };
const LRU: Subject = { id: 'lru', group, title: 'LRU' };
const MIN_TTL: Subject = { id: 'lru-min-ttl', group, title: 'Minimum age of page cache' };
const REFAULTS: Subject = { id: 'refault-counts', group, title: 'Refault counts' };
const SWAP: Subject = { id: 'swap', group, title: 'Swap' };
const PIDFD: Subject = { id: 'pidfd', group, title: 'pidfd' };

/** The first version with the cgroup v2 features that nodeqos needs: oom_kill in memory.events, and the freezer. */
const OLDEST: KernelVersion = [5, 2];
/** The kernels every nodeqos version is tested on. */
const TESTED: readonly KernelVersion[] = [
  [6, 1],
  [6, 12],
];

/** Checks the kernel's version and its features other than cgroups. */
export function kernelChecks({ kernel, own, root }: DoctorFacts): readonly DoctorCheck[] {
  return [
    releaseCheck(kernel),
    memoryCheck(kernel),
    ...containerChecks(kernel, own),
    pageSizeCheck(kernel),
    ...lruChecks(kernel, own),
    ...minTtlChecks(kernel),
    ...refaultChecks(kernel),
    swapCheck(kernel, own),
    pidfdCheck(kernel, own.nativeError !== undefined, root.kind === 'host'),
  ];
}

function releaseCheck({ release }: KernelFacts): DoctorCheck {
  const version = kernelVersion(release);
  if (release === undefined || version === undefined) {
    const found =
      release === undefined ? 'its release cannot be read' : `the release ${release} is not a version`;
    return problem(RELEASE, 'not-known', found, {
      consequence: 'the behaviour of memory.high, memory.min and memory.low depends on the kernel version',
      remedy: 'make /proc/sys/kernel/osrelease readable',
    });
  }
  if (!isAtLeast(version, OLDEST)) {
    return problem(RELEASE, 'missing', `${release} is too old`, {
      consequence: 'cgroup v2 has no freezer and its memory controller is too old for nodeqos',
      remedy: 'use kernel 5.9 or newer; 6.1 or newer is better',
    });
  }
  if (hasKernelFault(release, 'endlessThrottling') === true) {
    return problem(RELEASE, 'warning', `${release} is older than 5.9`, {
      consequence: 'a process over memory.high can be throttled forever without being killed',
      remedy:
        'use kernel 5.9 or newer; until then, set no throttling factor for the kubelet or in nodeqos.yaml',
    });
  }
  const isTested = TESTED.some(([major, minor]) => major === version[0] && minor === version[1]);
  const known = isTested
    ? 'memory.high, min and low were tested on this version'
    : 'memory.high, min and low were tested on 6.1 and 6.12';
  return ok(RELEASE, `${release}; ${known}`);
}

function memoryCheck({ memoryCapacityBytes }: KernelFacts): DoctorCheck {
  return memoryCapacityBytes === undefined
    ? problem(MEMORY, 'missing', 'the capacity is not known: proc/meminfo has no MemTotal that can be read', {
        consequence:
          'memory.high of containers without a limit, and every threshold in percent, are derived from it',
        remedy: 'give --memory-capacity Q or --node FILE, or make /proc/meminfo readable',
      })
    : ok(MEMORY, humanBytes(memoryCapacityBytes));
}

/** Checks a node that is itself a container; other nodes get no check. */
function containerChecks(
  { nesting, memoryCapacityBytes = 0n }: KernelFacts,
  own: NodeqosFacts,
): readonly DoctorCheck[] {
  if (nesting === undefined) return [];
  if (own.policy.protects && isExposedToHostReclaim(nesting))
    return [problem(CONTAINER, 'warning', HOST_RECLAIM_WARNING.found, HOST_RECLAIM_WARNING)];
  const { limitBytes } = nesting;
  if (limitBytes === undefined) return [ok(CONTAINER, 'it shows no memory limit')];
  const found = `it has a memory limit of ${humanBytes(limitBytes)}`;
  // A capacity within 3% of the limit means that the kubelet already sees the limit as its MemTotal.
  if (own.settings.eviction.availability === 'honest' || limitBytes * 103n >= memoryCapacityBytes * 100n)
    return [ok(CONTAINER, found)];
  return [
    problem(
      CONTAINER,
      'warning',
      `${found}, and the kubelet counts with ${humanBytes(memoryCapacityBytes)}`,
      {
        consequence: "the kernel's OOM killer can come before a threshold of memory.available",
        remedy: 'set profile: protect, or eviction.availability: honest, which count under the limit',
      },
    ),
  ];
}

function pageSizeCheck({ pageSizeBytes }: KernelFacts): DoctorCheck {
  return pageSizeBytes === undefined
    ? skipped(PAGE_SIZE, '4096 bytes are assumed', {
        consequence:
          'the kernel rounds limits to whole pages, so with a wrong page size nodeqos would keep rewriting the same values',
        remedy: 'give --page-size N if the node has a different page size (getconf PAGESIZE)',
      })
    : ok(PAGE_SIZE, `${pageSizeBytes} bytes`);
}

/** The LRU mode is unknown under a root without /sys, which then gets no check. */
function lruChecks({ lru, release }: KernelFacts, own: NodeqosFacts): readonly DoctorCheck[] {
  if (lru === undefined) return [];
  const found = `${lru}: ${lruConsequence({ lru, kernelRelease: release })}`;
  const { lruLeak, areServicesProtected = false } = own;
  if (lruLeak === undefined) return [ok(LRU, found)];
  return [
    problem(LRU, 'warning', `${found}, and no memory is kept free because ${lruLeak.because}`, {
      consequence: 'a pod that reads or writes many files can push out the page cache of protected pods',
      remedy: lruRemedy(lruLeak, areServicesProtected),
    }),
  ];
}

/** Warns if lru_gen/min_ttl_ms is set. It has no effect under the classic LRU (kernel: admin-guide/mm/multigen_lru.rst). */
function minTtlChecks({ lru, lruMinTtlMs = 0n }: KernelFacts): readonly DoctorCheck[] {
  if (lru !== 'multi-generational' || lruMinTtlMs === 0n) return [];
  return [
    problem(MIN_TTL, 'warning', `lru_gen/min_ttl_ms is ${lruMinTtlMs}`, {
      consequence: `on a full node, the kernel OOM-kills a process rather than reclaim page cache that was used in the last ${lruMinTtlMs} ms`,
      remedy:
        "unless you want that, write 0 to /sys/kernel/mm/lru_gen/min_ttl_ms, and remove the setting from the node's configuration",
    }),
  ];
}

function refaultChecks({ lru, release }: KernelFacts): readonly DoctorCheck[] {
  if (lru !== 'multi-generational' || hasKernelFault(release, 'missedRefaults') !== true) return [];
  const found = `the multi-generational LRU of Linux ${release ?? ''} counts far too few refaults`;
  return [
    problem(REFAULTS, 'warning', found, {
      consequence:
        'nodeqos misses most rereads, so the verdict on protection and a dry run understate losses, and the agent may reclaim page cache that is in use beyond a request',
      remedy: `use Linux ${firstFixedRelease('missedRefaults')} or newer; until then, do not rely on a report of no rereads`,
    }),
  ];
}

function swapCheck({ swapTotalBytes }: KernelFacts, own: NodeqosFacts): DoctorCheck {
  if (swapTotalBytes === undefined) {
    return skipped(SWAP, 'proc/meminfo has no SwapTotal', {
      consequence:
        'without swap, the kernel can only reclaim page cache at memory.high, and slows the process down once that is gone',
      remedy: 'look at SwapTotal in /proc/meminfo on the node',
    });
  }
  if (swapTotalBytes > 0n && own.ignoresUsableSwap === true) {
    return problem(
      SWAP,
      'warning',
      `${humanBytes(swapTotalBytes)}, which pods may use and evictions do not count`,
      {
        consequence: 'a pod can be evicted before the kernel has swapped anything',
        remedy: 'set eviction.swap: count in nodeqos.yaml',
      },
    );
  }
  const withoutSwap =
    'at memory.high the kernel reclaims page cache, and slows down a process that has none left';
  if (swapTotalBytes === 0n) return ok(SWAP, `none: ${withoutSwap}`);
  const size = humanBytes(swapTotalBytes);
  return own.podsMaySwap === true
    ? ok(SWAP, `${size}: memory.high moves anonymous memory there, in the containers that may swap`)
    : ok(SWAP, `${size}, which pods cannot use under NoSwap: ${withoutSwap}`);
}

function pidfdCheck({ pidfd }: KernelFacts, hasNoNative: boolean, isHost: boolean): DoctorCheck {
  if (pidfd === 'works') return ok(PIDFD, 'pidfd_open works');
  const consequence = 'without pidfds, processes are signalled by PID, as listed in their frozen cgroup';
  if (pidfd !== undefined) {
    return problem(PIDFD, 'missing', `pidfd_open is refused (${pidfd.code})`, {
      consequence,
      remedy: 'use kernel 5.3 or newer; in a container, let its seccomp profile pass pidfd_open',
    });
  }
  return hasNoNative && isHost
    ? problem(PIDFD, 'missing', 'unavailable without the native module', {
        consequence,
        remedy: 'install the nodeqos package, or install the koffi library next to nodeqos',
      })
    : onlyOnNode(PIDFD, consequence);
}
