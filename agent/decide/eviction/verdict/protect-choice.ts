// Applies the rule of `profile: protect` (protect/rule.ts) to the ranked pods. protect-reasons.ts explains the result.

import { podName } from '#agent/decide/pods/pod.ts';
import { podUnreclaimableBytes } from '#agent/decide/signals/accounting.ts';
import type { MakeRoomReason } from '#agent/model/eviction.ts';
import { unfrozenBytesPerMs } from '../freezing/ledger.ts';
import { isStalled } from '../history/history.ts';
import { canDeferToKubelet, currentDeferral } from '../protect/deferral.ts';
import type { NodeGrowth } from '../protect/growing-pods.ts';
import { headroomOf, untilOomMarginBytes } from '../protect/headroom.ts';
import { evictedFor, hasVictim } from '../protect/make-room.ts';
import {
  type Assessment,
  assessShortage,
  type GrowingCandidate,
  lowerPriorityVictim,
  type MemoryShortage,
  whyNoLowerVictim,
} from '../protect/rule.ts';
import { wasSparedEarlier } from '../protect/spared.ts';
import { isGrowingPod, type RankedCandidate } from '../ranking/candidate.ts';
import { makeRoomRecordOf, podKey } from '../state/state.ts';
import { entryOf, type QueueChoice, type QueueEntry, type Shortage } from './context.ts';
import { usageIn } from './pod-checks.ts';
import {
  whyGrowingPodIsEvicted,
  whyItIsLastResort,
  whyItMakesRoom,
  whyItRanksFirst,
  whyNoVictim,
} from './protect-reasons.ts';
import type { SkipReason } from './reasons.ts';
import { isExempt } from './skip-table.ts';

interface RuleInputs extends MemoryShortage {
  /** Whether there is time to wait while `budgetRefused: retry` repeats a refused eviction. */
  readonly mayWait: boolean;
}

/** The ranking, with the pods whose growth caused the shortage moved to the front. */
export function growingPodsFirst(
  ranking: readonly RankedCandidate[],
  { growingPods }: NodeGrowth,
): readonly RankedCandidate[] {
  const marked = ranking.map((candidate): RankedCandidate => {
    const growingPod = candidate.exceeds ? growingPods.find(({ pod }) => pod === candidate.pod) : undefined;
    if (growingPod === undefined) return candidate;
    return { ...candidate, firstBecause: whyItRanksFirst(growingPod), firstBy: 'growth' };
  });
  return [...marked.filter(isGrowingPod), ...marked.filter((one) => !isGrowingPod(one))];
}

/** Chooses the pod to evict at a threshold set by `profile: protect`. `byKubelet` is the ranking that ignores growth. */
export function chooseByRule(
  queue: readonly QueueEntry[],
  byKubelet: readonly RankedCandidate[],
  growth: NodeGrowth,
  context: Shortage,
): QueueChoice {
  const { signal, threshold, state, policy } = context;
  const shortage = memoryShortage(queue, byKubelet, growth, context);
  if (threshold === undefined || shortage === undefined)
    return noVictim(queue, { kind: 'unreadable', signal });
  const assessed = assessShortage(shortage);
  // If the threshold is not met yet, predict which pod will be evicted should the growth continue.
  const isForecast = !state.pastGrace.has(threshold.id);
  if (assessed.victim !== undefined)
    return withVictim(queue, { ...assessed, isDue: assessed.isDue || isForecast }, shortage);
  const { toKubeletBytes, toFloorBytes } = shortage.headroom;
  const leftTo = toKubeletBytes === undefined ? 'oom-killer' : 'kubelet';
  if (policy.isLastResort !== true)
    return noVictim(queue, whyNoVictim(assessed, queue, growth, leftTo, state));
  const first = byKubelet.find((one) => entryOf(one, queue).skipReason === undefined);
  return first !== undefined && (isForecast || toFloorBytes < 0n)
    ? withFirst(queue, asLastResort(entryOf(first, queue).candidate, growth, queue))
    : noVictim(queue, whyNoVictim(assessed, queue, growth, 'last-resort', state));
}

/**
 * Handles a threshold that the user configured, which always evicts. If it has chosen a growing pod, a pod of lower priority may
 * be evicted instead.
 */
export function withRoomMade(
  choice: QueueChoice,
  byKubelet: readonly RankedCandidate[],
  growth: NodeGrowth,
  context: Shortage,
): QueueChoice {
  const { queue, next } = choice;
  const podGrowth = growth.growingPods.find(({ pod }) => pod === next?.pod);
  const shortage = podGrowth && memoryShortage(queue, byKubelet, growth, context);
  if (next?.exceeds !== true || podGrowth === undefined || shortage === undefined) return choice;
  // A soft threshold cannot shorten a victim's grace period, so wait for that period to end before evicting a second pod.
  const room = context.threshold?.type === 'soft' ? makeRoomRecordOf(next.pod, context.state) : undefined;
  const dying =
    room && context.awaited.find((one) => one.goneAtMs === undefined && hasVictim(room, podKey(one)));
  if (dying) return noVictim(queue, { kind: 'room-awaited', pod: podName(next.pod), victim: podName(dying) });
  const growingPod = { ...(byKubelet.find(({ pod }) => pod === next.pod) ?? next), ...podGrowth };
  const victim = lowerPriorityVictim(
    growingPod,
    shortage.evictable,
    shortage,
    shortage.headroom.toThresholdBytes,
  );
  return victim === undefined
    ? evictingGrowingPod(queue, growingPod, shortage)
    : makingRoom(queue, victim, growingPod, 'lower-priority', shortage.mayWait);
}

