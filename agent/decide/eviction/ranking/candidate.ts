import { overrideOf } from '#agent/decide/overrides/resolve.ts';
import { effectiveGroup, type GroupRules, rankingPriority } from '#agent/decide/pods/group-priority.ts';
import { hasUnresolvedClass } from '#agent/decide/pods/priority.ts';
import { freeableSlabBytes, type MemoryAccounting } from '#agent/decide/signals/accounting.ts';
import { measuredUsage, requestFor, starvedResource, storageRequest } from '#agent/decide/signals/usage.ts';
import type { MakeRoomFor, PromotionReason } from '#agent/model/eviction.ts';
import type { FilesystemLayout } from '#agent/model/node.ts';
import type { GroupPriority, Pod, PodUsage, UsageByUid } from '#agent/model/pod.ts';
import type { OverrideSettings } from '#config/nodeqos/overrides.ts';
import type { Signal } from '#config/signal.ts';

export interface RankingRules extends GroupRules {
  readonly signal: Signal;
  readonly layout: FilesystemLayout;
  readonly accounting?: MemoryAccounting;
  readonly overrides?: OverrideSettings;
  /** The release that `--compat kubelet` reproduces; absent if it is unknown. */
  readonly kubeletMinor?: number;
}

/** A pod with the values that determine its rank. */
export interface RankedCandidate {
  readonly pod: Pod;
  /** The usage of the starved resource; undefined if it was not measured. */
  readonly usage: bigint | undefined;
  /** Undefined for PIDs, and 0 for inodes. */
  readonly request: bigint | undefined;
  readonly exceeds: boolean;
  /** The priority of the pod's PodGroup if it has one and eviction.groups uses it; otherwise the pod's own. */
  readonly priority: number;
  /** The pod's PriorityClass was not found. The pod then ranks as if it had the highest priority, although `priority` is 0. */
  readonly isPriorityUnknown?: true;
  /** The pod's group; absent if it has none, or if eviction.groups ignores groups. */
  readonly group?: GroupPriority;
  /** The reclaimable page cache in the pod's working set; undefined if not measured or not a memory signal. */
  readonly pageCache?: bigint;
  /** The reclaimable slab in the pod's working set, such as dentry and inode caches. */
  readonly reclaimableSlabBytes?: bigint;
  readonly hugetlbBytes?: bigint;
  /** The pod's memory in swap; undefined if not measured. */
  readonly swapBytes?: bigint;
  /** The number of processes, if `usage` counts threads; null if it is unknown. */
  readonly processCount?: bigint | null;
  /** Why the pod was moved to the front of the ranking, as by `evict: first`; absent if it was not. */
  readonly firstBecause?: string;
  readonly firstBy?: PromotionReason;
  readonly roomFor?: MakeRoomFor;
  /** Usage minus the request, which orders pods of equal priority; 0 if unmeasured. */
  readonly over: bigint;
}

export function candidateOf(pod: Pod, usageByUid: UsageByUid, rules: RankingRules): RankedCandidate {
  const podUsage = pod.cgroupUid === undefined ? undefined : usageByUid.get(pod.cgroupUid);
  const usage = measuredUsage(podUsage, rules);
  const request = requestFor(pod, rules.signal, rules.compat, rules.kubeletMinor);
  const group = effectiveGroup(pod, rules);
  const exceeds = usage !== undefined && request !== undefined && usage > request;
  return {
    pod,
    ...priorityFields(pod, rules),
    group,
    usage,
    ...pageCacheOf(podUsage, rules),
    reclaimableSlabBytes: podUsage && freeableSlabBytes(podUsage, rules.accounting),
    hugetlbBytes: podUsage?.hugetlbBytes,
    swapBytes: podUsage?.swapBytes,
    ...processesOf(podUsage, rules),
    request,
    exceeds,
    ...(exceeds ? promotionOf(pod, podUsage, rules) : {}),
    over: usage === undefined ? 0n : usage - (subtracted(pod, rules) ?? request ?? 0n),
  };
}

/** Whether the pod is known to use no more than its request; never true for PIDs, which have no request. */
export function isWithinRequest({ usage, request, exceeds }: RankedCandidate): boolean {
  return usage !== undefined && request !== undefined && !exceeds;
}

/** Whether the pod ranks first because its growth is behind the shortage. */
export function isGrowingPod({ firstBy }: RankedCandidate): boolean {
  return firstBy === 'growth';
}

function promotionOf(
  pod: Pod,
  usage: PodUsage | undefined,
  { compat, overrides, signal }: RankingRules,
): Pick<RankedCandidate, 'firstBecause' | 'firstBy'> {
  if (usage?.isStuck === true && starvedResource(signal) === 'memory')
    return { firstBecause: 'it is stuck at memory.high', firstBy: 'stuck' };
  const evict = compat === 'kubelet' ? undefined : overrideOf(pod, 'evict', overrides);
  if (evict?.value !== 'first') return {};
  return {
    firstBecause: `${evict.source} is set to first`,
    firstBy: evict.bounds === undefined ? 'rule' : 'annotation',
  };
}

function priorityFields(
  pod: Pod,
  rules: RankingRules,
): Pick<RankedCandidate, 'priority' | 'isPriorityUnknown'> {
  const priority = rankingPriority(pod, rules);
  const group = effectiveGroup(pod, rules);
  const isKnownByGroup = group !== undefined && group.missingClass === undefined;
  const isUnknown = rules.compat === 'nodeqos' && hasUnresolvedClass(pod) && !isKnownByGroup;
  return isUnknown ? { priority, isPriorityUnknown: true } : { priority };
}

function processesOf(
  podUsage: PodUsage | undefined,
  { signal, compat }: RankingRules,
): Pick<RankedCandidate, 'processCount'> {
  const countsTasks =
    starvedResource(signal) === 'pids' && compat === 'nodeqos' && podUsage?.taskCount !== undefined;
  return countsTasks ? { processCount: podUsage.processCount ?? null } : {};
}

/** The pod's active page cache, for memory signals only. It is part of the working set, although the kernel can reclaim it. */
function pageCacheOf(usage: PodUsage | undefined, { signal }: RankingRules): { readonly pageCache?: bigint } {
  const activeFileBytes = usage?.activeFileBytes;
  return activeFileBytes === undefined || starvedResource(signal) !== 'memory'
    ? {}
    : { pageCache: activeFileBytes };
}

/**
 * Reproduces a kubelet bug under `--compat kubelet`: when ranking by inodes, the kubelet subtracts the pod's ephemeral-storage
 * request, in bytes, from its inode count. Returns that request, or undefined where the bug does not apply.
 */
function subtracted(pod: Pod, rules: RankingRules): bigint | undefined {
  const isKubeletBug = rules.compat === 'kubelet' && starvedResource(rules.signal) === 'inodes';
  return isKubeletBug ? storageRequest(pod, rules.compat, rules.kubeletMinor) : undefined;
}
