// memory.high may cost a container its idle page cache, and holds its growth for a while if the node has no room. It never
// stalls a container on a node with room.
import { wouldStall } from '#cgroup/memory-qos/stall.ts';
import { compareLimits, floorToPage, type Limit } from '#cgroup/tree/memory-files.ts';
import type { CgroupOwner } from '#cgroup/write/journal-record.ts';
import type { StuckSettings } from '#config/nodeqos/mitigation-settings.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import type { StallKind, StuckAction } from '../model/mitigation-events.ts';

/** A container is held at its memory.high for this long at most. Then the thresholds decide. */
const MAX_HOLD_MS = 10_000;
/** A container that stays below its memory.high for this long may be held anew. */
const HOLD_REMEMBERED_MS = 300_000;
/** The kernel puts a throttled process to sleep for up to 2 s, in which it counts no event. */
const LONGEST_SLEEP_MS = 2500;
/** Counters are compared with a baseline that is renewed at this age. Over less, PSI cannot tell a stall from reclaim at work. */
const WINDOW_MS = 900;
const STALLED_SHARE = 0.75;
/** Obtaining less memory than this is no progress. At the longest sleep, a thread obtains an eighth of it. */
const MIN_PROGRESS_BYTES_PER_MS = Number(MIB) / 1000;
/** Thrashing: one reclaimed page in this many is read back, and more than the few that any program misses. */
const REFAULT_DIVISOR = 4n;
const MIN_REFAULTS = 32n;
const MIN_STEP_BYTES = 8n * MIB;
/** How long a raise that had no effect on the file is not repeated. */
const RETRY_MS = 5000;

/** A cgroup with a memory.high: a container, or a pod with pod-level resources. */
export interface ThrottleSample {
  readonly owner: CgroupOwner;
  readonly cgroup: string;
  readonly inode: bigint;
  readonly high: Limit;
  /** The lower of its own memory.max and its parent's. */
  readonly max: Limit;
  readonly currentBytes: bigint;
  readonly workingSetBytes: bigint;
  readonly neededBytes: bigint;
  /** Whether it has breached its own memory.high since it was last looked at. */
  readonly isThrottled: boolean;
  /** Counters: pages reclaimed from it, pages that it read back, and PSI `full` where the kernel has that. */
  readonly reclaimedPages: bigint;
  readonly refaultedPages: bigint;
  readonly stalledUs: bigint | undefined;
}

interface Stall {
  readonly cause: StallKind;
  readonly sinceMs: number;
  readonly seenAtMs: number;
  /** The last verdict on it, and when that was first given. */
  readonly verdict?: { readonly action: StuckAction; readonly atMs: number };
}

/** What is remembered of a cgroup from one sample to the next, while its memory.high stays the same. */
export interface ThrottleHistory {
  readonly baseline: ThrottleSample;
  readonly baselineAtMs: number;
  readonly throttledAtMs: number;
  readonly stall?: Stall;
  /** When it was first held for want of room. That outlasts the stall and a raise, so that the next one does not begin the hold anew. */
  readonly waitingSinceMs?: number;
  /** While it is relieved: since when it would fit under the original value. */
  readonly fitsSinceMs?: number;
}

export interface StuckObservation {
  readonly atMs: number;
  readonly samples: readonly ThrottleSample[];
  /** The original memory.high of each relieved cgroup. */
  readonly relieved: ReadonlyMap<string, bigint>;
  readonly headroomBytes: bigint;
  readonly pageSizeBytes: number;
}

/** A new verdict on a stalled cgroup; `raiseTo` comes with `relax` and `release`. */
export interface StuckVerdict {
  readonly sample: ThrottleSample;
  readonly cause: StallKind;
  readonly stalledMs: number;
  readonly action: StuckAction;
  readonly raiseTo?: Limit;
}

type Remedy = Pick<StuckVerdict, 'action' | 'raiseTo'>;

