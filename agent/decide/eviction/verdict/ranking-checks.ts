// The checks that skip a pod because of its usage, or because of the pods that rank before it. verdict.ts has their order.

import { podName } from '#agent/decide/pods/pod.ts';
import { countedMemoryBytes } from '#agent/decide/signals/accounting.ts';
import { timeToFallMs } from '#agent/decide/signals/memory-trend.ts';
import { starvedResource } from '#agent/decide/signals/usage.ts';
import type { Pod } from '#agent/model/pod.ts';
import { isHardMemory } from '../grace.ts';
import { MAX_SLOWER, RISE_WINDOW_MS, recentlyGrownBytes } from '../history/rise.ts';
import { untilLimitBytes } from '../history/until-limit.ts';
import { hasLongGrace } from '../pending/in-time.ts';
import { type Candidate, isCause, isWithinRequest } from '../ranking/candidate.ts';
import { pendingOf } from '../state/record.ts';
import { podKey, usageOf } from '../state/state.ts';
import type { RankingContext, Shortage, SkippedEntry } from './context.ts';
import { isExempt, isRunning, leaving, usageIn, usageNowIn } from './pod-checks.ts';
import type { SkipReason } from './reasons.ts';

/**
 * If a growing pod cannot be evicted, evicting another pod is worthwhile only if the freed memory lasts this long. That gives a
 * disruption budget time to recover, or the growing pod time to terminate.
 */
const USEFUL_MS = 60_000;

/** Skips a pod that is terminating or was just evicted, unless it has to be killed now to relieve a hard memory threshold. */
export function leavingInTime(candidate: Candidate, context: RankingContext): SkipReason | undefined {
  const { pod } = candidate;
  const skipReason = leaving(pod, context);
  if (skipReason === undefined || skipReason.kind === 'backoff') return skipReason;
  const { signal, threshold, state, observation, policy, awaited } = context;
  const eviction = pendingOf(podKey(pod), state);
  // If something other than nodeqos is deleting the pod, assume that its grace period is too long to wait for.
  const isTooLong =
    eviction === undefined || (hasLongGrace(eviction, observation.atMs) && !awaited.includes(eviction));
  const isUrgent = isHardMemory(threshold ?? { signal, type: 'hard' });
  const wouldHelp = isRunning(pod, context) && !hasGivenBack(candidate, context);
  return isUrgent && isTooLong && policy.neverKills !== true && wouldHelp ? undefined : skipReason;
}

/**
 * Whether a pod that is being evicted has shrunk to within its request. `exceeds` does not show that, because such a pod is
 * ranked by its peak usage.
 */
function hasGivenBack({ pod, exceeds, request = 0n }: Candidate, context: RankingContext): boolean {
  const bytes = countedMemoryBytes(usageNowIn(context, pod) ?? {}, context.policy.accounting);
  return exceeds && bytes !== undefined && bytes <= request;
}

export function unmeasured({ usage }: Candidate, { policy }: RankingContext): SkipReason | undefined {
  return usage === undefined && policy.unmeasured === 'skip' ? { kind: 'unmeasured' } : undefined;
}

export function withinRequest(candidate: Candidate, { policy }: RankingContext): SkipReason | undefined {
  return policy.withinRequests === 'never' && isWithinRequest(candidate)
    ? { kind: 'within-request' }
    : undefined;
}

/**
 * Keeps `next` from being evicted in place of a higher-ranked pod whose eviction is blocked or under way. This mainly protects
 * pods within their requests; `shields` has the exact rules.
 */
export function standIn(next: Candidate, context: RankingContext): SkipReason | undefined {
  const ahead = context.skipped.find(
    (one) => unmeasured(one.candidate, context) === undefined && shields(one, next),
  );
  return ahead && { kind: 'stand-in', pod: podName(ahead.candidate.pod), behind: ahead.skipReason };
}

/** Whether `next` must not be evicted in place of this skipped pod. Never true if that pod is critical or protected. */
function shields({ candidate: ahead, skipReason: { kind } }: SkippedEntry, next: Candidate): boolean {
  const isWorse = next.over > ahead.over;
  switch (kind) {
    case 'retrying':
      return true;
    case 'evicted':
    case 'backoff':
    case 'terminating':
    case 'not-carried-out':
      return ahead.exceeds && isWithinRequest(next);
    case 'still-there':
    case 'too-small':
      return isWithinRequest(next);
    // After a refusal, no pod within its request is evicted instead. PIDs have no request, so in a PID shortage `next` must use
    // more of them than the refused pod.
    case 'refused':
      return next.request === undefined ? !isWorse : isWithinRequest(next);
    case 'owner-limit':
      return isWithinRequest(next) || !isWorse;
    default:
      return false;
  }
}

