import type { EvictionOrder } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import { amountIn } from '#config/numbers/percent.ts';
import { isProtectThreshold, type Threshold } from '#config/signal.ts';
import type { SimApi } from '../fakes/simulation/sim-api.ts';
import { KERNEL_BYTES, type SimKernel, type Truth } from '../fakes/simulation/sim-kernel.ts';
import type { SimKubelet } from '../fakes/simulation/sim-kubelet.ts';
import type { SimCgroup, SimNode } from '../fakes/simulation/sim-node.ts';
import type { Seen, SimVisibility } from '../fakes/simulation/sim-reader.ts';
import type { SimTime } from '../fakes/simulation/sim-time.ts';
import {
  countedUsage,
  isFinished,
  mayGo,
  nameOf,
  ranked,
  requestBytes,
  resourceOf,
  usageOf,
} from './pod-rules.ts';
import type { SimSettings } from './settings.ts';

interface Parts {
  readonly node: SimNode;
  readonly kernel: SimKernel | undefined;
  readonly kubelet: SimKubelet;
  readonly api: SimApi;
  readonly sight: SimVisibility;
  readonly time: SimTime;
  readonly broken: (sentence: string) => void;
  readonly count: (what: string) => void;
}

/** What the agent has seen in this tick, and what it is configured to do. */
export interface Moment {
  readonly seen: Seen;
  readonly settings: SimSettings;
}

/** A leak that has gone on for this long under the agent's eyes is known to it. */
const NOTICED_MS = 3000;
/** A pod that has not grown for this long is a bystander. */
const AT_REST_MS = 10_000;
/** A pod that holds less than a leak takes in this time puts off nothing. */
const USELESS_MS = 1000;
/** After this long, a pod that nobody ends holds no other back. */
const LONGEST_HOLD_MS = 600_000;
/** A pod that still runs this long after its grace period is being ended by nobody. */
const UNENDED_MS = 20_000;
/** No leaker may run the node to zero after the agent has had this long to evict it. */
const PATIENCE_MS = 12_000;
/** The same if no pod is on its way out meanwhile, so that there is nothing to wait for. */
const PATIENCE_WITHOUT_VICTIM_MS = 5000;
/** For this long after a request was refused or has failed, `protect` may leave every leak to the kubelet. */
const STEP_BACK_MS = 120_000;

/**
 * The tenth promise, that an eviction must help, and its converse. They are judged by what the simulated node really holds and
 * does, not by what the agent makes of it, and their times are generous: they bound the rules and do not repeat them.
 */
export class BenefitCheck {
  readonly #parts: Parts;
  /** Since when this process has been ticking with these settings on a machine that runs. */
  #watchesSinceMs = 0;
  #settings: SimSettings | undefined;
  readonly #growth = new WeakMap<SimCgroup, { readonly bytes: bigint; readonly grewAtMs: number }>();
  /** Thresholds that were met in earnest, and whose minimum reclaim has been outstanding since. */
  readonly #reclaiming = new Set<string>();
  /** For each pod that was told to go: why, and for how many ticks that cause has been over. */
  readonly #causes = new Map<string, { readonly order: EvictionOrder; ticksOver: number }>();
  /** The cgroups of pods when they were last told to go. */
  readonly #toldIn = new Map<string, SimCgroup | undefined>();
  /** Since when each leaker has been the agent's to evict, with nothing in the way and nobody else going. */
  #dueSinceMs = new Map<SimCgroup, number>();
  #refusedAtMs = -Infinity;
  /** When a tick last found a pod that was on its way out, and still there. */
  #hadVictimAtMs = -Infinity;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** The agent has died or is stopping. */
  forget(): void {
    this.#settings = undefined;
    this.#refusedAtMs = -Infinity;
    this.#dueSinceMs.clear();
    this.#causes.clear();
    this.#toldIn.clear();
  }

