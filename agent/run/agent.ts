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

/** What the agent goes by; a reload replaces all of it between two ticks. */
export interface ActiveConfiguration {
  readonly mode: AgentMode;
  readonly eyes: NodeReader;
  readonly eviction: EvictionRules;
  /** Why evictions are dry or off; undefined when they are on. */
  readonly evictionsBecause: string | undefined;
  readonly pace: TickIntervals;
  /** What is asked for over a connection: that it is missing is the peer's outage, and not the agent's. */
  readonly overConnection: PerInput;
  /** undefined: not enabled. */
  readonly memoryQos: MemoryQosReconciler | undefined;
  /** What the tiers have and are given; read at each tick. */
  tiers(pods: readonly Pod[]): readonly TierStats[];
}

/** What of the agent's figures no tick finds out by itself. */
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
  /** What the kernel's OOM killer killed since the call before. */
  oomKills?(pods: readonly Pod[]): readonly OomKill[];
}

/** The longest that limits wait because comparing them was slow. */
const LONGEST_RECONCILE_REST_MS = 1000;

/** One tick after the other: observe, decide, act, report. Nothing in a tick waits for a pod or for a write to end. */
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
  /** What Memory QoS had begun when it was turned off still ends some time. */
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

  /** Takes a new setup; only between two ticks. */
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

  /** Resolves when nothing that was begun goes on any more, and what became of it is on record. */
  async idle(): Promise<void> {
    await this.#parts.evictions.idle(this.#setup.eviction.policy);
    await (this.#setup.memoryQos ?? this.#turnedOff)?.idle(this.#parts.clock.nowMs());
  }

  /** For a single tick: writes until nothing is left to write that can be written. */
  async writeAll(): Promise<void> {
    const { memoryQos, eyes } = this.#setup;
    while (memoryQos?.hasBegun === true) {
      const atMs = this.#parts.clock.nowMs();
      await memoryQos.idle(atMs);
      const { pods } = eyes.pods(atMs);
      // Without a list nothing is wanted for anybody, which is not the same as wanting nothing.
      if (pods === undefined) return;
      this.#memoryQos = await memoryQos.turn(pods, atMs);
    }
  }

  /**
   * Once an interval, and at once when other pods are there. Looks that come faster than that are for the signals: reading
   * every limit ten times a second would cost the starving node more than it brings. Where it is slow it rests for as
   * long as it took, so that the ticks in between are quick, unless more is to write than one tick may begin.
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

  /** New pods that had to wait for that rest do not wait for a whole interval too. */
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
