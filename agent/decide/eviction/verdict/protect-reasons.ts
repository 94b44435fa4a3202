// Explains the choice of protect-choice.ts: why a pod is evicted, or why none is.

import { podName } from '#agent/decide/pods/pod.ts';
import type { MakeRoomReason } from '#agent/model/eviction.ts';
import { humanBytes, humanDuration } from '#agent/text/human.ts';
import { byNumber } from '#agent/text/ordered-by.ts';
import { watchedMs } from '../history/growth.ts';
import type { NodeGrowth, PodGrowth } from '../protect/growing-pods.ts';
import type { Assessment, GrowingCandidate, NoLowerVictimReason } from '../protect/rule.ts';
import { isGrowingPod, type RankedCandidate } from '../ranking/candidate.ts';
import { pendingEvictions } from '../state/record.ts';
import { type EvictionState, isTerminating, podKey } from '../state/state.ts';
import { entryOf, type QueueEntry } from './context.ts';
import { LEAVING_REASONS, type LeftTo, type SkipReason } from './reasons.ts';

export function whyItRanksFirst(growingPod: PodGrowth): string {
  return `it ${growthText(growingPod)}`;
}

/** Why the growing pod itself is evicted, including why pods of lower priority are not evicted instead. */
export function whyGrowingPodIsEvicted(
  growingPod: GrowingCandidate,
  noRoom: NoLowerVictimReason | undefined,
  queue: readonly QueueEntry[],
): string {
  const aside = noRoom === undefined ? whyNoLowerPod(growingPod, queue) : noRoomText(noRoom);
  return aside === undefined ? whyItRanksFirst(growingPod) : `${whyItRanksFirst(growingPod)} (${aside})`;
}

function noRoomText(noRoom: NoLowerVictimReason): string {
  return noRoom.kind === 'enough-evicted'
    ? `${noRoom.count} pods have already made room for it, and no evictable pod of lower priority holds that much alone`
    : 'more than the evictable pods of any one lower priority hold together';
}

/** Why the rule has considered none of the pods of lower priority; undefined if there are none. */
function whyNoLowerPod(growingPod: GrowingCandidate, queue: readonly QueueEntry[]): string | undefined {
  const lower = queue.filter(
    ({ candidate: one }) =>
      one.priority < growingPod.priority && one.isPriorityUnknown !== true && !one.pod.terminating,
  );
  if (lower.length === 0 || growingPod.pod.terminating || growingPod.isPriorityUnknown === true)
    return undefined;
  // If the growing pod is marked `evict: first` or is stuck at memory.high, give that as the reason, since it then ranks before
  // those pods.
  return (
    growingPod.firstBecause ?? 'the pods of lower priority are within their requests, or cannot be evicted'
  );
}

export function whyItMakesRoom(
  victim: RankedCandidate,
  growingPod: GrowingCandidate,
  reason: MakeRoomReason,
): string {
  const why =
    reason === 'lower-priority'
      ? `has a higher priority and ${growthText(growingPod)}; that pod is leaking, or needs a request at least ${humanBytes(growingPod.over)} higher`
      : `${growthText(growingPod)}; this pod was spared in an earlier shortage, and holds ${humanBytes(victim.over)} more than it requests`;
  return `it makes room for ${podName(growingPod.pod)}, which ${why}`;
}

export function whyItIsLastResort({ pod }: PodGrowth, queue: readonly QueueEntry[]): string {
  const kind = queue.find(({ candidate }) => candidate.pod === pod)?.skipReason?.kind;
  return `${podName(pod)} is using up the memory ${whyNotEvicted(kind)}, and there is no kubelet to handle the shortage`;
}

function whyNotEvicted(kind: SkipReason['kind'] | undefined): string {
  if (kind === 'still-there' || kind === 'backoff') return 'and has survived its eviction';
  return kind !== undefined && LEAVING_REASONS.includes(kind)
    ? 'and has not terminated yet'
    : 'but is not being evicted';
}

function growthText({ sinceOnset: { grownBytes, overMs } }: PodGrowth): string {
  return `grew by ${humanBytes(grownBytes)} in ${humanDuration(Math.round(overMs))}`;
}

/** The skip reasons whose messages are complete by themselves, and so are not wrapped in a `cause-stays` reason. */
const SELF_EXPLANATORY_REASONS: readonly SkipReason['kind'][] = [
  'refused',
  'retrying',
  'still-there',
  'owner-limit',
  'not-carried-out',
];

export function whyNoVictim(
  assessed: Assessment & { readonly victim?: undefined },
  queue: readonly QueueEntry[],
  growth: NodeGrowth,
  leftTo: LeftTo,
  state: EvictionState,
): SkipReason {
  if (assessed.reason === 'no-cause') return whyNoGrowingPod(queue, growth, leftTo, state);
  const pod = podName(assessed.growingPod.pod);
  if (assessed.reason === 'bounded-growth') return { kind: 'bounded-growth', pod };
  if (assessed.reason === 'blocked') return whileBlocked(pod, entryOf(assessed.blocked, queue), leftTo);
  const { key, pod: refused, why } = assessed.refusal;
  if (assessed.reason === 'stepped-back') return { kind: 'stepped-back', pod, refused, why, leftTo };
  return isTerminating(
    key,
    queue.map(({ candidate }) => candidate.pod),
  )
    ? { kind: 'room-awaited', pod, victim: refused }
    : { kind: 'room-refused', pod, refused, why, leftTo };
}

/** Explains why the pod that could make room for `pod` is not evicted. It may be in backoff after a refusal in an earlier shortage. */
function whileBlocked(pod: string, { candidate, skipReason }: QueueEntry, leftTo: LeftTo): SkipReason {
  if (skipReason?.kind === 'refused')
    return { kind: 'room-refused', pod, refused: skipReason.pod, why: skipReason.why, leftTo };
  const isLeaving = skipReason === undefined || LEAVING_REASONS.includes(skipReason.kind);
  return isLeaving ? { kind: 'room-awaited', pod, victim: podName(candidate.pod) } : skipReason;
}

function whyNoGrowingPod(
  queue: readonly QueueEntry[],
  growth: NodeGrowth,
  leftTo: LeftTo,
  state: EvictionState,
): SkipReason {
  const { rooms, history } = state;
  const { candidate, skipReason } = queue.find((one) => isGrowingPod(one.candidate)) ?? {};
  if (candidate !== undefined && skipReason !== undefined) {
    if (leftTo === 'last-resort' && (skipReason.kind === 'refused' || skipReason.kind === 'still-there'))
      return { ...skipReason, hasLastResort: true };
    if (SELF_EXPLANATORY_REASONS.includes(skipReason.kind)) return skipReason;
    return { kind: 'cause-stays', pod: podName(candidate.pod), behind: skipReason };
  }
  if (growth.isOutside) return { kind: 'outside-pods' };
  // If the growing pod was just evicted, the signal may not show its freed memory yet.
  const evicted = pendingEvictions(state).find((one) =>
    rooms.some(({ growingPod }) => growingPod === podKey(one)),
  );
  if (evicted !== undefined)
    return { kind: 'cause-stays', pod: podName(evicted), behind: { kind: 'evicted' } };
  const [furthestOver] = queue
    .flatMap((one) => (one.candidate.exceeds ? one.candidate : []))
    .toSorted(byNumber(({ over }) => -over));
  return {
    kind: 'no-cause',
    withinRequest: growth.withinRequest && podName(growth.withinRequest),
    furthestOver: furthestOver && podName(furthestOver.pod),
    watchedMs: watchedMs(history.samples),
    leftTo,
  };
}