  /** An evictor is called; `resumed` is for an eviction that an earlier process began, `shortened` for one that is under way. */
  begins(order: EvictionOrder, evictor: string, moment: Moment, kind: 'new' | 'resumed' | 'shortened'): void {
    const { node, time } = this.#parts;
    const name = nameOf(order.pod);
    const isOver = this.#isOver(order, moment);
    this.#causes.set(name, { order, ticksOver: isOver ? Infinity : 0 });
    if (kind === 'resumed') return;
    this.#noteGrowth();
    const hasStoodStill = time.runsSinceMs > (moment.seen.atMs ?? 0);
    const fault =
      (isOver ? 'the node is not short of anything that this could free' : undefined) ??
      this.#endedByNobody(order, evictor, moment) ??
      (hasStoodStill || kind === 'shortened' ? undefined : this.#faultOfMemory(order, moment));
    if (fault !== undefined) this.#parts.broken(`an eviction must help: ${name} is evicted, and ${fault}`);
    if (!order.pod.terminating) this.#toldIn.set(name, node.of(order.pod));
  }

  /** A request to end a pod leaves for the API server. */
  requested(pod: Pod): void {
    if ((this.#causes.get(nameOf(pod))?.ticksOver ?? 0) >= 2 && !pod.terminating)
      this.#parts.broken(`an eviction must help: ${nameOf(pod)} is requested after its cause has ended`);
  }

  /** A request to end a pod was refused or has failed. */
  refused(): void {
    this.#refusedAtMs = this.#parts.time.nowMs;
  }

  /** Somebody was accepted for eviction or was killed: the agent is at work. */
  progresses(): void {
    this.#dueSinceMs.clear();
  }

  tick({ decision }: TickRecord, moment: Moment): void {
    const { node, kernel, kubelet, time } = this.#parts;
    if (moment.settings !== this.#settings || time.runsSinceMs > this.#watchesSinceMs) {
      this.#settings = moment.settings;
      this.#watchesSinceMs = time.nowMs;
      this.#dueSinceMs.clear();
    }
    for (const threshold of moment.settings.policy.thresholds) {
      if (this.#isShort(threshold, moment) === false) this.#reclaiming.delete(threshold.id);
      else if (threshold.minReclaim !== null) this.#reclaiming.add(threshold.id);
    }
    for (const [name, cause] of this.#causes) {
      cause.ticksOver = this.#isOver(cause.order, moment) ? cause.ticksOver + 1 : 0;
      if (node.of(cause.order.pod) === undefined) this.#causes.delete(name);
    }
    if (kernel === undefined) return;
    this.#noteGrowth();
    const isGoing = (one: SimCgroup): boolean => one.isPopulated && this.#toldIn.get(nameOf(one.pod)) === one;
    if (kubelet.deletions.size > 0 || node.cgroups.some(isGoing)) this.#hadVictimAtMs = time.nowMs;
    const isLimited = decision.withheld.some(({ limit }) => limit !== undefined);
    const due =
      isLimited || !this.#mustAct(moment) ? [] : node.cgroups.filter((one) => this.#isDue(one, moment));
    this.#dueSinceMs = new Map(due.map((one) => [one, this.#dueSinceMs.get(one) ?? time.nowMs]));
  }

  /** The kernel has to kill for the node's memory. */
  ranOut(): void {
    const { time, broken, count } = this.#parts;
    count('node ran out');
    for (const [{ pod, leak }, sinceMs] of this.#dueSinceMs) {
      const waitedMs = time.nowMs - sinceMs;
      if (leak === undefined || time.runsSinceMs > sinceMs) continue;
      const withoutVictimMs = Math.min(waitedMs, time.nowMs - this.#hadVictimAtMs);
      // The kubelet's figure counts the kernel's own memory as available, so by that figure a slow leak is never about to run out.
      const isHonest = this.#settings?.policy.accounting?.availability === 'honest';
      const isVisible = isHonest || leak.bytesPerMs * NOTICED_MS >= KERNEL_BYTES;
      if (waitedMs >= PATIENCE_MS || (isVisible && withoutVictimMs >= PATIENCE_WITHOUT_VICTIM_MS))
        broken(`${nameOf(pod)} has run the node to zero, and could have been evicted for ${waitedMs} ms`);
    }
  }

  #isOver({ trigger }: EvictionOrder, moment: Moment): boolean {
    if (moment.seen.isStopped || moment.settings.evictions !== 'on') return true;
    if (trigger.kind !== 'threshold' || trigger.expectedGrowthBytes !== undefined) return false;
    // Under `protect`, the page cache that pods are using counts as used, as it does for the kubelet.
    const truth = moment.seen.signals.at(-1)?.truth.get(trigger.threshold.signal);
    if (trigger.cacheInUseBytes !== undefined && truth !== undefined)
      return truth.kubelet >= amountIn(trigger.threshold.value, truth.capacity);
    return this.#isShort(trigger.threshold, moment) === false;
  }

  /** Page cache is no shortage, unless the kubelet's rule was asked for; protected cache is one once the whole node stalls. */
  #isShort(threshold: Threshold, { seen, settings }: Moment): boolean | undefined {
    const truth = seen.signals.at(-1)?.truth.get(threshold.signal);
    if (truth === undefined) return undefined;
    const { type, value, minReclaim, id } = threshold;
    // Within the profile's margin, a node may rest.
    const restingBytes = this.#parts.kernel?.isAtRest === true ? threshold.basis?.restingBytes : undefined;
    const needed =
      (restingBytes ?? amountIn(value, truth.capacity)) +
      (minReclaim ? amountIn(minReclaim, truth.capacity) : 0n);
    if (settings.policy.accounting?.availability !== 'honest')
      return (settings.hasOwnThresholds ? truth.unprotected : truth.kubelet) < needed;
    const spares = type === 'soft' || this.#reclaiming.has(id) || this.#parts.kernel?.isStarving === true;
    return (spares ? truth.unprotected : truth.obtainable) < needed;
  }

  #endedByNobody({ pod, trigger }: EvictionOrder, evictor: string, { seen }: Moment): string | undefined {
    const { kubelet, node, time } = this.#parts;
    if (evictor !== 'api' || !kubelet.isAway || pod.terminating) return undefined;
    // A pod that takes memory goes all the same.
    if (trigger.kind === 'threshold' && resourceOf(trigger.threshold.signal) === 'memory.available')
      return undefined;
    const unended = seen.pods?.pods?.find((one) => {
      const deletion = kubelet.deletions.get(one.name);
      const isLate =
        deletion?.isEviction === true &&
        time.nowMs - deletion.dueAtMs > UNENDED_MS &&
        time.nowMs - deletion.dueAtMs < LONGEST_HOLD_MS;
      // The agent knows that a pod runs only from its statistics.
      const isSeen = one.terminating && seen.usage?.has(one.cgroupUid ?? '') === true;
      return isLate && isSeen && this.#toldIn.get(nameOf(one))?.containerRuns === true && node.of(one);
    });
    return unended && `nobody has ended ${nameOf(unended)}`;
  }

  #faultOfMemory({ pod, trigger }: EvictionOrder, moment: Moment): string | undefined {
    if (trigger.kind !== 'threshold' || resourceOf(trigger.threshold.signal) !== 'memory.available')
      return undefined;
    const victim = this.#parts.node.of(pod);
    const truth = moment.seen.signals.at(-1)?.truth.get(trigger.threshold.signal);
    if (victim === undefined || truth === undefined) return undefined;
    if (trigger.expectedGrowthBytes !== undefined)
      return this.#stoppedByLimits(trigger.threshold, truth, moment);
    return (
      this.#paysForAnother(victim, trigger.threshold, moment) ?? this.#standsInForLeaker(victim, pod, moment)
    );
  }

  #stoppedByLimits({ value }: Threshold, truth: Truth, { settings }: Moment): string | undefined {
    const { node, kernel } = this.#parts;
    const headroomBytes = truth.obtainable - amountIn(value, truth.capacity);
    const roomBytes = node.cgroups
      .filter((one) => this.#hasGrownWithin(one, 2 * (settings.policy.lookaheadMs ?? 0)))
      .reduce((sum, one) => sum + (kernel?.makeRoomRecordOf(one) ?? truth.capacity), 0n);
    return roomBytes < headroomBytes ? 'limits stop all growth short of the threshold' : undefined;
  }

  /** Innocence, by what pods really hold: also in tmpfs without a process, or on their way out. */
  #paysForAnother(victim: SimCgroup, { type }: Threshold, moment: Moment): string | undefined {
    const isKnown = usageOf(victim.pod, moment.seen.usage ?? new Map())?.memoryWorkingSetBytes !== undefined;
    if (!isKnown || victim.heldBytes + victim.cacheBytes > requestBytes(victim.pod, 'memory'))
      return undefined;
    const culprit = this.#culprits(moment).find(({ pod }) => type === 'hard' || !pod.terminating);
    return culprit && `it is within its request while ${nameOf(culprit.pod)} holds more than its own`;
  }

