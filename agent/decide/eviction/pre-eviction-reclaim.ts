import type { PreEvictionReclaimOutcome } from '#agent/model/mitigation-events.ts';
import type { Readings } from '#agent/model/node.ts';
import type { Pod, QosClass } from '#agent/model/pod.ts';
import { floorToPage, type Limit } from '#cgroup/tree/memory-files.ts';
import {
  type MitigationMode,
  PRE_EVICTION_RECLAIM_STEPS,
  type PreEvictionReclaimStep,
  type ReclaimSettings,
} from '#config/nodeqos/mitigation-settings.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import type { Threshold } from '#config/signal.ts';
import { qosClassInForce } from '../pods/qos-class.ts';
import { correctedMemAvailableBytes } from '../signals/kernel-availability.ts';
import { isForMemory, marginsBytes } from '../signals/margins.ts';
import { type MemoryTrendSample, NOISE_BYTES } from '../signals/memory-trend.ts';
import { availableForThresholds } from '../signals/own-pages.ts';
import type { RankedCandidate } from './ranking/candidate.ts';
import { podKey } from './state/state.ts';

/** The period of `reclaim.maxBytes`. */
export const BUDGET_WINDOW_MS = 60_000;
/** A round reclaims at least this much, so that the signal does not end up right at its threshold. */
const MIN_ROUND_BYTES = 32n * MIB;
/** A pod with less cache than this is skipped: that cache is mostly its executable, which it would read again at once. */
const MIN_CACHE_BYTES = 4n * MIB;
/** The most that throttling may take, since lowering memory.high reclaims in one write that cannot be interrupted. */
const MAX_THROTTLE_BYTES = 128n * MIB;
/** Once reclaim has ended, memory must still last this long, to leave time for an eviction through the API server. */
const EVICTION_MARGIN_MS = 5000;
/** With less memory left than this, a burst between two ticks would trigger the OOM killer. */
const MIN_LEFT_BYTES = 64n * MIB;
/**
 * The memory that must be left while the growth rate is unknown, as on the first tick. It covers one short tick of a very fast
 * leak.
 */
const MIN_LEFT_UNKNOWN_GROWTH_BYTES = 256n * MIB;
/** Growth is spread over at least this long, or one small allocation between two fast ticks would look like a fast leak. */
const MIN_SPAN_MS = 300;

/** The node at a tick that would evict a pod for memory. */
export interface PreEvictionReclaimObservation {
  readonly readings: Readings;
  readonly thresholdsMet: readonly Threshold[];
  readonly memAvailableBytes: bigint | undefined;
  /** The growth rate of unreclaimable memory; undefined if it is unknown. */
  readonly growthBytesPerMs: number | undefined;
  /** The pods that may be evicted, in eviction order. */
  readonly candidates: readonly RankedCandidate[];
  readonly victim: Pod;
  /** Whether the victim would be evicted to make room for another pod. */
  readonly makesRoom?: boolean;
}

/** The progress of reclaim before eviction in the current shortage. */
export interface PreEvictionReclaimProgress {
  readonly elapsedMs: number;
  readonly requestedBytes: bigint;
  readonly gainedBytes: bigint;
  /** The unused part of `reclaim.maxBytes` in the last minute. */
  readonly budgetBytes: bigint;
  /** Pods from which nothing more can be reclaimed, by `podKey`. */
  readonly exhausted: ReadonlySet<string>;
  readonly throttle: 'untried' | 'applied' | 'failed';
  readonly isWriting: boolean;
}

/** An amount to reclaim from one pod, and the step that does it. */
export interface PreEvictionReclaimAction {
  readonly step: PreEvictionReclaimStep;
  readonly pod: Pod;
  readonly bytes: bigint;
}

/** The eviction either goes ahead, or waits for the earlier actions and for these new ones, of which there may be none. */
export type PreEvictionReclaimDecision =
  | { readonly kind: 'wait'; readonly actions: readonly PreEvictionReclaimAction[] }
  | { readonly kind: 'evict'; readonly outcome: PreEvictionReclaimOutcome };