interface StuckDecision {
  /** By cgroup: those that have to be sampled again, throttled or not. */
  readonly histories: ReadonlyMap<string, ThrottleHistory>;
  readonly verdicts: readonly StuckVerdict[];
  /** The relieved cgroups that get their original value back. */
  readonly restore: readonly string[];
  /** What is left of the room. */
  readonly headroomBytes: bigint;
}

/** Compares each cgroup with its earlier samples. A verdict is given once, and again when it or memory.high changes. */
export function decideStuck(
  before: ReadonlyMap<string, ThrottleHistory>,
  node: StuckObservation,
  settings: StuckSettings,
): StuckDecision {
  const { atMs, samples, relieved } = node;
  const histories = new Map<string, ThrottleHistory>();
  const verdicts: StuckVerdict[] = [];
  const restore: string[] = [];
  let { headroomBytes } = node;
  for (const sample of samples) {
    const { cgroup } = sample;
    const history = nextHistory(before.get(cgroup), sample, node);
    const { stall, fitsSinceMs, throttledAtMs, waitingSinceMs } = history;
    const keptMs = waitingSinceMs === undefined ? LONGEST_SLEEP_MS : HOLD_REMEMBERED_MS;
    if (relieved.has(cgroup) || atMs - throttledAtMs <= keptMs) histories.set(cgroup, history);
    if (fitsSinceMs !== undefined && atMs - fitsSinceMs >= settings.restoreAfterMs) restore.push(cgroup);
    // One that has been stuck before does not have to prove it again for each step.
    const proofMs = relieved.has(cgroup) || waitingSinceMs !== undefined ? 0 : settings.afterMs;
    if (stall === undefined || stall.seenAtMs - stall.sinceMs < proofMs) continue;
    const remedy = remedyFor(sample, history, { ...node, headroomBytes }, settings);
    if (isRepeated(remedy, stall, atMs, settings)) continue;
    if (typeof remedy.raiseTo === 'bigint')
      headroomBytes -= greatest(0n, remedy.raiseTo - sample.currentBytes);
    verdicts.push({ sample, cause: stall.cause, stalledMs: atMs - stall.sinceMs, ...remedy });
    histories.set(cgroup, {
      ...history,
      stall: { ...stall, verdict: { action: remedy.action, atMs } },
      waitingSinceMs: waitingSinceMs ?? (isHold(remedy) ? atMs : undefined),
    });
  }
  return { histories, verdicts, restore, headroomBytes };
}

/**
 * What to write in place of a planned memory.high that would stall the cgroup at once, or take back its relief; undefined
 * if the planned value is harmless.
 */
export function relievedStart(
  { high, max, neededBytes }: ThrottleSample,
  plannedBytes: bigint,
  isRelieved: boolean,
): Limit | undefined {
  const isHarmful =
    wouldStall(neededBytes, plannedBytes) || (isRelieved && compareLimits(plannedBytes, high) < 0);
  return isHarmful && compareLimits(plannedBytes, max) < 0 ? max : undefined;
}

/** Whether the node can afford a step. */
export function canRaise(headroomBytes: bigint): boolean {
  return headroomBytes / 2n >= MIN_STEP_BYTES;
}

function nextHistory(
  last: ThrottleHistory | undefined,
  sample: ThrottleSample,
  node: StuckObservation,
): ThrottleHistory {
  const { atMs } = node;
  const fresh = { baseline: sample, baselineAtMs: atMs, throttledAtMs: atMs };
  const known: ThrottleHistory = last?.baseline.inode === sample.inode ? last : fresh;
  // The events that it has counted may be those of the former value.
  const change = compareLimits(sample.high, known.baseline.high);
  if (change !== 0) return { ...fresh, waitingSinceMs: change > 0 ? known.waitingSinceMs : undefined };
  const original = node.relieved.get(sample.cgroup);
  const stall = nextStall(known, sample, node);
  const fits =
    original !== undefined &&
    stall === undefined &&
    !wouldStall(greatest(sample.workingSetBytes, sample.neededBytes), original) &&
    !isThrashing(known.baseline, sample);
  const { baseline, baselineAtMs } = atMs - known.baselineAtMs >= WINDOW_MS ? fresh : known;
  return {
    baseline,
    baselineAtMs,
    throttledAtMs: sample.isThrottled ? atMs : known.throttledAtMs,
    stall,
    waitingSinceMs: known.waitingSinceMs,
    fitsSinceMs: fits ? (known.fitsSinceMs ?? atMs) : undefined,
  };
}

