import { childController, finishesWithin, timedController } from '#agent/deadline.ts';
import { killDueAfterMs, killReason, leaksAlongside, wouldRunOut } from '#agent/decide/eviction/grace.ts';
import { bytesLeft, type MemoryTrend } from '#agent/decide/signals/memory-trend.ts';
import type { Enforced, Kill } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Clock, Freezer, PlacedPod } from '#agent/ports.ts';
import type { Signal } from '#config/signal.ts';

/**
 * The longest freeze of the evicted pod and of other leaking pods. Both are short, so that a pod that is thawed again has not
 * lost a leader-election lease or been restarted meanwhile.
 */
const MAX_FREEZE_MS = { victim: 5000, others: 3000 } as const;
/**
 * How long the eviction request waits for the pod to be frozen. Freezing can be slow, because it is recorded on disk first. After
 * this time the request is sent, and the freeze takes effect later.
 */
const RECORD_WITHIN_MS = 100;
/** How often to check whether other pods are growing, and whether killed containers have exited. */
const WATCH_INTERVAL_MS = 20;
/** How long killed containers may take to exit before other leakers are thawed regardless. */
const EXIT_WITHIN_MS = 1000;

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
  readonly next: NextInLine;
  /** Asks for permission to freeze the pod. Returns true at most once per pod and memory shortage. */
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
  /** Aborting `#own` thaws the evicted pod, and aborting `#others` thaws the other leaking pods. */
  #own: AbortController | undefined;
  #others: AbortController | undefined;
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

  /** True from the decision to freeze the pod until the thaw, even if the freeze has failed or has not taken effect yet. */
  get isFrozen(): boolean {
    return this.#own?.signal.aborted === false;
  }

  /** When the containers that nodeqos killed were first seen to have exited; undefined until then. */
  get emptiedAtMs(): number | undefined {
    return this.#emptiedAtMs;
  }

  /** Freezes or kills the pod if the trend requires it, or thaws it if `isAllowed` is false. Waits only briefly for a freeze. */
  async review(trend: MemoryTrend, isAllowed: boolean): Promise<void> {
    this.#trend = trend;
    this.#isAllowed = isAllowed;
    if (!isAllowed) this.thaw();
    else if (this.#acceptedAtMs !== undefined) this.#killIfDue();
    else if (
      wouldRunOut(trend, this.#eviction.signal, 0, this.#eviction.isSlow) &&
      !this.#over.signal.aborted &&
      this.#eviction.takeFreeze()
    )
      await finishesWithin(this.#freeze(), RECORD_WITHIN_MS, this.#deps.clock);
  }

  /**
   * While the pod is frozen, checks the pod list for its deletion, which can show there before a busy API server answers the
   * eviction request.
   */
  listed(pods: readonly Pod[]): void {
    const { uid } = this.#eviction.pod;
    if (!this.isFrozen || this.#acceptedAtMs !== undefined) return;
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

  /** Thaws the victim and the other leakers, synchronously. */
  thaw(): void {
    this.#own?.abort();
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

  async #freeze(): Promise<void> {
    const [own, others] = [this.#holdFor(MAX_FREEZE_MS.victim), this.#holdFor(MAX_FREEZE_MS.others)];
    [this.#own, this.#others] = [own, others];
    const frozen = this.#freezeUntil(this.#eviction, own.signal);
    for (const pod of this.#eviction.next.growing) this.#freezeOther(pod, others.signal);
    const failure = await frozen;
    if (failure === undefined) void this.#freezeOtherLeakers(others.signal);
    else this.#failures.add(`it was not frozen: ${failure}`);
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
    const { isFrozen } = this;
    // Kill again if the kubelet has restarted a container before it saw the deletion.
    const because =
      this.#killed?.because ?? killReason({ ...this.#eviction, sinceAcceptedMs, isFrozen }, this.#trend);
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
    }
    this.thaw();
  }

  #hasExited(): boolean {
    if (this.#deps.freezer.isRunning(this.#eviction)) return false;
    this.#emptiedAtMs ??= this.#deps.clock.nowMs();
    this.#deps.wake();
    return true;
  }
}
