import { floorToPage, type Limit } from '../../../cgroup/tree/memory-files.ts';
import type { StuckSettings } from '../../../config/nodeqos/relief.ts';
import { greatest, least, MIB } from '../../../config/numbers/bytes.ts';
import type { Threshold } from '../../../config/signal.ts';
import type { Readings } from '../../model/node.ts';
import type { Pod } from '../../model/pod.ts';
import type { StuckAction } from '../../model/relief.ts';
import { usable } from '../eviction/signals/own-pages.ts';
import { marginsBytes } from './amounts.ts';

/** The kernel puts a throttled process to sleep for up to 2 s, so a stuck one counts an event between any two samples. */
export const SAMPLE_INTERVAL_MS = 2500;
/** Obtaining less memory than this is no progress. At the longest sleep, a thread obtains an eighth of it. */
const MIN_PROGRESS_BYTES_PER_MS = Number(MIB) / 1000;
/** With all tasks stalled for this share of the time, a container is thrashing, however many pages it turns over. */
const THRASHING_SHARE = 0.75;
const MIN_STEP_BYTES = 8n * MIB;
/** Never handed out, whatever the thresholds are: the kubelet's default for memory.available. */
const RESERVE_BYTES = 100n * MIB;
/** How long a raise that had no effect on the file is not repeated. */
const RETRY_MS = 60_000;

/** A cgroup that has a memory.high: a container, or a pod with pod-level resources. */
export interface ThrottleSample {
  readonly pod: Pod;
  readonly container: string | null;
  readonly cgroup: string;
  readonly inode: bigint;
  readonly highBytes: bigint;
  /** The lower of its own memory.max and its pod's. */
  readonly max: Limit;
  readonly currentBytes: bigint;
  readonly workingSetBytes: bigint;
  /** Counters: breaches of its own memory.high, pages reclaimed from it, and PSI `full` where the kernel has that. */
  readonly highEvents: bigint;
  readonly reclaimedPages: bigint;
  readonly stalledUs: bigint | undefined;
}

/** What is remembered of a cgroup from one sample to the next. */
export interface ThrottleHistory {
  readonly sample: ThrottleSample;
  readonly atMs: number;
  readonly stalledSinceMs?: number;
  /** While it is relaxed: since when its working set fits under the original value. */
  readonly fitsSinceMs?: number;
  /** The last verdict in this stall, and when it was reported. */
  readonly verdict?: { readonly action: StuckAction; readonly atMs: number };
}

export interface StuckObservation {
  readonly atMs: number;
  readonly samples: readonly ThrottleSample[];
  /** The original memory.high of each relaxed cgroup. */
  readonly relaxed: ReadonlyMap<string, bigint>;
  readonly roomBytes: bigint;
  readonly pageSizeBytes: number;
}

/** A new verdict on a stuck cgroup; `raiseToBytes` comes with `relax`. */
export interface StuckVerdict {
  readonly sample: ThrottleSample;
  readonly stalledMs: number;
  readonly action: StuckAction;
  readonly raiseToBytes?: bigint;
}

interface StuckDecision {
  /** By cgroup. */
  readonly histories: ReadonlyMap<string, ThrottleHistory>;
  readonly verdicts: readonly StuckVerdict[];
  /** The relaxed cgroups that get their original value back. */
  readonly restore: readonly string[];
}

/** What pods can take before any memory threshold is near; undefined without memory.available. */
export function roomBytes(thresholds: readonly Threshold[], readings: Readings): bigint | undefined {
  const reading = readings.get('memory.available');
  return reading && least(usable(reading) - RESERVE_BYTES, ...marginsBytes(thresholds, readings));
}

/** Compares each cgroup with its previous sample. A verdict is given once, and again when it or memory.high changes. */
export function decideStuck(
  before: ReadonlyMap<string, ThrottleHistory>,
  node: StuckObservation,
  settings: StuckSettings,
): StuckDecision {
  const { atMs, samples, relaxed } = node;
  const histories = new Map<string, ThrottleHistory>();
  const verdicts: StuckVerdict[] = [];
  const restore: string[] = [];
  let spareBytes = samples.reduce((room, sample) => room - unusedGrantBytes(sample, node), node.roomBytes);
  for (const sample of samples) {
    const { cgroup } = sample;
    const history = nextHistory(before.get(cgroup), sample, node);
    histories.set(cgroup, history);
    if (relaxed.has(cgroup) && isRestoreDue(history, settings)) {
      restore.push(cgroup);
      continue;
    }
    const stalledMs = atMs - (history.stalledSinceMs ?? atMs);
    // One that has been stuck before does not have to prove it again for each step.
    if (stalledMs < (relaxed.has(cgroup) ? SAMPLE_INTERVAL_MS : settings.afterMs)) continue;
    const remedy = remedyFor(sample, spareBytes, node.pageSizeBytes, settings);
    if (isRepeated(remedy.action, history, settings)) continue;
    spareBytes -= greatest(0n, (remedy.raiseToBytes ?? 0n) - sample.currentBytes);
    verdicts.push({ sample, stalledMs, ...remedy });
    histories.set(cgroup, { ...history, verdict: { action: remedy.action, atMs } });
  }
  return { histories, verdicts, restore };
}

