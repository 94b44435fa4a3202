// Decides at each tick which pods to freeze and which victims to kill, in case the kubelet would stop a victim too late. A victim
// is a pod that is being evicted. run/eviction/freeze-executor.ts carries the decision out.
//
// The growing pods are frozen until the victim's memory is back, or until they reach the maximum freeze time (ledger.ts). The
// victim is killed if memory or the remaining freeze time would run out before it stops, but never before the API server shows it
// as terminating.

import { hasMemoryVolume } from '#agent/decide/pods/pod.ts';
import { podUnreclaimableBytes } from '#agent/decide/signals/accounting.ts';
import {
  bytesLeft,
  MEMORY_SIGNALS,
  type MemoryTrend,
  NOISE_BYTES,
} from '#agent/decide/signals/memory-trend.ts';
import type { EvictionTrigger } from '#agent/model/eviction.ts';
import type { Freeze, Victim } from '#agent/model/freezing.ts';
import type { Pod } from '#agent/model/pod.ts';
import { greatest } from '#config/numbers/bytes.ts';
import type { Signal, Threshold } from '#config/signal.ts';
import { IMMEDIATE_GRACE_SECONDS, isHardMemory, isSlowLeak, wouldRunOut } from '../grace.ts';
import { isGrowing, podHistory, recentBytesPerMs } from '../history/growth.ts';
import { withEvent } from '../pending/lifecycle.ts';
import { isRefused } from '../protect/make-room.ts';
import { hasGrowingPodGone, isStillDue } from '../recheck.ts';
import { pendingOf, victimsIn } from '../state/record.ts';
import { type EvictionState, makeRoomRecordOf, podKey } from '../state/state.ts';
import type { Context } from '../verdict/context.ts';
import { exceedsRequest } from '../verdict/pod-checks.ts';
import { isBlocked } from '../verdict/skip-table.ts';
import {
  accountFor,
  currentLedger,
  freezeLeftMs,
  isFrozen,
  unfrozenBytesPerMs,
  withFreezes,
} from './ledger.ts';

/** While there is a victim, ticks are at most this far apart. */
export const FREEZE_TICK_MS = 100;
/** A freeze ends this long before its time limit, so that a tick thaws the pods rather than the executor's timer. */
const LAST_TICKS_MS = 2 * FREEZE_TICK_MS;
/** For this long after a freeze is decided, a drop in available memory may still come from the frozen pods. */
const FREEZE_TAKES_MS = 50;
/** How long killed containers may take to exit. */
const EXIT_WITHIN_MS = 1000;
/** How long the kubelet may take to unmount a memory-backed volume once the pod's containers have exited. */
const UNMOUNT_MS = 2000;
/** While memory lasts, nodeqos waits this long for the kubelet, so that the pod still gets its preStop hook and SIGTERM. */
const OVERDUE_AFTER_MS = 8000;
/** Besides the growing pod, any other pod is frozen if its growth alone would use up the memory within this time. */
const FAST_GROWER_MS = 8000;

export interface FreezeConditions {
  /** The settings allow freezing and killing, and there is no stop file. */
  readonly isAllowed: boolean;
  /** Why a pod has not been frozen as planned: the freeze has `failed`, or its record on disk is still `unwritten`. */
  whyNotFrozen(pod: Pod, victim: Victim): 'failed' | 'unwritten' | undefined;
}

/**
 * The eviction's signal, if nodeqos may freeze and kill for it; otherwise undefined. Any hard threshold may kill a pod to shorten
 * a longer grace period. Only a hard memory threshold may also freeze pods, or kill because memory is running out.
 */
export function freezeSignal(trigger: EvictionTrigger, cutsGrace: boolean): Signal | undefined {
  if (trigger.kind !== 'threshold') return undefined;
  const { threshold } = trigger;
  return isHardMemory(threshold) || (cutsGrace && threshold.type === 'hard') ? threshold.signal : undefined;
}

/** Updates each victim's `freeze` and `kill` for this tick. */
export function planFreezesAndKills(before: Context, conditions: FreezeConditions): EvictionState {
  const { state, observation } = before;
  const known = victimsIn(state);
  const freezes = currentLedger(state.freezes, known, observation.atMs);
  const context = { ...before, state: { ...state, freezes } };
  const victims = known.map((victim): Victim => {
    if (!conditions.isAllowed) return { ...victim, freeze: undefined, kill: undefined };
    const freeze = freezeFor(victim, context, conditions);
    return { ...victim, freeze, kill: killOf(victim, freeze, context, conditions) };
  });
  return victims.reduce(withVictim, { ...state, freezes: withFreezes(freezes, victims, observation.atMs) });
}

