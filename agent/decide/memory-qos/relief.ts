// Decides when to raise a memory.high that stalls its container. memory.high may cost a container its idle page cache, and may
// stop its growth for a while if the node has no headroom. It must never stall a container on a node that has headroom.

import type { StallKind, StuckAction } from '#agent/model/mitigation-events.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { fitsUnder, type ThrottleFacts, wouldStall } from '#cgroup/memory-qos/stall.ts';
import { compareLimits, floorToPage, isThrottle, type Limit } from '#cgroup/tree/memory-files.ts';
import { type CgroupOwner, ownerField } from '#cgroup/write/journal-record.ts';
import type { StuckSettings } from '#config/nodeqos/mitigation-settings.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';

/** The longest that a stalled container is kept throttled for lack of headroom. Then the eviction thresholds take over. */
const MAX_THROTTLED_MS = 10_000;
/** The timer for MAX_THROTTLED_MS resets once a container has stayed below its memory.high for this long. */
const THROTTLE_TIMER_RESET_MS = 300_000;
/** The kernel puts a throttled process to sleep for up to 2 s, and counts no `high` event during that time. */
const LONGEST_SLEEP_MS = 2500;
/**
 * Counters are compared with a baseline that is renewed at this age. Over a shorter time, PSI cannot tell a stall from useful
 * reclaim.
 */
const WINDOW_MS = 900;
const STALLED_SHARE = 0.75;
/** A cgroup that gains memory more slowly than this makes no progress. A thread at the longest sleep gains an eighth of this. */
const MIN_PROGRESS_BYTES_PER_MS = Number(MIB) / 1000;
/** A cgroup thrashes if at least one in this many reclaimed pages refaults. MIN_REFAULTS ignores the few that any program has. */
const REFAULT_DIVISOR = 4n;
const MIN_REFAULTS = 32n;
const MIN_STEP_BYTES = 8n * MIB;
/** How long to wait before repeating a raise that did not change the file. */
const RETRY_MS = 5000;

/** A cgroup with a memory.high: a container, or a pod with pod-level resources. */
export interface ThrottleSample extends ThrottleFacts {
  readonly owner: CgroupOwner;
  readonly cgroup: string;
  readonly inode: bigint;
  /** Whether the cgroup has breached its own memory.high since the last poll. */
  readonly isThrottled: boolean;
  /** Cumulative counters: pages reclaimed, pages refaulted, and PSI `full` time if the kernel provides it. */
  readonly reclaimedPages: bigint;
  readonly refaultedPages: bigint;
  readonly stalledUs: bigint | undefined;
}

/** A cgroup that may have a memory.high. */
export type Throttleable = Pick<ThrottleSample, 'owner' | 'cgroup'>;

interface Stall {
  readonly cause: StallKind;
  readonly sinceMs: number;
  readonly seenAtMs: number;
  /** The last verdict on this stall, and when it was given. */
  readonly verdict?: { readonly action: StuckAction; readonly atMs: number };
}

/** The state that is kept for a cgroup from one sample to the next, while its memory.high stays the same. */
export interface ThrottleHistory {
  readonly baseline: ThrottleSample;
  readonly baselineAtMs: number;
  readonly throttledAtMs: number;
  readonly stall?: Stall;
  /**
   * When the cgroup was first kept throttled for lack of headroom. This outlasts the stall and any raise, so that the next stall
   * does not restart the timer.
   */
  readonly waitingSinceMs?: number;
  /** For a relieved cgroup: since when its usage would fit under the original memory.high. */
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
  /** The cgroups that must be sampled again, throttled or not, with their histories. */
  readonly histories: ReadonlyMap<string, ThrottleHistory>;
  readonly verdicts: readonly StuckVerdict[];
  /** The relieved cgroups that get their original value back. */
  readonly restore: readonly string[];
  /** The node's headroom that is left after these raises. */
  readonly headroomBytes: bigint;
}

