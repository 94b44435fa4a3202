// A container's rereads count for whatever last took its page cache. The kernel does not say what that was, but the counters that
// rise together with `pgsteal` do.

import type { Container, Pod } from '#agent/model/pod.ts';
import {
  type LimitEvents,
  REREAD_CAUSES,
  type RereadCause,
  type RereadMinute,
  type Rereads,
} from '#agent/model/rereads.ts';
import type { ContainerSample, WatchedContainer } from '#agent/model/sizing.ts';
import { byNumber, orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import { greatest, MIB, sumOf } from '#config/numbers/bytes.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { memoryRequestBytes, podMemoryRequestBytes } from '../pods/resources.ts';

/** Reclaim can take a protected container somewhat below its request, although the protection works. */
const WITHIN_REQUEST_PERCENT = 90n;
/** Rereads count as recent for this long. */
const LATELY_MS = 10 * MINUTE_MS;
/** Nearly every container rereads a few pages. */
export const LEAST_REREAD_BYTES = MIB;

type Reading = Pick<WatchedContainer, 'pod' | 'container' | 'latest' | 'podSample'>;

/** What took a container's page cache between two readings; undefined if nothing did. */
function reclaimCause(before: Reading, after: Reading): RereadCause | undefined {
  if (!wasReclaimed(before.latest, after.latest)) return undefined;
  // A pod's limit is the sum of its containers', and also covers the pause container. So the pod usually meets it first.
  const hasMet = (events: keyof LimitEvents): boolean =>
    hasRisen(before.latest[events], after.latest[events]) ||
    hasRisen(before.podSample?.[events], after.podSample?.[events]);
  if (hasMet('maxEvents')) return 'limit';
  if (hasMet('highEvents')) return 'throttled';
  const usedBytes = greatest(usageBytes(before), usageBytes(after));
  const requestBytes = coveringRequestBytes(after.pod, after.container);
  return usedBytes * 100n < requestBytes * WITHIN_REQUEST_PERCENT ? 'within-request' : 'beyond-request';
}

export function wasReclaimed(before: ContainerSample, after: ContainerSample): boolean {
  return after.reclaimedBytes > before.reclaimedBytes;
}

/** Adds what a container has reread between two readings. */
export function nextRereads(
  before: Reading & Pick<WatchedContainer, 'rereads'>,
  after: Reading,
): Rereads | undefined {
  const cause = reclaimCause(before, after) ?? before.rereads?.cause;
  if (cause === undefined) return before.rereads;
  const rereads = { bytes: {}, ...before.rereads, cause };
  const newBytes = after.latest.refaultedBytes - before.latest.refaultedBytes;
  if (newBytes <= 0n) return rereads;
  const { atMs } = after.latest;
  return {
    cause,
    bytes: { ...rereads.bytes, [cause]: (before.rereads?.bytes[cause] ?? 0n) + newBytes },
    minutes: { ...rereads.minutes, [cause]: withRereads(lateMinutes(rereads, cause, atMs), newBytes, atMs) },
  };
}

function withRereads(minutes: readonly RereadMinute[], bytes: bigint, atMs: number): readonly RereadMinute[] {
  const last = minutes.at(-1);
  const isSameMinute =
    last !== undefined && Math.floor(last.lastAtMs / MINUTE_MS) === Math.floor(atMs / MINUTE_MS);
  return isSameMinute
    ? [...minutes.slice(0, -1), { bytes: last.bytes + bytes, lastAtMs: atMs }]
    : [...minutes, { bytes, lastAtMs: atMs }];
}

function lateMinutes(
  rereads: Rereads | undefined,
  cause: RereadCause,
  nowMs: number,
): readonly RereadMinute[] {
  return (rereads?.minutes?.[cause] ?? []).filter(({ lastAtMs }) => nowMs - lastAtMs < LATELY_MS);
}

/** Keeps only the totals. After a change of mode, what took a container's cache earlier says nothing about the new mode. */
export function withoutCause(rereads: Rereads | undefined): Rereads | undefined {
  return rereads && { bytes: rereads.bytes };
}

/** What a container has reread for this cause in the last ten minutes. */
export function latelyRereadBytes(rereads: Rereads | undefined, cause: RereadCause, nowMs: number): bigint {
  return sumOf(lateMinutes(rereads, cause, nowMs), ({ bytes }) => bytes);
}

/** The cause that the views name: that of the latest rereads, unless those were only a few pages. */
export function latestCause({ minutes = {} }: Pick<Rereads, 'minutes'> = {}): RereadCause | undefined {
  const all = REREAD_CAUSES.flatMap((cause) => {
    const own = minutes[cause] ?? [];
    const lastAtMs = own.at(-1)?.lastAtMs;
    return lastAtMs === undefined ? [] : { cause, lastAtMs, bytes: sumOf(own, ({ bytes }) => bytes) };
  });
  return all.sort(
    orderedBy(
      whereFirst(({ bytes }) => bytes >= LEAST_REREAD_BYTES),
      byNumber(({ lastAtMs }) => -lastAtMs),
    ),
  )[0]?.cause;
}

/** Whether the container has no memory request of its own, but shares one that is stated for the whole pod. */
export function reliesOnPodRequest(pod: Pod, container: Container): boolean {
  return pod.podLevel?.requests.has('memory') === true && memoryRequestBytes(container) === 0n;
}

/** The request that a container's usage is compared with. */
export function coveringRequestBytes(pod: Pod, container: Container): bigint {
  return reliesOnPodRequest(pod, container) ? podMemoryRequestBytes(pod) : memoryRequestBytes(container);
}

/** Huge pages have a request of their own. */
function usageBytes({ latest, podSample }: Reading): bigint {
  return podSample?.usageBytes ?? latest.currentBytes - (latest.hugetlbBytes ?? 0n);
}

function hasRisen(before: bigint | undefined, after: bigint | undefined): boolean {
  return before !== undefined && after !== undefined && after > before;
}
