// Recommends a container's request and limit from its history. A container that is sized well, or that was resized as advised
// earlier, gets no advice.

import type { ContainerHistory, SizingAdvice } from '#agent/model/sizing.ts';
import { counted, humanDuration, preciseBytes as size } from '#agent/text/human.ts';
import { least } from '#config/numbers/bytes.ts';
import { MARGINS, percentOf, presumedCacheBytes } from './amounts.ts';
import { adviseLowerRequest, isWatchedEnough } from './lowering.ts';
import { isInjected, resizeSnippet } from './paste.ts';
import { type Remedy, type SizingProblem, suggestMemoryIncrease, WORTH_RAISING_BYTES } from './raising.ts';

/** The code for a request that looks too high, when the evidence is too weak to suggest a lower one. */
export const UNPROVEN = 'request-unproven';

export const NEAR_LIMIT_PERCENT = 90n;

/** Only the first problem found is reported. The values suggested for it also fix the problems later in this list. */
const CHECKS: readonly ((history: ContainerHistory) => SizingProblem | undefined)[] = [
  oomKilled,
  nearLimit,
  thrashesAtLimit,
  evicted,
  overRequest,
  cacheNotCovered,
  settledCacheNotCovered,
];

/** Advises a lower request only if the container was watched for at least `minWatchedMs`. */
export function containerAdvice(
  history: ContainerHistory,
  minWatchedMs: number,
  kubectlFlags: readonly string[] = [],
): SizingAdvice | undefined {
  if (history.isRemoved === true) return undefined;
  for (const check of CHECKS) {
    const problem = check(history);
    if (problem !== undefined)
      return adviceOf(history, problem, suggestMemoryIncrease(history, problem), kubectlFlags);
  }
  const lower = isWatchedEnough(history, minWatchedMs) ? adviseLowerRequest(history) : undefined;
  if (lower === undefined) return undefined;
  if ('because' in lower) {
    const what = `${requests(history)} and was seen to need ${size(lower.forBytes)}, but ${lower.because}`;
    return adviceOf(
      history,
      { code: UNPROVEN, severity: 'low', what },
      { notes: ['So no lower size is advised.'] },
      kubectlFlags,
    );
  }
  const what = `never needed more than ${size(lower.forBytes)}, and ${requests(history)}`;
  return adviceOf(
    history,
    { code: 'request-too-high', severity: 'low', what },
    { resize: lower.resize, notes: [] },
    kubectlFlags,
  );
}

/** Whether the container might be advised to request less once it has been watched for longer. */
export function mayRequestTooMuch(history: ContainerHistory, minWatchedMs: number): boolean {
  return containerAdvice(history, minWatchedMs) === undefined && adviseLowerRequest(history) !== undefined;
}

function oomKilled(history: ContainerHistory): SizingProblem | undefined {
  const { oomKills, oomLimitBytes = 0n, limitBytes, isOomLimitAssumed } = history;
  const where =
    isOomLimitAssumed === true ? ', probably at' : oomKills === 1 ? ' at' : ` ${oomKills} times, last at`;
  if (limitBytes === undefined || oomLimitBytes < limitBytes) return undefined;
  return {
    code: 'oom-killed',
    severity: 'high',
    what: `was OOM-killed${where} its limit of ${size(limitBytes)}, so its real peak is not known`,
    limitBytes: percentOf(limitBytes, MARGINS.afterOomKill),
  };
}

function nearLimit({
  heldBytes,
  hugetlbBytes = 0n,
  limitBytes,
}: ContainerHistory): SizingProblem | undefined {
  const chargedBytes = heldBytes + hugetlbBytes;
  if (limitBytes === undefined || chargedBytes < percentOf(limitBytes, NEAR_LIMIT_PERCENT)) return undefined;
  return {
    code: 'limit-too-low',
    severity: 'high',
    what: `held ${size(chargedBytes)} that cannot be reclaimed${ofHugePages(hugetlbBytes)}, and would be OOM-killed at ${size(limitBytes)}`,
    limitBytes: percentOf(chargedBytes, MARGINS.limit),
  };
}

function thrashesAtLimit({
  thrashedAtBytes = 0n,
  neededBytes: ownBytes,
  hugetlbBytes = 0n,
  limitBytes,
}: ContainerHistory): SizingProblem | undefined {
  const neededBytes = ownBytes + hugetlbBytes;
  if (
    limitBytes === undefined ||
    thrashedAtBytes < percentOf(limitBytes, NEAR_LIMIT_PERCENT) ||
    neededBytes <= limitBytes
  )
    return undefined;
  return {
    code: 'thrashing',
    severity: 'high',
    what: `kept rereading its files from disk at its limit of ${size(limitBytes)}, and needs about ${size(neededBytes)} with their page cache${ofHugePages(hugetlbBytes)}`,
    limitBytes: percentOf(neededBytes, MARGINS.limit),
  };
}

function evicted(history: ContainerHistory): SizingProblem | undefined {
  const { evictedAtBytes = 0n, requestBytes } = history;
  if (requestBytes === undefined || evictedAtBytes <= requestBytes) return undefined;
  return {
    code: 'evicted',
    severity: 'high',
    what: `${requests(history)}, and the kubelet evicted it with a working set of ${size(evictedAtBytes)}, so its real peak is not known and it may leak`,
  };
}

