// Making room: everything between the request to evict another pod for a cause and the return of that pod's memory. rule.ts names
// the victims. `followRoom` says at each tick what happens meanwhile, and run/eviction/room-keeper.ts carries that out.

import { podName } from '#agent/decide/pods/pod.ts';
import { bytesLeft } from '#agent/decide/signals/memory-trend.ts';
import type { EvictionOrder, PendingEviction } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Room, RoomStep, RoomVictim } from '#agent/model/room.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { EXIT_WITHIN_MS, isSlowLeak, MAX_FREEZE_MS, wouldRunOut } from '../grace.ts';
import { podsBytesPerMs } from '../history/gain.ts';
import { podUnreclaimableBytes } from '../history/samples.ts';
import { hasLongGrace } from '../pending/in-time.ts';
import { listedKeys } from '../pending/pending.ts';
import { type EvictionFailure, type EvictionState, podKey } from '../state/state.ts';
import { hardMemoryThresholds } from '../thresholds/thresholds.ts';
import type { Context } from '../verdict/context.ts';
import { type Headroom, headroomOf, untilOomMarginBytes } from './headroom.ts';
import type { RoomSoFar } from './rule.ts';

/** Evictions within this time belong to one shortage. */
export const SAME_SHORTAGE_MS = 2 * MINUTE_MS;
/** A request that the API server puts off is repeated for this long, which leaves time to ask another pod during one freeze. */
const REPEAT_MS = 3500;
/** The time that one request may take, however short memory is. */
const ANSWER_MS = 500;
/** A freeze ends this early, so that a tick ends it and can act on the thaw at once. */
const LAST_TICK_MS = 200;
/** How long the kubelet may take to unmount a memory-backed volume after the pod's containers have exited. */
const UNMOUNT_MS = 2000;

/** What the agent is able and allowed to do at this tick. */
export interface Means {
  /** Evictions are on, and there is no stop file. */
  readonly mayEvict: boolean;
  mayFreeze(cause: string): boolean;
}

export const NO_MEANS: Means = { mayEvict: false, mayFreeze: () => false };

/** The rooms after one more tick. A room is forgotten once its shortage is over. */
export function followRooms(context: Context, means: Means): readonly Room[] {
  const { state, observation } = context;
  return state.rooms
    .map((room) => followRoom(room, context, means))
    .filter(({ step, victims }) => {
      const askedAtMs = Math.max(...victims.map((one) => one.askedAtMs));
      const isBusy = victims.some(({ key }) => pendingOf(key, state) !== undefined) && step !== 'end';
      return isBusy || observation.atMs - askedAtMs < SAME_SHORTAGE_MS;
    });
}

