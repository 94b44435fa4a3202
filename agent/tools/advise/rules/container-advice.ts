// What a container should request and be limited to, by its history. One that is sized well gets no advice, and neither does
// one that has followed it.
import { greatest, least, MIB } from '../../../../config/numbers/bytes.ts';
import { isJob } from '../../../decide/sizing/workload.ts';
import type { Advice, ContainerHistory } from '../../../model/sizing.ts';
import { humanDuration, preciseBytes as size } from '../../../text/human.ts';
import { percentOf, roundedUp } from './amounts.ts';
import { pasteOf } from './paste.ts';

/** In percent: a request of what it needed, a limit of that, and a limit of one at which it was killed. */
const MARGINS = { request: 115n, limit: 130n, afterOomKill: 150n } as const;
const NEAR_LIMIT_PERCENT = 90n;
/** Less than this is not worth a rollout. */
const WORTH = { raisingBytes: 8n * MIB, loweringBytes: 32n * MIB, loweringToPercent: 80n } as const;

interface Finding extends Pick<Advice, 'code' | 'severity'> {
  /** Continues "It ...". */
  readonly what: string;
  readonly limitBytes?: bigint;
}

/** The first that holds is told. Its values mend the later ones too. */
const CHECKS: readonly ((history: ContainerHistory) => Finding | undefined)[] = [
  oomKilled,
  nearLimit,
  thrashesAtLimit,
  overRequest,
  cacheNotCovered,
];

/** Only a container that was watched for `minWatchedMs` can be said to request too much. */
export function containerAdvice(history: ContainerHistory, minWatchedMs: number): Advice | undefined {
  for (const check of CHECKS) {
    const finding = check(history);
    if (finding === undefined) continue;
    // A higher limit buys a leak time, but no request fits one.
    const isUnsettled = history.isGrowing === true && finding.limitBytes === undefined;
    return adviceOf(history, finding, isUnsettled ? undefined : raised(history, finding));
  }
  const lower = isWatchedEnough(history, minWatchedMs) ? lowered(history) : undefined;
  if (lower === undefined) return undefined;
  const what = `never needed more than ${size(history.neededBytes)}, and ${requests(history)}`;
  return adviceOf(history, { code: 'request-too-high', severity: 'low', what }, lower);
}

/** Whether it would be told to request less, had it been watched for longer. */
export function mayRequestTooMuch(history: ContainerHistory, minWatchedMs: number): boolean {
  return containerAdvice(history, minWatchedMs) === undefined && lowered(history) !== undefined;
}

