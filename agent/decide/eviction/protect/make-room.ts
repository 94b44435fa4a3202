// Remembers, for the length of a shortage, each growing pod's growth, the evictions that were requested for it, and their
// refusals.

import { podName } from '#agent/decide/pods/pod.ts';
import type { EvictionOrder } from '#agent/model/eviction.ts';
import type { MakeRoomRecord, MakeRoomVictim, Refusal } from '#agent/model/make-room.ts';
import type { Pod } from '#agent/model/pod.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { listedKeys } from '../pending/pending.ts';
import { failureOf, pendingOf } from '../state/record.ts';
import { type EvictionState, isTerminating, makeRoomRecordOf, podKey } from '../state/state.ts';

/** Evictions within this time belong to one shortage. */
export const SAME_SHORTAGE_MS = 2 * MINUTE_MS;

/**
 * How long a refusal is remembered after its pod has gone. That pod's memory may become available late, as with a memory-backed
 * volume.
 */
const AFTER_REFUSED_MS = 10_000;

/**
 * Drops expired records and refusals. A record expires two minutes after its last request, once none of its victims is pending. A
 * refusal expires when its pod is being evicted after all, or has been gone for 10 s.
 */
export function currentMakeRoomRecords(
  state: EvictionState,
  atMs: number,
  pods: readonly Pod[],
): readonly MakeRoomRecord[] {
  const isOver = ({ victims, lastEvictionAtMs }: MakeRoomRecord): boolean =>
    atMs - lastEvictionAtMs >= SAME_SHORTAGE_MS &&
    victims.every(({ key }) => pendingOf(key, state) === undefined);
  const current = (refusals: readonly Refusal[]): readonly Refusal[] =>
    refusals
      .filter(({ key }) => !isTerminating(key, pods) || pendingOf(key, state) === undefined)
      .map((one) => (listedKeys(pods).has(one.key) ? { ...one, listedAtMs: atMs } : one))
      .filter(({ listedAtMs }) => atMs - listedAtMs < AFTER_REFUSED_MS);
  return state.rooms
    .filter((room) => !isOver(room))
    .map((room) => ({ ...room, refusals: current(room.refusals) }));
}

/**
 * Records the first refusal of a pod's eviction for this growing pod. Refusals under the spared-before rule are ignored, so the
 * growing pod is evicted instead.
 */
export function withRefusal(
  { rooms }: EvictionState,
  { pod, roomFor }: EvictionOrder,
  why: string,
  atMs: number,
): readonly MakeRoomRecord[] {
  const key = podKey(pod);
  if (roomFor?.reason === 'spared-before') return rooms;
  const refusal = { key, pod: podName(pod), why, listedAtMs: atMs };
  return rooms.map((room) =>
    room.growingPod === podKey(roomFor?.pod ?? pod) && !isRefused(key, { rooms: [room] })
      ? { ...room, refusals: [...room.refusals, refusal] }
      : room,
  );
}

/** Forgets the refusal of a pod whose eviction has been accepted after all. */
export function withoutRefusal({ rooms }: EvictionState, pod: Pod): readonly MakeRoomRecord[] {
  return rooms.map((room) => ({ ...room, refusals: room.refusals.filter(({ key }) => key !== podKey(pod)) }));
}

export function isRefused(key: string, { rooms }: Pick<EvictionState, 'rooms'>): boolean {
  return rooms.some(({ refusals }) => refusals.some((one) => one.key === key));
}

/** Records the eviction of a growing pod, or of a pod that makes room for one. An existing record of this shortage is extended. */
export function withMakeRoomRecord(
  state: EvictionState,
  { pod, roomFor, room }: EvictionOrder,
  atMs: number,
): EvictionState {
  if (room === undefined) return state;
  const before = makeRoomRecordOf(roomFor?.pod ?? pod, state);
  const earlier = before?.victims.filter(({ key }) => !hasVictim(room, key)) ?? [];
  const joinsGroup = ({ priority }: MakeRoomVictim): boolean =>
    earlier.some((one) => one.isSmall && one.priority === priority);
  const after = {
    growingPod: podKey(roomFor?.pod ?? pod),
    since: before?.since ?? room.since,
    lastEvictionAtMs: atMs,
    refusals: before?.refusals ?? [],
    // Keep the highest rate, because a frozen pod seems to grow more slowly.
    bytesPerMs: Math.max(before?.bytesPerMs ?? 0, room.bytesPerMs),
    victims: [...earlier, ...room.victims.map((one) => (joinsGroup(one) ? { ...one, isSmall: true } : one))],
  };
  return { ...state, rooms: [...state.rooms.filter((one) => one !== before), after] };
}

/** The pods whose eviction was requested for a growing pod, and that are gone or expected to go, whoever ended them. */
export function evictedFor(
  growingPod: Pod,
  state: EvictionState,
  pods: readonly Pod[],
): readonly MakeRoomVictim[] {
  return (
    makeRoomRecordOf(growingPod, state)?.victims.filter(({ key }) => !isNotLeaving(key, state, pods)) ?? []
  );
}

/** Whether a pod whose eviction was requested to make room is still there and not on its way out. */
function isNotLeaving(key: string, state: EvictionState, pods: readonly Pod[]): boolean {
  if (!listedKeys(pods).has(key)) return false;
  return hasFailed(key, state) || !(isTerminating(key, pods) || state.recent.some((one) => one.key === key));
}

/** Whether the last request to evict a pod was refused or has failed. */
function hasFailed(key: string, state: EvictionState): boolean {
  const failure = failureOf(key, state);
  return failure !== undefined && failure.outlived === undefined;
}

/** The pod's entry, if its eviction was requested to make room in this shortage. */
export function makeRoomVictim(key: string, { rooms }: EvictionState): MakeRoomVictim | undefined {
  return rooms.flatMap(({ victims }) => victims).find((one) => one.key === key);
}

export function hasVictim({ victims }: Pick<MakeRoomRecord, 'victims'>, key: string): boolean {
  return victims.some((one) => one.key === key);
}