/** Says what follows at this tick, in `step`, and whether the cause is frozen, in `frozenSinceMs`. */
function followRoom(room: Room, context: Context, means: Means): Room {
  const { atMs } = context.observation;
  const frozenMs = frozenSoFarMs(room, atMs);
  const thawed = (step: RoomStep): Room => ({ ...room, step, frozenMs, frozenSinceMs: undefined });
  const frozen = (step: RoomStep): Room => ({ ...room, step, frozenSinceMs: room.frozenSinceMs ?? atMs });
  if (!means.mayEvict || hasCauseGone(room, context)) return thawed('end');

  const { going, asked, failure } = progressOf(room, context);
  if (going.length === 0 && asked === undefined && failure === undefined) return thawed('end');
  const { isFast, isOomNear, isRunningOut, lastsMs, isKubeletDue } = urgencyOf(room, context);
  const freezeLeftMs = means.mayFreeze(room.cause) ? MAX_FREEZE_MS - frozenMs : 0;
  const canFreeze = freezeLeftMs > LAST_TICK_MS;
  const isFrozen = room.frozenSinceMs !== undefined;
  const waiting = asked !== undefined && atMs - asked.askedAtMs < REPEAT_MS ? 'ask' : 'wait';
  // The victim is killed early enough for its memory to be back when the freeze ends.
  const hurried = (victims: readonly RoomVictim[]): RoomStep =>
    isRunningOut || victims.some((one) => freezeLeftMs <= releaseMs(one)) ? 'kill' : waiting;

  // A victim is on its way out. A cause that would not last that long is frozen until the memory is back.
  if (going.length > 0) {
    const pending = going.flatMap(({ key }) => pendingOf(key, context.state) ?? []);
    const hasRunning = pending.some((one) => one.goneAtMs === undefined);
    const isUrgent = pending.some((one) => !hasLongGrace(one, atMs));
    return canFreeze && isUrgent && (isFast || (isFrozen && hasRunning))
      ? frozen(hurried(going))
      : thawed(waiting);
  }

  // No room is coming so far. Once the OOM killer is near, only a freeze can buy more time.
  const isLate = isOomNear && atMs - (asked?.askedAtMs ?? failure?.atMs ?? atMs) >= ANSWER_MS;
  if ((isOomNear && room.step === 'evict-cause') || (isLate && isRunningOut)) return thawed('evict-cause');
  if (asked !== undefined) {
    if (canFreeze && (isFast || isFrozen || isLate)) return frozen(hurried([asked]));
    return thawed(isLate ? 'evict-cause' : waiting);
  }
  // The kubelet ignores budgets, and looks every 10 s.
  if (canFreeze && isOomNear && isKubeletDue && failure?.byBudget === true && lastsMs >= ANSWER_MS)
    return frozen('wait');
  return thawed(isLate || lastsMs < ANSWER_MS ? 'evict-cause' : 'wait');
}

/** How long the cause has been frozen in this shortage. A pod that a killed agent left frozen has stayed so meanwhile. */
export function frozenSoFarMs({ frozenMs, frozenSinceMs }: Room, atMs: number): number {
  return frozenMs + (frozenSinceMs === undefined ? 0 : atMs - frozenSinceMs);
}

/** Whether the cause has left the node or is about to. Absence from a stale list proves nothing. */
function hasCauseGone({ cause }: Room, { state, observation, policy }: Context): boolean {
  const { pods, podsAgeMs = 0 } = observation;
  if (pendingOf(cause, state) !== undefined) return true;
  if (podsAgeMs > policy.maxPodListAgeMs) return false;
  return !listedKeys(pods).has(cause) || isTerminating(cause, pods);
}

interface Progress {
  /** The victims whose evictions were accepted, and whose memory is not back yet. */
  readonly going: readonly RoomVictim[];
  /** The victim whose request has no answer yet. */
  readonly asked: RoomVictim | undefined;
  /** What went wrong with the last victim. */
  readonly failure: EvictionFailure | undefined;
}

function progressOf({ victims }: Room, { state, observation }: Context): Progress {
  const asked = victims.find(({ key }) => {
    const pending = pendingOf(key, state);
    return pending && podName(pending) === observation.unanswered && !isTerminating(key, observation.pods);
  });
  const going = victims.filter((one) => {
    const pending = pendingOf(one.key, state);
    return pending !== undefined && one !== asked && !isMemoryBack(one, pending);
  });
  return { going, asked, failure: state.failures.get(victims.at(-1)?.key ?? '') };
}

/** A container's memory is freed as it exits. That of a volume shows only in the signal, once the kubelet has unmounted it. */
function isMemoryBack(victim: RoomVictim, { goneAtMs, shortage }: PendingEviction): boolean {
  if (goneAtMs === undefined) return false;
  return !victim.hasMemoryVolume || (shortage?.back ?? 0n) * 10n >= victim.heldBytes * 9n;
}

function releaseMs({ hasMemoryVolume }: RoomVictim): number {
  return EXIT_WITHIN_MS + (hasMemoryVolume ? UNMOUNT_MS : 0);
}