function ofHugePages(bytes: bigint): string {
  return bytes === 0n ? '' : `, ${size(bytes)} of it in huge pages`;
}

function overRequest(history: ContainerHistory): SizingProblem | undefined {
  const { heldBytes, neededBytes, requestBytes, oomKills, oomLimitBytes } = history;
  if (requestBytes === undefined || heldBytes <= requestBytes) return undefined;
  const withCache =
    neededBytes - heldBytes < WORTH_RAISING_BYTES
      ? ''
      : ` (${size(neededBytes)} ${history.isFromSummary === true ? 'in its working set' : 'with page cache'})`;
  const risk =
    history.isCritical === true
      ? 'the scheduler also promises that memory to other pods'
      : 'it can be evicted when memory runs low';
  // Only an OOM kill that was not at the container's own limit suggests that its request is too low.
  const wasKilledOutsideOwnLimit = oomKills > 0 && oomLimitBytes === undefined;
  return {
    code: 'request-too-low',
    severity: wasKilledOutsideOwnLimit ? 'high' : 'medium',
    what: `held ${size(heldBytes)}${withCache} and ${requests(history)}${wasKilledOutsideOwnLimit ? ', and was OOM-killed, though not at a limit of its own' : `, so ${risk}`}`,
  };
}

function cacheNotCovered(history: ContainerHistory): SizingProblem | undefined {
  const { heldBytes, neededBytes, thrashedAtBytes } = history;
  if (!isWorthRaisingTo(neededBytes, history)) return undefined;
  if (history.isFromSummary === true && thrashedAtBytes === undefined)
    return {
      code: 'cache-not-covered',
      severity: 'low',
      what: `had a working set of ${size(neededBytes)} and ${requests(history)}; the kubelet's statistics do not say how much of that is page cache, which a neighbour can take, and how much is shared memory`,
    };
  const uses = `held ${size(heldBytes)}, ${size(neededBytes)} with the page cache that it uses, and ${requests(history)}`;
  return thrashedAtBytes === undefined
    ? { code: 'cache-not-covered', severity: 'low', what: `${uses}, so a neighbour can take that cache` }
    : {
        code: 'cache-not-covered',
        severity: 'medium',
        what: `${uses}; it had to read that cache again from disk`,
      };
}

function settledCacheNotCovered(history: ContainerHistory): SizingProblem | undefined {
  const { heldBytes, neededBytes, settledBytes = 0n } = history;
  if (!isWorthRaisingTo(neededBytes + presumedCacheBytes(history), history)) return undefined;
  return {
    code: 'cache-not-covered',
    severity: 'low',
    what: `held ${size(heldBytes)}, ${size(settledBytes)} with all its page cache, and ${requests(history)}, so a neighbour can take that cache`,
  };
}

function isWorthRaisingTo(bytes: bigint, { requestBytes, limitBytes = bytes }: ContainerHistory): boolean {
  if (requestBytes === undefined) return false;
  return least(bytes, limitBytes) - requestBytes > least(WORTH_RAISING_BYTES, requestBytes / 8n);
}

function requests({ requestBytes = 0n }: ContainerHistory): string {
  return requestBytes === 0n ? 'has no request' : `requests ${size(requestBytes)}`;
}

function adviceOf(
  history: ContainerHistory,
  { code, severity, what }: SizingProblem,
  { resize, notes }: Remedy,
  kubectlFlags: readonly string[],
): SizingAdvice {
  const { namespace, kind, workload, container, pod, firstSeenMs, lastSeenMs, listed, ...evidence } = history;
  const basis = history.watchedMs === 0 ? 'one reading' : `watched for ${humanDuration(history.watchedMs)}`;
  const where = resize === undefined ? [] : whereToSet(history);
  const since = history.watchedMs === 0 ? undefined : new Date(firstSeenMs).toISOString();
  return {
    code,
    severity,
    namespace,
    // The series in Prometheus have no pod names.
    pod: pod === '' ? undefined : pod,
    container,
    workload: { kind, name: workload },
    sentence: [`It ${what} (${basis}${whereSeen(history)}).`, ...notes, ...where].join(' '),
    evidence: {
      ...evidence,
      replicas: listed?.replicas,
      since,
      until: since && new Date(lastSeenMs).toISOString(),
    },
    suggested:
      resize === undefined ? null : { ...resize, paste: resizeSnippet(history, resize, kubectlFlags) },
  };
}

function whereToSet(history: ContainerHistory): readonly string[] {
  if (isInjected(history))
    return ['This container is injected into the pod, so set this where its injector is configured.'];
  return history.isFromHelm === true
    ? ["Helm manages this workload, so set this in its chart's values."]
    : [];
}

function whereSeen({ nodes, listed, isGone }: ContainerHistory): string {
  if (nodes === undefined) return isGone === true ? '; it is not on the node now' : '';
  const replicas = counted(BigInt(Math.trunc(listed?.replicas ?? 0)), 'replica', 'replicas');
  return ` on ${counted(BigInt(nodes), 'node', 'nodes')}; ${replicas} now`;
}