/** Memory that earlier steps have promised and that the node's signals do not show as used yet. */
function unusedGrantBytes(
  { cgroup, highBytes, workingSetBytes }: ThrottleSample,
  { relaxed }: StuckObservation,
): bigint {
  return greatest(0n, highBytes - greatest(workingSetBytes, relaxed.get(cgroup) ?? highBytes));
}

function nextHistory(
  last: ThrottleHistory | undefined,
  sample: ThrottleSample,
  node: StuckObservation,
): ThrottleHistory {
  const { atMs, relaxed } = node;
  if (last?.sample.inode !== sample.inode || last.sample.highBytes !== sample.highBytes)
    return { sample, atMs };
  if (isStalled(last, sample, node)) {
    const { stalledSinceMs = last.atMs, verdict } = last;
    return { sample, atMs, stalledSinceMs, ...(verdict && { verdict }) };
  }
  const fits = sample.workingSetBytes < (relaxed.get(sample.cgroup) ?? 0n);
  return fits ? { sample, atMs, fitsSinceMs: last.fitsSinceMs ?? atMs } : { sample, atMs };
}

/** Events alone mean nothing: a container that streams files collects them by the thousand, and is fine. */
function isStalled(
  { sample: then, atMs }: ThrottleHistory,
  now: ThrottleSample,
  node: StuckObservation,
): boolean {
  if (now.highEvents <= then.highEvents) return false;
  const elapsedMs = node.atMs - atMs;
  const stalledMs =
    now.stalledUs === undefined || then.stalledUs === undefined
      ? 0
      : Number(now.stalledUs - then.stalledUs) / 1000;
  if (stalledMs >= THRASHING_SHARE * elapsedMs) return true;
  const reclaimedBytes = (now.reclaimedPages - then.reclaimedPages) * BigInt(node.pageSizeBytes);
  const obtainedBytes = Number(now.currentBytes - then.currentBytes + reclaimedBytes);
  return now.currentBytes > now.highBytes && obtainedBytes < MIN_PROGRESS_BYTES_PER_MS * elapsedMs;
}

/** Also at once if a resize has taken memory.max below the relaxed value. */
function isRestoreDue(
  { sample: { max, highBytes }, atMs, fitsSinceMs = atMs }: ThrottleHistory,
  settings: StuckSettings,
): boolean {
  return (max !== 'max' && highBytes > max) || atMs - fitsSinceMs >= settings.restoreAfterMs;
}

/** One step takes at most half of the node's room, so that relaxing alone never causes an eviction. */
function remedyFor(
  { highBytes, currentBytes, max }: ThrottleSample,
  spareBytes: bigint,
  pageSizeBytes: number,
  { step = 0.25, withoutRoom, mode }: StuckSettings,
): Pick<StuckVerdict, 'action' | 'raiseToBytes'> {
  if (max !== 'max' && highBytes >= floorToPage(max, pageSizeBytes)) return { action: 'at-limit' };
  if (spareBytes / 2n < MIN_STEP_BYTES)
    return { action: withoutRoom === 'evict-first' && mode === 'enforce' ? 'evict-first' : 'no-room' };
  const stepBytes = greatest(BigInt(Math.floor(Number(currentBytes) * step)), MIN_STEP_BYTES);
  const wanted = greatest(highBytes, currentBytes) + least(stepBytes, spareBytes / 2n);
  return {
    action: 'relax',
    raiseToBytes: floorToPage(max === 'max' ? wanted : least(wanted, max), pageSizeBytes),
  };
}

function isRepeated(
  action: StuckAction,
  { verdict, atMs }: ThrottleHistory,
  { mode }: StuckSettings,
): boolean {
  if (verdict?.action !== action) return false;
  return action !== 'relax' || mode !== 'enforce' || atMs - verdict.atMs < RETRY_MS;
}
