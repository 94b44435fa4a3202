import type { ForecastSettings } from '#config/nodeqos/settings.ts';
import { nextSampleInMs } from '../decide/eviction/lookahead.ts';
import { isFarFromThresholds, type MemoryLeft, memoryLeft } from '../decide/memory-qos/spare.ts';
import { nextTickInMs, type TickIntervals } from '../decide/pacing/tick-interval.ts';
import type { AgentMode, OomKill } from '../model/agent-event.ts';
import type { EvictionDecision } from '../model/eviction.ts';
import type { Forecast } from '../model/forecast.ts';
import type { GrownPod } from '../model/oom.ts';
import type { Pod } from '../model/pod.ts';
import type { AgentStatus, TickRecord, TierStats } from '../model/tick.ts';
import type { Clock, NodeReader } from '../ports.ts';
import type { EventReporter } from './event-reporter.ts';
import type { EvictionRules, TickInput } from './eviction/rules.ts';
import type { EvictionStep } from './eviction/step.ts';
import { ForecastStep } from './forecast-step.ts';
import type { HistoryStep } from './history-step.ts';
import type { FreeMemoryKeeper } from './memory-qos/free-memory-keeper.ts';
import type { ProtectionStep } from './memory-qos/protection-step.ts';
import type { MemoryQosReconciler } from './memory-qos/reconciler.ts';
import { MemoryQosStep } from './memory-qos/step.ts';
import type { ThrottleStep } from './memory-qos/throttle-step.ts';
import { UnlistedCheck } from './unlisted-check.ts';
import { type PerInput, Visibility } from './visibility.ts';

/** The configuration in force. A reload replaces all of it between two ticks. */
export interface ActiveConfiguration {
  readonly mode: AgentMode;
  readonly reader: NodeReader;
  readonly eviction: EvictionRules;
  /** Why evictions are dry-run only or disabled; undefined when they are enabled. */
  readonly evictionsBecause: string | undefined;
  readonly intervals: TickIntervals;
  /** Absent if forecasts are turned off. */
  readonly forecast?: ForecastSettings;
  /** Which inputs come from another service, such as the API server. Their outage does not fail the agent's health check. */
  readonly remoteInputs: PerInput;
  /** Undefined if Memory QoS is turned off. */
  readonly memoryQos: MemoryQosReconciler | undefined;
  /** The failure to report while this many running pods are missing from the pod list. */
  unlistedText(count: number): string;
  /** Requests and usage of each QoS tier, read on every tick. */
  tiers(pods: readonly Pod[]): readonly TierStats[];
}

/** The part of the agent's status that does not come from a tick. */
type ProcessStatus = Pick<
  AgentStatus,
  | 'pid'
  | 'version'
  | 'memoryQosSetup'
  | 'summary'
  | 'requestsDoNotFit'
  | 'startedAtMs'
  | 'configurationValid'
  | 'configurationError'
  | 'configurationLoadedAtMs'
  | 'psiTrigger'
  | 'roomTaint'
>;

export interface AgentDependencies {
  readonly clock: Clock;
  readonly reporter: EventReporter;
  readonly evictions: EvictionStep;
  readonly throttles?: ThrottleStep;
  processStatus(): ProcessStatus;
  /**
   * Updates the memory readings of the containers, and returns whether any has changed. `isFarFromThresholds` means that the node is far from
   * its memory thresholds, so containers can be read less often.
   */
  watchContainers?(pods: readonly Pod[], atMs: number, isFarFromThresholds: boolean): boolean;
  /** Absent with `--once`. */
  readonly history?: HistoryStep;
  /** Absent with `--once`. */
  readonly keeper?: FreeMemoryKeeper;
  readonly protection?: ProtectionStep;
  /** OOM kills since the previous call. */
  oomKills?(pods: readonly Pod[], atMs: number): readonly OomKill[];
  readonly grownPods?: () => readonly GrownPod[];
}

/** The readings that a tick has taken from the node. */
interface Observed extends TickInput {
  readonly oomKills: readonly OomKill[];
  readonly left: MemoryLeft;
  readonly haveContainersChanged: boolean;
  /** The tick leaves out its routine readings of containers and values. */
  readonly isHurried: boolean;
}

/** Runs ticks. A tick never waits for a pod to terminate or for a limit write to finish. */
export class Agent {
  readonly #deps: AgentDependencies;
  readonly #visibility: Visibility;
  readonly #memoryQos: MemoryQosStep;
  readonly #forecasts: ForecastStep;
  readonly #unlisted = new UnlistedCheck();
  #config: ActiveConfiguration;
  #last: TickRecord | undefined;

  constructor(deps: AgentDependencies, config: ActiveConfiguration) {
    this.#deps = deps;
    this.#forecasts = new ForecastStep(deps.reporter);
    this.#visibility = new Visibility(deps.reporter, deps.clock);
    this.#memoryQos = new MemoryQosStep(deps.clock, config.memoryQos);
    this.#config = config;
  }

  async tick(): Promise<TickRecord> {
    const observed = await this.#observe();
    this.#deps.throttles?.beginTick(observed.atMs);
    const decision = await this.#evict(observed);
    await this.#reconcile(observed);
    const forecasts = await this.#remember(observed, decision);
    return this.#report(observed, decision, forecasts);
  }

  get config(): ActiveConfiguration {
    return this.#config;
  }

  /** Switches to a new configuration. Call only between two ticks. */
  use(config: ActiveConfiguration): void {
    this.#memoryQos.use(config.memoryQos);
    this.#config = config;
  }