function oomKilled(history: ContainerHistory): Finding | undefined {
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

function nearLimit({ heldBytes, limitBytes }: ContainerHistory): Finding | undefined {
  if (limitBytes === undefined || heldBytes < percentOf(limitBytes, NEAR_LIMIT_PERCENT)) return undefined;
  return {
    code: 'limit-too-low',
    severity: 'high',
    what: `held ${size(heldBytes)} that cannot be reclaimed, and would be OOM-killed at ${size(limitBytes)}`,
    limitBytes: percentOf(heldBytes, MARGINS.limit),
  };
}

function thrashesAtLimit({
  thrashedAtBytes = 0n,
  neededBytes,
  limitBytes,
}: ContainerHistory): Finding | undefined {
  if (
    limitBytes === undefined ||
    thrashedAtBytes < percentOf(limitBytes, NEAR_LIMIT_PERCENT) ||
    neededBytes <= limitBytes
  )
    return undefined;
  return {
    code: 'thrashing',
    severity: 'high',
    what: `kept reading its files again from disk at its limit of ${size(limitBytes)}, and needs about ${size(neededBytes)} with their page cache`,
    limitBytes: percentOf(neededBytes, MARGINS.limit),
  };
}

function overRequest(history: ContainerHistory): Finding | undefined {
  const { heldBytes, neededBytes, requestBytes, oomKills, oomLimitBytes } = history;
  if (requestBytes === undefined || heldBytes <= requestBytes) return undefined;
  const withCache =
    neededBytes - heldBytes < WORTH.raisingBytes ? '' : ` (${size(neededBytes)} with page cache)`;
  const risk =
    history.isCritical === true ? 'the scheduler gives that memory to others too' : 'a shortage can evict it';
  // Kills at a limit that has been raised since say nothing of the request.
  const isNodesVictim = oomKills > 0 && oomLimitBytes === undefined;
  return {
    code: 'request-too-low',
    severity: isNodesVictim ? 'high' : 'medium',
    what: `held ${size(heldBytes)}${withCache} and ${requests(history)}${isNodesVictim ? ', and was OOM-killed when the node ran out of memory' : `, so ${risk}`}`,
  };
}

function cacheNotCovered(history: ContainerHistory): Finding | undefined {
  const { heldBytes, neededBytes, requestBytes, thrashedAtBytes, limitBytes = neededBytes } = history;
  if (requestBytes === undefined) return undefined;
  const uncoveredBytes = least(neededBytes, limitBytes) - requestBytes;
  if (uncoveredBytes <= least(WORTH.raisingBytes, requestBytes / 8n)) return undefined;
  const uses = `held ${size(heldBytes)}, ${size(neededBytes)} with the page cache that it uses, and ${requests(history)}`;
  return thrashedAtBytes === undefined
    ? { code: 'cache-not-covered', severity: 'low', what: `${uses}, so a neighbour can take that cache` }
    : {
        code: 'cache-not-covered',
        severity: 'medium',
        what: `${uses}; it had to read that cache again from disk`,
      };
}

function requests({ requestBytes = 0n }: ContainerHistory): string {
  return requestBytes === 0n ? 'has no request' : `requests ${size(requestBytes)}`;
}

/** The amounts that change. */
type Resize = Pick<ContainerHistory, 'requestBytes' | 'limitBytes'>;

function fittingRequestBytes({ neededBytes }: ContainerHistory): bigint {
  return roundedUp(percentOf(neededBytes, MARGINS.request));
}

/** A Guaranteed pod stays one, and no request is above its limit. */
function raised(history: ContainerHistory, finding: Finding): Resize {
  const wantedBytes = fittingRequestBytes({
    ...history,
    neededBytes: greatest(history.neededBytes, history.oomLimitBytes ?? 0n),
  });
  const limitBytes = finding.limitBytes && greatest(roundedUp(finding.limitBytes), wantedBytes);
  if (history.requestBytes === undefined) return { limitBytes };
  if (history.isGuaranteed && limitBytes !== undefined) return { requestBytes: limitBytes, limitBytes };
  const requestBytes = least(wantedBytes, limitBytes ?? history.limitBytes ?? wantedBytes);
  return { requestBytes: requestBytes > history.requestBytes ? requestBytes : undefined, limitBytes };
}

/** A container that was killed, or still grows, has not shown its peak. Nor has the agent, whose peak is in a shortage. */
function lowered(history: ContainerHistory): Resize | undefined {
  const { requestBytes, neededBytes, isGuaranteed, oomKills, isGrowing } = history;
  if (requestBytes === undefined || oomKills > 0 || isGrowing === true || history.container === 'nodeqos')
    return undefined;
  const bytes = isGuaranteed
    ? roundedUp(percentOf(neededBytes, MARGINS.limit))
    : fittingRequestBytes(history);
  if (requestBytes - bytes < WORTH.loweringBytes || bytes > percentOf(requestBytes, WORTH.loweringToPercent))
    return undefined;
  return { requestBytes: bytes, limitBytes: isGuaranteed ? bytes : undefined };
}

function isWatchedEnough(history: ContainerHistory, minWatchedMs: number): boolean {
  const { watchedMs, firstSeenMs, lastSeenMs } = history;
  return watchedMs > 0 && (isJob(history) ? lastSeenMs - firstSeenMs : watchedMs) >= minWatchedMs;
}

function adviceOf(
  history: ContainerHistory,
  { code, severity, what }: Finding,
  resize: Resize | undefined,
): Advice {
  const { namespace, kind, workload, container, pod, firstSeenMs, lastSeenMs, ...evidence } = history;
  const basis = history.watchedMs === 0 ? 'one reading' : `watched for ${humanDuration(history.watchedMs)}`;
  const gone = history.isGone === true ? '; it is not on the node now' : '';
  const leak =
    history.isGrowing === true
      ? ' It was still growing, so look for a leak first: that outgrows any size.'
      : '';
  const ofPod =
    history.requestBytes === undefined && resize?.limitBytes !== undefined
      ? ' If the pod has a limit of its own, raise that too: none of its containers may have more.'
      : '';
  const since = history.watchedMs === 0 ? undefined : new Date(firstSeenMs).toISOString();
  return {
    code,
    severity,
    namespace,
    pod,
    container,
    workload: { kind, name: workload },
    sentence: `It ${what} (${basis}${gone}).${leak}${ofPod}`,
    evidence: { ...evidence, since, until: since && new Date(lastSeenMs).toISOString() },
    suggested: resize === undefined ? null : { ...resize, paste: pasteOf(history, resize) },
  };
}
