import { finishesWithin } from '#agent/deadline.ts';
import { signalOf } from '#agent/decide/eviction/choose.ts';
import { decideEviction } from '#agent/decide/eviction/decide.ts';
import { isHardMemory, wouldRunOut } from '#agent/decide/eviction/grace.ts';
import { isLookingAhead } from '#agent/decide/eviction/lookahead.ts';
import {
  evictionEnded,
  evictionStarted,
  evictionWithdrawn,
  syncRunningEvictions,
  withResumeInfo,
} from '#agent/decide/eviction/pending/lifecycle.ts';
import { evictionCounted } from '#agent/decide/eviction/pending/limits.ts';
import { usageWithPending } from '#agent/decide/eviction/pending/pending.ts';
import { planAttempt } from '#agent/decide/eviction/pending/retry.ts';
import { followRooms, type Means, withEviction } from '#agent/decide/eviction/protect/room.ts';
import { withoutImagined, withSpared } from '#agent/decide/eviction/protect/spared.ts';
import { recheckEviction } from '#agent/decide/eviction/recheck.ts';
import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import {
  type EvictionState,
  INITIAL_EVICTION_STATE,
  podKey,
  roomOf,
} from '#agent/decide/eviction/state/state.ts';
import { hasStorageLimits } from '#agent/decide/eviction/storage-limits.ts';
import { reactionMs } from '#agent/decide/eviction/thresholds/evaluate.ts';
import { unanswered } from '#agent/decide/eviction/verdict/node-checks.ts';
import { withheldFor } from '#agent/decide/eviction/verdict/reasons.ts';
import { neededUsage } from '#agent/decide/pacing/pod-usage.ts';
import { hasMemoryVolume, podName } from '#agent/decide/pods/pod.ts';
import {
  diskBudgetMs,
  type MemoryTrend,
  MIN_DISK_BUDGET_MS,
  withSamples,
} from '#agent/decide/signals/memory-trend.ts';
import { freshReadings, isUsageFresh } from '#agent/decide/signals/plausibility.ts';
import type { Mitigations } from '#agent/mitigation/mitigations.ts';
import type {
  EvictionDecision,
  EvictionOrder,
  PendingEviction,
  PressureOrder,
  RecentEviction,
  ThresholdStatus,
} from '#agent/model/eviction.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { Pod, UsageByUid } from '#agent/model/pod.ts';
import type { Room } from '#agent/model/room.ts';
import type { NodeReader } from '#agent/ports.ts';
import type { EventReporter } from '../event-reporter.ts';
import { DeferredTrace } from './deferred-trace.ts';
import { Enforcements, type EnforcementsDependencies, isAllowed } from './enforcements.ts';
import { withEvidence, withVictimsInFull } from './evidence.ts';
import { EvictionNotices } from './notices.ts';
import { InheritedEvictions } from './resume.ts';
import { RoomKeeper, type RoomView } from './room-keeper.ts';
import { type EvictionRules, podList, type TickInput } from './rules.ts';
import { type RunningDependencies, RunningEvictions } from './running.ts';
import { TaintEvictionStep } from './taint-step.ts';

/** Persists started evictions, so that a restarted agent does not evict more pods for the same shortage. */
interface PendingStore {
  /** Resolves once the evictions are on disk, or with an error message. */
  save(
    pending: readonly PendingEviction[],
    recent: readonly RecentEviction[],
    rooms: readonly Room[],
  ): Promise<string | undefined>;
}

export interface EvictionDependencies extends RunningDependencies, EnforcementsDependencies {
  readonly reporter: EventReporter;
  readonly pending: PendingStore;
  /** Reclaims memory before an eviction, and detects pods that are stuck at memory.high, if those features are on. */
  readonly mitigations?: Mitigations;
  /** The path of the file that an operator creates to stop all evictions; undefined if it does not exist. */
  stopFile?(): string | undefined;
  /** Appends an observation to the trace; returns an error message on failure. */
  trace(observation: Observation): string | undefined;
}

interface Tick {
  readonly observation: Observation;
  readonly reader: NodeReader;
  readonly rules: EvictionRules;
}

/** How long an eviction waits for its pending record to reach the disk. */
const SAVE_TIMEOUT_MS = 1000;
/** A save is reported if it takes this much longer still. */
const SLOW_SAVE_MS = 10_000;

