// Turns the eviction queue into the entries that commands and records show.

import { isCritical, podName } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import { type StarvedResource, starvedResource } from '#agent/decide/signals/usage.ts';
import type { EvictionCandidate } from '#agent/model/eviction.ts';
import type { QosClass } from '#agent/model/pod.ts';
import { counted, humanBytes, ordinal } from '#agent/text/human.ts';
import { MIB } from '#config/numbers/bytes.ts';
import type { QueueEntry } from '../verdict/context.ts';
import type { SkipReason } from '../verdict/reasons.ts';
import { skipLabel, skipText } from '../verdict/reasons.ts';
import type { RankedCandidate, RankingRules } from './candidate.ts';

/** One pod in the output of `nodeqos rank`. Amounts are bytes or counts; null if unmeasured or not applicable. */
export interface RankedPod extends EvictionCandidate {
  /** 1-based, including skipped pods. */
  readonly rank: number;
  readonly qosClass: QosClass;
  readonly exceedsRequest: boolean | null;
  readonly critical: boolean;
  readonly reason: SkipReason['kind'] | null;
}

/**
 * Builds an entry for each pod in `queue`, explaining its rank or why it is skipped. `isBlocked` means that no pod can be evicted
 * at present, so pods are described as "in line" rather than "to be evicted".
 */
export function rankingEntries(
  queue: readonly QueueEntry[],
  rules: RankingRules,
  isBlocked = false,
): readonly RankedPod[] {
  let position = 0;
  return queue.map((entry, index) => {
    const grounds = groundsOf(entry, rules);
    if (entry.skipReason !== undefined) return rankedPod(entry, index + 1, rules, grounds);
    position += 1;
    return rankedPod(
      entry,
      index + 1,
      rules,
      `${grounds}; ${ordinal(position)} ${isBlocked ? 'in line' : 'to be evicted'}`,
    );
  });
}

/**
 * The ranking for an eviction's record. If other pods rank before the victim, its entry gives its position and names the first
 * skipped pod.
 */
export function rankingWithVictimExplained(
  queue: readonly QueueEntry[],
  position: number,
  rules: RankingRules,
): readonly RankedPod[] {
  const entries = rankingEntries(queue, rules);
  const victim = queue[position];
  if (victim === undefined || position === 0) return entries;
  const why = `${groundsOf(victim, rules)}; ${ordinal(position + 1)} in the ranking${skippedAheadText(queue.slice(0, position))}`;
  return entries.with(position, rankedPod(victim, position + 1, rules, why));
}

function skippedAheadText(ahead: readonly QueueEntry[]): string {
  const [first, ...others] = ahead.flatMap(({ candidate, skipReason }) =>
    skipReason === undefined ? [] : `${podName(candidate.pod)} (${skipLabel(skipReason)})`,
  );
  if (first === undefined) return '';
  return `, after skipping ${first}${others.length === 0 ? '' : ` and ${others.length} more`}`;
}

/** Explains why a pod has its rank or is skipped, without stating its position. */
export function groundsOf({ candidate, skipReason }: QueueEntry, rules: RankingRules): string {
  return skipReason === undefined ? rankReason(candidate, rules) : skippedText(candidate, rules, skipReason);
}

function rankedPod(
  { candidate, skipReason }: QueueEntry,
  rank: number,
  rules: RankingRules,
  why: string,
): RankedPod {
  const { pod, usage, request, firstBecause, firstBy, roomFor, isPriorityUnknown } = candidate;
  const pageCacheBytes =
    rules.accounting?.availability === 'honest'
      ? undefined
      : dominantPart(candidate.pageCache ?? 0n, usage ?? 0n);
  const hasExcess = usage !== undefined && request !== undefined;
  return {
    rank,
    namespace: pod.namespace,
    name: pod.name,
    uid: pod.uid ?? null,
    qosClass: qosClassInForce(pod),
    priority: candidate.priority,
    ...groupFields(candidate),
    usage: usage ?? null,
    request: request ?? null,
    exceedsRequest: hasExcess ? candidate.exceeds : null,
    overRequest: hasExcess ? candidate.over : null,
    firstBecause,
    firstBy,
    roomFor: roomFor && { pod: podName(roomFor.pod), reason: roomFor.reason },
    isPriorityUnknown,
    pageCacheBytes,
    critical: isCritical(pod),
    evictable: skipReason === undefined,
    reason: skipReason?.kind ?? null,
    why,
  };
}

function groupFields({ pod, group }: RankedCandidate): Pick<RankedPod, 'group' | 'ownPriority'> {
  return group === undefined ? {} : { group: group.name, ownPriority: priorityOf(pod) };
}

function rankReason(candidate: RankedCandidate, rules: RankingRules): string {
  const promotion = candidate.firstBecause === undefined ? '' : `; ${candidate.firstBecause}`;
  return `${consumptionText(candidate, rules)}${promotion}; ${priorityText(candidate)}`;
}