/** The inputs of the rule; undefined without a threshold or a reading. */
function memoryShortage(
  queue: readonly QueueEntry[],
  byKubelet: readonly RankedCandidate[],
  growth: NodeGrowth,
  context: Shortage,
): RuleInputs | undefined {
  const { signal, threshold, awaited, freed, state, observation } = context;
  const { pods, readings } = observation;
  const reading = readings.get(signal);
  if (threshold === undefined || reading === undefined) return undefined;
  const headroom = headroomOf(threshold, reading, state.history.samples, freed);
  const bytesPerMs = unfrozenBytesPerMs(state);
  // If nodeqos cannot defer to the kubelet, it waits only for a request that may still succeed, and only until the OOM killer is
  // near.
  const canDefer = canDeferToKubelet(threshold, context.policy);
  const mayWait = canDefer || untilOomMarginBytes(headroom, bytesPerMs) >= 0n;
  // Ignore `too-small`, since the rule has its own test of a pod's size. Under `budgetRefused: retry`, refused pods keep their
  // place in line.
  const isEvictable = ({ candidate, skipReason }: QueueEntry): boolean =>
    skipReason === undefined ||
    skipReason.kind === 'too-small' ||
    (awaitsRetry(skipReason) && !isGrowingPod(candidate) && (mayWait || skipReason.kind === 'stand-in'));
  // A pod that is only skipped for now keeps its place, because the kubelet would evict it before a more important pod.
  const keepsItsPlace = ({ candidate: { pod } }: QueueEntry): boolean => canDefer && !isExempt(pod, context);
  const overRequest = (isIn: (entry: QueueEntry) => boolean): readonly RankedCandidate[] =>
    byKubelet.filter((one) => one.exceeds && isIn(entryOf(one, queue)));
  return {
    growth,
    headroom,
    mayWait,
    podsBytesPerMs: bytesPerMs,
    isStalled: isStalled(signal, state.history) && awaited.length === 0,
    evictedFor: (growingPod) => evictedFor(growingPod, state, pods),
    evictable: overRequest(isEvictable),
    evictableOrBlocked: overRequest((one) => isEvictable(one) || keepsItsPlace(one)),
    deferral: canDefer ? currentDeferral(signal, context) : undefined,
    heldBytes: (pod) => podUnreclaimableBytes(usageIn(context, pod)),
    wasSpared: (pod) => wasSparedEarlier(state, pod, observation.atMs),
  };
}

function awaitsRetry(skipReason: SkipReason): boolean {
  return (skipReason.kind === 'stand-in' ? skipReason.behind : skipReason).kind === 'retrying';
}

function withVictim(
  queue: readonly QueueEntry[],
  assessed: Assessment & { readonly victim: RankedCandidate },
  shortage: RuleInputs,
): QueueChoice {
  const { isDue, victim, growingPod } = assessed;
  if (!isDue) return noVictim(queue, { kind: 'may-fit', pod: podName(growingPod.pod) });
  if (assessed.reason !== 'growth')
    return makingRoom(queue, victim, growingPod, assessed.reason, shortage.mayWait);
  return { ...evictingGrowingPod(queue, growingPod, shortage), spared: assessed.spared };
}

function evictingGrowingPod(
  queue: readonly QueueEntry[],
  growingPod: GrowingCandidate,
  shortage: MemoryShortage,
): QueueChoice {
  const firstBecause = whyGrowingPodIsEvicted(growingPod, whyNoLowerVictim(growingPod, shortage), queue);
  return withFirst(queue, { ...entryOf(growingPod, queue).candidate, firstBecause });
}

function makingRoom(
  queue: readonly QueueEntry[],
  victim: RankedCandidate,
  growingPod: GrowingCandidate,
  reason: MakeRoomReason,
  mayWait: boolean,
): QueueChoice {
  const { skipReason } = entryOf(victim, queue);
  if (mayWait && skipReason !== undefined && awaitsRetry(skipReason)) return noVictim(queue, skipReason);
  return withFirst(queue, {
    ...victim,
    firstBecause: whyItMakesRoom(victim, growingPod, reason),
    firstBy: 'stand-in',
    roomFor: { pod: growingPod.pod, reason },
  });
}

function asLastResort(
  victim: RankedCandidate,
  { growingPods }: NodeGrowth,
  queue: readonly QueueEntry[],
): RankedCandidate {
  const [growingPod] = growingPods;
  if (growingPod === undefined || growingPods.some(({ pod }) => pod === victim.pod)) return victim;
  return { ...victim, firstBecause: whyItIsLastResort(growingPod, queue), firstBy: 'stand-in' };
}

function noVictim(queue: readonly QueueEntry[], skipReason: SkipReason): QueueChoice {
  return { queue, next: undefined, skipReason };
}

/**
 * Moves the victim ahead of all other evictable pods. Skipped pods that ranked before it stay there, since their reasons explain
 * why it was chosen.
 */
function withFirst(queue: readonly QueueEntry[], next: RankedCandidate): QueueChoice {
  const index = queue.findIndex(({ candidate }) => candidate.pod === next.pod);
  const ahead = queue.slice(0, index).filter(({ skipReason }) => skipReason !== undefined);
  const rest = queue.filter((one, at) => at !== index && !ahead.includes(one));
  return {
    queue: [...ahead, { candidate: next, skipReason: undefined }, ...rest],
    next,
    skipReason: undefined,
  };
}