/**
 * Stores a victim's freeze and kill in its record. After the eviction has ended, they are kept only while pods are still frozen for
 * it.
 */
function withVictim(state: EvictionState, { progress, ...freezePlan }: Victim): EvictionState {
  const isOver = progress === 'over' && freezePlan.freeze === undefined;
  return withEvent(state, podKey(freezePlan.order.pod), {
    kind: 'freeze-planned',
    freezePlan: isOver ? undefined : freezePlan,
  });
}

function freezeFor(victim: Victim, context: Context, conditions: FreezeConditions): Freeze | undefined {
  const { state, observation } = context;
  const { atMs } = observation;
  const { order, progress, freeze } = victim;
  const leftMs = (pod: Pod): number =>
    conditions.whyNotFrozen(pod, victim) === 'failed'
      ? 0
      : freezeLeftMs(state.freezes, accountFor(pod, victim), atMs);
  const growingPod = order.roomFor?.pod ?? order.pod;
  if (!MEMORY_SIGNALS.includes(victim.signal)) return undefined;
  // Do not freeze for a retry. An eviction that was refused will probably be refused again, so the freeze would be useless.
  if (order.retry !== undefined) return undefined;
  if (leftMs(growingPod) <= LAST_TICKS_MS || !isAwaited(victim, context)) return undefined;
  const pods = [
    ...(mayBeGrowing(growingPod, context) ? [growingPod] : []),
    ...otherFastGrowers(victim, growingPod, context),
  ]
    // Do not freeze the victim itself once it is terminating, because the runtime could not clean up a frozen sandbox. It is killed
    // instead.
    .filter(
      (pod) => (progress === 'undeleted' || !accountFor(pod, victim).isOwn) && leftMs(pod) > LAST_TICKS_MS,
    );
  if (pods.length === 0 || !(pods.some((pod) => isFrozen(pod, state)) || isTooFast(victim, context)))
    return undefined;
  const { sinceMs = atMs, bytesPerMs = unfrozenBytesPerMs(state) } = freeze ?? {};
  return { pods, sinceMs, bytesPerMs, untilMs: atMs + Math.min(...pods.map(leftMs)) };
}

/**
 * Whether the victim's memory is still needed and has not been freed yet. For a memory-backed volume, only the node's signal shows
 * that it has been freed.
 */
function isAwaited({ order, progress }: Victim, context: Context): boolean {
  if (progress === 'undeleted') return isStillDue(order, context);
  if (hasGrowingPodGone(order, context)) return false;
  if (progress === 'terminating') return true;
  const { shortage } = pendingOf(podKey(order.pod), context.state) ?? {};
  return (
    hasMemoryVolume(order.pod) &&
    shortage !== undefined &&
    shortage.back * 10n < podUnreclaimableBytes(order.usage) * 9n
  );
}

/**
 * Whether the pod may still be growing. That is assumed if it has no usage history: only `profile: protect` keeps one, and an agent
 * that has just started has none yet.
 */
function mayBeGrowing(pod: Pod, { state, policy }: Context): boolean {
  const { samples } = state.history;
  return (
    policy.evictsGrowingPod !== true ||
    podHistory(samples, pod).length < 2 ||
    isGrowing(pod, samples) ||
    isFrozen(pod, state)
  );
}

/** The other evictable pods that grow fast enough to be frozen along with the growing pod. */
function otherFastGrowers(victim: Victim, growingPod: Pod, context: Context): readonly Pod[] {
  const { trend, samples } = context.state.history;
  // Put a lower bound on the memory left, so that a pod that grows by no more than NOISE_BYTES per second is never frozen.
  const leftBytes = Number(greatest(8n * NOISE_BYTES, bytesLeft(trend, victim.signal) ?? 0n));
  return otherEvictablePods(victim, context).filter(
    (pod) =>
      podKey(pod) !== podKey(growingPod) &&
      (isFrozen(pod, context.state) || recentBytesPerMs(pod, samples) * FAST_GROWER_MS > leftBytes),
  );
}

/**
 * The evictable pods that exceed their requests, except for other victims. A frozen pod is always included, because not every tick
 * reads pod usage.
 */
function otherEvictablePods(victim: Victim, context: Context): readonly Pod[] {
  const taken = victimsIn(context.state).flatMap(({ order }) =>
    order === victim.order ? [] : podKey(order.pod),
  );
  return context.observation.pods.filter(
    (pod) =>
      !taken.includes(podKey(pod)) &&
      !isRefused(podKey(pod), context.state) &&
      (isFrozen(pod, context.state) || exceedsRequest(pod, context)) &&
      !isBlocked(pod, context),
  );
}