/**
 * Finds stalled cgroups by comparing each with its earlier samples, and picks a remedy. A verdict is repeated only if it or
 * memory.high changes, or to retry a raise.
 */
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
    const keptMs = waitingSinceMs === undefined ? LONGEST_SLEEP_MS : THROTTLE_TIMER_RESET_MS;
    if (relieved.has(cgroup) || atMs - throttledAtMs <= keptMs) histories.set(cgroup, history);
    if (fitsSinceMs !== undefined && atMs - fitsSinceMs >= settings.restoreAfterMs) restore.push(cgroup);
    // A cgroup that has been stuck before does not wait for `stuckContainers.after` again at each step.
    const requiredStallMs = relieved.has(cgroup) || waitingSinceMs !== undefined ? 0 : settings.afterMs;
    if (stall === undefined || stall.seenAtMs - stall.sinceMs < requiredStallMs) continue;
    const remedy = remedyFor(sample, history, { ...node, headroomBytes }, settings);
    if (isRepeated(remedy, stall, atMs, settings)) continue;
    if (typeof remedy.raiseTo === 'bigint')
      headroomBytes -= greatest(0n, remedy.raiseTo - sample.currentBytes);
    verdicts.push({ sample, cause: stall.cause, stalledMs: atMs - stall.sinceMs, ...remedy });
    histories.set(cgroup, {
      ...history,
      stall: { ...stall, verdict: { action: remedy.action, atMs } },
      waitingSinceMs: waitingSinceMs ?? (keepsThrottled(remedy) ? atMs : undefined),
    });
  }
  return { histories, verdicts, restore, headroomBytes };
}

/** The cgroups that these planned values throttle. */
export function plannedThrottles(
  values: readonly DesiredValue[],
): readonly Pick<ThrottleSample, 'owner' | 'cgroup'>[] {
  return values
    .filter(({ file, desired }) => isThrottle(file, desired))
    .flatMap(({ cgroup, ...value }) => {
      const { owner } = ownerField(value);
      return cgroup === null || owner === undefined ? [] : [{ owner, cgroup }];
    });
}

/** Whether the cgroup is throttled at its planned memory.high. */
export function isAsPlanned({ cgroup, high }: ThrottleSample, values: readonly DesiredValue[]): boolean {
  return values.some(
    (value) => value.cgroup === cgroup && isThrottle(value.file, value.desired) && value.desired === high,
  );
}

/** Whether the node has enough headroom for the smallest raise. */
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
  // Start a new history when memory.high changes, since the events counted so far may belong to the former value.
  const change = compareLimits(sample.high, known.baseline.high);
  if (change !== 0) return { ...fresh, waitingSinceMs: change > 0 ? known.waitingSinceMs : undefined };
  const original = node.relieved.get(sample.cgroup);
  const stall = nextStall(known, sample, node);
  const fits =
    original !== undefined &&
    stall === undefined &&
    fitsUnder(sample, original) &&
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

/** Updates the stall. It lasts for LONGEST_SLEEP_MS after its last evidence, since a sleeping process causes no events. */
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

/** How the cgroup is stalled, if it is. `high` events alone prove nothing: a healthy container that streams files has thousands. */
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

/**
 * Picks the remedy for a stall. A raise takes at most half of the node's headroom, so that it cannot cause an eviction by itself.
 */
function remedyFor(
  { high, currentBytes, max }: ThrottleSample,
  { waitingSinceMs }: ThrottleHistory,
  { atMs, headroomBytes, pageSizeBytes }: StuckObservation,
  { step, withoutRoom, mode }: StuckSettings,
): Remedy {
  if (high === 'max' || compareLimits(high, max) >= 0) return { action: 'at-limit' };
  const mostBytes = headroomBytes / 2n;
  if (!canRaise(headroomBytes)) {
    if (waitingSinceMs !== undefined && atMs - waitingSinceMs >= MAX_THROTTLED_MS)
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

function keepsThrottled({ action }: Remedy): boolean {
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