interface Urgency {
  /** The cause would use up the memory before the kubelet has ended a pod. */
  readonly isFast: boolean;
  readonly isOomNear: boolean;
  /** Memory keeps running out although the cause is frozen. */
  readonly isRunningOut: boolean;
  /** How long the memory lasts at the cause's pace. */
  readonly lastsMs: number;
  /** The kubelet's hard threshold is crossed. */
  readonly isKubeletDue: boolean;
}

function urgencyOf({ signal, bytesPerMs, frozenSinceMs = Infinity }: Room, context: Context): Urgency {
  const { trend, samples } = context.state.history;
  const headroom = headroomFor(signal, context);
  const leftBytes = bytesLeft(trend, signal);
  if (headroom === undefined || leftBytes === undefined)
    return { isFast: false, isOomNear: false, isRunningOut: false, lastsMs: Infinity, isKubeletDue: false };
  const sinceFreeze = trend.get(signal)?.filter(({ atMs }) => atMs > frozenSinceMs + LAST_TICK_MS / 4) ?? [];
  return {
    isFast: bytesPerMs > 0 && !isSlowLeak(bytesPerMs, leftBytes),
    isOomNear: untilOomMarginBytes(headroom, Math.max(bytesPerMs, podsBytesPerMs(samples))) < 0n,
    isRunningOut: wouldRunOut(new Map([[signal, sinceFreeze]]), signal, 0, true),
    lastsMs: bytesPerMs > 0 ? Number(headroom.toOomBytes) / bytesPerMs : Infinity,
    isKubeletDue: (headroom.toKubeletBytes ?? 0n) < 0n,
  };
}

function headroomFor(signal: Room['signal'], { state, observation, policy }: Context): Headroom | undefined {
  const hard = hardMemoryThresholds(policy.thresholds, observation.readings);
  const { threshold, reading } = hard.find((one) => one.threshold.signal === signal) ?? {};
  return threshold && reading && headroomOf(threshold, reading, state.history.samples);
}

/** Records that a pod is being asked to make room. The cause keeps the room that it already has in this shortage. */
export function withVictim(state: EvictionState, order: EvictionOrder, atMs: number): EvictionState {
  const { pod, cause: trigger, roomFor, usage } = order;
  if (roomFor === undefined || trigger.kind !== 'threshold') return state;
  const before = roomOf(roomFor.pod, state);
  const key = podKey(pod);
  const heldBytes = podUnreclaimableBytes(usage);
  const victim = {
    key,
    askedAtMs: atMs,
    heldBytes,
    isSmall: heldBytes < roomFor.gainedBytes,
    hasMemoryVolume: pod.volumes.some(({ memoryBacked }) => memoryBacked),
  };
  const room: Room = {
    ...{ cause: podKey(roomFor.pod), since: roomFor.since, frozenMs: 0, ...before },
    signal: trigger.threshold.signal,
    bytesPerMs: roomFor.bytesPerMs,
    victims: [...(before?.victims.filter((one) => one.key !== key) ?? []), victim],
    step: 'ask',
  };
  return { ...state, rooms: [...state.rooms.filter((one) => one !== before), room] };
}

export function roomOf(cause: Pod, { rooms }: Pick<EvictionState, 'rooms'>): Room | undefined {
  return rooms.find((room) => room.cause === podKey(cause));
}

/** What the rule has to know of a cause's room. */
export function roomSoFar(cause: Pod, state: EvictionState): RoomSoFar {
  const { victims = [], step } = roomOf(cause, state) ?? {};
  // Only the evictions that took effect, or still may, count towards eviction.limits.
  const made = victims.filter(({ key }) => state.recent.some((one) => one.key === key));
  return { made, isOutOfTime: step === 'evict-cause' };
}

export function hasVictim({ victims }: Room, key: string): boolean {
  return victims.some((one) => one.key === key);
}

function pendingOf(key: string, { pending }: EvictionState): PendingEviction | undefined {
  return pending.find((one) => podKey(one) === key);
}

function isTerminating(key: string, pods: readonly Pod[]): boolean {
  return pods.some((pod) => pod.terminating && podKey(pod) === key);
}
