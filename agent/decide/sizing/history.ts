import type { Container, Pod } from '#agent/model/pod.ts';
import type { ContainerHistory, ContainerSize, WorkloadContainer } from '#agent/model/sizing.ts';
import { byNumber, byText, orderedBy, reversed, whereFirst } from '#agent/text/ordered-by.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { oncePerPod } from '../pods/per-pod.ts';
import type { ContainerNeed } from './need.ts';
import { sizeOf, workloadContainer, workloadKey } from './workload.ts';

/** The history is stored per UTC day, for today and the seven days before. */
export const KEPT_DAYS = 8;
/** The maximum number of containers in one day's history. */
export const MAX_CONTAINERS = 2000;
const DAY_MS = 86_400_000;

export function dayOf(wallMs: number, daysAgo = 0): string {
  return new Date(wallMs - daysAgo * DAY_MS).toISOString().slice(0, 'YYYY-MM-DD'.length);
}

interface Described {
  readonly names: WorkloadContainer;
  readonly key: string;
  readonly size: ContainerSize;
}

const describedIn = oncePerPod(() => new Map<Container, Described>());

/**
 * A container's workload names and size, from its pod's spec. The result is cached, since every sample and every scrape needs it.
 */
export function describeContainer(pod: Pod, container: Container): Described {
  const known = describedIn(pod).get(container);
  if (known !== undefined) return known;
  const names = workloadContainer(pod, container.name);
  const result = { names, key: workloadKey(names), size: sizeOf(pod, container) };
  describedIn(pod).set(container, result);
  return result;
}

/** The history of a single reading. */
export function historyOfOneReading(
  pod: Pod,
  container: Container,
  need: ContainerNeed,
  wallMs: number,
): ContainerHistory {
  const { names, size } = describeContainer(pod, container);
  return {
    ...names,
    ...size,
    firstSeenMs: wallMs,
    lastSeenMs: wallMs,
    watchedMs: 0,
    ...need,
    oomKills: 0,
  };
}

/** Merges two histories of a container. The request and limit come from the later one. */
export function joinHistories(earlier: ContainerHistory, later: ContainerHistory): ContainerHistory {
  const both = (
    key:
      | 'thrashedAtBytes'
      | 'peakBytes'
      | 'unjudgedCacheBytes'
      | 'hugetlbBytes'
      | 'settledBytes'
      | 'oomLimitBytes'
      | 'evictedAtBytes'
      | 'refaultedBytes'
      | 'stalledUs'
      | 'highEvents',
    join: (a: bigint, b: bigint) => bigint,
  ): bigint | undefined => {
    const [a, b] = [earlier[key], later[key]];
    return a === undefined || b === undefined ? (a ?? b) : join(a, b);
  };
  const sum = (a: bigint, b: bigint): bigint => a + b;
  const isAnotherRun = earlier.run !== undefined && later.run !== undefined && earlier.run !== later.run;
  return {
    ...later,
    // A `firstSeenMs` of 0 marks a reading from a capture, which has no time.
    firstSeenMs:
      earlier.firstSeenMs === 0 ? later.firstSeenMs : Math.min(earlier.firstSeenMs, later.firstSeenMs),
    watchedMs: earlier.watchedMs + later.watchedMs,
    heldBytes: greatest(earlier.heldBytes, later.heldBytes),
    neededBytes: greatest(earlier.neededBytes, later.neededBytes),
    mostBytes:
      earlier.mostBytes === undefined || later.mostBytes === undefined
        ? undefined
        : greatest(earlier.mostBytes, later.mostBytes),
    peakBytes: both('peakBytes', greatest),
    unjudgedCacheBytes: both('unjudgedCacheBytes', greatest),
    hugetlbBytes: both('hugetlbBytes', greatest),
    settledBytes: both('settledBytes', greatest),
    hasStart: earlier.hasStart ?? later.hasStart,
    hasRunAgain: earlier.hasRunAgain ?? later.hasRunAgain ?? (isAnotherRun || undefined),
    wasCutShort: earlier.wasCutShort ?? later.wasCutShort,
    hasOtherOomKill: earlier.hasOtherOomKill ?? later.hasOtherOomKill,
    isFromSummary: earlier.isFromSummary ?? later.isFromSummary,
    thrashedAtBytes: both('thrashedAtBytes', greatest),
    isGrowing: later.isGrowing ?? earlier.isGrowing,
    refaultedBytes: both('refaultedBytes', sum),
    stalledUs: both('stalledUs', sum),
    highEvents: both('highEvents', sum),
    isOomLimitAssumed: earlier.isOomLimitAssumed ?? later.isOomLimitAssumed,
    oomKills: earlier.oomKills + later.oomKills,
    oomLimitBytes: both('oomLimitBytes', greatest),
    evictedAtBytes: both('evictedAtBytes', greatest),
  };
}

/** Merges histories, given oldest first, into one for each container. */
export function byContainer(
  histories: readonly ContainerHistory[],
  join = joinHistories,
): Map<string, ContainerHistory> {
  const all = new Map<string, ContainerHistory>();
  for (const one of histories) {
    const key = workloadKey(one);
    const known = all.get(key);
    all.set(key, known === undefined ? one : join(known, one));
  }
  return all;
}

const LASTING_KINDS: readonly string[] = ['Deployment', 'StatefulSet', 'DaemonSet', 'CronJob'];

/** The histories to keep when there are too many. Thousands of one-off pods must not displace a nightly backup. */
export function mostWorthKeeping(histories: readonly ContainerHistory[]): readonly ContainerHistory[] {
  const order = orderedBy<ContainerHistory>(
    whereFirst(({ kind }) => LASTING_KINDS.includes(kind)),
    reversed(byNumber(({ lastSeenMs }) => lastSeenMs)),
    byText(workloadKey),
  );
  return histories.length <= MAX_CONTAINERS ? histories : histories.toSorted(order).slice(0, MAX_CONTAINERS);
}
