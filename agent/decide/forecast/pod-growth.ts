import type { GrowingPod } from '#agent/model/forecast.ts';
import type { Pod, UsageByUid } from '#agent/model/pod.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { podKey, usageOf } from '../eviction/state/state.ts';
import { withStatusLimits } from '../memory-qos/limits-in-force.ts';
import { podMemoryLimitBytes } from '../pods/resources.ts';
import { residentOnly } from '../signals/accounting.ts';
import { type MeasureRules, measuredUsage, starvedResource } from '../signals/usage.ts';
import { type Decline, SEGMENTS, Trend } from './trend.ts';

/** The fewest segments that are needed to tell steady growth from a single step. */
export const GROWTH_SEGMENTS = 3;
/** A forecast names a pod if it accounts for at least this share of the signal's decline. */
const MIN_SHARE = 0.1;
const MAX_NAMED = 3;

const fastestFirst = orderedBy<GrowingPod>(
  byNumber((pod) => -pod.growthPerSecond),
  byText((pod) => `${pod.namespace}/${pod.name}/${pod.uid ?? ''}`),
);

interface TrackedPod {
  readonly pod: Pod;
  readonly trend: Trend;
  readonly sinceMs: number;
  readonly firstUsed: bigint;
  readonly used: bigint;
  /** The part of the pod's usage that counts against its memory limit; undefined for resources other than memory. */
  readonly residentBytes: bigint | undefined;
}

/** A pod's growth that will stop at its memory limit. */
export interface LimitedGrowth {
  readonly perMs: number;
  readonly headroomBytes: number;
}

/** Tracks each pod's usage of one resource. */
export class ForecastPodGrowth {
  readonly #windowMs: number;
  #pods: ReadonlyMap<string, TrackedPod> = new Map();
  #atMs = 0;

  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  /** Adds a sample of each pod's usage, and forgets pods that are gone or unmeasured. */
  add(atMs: number, pods: readonly Pod[], usage: UsageByUid, rules: MeasureRules): void {
    this.#atMs = atMs;
    const isMemory = starvedResource(rules.signal) === 'memory';
    const resident = { ...rules, accounting: residentOnly(rules.accounting) };
    this.#pods = new Map(
      pods.flatMap((pod) => {
        const used = measuredUsage(usageOf(pod, usage), rules);
        if (used === undefined) return [];
        const entry = this.#pods.get(podKey(pod)) ?? {
          trend: new Trend(this.#windowMs),
          sinceMs: atMs,
          firstUsed: used,
        };
        entry.trend.add(atMs, -Number(used));
        const residentBytes = isMemory ? measuredUsage(usageOf(pod, usage), resident) : undefined;
        return [[podKey(pod), { ...entry, pod, used, residentBytes }] as const];
      }),
    );
  }

  /**
   * The pods that cause a signal's decline, fastest first. Undefined if it is too early to tell: no pod has been measured for long
   * enough, or one has grown but none shows a trend yet.
   */
  fastest(fallPerSecond: number): readonly GrowingPod[] | undefined {
    const known = [...this.#pods.values()].filter(
      ({ sinceMs }) => this.#segmentsSince(sinceMs) >= GROWTH_SEGMENTS,
    );
    if (known.length === 0) return undefined;
    const named = known
      .map(({ pod: { namespace, name, uid = null }, trend }) => ({
        namespace,
        name,
        uid,
        growthPerSecond: (trend.decline(0, SEGMENTS, GROWTH_SEGMENTS)?.perMs ?? 0) * 1000,
      }))
      .filter(({ growthPerSecond }) => growthPerSecond >= fallPerSecond * MIN_SHARE)
      .sort(fastestFirst)
      .slice(0, MAX_NAMED);
    const hasSuspect = [...this.#pods.values()].some(
      ({ used, firstUsed, sinceMs }) =>
        Number(used - firstUsed) > (fallPerSecond * MIN_SHARE * (this.#atMs - sinceMs)) / 1000,
    );
    return named.length === 0 && hasSuspect ? undefined : named;
  }

  /** `delayByLimitsMs` for the pods that have grown during this decline. */
  delayMs(decline: Decline, headroomBytes: number): number {
    const limited = [...this.#pods.values()].flatMap(
      ({ pod, trend, residentBytes }) => limitedGrowth(pod, trend.rateDuring(decline), residentBytes) ?? [],
    );
    return delayByLimitsMs(limited, decline.perMs, headroomBytes);
  }

  #segmentsSince(sinceMs: number): number {
    return Math.round(((this.#atMs - sinceMs) * SEGMENTS) / this.#windowMs);
  }
}

/**
 * How much later a threshold is reached because each pod stops growing at its memory limit; Infinity if it is never reached. A
 * remaining decline that is too small to blame on any pod counts as noise.
 */
export function delayByLimitsMs(
  limited: readonly LimitedGrowth[],
  fallPerMs: number,
  headroomBytes: number,
): number {
  let [nowMs, perMs, leftBytes] = [0, fallPerMs, headroomBytes];
  for (const growth of limited.toSorted(byNumber(timeToLimitMs))) {
    const untilStopBytes = (timeToLimitMs(growth) - nowMs) * perMs;
    if (untilStopBytes >= leftBytes) break;
    [nowMs, perMs, leftBytes] = [timeToLimitMs(growth), perMs - growth.perMs, leftBytes - untilStopBytes];
    if (perMs < fallPerMs * MIN_SHARE) return Infinity;
  }
  return nowMs + leftBytes / perMs - headroomBytes / fallPerMs;
}

/** The pod's growth rate and its headroom to its memory limit; undefined if it is not growing, or has no limit. */
export function limitedGrowth(
  pod: Pod,
  perMs: number,
  residentBytes: bigint | undefined,
): LimitedGrowth | undefined {
  if (perMs <= 0 || residentBytes === undefined) return undefined;
  const limitBytes = podMemoryLimitBytes(withStatusLimits(pod).pod);
  return limitBytes === null
    ? undefined
    : { perMs, headroomBytes: Math.max(0, Number(limitBytes - residentBytes)) };
}

function timeToLimitMs({ perMs, headroomBytes }: LimitedGrowth): number {
  return headroomBytes / perMs;
}
