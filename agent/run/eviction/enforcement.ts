import { childController, finishesWithin, timedController } from '#agent/deadline.ts';
import {
  EXIT_WITHIN_MS,
  killDueAfterMs,
  killReason,
  leaksAlongside,
  MAX_FREEZE_MS,
  wouldRunOut,
} from '#agent/decide/eviction/grace.ts';
import { bytesLeft, type MemoryTrend } from '#agent/decide/signals/memory-trend.ts';
import type { Enforced, Kill } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Clock, Freezer, PlacedPod } from '#agent/ports.ts';
import type { Signal } from '#config/signal.ts';
import { RECORD_WITHIN_MS, type RoomView } from './room-keeper.ts';

/** The longest freeze of other leaking pods. */
const MAX_OTHERS_FREEZE_MS = 3000;
/** How often to check whether other pods are growing, and whether killed containers have exited. */
const WATCH_INTERVAL_MS = 20;

export interface EnforcementDependencies {
  readonly freezer: Freezer;
  readonly clock: Clock;
  /** Aborted on shutdown. */
  readonly signal: AbortSignal;
  wake(): void;
}

/** The pods that could be evicted next. */
export interface NextInLine {
  readonly pods: readonly Pod[];
  /** The pods in `pods` that counted as causes of the shortage and were still growing when the eviction was decided. */
  readonly growing: readonly Pod[];
  /** The pod with its cgroup; undefined if it has none. */
  placed(pod: Pod): PlacedPod | undefined;
  /** The current memory usage of each pod in `pods`. */
  usedBytes(): ReadonlyMap<Pod, bigint>;
}

/** An eviction through the API server at a hard memory threshold. */
export interface EnforcedEviction extends PlacedPod {
  readonly signal: Signal;
  /** The pod was already terminating. The kubelet keeps to its original grace period, so only a kill can shorten that. */
  readonly cutsGrace: boolean;
  readonly isSlow?: boolean;
  /** The pod is not growing, so it is not frozen. */
  readonly isSteady: boolean;
  /** Set if the pod makes room for a cause. */
  readonly room: RoomView | undefined;
  readonly next: NextInLine;
  /** Asks for permission to freeze pods. Returns true at most once per evicted pod and memory shortage. */
  takeFreeze(): boolean;
}

interface Freeze {
  readonly pod: Pod;
  readonly sinceMs: number;
  untilMs?: number;
}

/**
 * Frees one pod's memory in time when the kubelet would be too slow. If memory is running out, it freezes the pod during the
 * eviction request. It kills the containers when it can wait no longer, but never before the API server shows the pod as
 * terminating. The rules are in decide/eviction/grace.ts.
 */
export class Enforcement {
  readonly #eviction: EnforcedEviction;
  readonly #deps: EnforcementDependencies;
  readonly #over: AbortController;
  /** Aborting these thaws the evicted pod, and the other leaking pods. */
  #own: AbortController | undefined;
  #others: AbortController | undefined;
  #ownEndsAtMs = 0;
  /** The pod was thawed for a reload, and is to be frozen again. */
  #isPaused = false;
  #trend: MemoryTrend = new Map();
  #isAllowed = true;
  #acceptedAtMs: number | undefined;
  #killed: Kill | undefined;
  #killing: Promise<void> | undefined;
  #emptiedAtMs: number | undefined;
  readonly #freezes: Freeze[] = [];
  readonly #failures = new Set<string>();

  constructor(eviction: EnforcedEviction, deps: EnforcementDependencies) {
    this.#eviction = eviction;
    this.#deps = deps;
    this.#over = childController(deps.signal);
  }

  get isOver(): boolean {
    return this.#over.signal.aborted;
  }

