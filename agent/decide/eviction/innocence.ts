import type { Observation } from '../../model/observation.ts';
import { withoutFullStop } from '../../text/sentences.ts';
import { podName } from '../pods/pod.ts';
import { type LimitReached, ownerLimit } from './pending/limits.ts';
import { isRefusalOld } from './pending/retry.ts';
import type { Candidate, RankingRules } from './ranking/candidate.ts';
import { candidateExclusion, isWithinRequest } from './ranking/eligibility.ts';
import { starvedResource } from './signals/usage.ts';
import type { EvictionPolicy } from './state/policy.ts';
import { type EvictionFailure, type EvictionState, podKey, usageOf } from './state/state.ts';

/** The inputs for choosing a victim; pending evictions and failures in `state` are current as of this tick. */
export interface ChoiceContext {
  readonly state: EvictionState;
  readonly observation: Observation;
  readonly policy: EvictionPolicy;
}

/** A pod that could be evicted, only not at this tick. */
export interface HeldPod {
  readonly candidate: Candidate;
  /** `evicted`: it is terminating, or was evicted recently. */
  readonly by: 'evicted' | EvictionFailure['kind'] | LimitReached;
}

/** The pod to evict, or why no evictable pod is chosen. */
export interface Choice {
  readonly victim: Candidate | undefined;
  readonly held: readonly HeldPod[];
  /** The first evictable pod must not be evicted in place of this one, or of a pod missing from the list. */
  readonly blockedBy: HeldPod | 'unlisted' | undefined;
}

/**
 * Picks the victim from a ranking under the innocence rule: while a pod that exceeds its request could be evicted, no
 * pod within its request is, whatever went wrong with the first one. During an outage the requested pod keeps its turn.
 * A refused eviction is retried when no other pod may take its place.
 */
export function chooseVictim(
  ranking: readonly Candidate[],
  rules: RankingRules,
  context: ChoiceContext,
): Choice {
  const { state, observation } = context;
  const candidates = ranking.filter((candidate) => couldBeEvicted(candidate, rules, state));
  const held = candidates.flatMap((candidate) => heldPod(candidate, rules, context) ?? []);
  const free = candidates.filter((candidate) => !held.some((one) => one.candidate === candidate));
  const isListIncomplete = (observation.unlistedPods ?? 0) > 0;
  const isAnyOverRequest = candidates.some(({ exceeds }) => exceeds);
  const unlistedBytes = unlistedDuringOutage(ranking, rules, context);
  const isInnocent = (one: Candidate): boolean =>
    (isWithinRequest(one) && (isAnyOverRequest || isListIncomplete)) || (one.usage ?? 0n) < unlistedBytes;
  const blockerOf = (one: Candidate): HeldPod | undefined =>
    held.find((ahead) => ranking.indexOf(ahead.candidate) < ranking.indexOf(one) && !mayStandIn(one, ahead));

  const allowed = free.filter((one) => !isInnocent(one) && blockerOf(one) === undefined);
  const requested = state.outage?.resource === starvedResource(rules.signal) ? state.outage.key : undefined;
  const victim =
    allowed.find((one) => podKey(one.pod) === requested && !isOvertaken(one, allowed)) ??
    allowed[0] ??
    held.find((one) => !isInnocent(one.candidate) && isDueAgain(one, context))?.candidate;
  const [first] = free;
  const blockedBy =
    first === undefined ? held.find(({ by }) => by !== 'evicted') : (blockerOf(first) ?? 'unlisted');
  return { victim, held, blockedBy: victim === undefined ? blockedBy : undefined };
}

/**
 * The memory of pods that are missing from the list while its source or the evictor's peer is down; else 0. The cause of the
 * shortage may have started after the last list, and a fallback would end one small pod after another in its place.
 */
function unlistedDuringOutage(
  ranking: readonly Candidate[],
  { signal }: RankingRules,
  { state, observation }: ChoiceContext,
): bigint {
  const { unlistedPods = 0, podsAgeMs = 0, readings } = observation;
  const kubepods = readings.get('allocatableMemory.available');
  const isOutage = podsAgeMs > 0 || state.outage !== undefined;
  if (!isOutage || unlistedPods === 0 || kubepods === undefined || starvedResource(signal) !== 'memory')
    return 0n;
  // Working sets, like the signal, whatever the ranking counts.
  const { usage = new Map<string, never>() } = observation;
  return ranking.reduce(
    (rest, { pod }) => rest - (usageOf(pod, usage)?.memoryWorkingSetBytes ?? 0n),
    kubepods.capacity - kubepods.available,
  );
}

/** A requested pod loses its turn only to a far worse one, so that two similar pods do not take turns. */
function isOvertaken(requested: Candidate, [first]: readonly Candidate[]): boolean {
  return first !== undefined && first.over > 0n && first.over > 2n * requested.over;
}

/** Pods that are never evicted do not shield others. A pod terminating at nodeqos' request does, until it is gone. */
function couldBeEvicted(candidate: Candidate, rules: RankingRules, state: EvictionState): boolean {
  const key = podKey(candidate.pod);
  const isOurs =
    candidate.pod.terminating &&
    (rules.heldBack?.(candidate.pod) !== undefined ||
      state.failures.has(key) ||
      state.recent.some((one) => one.key === key));
  const pod = isOurs ? { ...candidate.pod, terminating: false } : candidate.pod;
  return candidateExclusion({ ...candidate, pod }, { ...rules, heldBack: () => undefined }) === undefined;
}

function heldPod(candidate: Candidate, rules: RankingRules, context: ChoiceContext): HeldPod | undefined {
  const { state, observation, policy } = context;
  const { pod } = candidate;
  const key = podKey(pod);
  const failure = state.failures.get(key);
  if (failure !== undefined && state.backOffUntilMs.has(key)) return { candidate, by: failure.kind };
  if (pod.terminating || rules.heldBack?.(pod) !== undefined) return { candidate, by: 'evicted' };
  const limit = ownerLimit(state.recent, pod, observation.atMs, policy);
  return limit && { candidate, by: limit };
}

/** Whether a pod may be evicted although one that ranks before it is held. */
function mayStandIn(next: Candidate, { candidate: ahead, by }: HeldPod): boolean {
  if (by === 'evicted') return !(ahead.exceeds && isWithinRequest(next));
  if (isWithinRequest(next)) return false;
  // A rate limit must not turn one eviction into many, and PIDs have no request: only a worse pod may take its place.
  const needsWorse = typeof by === 'object' || (by === 'refused' && next.request === undefined);
  return !needsWorse || next.over > ahead.over;
}

function isDueAgain(
  { candidate: { pod }, by }: HeldPod,
  { state, observation, policy }: ChoiceContext,
): boolean {
  return (
    by === 'refused' &&
    !pod.terminating &&
    isRefusalOld(state.failures.get(podKey(pod)), observation.atMs) &&
    ownerLimit(state.recent, pod, observation.atMs, policy) === undefined
  );
}

/** Why no pod is evicted, with the remedy. */
export function blockedBecause(blocker: HeldPod | 'unlisted', { failures }: EvictionState): string {
  if (blocker === 'unlisted') {
    return 'the pod list is incomplete, and the cause may be a pod that it lacks; check pods.source';
  }
  const { pod } = blocker.candidate;
  const failure = failures.get(podKey(pod));
  return failure === undefined || failure.kind === 'unreachable'
    ? `${podName(pod)} was evicted and still uses more than its request; pods within their requests are spared`
    : `${podName(pod)} is first in line, and no other pod is evicted in its place, even if the kernel has to step in: ${withoutFullStop(failure.why)}`;
}
