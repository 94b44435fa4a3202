// Keeps memory free. The multi-generational LRU ignores memory.low when the whole node is short of memory (../lru-leak.ts), but
// honours it on a write to memory.reclaim. So the agent reclaims unprotected page cache before kswapd has a reason to run.
//
// The work is done in steps. Each step takes one reading, and returns either the next reclaim request or the time until the next
// poll. reclaim-target.ts chooses the cgroup that a request goes to, and flood-cost.ts says when its pod should be limited.

import type { ReclaimResult } from '#cgroup/tree/control-port.ts';
import { greatest, least } from '#config/numbers/bytes.ts';
import { type Flood, floodOf, isBehind, type RequestCosts, withRequestCost } from './flood-cost.ts';
import {
  freeSoonBytes,
  MIN_POLL_INTERVAL_MS,
  type PollHistory,
  pollIntervalMs,
  withPoll,
} from './poll-interval.ts';
import {
  chooseReclaimTarget,
  type ReclaimNeed,
  type ReclaimTarget,
  type TargetSelection,
  type WorkloadReadings,
  withBaselineSamples,
} from './reclaim-target.ts';
import { type ReclaimEpisodes, withReclaimed } from './reclaimed-from.ts';
import {
  type CgroupCache,
  type FreeMemory,
  isMeasurementCurrent,
  type KeepFreeGoal,
  keepFreeGoal,
  MAX_REQUEST_BYTES,
  MIN_REQUEST_BYTES,
  measureUnprotectedMemory,
  type UnprotectedMemory,
} from './unprotected-memory.ts';

/** Small requests cost as much CPU as large ones, so reclaim only once an eighth of the goal, or one full request, is missing. */
const LACK_DIVISOR = 8n;
const BACKOFF_MS = 1000;
/** After a pause this long, the first requests go ahead with the old measurement, for at most `forMs`. */
const OLD_MEASUREMENT = { afterMs: 1500, forMs: 3000 } as const;
/**
 * While less than four times the goal is free, or soon will be, the workloads are sampled this often even without a request.
 * The first sample after a flood has begun then shows who is reading.
 */
const BASELINE = { everyMs: 4000, goalFactor: 4n } as const;

/** One write to a cgroup's memory.reclaim. A request for 0 bytes only tests whether the kernel accepts the write. */
export interface ReclaimRequest extends ReclaimTarget {
  /** Whether to add `swappiness=0`, so that the kernel reclaims only page cache and does not swap. */
  readonly isFileOnly: boolean;
}

export interface ReclaimAnswer {
  readonly request: ReclaimRequest;
  readonly result: ReclaimResult;
  /**
   * Whether the kernel reclaimed memory protected by a memory.low during the write, other than for a pod's or service's own limit.
   */
  readonly hasLowEvents: boolean;
}

/** The input of one step. Free memory is always read; the functions are called only when the step needs more. */
export interface KeepFreeReading extends WorkloadReadings {
  readonly atMs: number;
  readonly memory: FreeMemory;
  topLevel(): readonly CgroupCache[];
  readonly hasResetBelow: ReclaimNeed['hasResetBelow'];
  /** The kernel's answer to the previous step's request. A reading without an answer is a poll. */
  readonly answer?: ReclaimAnswer;
  /** The flood limits that are in place. */
  readonly limits?: readonly { readonly forMs: number }[];
}

/** The settings and circumstances at the moment of a step. */
export interface KeepFreeRules {
  readonly keepFreeBytes: bigint;
  /** The top-level cgroups whose services are unprotected for now. They are skipped, since reclaim would take the services' code. */
  readonly exposedServices: ReadonlySet<string>;
  /**
   * Whether relief or reclaim before eviction is writing. Keeping memory free then pauses, because all three share one thread of
   * the pool (act/memory-qos/write-queue.ts).
   */
  readonly mustYield: boolean;
}

/** The state that is carried from one step to the next. */
export interface KeepFreeStepState {
  readonly polls?: PollHistory;
  readonly unprotected?: UnprotectedMemory;
  /** Set while a new measurement is put off. */
  readonly measureAtMs?: number;
  readonly goal?: KeepFreeGoal;
  readonly selection?: TargetSelection;
  /** The time of the last step, and the free memory then. */
  readonly atMs?: number;
  readonly freeBytes?: bigint;
  readonly costs: RequestCosts;
  /** The sum of the requests that the kernel has met in full. */
  readonly reclaimedBytes: bigint;
  readonly episodes: ReclaimEpisodes;
  /** The cgroups in backoff because their last request went wrong. `error` is set if the write to a top-level cgroup failed. */
  readonly backoffs: ReadonlyMap<string, { readonly untilMs: number; readonly error?: string }>;
}

export const INITIAL_KEEP_FREE_STATE: KeepFreeStepState = {
  reclaimedBytes: 0n,
  costs: new Map(),
  episodes: new Map(),
  backoffs: new Map(),
};

interface RequestStep {
  readonly state: KeepFreeStepState;
  readonly request: ReclaimRequest;
  /** Set if the target floods the page cache. */
  readonly flood?: Flood;
}

