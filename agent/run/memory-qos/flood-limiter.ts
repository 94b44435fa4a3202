import type { LimitedCgroup } from '#agent/act/memory-qos/flood-limit-writes.ts';
import type { TemporaryLimits } from '#agent/act/memory-qos/temporary-limits.ts';
import type { Flood } from '#agent/decide/memory-qos/keep-free/flood-cost.ts';
import {
  allowsLimit,
  type FloodingPod,
  type FloodLimit,
  firstLimit,
  type LimitCircumstances,
  loweredLimit,
  nextLimit,
} from '#agent/decide/memory-qos/keep-free/flood-limit.ts';
import type { ReclaimTarget } from '#agent/decide/memory-qos/keep-free/reclaim-target.ts';
import type { FreeMemory } from '#agent/decide/memory-qos/keep-free/unprotected-memory.ts';
import type { PodPlan } from '#agent/decide/memory-qos/planner.ts';
import { ownerName } from '#agent/decide/pods/pod.ts';
import type { LimitedPod } from '#agent/model/agent-state.ts';
import type { FloodLimitEnd } from '#agent/model/flood-limit.ts';
import type { Clock, EventRecorder } from '#agent/ports.ts';
import { parentPath } from '#agent/text/paths.ts';
import type { ReclaimResult } from '#cgroup/tree/control-port.ts';

/** How often a limited pod is read. A pod that must not be limited is not read more often either. */
const CHECK_INTERVAL_MS = 100;
const PAUSE_AFTER_LIFT_MS = 1000;
/** An episode ends this long after its last limit. After a failed write, the pod is not limited again before then. */
const EPISODE_GAP_MS = 30_000;

export interface LimiterDependencies {
  readonly clock: Clock;
  readonly reporter: EventRecorder;
  readonly temporary: Pick<TemporaryLimits, 'floods' | 'release'>;
  /** The plan of the pod that has this cgroup. */
  planOf(cgroup: string): PodPlan | undefined;
  isBeingEvicted(pod: PodPlan['pod']): boolean;
  /** Whether a stall of the node could lead to an eviction now. */
  isShortOfMemory(): boolean;
  inodeOf(cgroup: string): bigint | undefined;
  memory(atMs: number): FreeMemory | undefined;
  readPod(cgroup: string, hasSwap: boolean): FloodingPod | undefined;
  hasResetBelow(cgroup: string): boolean;
}

/** A pod's limits that are less than `EPISODE_GAP_MS` apart. They share one record in the journal. */
interface Episode {
  readonly pod: LimitedCgroup;
  limit?: FloodLimit;
  /** Whether its record or its limit is being written. */
  isWriting: boolean;
  limitCount: number;
  firstLimitAtMs: number;
  lastLimitAtMs: number;
  lastLift: { readonly atMs: number; readonly because: FloodLimitEnd };
}

interface Reading {
  readonly pod: FloodingPod;
  readonly now: LimitCircumstances;
}

/**
 * Carries out decide/memory-qos/keep-free/flood-limit.ts. It reads the limited pods on a timer of its own, so that a lift waits
 * neither for a tick nor for a write.
 */
export class FloodLimiter {
  readonly #deps: LimiterDependencies;
  /** By the pod's cgroup. */
  readonly #episodes = new Map<string, Episode>();
  /** When each pod may next be considered for a limit. */
  readonly #notBeforeMs = new Map<string, number>();
  #goalBytes = 0n;
  #timer: AbortController | undefined;
  #bug: { readonly error: unknown } | undefined;

  constructor(deps: LimiterDependencies) {
    this.#deps = deps;
  }

