import {
  type LastTwoSamples,
  nextTickInMs,
  type TickIntervals,
} from '../decide/eviction/thresholds/tick-interval.ts';
import type { AgentMode, OomKill } from '../model/agent-event.ts';
import type { EvictionDecision } from '../model/eviction.ts';
import type { Pod } from '../model/pod.ts';
import type { AgentStatus, MemoryQosStats, TickRecord, TierStats } from '../model/tick.ts';
import type { CachedPods, Clock, NodeReader, SignalObservation } from '../ports.ts';
import type { EventReporter } from './event-reporter.ts';
import type { EvictionRules } from './eviction/rules.ts';
import type { EvictionStep } from './eviction/step.ts';
import type { MemoryQosReconciler } from './memory-qos/reconciler.ts';
import { UnlistedCheck } from './unlisted-check.ts';
import { type PerInput, Visibility } from './visibility.ts';

/** The configuration in force. A reload replaces all of it between two ticks. */
export interface ActiveConfiguration {
  readonly mode: AgentMode;
  readonly eyes: NodeReader;
  readonly eviction: EvictionRules;
  /** Why evictions are dry-run only or disabled; undefined when they are enabled. */
  readonly evictionsBecause: string | undefined;
  readonly pace: TickIntervals;
  /** Which inputs come over a connection. If one is missing, that is the peer's outage and not the agent's. */
  readonly overConnection: PerInput;
  /** undefined: not enabled. */
  readonly memoryQos: MemoryQosReconciler | undefined;
  /** Requests and usage of each QoS tier, read on every tick. */
  tiers(pods: readonly Pod[]): readonly TierStats[];
}

/** The part of the agent's status that does not come from a tick. */
export type ProcessStatus = Pick<
  AgentStatus,
  | 'pid'
  | 'version'
  | 'startedAtMs'
  | 'configurationValid'
  | 'configurationError'
  | 'configurationLoadedAtMs'
  | 'psiTrigger'
>;

export interface AgentParts {
  readonly clock: Clock;
  readonly announcer: EventReporter;
  readonly evictions: EvictionStep;
  figures(): ProcessStatus;
  /** OOM kills since the previous call. */
  oomKills?(pods: readonly Pod[]): readonly OomKill[];
}

/** The longest pause after a slow reconcile. */
const LONGEST_RECONCILE_REST_MS = 1000;

/** Runs ticks: observe, decide, act, report. A tick never waits for a pod to terminate or for a limit write to finish. */
export class Agent {
  readonly #parts: AgentParts;
  #setup: ActiveConfiguration;
  #before: LastTwoSamples['before'];
  readonly #visibility: Visibility;
  readonly #unlisted = new UnlistedCheck();
  #reconciledAtMs: number | undefined;
  #reconcileRestsUntilMs = 0;
  #reconciledPods: readonly Pod[] | undefined;
  #memoryQos: MemoryQosStats | undefined;
  /** Kept after Memory QoS is disabled, since writes in flight still have to be recorded. */
  #turnedOff: MemoryQosReconciler | undefined;
  #last: TickRecord | undefined;

  constructor(parts: AgentParts, setup: ActiveConfiguration) {
    this.#parts = parts;
    this.#visibility = new Visibility(parts.announcer, parts.clock);
    this.#setup = setup;
  }

  get setup(): ActiveConfiguration {
    return this.#setup;
  }

  /** Switches to a new configuration. Call only between two ticks. */
  use(setup: ActiveConfiguration): void {
    if (setup.memoryQos === undefined) {
      this.#turnedOff = this.#setup.memoryQos ?? this.#turnedOff;
      this.#turnedOff?.halt();
    } else {
      this.#turnedOff = undefined;
    }
    this.#setup = setup;
    this.#reconciledAtMs = undefined;
  }

  /** The last finished tick. */
  get last(): TickRecord | undefined {
    return this.#last;
  }

