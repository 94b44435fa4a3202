// Keeping memory free. The multi-generational LRU ignores memory.low when the whole node is short (../lru-leak.ts), but honours it
// when a cgroup is asked to reclaim. So the agent reclaims unprotected page cache before kswapd has a reason to run.
//
// It does so in steps. Each step takes one reading, and gives either the next request or the time of the next look.
// payer.ts chooses whom a request goes to.

import type { ReclaimResult } from '#cgroup/tree/control-port.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { type Looks, lookIntervalMs, MIN_LOOK_INTERVAL_MS, withLook } from './looks.ts';
import { choosePayer, type Payers, type Payment, type WorkloadReadings } from './payer.ts';
import { type Episodes, withReclaimed } from './reclaimed-from.ts';
import {
  type CgroupCache,
  type FreeMemory,
  type Goal,
  goalIn,
  isRoomCurrent,
  MIN_REQUEST_BYTES,
  measuredRoom,
  type Room,
} from './room.ts';

/** A write to memory.reclaim cannot be interrupted, so each asks for little. */
const MAX_REQUEST_BYTES = 16n * MIB;
/** Small requests cost as much CPU as large ones, so an eighth of the goal or a whole request has to be missing. */
const LACK_DIVISOR = 8n;
const REST_MS = 1000;

/** One write to a cgroup's memory.reclaim. With 0 bytes, it only shows whether the kernel accepts it. */
export interface ReclaimRequest extends Payment {
  /** It has `swappiness=0`. A plain request would swap where only page cache is meant to go. */
  readonly isFileOnly: boolean;
}

export interface Answer {
  readonly request: ReclaimRequest;
  readonly result: ReclaimResult;
  /** During the write, the kernel has reclaimed within a memory.low there, and not for a pod's or a service's own limit. */
  readonly hasLowEvents: boolean;
}

/** Every step takes the free memory. It calls the functions only when it needs more. */
export interface Reading extends WorkloadReadings {
  readonly atMs: number;
  readonly memory: FreeMemory;
  topLevel(): readonly CgroupCache[];
  /** The answer to the last step's request. A reading without one is a look. */
  readonly answer?: Answer;
}

/** The settings and circumstances at the moment of a step. */
export interface KeepFreeRules {
  readonly keepFreeBytes: bigint;
  /** The top-level cgroups whose services have no protection for now, so that a request would take their code. */
  readonly exposedServices: ReadonlySet<string>;
  /** Whether relief or the ladder is writing. The pool has one thread for them and for this (mitigation/write-queue.ts). */
  readonly mustYield: boolean;
}

/** What one step leaves to the next. */
export interface Keeping {
  readonly looks?: Looks;
  readonly room?: Room;
  readonly goal?: Goal;
  readonly payers?: Payers;
  readonly freeBytes?: bigint;
  /** The sum of the requests that the kernel has met in full. */
  readonly reclaimedBytes: bigint;
  readonly episodes: Episodes;
  /** The cgroups whose last request went wrong. `error` is set if the write to a top-level cgroup has failed. */
  readonly rests: ReadonlyMap<string, { readonly untilMs: number; readonly error?: string }>;
}

export const NOTHING_KEPT: Keeping = { reclaimedBytes: 0n, episodes: new Map(), rests: new Map() };

export type Step =
  | { readonly keeping: Keeping; readonly request: ReclaimRequest }
  | { readonly keeping: Keeping; readonly request?: undefined; readonly nextLookInMs: number };