  get limited(): readonly LimitedPod[] {
    const nowMs = this.#deps.clock.nowMs();
    return [...this.#episodes.values()].flatMap(({ pod: { cgroup, owner }, limit, lastLimitAtMs }) => {
      const forMs = Math.round(nowMs - lastLimitAtMs);
      return limit === undefined ? [] : { pod: ownerName(owner), cgroup, highBytes: limit.highBytes, forMs };
    });
  }

  /** Sets how much memory the agent is keeping free. */
  noteGoal(bytes: bigint): void {
    this.#goalBytes = bytes;
  }

  /** Ends the episodes that are over. Rethrows if background work threw, which only a bug can cause. */
  tick(): void {
    if (this.#bug !== undefined) throw this.#bug.error;
    const nowMs = this.#deps.clock.nowMs();
    for (const episode of this.#episodes.values())
      if (isIdle(episode) && nowMs - episode.lastLift.atMs >= EPISODE_GAP_MS) this.#end(episode);
    for (const [cgroup, atMs] of this.#notBeforeMs) if (atMs <= nowMs) this.#notBeforeMs.delete(cgroup);
  }

  /**
   * Begins to limit the pod of this container. Returns that work, which never rejects, or undefined if there is none. A cheap flood is
   * only recorded: if it turns costly because the agent is short of CPU time, writing the record then could take seconds.
   */
  consider(flood: Flood): Promise<void> | undefined {
    const cgroup = parentPath(flood.cgroup);
    const [known, atMs] = [this.#episodes.get(cgroup), this.#deps.clock.nowMs()];
    const isTooSoon = atMs < (this.#notBeforeMs.get(cgroup) ?? atMs);
    const isCheap = flood.requests === 'cheap';
    if (isTooSoon || (known !== undefined && (isCheap || !isIdle(known)))) return undefined;
    this.#notBeforeMs.set(cgroup, atMs + CHECK_INTERVAL_MS);
    const plan = this.#deps.planOf(cgroup);
    if (!allowsLimit(plan) || this.#deps.isBeingEvicted(plan.pod)) return undefined;
    const [limit, inode] = [this.#firstLimit(flood), this.#deps.inodeOf(cgroup)];
    if (limit === undefined || inode === undefined) return undefined;
    if (known !== undefined && known.pod.inode !== inode) this.#end(known);
    const episode = this.#episodes.get(cgroup) ?? newEpisode(plan, cgroup, inode, atMs);
    this.#episodes.set(cgroup, episode);
    return this.#inBackground(isCheap ? this.#record(episode, limit) : this.#begin(episode, flood, limit));
  }

  /** Meets a request to a limited container by lowering its pod's limit. Undefined if it needs an ordinary write to memory.reclaim. */
  reclaim({ cgroup, bytes }: ReclaimTarget): Promise<ReclaimResult> | undefined {
    const episode = this.#episodes.get(parentPath(cgroup));
    if (episode?.limit?.container !== cgroup || episode.isWriting) return undefined;
    const checked = this.#check(episode);
    if (checked === undefined) return undefined;
    // A rise that is due is left to the timer, since it would only undo this lowering.
    const { limit, freedBytes } = loweredLimit(episode.limit, checked.pod, bytes, checked.now.atMs);
    return this.#change(episode, limit).then(() => ({
      kind: freedBytes >= bytes ? 'reclaimed' : 'partial',
    }));
  }

  /** Lifts a pod's limit at once, or keeps the one that is being recorded from being set. */
  lift(cgroup: string, because: FloodLimitEnd): void {
    const { clock, temporary } = this.#deps;
    const episode = this.#episodes.get(cgroup);
    if (episode === undefined || isIdle(episode)) return;
    episode.limit = undefined;
    this.#pause(episode, because, clock.nowMs());
    const lifted = temporary.floods.lift(cgroup).then((isLifted) => {
      if (!isLifted) this.#release(cgroup);
    });
    void this.#inBackground(lifted);
  }

  /** Lifts every limit at once. A pod that keeps flooding can be limited again. */
  liftAll(): void {
    for (const cgroup of this.#episodes.keys()) this.lift(cgroup, 'stopped');
  }

  /** Lifts every limit at once, and ends the episodes. */
  stop(): void {
    this.liftAll();
    this.#timer?.abort();
    for (const episode of this.#episodes.values()) this.#end(episode);
  }

  async #begin(episode: Episode, flood: Flood, first: FloodLimit): Promise<void> {
    const { clock, reporter, temporary } = this.#deps;
    const { cgroup, owner } = episode.pod;
    let limit: FloodLimit | undefined = first;
    // Decide again after the record, since the pod has grown meanwhile.
    if (!temporary.floods.isRecorded(episode.pod))
      limit = (await this.#record(episode, first)) ? this.#firstLimit(flood) : undefined;
    if (limit === undefined) return;
    episode.lastLimitAtMs = clock.nowMs();
    if (episode.limitCount === 0) episode.firstLimitAtMs = episode.lastLimitAtMs;
    episode.limitCount += 1;
    const written = this.#change(episode, limit);
    void this.#inBackground(this.#watch());
    await written;
    if (episode.limitCount > 1 || this.#episodes.get(cgroup) !== episode) return;
    const { highBytes } = limit;
    const { reason } = flood;
    void reporter.event({
      kind: 'flood-limit',
      state: 'started',
      pod: ownerName(owner),
      cgroup,
      highBytes,
      reason,
    });
  }

  /** Resolves with whether the limit is recorded, and has not been lifted meanwhile. */
  async #record(episode: Episode, first: FloodLimit): Promise<boolean> {
    const { clock, temporary } = this.#deps;
    const { lastLift } = episode;
    const isRecorded = await this.#whileWriting(
      episode,
      temporary.floods.record(episode.pod, first.highBytes),
    );
    if (episode.lastLift !== lastLift) return false;
    if (!isRecorded) this.#pause(episode, 'write-failed', clock.nowMs());
    return isRecorded;
  }

  #firstLimit(flood: Flood): FloodLimit | undefined {
    const reading = this.#read(parentPath(flood.cgroup));
    return reading && firstLimit(flood, reading.pod, reading.now).limit;
  }

  /** Checks the limited pods for as long as there are any. */
  async #watch(): Promise<void> {
    if (this.#timer?.signal.aborted === false) return;
    const timer = new AbortController();
    this.#timer = timer;
    while (!timer.signal.aborted) {
      await this.#deps.clock.sleep(CHECK_INTERVAL_MS, timer.signal);
      for (const episode of this.#episodes.values()) {
        const limit = this.#check(episode)?.limit;
        if (limit !== undefined) void this.#inBackground(this.#change(episode, limit));
      }
      if (this.limited.length === 0) timer.abort();
    }
  }

  /** Reads a limited pod, and lifts its limit if that is due. Otherwise returns the reading, and the limit that it calls for. */
  #check(episode: Episode): (Reading & { readonly limit: FloodLimit }) | undefined {
    const { pod, limit, isWriting } = episode;
    if (limit === undefined) return undefined;
    const reading = this.#read(pod.cgroup);
    const next = reading && nextLimit(limit, reading.pod, reading.now, isWriting);
    const isRecorded = this.#deps.temporary.floods.isRecorded(pod);
    if (reading !== undefined && next?.limit !== undefined && isRecorded)
      return { ...reading, limit: next.limit };
    this.lift(pod.cgroup, next === undefined ? 'unreadable' : (next.because ?? 'reset'));
    return undefined;
  }

  #read(cgroup: string): Reading | undefined {
    const deps = this.#deps;
    const atMs = deps.clock.nowMs();
    const memory = deps.memory(atMs);
    const pod = memory && deps.readPod(cgroup, memory.hasSwap);
    if (memory === undefined || pod === undefined) return undefined;
    const surplusBytes = memory.freeBytes - this.#goalBytes;
    return {
      pod,
      now: {
        atMs,
        surplusBytes,
        plan: deps.planOf(cgroup),
        hasResetValue: deps.hasResetBelow(cgroup),
        isShortOfMemory: deps.isShortOfMemory(),
      },
    };
  }

  /** Takes a new state of the limit, and writes its value if that has changed. */
  async #change(episode: Episode, limit: FloodLimit): Promise<void> {
    const isSame = limit.highBytes === episode.limit?.highBytes;
    episode.limit = limit;
    if (isSame) return;
    const write = this.#deps.temporary.floods.write(episode.pod, limit.highBytes);
    if (!(await this.#whileWriting(episode, write))) this.lift(episode.pod.cgroup, 'write-failed');
  }

  /** If the episode ends meanwhile, its record is kept until the write has finished. */
  async #whileWriting(episode: Episode, write: Promise<boolean>): Promise<boolean> {
    episode.isWriting = true;
    const isWritten = await write;
    episode.isWriting = false;
    if (this.#episodes.get(episode.pod.cgroup) !== episode) this.#release(episode.pod.cgroup);
    return isWritten;
  }

  /** Restores the file if need be, and removes the record. That is retried until it succeeds. */
  #release(cgroup: string): void {
    this.#deps.temporary.release(cgroup, 'the flood limit has ended');
  }

  #pause(episode: Episode, because: FloodLimitEnd, atMs: number): void {
    episode.lastLift = { atMs, because };
    const pauseMs = because === 'write-failed' ? EPISODE_GAP_MS : PAUSE_AFTER_LIFT_MS;
    this.#notBeforeMs.set(episode.pod.cgroup, atMs + pauseMs);
  }

  #end({ pod: { cgroup, owner }, limitCount: limits, firstLimitAtMs, lastLift, isWriting }: Episode): void {
    const { reporter } = this.#deps;
    this.#episodes.delete(cgroup);
    if (!isWriting) this.#release(cgroup);
    if (limits === 0) return;
    const ended = { tookMs: Math.round(lastLift.atMs - firstLimitAtMs), limits, because: lastLift.because };
    void reporter.event({ kind: 'flood-limit', state: 'ended', pod: ownerName(owner), cgroup, ...ended });
  }

  async #inBackground(work: Promise<unknown>): Promise<void> {
    try {
      await work;
    } catch (error) {
      this.#bug = { error };
      this.stop();
    }
  }
}

function isIdle({ limit, isWriting }: Episode): boolean {
  return limit === undefined && !isWriting;
}

function newEpisode({ pod }: PodPlan, cgroup: string, inode: bigint, atMs: number): Episode {
  return {
    pod: { cgroup, inode, owner: { namespace: pod.namespace, pod: pod.name, container: null } },
    isWriting: false,
    limitCount: 0,
    firstLimitAtMs: atMs,
    lastLimitAtMs: atMs,
    lastLift: { atMs, because: 'not-needed' },
  };
}
