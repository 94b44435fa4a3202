import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import type {
  EvictionOrder,
  EvictionOutcome,
  PendingEviction,
  RecentEviction,
} from '#agent/model/eviction.ts';
import type { Readings, SignalReading } from '#agent/model/node.ts';
import type { Pod, PodUsage, UsageByUid } from '#agent/model/pod.ts';
import type { CachedPods } from '#agent/ports.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { NodeCondition, Signal, Threshold } from '#config/signal.ts';
import type { SimSignal } from '../fakes/simulation/sim-node.ts';
import type { Seen } from '../fakes/simulation/sim-reader.ts';
import { cutsGrace, isFinished, mayGo, nameOf, requestBytes } from './pod-rules.ts';
import { Backlog } from './reference-backlog.ts';
import {
  amountOf,
  byIdentity,
  CONDITIONS,
  moreUrgent,
  overRequest,
  ranked,
  URGENCY,
  usageOf,
} from './reference-order.ts';
import { type Attempt, Restraints, resourceOf } from './reference-restraints.ts';
import {
  atLeast,
  CLEAN_UP_MS,
  comesInTime,
  fresh,
  graceLeftMs,
  hasEnded,
  isOnNewList,
  isOver,
  isOverLimit,
  isShort,
  isUsageStale,
  stillOwed,
} from './reference-rules.ts';

/** What one tick should decide. */
export interface Expected {
  /** Ids of the thresholds that are past their grace, sorted. */
  readonly past: readonly string[];
  readonly sinceMs: ReadonlyMap<string, number>;
  readonly conditions: readonly string[];
  readonly victim: { readonly pod: Pod; readonly cause: Threshold | 'storage' } | undefined;
  /**
   * The rules leave this tick's choice to how fast memory falls: whether a grace period can be waited for, or a stand-in is worth
   * it. The reference has no opinion on that; the tenth promise bounds it.
   */
  readonly isOpen: boolean;
  /** Whether a pod could have been wanted, so that usage had to be looked at. */
  readonly needsUsage: boolean;
}

interface InLine {
  readonly pod: Pod;
  readonly over: bigint;
  readonly isWithin: boolean;
  /** Nothing protects it, and the settings let it go. */
  readonly couldEnd: boolean;
  /** During an outage, pods that the list lacks use more. */
  readonly isDwarfed: boolean;
}

interface Rule {
  readonly policy: EvictionPolicy;
  readonly maxSampleAgeMs: number;
  readonly evictor: { readonly name: string };
}

/**
 * The rules of eviction once more, written down the plain way and from their description alone: slow, with its own memory.
 * What the agent decides has to be what comes out here.
 */
export class Reference {
  readonly #sinceMs = new Map<string, number>();
  #past = new Set<string>();
  readonly #conditionsMs = new Map<NodeCondition, number>();
  readonly #samplesMs = new Map<Signal, number>();
  pending = new Map<string, PendingEviction>();
  #backOffMs = new Map<string, number>();
  /** An earlier process's evictions are not evaluated until there is a pod list. */
  #hasList = false;
  #usage: UsageByUid | undefined;
  #isOpen = false;
  readonly #backlog = new Backlog();
  /** The pods whose evictions the kubelet has not carried out, if one of them is seen to run. */
  #unended: ReadonlySet<string> | undefined;
  /** What the pods that were on their way out at the start of the tick had used, by cgroup UID. */
  #leaving = new Map<string, PodUsage | undefined>();

  readonly restraints: Restraints;

  constructor(adopted: readonly PendingEviction[], recent: readonly RecentEviction[]) {
    this.restraints = new Restraints(recent);
    for (const release of adopted) this.pending.set(nameOf(release), release);
  }

