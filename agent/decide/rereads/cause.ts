// Works out why a container lost page cache. The kernel does not record the cause, so it is inferred from the container's usage
// and from the counters that rise together with `pgsteal`.

import type { Container, Pod } from '#agent/model/pod.ts';
import type {
  CacheTurnover,
  LedgerReading,
  LedgerSample,
  LimitEvents,
  LossCircumstances,
} from '#agent/model/rereads.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { memoryRequestBytes, podMemoryRequestBytes } from '../pods/resources.ts';
import { likelyCause, type RecentReclaimConditions, wasLowWeakened } from './conditions.ts';

/**
 * A loss this far below the request is tolerated. Reclaim works in batches, so it can overshoot a little even when protection
 * works.
 */
const MARGIN = { divisor: 10n, maxBytes: 32n * MIB } as const;
/**
 * The kernel counts a `max` event at once, but a small reclaim can reach memory.stat only with the next flush of its per-CPU counters,
 * which comes every two seconds.
 */
const LATE_COUNT = { withinMs: 4000, maxBytes: 8n * MIB } as const;
/** Smaller rereads are ignored, since nearly every container rereads a few pages. */
export const LEAST_REREAD_BYTES = MIB;

/** Facts about the interval between two readings, other than the container's counters. */
export interface ReclaimCauseContext {
  /** Whether the container's memory.low covers its request, and every cgroup above it has one. */
  readonly isLowWritten?: boolean;
  /** Absent outside an agent. */
  readonly conditions?: RecentReclaimConditions;
}

/** The page cache that a container lost between two readings, by cause, and the amount that it reread. */
export function cacheTurnoverBetween(
  before: LedgerReading,
  after: LedgerReading,
  context: ReclaimCauseContext = {},
): CacheTurnover {
  const { atMs, refaultedBytes } = after.latest;
  if (before.latest.lacksCounters || after.latest.lacksCounters)
    return { reclaimed: [], rereadBytes: 0n, atMs };
  return {
    reclaimed: reclaimByCause(before, after, context).filter(({ bytes }) => bytes > 0n),
    rereadBytes: refaultedBytes - before.latest.refaultedBytes,
    atMs,
  };
}

function reclaimByCause(
  before: LedgerReading,
  after: LedgerReading,
  context: ReclaimCauseContext,
): CacheTurnover['reclaimed'] {
  if (!wasReclaimed(before.latest, after.latest)) return [];
  const bytes = after.latest.reclaimedBytes - before.latest.reclaimedBytes;
  if (hasMet('maxEvents', before, after) || isCountedLate(before, bytes)) return [{ cause: 'limit', bytes }];
  if (hasMet('highEvents', before, after)) return [{ cause: 'throttled', bytes }];
  // Ignore reclaim at a limit inside the container: it is none of the four causes, and no protection could have prevented it.
  if (hasRisen(before.latest.nestedLimitEvents ?? 0n, after.latest.nestedLimitEvents)) return [];
  const withinBytes = hasStayedWithinRequest(before, after)
    ? bytes
    : estimatedLossBytes(before, after, bytes, context);
  const loss = withinBytes > 0n ? lossCircumstances(before, after, context) : undefined;
  return [
    { cause: 'beyond-request', bytes: bytes - withinBytes },
    { cause: 'within-request', bytes: withinBytes, loss },
  ];
}

/**
 * Checks the pod's events too. Its limit is the sum of its containers' but also covers the pause container, so the pod usually hits
 * its limit first.
 */
function hasMet(events: keyof LimitEvents, before: LedgerReading, after: LedgerReading): boolean {
  return (
    hasRisen(before.latest[events], after.latest[events]) ||
    hasRisen(before.podSample?.[events], after.podSample?.[events])
  );
}

/** The time of the last sample that found the container or its pod to have reached memory.max. */
export function limitMetAtMs(before: LedgerReading, after: LedgerReading): number | undefined {
  return hasMet('maxEvents', before, after) ? after.latest.atMs : before.limitMetAtMs;
}

