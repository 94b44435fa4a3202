import type { GrowingPod } from '../../model/forecast.ts';
import type { Pod, UsageByUid } from '../../model/pod.ts';
import { byNumber, byText, orderedBy } from '../../text/ordered-by.ts';
import { type MeasureRules, measuredUsage } from '../eviction/signals/usage.ts';
import { podKey, usageOf } from '../eviction/state/state.ts';
import { SEGMENTS, Trend } from './trend.ts';

/** The fewest segments that tell growth from a step. */
export const GROWTH_SEGMENTS = 3;
/** A pod is named if it accounts for this share of the signal's fall. */
const MIN_SHARE = 0.1;
const MAX_NAMED = 3;

const fastestFirst = orderedBy<GrowingPod>(
  byNumber((pod) => -pod.growthPerSecond),
  byText((pod) => `${pod.namespace}/${pod.name}/${pod.uid ?? ''}`),
);

interface Followed {
  readonly pod: Pod;
  readonly trend: Trend;
  readonly sinceMs: number;
  readonly firstUsed: bigint;
  readonly used: bigint;
}

/** Follows each pod's usage of one resource. */
export class PodGrowth {
  readonly #windowMs: number;
  #pods: ReadonlyMap<string, Followed> = new Map();
  #atMs = 0;

  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  /** Forgets pods that are gone or unmeasured. */
  add(atMs: number, pods: readonly Pod[], usage: UsageByUid, rules: MeasureRules): void {
    this.#atMs = atMs;
    this.#pods = new Map(
      pods.flatMap((pod) => {
        const used = measuredUsage(usageOf(pod, usage), rules);
        if (used === undefined) return [];
        const entry = this.#pods.get(podKey(pod)) ?? {
          pod,
          trend: new Trend(this.#windowMs),
          sinceMs: atMs,
          firstUsed: used,
        };
        entry.trend.add(atMs, -Number(used));
        return [[podKey(pod), { ...entry, used }] as const];
      }),
    );
  }

  /** The pods behind a fall; undefined if none has been measured for long enough, or one has grown but shows no trend yet. */
  fastest(fallPerSecond: number): readonly GrowingPod[] | undefined {
    const known = [...this.#pods.values()].filter(
      ({ sinceMs }) => this.#segmentsSince(sinceMs) >= GROWTH_SEGMENTS,
    );
    if (known.length === 0) return undefined;
    const named = known
      .map(({ pod: { namespace, name, uid = null }, trend }) => {
        const perMs = trend.decline(0, SEGMENTS, GROWTH_SEGMENTS)?.perMs ?? 0;
        return { namespace, name, uid, growthPerSecond: perMs * 1000 };
      })
      .filter(({ growthPerSecond }) => growthPerSecond >= fallPerSecond * MIN_SHARE)
      .sort(fastestFirst)
      .slice(0, MAX_NAMED);
    const hasSuspect = [...this.#pods.values()].some(
      ({ used, firstUsed, sinceMs }) =>
        Number(used - firstUsed) > (fallPerSecond * MIN_SHARE * (this.#atMs - sinceMs)) / 1000,
    );
    return named.length === 0 && hasSuspect ? undefined : named;
  }

  #segmentsSince(sinceMs: number): number {
    return Math.round(((this.#atMs - sinceMs) * SEGMENTS) / this.#windowMs);
  }
}