type DueStep = RequestStep | { readonly state: KeepFreeStepState; readonly request?: undefined };

export type KeepFreeStep =
  | RequestStep
  | { readonly state: KeepFreeStepState; readonly request?: undefined; readonly nextPollInMs: number };

export function nextStep(
  before: KeepFreeStepState,
  reading: KeepFreeReading,
  rules: KeepFreeRules,
): KeepFreeStep {
  const { answer, limits } = reading;
  const { freeBytes } = reading.memory;
  const polled = withFreeMemory(before, reading);
  const isFutile = answer?.result.kind === 'reclaimed' && freeBytes === before.freeBytes;
  const early = rules.mustYield || isFutile ? undefined : stepBeforeMeasuring(polled, reading, rules);
  if (early?.request?.reason !== undefined) return { ...early, request: early.request };
  const { selection } = early?.state ?? polled;
  const state = withGoal({ ...polled, selection }, reading, rules.keepFreeBytes);
  // Pause if the last reclaim left free memory unchanged, so that we do not spin.
  if (isFutile && isLacking(state.goal.bytes, freeBytes))
    return { state, nextPollInMs: MIN_POLL_INTERVAL_MS };
  const due: DueStep = rules.mustYield ? { state } : dueStep(state, reading, rules);
  if (due.request !== undefined) return due;
  return {
    state: withBaseline(due.state, reading),
    nextPollInMs: pollIntervalMs(polled.polls, freeBytes, state.goal.bytes, (limits?.length ?? 0) > 0),
  };
}

/** Records the free memory, and either the kernel's answer or the poll. */
function withFreeMemory(
  before: KeepFreeStepState,
  reading: KeepFreeReading,
): KeepFreeStepState & { readonly polls: PollHistory } {
  const { atMs, answer, limits = [] } = reading;
  const { freeBytes } = reading.memory;
  const state = answer === undefined ? before : withAnswer(before, answer, reading);
  const polls =
    (answer && before.polls) ??
    withPoll(before.polls, { atMs, freeBytes, reclaimedBytes: state.reclaimedBytes }, limits);
  return { ...state, polls, atMs, freeBytes };
}

/** The node is measured only if less than the configured amount is free, since the measurement can only lower the goal. */
function withGoal(
  state: KeepFreeStepState,
  reading: KeepFreeReading,
  keepFreeBytes: bigint,
): KeepFreeStepState & { readonly goal: KeepFreeGoal } {
  if (!isLacking(keepFreeBytes, reading.memory.freeBytes))
    return { ...state, goal: { bytes: keepFreeBytes } };
  const unprotected = currentMeasurement(state.unprotected, reading);
  return { ...state, unprotected, measureAtMs: undefined, goal: keepFreeGoal(unprotected, keepFreeBytes) };
}

/**
 * After a pause, measuring the node means reading the whole cgroup tree. That takes an agent with little CPU time longer than a flood
 * needs to use up the free memory. A request to a workload is bounded by a fresh reading of its own, so it can go ahead without that.
 * Later on, only a request to a flood goes ahead, and only while the agent is behind.
 */
function stepBeforeMeasuring(
  state: KeepFreeStepState,
  reading: KeepFreeReading,
  rules: KeepFreeRules,
): DueStep | undefined {
  const { atMs, memory, answer } = reading;
  const hasFallenShort = answer !== undefined && answer.result.kind !== 'reclaimed';
  const mayWait = state.goal?.bytes === rules.keepFreeBytes && !hasFallenShort;
  const isNew = isNewShortfall(state, memory.freeBytes, atMs);
  if (!mayWait || !(isNew || isBehind(rules.keepFreeBytes, memory.freeBytes))) return undefined;
  const measureAtMs = state.measureAtMs ?? atMs + OLD_MEASUREMENT.forMs;
  const step = dueStep({ ...state, measureAtMs }, reading, rules);
  return isNew || (step.request !== undefined && step.flood !== undefined) ? step : { state: step.state };
}

/** Whether too little is free for the first time after a pause, as at the start of a flood. That holds for a few seconds at most. */
export function isNewShortfall(state: KeepFreeStepState, freeBytes: bigint, atMs: number): boolean {
  const { unprotected, goal, measureAtMs = Infinity } = state;
  const isAfterPause = unprotected !== undefined && atMs - unprotected.atMs >= OLD_MEASUREMENT.afterMs;
  return isAfterPause && atMs < measureAtMs && isLacking(goal?.bytes ?? 0n, freeBytes);
}