/** The part of a tick that evicts. It starts at most one new eviction and never waits for it to end. See `run`. */
export class EvictionStep {
  #state: EvictionState = INITIAL_EVICTION_STATE;
  #observation: Observation | undefined;
  /** The last second of the history, with this tick's readings, which the history gets only when the tick decides. */
  #trend: MemoryTrend = new Map();
  readonly #trace: DeferredTrace;
  readonly #deps: EvictionDependencies;
  readonly #notices: EvictionNotices;
  readonly #running: RunningEvictions;
  readonly #enforcements: Enforcements;
  readonly #rooms: RoomKeeper;
  /** Evictions for NoExecute taints. */
  readonly taints: TaintEvictionStep;
  #inherited = new InheritedEvictions([]);

  constructor(deps: EvictionDependencies) {
    this.#deps = deps;
    this.#trace = new DeferredTrace((observation) => deps.trace(observation));
    this.#notices = new EvictionNotices(deps.reporter);
    this.#running = new RunningEvictions(deps);
    this.#enforcements = new Enforcements(deps);
    this.#rooms = new RoomKeeper(deps);
    this.taints = new TaintEvictionStep(deps);
  }

  get state(): EvictionState {
    return this.#state;
  }

  /** What the last decision was made from. */
  get observation(): Observation | undefined {
    return this.#observation;
  }

