import { isDeepStrictEqual } from 'node:util';
import { growthBytesPerMs } from '#agent/decide/eviction/pre-eviction-reclaim.ts';
import { candidateOf, type RankedCandidate } from '#agent/decide/eviction/ranking/candidate.ts';
import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import type { EvictionState } from '#agent/decide/eviction/state/state.ts';
import { type SkipReason, withheldFor } from '#agent/decide/eviction/verdict/reasons.ts';
import { verdict } from '#agent/decide/eviction/verdict/verdict.ts';
import { residentOnly } from '#agent/decide/signals/accounting.ts';
import { isForMemory } from '#agent/decide/signals/margins.ts';
import { type MemoryTrendSample, withSample } from '#agent/decide/signals/memory-trend.ts';
import {
  type EvictionDecision,
  isEarly,
  type PressureOrder,
  type WithheldEviction,
} from '#agent/model/eviction.ts';
import type { MemoryTotals } from '#agent/model/node.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { NodeReader } from '#agent/ports.ts';
import { hasPreEvictionReclaim } from '#config/nodeqos/mitigation-settings.ts';
import type { Threshold } from '#config/signal.ts';
import type { MitigationRules } from '../memory-qos/rules.ts';
import { ReclaimAttempts, type ReclaimPorts } from './reclaim-attempts.ts';

/** The tick that is about to evict; `observation` has the readings of the recheck. */
interface EvictingTick {
  readonly decision: EvictionDecision;
  readonly observation: Observation;
  readonly state: EvictionState;
  readonly policy: EvictionPolicy;
  readonly reader: NodeReader;
}

type ReclaimingTick = EvictingTick & Pick<MemoryTotals, 'memAvailableBytes'>;

/** The part of the eviction step that tries to reclaim memory instead, if the settings ask for that. */
export class ReclaimStep {
  readonly #attempts: ReclaimAttempts;
  #settings: MitigationRules;
  #growth: readonly MemoryTrendSample[] = [];

  constructor(ports: ReclaimPorts, settings: MitigationRules) {
    this.#attempts = new ReclaimAttempts(ports);
    this.#settings = settings;
  }

  /** Switches to new settings between two ticks. */
  use(settings: MitigationRules): void {
    if (!isDeepStrictEqual(settings, this.#settings)) this.cancel();
    this.#settings = settings;
  }

  /** Ends the current attempt, and restores any memory.high that it has lowered. */
  cancel(): void {
    this.#attempts.cancel();
  }

  /** Call before a tick's decision. Samples the node's unreclaimable memory. */
  beginTick(atMs: number, { unreclaimableBytes: bytes }: MemoryTotals): void {
    this.#growth = bytes === undefined ? [] : withSample(this.#growth, { atMs, bytes });
  }

  /** Tries reclaim before an eviction. Returns the reason why the eviction has to wait, or undefined if it goes ahead. */
  reclaimFirst(
    { pod, trigger, evidence, roomFor }: PressureOrder,
    tick: EvictingTick,
  ): SkipReason | undefined {
    // An early eviction does not wait, since that pod leaks too fast for reclaim to help.
    if (trigger.kind !== 'threshold' || isEarly(trigger)) return undefined;
    return this.#round(
      trigger.threshold,
      { ...tick, memAvailableBytes: evidence?.memAvailableBytes },
      { pod, roomFor },
    );
  }

  /**
   * Returns the decision's reasons for not evicting. Where the reason is that page cache causes the pressure, this tries to
   * reclaim that cache, and returns `reclaiming` as the reason meanwhile.
   */
  reclaimInstead(tick: ReclaimingTick): readonly WithheldEviction[] {
    const { decision, observation } = tick;
    return decision.withheld.map((one) => {
      if (one.reason !== 'page-cache' || observation.stopFile !== undefined) return one;
      const threshold = decision.thresholdsMet.find(({ signal }) => signal === one.signal);
      const skipReason = threshold && this.#round(threshold, tick);
      return skipReason === undefined ? one : { signal: one.signal, ...withheldFor(skipReason) };
    });
  }

  #round(
    threshold: Threshold,
    tick: ReclaimingTick,
    chosen?: Pick<RankedCandidate, 'pod' | 'roomFor'>,
  ): SkipReason | undefined {
    const { reclaim } = this.#settings;
    if (!isForMemory(threshold) || !hasPreEvictionReclaim(reclaim) || this.#attempts.hasGivenUp)
      return undefined;
    const { signal } = threshold;
    const { usage = new Map(), readings } = tick.observation;
    const { queue, next, rules } = verdict(signal, threshold, tick);
    const { pod: victim, roomFor } = chosen ?? next ?? {};
    if (victim === undefined) return undefined;
    const resident = { ...rules, accounting: residentOnly(rules.accounting) };
    const node = {
      readings,
      thresholdsMet: tick.decision.thresholdsMet,
      memAvailableBytes: tick.memAvailableBytes,
      growthBytesPerMs: growthBytesPerMs(this.#growth),
      candidates: queue
        .filter(({ skipReason }) => skipReason === undefined)
        .map(({ candidate }) => candidateOf(candidate.pod, usage, resident)),
      victim,
      makesRoom: roomFor !== undefined,
    };
    return this.#attempts.round(node, signal, reclaim, tick.reader) ? { kind: 'reclaiming' } : undefined;
  }

  /** Call on every tick, after any eviction has started. Ends a finished attempt. */
  review(decision: EvictionDecision, { readings }: Observation): void {
    this.#attempts.review(decision, readings, this.#settings.reclaim);
  }
}
