// The verdict on protection. Every view, the log and the alert take it from `protectionOutcome`.

import type { AgentMode } from '#agent/model/agent-event.ts';
import type { Pod } from '#agent/model/pod.ts';
import type {
  FailureRecord,
  PendingLoss,
  ProtectionLoss,
  ProtectionObstacle,
  ProtectionOutcome,
  ProtectionTerms,
} from '#agent/model/rereads.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { type MemoryQosPolicy } from '#config/policy.ts';
import { protectsRequests } from '#config/scheme.ts';
import { overrideOf } from '../overrides/resolve.ts';
import { podName } from '../pods/pod.ts';
import { coveringRequestBytes, isUnderProtection, LEAST_REREAD_BYTES } from './cause.ts';
import { circumstancesOf, failureHistory, recordOf } from './failures.ts';
import { balanceBytes, mainLoss, recentRereadBytes } from './ledger.ts';

/**
 * The smallest loss that counts as a failure. The loss is judged rather than the rereads, because the kernel misses most refaults
 * during a page cache flood.
 */
const FAILING_LOSS = { percentOfRequest: 5n, minBytes: 4n * MIB, maxBytes: 256n * MIB } as const;

/** The settings that say which containers are protected. */
export interface ProtectionSettings {
  readonly mode: AgentMode;
  /** Absent if Memory QoS is off. */
  readonly policy?: MemoryQosPolicy;
}

/** Whether the settings protect this container's request, once they are enforced. */
export function isProtected(
  { pod, container }: Pick<WatchedContainer, 'pod' | 'container'>,
  policy: MemoryQosPolicy | undefined,
): boolean {
  return protectsRequestsOf(pod, policy) && coveringRequestBytes(pod, container) > 0n;
}

function protectsRequestsOf(pod: Pod, policy: MemoryQosPolicy | undefined): boolean {
  return (
    policy !== undefined &&
    protectsRequests(policy.scheme) &&
    overrideOf(pod, 'protection', policy.overrides)?.value !== 'none'
  );
}

/** The policy whose values the agent writes; undefined if it writes none. */
export function enforcedPolicy({ mode, policy }: ProtectionSettings): MemoryQosPolicy | undefined {
  return mode === 'enforce' ? policy : undefined;
}

export function protectionTerms(
  watched: Pick<WatchedContainer, 'pod' | 'container'>,
  enforced: MemoryQosPolicy | undefined,
): ProtectionTerms {
  return {
    requestBytes: coveringRequestBytes(watched.pod, watched.container),
    isProtected: isProtected(watched, enforced),
  };
}

/** Everything that the verdict depends on, besides the containers. */
export interface ProtectionFacts extends ProtectionSettings, Pick<ProtectionOutcome, 'watchingSince'> {
  readonly isBlind?: boolean;
  readonly failures?: readonly FailureRecord[];
  readonly obstacle?: ProtectionObstacle;
}

export function protectionOutcome(
  watched: readonly WatchedContainer[],
  { mode, policy, isBlind, obstacle, watchingSince, failures = [] }: ProtectionFacts,
  nowMs: number,
): ProtectionOutcome {
  const history = failureHistory(failures, nowMs);
  if (isBlind === true) return { state: 'unknown', containers: [], ...history };
  const isCovered = (one: WatchedContainer): boolean =>
    one.endedAtMs === undefined && isProtected(one, policy);
  const hasUnknownRequests = watched.some((one) => lacksRequest(one, policy)) || undefined;
  if (!watched.some(isCovered)) return { state: 'none', containers: [], hasUnknownRequests, ...history };
  const losses = watched
    // Skip a container until its first sample in this mode, since its ledger still has the losses from the other one.
    .filter((one) => one.rereads !== undefined && isUnderProtection(one) === (mode === 'enforce'))
    .filter(isCovered)
    .flatMap((one) => significantLoss(one, nowMs, failures) ?? []);
  const containers = losses.filter(isReread).sort(largestFirst('rereadBytes'));
  const common = { containers, hasUnknownRequests, watchingSince, ...history };
  if (mode === 'dry-run') return { state: 'dry-run', ...common };
  const state = containers.length > 0 ? 'fails' : obstacle === undefined ? 'holds' : 'not-in-force';
  return { state, ...common, pendingLosses: pendingLosses(losses, failures), reason: obstacle };
}

/** Whether the settings would protect this running container if its request were known. */
function lacksRequest({ pod, endedAtMs }: WatchedContainer, policy: MemoryQosPolicy | undefined): boolean {
  return pod.hasUnknownRequests === true && endedAtMs === undefined && protectsRequestsOf(pod, policy);
}

type Loss = ProtectionLoss & PendingLoss;

function isReread({ rereadBytes }: Loss): boolean {
  return rereadBytes >= LEAST_REREAD_BYTES;
}

/** The losses that have not become failures. A failure whose rereads have just ended is not one of them. */
function pendingLosses(
  losses: readonly Loss[],
  failures: readonly FailureRecord[],
): ProtectionOutcome['pendingLosses'] {
  const pending = losses
    .filter((loss) => !isReread(loss) && recordOf(failures, loss)?.isOngoing !== true)
    .sort(largestFirst('lostBytes'))
    .map(({ rereadBytes, ...loss }) => loss);
  return pending.length === 0 ? undefined : pending;
}

function largestFirst(amount: 'rereadBytes' | 'lostBytes'): (one: Loss, other: Loss) => number {
  return orderedBy(
    byNumber((loss) => -loss[amount]),
    byText(({ pod, container }) => `${pod}/${container}`),
  );
}

/**
 * A container's loss within its request, if it is large enough to be a failure. Rereads older than ten minutes no longer count, or
 * a slow trickle would add up to a failure.
 */
function significantLoss(
  { pod, container, rereads }: WatchedContainer,
  nowMs: number,
  failures: readonly FailureRecord[],
): Loss | undefined {
  const rereadBytes = recentRereadBytes(rereads, 'within-request', nowMs);
  const record = recordOf(failures, { pod: podName(pod), container: container.name });
  const sinceMs = record?.endedAtMs;
  const lostBytes = rereadBytes + balanceBytes(rereads, 'within-request', nowMs, sinceMs);
  const { percentOfRequest, minBytes, maxBytes } = FAILING_LOSS;
  const shareBytes = (coveringRequestBytes(pod, container) * percentOfRequest) / 100n;
  if (lostBytes < greatest(minBytes, least(shareBytes, maxBytes))) return undefined;
  return {
    pod: podName(pod),
    container: container.name,
    rereadBytes: Number(rereadBytes),
    lostBytes: Number(lostBytes),
    ...circumstancesOf(record, mainLoss(rereads, nowMs, sinceMs)),
  };
}