  /** An eviction has come to its end; what a pod that is gone used is still to be seen coming back. */
  ended(
    order: EvictionOrder,
    outcome: EvictionOutcome,
    { atMs, ...attempt }: Attempt & { atMs: number },
    policy: EvictionPolicy,
  ): void {
    const { pod, cause, gracePeriodSeconds, usage } = order;
    const name = nameOf(pod);
    const known = this.pending.get(name);
    this.pending.delete(name);
    const wasPassedOver = this.#backOffMs.has(name);
    this.#backOffMs.set(name, atMs + policy.backOffMs);
    if (this.restraints.ended(order, outcome, atMs, attempt)) this.#backOffMs.delete(name);
    if (known?.goneAtMs !== undefined) this.pending.set(name, known);
    if (known?.goneAtMs !== undefined || outcome.kind !== 'gone' || cause.kind !== 'threshold') return;
    // The pod list showed it as gone earlier, and all that it used has been freed.
    if (known === undefined && !wasPassedOver) return;
    const shortage = {
      signal: cause.threshold.signal,
      available: cause.available,
      back: 0n,
      ...(order.podUsage && { podUsage: order.podUsage }),
    };
    const { namespace, uid, cgroupUid } = pod;
    const who = { namespace, name: pod.name, ...(uid === undefined ? {} : { uid }) };
    const cgroup = cgroupUid === undefined ? {} : { cgroupUid };
    const told = { ...who, ...cgroup, evictedAtMs: atMs, gracePeriodSeconds, usage, shortage };
    this.pending.set(name, { ...(known ?? told), goneAtMs: atMs });
  }

  /**
   * Who is being ended is passed over until that has come to an end, however late; who had left the list and is on it again
   * while it is being ended had not gone.
   */
  goOn(running: ReadonlyMap<string, PendingEviction>, seen: Seen, policy: EvictionPolicy): void {
    const { pods: look, atMs = 0 } = seen;
    for (const [name, begun] of running) {
      const known = this.pending.get(name);
      if (known !== undefined && known.goneAtMs === undefined) continue;
      const isBack = isOnNewList(name, look, policy);
      const { evictedAtMs, usage } = known ?? begun;
      const again = { ...begun, evictedAtMs, usage };
      if (isBack && !isOver(again, atMs)) this.pending.set(name, again);
      else if (isBack || known === undefined) {
        this.#backOffMs.set(name, atMs + policy.backOffMs);
        const { failures } = this.restraints;
        if (isBack && failures.get(name)?.lateSinceMs === undefined)
          failures.set(name, { kind: 'still-there', atMs, lateSinceMs: atMs });
      }
    }
  }

