import { childController, finishesWithin, timedController } from '#agent/deadline.ts';
import {
  EXIT_WITHIN_MS,
  killDueAfterMs,
  killReason,
  leaksAlongside,
  mustFreezeCause,
  wouldRunOut,
} from '#agent/decide/eviction/grace.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { bytesLeft, type MemoryTrend } from '#agent/decide/signals/memory-trend.ts';
import type { Enforced, Kill } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Clock, Freezer, PlacedPod } from '#agent/ports.ts';
import type { Signal } from '#config/signal.ts';

/**
 * The longest freeze of the evicted pod or the one that it makes room for, and of other leaking pods. Both are short, so that a
 * pod that is thawed again has not lost a leader-election lease or been restarted meanwhile.
 */
const MAX_FREEZE_MS = { victim: 5000, others: 3000 } as const;
/**
 * How long the eviction request waits for the pod to be frozen. Freezing can be slow, because it is recorded on disk first. After
 * this time the request is sent, and the freeze takes effect later.
 */
const RECORD_WITHIN_MS = 100;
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
  /** The growing pod that this one makes room for. */
  readonly cause: (PlacedPod & { readonly bytesPerMs: number }) | undefined;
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
 * eviction request, or the pod that it makes room for until the memory is back. It kills the containers when it can wait no
 * longer, but never before the API server shows the pod as terminating. The rules are in decide/eviction/grace.ts.
 */
export class Enforcement {
  readonly #eviction: EnforcedEviction;
  readonly #deps: EnforcementDependencies;
  readonly #over: AbortController;
  /** Aborting these thaws the evicted pod, the pod that it makes room for, and the other leaking pods. */
  #own: AbortController | undefined;
  #cause: AbortController | undefined;
  #others: AbortController | undefined;
  #frozenAtMs = 0;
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
    return isHeld(this.#own) || isHeld(this.#cause);
  }

  /** When the containers that nodeqos killed or waited for were first seen to have exited; undefined until then. */
  get emptiedAtMs(): number | undefined {
    return this.#emptiedAtMs;
  }

  /** Freezes or kills the pod if the trend requires it, or thaws it if `isAllowed` is false. Waits only briefly for a freeze. */
  async review(trend: MemoryTrend, isAllowed: boolean): Promise<void> {
    this.#trend = trend;
    this.#isAllowed = isAllowed;
    if (!isAllowed) this.thaw();
    else if (this.#needsFreeze() && !this.isOver && this.#eviction.takeFreeze())
      await finishesWithin(this.#freeze(), RECORD_WITHIN_MS, this.#deps.clock);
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

  /** Thaws every pod that this eviction froze, synchronously. */
  thaw(): void {
    this.#own?.abort();
    this.#cause?.abort();
    this.#others?.abort();
  }

  /** Thaws the pods that this eviction froze, and returns what was frozen and killed. */
  async end(): Promise<Enforced> {
    this.#over.abort();
    await this.#killing;
    const msOf = ({ sinceMs, untilMs = this.#deps.clock.nowMs() }: Freeze): number => untilMs - sinceMs;
    const own = this.#freezes.find(({ pod }) => pod === this.#eviction.pod);
    const others = this.#freezes.filter((one) => one !== own);
    return {
      frozenMs: own && msOf(own),
      killed: this.#killed,
      alsoFrozen: others.map((one) => ({ pod: one.pod, frozenMs: msOf(one) })),
      failures: [...this.#failures],
    };
  }

  #needsFreeze(): boolean {
    const { signal, isSteady, isSlow, cause } = this.#eviction;
    if (cause === undefined)
      return this.#acceptedAtMs === undefined && !isSteady && wouldRunOut(this.#trend, signal, 0, isSlow);
    return (
      mustFreezeCause(cause.bytesPerMs, this.#trend, signal) && this.#deps.freezer.isRunning(this.#eviction)
    );
  }

  async #freeze(): Promise<void> {
    const { isSteady, cause, next } = this.#eviction;
    const others = this.#holdFor(MAX_FREEZE_MS.others);
    this.#others = others;
    this.#frozenAtMs = this.#deps.clock.nowMs();
    const freezes: Promise<void>[] = [];
    if (cause !== undefined) {
      this.#cause = this.#holdFor(MAX_FREEZE_MS.victim);
      freezes.push(this.#hold(cause, this.#cause, podName(cause.pod)));
      void this.#awaitRoom(this.#cause.signal);
    }
    if (!isSteady) {
      this.#own = this.#holdFor(MAX_FREEZE_MS.victim);
      freezes.push(this.#hold(this.#eviction, this.#own, 'it'));
    }
    for (const pod of next.growing) this.#freezeOther(pod, others.signal);
    await Promise.all(freezes);
    if (this.holdsGrowth) void this.#freezeOtherLeakers(others.signal);
  }

  /** A pod whose freeze has failed keeps running, so the trend decides whether there is time for SIGTERM. */
  async #hold(target: PlacedPod, hold: AbortController, name: string): Promise<void> {
    const failure = await this.#freezeUntil(target, hold.signal);
    if (failure === undefined) return;
    hold.abort();
    this.#failures.add(`${name} was not frozen: ${failure}`);
  }

  /** Thaws the cause as soon as the evicted pod's containers have exited, and kills them if that takes too long. */
  async #awaitRoom(release: AbortSignal): Promise<void> {
    for (;;) {
      await this.#deps.clock.sleep(WATCH_INTERVAL_MS, release);
      if (release.aborted) return;
      if (this.#acceptedAtMs !== undefined && this.#hasExited()) this.thaw();
      else this.#killIfDue();
    }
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
    const thawsInMs = this.#frozenAtMs + MAX_FREEZE_MS.victim - clock.nowMs();
    const frozenCause = isHeld(this.#cause) ? { sinceMs: this.#frozenAtMs, thawsInMs } : undefined;
    // Kill again if the kubelet has restarted a container before it saw the deletion.
    const because =
      this.#killed?.because ??
      killReason({ ...this.#eviction, sinceAcceptedMs, isFrozen, frozenCause }, this.#trend);
    if (because === undefined) return;
    if (!freezer.isRunning(this.#eviction)) {
      if (this.#killed !== undefined) this.#emptiedAtMs ??= clock.nowMs();
      this.thaw();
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
      this.#cause?.abort();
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
