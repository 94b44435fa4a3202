import type { Signal } from '../../../../config/signal.ts';
import type { FilesystemLayout } from '../../../model/node.ts';
import type { GroupPriority, Pod, PodUsage, UsageByUid } from '../../../model/pod.ts';
import { effectiveGroup, rankingPriority } from '../../pods/group-priority.ts';
import { hasUnresolvedClass } from '../../pods/priority.ts';
import type { Compatibility } from '../../pods/resources.ts';
import { measuredUsage, requestFor, starvedResource, storageRequest } from '../signals/usage.ts';
import { type EligibilityRules, exclusionOf } from './eligibility.ts';

/** What a ranking goes by. */
export interface RankingRules extends EligibilityRules {
  readonly signal: Signal;
  readonly layout: FilesystemLayout;
  readonly compat: Compatibility;
}

/** A pod with the numbers that decide its place. */
export interface Candidate {
  readonly pod: Pod;
  /** That of its group where groups count and it is in one. */
  readonly priority: number;
  /** Its class could not be resolved, so `priority` is a guess; absent in the kubelet's mode, which takes 0. */
  readonly isPriorityUnknown?: true;
  /** Absent where groups do not count, or it is in none. */
  readonly group?: GroupPriority;
  /** undefined: not measured. */
  readonly usage: bigint | undefined;
  /** How much of a usage of memory is page cache that the kernel can take back; undefined: not measured, or not of memory. */
  readonly pageCache?: bigint;
  /** How many processes the process IDs of `usage` belong to, where those include threads; null: not known. */
  readonly processCount?: bigint | null;
  /** undefined: nobody can request it. */
  readonly request: bigint | undefined;
  readonly exceeds: boolean;
  /** What the last comparator goes by; 0 where nothing was measured. */
  readonly over: bigint;
}

/** The numbers of one pod under a signal; usage goes by the cgroup's UID. */
export function candidateOf(pod: Pod, usageByUid: UsageByUid, rules: RankingRules): Candidate {
  const podUsage = pod.cgroupUid === undefined ? undefined : usageByUid.get(pod.cgroupUid);
  const usage = measuredUsage(podUsage, rules);
  const request = requestFor(pod, rules.signal, rules.compat);
  const group = effectiveGroup(pod, rules);
  return {
    pod,
    ...priorityFields(pod, rules),
    ...(group === undefined ? {} : { group }),
    usage,
    ...pageCacheOf(podUsage, rules),
    ...processesOf(podUsage, rules),
    request,
    exceeds: usage !== undefined && request !== undefined && usage > request,
    over: usage === undefined ? 0n : usage - (subtracted(pod, rules) ?? request ?? 0n),
  };
}

/** Whether it is known to use no more than it requests; never so for PIDs, which nobody can request. */
export function isWithinRequest({ usage, request, exceeds }: Candidate): boolean {
  return usage !== undefined && request !== undefined && !exceeds;
}

/** Why a candidate may not be evicted, as the rest of "passed over: "; undefined where it may. */
export function candidateExclusion(candidate: Candidate, rules: RankingRules): string | undefined {
  const isSpared =
    rules.withinRequests === 'never' && rules.compat !== 'kubelet' && isWithinRequest(candidate);
  return (
    exclusionOf(candidate.pod, candidate.usage !== undefined, rules) ??
    (isSpared ? 'eviction.withinRequests is never' : undefined)
  );
}

/** A priority that the pod has from its group is known, whatever class the pod names. */
function priorityFields(pod: Pod, rules: RankingRules): Pick<Candidate, 'priority' | 'isPriorityUnknown'> {
  const priority = rankingPriority(pod, rules);
  const isUnknown = rules.compat === 'nodeqos' && priority === 0 && hasUnresolvedClass(pod);
  return isUnknown ? { priority, isPriorityUnknown: true } : { priority };
}

function processesOf(
  podUsage: PodUsage | undefined,
  { signal, compat }: RankingRules,
): Pick<Candidate, 'processCount'> {
  const countsTasks =
    starvedResource(signal) === 'pids' && compat === 'nodeqos' && podUsage?.taskCount !== undefined;
  return countsTasks ? { processCount: podUsage.processCount ?? null } : {};
}

/** Active page cache: in the kubelet's number, and given back all the same when somebody else needs it. */
function pageCacheOf(usage: PodUsage | undefined, { signal }: RankingRules): { readonly pageCache?: bigint } {
  const activeFileBytes = usage?.activeFileBytes;
  return activeFileBytes === undefined || starvedResource(signal) !== 'memory'
    ? {}
    : { pageCache: activeFileBytes };
}

/** The kubelet takes a request of bytes from a number of inodes. */
function subtracted(pod: Pod, rules: RankingRules): bigint | undefined {
  const isFault = rules.compat === 'kubelet' && starvedResource(rules.signal) === 'inodes';
  return isFault ? storageRequest(pod, rules.compat) : undefined;
}