/** Whether this reclaim can belong to `max` events that the earlier reading had already seen. */
function isCountedLate({ latest, limitMetAtMs: metAtMs = -Infinity }: LedgerReading, bytes: bigint): boolean {
  return bytes <= LATE_COUNT.maxBytes && latest.atMs - metAtMs <= LATE_COUNT.withinMs;
}

/**
 * Whether it is certain that the container was never beyond its request. `low` events do not matter then: the kernel counts none if
 * the container itself is asked to reclaim, or if its effective protection falls slightly short.
 */
function hasStayedWithinRequest(before: LedgerReading, after: LedgerReading): boolean {
  const requestBytes = lowerRequestBytes(before, after);
  return [before, after].every(
    ({ ceilingBytes }) => ceilingBytes !== undefined && ceilingBytes <= requestBytes,
  );
}

/**
 * The part of the reclaim that was within the request, for a container that may have been beyond it. Both LRUs count a `low` event
 * before they reclaim from a cgroup that is within its effective memory.low. So if that value equals the request, a container
 * without such events was over its request when it was reclaimed, whatever it has freed since.
 */
function estimatedLossBytes(
  before: LedgerReading,
  after: LedgerReading,
  reclaimedBytes: bigint,
  { isLowWritten = false, conditions }: ReclaimCauseContext,
): bigint {
  const [eventsBefore, eventsAfter] = [lowEvents(before), lowEvents(after)];
  const hasLowEvents = hasRisen(eventsBefore, eventsAfter);
  const isLowInFullEffect =
    isLowWritten && !(conditions !== undefined && wasLowWeakened(conditions, before.latest.atMs));
  const areEventsKnown = eventsBefore !== undefined && eventsAfter !== undefined;
  if (isLowInFullEffect && areEventsKnown && !hasLowEvents) return 0n;
  if (!hasLowEvents && hasReadAtUnknownRate(before, after.latest)) return 0n;
  const readBytes = greatest(
    hasDeletedFiles(before.latest, after.latest) ? reclaimedBytes : 0n,
    hasLowEvents ? 0n : estimatedReadBytes(before, after.latest),
  );
  return least(reclaimedBytes, gapBelowRequestBytes(before, after, reclaimedBytes - readBytes));
}

/** The time and likely cause of a loss in this interval; undefined unless an agent protects the container. */
function lossCircumstances(
  before: LedgerReading,
  after: LedgerReading,
  { conditions }: ReclaimCauseContext,
): LossCircumstances | undefined {
  if (conditions === undefined || !isUnderProtection(after)) return undefined;
  return {
    lostAt: new Date(conditions.latest.wallMs).toISOString(),
    cause: likelyCause(conditions, before.latest.atMs, hasRisen(lowEvents(before), lowEvents(after))),
  };
}

/** The `low` count of memory.events: the pod's if the container relies on a pod-level request, else the container's. */
function lowEvents({ latest, podSample }: LedgerReading): bigint | undefined {
  return podSample?.lowEvents ?? latest.lowEvents;
}

/**
 * Whether the container has deleted cached files. That hides how much it has read, so all of the reclaim may have been caused by
 * its own reads.
 */
function hasDeletedFiles(before: LedgerSample, after: LedgerSample): boolean {
  return addedCacheBytes(before, after) < -MARGIN.maxBytes;
}

/**
 * Whether the container has been reading since a sample that is too old for an estimate. It may then have been beyond its request
 * during all of the reclaim.
 */
function hasReadAtUnknownRate(before: LedgerReading, now: LedgerSample): boolean {
  return before.readBytesPerSecond === undefined && newCacheBytes(before.latest, now) > MARGIN.maxBytes;
}

