// Finds the workloads that use much more page cache than their requests protect. "In use" means what it does for `advise`, so
// cache that was read only once does not count.

import { isCritical, podName } from '#agent/decide/pods/pod.ts';
import { podMemoryLimitBytes, podMemoryRequestBytes } from '#agent/decide/pods/resources.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { ContainerHistory } from '#agent/model/sizing.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { byNumber, byText, orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import { MIN_WATCHED_MS } from '#agent/tools/advise/rules/advice.ts';
import { MARGINS, percentOf, type Resize, roundedUp } from '#agent/tools/advise/rules/amounts.ts';
import { containerAdvice } from '#agent/tools/advise/rules/container-advice.ts';
import { greatest, least, MIB, sumOf } from '#config/numbers/bytes.ts';

/** Unprotected cache gets a warning only if it reaches both this amount and this share of the request. */
const MUCH_CACHE = { leastBytes: 64n * MIB, percentOfRequest: 10n } as const;

/** The request and the need of a container, or of a pod whose containers share a request. */
export interface CacheUser {
  /** The workload's newest pod. */
  readonly pod: Pod;
  /** Absent for a pod as a whole. */
  readonly container?: string;
  readonly requestBytes: bigint;
  readonly limitBytes?: bigint;
  /** The memory that cannot be reclaimed. */
  readonly heldBytes: bigint;
  /** Unreclaimable memory, plus the page cache in use. */
  readonly neededBytes: bigint;
  /** Absent if no size can be suggested, as for a container that is still growing. */
  readonly suggested?: Resize;
}

/** The users of much unprotected cache: critical pods first, then by the amount of that cache. */
export function usersOfUnprotectedCache(
  pods: readonly Pod[],
  histories: readonly ContainerHistory[],
): readonly CacheUser[] {
  // Skip histories from the kubelet's statistics, which do not distinguish page cache from shared memory.
  const measured = histories.filter(({ isGone, isFromSummary }) => isGone !== true && isFromSummary !== true);
  const byPod = groupedBy(measured, ({ namespace, pod }) => podName({ namespace, name: pod }));
  return pods
    .filter((pod) => pod.hasUnknownRequests !== true)
    .flatMap((pod) => cacheUsersIn(pod, byPod.get(podName(pod)) ?? []))
    .filter(hasMuchUnprotectedCache)
    .toSorted(
      orderedBy<CacheUser>(
        whereFirst(({ pod }) => isCritical(pod)),
        byNumber((one) => -unprotectedCacheBytes(one)),
        byText(({ pod, container = '' }) => `${podName(pod)}/${container}`),
      ),
    );
}

function cacheUsersIn(pod: Pod, histories: readonly ContainerHistory[]): readonly CacheUser[] {
  const longRunning = histories.filter(({ container }) =>
    pod.containers.some(({ name, type }) => name === container && type !== 'init'),
  );
  if (longRunning.some(({ requestBytes }) => requestBytes === undefined)) return [wholePod(pod, longRunning)];
  return longRunning.map((history) => {
    const { container, requestBytes = 0n, limitBytes, heldBytes, neededBytes } = history;
    const suggested = containerAdvice(history, MIN_WATCHED_MS)?.suggested ?? undefined;
    return { pod, container, requestBytes, limitBytes, heldBytes, neededBytes, suggested };
  });
}

function wholePod(pod: Pod, histories: readonly ContainerHistory[]): CacheUser {
  const neededBytes = sumOf(histories, (one) => one.neededBytes);
  const limitBytes = podMemoryLimitBytes(pod) ?? undefined;
  const wantedBytes = roundedUp(percentOf(neededBytes, MARGINS.request));
  return {
    pod,
    requestBytes: podMemoryRequestBytes(pod),
    limitBytes,
    heldBytes: sumOf(histories, (one) => one.heldBytes),
    neededBytes,
    suggested: { requestBytes: least(wantedBytes, limitBytes ?? wantedBytes) },
  };
}

/** A need beyond the limit does not count, since no request could cover it. */
function unprotectedCacheBytes({ requestBytes, heldBytes, neededBytes, limitBytes }: CacheUser): bigint {
  return least(neededBytes, limitBytes ?? neededBytes) - greatest(requestBytes, heldBytes);
}

function hasMuchUnprotectedCache(user: CacheUser): boolean {
  const { leastBytes, percentOfRequest } = MUCH_CACHE;
  return unprotectedCacheBytes(user) >= greatest(leastBytes, percentOf(user.requestBytes, percentOfRequest));
}