/** A stall lasts through the sleeps in which it gives no sign. */
function nextStall(
  history: ThrottleHistory,
  sample: ThrottleSample,
  node: StuckObservation,
): Stall | undefined {
  const { stall } = history;
  const { atMs } = node;
  const cause = sample.isThrottled ? stallKind(history, sample, node) : undefined;
  if (cause !== undefined) return { sinceMs: atMs, ...stall, cause, seenAtMs: atMs };
  return stall !== undefined && atMs - stall.seenAtMs <= LONGEST_SLEEP_MS ? stall : undefined;
}

/** Events alone mean nothing: a container that streams files collects them by the thousand, and is fine. */
function stallKind(
  { baseline: then, baselineAtMs }: ThrottleHistory,
  now: ThrottleSample,
  { atMs, pageSizeBytes }: StuckObservation,
): StallKind | undefined {
  if (now.high === 'max') return undefined;
  if (wouldStall(now.neededBytes, now.high)) return 'no-cache';
  if (isThrashing(then, now)) return 'thrashing';
  const elapsedMs = atMs - baselineAtMs;
  if (elapsedMs < WINDOW_MS) return undefined;
  const stalledUs =
    now.stalledUs === undefined || then.stalledUs === undefined ? 0n : now.stalledUs - then.stalledUs;
  const keptPages = now.reclaimedPages - then.reclaimedPages - (now.refaultedPages - then.refaultedPages);
  const obtainedBytes = Number(now.currentBytes - then.currentBytes + keptPages * BigInt(pageSizeBytes));
  const isAsleep = now.currentBytes > now.high && obtainedBytes < MIN_PROGRESS_BYTES_PER_MS * elapsedMs;
  return isAsleep || Number(stalledUs) / 1000 >= STALLED_SHARE * elapsedMs ? 'no-progress' : undefined;
}

function isThrashing(then: ThrottleSample, now: ThrottleSample): boolean {
  const refaults = now.refaultedPages - then.refaultedPages;
  return refaults >= MIN_REFAULTS && refaults * REFAULT_DIVISOR >= now.reclaimedPages - then.reclaimedPages;
}

/** One step takes at most half of the node's room, so that a step alone never causes an eviction. */
function remedyFor(
  { high, currentBytes, max }: ThrottleSample,
  { waitingSinceMs }: ThrottleHistory,
  { atMs, headroomBytes, pageSizeBytes }: StuckObservation,
  { step, withoutRoom, mode }: StuckSettings,
): Remedy {
  if (high === 'max' || compareLimits(high, max) >= 0) return { action: 'at-limit' };
  const mostBytes = headroomBytes / 2n;
  if (!canRaise(headroomBytes)) {
    if (waitingSinceMs !== undefined && atMs - waitingSinceMs >= MAX_HOLD_MS)
      return { action: 'release', raiseTo: max };
    return { action: withoutRoom === 'evict-first' && mode === 'enforce' ? 'evict-first' : 'no-room' };
  }
  const stepBytes =
    step === undefined
      ? mostBytes
      : greatest(BigInt(Math.floor(Number(currentBytes) * step)), MIN_STEP_BYTES);
  const wanted = floorToPage(greatest(high, currentBytes) + least(stepBytes, mostBytes), pageSizeBytes);
  return { action: 'relax', raiseTo: max === 'max' ? wanted : least(wanted, max) };
}

function isHold({ action }: Remedy): boolean {
  return action === 'no-room' || action === 'evict-first';
}

function isRepeated(
  { action, raiseTo }: Remedy,
  { verdict }: Stall,
  atMs: number,
  { mode }: StuckSettings,
): boolean {
  if (verdict?.action !== action) return false;
  return raiseTo === undefined || mode !== 'enforce' || atMs - verdict.atMs < RETRY_MS;
}