  /** Whether the pod, or the one that it makes room for, is frozen or about to be. */
  get holdsGrowth(): boolean {
    return isHeld(this.#own) || this.#eviction.room?.hold() !== undefined;
  }

  /** When the containers that nodeqos killed or waited for were first seen to have exited; undefined until then. */
  get emptiedAtMs(): number | undefined {
    return this.#emptiedAtMs;
  }

  /** Freezes or kills the pod if the trend requires it, or thaws it if `isAllowed` is false. Waits only briefly for a freeze. */
  async review(trend: MemoryTrend, isAllowed: boolean): Promise<void> {
    this.#trend = trend;
    this.#isAllowed = isAllowed;
    const { clock } = this.#deps;
    const restMs = this.#isPaused ? this.#ownEndsAtMs - clock.nowMs() : 0;
    this.#isPaused = false;
    if (!isAllowed) this.#thaw();
    else if (this.isOver) return;
    else if (restMs > 0) await this.#freezeOwn(restMs);
    else if (this.#needsFreeze() && this.#eviction.takeFreeze())
      await finishesWithin(this.#freeze(), RECORD_WITHIN_MS, clock);
    else if (this.#isAwaitedByFrozenCause && this.#hasExited()) this.#thaw();
    else this.#killIfDue();
  }

  /**
   * During a freeze, checks the pod list for the deletion, which can show there before a busy API server answers the
   * eviction request.
   */
  listed(pods: readonly Pod[]): void {
    const { uid } = this.#eviction.pod;
    if (!this.holdsGrowth || this.#acceptedAtMs !== undefined) return;
    if (pods.some((pod) => pod.uid === uid && pod.terminating)) this.accepted();
  }

  /** Call once the API server shows the pod as terminating. From then on its containers may be killed. */
  accepted(): void {
    const { clock } = this.#deps;
    this.#acceptedAtMs ??= clock.nowMs();
    this.#killIfDue();
    const dueMs = killDueAfterMs(this.#eviction.cutsGrace);
    void clock.sleep(dueMs, this.#over.signal).then(() => {
      this.#killIfDue(dueMs);
    });
  }

  /** Thaws every pod that this eviction froze, synchronously. The next review freezes the evicted one for the rest of its time. */
  pause(): void {
    this.#isPaused ||= isHeld(this.#own);
    this.#thaw();
  }

  /** Thaws the pods that this eviction froze, and returns what was frozen and killed. */
  async end(): Promise<Enforced> {
    this.#over.abort();
    await this.#killing;
    const msOf = ({ sinceMs, untilMs = this.#deps.clock.nowMs() }: Freeze): number => untilMs - sinceMs;
    const own = this.#freezes.filter(({ pod }) => pod === this.#eviction.pod);
    const others = this.#freezes.filter((one) => !own.includes(one));
    const { alsoFrozen = [], failures = [] } = this.#eviction.room?.report() ?? {};
    return {
      frozenMs: own.length === 0 ? undefined : own.reduce((sum, one) => sum + msOf(one), 0),
      killed: this.#killed,
      alsoFrozen: [...alsoFrozen, ...others.map((one) => ({ pod: one.pod, frozenMs: msOf(one) }))],
      failures: [...failures, ...this.#failures],
    };
  }

  #thaw(): void {
    this.#own?.abort();
    this.#others?.abort();
  }

  get #isAwaitedByFrozenCause(): boolean {
    const isAwaited = this.#acceptedAtMs !== undefined && this.#emptiedAtMs === undefined;
    return isAwaited && this.#eviction.room?.hold() !== undefined;
  }

  #needsFreeze(): boolean {
    const { signal, isSteady, isSlow, room } = this.#eviction;
    if (room !== undefined) return room.hold() !== undefined;
    return this.#acceptedAtMs === undefined && !isSteady && wouldRunOut(this.#trend, signal, 0, isSlow);
  }

  async #freeze(): Promise<void> {
    const { isSteady, room, next } = this.#eviction;
    const others = this.#holdFor(MAX_OTHERS_FREEZE_MS);
    this.#others = others;
    room?.hold()?.addEventListener('abort', () => {
      others.abort();
    });
    const own = isSteady ? undefined : this.#freezeOwn(MAX_FREEZE_MS);
    for (const pod of next.growing) this.#freezeOther(pod, others.signal);
    await own;
    if (this.holdsGrowth) void this.#freezeOtherLeakers(others.signal);
  }

  /** A pod whose freeze has failed keeps running, so the trend decides whether there is time for SIGTERM. */
  async #freezeOwn(ms: number): Promise<void> {
    const hold = this.#holdFor(ms);
    this.#own = hold;
    this.#ownEndsAtMs = this.#deps.clock.nowMs() + ms;
    const failure = await this.#freezeUntil(this.#eviction, hold.signal);
    if (failure === undefined) return;
    hold.abort();
    this.#failures.add(`it was not frozen: ${failure}`);
  }

  #holdFor(ms: number): AbortController {
    return timedController({ clock: this.#deps.clock, ms, parent: this.#over.signal });
  }

  async #freezeUntil(target: PlacedPod, release: AbortSignal): Promise<string | undefined> {
    const { freezer, clock } = this.#deps;
    const failure = await freezer.freeze(target, release);
    if (failure !== undefined || release.aborted) return failure;
    const freeze: Freeze = { pod: target.pod, sinceMs: clock.nowMs() };
    this.#freezes.push(freeze);
    release.addEventListener('abort', () => {
      freeze.untilMs = clock.nowMs();
    });
    return undefined;
  }

  /** Freezes other pods that keep growing. They are not evicted yet, since the victim's memory may be enough. */
  async #freezeOtherLeakers(release: AbortSignal): Promise<void> {
    const { next, signal } = this.#eviction;
    if (next.pods.length === 0) return;
    const leftBytes = bytesLeft(this.#trend, signal) ?? 0n;
    const before = new Map([...next.usedBytes()].filter(([pod]) => !next.growing.includes(pod)));
    for (;;) {
      await this.#deps.clock.sleep(WATCH_INTERVAL_MS, release);
      if (release.aborted || before.size === 0) return;
      for (const [pod, bytes] of next.usedBytes()) {
        if (!leaksAlongside(bytes - (before.get(pod) ?? bytes), leftBytes)) continue;
        before.delete(pod);
        this.#freezeOther(pod, release);
      }
    }
  }

  #freezeOther(pod: Pod, release: AbortSignal): void {
    const target = this.#eviction.next.placed(pod);
    if (target !== undefined) void this.#freezeUntil(target, release);
  }

  /**
   * Kills the pod's containers if there is no more time to wait for the kubelet. A timer passes its delay as `waitedMs`, because
   * it may fire slightly before the clock shows that much time.
   */
  #killIfDue(waitedMs = 0): void {
    const { clock, freezer } = this.#deps;
    if (this.#acceptedAtMs === undefined || !this.#isAllowed) return;
    if (this.#over.signal.aborted || this.#killing !== undefined) return;
    const sinceAcceptedMs = Math.max(waitedMs, clock.nowMs() - this.#acceptedAtMs);
    const isFrozen = isHeld(this.#own);
    const { room } = this.#eviction;
    const isOutOfTime = room?.hold() && room.step() === 'kill';
    // Kill again if the kubelet has restarted a container before it saw the deletion.
    const because =
      this.#killed?.because ??
      killReason({ ...this.#eviction, sinceAcceptedMs, isFrozen, isOutOfTime }, this.#trend);
    if (because === undefined) return;
    if (!freezer.isRunning(this.#eviction)) {
      if (this.#killed !== undefined) this.#emptiedAtMs ??= clock.nowMs();
      this.#thaw();
      return;
    }
    this.#killing = this.#kill({ because, graceMs: isFrozen ? 0 : sinceAcceptedMs }).finally(() => {
      this.#killing = undefined;
    });
  }

  async #kill(killed: Kill): Promise<void> {
    const { clock, freezer } = this.#deps;
    const failure = await freezer.kill(this.#eviction);
    // Thaw the pod even though its containers were killed: the runtime cannot clean up a frozen sandbox.
    this.#own?.abort();
    if (failure === undefined) {
      this.#killed ??= killed;
      const endMs = clock.nowMs() + EXIT_WITHIN_MS;
      while (!this.#hasExited() && clock.nowMs() < endMs && !this.#over.signal.aborted) {
        await clock.sleep(WATCH_INTERVAL_MS, this.#over.signal);
      }
    } else {
      this.#failures.add(`it was not killed: ${failure}`);
    }
    this.#others?.abort();
  }

  #hasExited(): boolean {
    if (this.#deps.freezer.isRunning(this.#eviction)) return false;
    this.#emptiedAtMs ??= this.#deps.clock.nowMs();
    this.#deps.wake();
    return true;
  }
}

function isHeld(hold: AbortController | undefined): boolean {
  return hold?.signal.aborted === false;
}