function withBaseline(state: KeepFreeStepState, reading: KeepFreeReading): KeepFreeStepState {
  const { atMs } = reading;
  const { goal, selection, polls } = state;
  if (goal === undefined || polls === undefined) return state;
  const isNearlyFull = goal.bytes > 0n && freeSoonBytes(polls) < BASELINE.goalFactor * goal.bytes;
  if (!isNearlyFull || atMs - (selection?.activity.atMs ?? -Infinity) < BASELINE.everyMs) return state;
  // Catch up on a measurement that was put off, or take the first, so that there is an old one when the next flood begins.
  const isDue = state.unprotected === undefined || state.measureAtMs !== undefined;
  const unprotected = isDue ? currentMeasurement(state.unprotected, reading) : state.unprotected;
  return {
    ...state,
    unprotected,
    measureAtMs: undefined,
    selection: withBaselineSamples(selection, atMs, reading),
  };
}

function dueStep(before: KeepFreeStepState, reading: KeepFreeReading, rules: KeepFreeRules): DueStep {
  const { state, request } = dueRequest(before, reading, rules);
  if (request === undefined) return { state };
  const { goal, selection, costs } = state;
  const { atMs, memory } = reading;
  const effort = {
    atMs,
    freeBytes: memory.freeBytes,
    goalBytes: goal?.bytes ?? 0n,
    activity: selection?.activity,
    costs,
  };
  return { state, request, flood: floodOf(request, effort) };
}

function currentMeasurement(
  before: UnprotectedMemory | undefined,
  reading: KeepFreeReading,
): UnprotectedMemory {
  const { atMs, memory } = reading;
  return before !== undefined && isMeasurementCurrent(before, memory.freeBytes, atMs)
    ? before
    : measureUnprotectedMemory(memory, reading.topLevel(), atMs, before);
}

function isLacking(goalBytes: bigint, freeBytes: bigint): boolean {
  const worthBytes = greatest(least(goalBytes / LACK_DIVISOR, MAX_REQUEST_BYTES), MIN_REQUEST_BYTES);
  return goalBytes > 0n && goalBytes - freeBytes >= worthBytes;
}

/** Applies the kernel's answer to the state. Backs off from a cgroup if the request fell short, failed, or took protected memory. */
function withAnswer(
  before: KeepFreeStepState,
  answer: ReclaimAnswer,
  { atMs, memory }: KeepFreeReading,
): KeepFreeStepState {
  const { request, result, hasLowEvents } = answer;
  // Ignore low events below the watermarks, because kswapd causes them there. Backing off would leave the whole flood to kswapd.
  const tookProtected = hasLowEvents && least(before.freeBytes ?? 0n, memory.freeBytes) > 0n;
  const backoffs = new Map(before.backoffs);
  if (result.kind === 'reclaimed' && !tookProtected) backoffs.delete(request.cgroup);
  else {
    // Record an error only for a top-level cgroup. Those are the fallback for a workload whose file cannot be written, such as one
    // that is delegated to another user.
    const error = result.kind === 'failed' && !request.cgroup.includes('/') ? result.error : undefined;
    backoffs.set(request.cgroup, { untilMs: atMs + BACKOFF_MS, error });
  }
  for (const [cgroup, { untilMs, error }] of backoffs)
    if (error === undefined && untilMs <= atMs) backoffs.delete(cgroup);
  const gotBytes = result.kind === 'reclaimed' ? request.bytes : 0n;
  const { reason } = request;
  const episodes =
    reason === undefined || gotBytes === 0n
      ? before.episodes
      : withReclaimed(before.episodes, { ...request, reason }, atMs);
  const costs = withRequestCost(before.costs, request.cgroup, atMs - (before.atMs ?? atMs), atMs);
  return { ...before, backoffs, costs, episodes, reclaimedBytes: before.reclaimedBytes + gotBytes };
}

function dueRequest(
  state: KeepFreeStepState,
  reading: KeepFreeReading,
  { exposedServices }: KeepFreeRules,
): { readonly state: KeepFreeStepState; readonly request?: ReclaimRequest } {
  const { unprotected, goal, backoffs } = state;
  const { atMs, memory } = reading;
  const { freeBytes, hasSwap: isFileOnly } = memory;
  const isOutOfBackoff = (cgroup: string): boolean => atMs >= (backoffs.get(cgroup)?.untilMs ?? atMs);
  // Retry a failed write with 0 bytes even if enough memory is free, so that the reported trouble clears once its cause is gone.
  const [failed] =
    [...backoffs].find(([cgroup, { error }]) => error !== undefined && isOutOfBackoff(cgroup)) ?? [];
  const retry = failed === undefined ? undefined : { cgroup: failed, bytes: 0n, isFileOnly };
  if (unprotected === undefined || goal === undefined || !isLacking(goal.bytes, freeBytes))
    return { state, request: retry };
  const need = {
    atMs,
    unprotected,
    wantedBytes: least(goal.bytes - freeBytes, MAX_REQUEST_BYTES),
    mayAsk: (cgroup: string) => isOutOfBackoff(cgroup) && !exposedServices.has(cgroup.split('/', 1).join()),
    hasResetBelow: reading.hasResetBelow,
  };
  const { target, ...chosen } = chooseReclaimTarget(state.selection, need, reading);
  if (retry !== undefined && retry.cgroup !== target?.cgroup) return { state, request: retry };
  return { state: { ...state, ...chosen }, request: target && { ...target, isFileOnly } };
}