  /** Evictions in progress, and those whose pod is gone but whose signal has not recovered yet. */
  get pending(): readonly PendingEviction[] {
    return [...this.#inherited.awaitingPodList, ...this.#state.pending];
  }

  /** Whether room is being made for a pod. Its next step then depends on the time, so ticks must be frequent. */
  get isMakingRoom(): boolean {
    return this.#state.rooms.some(({ step }) => step !== 'end');
  }

  /** Sets `isStuck` on the pods that are to be evicted first because they are stalled at memory.high. */
  markStuck(usage: UsageByUid): UsageByUid {
    return this.#deps.mitigations?.relief.markStuck(usage) ?? usage;
  }

  /** Thaws every frozen pod at once, as for a reload. The next tick freezes it again for the rest of its time. */
  thaw(): void {
    this.#rooms.thaw();
    this.#enforcements.thaw();
  }

  /** Takes the evictions that an earlier run of the agent stored. */
  adopt(
    pending: readonly PendingEviction[],
    recent: readonly RecentEviction[] = [],
    rooms: readonly Room[] = [],
  ): void {
    this.#state = { ...this.#state, recent, rooms };
    this.#inherited = new InheritedEvictions(pending);
  }

  /** Runs one tick. Any eviction that it starts continues in the background, and its records may not be on disk yet. */
  async run(input: TickInput, reader: NodeReader, rules: EvictionRules): Promise<EvictionDecision> {
    const { clock, reporter } = this.#deps;
    const { policy } = rules;

    // 1. React to falling memory, before anything is awaited.
    const isUrgent = this.#followMemory(input, rules);
    const stopFile = this.#deps.stopFile?.();
    const means = this.#means(rules, stopFile);
    const hasRoom = (pod: Pod): boolean => roomOf(pod, this.#state)?.victims[0] !== undefined;
    if (!isAllowed({ rules, stopFile })) this.#rooms.thaw();
    this.#running.reviewRequests(means.mayEvict);
    this.#enforcements.review({
      trend: this.#trend,
      pods: input.pods.pods ?? [],
      reader,
      rules,
      stopFile,
      hasRoom,
    });

    // 2. Catch up on evictions that are under way, an earlier run's included.
    if (rules.evictions === 'on') this.#state = withoutImagined(this.#state);
    this.#running.noteOomKills(input.oomKills ?? []);
    this.#resumeInherited(input, reader, rules, stopFile);
    await this.#recordOutcomes(policy);
    this.#state = syncRunningEvictions(this.#state, this.#running.started, podList(input), policy);

    // 3. Observe.
    const { mitigations } = this.#deps;
    mitigations?.beginTick(input.atMs, input.signals);
    const observation = { ...this.#observe(input, reader, rules), stopFile };
    if (rules.isTraced) await reporter.reportFailure('trace', this.#trace.add(observation, isUrgent));

    // 4. Decide, and report overdue pods and changed conditions.
    const { state, decision, failed } = decideEviction(this.#state, observation, policy, means);
    const isSaveDue = failed.length > 0 || freezesOf(state) !== freezesOf(this.#state);
    this.#state = state;
    this.#observation = observation;
    void this.#keepRooms(observation, reader, means);
    this.#enforcements.follow(decision.thresholds);
    await this.#notices.overdue(this.#withoutRunning(failed), state);
    if (isSaveDue) await this.#save();
    await this.#notices.conditions(decision);

    // 5. Recheck and evict, unless reclaiming memory is tried first.
    const { memAvailableBytes } = input.signals;
    const tick = { state, observation, policy, decision, reader, memAvailableBytes };
    const withheld = mitigations?.reclaimInstead(tick) ?? decision.withheld;
    const result = await this.#recheckAndEvict(
      withEvidence(withVictimsInFull({ ...decision, withheld }, reader, policy), input, clock),
      observation,
      reader,
      rules,
    );
    mitigations?.review(result, observation, policy);

    // 6. Report what was not evicted, and why.
    await this.#notices.decided(
      result,
      rules,
      isLookingAhead(state.history.trend, observation.readings, policy),
    );
    await this.#notices.obstacles(this.#state, stopFile);

    // 7. Evict for a taint, unless this tick has started an eviction, or an earlier request awaits its answer or a retry.
    const context = { state: this.#state, observation, policy };
    const isSlotTaken =
      rules.evictions === 'on' && (result.evictions.length > 0 || unanswered(context) !== undefined);
    const order = await this.taints.run({ ...input, reader, rules, context, isSlotTaken });
    if (order !== undefined && rules.newKubelet?.() === undefined)
      await this.#start(order, { observation, reader, rules }, []);
    return result;
  }

  /** Resolves when every started eviction has ended and is recorded. */
  async idle(policy: EvictionPolicy): Promise<void> {
    this.#deps.reporter.hurry(undefined);
    this.#trace.flush();
    await this.#running.idle();
    await this.#recordOutcomes(policy);
  }

  /**
   * Updates the trend of available memory. Where the trend requires it, cuts grace periods short and limits how long this tick
   * may wait for disk writes. Returns whether evictions are on and memory is running out.
   */
  #followMemory({ atMs, signals }: TickInput, rules: EvictionRules): boolean {
    const { maxSampleAgeMs, evictions, policy, mayKill } = rules;
    this.#trend = withSamples(
      this.#state.history.trend,
      freshReadings(signals.readings, atMs, maxSampleAgeMs),
      atMs,
    );
    this.#running.reviewGraces(this.#trend);
    const budgetMs = evictions === 'on' ? diskBudgetMs(this.#trend, policy.thresholds) : undefined;
    // If a pod may have to be frozen, do not wait for disk writes at all.
    const mayFreeze =
      mayKill === true &&
      policy.thresholds.some((one) => isHardMemory(one) && wouldRunOut(this.#trend, one.signal));
    this.#deps.reporter.hurry(mayFreeze ? 0 : budgetMs);
    return budgetMs !== undefined;
  }

  #means(rules: EvictionRules, stopFile: string | undefined): Means {
    const mayFreeze = isAllowed({ rules, stopFile }) && rules.evictor.name === 'api';
    return {
      mayEvict: rules.evictions === 'on' && stopFile === undefined,
      mayFreeze: (cause) => mayFreeze && this.#rooms.canFreeze(cause),
    };
  }

  /** Carries out what the rooms say. Resolves once a cause that is to be frozen is, or after a short timeout. */
  #keepRooms({ pods }: Observation, reader: NodeReader, { mayEvict }: Means): Promise<void> {
    const frozen = this.#rooms.follow(this.#state.rooms, pods, reader);
    if (this.#state.rooms.length > 0) {
      this.#running.reviewRequests(mayEvict);
      this.#enforcements.reviewAgain();
    }
    return frozen;
  }

  /** Records the eviction in its cause's room. If the pod is to make room, takes the room's first step. */
  #askForRoom(
    order: EvictionOrder,
    { observation, reader, rules }: Tick,
  ): { readonly room: RoomView; readonly held: Promise<void> } | undefined {
    const atMs = this.#deps.clock.nowMs();
    this.#state = withEviction(this.#state, order, atMs);
    if (order.roomFor === undefined) return undefined;
    const asking = { ...observation, atMs, unanswered: podName(order.pod) };
    const means = this.#means(rules, observation.stopFile);
    const rooms = followRooms({ state: this.#state, observation: asking, policy: rules.policy }, means);
    this.#state = { ...this.#state, rooms };
    return { room: this.#rooms.viewOf(order.roomFor.pod), held: this.#keepRooms(asking, reader, means) };
  }

  #resumeInherited(
    input: TickInput,
    reader: NodeReader,
    rules: EvictionRules,
    stopFile: string | undefined,
  ): void {
    if (this.#inherited.areResumed || input.pods.pods === undefined) return;
    this.#state = this.#inherited.mergeInto(this.#state, podList(input), rules.policy);
    if (rules.evictions !== 'on') return;
    const { readings, layout } = input.signals;
    const observation = { ...podList(input), readings, layout, usage: undefined, stopFile };
    const viewOf = (cause: Pod): RoomView => this.#rooms.viewOf(cause);
    const context = { state: this.#state, observation, reader, rules, viewOf };
    for (const { eviction, outcome } of this.#inherited.resume(context)) {
      if (outcome !== undefined) this.#running.end(eviction, outcome);
      else this.#running.start(eviction, this.#trend, this.#enforcements.begin(eviction, true)?.enforcement);
    }
  }

  async #recordOutcomes(policy: EvictionPolicy): Promise<void> {
    const { reporter, signal } = this.#deps;
    // A pod whose killed containers have exited has released its memory. Treat it as gone without waiting for the kubelet to
    // clean up, so that its memory no longer counts as about to be freed.
    const emptied = this.#running.takeEmptied();
    for (const { order, startedAtMs, emptiedAtMs: atMs } of emptied) {
      const awaitsUnmount = hasMemoryVolume(order.pod);
      const end = { outcome: { kind: 'gone' }, atMs, startedAtMs, awaitsUnmount } as const;
      this.#state = evictionEnded(this.#state, order, end, policy);
    }
    const ended = this.#running.take();
    for (const eviction of ended) {
      const { order, outcome, startedAtMs, endedAtMs, isFallback = false } = eviction;
      const { enforced, isOomKilled = false, warnings = [] } = eviction;
      // An eviction that a shutdown interrupts has not failed: the next run resumes it.
      if (!signal.aborted && eviction.isEmptied !== true) {
        const end = { outcome, atMs: endedAtMs, startedAtMs, isFallback };
        this.#state =
          eviction.isWithdrawn === true
            ? evictionWithdrawn(this.#state, order)
            : evictionEnded(this.#state, order, end, policy);
      }
      await reporter.event({
        kind: 'eviction',
        order,
        evictor: eviction.evictor.name,
        outcome,
        reactionMs: eviction.reactionMs,
        tookMs: endedAtMs - startedAtMs,
        graceGrantedMs: eviction.graceGrantedMs,
        enforced,
        isOomKilled: isOomKilled || undefined,
        warnings: warnings.length === 0 ? undefined : warnings,
        isFallback: isFallback || undefined,
        isHandedOver: signal.aborted && outcome.kind === 'still-there' ? true : undefined,
      });
    }
    if (ended.length > 0 && !signal.aborted) await this.#save();
  }

  #observe(input: TickInput, reader: NodeReader, rules: EvictionRules): Observation {
    const { atMs, signals, pods } = input;
    const readings = freshReadings(signals.readings, atMs, rules.maxSampleAgeMs);
    const { pods: list } = pods;
    const needed = rules.isTraced ? 'full' : neededUsage(this.#state, readings, rules.policy, atMs);
    const checksStorage = reader.isWithoutStorage !== true && hasStorageLimits(list ?? [], rules.policy);
    const detail = checksStorage && needed !== 'full' ? 'totals' : needed;
    const readsUsage = detail !== undefined && list !== undefined && isUsageFresh(signals.readings, readings);
    const asked = this.#running.unanswered?.order.pod;
    const unlistedPods = readsUsage && detail !== 'memory' ? (reader.unlistedPods?.(list) ?? 0) : 0;
    const usageNow = readsUsage ? this.markStuck(reader.usage(list, detail)) : undefined;
    return {
      ...podList(input),
      readings,
      unanswered: asked && podName(asked),
      evictsThroughApi: rules.evictor.name === 'api' ? true : undefined,
      unlistedPods: unlistedPods === 0 ? undefined : unlistedPods,
      usage: usageNow && usageWithPending(usageNow, this.#state.pending),
      usageNow,
      layout: signals.layout,
      node: rules.node,
    };
  }

  /** Leaves out the overdue evictions whose evictor is still running, since their outcome will be reported instead. */
  #withoutRunning(overdue: readonly PendingEviction[]): readonly PendingEviction[] {
    const running = new Set(this.#running.started.map(({ order }) => podKey(order.pod)));
    return overdue.filter((pending) => !running.has(podKey(pending)));
  }

  /**
   * Rechecks each eviction against fresh readings and, if evictions are on, starts it. One that fails the recheck or waits for
   * memory reclaim is returned in `withheld` instead. None is started if a kubelet has just appeared on the node.
   */
  async #recheckAndEvict(
    decision: EvictionDecision,
    observation: Observation,
    reader: NodeReader,
    rules: EvictionRules,
  ): Promise<EvictionDecision> {
    const confirmed: PressureOrder[] = [];
    const withheld = [...decision.withheld];
    for (const order of decision.evictions) {
      const atMs = this.#deps.clock.nowMs();
      const readings = freshReadings(reader.signals(atMs).readings, atMs, rules.maxSampleAgeMs);
      const fresh = {
        state: this.#state,
        observation: { ...observation, readings, atMs },
        policy: rules.policy,
      };
      const skipReason =
        recheckEviction(order, fresh) ??
        this.#deps.mitigations?.reclaimFirst(order, { ...fresh, decision, reader });
      if (skipReason !== undefined) {
        withheld.push({ signal: signalOf(order), ...withheldFor(skipReason) });
        continue;
      }
      if (rules.newKubelet?.() !== undefined) continue;
      confirmed.push(order);
      if (rules.evictions !== 'on') {
        this.#state = withSpared(this.#state, order, observation.atMs, true);
        continue;
      }
      this.#state = evictionCounted(this.#state, order.pod, observation, rules.policy);
      await this.#start(order, { observation, reader, rules }, decision.thresholds);
    }
    return { ...decision, evictions: confirmed, withheld };
  }

  async #start(decided: EvictionOrder, tick: Tick, thresholds: readonly ThresholdStatus[]): Promise<void> {
    const { clock, reporter } = this.#deps;
    const { evictor: configured, fallbacks = [], policy, mayKill } = tick.rules;
    const place = tick.reader.placeOf(decided.pod);
    const startedAtMs = clock.nowMs();
    const { order, fallback, timeoutMs } = planAttempt(this.#state, decided, {
      atMs: startedAtMs,
      fallbackCount: fallbacks.length,
    });
    const isFallback = fallback !== undefined;
    const evictor = (isFallback ? fallbacks[fallback] : undefined) ?? configured;
    this.#state = withResumeInfo(evictionStarted(this.#state, order, startedAtMs), order, place);
    const { room, held } = this.#askForRoom(order, tick) ?? {};
    const { enforcement, frozen } = this.#enforcements.begin({ order, evictor, place, room }) ?? {};
    if (mayKill === true) {
      await held;
      await frozen;
      const isFrozen = enforcement?.holdsGrowth === true;
      reporter.hurry(isFrozen ? MIN_DISK_BUDGET_MS : diskBudgetMs(this.#trend, policy.thresholds));
    }
    // Write the audit record before saving the pending eviction. A restarted agent can resume a saved eviction, but cannot write
    // its audit record, because the ranking is not saved.
    await reporter.event({
      kind: 'evicting',
      order,
      evictor: evictor.name,
      insteadOf: isFallback ? configured.name : undefined,
    });
    // Save the eviction before the pod is told to stop, so that it can be resumed if the agent is killed right afterwards.
    await this.#save();
    const { gracePeriodSeconds } = order;
    this.#running.start(
      {
        ...{ order, evictor, place, gracePeriodSeconds, startedAtMs, isFallback, timeoutMs, room },
        evictedAtMs: startedAtMs,
        reactionMs: order.retry === undefined ? reactionMs(order, thresholds, clock.nowMs()) : undefined,
      },
      this.#trend,
      enforcement,
    );
  }

  /**
   * Saves the pending evictions. The wait is limited, because a memory shortage can stall the disk when an eviction is urgent.
   */
  async #save(): Promise<void> {
    await this.#deps.reporter.withinBudget(this.#saveOrWarn());
  }

  async #saveOrWarn(): Promise<void> {
    const { pending, reporter, clock } = this.#deps;
    const saving = pending
      .save(this.#state.pending, this.#state.recent, this.#state.rooms)
      .then((error) => reporter.reportFailure('pending', error));
    if (await finishesWithin(saving, SAVE_TIMEOUT_MS, clock)) return;
    // A shortage often stalls the disk for a second or two, which is not worth an error.
    void finishesWithin(saving, SLOW_SAVE_MS, clock).then(async (isSaved) => {
      if (!isSaved)
        await reporter.reportFailure('pending', 'pending evictions are not saved yet: the disk is slow');
    });
  }
}

/** Changes when a cause is frozen or thawed, which a restarted agent has to know. */
function freezesOf({ rooms }: EvictionState): string {
  return rooms.flatMap(({ cause, frozenSinceMs }) => (frozenSinceMs === undefined ? [] : cause)).join();
}
