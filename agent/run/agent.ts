import type { ForecastSettings } from '#config/nodeqos/settings.ts';
import { nextSampleInMs } from '../decide/eviction/lookahead.ts';
import { obtainableBytes } from '../decide/eviction/signals/honest.ts';
import {
  type LastTwoSamples,
  nextTickInMs,
  type TickIntervals,
} from '../decide/eviction/thresholds/tick-interval.ts';
import { hasRoom, spareBytes } from '../decide/memory-qos/spare.ts';
import type { AgentMode, OomKill } from '../model/agent-event.ts';
import type { EvictionDecision } from '../model/eviction.ts';
import type { Forecast } from '../model/forecast.ts';
import type { GrownPod } from '../model/oom.ts';
import type { Pod } from '../model/pod.ts';
import type { AgentStatus, MemoryQosStats, TickRecord, TierStats } from '../model/tick.ts';
import type { CachedPods, Clock, NodeReader, SignalObservation } from '../ports.ts';
import type { EventReporter } from './event-reporter.ts';
import type { EvictionRules } from './eviction/rules.ts';
import type { EvictionStep } from './eviction/step.ts';
import { ForecastStep } from './forecast-step.ts';
import type { HistoryStep } from './history-step.ts';
import type { MemoryQosReconciler } from './memory-qos/reconciler.ts';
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
  /** Absent: no forecasts are made. */
  readonly forecast?: ForecastSettings;
  /** Which inputs come over a connection. If one is missing, that is the peer's outage and not the agent's. */
  readonly remoteInputs: PerInput;
  /** undefined: not enabled. */
  readonly memoryQos: MemoryQosReconciler | undefined;
  /** Requests and usage of each QoS tier, read on every tick. */
  tiers(pods: readonly Pod[]): readonly TierStats[];
}

/** The part of the agent's status that does not come from a tick. */
type ProcessStatus = Pick<
  AgentStatus,
  | 'pid'
  | 'version'
  | 'startedAtMs'
  | 'configurationValid'
  | 'configurationError'
  | 'configurationLoadedAtMs'
  | 'psiTrigger'
>;

export interface AgentDependencies {
  readonly clock: Clock;
  readonly reporter: EventReporter;
  readonly evictions: EvictionStep;
  processStatus(): ProcessStatus;
  /** Follows the memory of each container. Returns whether any of them has changed. */
  watchContainers?(pods: readonly Pod[], atMs: number, hasRoom: boolean): boolean;
  /** Absent for a single tick. */
  readonly history?: HistoryStep;
  /** OOM kills since the previous call. */
  oomKills?(pods: readonly Pod[], atMs: number): readonly OomKill[];
  readonly grownPods?: () => readonly GrownPod[];
}

/** The longest pause after a slow reconcile. */
const MAX_RECONCILE_PAUSE_MS = 1000;

/** Runs ticks: observe, decide, act, report. A tick never waits for a pod to terminate or for a limit write to finish. */
export class Agent {
  readonly #deps: AgentDependencies;
  #config: ActiveConfiguration;
  #before: LastTwoSamples['before'];
  readonly #visibility: Visibility;
  readonly #forecasts: ForecastStep;
  readonly #unlisted = new UnlistedCheck();
  #checkedPods: readonly Pod[] | undefined;
  #reconciledAtMs: number | undefined;
  #reconcilePausedUntilMs = 0;
  #reconciledPods: readonly Pod[] | undefined;
  #memoryQos: MemoryQosStats | undefined;
  /** At the last tick. */
  #spareBytes: bigint | undefined;
  /** Kept after Memory QoS is disabled, since writes in flight still have to be recorded. */
  #turnedOff: MemoryQosReconciler | undefined;
  #last: TickRecord | undefined;

  constructor(deps: AgentDependencies, config: ActiveConfiguration) {
    this.#deps = deps;
    this.#forecasts = new ForecastStep(deps.reporter);
    this.#visibility = new Visibility(deps.reporter, deps.clock);
    this.#config = config;
  }