  /** Call when a pod's cgroup is created or removed. */
  noteCgroupChurn(): void {
    this.#unlisted.noteChange(this.#deps.clock.nowMs());
  }

  get last(): TickRecord | undefined {
    return this.#last;
  }

  /** Resolves when all evictions and writes have finished and their outcomes are recorded. */
  async idle(): Promise<void> {
    await this.#deps.evictions.idle();
    await this.#memoryQos.idle();
  }

  /** For `--once`: reconciles until no further write can be started. */
  writeAll(): Promise<void> {
    return this.#memoryQos.writeAll();
  }

  async #observe(): Promise<Observed> {
    const { reader, eviction, remoteInputs } = this.#config;
    const atMs = this.#deps.clock.nowMs();
    const signals = reader.signals(atMs);
    const pods = reader.pods(atMs);
    await this.#visibility.update({ atMs, signals, pods }, eviction, remoteInputs);
    const left = memoryLeft(signals.readings, eviction.policy.thresholds);
    this.#deps.protection?.observe(atMs, this.#deps.keeper?.stats);
    const isHurried = this.#deps.keeper?.isFindingFlood() === true;
    return {
      isHurried,
      atMs,
      signals,
      pods,
      left,
      haveContainersChanged:
        pods.pods !== undefined &&
        !isHurried &&
        this.#deps.watchContainers?.(pods.pods, atMs, isFarFromThresholds(left.spareBytes)) === true,
      oomKills: this.#deps.oomKills?.(pods.pods ?? [], atMs) ?? [],
      grownPods: this.#deps.grownPods,
    };
  }

  async #evict(observed: Observed): Promise<EvictionDecision> {
    const { evictions, throttles, reporter } = this.#deps;
    const { reader, eviction } = this.#config;
    const decision = await evictions.run(observed, reader, eviction);
    if (evictions.observation !== undefined)
      throttles?.run(evictions.observation, eviction.policy.thresholds);
    // Record OOM kills after the eviction step, so that an eviction does not wait for their records to reach the disk.
    await reporter.events(observed.oomKills.map((kill) => ({ kind: 'oom-kill', ...kill })));
    return decision;
  }

  async #reconcile({
    atMs,
    pods: { pods },
    left,
    haveContainersChanged,
    isHurried,
  }: Observed): Promise<void> {
    const config = this.#config;
    const unlisted = pods && this.#unlisted.update(pods, atMs, config.reader);
    const isListIncomplete = (unlisted?.count ?? 0) > 0;
    await this.#memoryQos.run({ atMs, pods, left, isListIncomplete, isHurried }, config.intervals);
    await this.#deps.keeper?.tick();
    await this.#deps.protection?.run(haveContainersChanged);
    if (unlisted === undefined) return;
    const failure = unlisted.isOverdue ? config.unlistedText(unlisted.count) : undefined;
    await this.#deps.reporter.reportFailure('unlisted', failure);
  }

  #remember(observed: Observed, decision: EvictionDecision): Promise<readonly Forecast[]> {
    const { pods, haveContainersChanged, oomKills } = observed;
    this.#deps.history?.run(pods.pods ?? [], haveContainersChanged, oomKills);
    return this.#forecasts.run(observed, decision, this.#config);
  }

  #report(observed: Observed, decision: EvictionDecision, forecasts: readonly Forecast[]): TickRecord {
    const { clock, reporter, evictions } = this.#deps;
    const { mode, eviction, evictionsBecause } = this.#config;
    const { atMs, signals, pods } = observed;
    this.#last = {
      atMs,
      wallMs: clock.wallMs(),
      tookMs: clock.nowMs() - atMs,
      nextInMs: this.#nextWakeMs(observed, decision),
      readings: signals.readings,
      psi: signals.psi,
      memAvailableBytes: signals.memAvailableBytes,
      podCount: pods.pods?.length ?? 0,
      pending: evictions.pending,
      taints: evictions.taints.status,
      podsAgeMs: pods.pods && pods.ageMs,
      tiers: pods.pods === undefined ? [] : this.#config.tiers(pods.pods),
      decision,
      forecasts: forecasts.length === 0 ? undefined : forecasts,
      memoryQos: this.#memoryQos.stats,
      keepFree: this.#deps.keeper?.stats,
      agent: {
        ...this.#deps.processStatus(),
        mode,
        evictions: eviction.evictions,
        evictionsBecause,
        ...this.#visibility.status,
        failures: reporter.failures,
      },
    };
    reporter.tick(this.#last);
    return this.#last;
  }

  /**
   * The time until the next tick. It is shorter while a signal is approaching or past its threshold, or if a sample of pod usage,
   * an eviction for a taint, a freeze or a kill, or a reconciliation is due sooner.
   */
  #nextWakeMs({ atMs, signals, pods }: Observed, { thresholds }: EvictionDecision): number {
    const { eviction, intervals } = this.#config;
    const { state, taints, nextTickInMs: untilEnforcingMs } = this.#deps.evictions;
    const now = { atMs, readings: signals.readings, memAvailableBytes: signals.memAvailableBytes };
    const untilDueMs = Math.min(
      nextSampleInMs(state.history, now, eviction.policy),
      taints.nextAtMs - atMs,
      this.#memoryQos.nextAtMs(pods.pods) - atMs,
    );
    return Math.min(
      nextTickInMs({ before: this.#last, now }, thresholds, intervals),
      Math.max(intervals.minIntervalMs, untilDueMs),
      untilEnforcingMs,
    );
  }
}