export function nextStep(before: Keeping, reading: Reading, rules: KeepFreeRules): Step {
  const { atMs, memory, answer } = reading;
  const { freeBytes } = memory;
  const past = answer === undefined ? before : answered(before, answer, reading);
  const looks =
    (answer && before.looks) ??
    withLook(before.looks, { atMs, freeBytes, reclaimedBytes: past.reclaimedBytes });
  const room = isLacking(rules.keepFreeBytes, freeBytes) ? currentRoom(before.room, reading) : undefined;
  const goal = room === undefined ? { bytes: rules.keepFreeBytes } : goalIn(room, rules.keepFreeBytes);
  const keeping: Keeping = { ...past, looks, room: room ?? before.room, goal, freeBytes };
  // Requests follow each other without a pause only while they show in free memory.
  const isFutile = answer?.result.kind === 'reclaimed' && freeBytes === before.freeBytes;
  if (isFutile && isLacking(goal.bytes, freeBytes)) return { keeping, nextLookInMs: MIN_LOOK_INTERVAL_MS };
  const due = rules.mustYield ? { keeping } : dueRequest(keeping, reading, rules);
  return due.request === undefined
    ? { keeping: due.keeping, nextLookInMs: lookIntervalMs(looks, freeBytes) }
    : { keeping: due.keeping, request: due.request };
}

function currentRoom(before: Room | undefined, reading: Reading): Room {
  const { atMs, memory } = reading;
  return before !== undefined && isRoomCurrent(before, memory.freeBytes, atMs)
    ? before
    : measuredRoom(memory, reading.topLevel(), atMs, before);
}

function isLacking(goalBytes: bigint, freeBytes: bigint): boolean {
  const worthBytes = greatest(least(goalBytes / LACK_DIVISOR, MAX_REQUEST_BYTES), MIN_REQUEST_BYTES);
  return goalBytes > 0n && goalBytes - freeBytes >= worthBytes;
}

/** A cgroup rests if it gave less than was asked, or protected memory. */
function answered(before: Keeping, answer: Answer, { atMs, memory }: Reading): Keeping {
  const { request, result, hasLowEvents } = answer;
  // Below the watermarks, the low events are those of kswapd. A rest would leave the whole flood to it.
  const tookProtected = hasLowEvents && least(before.freeBytes ?? 0n, memory.freeBytes) > 0n;
  const rests = new Map(before.rests);
  if (result.kind === 'reclaimed' && !tookProtected) rests.delete(request.cgroup);
  else {
    // The top-level cgroups stand in for a workload whose file cannot be written, such as one that is delegated to another user.
    const error = result.kind === 'failed' && request.reason === undefined ? result.error : undefined;
    rests.set(request.cgroup, { untilMs: atMs + REST_MS, error });
  }
  for (const [cgroup, { untilMs, error }] of rests)
    if (error === undefined && untilMs <= atMs) rests.delete(cgroup);
  const gotBytes = result.kind === 'reclaimed' ? request.bytes : 0n;
  const { reason } = request;
  const episodes =
    reason === undefined || gotBytes === 0n
      ? before.episodes
      : withReclaimed(before.episodes, { ...request, reason }, atMs);
  return { ...before, rests, episodes, reclaimedBytes: before.reclaimedBytes + gotBytes };
}

function dueRequest(
  keeping: Keeping,
  reading: Reading,
  { exposedServices }: KeepFreeRules,
): { readonly keeping: Keeping; readonly request?: ReclaimRequest } {
  const { room, goal, rests } = keeping;
  const { atMs, memory } = reading;
  const { freeBytes, hasSwap: isFileOnly } = memory;
  const hasRested = (cgroup: string): boolean => atMs >= (rests.get(cgroup)?.untilMs ?? atMs);
  // A write that has failed is tried again even if nothing is missing, so that the trouble ends with its cause.
  const [failed] = [...rests].find(([cgroup, { error }]) => error !== undefined && hasRested(cgroup)) ?? [];
  const retry = failed === undefined ? undefined : { cgroup: failed, bytes: 0n, isFileOnly };
  if (room === undefined || goal === undefined || !isLacking(goal.bytes, freeBytes))
    return { keeping, request: retry };
  const shortage = {
    atMs,
    room,
    wantedBytes: least(goal.bytes - freeBytes, MAX_REQUEST_BYTES),
    mayAsk: (cgroup: string) => hasRested(cgroup) && !exposedServices.has(cgroup.split('/', 1).join()),
  };
  const { payment, ...chosen } = choosePayer(keeping.payers, shortage, reading);
  if (retry !== undefined && retry.cgroup !== payment?.cgroup) return { keeping, request: retry };
  return { keeping: { ...keeping, ...chosen }, request: payment && { ...payment, isFileOnly } };
}