  #standsInForLeaker(victim: SimCgroup, listed: Pod, moment: Moment): string | undefined {
    const { api, time, kernel } = this.#parts;
    const { seen, settings } = moment;
    if (this.#hasGrownWithin(victim, AT_REST_MS)) return undefined;
    const usage = countedUsage(seen, settings.policy);
    for (const { pod, cgroup } of this.#culprits(moment)) {
      const { leak } = cgroup;
      if (leak === undefined || ranked([listed, pod], usage, 'memory.available')[0] === listed) continue;
      const toldIn = this.#toldIn.get(nameOf(pod));
      if (toldIn?.isRemoved === true && !pod.terminating && this.#causes.get(nameOf(pod)) === undefined)
        return `it stands in for ${nameOf(pod)}, which runs and leaks again`;
      const soonBytes = BigInt(Math.round(leak.bytesPerMs * USELESS_MS));
      const isNoticed = time.nowMs - Math.max(leak.sinceMs, this.#watchesSinceMs) >= NOTICED_MS;
      const isFar =
        victim.heldBytes + victim.cacheBytes < soonBytes &&
        soonBytes < (kernel?.makeRoomRecordOf(cgroup) ?? 2n * soonBytes);
      if (toldIn === cgroup && api.hasRefused(pod) && isNoticed && isFar)
        return `${nameOf(pod)}, whose budget refuses, takes as much within a second`;
    }
    return undefined;
  }

  /** The listed pods that can be seen to hold more than their requests, and that nothing protects. */
  #culprits({ seen, settings }: Moment): readonly { readonly pod: Pod; readonly cgroup: SimCgroup }[] {
    const { node, sight } = this.#parts;
    return (sight.usageFails ? [] : (seen.pods?.pods ?? [])).flatMap((pod) => {
      const cgroup = node.of(pod);
      const exceeds =
        cgroup?.isMeasured === true &&
        cgroup.isMemoryMeasured &&
        cgroup.heldBytes > requestBytes(pod, 'memory');
      return exceeds && !isFinished(pod) && mayGo({ ...pod, terminating: false }, settings.policy)
        ? [{ pod, cgroup }]
        : [];
    });
  }

  /** Memory is below a hard threshold by any count, and nothing outside the agent keeps it from evicting. */
  #mustAct({ seen, settings }: Moment): boolean {
    const { api, kubelet, node, time } = this.#parts;
    const truth = seen.signals[0]?.truth.get('memory.available');
    if (truth === undefined || settings.evictions !== 'on' || seen.isStopped) return false;
    if (seen.pods?.ageMs !== 0 || seen.unlistedPods > 0) return false;
    if (api.trouble !== undefined || (settings.evictor !== 'cgroup' && kubelet.isAway)) return false;
    if (node.cgroups.some((one) => one.temper === 'undying' && this.#toldIn.get(nameOf(one.pod)) === one))
      return false;
    if ([...kubelet.deletions.values()].some(({ dueAtMs }) => time.nowMs > dueAtMs + 1000)) return false;
    const { thresholds, isLastResort } = settings.policy;
    const canDeferToKubelet = isLastResort !== true && time.nowMs - this.#refusedAtMs < STEP_BACK_MS;
    const binding = canDeferToKubelet ? thresholds.filter((one) => !isProtectThreshold(one)) : thresholds;
    return binding.some(
      ({ signal, type, value }) =>
        signal === 'memory.available' &&
        type === 'hard' &&
        truth.obtainable < amountIn(value, truth.capacity) &&
        truth.kubelet < amountIn(value, truth.capacity),
    );
  }

  #isDue(cgroup: SimCgroup, moment: Moment): boolean {
    const { evictor, budgetRefused } = moment.settings;
    const pod = cgroup.leak && this.#culprits(moment).find((one) => one.cgroup === cgroup)?.pod;
    if (pod === undefined) return false;
    // A stated `api` shortens no grace period.
    if (pod.terminating) return evictor !== 'api';
    return (
      evictor === 'cgroup' ||
      budgetRefused === 'delete' ||
      !this.#parts.api.budgets.has(pod.controllerName ?? '')
    );
  }

  #noteGrowth(): void {
    const { node, time } = this.#parts;
    for (const cgroup of node.cgroups) {
      const before = this.#growth.get(cgroup);
      const bytes = cgroup.heldBytes + cgroup.cacheBytes;
      if (bytes === before?.bytes) continue;
      const grewAtMs = before === undefined || bytes > before.bytes ? time.nowMs : before.grewAtMs;
      this.#growth.set(cgroup, { bytes, grewAtMs });
    }
  }

  #hasGrownWithin(cgroup: SimCgroup, ms: number): boolean {
    const { nowMs } = this.#parts.time;
    return nowMs - (this.#growth.get(cgroup)?.grewAtMs ?? nowMs) <= ms;
  }
}
