// What spares a pod for what it uses, and for who ranks before it. verdict.ts has their order.

import { podName } from '#agent/decide/pods/pod.ts';
import type { Pod } from '#agent/model/pod.ts';
import { isHardMemory } from '../grace.ts';
import { MAX_SLOWER, recentlyGrownBytes } from '../growth/rise.ts';
import { roomToLimitBytes } from '../growth/samples.ts';
import { hasLongGrace } from '../pending/in-time.ts';
import { type Candidate, isWithinRequest } from '../ranking/candidate.ts';
import { countedMemoryBytes } from '../signals/accounting.ts';
import { timeToFallMs } from '../signals/memory-trend.ts';
import { starvedResource } from '../signals/usage.ts';
import { podKey, usageOf } from '../state/state.ts';
import { isCause } from './by-cause.ts';
import type { RankingContext, Shortage, SkippedEntry } from './context.ts';
import { critical, isRunning, leaving, possiblyCritical, protectedPod, usageIn } from './pod-checks.ts';
import type { SkipReason } from './reasons.ts';

/** A stand-in has to put the shortage off this long: time for a budget to recover, or for a pod to finish terminating. */
const USEFUL_MS = 60_000;

/** A hard memory threshold cuts a grace period that it cannot wait for, where nodeqos may end the pod itself. */
export function leavingInTime(candidate: Candidate, context: RankingContext): SkipReason | undefined {
  const { pod } = candidate;
  const skipReason = leaving(pod, context);
  if (skipReason === undefined || skipReason.kind === 'backoff') return skipReason;
  const { signal, threshold, state, observation, policy, awaited } = context;
  const eviction = state.pending.find((one) => podKey(one) === podKey(pod));
  const isTooLong =
    eviction === undefined || (hasLongGrace(eviction, observation.atMs) && !awaited.includes(eviction));
  const isUrgent = isHardMemory(threshold ?? { signal, type: 'hard' });
  const wouldHelp = isRunning(pod, context) && !hasGivenBack(candidate, context);
  return isUrgent && isTooLong && policy.neverKills !== true && wouldHelp ? undefined : skipReason;
}

/** It ranks by what it once used, and is within its request by now. */
function hasGivenBack(
  { pod, exceeds, request = 0n }: Candidate,
  { observation, policy }: RankingContext,
): boolean {
  const usage = observation.usageNow && usageOf(pod, observation.usageNow);
  const bytes = usage && countedMemoryBytes(usage, policy.accounting);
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

/** While a pod that exceeds its request could be evicted, no pod within its request is, whatever went wrong with the first. */
export function standIn(next: Candidate, context: RankingContext): SkipReason | undefined {
  const ahead = context.skipped.find(
    (one) => unmeasured(one.candidate, context) === undefined && shields(one, next),
  );
  return ahead && { kind: 'stand-in', pod: podName(ahead.candidate.pod), behind: ahead.skipReason };
}

/** Pods that are never evicted shield nobody. */
function shields({ candidate: ahead, skipReason: { kind } }: SkippedEntry, next: Candidate): boolean {
  const isWorse = next.over > ahead.over;
  switch (kind) {
    case 'retrying':
      return true;
    case 'evicted':
    case 'backoff':
    case 'terminating':
      return ahead.exceeds && isWithinRequest(next);
    case 'still-there':
    case 'too-small':
      return isWithinRequest(next);
    // PIDs have no request, and a limit must not turn one eviction into many: there, only a worse pod may go instead.
    case 'refused':
      return next.request === undefined ? !isWorse : isWithinRequest(next);
    case 'owner-limit':
      return isWithinRequest(next) || !isWorse;
    default:
      return false;
  }
}

/** Behind a pod that exceeds its request and cannot go now, a pod goes only if it leaks too, or frees enough to matter. */
export function tooSmall(next: Candidate, context: RankingContext): SkipReason | undefined {
  if (starvedResource(context.signal) !== 'memory' || next.usage === undefined || isCause(next))
    return undefined;
  const grown = (pod: Pod): bigint => recentlyGrownBytes(pod, context.state.growthSamples);
  const ahead = context.skipped.find((one) => {
    if (!one.candidate.exceeds || one.skipReason.kind === 'too-small') return false;
    const [own, its] = [grown(next.pod), grown(one.candidate.pod)];
    if (own > 0n && own * MAX_SLOWER >= its) return false;
    // A pod that is never evicted is always there, so it has to be seen growing.
    if (isExempt(one.candidate.pod, context)) return its > 0n && isOutgrown(next, one, context);
    return !isAwaited(one, context) && (isOutgrown(next, one, context) || isBeyondStandIns(next, context));
  });
  return ahead && { kind: 'too-small', pod: podName(ahead.candidate.pod), behind: ahead.skipReason };
}

function isExempt(pod: Pod, context: RankingContext): boolean {
  return [critical, possiblyCritical, protectedPod].some((check) => check(pod, context) !== undefined);
}

function isAwaited({ candidate: { pod } }: SkippedEntry, { awaited }: RankingContext): boolean {
  return awaited.some((one) => podKey(one) === podKey(pod));
}

/** Whether what `next` frees would be used up again too soon. Growth ends at the limit of the pod that is ahead. */
function isOutgrown(
  { usage = 0n }: Candidate,
  { candidate: { pod } }: SkippedEntry,
  context: RankingContext,
): boolean {
  if (timeToFallMs(context.state.memory.trend, context.signal, Number(usage)) >= USEFUL_MS) return false;
  const roomBytes = roomToLimitBytes(pod, usageIn(context, pod));
  return roomBytes === undefined || roomBytes > usage;
}

/** Whether `next` and the pods that could follow it would together free less than half of what is missing. */
function isBeyondStandIns(next: Candidate, context: RankingContext): boolean {
  let missing = (context.missing ?? 0n) / 2n;
  for (const { pod, usage = 0n, exceeds } of context.ranking.slice(context.ranking.indexOf(next))) {
    if (missing <= 0n || !exceeds) break;
    if (!isExempt(pod, context)) missing -= usage;
  }
  return missing > 0n;
}

/** The cause of the shortage may be a pod that the list lacks. */
export function unlistedPods(candidate: Candidate, context: RankingContext): SkipReason | undefined {
  if ((context.observation.unlistedPods ?? 0) === 0) return undefined;
  return isWithinRequest(candidate) || (candidate.usage ?? 0n) < unlistedBytesInOutage(context)
    ? { kind: 'unlisted-pods' }
    : undefined;
}

/**
 * The memory of pods that are missing from the list while its source or the evictor's peer is down; else 0. The cause of the
 * shortage may have started after the last list, and a fallback would end one small pod after another in its place.
 */
function unlistedBytesInOutage({ signal, ranking, state, observation }: Shortage): bigint {
  const { podsAgeMs = 0, readings, usage = new Map<string, never>() } = observation;
  const kubepods = readings.get('allocatableMemory.available');
  const isOutage = podsAgeMs > 0 || state.outage !== undefined;
  if (!isOutage || kubepods === undefined || starvedResource(signal) !== 'memory') return 0n;
  // Working sets, like the signal, whatever the ranking counts.
  return ranking.reduce(
    (rest, { pod }) => rest - (usageOf(pod, usage)?.memoryWorkingSetBytes ?? 0n),
    kubepods.capacity - kubepods.available,
  );
}
