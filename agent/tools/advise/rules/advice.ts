import { byContainer, joinHistories } from '#agent/decide/sizing/history.ts';
import { joinedReplicas, joinedRoomBytes, startMs } from '#agent/decide/sizing/listed-pods.ts';
import { workloadKey } from '#agent/decide/sizing/workload.ts';
import { type ContainerHistory, SEVERITIES, type SizingAdvice } from '#agent/model/sizing.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { byNumber, byText, orderedBy, reversed } from '#agent/text/ordered-by.ts';
import type { PodMemory } from '#agent/tools/shared/outside-containers.rules.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { containerAdvice, mayRequestTooMuch, UNPROVEN } from './container-advice.ts';
import { withCurrentTemplates } from './current-template.ts';
import { podAdvice } from './pod-advice.ts';

/** One day, so that the history includes a workload's daily peak. */
export const MIN_WATCHED_MS = 86_400_000;

/** The advice, and how much data it is based on. */
export interface AdviceReport {
  /** Worst first. */
  readonly advice: readonly SizingAdvice[];
  /** The total rise and the total fall in requests over all running replicas, if the advice is followed. */
  readonly totals: { readonly addBytes: bigint; readonly freeBytes: bigint };
  readonly basis: {
    readonly containers: number;
    /** The number of pods that currently run these containers. */
    readonly replicas: number;
    /** The pods that were also measured as a whole. Prometheus has no such series. */
    readonly wholePods: number;
    /** The number of nodes that the containers ran on. Set only with Prometheus. */
    readonly nodes?: number;
    /** The number of containers that an agent has watched; `watchedMs` is the longest time that any was watched. */
    readonly watched: number;
    readonly watchedMs: number;
    /** The number of containers that seem to request far too much, but have been watched for less than `minWatchedMs`. */
    readonly tooEarly: number;
    readonly minWatchedMs: number;
  };
}

/** `others` is advice about the node or a whole workload. `kubectlFlags` select the cluster in the suggested commands. */
export function adviceReport(
  histories: readonly ContainerHistory[],
  others: readonly SizingAdvice[],
  minWatchedMs: number,
  kubectlFlags: readonly string[] = [],
  pods: readonly PodMemory[] = [],
): AdviceReport {
  const advised = withCurrentTemplates(histories).flatMap(
    (one) => containerAdvice(one, minWatchedMs, kubectlFlags) ?? [],
  );
  const changes = advised.map(requestChangeBytes);
  const sum = (all: readonly bigint[]): bigint => all.reduce((total, bytes) => total + bytes, 0n);
  const workloads = groupedBy(histories, (one) => workloadKey({ ...one, container: '' }));
  const subjectOf = ({ namespace, workload }: SizingAdvice): string =>
    JSON.stringify([namespace, workload?.kind, workload?.name]);
  const named = new Set(advised.map(subjectOf));
  return {
    advice: [...others.filter((one) => !named.has(subjectOf(one))), ...podAdvice(pods), ...advised].sort(
      worstFirst,
    ),
    totals: {
      addBytes: sum(changes.filter((bytes) => bytes > 0n)),
      freeBytes: -sum(changes.filter((bytes) => bytes < 0n)),
    },
    basis: {
      containers: histories.length,
      replicas: [...workloads.values()]
        .map((containers) => Math.max(...containers.map(({ listed }) => listed?.replicas ?? 0)))
        .reduce((total, replicas) => total + replicas, 0),
      wholePods: pods.length,
      watched: histories.filter(({ watchedMs }) => watchedMs > 0).length,
      watchedMs: histories.reduce((longest, { watchedMs }) => Math.max(longest, watchedMs), 0),
      tooEarly: histories.filter((one) => mayRequestTooMuch(one, minWatchedMs)).length,
      minWatchedMs,
    },
  };
}

function requestChangeBytes({ suggested, evidence: { requestBytes, replicas = 0 } }: SizingAdvice): bigint {
  if (suggested?.requestBytes === undefined || typeof requestBytes !== 'bigint') return 0n;
  return (suggested.requestBytes - requestBytes) * BigInt(Math.trunc(Number(replicas)));
}

/**
 * Merges the histories of several nodes by workload, taking requests and limits from the newest pod. The nodes were watched at the
 * same time, so `watchedMs` is their maximum, not their sum.
 */
export function mergeAcrossNodes(histories: readonly ContainerHistory[]): readonly ContainerHistory[] {
  const oldestFirst = histories.toSorted(
    orderedBy(
      byNumber(({ listed }) => (listed === undefined ? -1 : startMs(listed))),
      byNumber(({ listed }) => listed?.limitBytes ?? 0n),
      byNumber(({ lastSeenMs }) => lastSeenMs),
      byText(({ pod }) => pod),
    ),
  );
  const join = (a: ContainerHistory, b: ContainerHistory): ContainerHistory => ({
    ...joinHistories(a, b),
    watchedMs: Math.max(a.watchedMs, b.watchedMs),
    lastSeenMs: Math.max(a.lastSeenMs, b.lastSeenMs),
    isGone: a.isGone && b.isGone,
    listed: joinedReplicas(a.listed, b.listed),
    roomBytes: joinedRoomBytes(a, b),
  });
  return [...byContainer(oldestFirst, join).values()];
}

/** The largest suggested change to a request or limit. It is negative if all of them fall. */
function changeBytes({ evidence, suggested }: SizingAdvice): bigint {
  const changes = (['requestBytes', 'limitBytes'] as const).flatMap((key) => {
    const [from, to] = [
      evidence[key],
      suggested === null && key === 'requestBytes' ? evidence['neededBytes'] : suggested?.[key],
    ];
    return typeof from === 'bigint' && typeof to === 'bigint' ? [to - from] : [];
  });
  return greatest(changes[0] ?? 0n, ...changes);
}

const worstFirst = orderedBy<SizingAdvice>(
  byNumber(({ severity }) => SEVERITIES.indexOf(severity)),
  reversed(byNumber(({ code }) => Number(code === 'oom-killed'))),
  byNumber(({ code }) => Number(code === UNPROVEN)),
  reversed(byNumber((one) => greatest(changeBytes(one), -changeBytes(one)))),
  byText(({ namespace, workload, container, code }) =>
    [namespace, workload?.name, workload?.kind, container, code].join('\0'),
  ),
);