/**
 * Estimates how much the container has read since its last sample. The kernel does not count what a cgroup adds to the page cache,
 * so this assumes the rate of the previous interval. That is only done for a container that was beyond its request. One that was
 * within it may just have finished warming up, and the estimate would hide its first loss.
 */
function estimatedReadBytes(before: LedgerReading, now: LedgerSample): bigint {
  const { latest, terms, readBytesPerSecond = 0 } = before;
  if (usageBytes(before) <= (terms?.requestBytes ?? 0n)) return 0n;
  return BigInt(Math.round((readBytesPerSecond * (now.atMs - latest.atMs)) / 1000));
}

/** How fast a container has added new page cache since an earlier sample, in bytes per second. A first sample counts as idle. */
export function readRateSince(earlier: LedgerSample | undefined, latest: LedgerSample): number {
  if (earlier === undefined || earlier.lacksCounters || earlier.atMs >= latest.atMs) return 0;
  return Math.max((Number(newCacheBytes(earlier, latest)) * 1000) / (latest.atMs - earlier.atMs), 0);
}

/** The page cache that the container has added, without its rereads. */
function newCacheBytes(before: LedgerSample, after: LedgerSample): bigint {
  return addedCacheBytes(before, after) - (after.refaultedBytes - before.refaultedBytes);
}

/** The page cache that the container has read or written, less what it has deleted. */
function addedCacheBytes(before: LedgerSample, after: LedgerSample): bigint {
  return after.cacheBytes - before.cacheBytes + after.reclaimedBytes - before.reclaimedBytes;
}

/**
 * How far reclaim has left the usage below the request, less the margin. `netReclaimBytes` is the reclaim less what the container
 * has read meanwhile. Memory that the container freed itself is not a loss.
 */
function gapBelowRequestBytes(before: LedgerReading, after: LedgerReading, netReclaimBytes: bigint): bigint {
  const requestBytes = lowerRequestBytes(before, after);
  const marginBytes = least(requestBytes / MARGIN.divisor, MARGIN.maxBytes);
  const allocated = ({ latest }: LedgerReading): bigint =>
    latest.anonBytes + latest.sharedBytes + latest.swapBytes;
  const freedBytes = greatest(allocated(before) - allocated(after), 0n);
  // A drop in usage beyond the reclaim is not a loss either: the container caused it, for example by deleting a file.
  const leftBytes = greatest(usageBytes(after) + freedBytes, usageBytes(before) - netReclaimBytes);
  return greatest(requestBytes - marginBytes - leftBytes, 0n);
}

function lowerRequestBytes(before: LedgerReading, after: LedgerReading): bigint {
  return least(before.terms?.requestBytes ?? 0n, after.terms?.requestBytes ?? 0n);
}

/** Whether an enforcing agent protected the container at the time of this reading. */
export function isUnderProtection({ terms }: LedgerReading): boolean {
  return terms?.isProtected === true;
}

export function wasReclaimed(before: LedgerSample, after: LedgerSample): boolean {
  return after.reclaimedBytes > before.reclaimedBytes;
}

/** Whether the container has no memory request of its own, but shares one that is declared for the whole pod. */
export function reliesOnPodRequest(pod: Pod, container: Container): boolean {
  return pod.podLevel?.requests.has('memory') === true && memoryRequestBytes(container) === 0n;
}

/** The request that a container's usage is compared with. */
export function coveringRequestBytes(pod: Pod, container: Container): bigint {
  return reliesOnPodRequest(pod, container) ? podMemoryRequestBytes(pod) : memoryRequestBytes(container);
}

/** Memory usage without huge pages, which are requested separately. */
function usageBytes({ latest, podSample }: LedgerReading): bigint {
  return podSample?.usageBytes ?? latest.currentBytes - (latest.hugetlbBytes ?? 0n);
}

function hasRisen(before: bigint | undefined, after: bigint | undefined): boolean {
  return before !== undefined && after !== undefined && after > before;
}
