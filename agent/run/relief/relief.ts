import { isDeepStrictEqual } from 'node:util';
import { hasLadder, type ReliefSettings } from '../../../config/nodeqos/relief.ts';
import { eligibilityRules } from '../../decide/eviction/pending/pending.ts';
import { candidateOf } from '../../decide/eviction/ranking/candidate.ts';
import { candidateExclusion } from '../../decide/eviction/ranking/eligibility.ts';
import { rankCandidates } from '../../decide/eviction/ranking/rank.ts';
import { residentOnly } from '../../decide/eviction/signals/accounting.ts';
import { withSample } from '../../decide/eviction/signals/memory-trend.ts';
import type { EvictionPolicy } from '../../decide/eviction/state/policy.ts';
import type { EvictionState } from '../../decide/eviction/state/state.ts';
import { isForMemory } from '../../decide/relief/amounts.ts';
import { type GrowthSample, growthBytesPerMs } from '../../decide/relief/growth.ts';
import { type EvictionDecision, isEarly, type PressureOrder, type Withheld } from '../../model/eviction.ts';
import type { MemoryTotals } from '../../model/node.ts';
import type { Observation } from '../../model/observation.ts';
import type { UsageByUid } from '../../model/pod.ts';
import type { NodeReader } from '../../ports.ts';
import type { ReliefDependencies } from './dependencies.ts';
import { Ladder } from './ladder.ts';
import { type OverrideDependencies, Overrides } from './overrides.ts';
import { StuckDetector } from './stuck-detector.ts';

/** The tick that is about to evict; `observation` has the readings of the recheck. */
interface EvictingTick {
  readonly decision: EvictionDecision;
  readonly observation: Observation;
  readonly state: EvictionState;
  readonly policy: EvictionPolicy;
  readonly reader: NodeReader;
}

/** What is tried short of an eviction: the reclaim ladder and the stuck detector, as the eviction step calls them. */
export class Relief {
  readonly #deps: ReliefDependencies;
  readonly #ladder: Ladder;
  readonly #stuck: StuckDetector;
  #settings: ReliefSettings;
  #growth: readonly GrowthSample[] = [];

  /** `settings` are those in force: what is `enforce` in them is done. */
  constructor(ports: Omit<ReliefDependencies, 'overrides'> & OverrideDependencies, settings: ReliefSettings) {
    this.#deps = { ...ports, overrides: new Overrides(ports) };
    this.#ladder = new Ladder(this.#deps);
    this.#stuck = new StuckDetector(this.#deps);
    this.#settings = settings;
  }

  /** Switches to new settings between two ticks. Relaxed containers stay relaxed as long as that is enforced. */
  use(settings: ReliefSettings): void {
    const before = this.#settings;
    this.#settings = settings;
    if (isDeepStrictEqual(settings, before)) return;
    this.#ladder.cancel();
    this.#stuck.reset();
    if (settings.stuckContainers.mode !== 'enforce')
      this.#deps.overrides.releaseAll('the configuration has changed');
  }

  /** Before a tick's decision: restores what is owed, and samples the node's growth. */
  beginTick(atMs: number, { unreclaimableBytes: bytes }: MemoryTotals): void {
    this.#deps.overrides.tick(atMs);
    this.#growth = bytes === undefined ? [] : withSample(this.#growth, { atMs, bytes });
  }

  markStuck(usage: UsageByUid): UsageByUid {
    return this.#stuck.markStuck(usage);
  }

  /** In place of an eviction: why it has to wait for the ladder, or undefined if it goes ahead. */
  holdBack({ pod, cause, evidence }: PressureOrder, tick: EvictingTick): Withheld | undefined {
    const { reclaim } = this.#settings;
    if (
      cause.kind !== 'threshold' ||
      !isForMemory(cause.threshold) ||
      // A pod that is evicted early leaks too fast for the ladder.
      isEarly(cause) ||
      !hasLadder(reclaim) ||
      this.#ladder.isSpent
    )
      return undefined;
    const { signal } = cause.threshold;
    const { pods, usage = new Map(), layout, readings } = tick.observation;
    const rules = { ...eligibilityRules(tick.policy, tick.state), signal, layout };
    const resident = { ...rules, accounting: residentOnly(rules.accounting) };
    const node = {
      readings,
      thresholdsMet: tick.decision.thresholdsMet,
      memAvailableBytes: evidence?.memAvailableBytes,
      growthBytesPerMs: growthBytesPerMs(this.#growth),
      candidates: rankCandidates(pods, usage, rules)
        .filter((one) => candidateExclusion(one, rules) === undefined)
        .map((one) => candidateOf(one.pod, usage, resident)),
      victim: pod,
    };
    return this.#ladder.round(node, signal, reclaim, tick.reader)
      ? { signal, why: 'memory is being reclaimed first', waitsFor: 'reclaim' }
      : undefined;
  }

  /** After a tick's eviction has started, if it has one. */
  review(decision: EvictionDecision, observation: Observation, policy: EvictionPolicy): void {
    const { reclaim, stuckContainers } = this.#settings;
    this.#ladder.review(decision, observation.readings, reclaim);
    // A pod that the ladder throttles is stuck on purpose.
    if (stuckContainers.mode !== 'disabled' && !this.#ladder.isRunning)
      this.#stuck.tick(observation, policy.thresholds, stuckContainers);
  }

  /** Restores every temporary value, and resolves when nothing is being written any more. */
  async stop(): Promise<void> {
    this.#ladder.cancel();
    this.#stuck.reset();
    this.#deps.overrides.releaseAll('nodeqos is stopping');
    await this.#deps.queue.idle();
  }
}