/** Decides whether to reclaim more, keep waiting or let the eviction go ahead. Only steps in enforce mode are considered. */
export function decidePreEvictionReclaim(
  node: PreEvictionReclaimObservation,
  progress: PreEvictionReclaimProgress,
  settings: ReclaimSettings,
): PreEvictionReclaimDecision {
  const offers = cacheOffers(node, settings).filter(({ pod }) => !progress.exhausted.has(podKey(pod)));
  const cacheBytes = totalBytes(offers);
  const remainingMs = settings.maxDurationMs - progress.elapsedMs;
  if (remainingMs <= 0) return { kind: 'evict', outcome: 'max-duration' };
  if (isUrgent(node, cacheBytes, remainingMs)) return { kind: 'evict', outcome: 'urgent' };
  if (progress.isWriting || progress.throttle === 'applied') return { kind: 'wait', actions: [] };

  const shortfallBytes = -least(-1n, ...marginsBytes(node.thresholdsMet, node.readings));
  const throttle = progress.throttle === 'untried' ? throttleOffer(node, settings) : [];
  // Pods keep their cache if taking all of it would not save the victim.
  if (cacheBytes + totalBytes(throttle) < shortfallBytes) return { kind: 'evict', outcome: 'insufficient' };
  if (progress.budgetBytes < shortfallBytes) return { kind: 'evict', outcome: 'max-bytes' };

  // The kernel reclaims inactive cache first, which the signal already counts as available. Adding up the requests that gained
  // nothing doubles each round, until that cache is gone.
  const fruitlessBytes = progress.requestedBytes - progress.gainedBytes;
  const roundBytes = least(progress.budgetBytes, greatest(shortfallBytes, MIN_ROUND_BYTES, fruitlessBytes));
  return { kind: 'wait', actions: takeInOrder(offers.length > 0 ? offers : throttle, roundBytes) };
}

/** The first actions that the dry-run steps would take if they were enforced, assuming that each request is reclaimed in full. */
export function dryRunActions(
  node: PreEvictionReclaimObservation,
  progress: PreEvictionReclaimProgress,
  settings: ReclaimSettings,
): readonly PreEvictionReclaimAction[] {
  const enforced = withModes(settings, (mode) => (mode === 'dry-run' ? 'enforce' : mode));
  const first = decidePreEvictionReclaim(node, progress, enforced);
  if (first.kind === 'evict') return [];
  const cache = first.actions.filter(({ step }) => step !== 'throttle');
  const missingBytes = -least(0n, ...marginsBytes(node.thresholdsMet, node.readings)) - totalBytes(cache);
  const after = cache.length > 0 ? takeInOrder(throttleOffer(node, enforced), missingBytes) : [];
  return [...first.actions, ...after].filter(({ step }) => settings[step] === 'dry-run');
}

/** Limits the mode of each step to that of evictions, which reclaim replaces: if evictions are off or dry-run, so are the steps. */
export function effectiveReclaimSettings(
  settings: ReclaimSettings,
  evictions: 'on' | 'dry' | 'off',
): ReclaimSettings {
  if (evictions === 'on') return settings;
  return withModes(settings, (mode) => (evictions === 'off' || mode === 'disabled' ? 'disabled' : 'dry-run'));
}

/** The memory.high that reclaims `bytes` from a pod, but at most half its usage; undefined if memory.high is that low already. */
export function throttledHigh(
  { currentBytes, high }: { readonly currentBytes: bigint; readonly high: Limit },
  bytes: bigint,
  pageSizeBytes: number,
): bigint | undefined {
  const lowered = floorToPage(currentBytes - least(bytes, currentBytes / 2n), pageSizeBytes);
  return high === 'max' || lowered < high ? lowered : undefined;
}

function withModes(
  settings: ReclaimSettings,
  change: (mode: MitigationMode) => MitigationMode,
): ReclaimSettings {
  return {
    ...settings,
    ...Object.fromEntries(PRE_EVICTION_RECLAIM_STEPS.map((step) => [step, change(settings[step])])),
  };
}