/**
 * Skips `next` if it would free too little memory to make up for a higher-ranked pod that is over its request but cannot be
 * evicted. `next` is not skipped if it is leaking too.
 */
export function tooSmall(next: Candidate, context: RankingContext): SkipReason | undefined {
  if (starvedResource(context.signal) !== 'memory' || next.usage === undefined || isCause(next))
    return undefined;
  const grown = (pod: Pod): bigint => recentlyGrownBytes(pod, context.state.history.samples);
  const ahead = context.skipped.find((one) => {
    if (!one.candidate.exceeds || one.skipReason.kind === 'too-small') return false;
    const [own, its] = [grown(next.pod), grown(one.candidate.pod)];
    if (own > 0n && own * MAX_SLOWER >= its) return false;
    // A critical or protected pod may be over its request permanently, so it blocks the eviction of `next` only while it grows.
    if (isExempt(one.candidate.pod, context)) return its > 0n && isOutgrown(next, one, context);
    return !isAwaited(one, context) && (isOutgrown(next, one, context) || wouldFreeTooLittle(next, context));
  });
  return ahead && { kind: 'too-small', pod: podName(ahead.candidate.pod), behind: ahead.skipReason };
}

function isAwaited({ candidate: { pod } }: SkippedEntry, { awaited }: RankingContext): boolean {
  return awaited.some((one) => podKey(one) === podKey(pod));
}

/** Whether the blocked pod would soon use up the memory that evicting `next` frees. Its limit bounds how much it can take. */
function isOutgrown(
  { usage = 0n }: Candidate,
  { candidate: { pod } }: SkippedEntry,
  context: RankingContext,
): boolean {
  if (timeToFallMs(context.state.history.trend, context.signal, Number(usage)) >= USEFUL_MS) return false;
  const headroomBytes = untilLimitBytes(
    pod,
    usageIn(context, pod),
    context.state.history.samples,
    RISE_WINDOW_MS,
  );
  return headroomBytes === undefined || headroomBytes > usage;
}

/**
 * Whether `next` and the pods over their requests that could follow it would together free less than half of what is needed to
 * clear the threshold.
 */
function wouldFreeTooLittle(next: Candidate, context: RankingContext): boolean {
  let missing = (context.missing ?? 0n) / 2n;
  for (const { pod, usage = 0n, exceeds } of context.ranking.slice(context.ranking.indexOf(next))) {
    if (missing <= 0n || !exceeds) break;
    if (!isExempt(pod, context)) missing -= usage;
  }
  return missing > 0n;
}

/** Skips a pod if a running pod that is missing from the pod list is more likely to be the cause of the shortage. */
export function unlistedPods(candidate: Candidate, context: RankingContext): SkipReason | undefined {
  if ((context.observation.unlistedPods ?? 0) === 0) return undefined;
  return isWithinRequest(candidate) || (candidate.usage ?? 0n) < unlistedBytesInOutage(context)
    ? { kind: 'unlisted-pods' }
    : undefined;
}

/**
 * The memory used by pods that are missing from the pod list, while the pod source or the evictor is down; otherwise 0. One of
 * them may be leaking, and smaller pods must not be evicted one after another in its place.
 */
function unlistedBytesInOutage({ signal, ranking, state, observation }: Shortage): bigint {
  const { podsAgeMs = 0, readings, usage = new Map<string, never>() } = observation;
  const kubepods = readings.get('allocatableMemory.available');
  const isOutage = podsAgeMs > 0 || state.outage !== undefined;
  if (!isOutage || kubepods === undefined || starvedResource(signal) !== 'memory') return 0n;
  // The usage of kubepods is a working set, so subtract the listed pods' working sets, whatever usage they are ranked by.
  return ranking.reduce(
    (rest, { pod }) => rest - (usageOf(pod, usage)?.memoryWorkingSetBytes ?? 0n),
    kubepods.capacity - kubepods.available,
  );
}