/** Explains why a pod is skipped, with its usage. "unmeasured" is not repeated when it is the reason itself. */
function skippedText(candidate: RankedCandidate, rules: RankingRules, skipReason: SkipReason): string {
  const isUnmeasured = candidate.usage === undefined;
  const numbers = isUnmeasured ? 'unmeasured' : consumptionText(candidate, rules);
  const known = skipReason.kind === 'unmeasured' ? [] : [numbers];
  return [`skipped: ${skipText(skipReason)}`, ...known, priorityText(candidate)].join('; ');
}

/**
 * Describes the pod's priority. For a pod in a PodGroup it gives both the group's and the pod's own, since the ranking uses the
 * former but the pod spec shows the latter.
 */
function priorityText({ pod, priority, isPriorityUnknown, group }: RankedCandidate): string {
  if (isPriorityUnknown === true) {
    return `priority unknown (class ${pod.priorityClassName ?? ''}), which ranks after every known one`;
  }
  return group === undefined
    ? `priority ${priority}`
    : `priority ${priority} of its group ${group.root} (its own is ${priorityOf(pod)})`;
}

export function consumptionText(candidate: RankedCandidate, rules: RankingRules): string {
  const resource = starvedResource(rules.signal);
  const { usage, request } = candidate;
  if (usage === undefined) return unmeasured(resource);
  switch (resource) {
    case 'pids':
      return `runs ${processesText(usage, candidate)}`;
    case 'inodes':
      return `uses ${counted(usage, 'inode', 'inodes')}${inodeBugText(candidate)}`;
    case 'memory':
      return `uses ${humanBytes(usage)}${cacheText(usage, candidate, rules)}${swapText(candidate, rules)}${comparison(usage, request ?? 0n)}`;
    case 'disk':
      return `uses ${humanBytes(usage)} of disk${comparison(usage, request ?? 0n)}`;
  }
}

function processesText(usage: bigint, { processCount = usage }: RankedCandidate): string {
  const threads = counted(usage, 'thread', 'threads');
  if (processCount === null) return threads;
  const processes = counted(processCount, 'process', 'processes');
  return processCount === usage ? processes : `${threads} in ${processes}`;
}

/** Describes where a pod without statistics ranks. For PIDs, priority is compared first, so it leads only within its priority. */
function unmeasured(resource: StarvedResource): string {
  switch (resource) {
    case 'pids':
      return 'has no usage statistics, so it ranks first within its priority';
    case 'memory':
    case 'disk':
    case 'inodes':
      return 'has no usage statistics, and such pods rank before all others';
  }
}

function comparison(usage: bigint, request: bigint): string {
  if (request === 0n) return usage === 0n ? ' and requests none' : ' and has no request';
  if (usage > request) return `, ${humanBytes(usage - request)} over its request of ${humanBytes(request)}`;
  if (usage === request) return ', which is exactly its request';
  return `, within its request of ${humanBytes(request)}`;
}

function dominantPart(bytes: bigint, usage: bigint): bigint | undefined {
  const part = bytes < usage ? bytes : usage;
  return part > 0n && part * 2n >= usage ? part : undefined;
}

/** A note such as "(600Mi of it reclaimable slab)" for a pod with a lot of page cache, slab or huge pages. */
export function cacheText(
  usage: bigint,
  candidate: RankedCandidate,
  { accounting, compat }: RankingRules,
): string {
  const { pod, pageCache = 0n, reclaimableSlabBytes = 0n, hugetlbBytes = 0n } = candidate;
  const isHonest = accounting?.availability === 'honest';
  const unless = qosClassInForce(pod) === 'Guaranteed' ? ' unless memory.min protects it' : '';
  const parts: readonly (readonly [bigint, string])[] = [
    [pageCache, isHonest ? 'active page cache' : `active page cache, which the kernel can reclaim${unless}`],
    [compat === 'kubelet' ? 0n : reclaimableSlabBytes, 'reclaimable slab'],
    [compat === 'kubelet' ? 0n : hugetlbBytes, 'huge pages'],
  ];
  const texts = parts.flatMap(([bytes, what]) => {
    if (isHonest) return bytes >= MIB && bytes * 10n >= usage ? [`${humanBytes(bytes)} of ${what}`] : [];
    const part = dominantPart(bytes, usage);
    return part === undefined ? [] : [`${humanBytes(part)} of it ${what}`];
  });
  // `eviction.availability: honest` leaves these out of the usage. Say so, since kubectl top shows a higher figure.
  return texts.length === 0 ? '' : ` (${isHonest ? 'not counting ' : ''}${texts.join(' and ')})`;
}

function swapText({ swapBytes = 0n }: RankedCandidate, { accounting }: RankingRules): string {
  if (swapBytes === 0n) return '';
  const swap = humanBytes(swapBytes);
  return accounting?.swap === 'count' ? ` (${swap} of it in swap)` : ` (not counting ${swap} in swap)`;
}

function inodeBugText(candidate: RankedCandidate): string {
  const taken = (candidate.usage ?? 0n) - candidate.over;
  return taken === 0n
    ? ''
    : `, from which the kubelet subtracts its storage request of ${humanBytes(taken)}, giving ${candidate.over}`;
}