  look(seen: Seen, rule: Rule): Expected {
    const atMs = seen.atMs ?? 0;
    const readings = fresh(seen.signals[0]?.look.readings ?? new Map(), atMs, rule.maxSampleAgeMs);
    this.#firstList(seen.pods, rule.policy);
    const leaving = [...this.pending.values()].filter(({ goneAtMs }) => goneAtMs === undefined);
    this.#leaving = new Map(leaving.map(({ cgroupUid = '', usage }) => [cgroupUid, usage]));
    this.#usage = seen.usage;
    this.#backlog.follow(seen);
    this.#leaveList(seen.pods, atMs, rule.policy);
    if (this.#hasList) this.#lookAtGone(readings, atMs);
    if (seen.pods?.pods !== undefined)
      this.#lookAtReleases(seen.pods, seen.usage, { atMs, policy: rule.policy });
    const { past, conditions } = this.#lookAtThresholds(readings, atMs, rule.policy);
    const { outage } = this.restraints;
    if (outage !== undefined && atMs - outage.retryAtMs >= 30_000 && !this.pending.has(outage.name)) {
      this.restraints.outage = undefined;
    }
    const backlog = rule.evictor.name === 'api' ? this.#backlog.of(seen, this) : undefined;
    this.#unended = backlog?.names;
    this.#isOpen = backlog?.isOpen === true;
    const victim = this.#victim(past, readings, seen, rule.policy);
    for (const [signal, reading] of readings) {
      if (reading.atMs === undefined) this.#samplesMs.delete(signal);
      else this.#samplesMs.set(signal, reading.atMs);
    }
    const sinceMs = new Map(this.#sinceMs);
    const isWanted =
      past.length > 0 || [...this.pending.values()].some(({ goneAtMs }) => goneAtMs === undefined);
    return {
      past: past.map(({ id }) => id).sort(),
      sinceMs,
      conditions,
      victim,
      isOpen: this.#isOpen,
      needsUsage: isWanted && !isUsageStale(seen.signals[0]?.look.readings, readings),
    };
  }

  /** Whether what evicted pods will free in time ends the shortage in this reading; undefined: that is open. */
  covers(
    threshold: Threshold,
    reading: SignalReading,
    atMs: number,
    pending: Iterable<PendingEviction> = this.pending.values(),
  ): boolean | undefined {
    const waiting = [...pending].filter((release) => !isOver(release, atMs));
    const [surely, possibly] = [false, true].map((ifOpen) => {
      const awaited = waiting.filter((release) => comesInTime(release, threshold, atMs) ?? ifOpen);
      const back = awaited.reduce((sum, one) => sum + this.#stillHidden(one, threshold.signal, reading), 0n);
      return awaited.length > 0 && reading.available + back >= amountIn(threshold.value, reading.capacity);
    });
    return surely === possibly ? surely : undefined;
  }

  /** Of the memory of a pod without processes, what the signal has shown and what other pods have taken is not to come. */
  #stillHidden(release: PendingEviction, signal: Signal, { available }: SignalReading): bigint {
    const { shortage, cgroupUid = '' } = release;
    const owed = stillOwed(release, signal);
    const isMemory = CONDITIONS[signal as SimSignal] === 'MemoryPressure';
    const isOut = hasEnded(release, this.#usage);
    if (!isOut || !isMemory || shortage?.signal !== signal || shortage.podUsage === undefined) return owed;
    const freed = amountOf(signal, shortage.podUsage.get(cgroupUid)) ?? 0n;
    const taken = [...shortage.podUsage]
      .filter(([uid]) => uid !== cgroupUid)
      .reduce((sum, [uid, then]) => sum + this.#growth(uid, then), 0n);
    const hidden = freed - (available - shortage.available) - taken;
    if (hidden < 0n) return 0n;
    return hidden < owed ? hidden : owed;
  }

  #growth(uid: string, { memoryWorkingSetBytes: then }: PodUsage): bigint {
    const measured = this.#usage?.get(uid);
    const now = measured && atLeast(this.#leaving.get(uid), measured).memoryWorkingSetBytes;
    return then === undefined ? 0n : (now ?? 0n) - then;
  }

  /** Ten seconds at most, and no longer than until the number that it went for has shown all of it at one time. */
  #lookAtGone(readings: Readings, atMs: number): void {
    for (const [name, release] of this.pending) {
      const { shortage, usage, goneAtMs } = release;
      if (shortage === undefined) {
        if (goneAtMs !== undefined) this.pending.delete(name);
        continue;
      }
      if (!hasEnded(release, this.#usage)) continue;
      const now = readings.get(shortage.signal)?.available ?? shortage.available;
      const back = now - shortage.available > shortage.back ? now - shortage.available : shortage.back;
      this.pending.set(name, { ...release, shortage: { ...shortage, back } });
      const isBack = back >= (amountOf(shortage.signal, usage) ?? 0n);
      if (goneAtMs !== undefined && (isBack || atMs - goneAtMs >= 10_000)) this.pending.delete(name);
    }
  }

  /** A pod that disappeared while no agent ran is not waited for, since the time is unknown. */
  #firstList(look: CachedPods | undefined, policy: EvictionPolicy): void {
    if (this.#hasList || look?.pods === undefined) return;
    this.#hasList = true;
    if (look.ageMs > policy.maxPodListAgeMs) return;
    for (const [name, { goneAtMs }] of this.pending) {
      if (goneAtMs === undefined && !isOnNewList(name, look, policy)) this.pending.delete(name);
    }
  }

  /** A pod that is missing from a fresh list has gone, at the end of its time at the latest. */
  #leaveList(look: CachedPods | undefined, atMs: number, policy: EvictionPolicy): void {
    if (look?.pods === undefined || look.ageMs > policy.maxPodListAgeMs) return;
    const { pods } = look;
    for (const [name, release] of this.pending) {
      const { goneAtMs, evictedAtMs, gracePeriodSeconds } = release;
      if (goneAtMs !== undefined || pods.some((pod) => nameOf(pod) === name && !isFinished(pod))) continue;
      const latestMs = evictedAtMs + gracePeriodSeconds * 1000 + CLEAN_UP_MS;
      this.pending.set(name, { ...release, goneAtMs: atMs < latestMs ? atMs : latestMs });
    }
  }

  #lookAtReleases(
    { pods = [], ageMs }: CachedPods,
    usage: UsageByUid | undefined,
    { atMs, policy }: { readonly atMs: number; readonly policy: EvictionPolicy },
  ): void {
    const listed = new Set(pods.filter((pod) => !isFinished(pod)).map(nameOf));
    const { failures } = this.restraints;
    for (const name of failures.keys()) if (!listed.has(name)) failures.delete(name);
    // A pod that is missing from a stale list does not count as gone.
    const isThere = (name: string): boolean => ageMs > policy.maxPodListAgeMs || listed.has(name);
    for (const [name, release] of this.pending) {
      if (release.goneAtMs !== undefined) continue;
      const newer = release.cgroupUid === undefined ? undefined : usage?.get(release.cgroupUid);
      if (isOver(release, atMs)) {
        failures.set(name, {
          kind: 'still-there',
          atMs,
          lateSinceMs: failures.get(name)?.lateSinceMs ?? atMs,
        });
        this.pending.delete(name);
        this.#backOffMs.set(name, atMs + policy.backOffMs);
      } else if (newer !== undefined) {
        this.pending.set(name, { ...release, usage: atLeast(release.usage, newer) });
      }
    }
    for (const [name, untilMs] of this.#backOffMs) {
      if (!isThere(name) || untilMs <= atMs) this.#backOffMs.delete(name);
    }
  }

  #lookAtThresholds(
    readings: Readings,
    atMs: number,
    policy: EvictionPolicy,
  ): { readonly past: readonly Threshold[]; readonly conditions: readonly string[] } {
    const past: Threshold[] = [];
    const standing = new Set<NodeCondition>();
    const ids = new Set(policy.thresholds.map(({ id }) => id));
    for (const id of this.#sinceMs.keys()) if (!ids.has(id)) this.#sinceMs.delete(id);
    const wasPast = this.#past;
    this.#past = new Set();
    for (const threshold of policy.thresholds) {
      const { id, signal } = threshold;
      const reading = readings.get(signal);
      if (reading === undefined) {
        if (wasPast.has(id)) this.#past.add(id);
        continue;
      }
      if (!isShort(threshold, reading, wasPast.has(id))) {
        this.#sinceMs.delete(id);
        continue;
      }
      standing.add(CONDITIONS[signal as SimSignal]);
      const since = this.#sinceMs.get(id) ?? atMs;
      this.#sinceMs.set(id, since);
      if (atMs - since >= threshold.gracePeriodMs) {
        past.push(threshold);
        this.#past.add(id);
      }
    }
    for (const condition of standing) this.#conditionsMs.set(condition, atMs);
    const conditions = URGENCY.filter((condition) => {
      const lastMs = this.#conditionsMs.get(condition);
      return (
        standing.has(condition) || (lastMs !== undefined && atMs - lastMs < policy.pressureTransitionPeriodMs)
      );
    });
    return { past, conditions: conditions.toSorted() };
  }

  #victim(
    past: readonly Threshold[],
    readings: Readings,
    seen: Seen,
    policy: EvictionPolicy,
  ): Expected['victim'] {
    const { usage, atMs = 0 } = seen;
    const { restraints } = this;
    if (seen.isStopped || restraints.holdsEverybody(atMs, policy)) return undefined;
    const { pods: listed = [], ageMs } = seen.pods ?? { ageMs: 0 };
    if (usage === undefined || ageMs > policy.maxPodListAgeMs) return undefined;
    const pods = listed.filter((pod) => !isFinished(pod));
    const overLimit = pods.filter(
      (pod) =>
        isOverLimit(pod, usage) &&
        mayGo(pod, policy) &&
        this.#heldBy(pod, atMs, policy) === undefined &&
        !this.#followsUnended(pod),
    );
    const [first] = overLimit.filter((pod) => !restraints.holdsOwnerOf(pod, atMs, policy)).sort(byIdentity);
    if (first !== undefined && restraints.outage === undefined) return { pod: first, cause: 'storage' };
    for (const threshold of past.toSorted(moreUrgent)) {
      const { signal } = threshold;
      const reading = readings.get(signal);
      if (reading === undefined || !this.#isUnserved(threshold, reading, seen.atMs ?? 0)) continue;
      const isInDoubt =
        seen.unlistedPods > 0 &&
        (ageMs > 0 || restraints.outage !== undefined) &&
        resourceOf(signal) === 'memory.available';
      const all = isInDoubt ? readings.get('allocatableMemory.available') : undefined;
      const totalBytes = all === undefined ? 0n : all.capacity - all.available;
      const victim = this.#choose(
        this.#inLine(pods, { measured: usage, totalBytes }, signal, policy),
        threshold,
        seen,
        policy,
      );
      if (victim !== undefined) return { pod: victim, cause: threshold };
    }
    return first && { pod: first, cause: 'storage' };
  }

  /** The pods in their order; one on its way out counts with the most that it has used. */
  #inLine(
    pods: readonly Pod[],
    { measured, totalBytes }: { measured: UsageByUid; totalBytes: bigint },
    signal: Signal,
    policy: EvictionPolicy,
  ): InLine[] {
    const usage = new Map(measured);
    for (const [uid, before] of this.#leaving) {
      const now = measured.get(uid);
      if (now !== undefined) usage.set(uid, atLeast(before, now));
    }
    const used = (pod: Pod) => amountOf(signal, usageOf(pod, usage)) ?? 0n;
    const unlisted = totalBytes - pods.reduce((sum, pod) => sum + used(pod), 0n);
    return ranked(pods, usage, signal).map((pod) => {
      const over = overRequest(pod, usage, signal);
      const isWithin = signal !== 'pid.available' && over !== undefined && over <= 0n;
      const couldEnd =
        mayGo({ ...pod, terminating: false }, policy) &&
        (over !== undefined || policy.unmeasured === 'evict') &&
        !(isWithin && policy.withinRequests === 'never');
      return { pod, over: over ?? 0n, isWithin, couldEnd, isDwarfed: used(pod) < unlisted };
    });
  }

  /** Walks down the line; each pod that is held raises the bar for those behind it. */
  #choose(
    line: readonly InLine[],
    threshold: Threshold,
    { atMs = 0, unlistedPods }: Seen,
    policy: EvictionPolicy,
  ): Pod | undefined {
    const { signal } = threshold;
    const { failures, outage } = this.restraints;
    const [allowed, again, bars]: [InLine[], InLine[], bigint[]] = [[], [], []];
    let sparesInnocents = unlistedPods > 0;
    for (const one of line.filter(({ couldEnd }) => couldEnd)) {
      const { pod, over, isWithin, isDwarfed } = one;
      const held = this.#heldBy(pod, atMs, policy, threshold);
      if (held === 'retrying') break;
      const isLimited = this.restraints.holdsOwnerOf(pod, atMs, policy);
      const follows = this.#followsUnended(pod);
      const mayStandIn =
        !isLimited &&
        !follows &&
        !isDwarfed &&
        !(isWithin && sparesInnocents) &&
        bars.every((bar) => over > bar);
      const isDue = held === 'refused' && atMs - (failures.get(nameOf(pod))?.atMs ?? atMs) >= 5000;
      if (mayStandIn && held === undefined) allowed.push(one);
      if (mayStandIn && isDue && !this.#isLeaving(pod, atMs, policy, threshold)) again.push(one);
      const isHeldByOwner = held === undefined && !follows && isLimited;
      if (isHeldByOwner || (held === 'refused' && signal === 'pid.available')) bars.push(over);
      sparesInnocents ||= held === 'leaving' ? over > 0n : held !== undefined || isHeldByOwner;
    }
    const [first] = allowed;
    const asked = allowed.find(
      ({ pod }) => outage?.name === nameOf(pod) && outage.resource === resourceOf(signal),
    );
    const isOvertaken = first !== undefined && first.over > 0n && first.over > 2n * (asked?.over ?? 0n);
    const chosen = (isOvertaken ? undefined : asked) ?? first ?? again[0];
    const standsIn =
      chosen !== undefined && line.slice(0, line.indexOf(chosen)).some(({ over }) => over > 0n);
    this.#isOpen ||= standsIn && resourceOf(signal) === 'memory.available';
    return chosen?.pod;
  }

  /** What an earlier eviction of a pod, or its deletion, holds it back with. */
  #heldBy(pod: Pod, atMs: number, policy: EvictionPolicy, threshold?: Threshold): string | undefined {
    const name = nameOf(pod);
    const { kind = 'unreachable', retryAtMs } = this.restraints.failures.get(name) ?? {};
    if (policy.retriesBudgets === true && retryAtMs !== undefined) {
      if (atMs < retryAtMs) return 'retrying';
    } else if (kind !== 'unreachable' && this.#backOffMs.has(name)) return kind;
    return this.#isLeaving(pod, atMs, policy, threshold) ? 'leaving' : undefined;
  }

  /** It is on its way out, and keeps its grace period. */
  #isLeaving(pod: Pod, atMs: number, policy: EvictionPolicy, threshold?: Threshold): boolean {
    const name = nameOf(pod);
    const release = this.pending.get(name);
    const mayCut = threshold !== undefined && cutsGrace(threshold, policy) && this.#runs(pod);
    if (release === undefined) {
      const isInBackOff = this.#backOffMs.has(name) && this.restraints.failures.get(name)?.kind !== 'refused';
      return isInBackOff || (pod.terminating && !mayCut);
    }
    if (!mayCut || release.goneAtMs !== undefined || graceLeftMs(release, atMs) <= 1000) return true;
    const now = usageOf(pod, this.#usage ?? new Map())?.memoryWorkingSetBytes;
    const [request, peak] = [requestBytes(pod, 'memory'), release.usage?.memoryWorkingSetBytes ?? 0n];
    if (peak > request && now !== undefined && now <= request) return true;
    const isAwaited = comesInTime(release, threshold, atMs);
    this.#isOpen ||= isAwaited === undefined;
    return isAwaited ?? true;
  }

  #runs(pod: Pod): boolean {
    return this.#usage !== undefined && usageOf(pod, this.#usage) !== undefined;
  }

  #followsUnended(pod: Pod): boolean {
    return this.#unended?.has(nameOf(pod)) === false;
  }

  #isUnserved(threshold: Threshold, reading: SignalReading, atMs: number): boolean {
    if (!this.#isNews(threshold.signal, reading)) return false;
    const isCovered = this.covers(threshold, reading, atMs);
    this.#isOpen ||= isCovered === undefined;
    return isCovered !== true;
  }

  #isNews(signal: Signal, { atMs }: SignalReading): boolean {
    const lastMs = this.#samplesMs.get(signal);
    return atMs === undefined || lastMs === undefined || atMs > lastMs;
  }
}