/**
 * Whether memory would run out before the kubelet has stopped the victim, judging by the recent drop in available memory or by the
 * growing pod's known growth rate.
 */
function isTooFast(
  { order, signal, deletedAtMs }: Victim,
  { state, observation: { atMs } }: Context,
): boolean {
  const { trend } = state.history;
  const room = order.roomFor && makeRoomRecordOf(order.roomFor.pod, state);
  const leftBytes = bytesLeft(trend, signal);
  return (
    (room !== undefined && leftBytes !== undefined && !isSlowLeak(room.bytesPerMs, leftBytes)) ||
    wouldRunOut(trend, signal, atMs - (deletedAtMs ?? atMs), order.isSlow)
  );
}

/**
 * Decides whether to kill the victim, and why. Once decided, a kill stays in force, since the kubelet may restart a container
 * before it has seen the deletion.
 */
function killOf(
  victim: Victim,
  freeze: Freeze | undefined,
  context: Context,
  conditions: FreezeConditions,
): Victim['kill'] {
  const { progress, deletedAtMs, cutsGrace, kill } = victim;
  const { atMs } = context.observation;
  if (deletedAtMs === undefined || progress === 'over') return undefined;
  if (kill !== undefined) return kill;
  const isInEffect = (pod: Pod): boolean => conditions.whyNotFrozen(pod, victim) === undefined;
  // If the victim itself is frozen, kill it at once, since it cannot handle SIGTERM.
  if (victim.freeze?.pods.some((pod) => accountFor(pod, victim).isOwn && isInEffect(pod)) === true)
    return { because: 'running-out', graceMs: 0, atMs };
  const graceMs = atMs - deletedAtMs;
  const isFreezeEnding = freeze !== undefined && freeze.untilMs - atMs <= releaseMs(victim, context);
  const inEffect = freeze?.pods.every(isInEffect) === true ? freeze : undefined;
  const runsOut = ({ signal }: Threshold): boolean =>
    keepsRunningOut({ ...victim, signal }, inEffect, graceMs, context.state.history.trend);
  if (isFreezeEnding || context.policy.thresholds.filter(isHardMemory).some(runsOut))
    return { because: 'running-out', graceMs, atMs };
  if (graceMs < (cutsGrace ? IMMEDIATE_GRACE_SECONDS * 1000 : OVERDUE_AFTER_MS)) return undefined;
  return { because: cutsGrace ? 'grace-cut' : 'overdue', graceMs, atMs };
}

/**
 * How long before a freeze ends the victim has to be killed. It includes the time to unmount the next victim's memory-backed
 * volume.
 */
function releaseMs(victim: Victim, context: Context): number {
  const { pod, room } = victim.order;
  if (![pod, ...otherEvictablePods(victim, context)].some(hasMemoryVolume)) return EXIT_WITHIN_MS;
  return (EXIT_WITHIN_MS + UNMOUNT_MS) * (hasMemoryVolume(pod) && room?.victims[0]?.isSmall === true ? 2 : 1);
}

/** Whether memory is still running out. If the growing pod is frozen, only the drop in memory since the freeze counts. */
function keepsRunningOut(
  { order, signal }: Victim,
  freeze: Freeze | undefined,
  graceMs: number,
  trend: MemoryTrend,
): boolean {
  const unmountMs = order.roomFor !== undefined && hasMemoryVolume(order.pod) ? UNMOUNT_MS : 0;
  if (freeze === undefined || order.roomFor === undefined)
    return wouldRunOut(trend, signal, graceMs, order.isSlow, unmountMs);
  const samples = trend.get(signal)?.filter(({ atMs }) => atMs > freeze.sinceMs + FREEZE_TAKES_MS) ?? [];
  return wouldRunOut(new Map([[signal, samples]]), signal, 0, true);
}

/** Whether a pod's memory will be freed before the node runs out, because nodeqos can still kill the pod or has just done so. */
export function isKilledInTime(key: string, { state, observation, policy }: Context): boolean {
  const { progress, kill } = victimsIn(state).find(({ order }) => podKey(order.pod) === key) ?? {};
  const sinceKillMs = observation.atMs - (kill?.atMs ?? observation.atMs);
  return progress === 'terminating' && sinceKillMs < EXIT_WITHIN_MS && policy.neverKills !== true;
}