/** Whether waiting until reclaim times out would risk the OOM killer, or delay an eviction for pid.available. */
function isUrgent(node: PreEvictionReclaimObservation, cacheBytes: bigint, remainingMs: number): boolean {
  const { thresholdsMet, readings, memAvailableBytes, growthBytesPerMs } = node;
  if (thresholdsMet.some(({ signal }) => signal === 'pid.available')) return true;
  const ofSignals = thresholdsMet.filter(isForMemory).map(({ signal }) => {
    const reading = readings.get(signal);
    return reading === undefined ? 0n : availableForThresholds(reading) + cacheBytes;
  });
  // Use the lowest of both views: MemAvailable accounts for the kernel's own memory, and the signals for the cache that we may
  // reclaim.
  const ofNode = readings.get('memory.available');
  const kernelsBytes = correctedMemAvailableBytes(memAvailableBytes, ofNode) ?? ofSignals[0] ?? 0n;
  // If the node is a container, also allow for its limit, which MemAvailable and the kubelet's signals both ignore.
  const { limitBytes, honestBytes = kernelsBytes, lowProtectedBytes = 0n } = ofNode ?? {};
  const ownBytes = limitBytes === undefined ? kernelsBytes : honestBytes + lowProtectedBytes;
  const leftBytes = least(kernelsBytes, ownBytes, ...ofSignals);
  if (growthBytesPerMs === undefined) return leftBytes < MIN_LEFT_UNKNOWN_GROWTH_BYTES;
  return Number(leftBytes - MIN_LEFT_BYTES) < growthBytesPerMs * (remainingMs + EVICTION_MARGIN_MS);
}

/** The active page cache above each pod's request: BestEffort pods, then Burstable ones, each in eviction order. */
function cacheOffers(
  { candidates, thresholdsMet, readings }: PreEvictionReclaimObservation,
  settings: ReclaimSettings,
): readonly PreEvictionReclaimAction[] {
  // Reclaiming cache gains nothing under `availability: honest`, which already counts page cache as available.
  if (thresholdsMet.some(({ signal }) => readings.get(signal)?.isHonest === true)) return [];
  const offersOf = (step: PreEvictionReclaimStep, qosClass: QosClass): readonly PreEvictionReclaimAction[] =>
    candidates
      .filter(({ pod }) => settings[step] === 'enforce' && qosClassInForce(pod) === qosClass)
      .map(({ pod, pageCache = 0n, over }) => ({ step, pod, bytes: least(pageCache, over) }))
      .filter(({ bytes }) => bytes >= MIN_CACHE_BYTES);
  return [...offersOf('bestEffort', 'BestEffort'), ...offersOf('burstable', 'Burstable')];
}

/**
 * How much throttling may take from the victim: never so much that it falls below its request or half its usage. A victim that
 * makes room for another pod is not throttled, since it would stall while that pod keeps growing.
 */
function throttleOffer(
  { candidates, victim, makesRoom = false }: PreEvictionReclaimObservation,
  settings: ReclaimSettings,
): readonly PreEvictionReclaimAction[] {
  const { over = 0n, usage = 0n } = candidates.find(({ pod }) => pod === victim) ?? {};
  const bytes = least(over, usage / 2n, MAX_THROTTLE_BYTES);
  const isAllowed = settings.throttle === 'enforce' && !makesRoom && qosClassInForce(victim) !== 'Guaranteed';
  return isAllowed && bytes > 0n ? [{ step: 'throttle', pod: victim, bytes }] : [];
}

function takeInOrder(
  offers: readonly PreEvictionReclaimAction[],
  wantedBytes: bigint,
): readonly PreEvictionReclaimAction[] {
  let missingBytes = wantedBytes;
  return offers.flatMap((offer) => {
    if (missingBytes <= 0n) return [];
    const bytes = least(offer.bytes, missingBytes);
    missingBytes -= bytes;
    return [{ ...offer, bytes }];
  });
}

/**
 * The fastest recent growth of unreclaimable memory; undefined before the second sample. memory.available cannot be used for
 * this: it plunges when a file is merely read twice, and stays flat while a leak displaces page cache.
 */
export function growthBytesPerMs(samples: readonly MemoryTrendSample[]): number | undefined {
  const now = samples.at(-1);
  if (now === undefined || samples.length < 2) return undefined;
  const rates = samples
    .filter(({ bytes }) => now.bytes - bytes > NOISE_BYTES)
    .map(({ atMs, bytes }) => Number(now.bytes - bytes) / Math.max(now.atMs - atMs, MIN_SPAN_MS));
  return Math.max(0, ...rates);
}

export function totalBytes(items: readonly { readonly bytes: bigint }[]): bigint {
  return items.reduce((sum, { bytes }) => sum + bytes, 0n);
}
