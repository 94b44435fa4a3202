import { isDeepStrictEqual } from 'node:util';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { formatLimit } from '#cgroup/tree/memory-files.ts';
import {
  hasLadder,
  type MitigationSettings,
  type StuckSettings,
} from '#config/nodeqos/mitigation-settings.ts';
import type { Threshold } from '#config/signal.ts';
import { type Candidate, candidateOf } from '../decide/eviction/ranking/candidate.ts';
import type { EvictionPolicy } from '../decide/eviction/state/policy.ts';
import type { EvictionState } from '../decide/eviction/state/state.ts';
import { type SkipReason, withheldFor } from '../decide/eviction/verdict/reasons.ts';
import { verdict } from '../decide/eviction/verdict/verdict.ts';
import { residentOnly } from '../decide/signals/accounting.ts';
import { type Sample, withSample } from '../decide/signals/memory-trend.ts';
import type { AgentMode } from '../model/agent-event.ts';
import { type EvictionDecision, isEarly, type PressureOrder, type Withheld } from '../model/eviction.ts';
import type { MemoryTotals } from '../model/node.ts';
import type { Observation } from '../model/observation.ts';
import type { NodeReader } from '../ports.ts';
import { growthBytesPerMs } from './ladder.rules.ts';
import { Ladder, type LadderPorts } from './ladder.ts';
import { headroomBytes, isForMemory } from './margins.rules.ts';
import { Relief } from './relief.ts';
import { TemporaryLimits } from './temporary-limits.ts';

/** What is `enforce` in these settings is done, if the agent's mode is too. */
export interface MitigationRules extends MitigationSettings {
  /** Those of a kubelet that evicts on this node too. */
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

/** What is tried short of an eviction: the reclaim ladder and the stuck detector, as the eviction step calls them. */
export class Mitigations {
  readonly #ports: LadderPorts;
  readonly #ladder: Ladder;
  readonly relief: Relief;
  #settings: MitigationRules;
  #growth: readonly Sample[] = [];
  /** Whether `stop` is still lifting throttles. */
  isLifting = false;

  constructor(ports: Omit<LadderPorts, 'temporary'>, settings: MitigationRules) {
    this.#ports = { ...ports, temporary: new TemporaryLimits(ports) };
    this.#ladder = new Ladder(this.#ports);
    this.relief = new Relief(this.#ports, stuckInForce(settings));
    this.#settings = settings;
  }

  /** Switches to new settings between two ticks. Relieved containers stay relieved. */
  use(settings: MitigationRules): void {
    const before = this.#settings;
    this.#settings = settings;
    if (isDeepStrictEqual(settings, before)) return;
    this.#ladder.cancel();
    this.relief.use(stuckInForce(settings));
    if (!before.liftsThrottles) return;
    const { temporary } = this.#ports;
    if (settings.mode === 'dry-run') temporary.liftAll('dry-run cannot relieve a stalled container');
    else if (settings.isMemoryQosOff === true && before.isMemoryQosOff !== true)
      temporary.liftAll('Memory QoS is turned off');
  }

  /** Before a tick's decision: restores what is owed, and samples the node's growth. */
  beginTick(atMs: number, { unreclaimableBytes: bytes }: MemoryTotals): void {
    this.#ports.temporary.tick(atMs);
    this.#growth = bytes === undefined ? [] : withSample(this.#growth, { atMs, bytes });
  }

  /** For dry-run: what enforce mode would write in place of this entry. */
  wouldStartRelieved(entry: PlanEntry): Pick<PlanEntry, 'desired' | 'reason'> | undefined {
    const limit =
      this.#settings.stuckContainers.mode === 'enforce' ? this.relief.inPlaceOf(entry) : undefined;
    return limit && { desired: formatLimit(limit.to), reason: limit.reason };
  }

  /** In place of an eviction: why it has to wait for the ladder, or undefined if it goes ahead. */
  reclaimFirst(
    { pod, trigger, evidence, roomFor }: PressureOrder,
    tick: EvictingTick,
  ): SkipReason | undefined {
    // A pod that is evicted early leaks too fast for the ladder.
    if (trigger.kind !== 'threshold' || isEarly(trigger)) return undefined;
    return this.#round(
      trigger.threshold,
      { ...tick, memAvailableBytes: evidence?.memAvailableBytes },
      { pod, roomFor },
    );
  }

  /** The decision's reasons for not evicting. Where page cache is one, the ladder may take it, which ends the pressure. */
  reclaimInstead(tick: ReclaimingTick): readonly Withheld[] {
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
    chosen?: Pick<Candidate, 'pod' | 'roomFor'>,
  ): SkipReason | undefined {
    const { reclaim } = this.#settings;
    if (!isForMemory(threshold) || !hasLadder(reclaim) || this.#ladder.isSpent) return undefined;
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
    return this.#ladder.round(node, signal, reclaim, tick.reader) ? { kind: 'reclaiming' } : undefined;
  }

  /** After a tick's eviction has started, if it has one. */
  review(decision: EvictionDecision, observation: Observation, policy: EvictionPolicy): void {
    const { reclaim, kubeletThresholds } = this.#settings;
    const { atMs, pods, readings } = observation;
    this.#ladder.review(decision, readings, reclaim);
    this.relief.tick(
      atMs,
      pods,
      headroomBytes(readings, { own: policy.thresholds, kubelet: kubeletThresholds }),
    );
  }

  /** Restores what the ladder has lowered, lifts the throttles if that is the rule, and resolves when all is written. */
  async stop(): Promise<void> {
    this.#ladder.cancel();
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