  async tick(): Promise<TickRecord> {
    const { clock, announcer, evictions } = this.#parts;
    const { eyes, eviction, pace } = this.#setup;
    const atMs = clock.nowMs();
    const signals = eyes.signals(atMs);
    const pods = eyes.pods(atMs);
    await this.#visibility.update({ atMs, signals, pods }, eviction, this.#setup.overConnection);
    const decision = await evictions.turn({ atMs, signals, pods }, eyes, eviction);
    const kills = this.#parts.oomKills?.(pods.pods ?? []) ?? [];
    await announcer.events(kills.map((kill) => ({ kind: 'oom-kill', ...kill })));
    await this.#reconcile(pods, atMs);
    if (this.#setup.memoryQos === undefined) await this.#reportUnlisted(pods, atMs);
    const now = { readings: signals.readings, memAvailableBytes: signals.memAvailableBytes, atMs };
    const looks = this.#before === undefined ? { now } : { before: this.#before, now };
    this.#before = now;
    const untilTaintMs = Math.max(pace.minIntervalMs, evictions.taints.nextAtMs - atMs);
    const nextInMs = Math.min(
      nextTickInMs(looks, decision.thresholds, pace),
      untilTaintMs,
      this.#untilReconcileMs(pods, atMs),
    );
    const record = this.#record({ atMs, signals, pods, decision, nextInMs });
    this.#last = record;
    announcer.tick(record);
    return record;
  }

  /** Resolves when all evictions and writes have finished and their outcomes are recorded. */
  async idle(): Promise<void> {
    await this.#parts.evictions.idle(this.#setup.eviction.policy);
    await (this.#setup.memoryQos ?? this.#turnedOff)?.idle(this.#parts.clock.nowMs());
  }

  /** For `--once`: reconciles until no further write can be started. */
  async writeAll(): Promise<void> {
    const { memoryQos, eyes } = this.#setup;
    while (memoryQos?.hasBegun === true) {
      const atMs = this.#parts.clock.nowMs();
      await memoryQos.idle(atMs);
      const { pods } = eyes.pods(atMs);
      // Without a pod list the desired state is unknown, which is not the same as empty.
      if (pods === undefined) return;
      this.#memoryQos = await memoryQos.turn(pods, atMs);
    }
  }

  /**
   * Reconciles once per interval, and at once when the pods change. Faster ticks only watch the signals: reading every
   * limit ten times a second would burden a starving node. After a slow pass it pauses for as long as the pass took, so
   * that the ticks in between are quick, unless there are more writes than one tick may start.
   */
  async #reconcile({ pods }: CachedPods, atMs: number): Promise<void> {
    const { memoryQos, pace } = this.#setup;
    if (memoryQos === undefined || pods === undefined) {
      await this.#turnedOff?.settle(atMs);
      this.#memoryQos = undefined;
      return;
    }
    const isDue =
      this.#reconciledAtMs === undefined ||
      (atMs >= this.#reconcileRestsUntilMs &&
        (atMs - this.#reconciledAtMs >= pace.intervalMs * 0.9 || pods !== this.#reconciledPods));
    if (!isDue) return;
    this.#reconciledAtMs = atMs;
    this.#reconciledPods = pods;
    const { clock } = this.#parts;
    const beganMs = clock.nowMs();
    this.#memoryQos = await memoryQos.turn(pods, atMs);
    const endedMs = clock.nowMs();
    const { write, inFlight, leftAlone } = this.#memoryQos;
    const hasBacklog = memoryQos.hasBegun && write > inFlight + leftAlone;
    this.#reconcileRestsUntilMs = hasBacklog
      ? 0
      : endedMs + Math.min(endedMs - beganMs, LONGEST_RECONCILE_REST_MS);
  }

  async #reportUnlisted({ pods }: CachedPods, atMs: number): Promise<void> {
    const count = (): number => (pods === undefined ? 0 : (this.#setup.eyes.unlistedPods?.(pods) ?? 0));
    await this.#parts.announcer.trouble('unlisted', this.#unlisted.message(atMs, count));
  }

  /** Pods that arrived during that pause do not also wait for a full interval. */
  #untilReconcileMs({ pods }: CachedPods, atMs: number): number {
    const isOwed = this.#memoryQos !== undefined && pods !== this.#reconciledPods;
    return isOwed
      ? Math.max(this.#setup.pace.minIntervalMs, this.#reconcileRestsUntilMs - atMs)
      : Number.POSITIVE_INFINITY;
  }

  #record(seen: {
    readonly atMs: number;
    readonly signals: SignalObservation;
    readonly pods: CachedPods;
    readonly decision: EvictionDecision;
    readonly nextInMs: number;
  }): TickRecord {
    const { clock, announcer, evictions } = this.#parts;
    const { mode, eviction, evictionsBecause } = this.#setup;
    const { signals, pods } = seen;
    return {
      atMs: seen.atMs,
      wallMs: clock.wallMs(),
      tookMs: clock.nowMs() - seen.atMs,
      nextInMs: seen.nextInMs,
      readings: signals.readings,
      ...(signals.psi === undefined ? {} : { psi: signals.psi }),
      ...(signals.memAvailableBytes === undefined ? {} : { memAvailableBytes: signals.memAvailableBytes }),
      podCount: pods.pods?.length ?? 0,
      pending: evictions.pending,
      ...(evictions.taints.figures === undefined ? {} : { taints: evictions.taints.figures }),
      ...(pods.pods === undefined ? {} : { podsAgeMs: pods.ageMs }),
      tiers: pods.pods === undefined ? [] : this.#setup.tiers(pods.pods),
      decision: seen.decision,
      ...(this.#memoryQos === undefined ? {} : { memoryQos: this.#memoryQos }),
      agent: {
        ...this.#parts.figures(),
        mode,
        evictions: eviction.evictions,
        ...(evictionsBecause === undefined ? {} : { evictionsBecause }),
        ...this.#visibility.figures,
        troubles: announcer.troubles,
      },
    };
  }
}
