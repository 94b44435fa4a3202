import { isDeepStrictEqual } from 'node:util';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { formatLimit } from '#cgroup/tree/memory-files.ts';
import {
  hasPreEvictionReclaim,
  type MitigationSettings,
  type StuckSettings,
} from '#config/nodeqos/mitigation-settings.ts';
import type { Threshold } from '#config/signal.ts';
import { candidateOf, type RankedCandidate } from '../decide/eviction/ranking/candidate.ts';
import type { EvictionPolicy } from '../decide/eviction/state/policy.ts';
import type { EvictionState } from '../decide/eviction/state/state.ts';
import { type SkipReason, withheldFor } from '../decide/eviction/verdict/reasons.ts';
import { verdict } from '../decide/eviction/verdict/verdict.ts';
import { residentOnly } from '../decide/signals/accounting.ts';
import { type MemoryTrendSample, withSample } from '../decide/signals/memory-trend.ts';
import type { AgentMode } from '../model/agent-event.ts';
import {
  type EvictionDecision,
  isEarly,
  type PressureOrder,
  type WithheldEviction,
} from '../model/eviction.ts';
import type { MemoryTotals } from '../model/node.ts';
import type { Observation } from '../model/observation.ts';
import type { NodeReader } from '../ports.ts';
import { headroomBytes, isForMemory } from './margins.rules.ts';
import { growthBytesPerMs } from './pre-eviction-reclaim.rules.ts';
import { PreEvictionReclaim, type PreEvictionReclaimPorts } from './pre-eviction-reclaim.ts';
import { Relief } from './relief.ts';
import { TemporaryLimits } from './temporary-limits.ts';

/** The mitigation settings in effect. A mitigation set to `enforce` only acts if the agent is in enforce mode too. */
export interface MitigationRules extends MitigationSettings {
  /** The thresholds of a kubelet that also evicts on this node. */
  readonly kubeletThresholds: readonly Threshold[];
  readonly mode: AgentMode;
  /** Whether nodeqos' memory.high is lifted when the agent stops enforcing. */
  readonly liftsThrottles: boolean;
  /** `memoryQos.enabled` is false. */
  readonly isMemoryQosOff?: boolean;
}

/** The tick that is about to evict; `observation` has the readings of the recheck. */
interface EvictingTick {
  readonly decision: EvictionDecision;
  readonly observation: Observation;
  readonly state: EvictionState;
  readonly policy: EvictionPolicy;
  readonly reader: NodeReader;
}

type ReclaimingTick = EvictingTick & Pick<MemoryTotals, 'memAvailableBytes'>;

/** The eviction step's entry point to the alternatives to an eviction: reclaim before eviction, and relief of stalled containers. */
export class Mitigations {
  readonly #ports: PreEvictionReclaimPorts;
  readonly #preEvictionReclaim: PreEvictionReclaim;
  readonly relief: Relief;
  #settings: MitigationRules;
  #growth: readonly MemoryTrendSample[] = [];
  /** Whether `stop` is still lifting throttles. */
  isLifting = false;

  constructor(ports: Omit<PreEvictionReclaimPorts, 'temporary'>, settings: MitigationRules) {
    this.#ports = { ...ports, temporary: new TemporaryLimits(ports) };
    this.#preEvictionReclaim = new PreEvictionReclaim(this.#ports);
    this.relief = new Relief(this.#ports, stuckInForce(settings));
    this.#settings = settings;
  }

  /** Switches to new settings between two ticks. Relieved containers stay relieved. */
  use(settings: MitigationRules): void {
    const before = this.#settings;
    this.#settings = settings;
    if (isDeepStrictEqual(settings, before)) return;
    this.#preEvictionReclaim.cancel();
    this.relief.use(stuckInForce(settings));
    if (!before.liftsThrottles) return;
    const { temporary } = this.#ports;
    if (settings.mode === 'dry-run') temporary.liftAll('dry-run cannot relieve a stalled container');
    else if (settings.isMemoryQosOff === true && before.isMemoryQosOff !== true)
      temporary.liftAll('Memory QoS is turned off');
  }

  /** Call before a tick's decision. Retries pending restores of memory.high, and samples the node's unreclaimable memory. */
  beginTick(atMs: number, { unreclaimableBytes: bytes }: MemoryTotals): void {
    this.#ports.temporary.tick(atMs);
    this.#growth = bytes === undefined ? [] : withSample(this.#growth, { atMs, bytes });
  }

  /** For dry-run: the higher memory.high that enforce mode would write in place of this entry, if any. */
  wouldStartRelieved(entry: PlanEntry): Pick<PlanEntry, 'desired' | 'reason'> | undefined {
    const limit =
      this.#settings.stuckContainers.mode === 'enforce' ? this.relief.inPlaceOf(entry) : undefined;
    return limit && { desired: formatLimit(limit.to), reason: limit.reason };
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
    if (!isForMemory(threshold) || !hasPreEvictionReclaim(reclaim) || this.#preEvictionReclaim.hasGivenUp)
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
    return this.#preEvictionReclaim.round(node, signal, reclaim, tick.reader)
      ? { kind: 'reclaiming' }
      : undefined;
  }

  /** Call on every tick, after any eviction has started. Ends a finished reclaim attempt, and gives relief the node's headroom. */
  review(decision: EvictionDecision, observation: Observation, policy: EvictionPolicy): void {
    const { reclaim, kubeletThresholds } = this.#settings;
    const { atMs, pods, readings } = observation;
    this.#preEvictionReclaim.review(decision, readings, reclaim);
    this.relief.tick(
      atMs,
      pods,
      headroomBytes(readings, { own: policy.thresholds, kubelet: kubeletThresholds }),
    );
  }

  /**
   * Restores any memory.high that reclaim has lowered, lifts the throttles if the settings call for it, and waits for all writes.
   */
  async stop(): Promise<void> {
    this.#preEvictionReclaim.cancel();
    this.relief.halt();
    const { temporary, queue } = this.#ports;
    temporary.retryRestores();
    this.isLifting = this.#settings.liftsThrottles;
    if (this.isLifting)
      temporary.liftAll('nodeqos is stopping, and nothing else would relieve a stalled container');
    else if (this.#settings.mode === 'enforce')
      temporary.liftAll('nodeqos is stopping, and the value is for a smaller limit', 'outgrown');
    await queue.idle();
    this.isLifting = false;
  }
}

function stuckInForce({ stuckContainers, mode }: MitigationRules): StuckSettings {
  return stuckContainers.mode === 'enforce' ? { ...stuckContainers, mode } : stuckContainers;
}
