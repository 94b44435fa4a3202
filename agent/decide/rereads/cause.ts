// Why a container lost page cache. The kernel does not say, but its usage and the counters that rise together with `pgsteal` do.

import type { Container, Pod } from '#agent/model/pod.ts';
import type { LimitEvents, Turnover } from '#agent/model/rereads.ts';
import type { ContainerSample, WatchedContainer } from '#agent/model/sizing.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { memoryRequestBytes, podMemoryRequestBytes } from '../pods/resources.ts';

/** Reclaim works in batches, so it can take a container a little below its request although the protection works. */
const MARGIN = { divisor: 10n, maxBytes: 32n * MIB } as const;
/** Nearly every container rereads a few pages. */
export const LEAST_REREAD_BYTES = MIB;

type Reading = Pick<WatchedContainer, 'latest' | 'podSample' | 'terms'>;

/** What a container has lost, by cause, and reread between two readings. */
export function turnoverBetween(before: Reading, after: Reading): Turnover {
  const { atMs, refaultedBytes } = after.latest;
  if (before.latest.lacksCounters || after.latest.lacksCounters)
    return { reclaimed: [], rereadBytes: 0n, atMs };
  return {
    reclaimed: reclaimByCause(before, after).filter(({ bytes }) => bytes > 0n),
    rereadBytes: refaultedBytes - before.latest.refaultedBytes,
    atMs,
  };
}

function reclaimByCause(before: Reading, after: Reading): Turnover['reclaimed'] {
  if (!wasReclaimed(before.latest, after.latest)) return [];
  const bytes = after.latest.reclaimedBytes - before.latest.reclaimedBytes;
  // A pod's limit is the sum of its containers', and also covers the pause container. So the pod usually meets it first.
  const hasMet = (events: keyof LimitEvents): boolean =>
    hasRisen(before.latest[events], after.latest[events]) ||
    hasRisen(before.podSample?.[events], after.podSample?.[events]);
  if (hasMet('maxEvents')) return [{ cause: 'limit', bytes }];
  if (hasMet('highEvents')) return [{ cause: 'throttled', bytes }];
  // A limit inside the container is none of the four causes, and no protection could have prevented its reclaim.
  if (hasRisen(before.latest.nestedLimitEvents ?? 0n, after.latest.nestedLimitEvents)) return [];
  const withinBytes = least(bytes, gapBelowRequestBytes(before, after, bytes));
  return [
    { cause: 'beyond-request', bytes: bytes - withinBytes },
    { cause: 'within-request', bytes: withinBytes },
  ];
}

/** How far the usage has ended up below the request, less the margin. Memory that the container freed itself is not a loss. */
function gapBelowRequestBytes(before: Reading, after: Reading, reclaimedBytes: bigint): bigint {
  const requestBytes = least(before.terms?.requestBytes ?? 0n, after.terms?.requestBytes ?? 0n);
  const marginBytes = least(requestBytes / MARGIN.divisor, MARGIN.maxBytes);
  const allocated = ({ latest }: Reading): bigint => latest.anonBytes + latest.sharedBytes + latest.swapBytes;
  const freedBytes = greatest(allocated(before) - allocated(after), 0n);
  // A fall that the reclaim cannot explain is the container's own doing too, such as a deleted file.
  const leftBytes = greatest(usageBytes(after) + freedBytes, usageBytes(before) - reclaimedBytes);
  return greatest(requestBytes - marginBytes - leftBytes, 0n);
}

export function wasReclaimed(before: ContainerSample, after: ContainerSample): boolean {
  return after.reclaimedBytes > before.reclaimedBytes;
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