  get config(): ActiveConfiguration {
    return this.#config;
  }

  /** Switches to a new configuration. Call only between two ticks. */
  use(config: ActiveConfiguration): void {
    if (config.memoryQos === undefined) {
      this.#turnedOff = this.#config.memoryQos ?? this.#turnedOff;
      this.#turnedOff?.halt();
    } else {
      this.#turnedOff = undefined;
    }
    this.#config = config;
    this.#reconciledAtMs = undefined;
  }

  /** Call when a pod's cgroup is created or removed. */
  noteCgroupChurn(): void {
    this.#unlisted.noteChange(this.#deps.clock.nowMs());
  }

  /** The last finished tick. */
  get last(): TickRecord | undefined {
    return this.#last;
  }

  async tick(): Promise<TickRecord> {
    const { clock, reporter, evictions, grownPods } = this.#deps;
    const { reader, eviction, intervals } = this.#config;
    const atMs = clock.nowMs();
    const signals = reader.signals(atMs);
    const pods = reader.pods(atMs);
    await this.#visibility.update({ atMs, signals, pods }, eviction, this.#config.remoteInputs);
    this.#spareBytes = spareBytes(signals.readings, eviction.policy.thresholds);
    const hasChanged =
      pods.pods !== undefined &&
      this.#deps.watchContainers?.(pods.pods, atMs, hasRoom(this.#spareBytes)) === true;
    const oomKills = this.#deps.oomKills?.(pods.pods ?? [], atMs) ?? [];
    const decision = await evictions.run({ atMs, signals, pods, oomKills, grownPods }, reader, eviction);
    await reporter.events(oomKills.map((kill) => ({ kind: 'oom-kill', ...kill })));
    await this.#reconcile(pods, atMs);
    if (this.#config.memoryQos === undefined) await this.#reportUnlisted(pods, atMs);
    this.#deps.history?.run(pods.pods ?? [], hasChanged, oomKills);
    const forecasts = await this.#forecasts.run({ atMs, signals, pods }, decision, this.#config);
    const now = {
      readings: signals.readings,
      memAvailableBytes: obtainableBytes(signals.memAvailableBytes, signals),
      atMs,
    };
    const samples = this.#before === undefined ? { now } : { before: this.#before, now };
    this.#before = now;
    const { growthSamples, memory } = evictions.state;
    const untilSampleMs = nextSampleInMs(growthSamples, memory.trend, now, eviction.policy);
    const untilTaintMs = evictions.taints.nextAtMs - atMs;
    const nextInMs = Math.min(
      nextTickInMs(samples, decision.thresholds, intervals),
      Math.max(intervals.minIntervalMs, Math.min(untilSampleMs, untilTaintMs)),
      this.#untilReconcileMs(pods, atMs),
    );
    const record = this.#record({ atMs, signals, pods, decision, forecasts, nextInMs });
    this.#last = record;
    reporter.tick(record);
    return record;
  }

  /** Resolves when all evictions and writes have finished and their outcomes are recorded. */
  async idle(): Promise<void> {
    await this.#deps.evictions.idle(this.#config.eviction.policy);
    await (this.#config.memoryQos ?? this.#turnedOff)?.idle(this.#deps.clock.nowMs());
  }

  /** For `--once`: reconciles until no further write can be started. */
  async writeAll(): Promise<void> {
    const { memoryQos, reader } = this.#config;
    while (memoryQos?.hasStartedWrites === true) {
      const atMs = this.#deps.clock.nowMs();
      await memoryQos.idle(atMs);
      const { pods } = reader.pods(atMs);
      // Without a pod list the desired state is unknown, which is not the same as empty.
      if (pods === undefined) return;
      this.#memoryQos = await memoryQos.reconcile(pods, atMs, this.#spareBytes);
    }
  }

  /**
   * Reconciles once per interval, and at once when the pods change, a value drifts or memory.min pins too much. Faster ticks only watch the signals,
   * to spare a starving node. After a slow pass it pauses for as long as the pass took, so
   * that the ticks in between are quick, unless there are more writes than one tick may start.
   */
  async #reconcile({ pods }: CachedPods, atMs: number): Promise<void> {
    const { memoryQos, intervals } = this.#config;
    if (memoryQos === undefined || pods === undefined) {
      memoryQos?.halt();
      await this.#turnedOff?.settle(atMs);
      this.#memoryQos = undefined;
      return;
    }
    const isDue =
      this.#reconciledAtMs === undefined ||
      memoryQos.mustRecall(this.#spareBytes) ||
      (atMs >= this.#reconcilePausedUntilMs &&
        (atMs - this.#reconciledAtMs >= intervals.intervalMs * 0.9 ||
          pods !== this.#reconciledPods ||
          memoryQos.hasDrift));
    if (!isDue) return;
    this.#reconciledAtMs = atMs;
    this.#reconciledPods = pods;
    const { clock } = this.#deps;
    const startedMs = clock.nowMs();
    this.#memoryQos = await memoryQos.reconcile(pods, atMs, this.#spareBytes);
    const endedMs = clock.nowMs();
    const { write, inFlight, leftAlone } = this.#memoryQos;
    const hasBacklog = memoryQos.hasStartedWrites && write > inFlight + leftAlone;
    this.#reconcilePausedUntilMs = hasBacklog
      ? 0
      : endedMs + Math.min(endedMs - startedMs, MAX_RECONCILE_PAUSE_MS);
  }

  async #reportUnlisted({ pods }: CachedPods, atMs: number): Promise<void> {
    if (pods !== this.#checkedPods) this.#unlisted.noteChange(atMs);
    this.#checkedPods = pods;
    const count = (): number => (pods === undefined ? 0 : (this.#config.reader.unlistedPods?.(pods) ?? 0));
    await this.#deps.reporter.reportFailure('unlisted', this.#unlisted.message(atMs, count));
  }

  /** Pods that arrived during that pause do not also wait for a full interval. */
  #untilReconcileMs({ pods }: CachedPods, atMs: number): number {
    const isOwed = this.#memoryQos !== undefined && pods !== this.#reconciledPods;
    return isOwed
      ? Math.max(this.#config.intervals.minIntervalMs, this.#reconcilePausedUntilMs - atMs)
      : Number.POSITIVE_INFINITY;
  }

  #record(tick: {
    readonly atMs: number;
    readonly signals: SignalObservation;
    readonly pods: CachedPods;
    readonly decision: EvictionDecision;
    readonly forecasts: readonly Forecast[];
    readonly nextInMs: number;
  }): TickRecord {
    const { clock, reporter, evictions } = this.#deps;
    const { mode, eviction, evictionsBecause } = this.#config;
    const { signals, pods } = tick;
    return {
      atMs: tick.atMs,
      wallMs: clock.wallMs(),
      tookMs: clock.nowMs() - tick.atMs,
      nextInMs: tick.nextInMs,
      readings: signals.readings,
      psi: signals.psi,
      memAvailableBytes: signals.memAvailableBytes,
      podCount: pods.pods?.length ?? 0,
      pending: evictions.pending,
      taints: evictions.taints.status,
      podsAgeMs: pods.pods && pods.ageMs,
      tiers: pods.pods === undefined ? [] : this.#config.tiers(pods.pods),
      decision: tick.decision,
      forecasts: tick.forecasts.length === 0 ? undefined : tick.forecasts,
      memoryQos: this.#memoryQos,
      agent: {
        ...this.#deps.processStatus(),
        mode,
        evictions: eviction.evictions,
        evictionsBecause,
        ...this.#visibility.status,
        failures: reporter.failures,
      },
    };
  }
}
