// Freezes, thaws and kills pods as decide/eviction/freezing/freeze-and-kill.ts has decided, and records what was really done.

import { childController, finishesWithin } from '#agent/deadline.ts';
import { podKey } from '#agent/decide/eviction/state/state.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import type { EvictionOrder, FreezeReport, Kill } from '#agent/model/eviction.ts';
import type { Victim } from '#agent/model/freezing.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Clock, Freezer, NodeReader, PodWithCgroup } from '#agent/ports.ts';

/**
 * How long a tick waits for a freeze, which has to be recorded on disk first. After this time the eviction request is sent anyway,
 * and the freeze takes effect later.
 */
const RECORD_WITHIN_MS = 100;

export interface FreezeExecutorDependencies {
  readonly freezer: Freezer;
  readonly clock: Clock;
  /** Aborted on shutdown, which thaws every pod. */
  readonly signal: AbortSignal;
}

/** The freezes and the kill that have been carried out for one victim. */
interface ActionsTaken {
  readonly target: PodWithCgroup;
  /** By `podKey`. */
  readonly frozen: Map<string, Frozen>;
  readonly failures: Set<string>;
  killed?: Kill;
  isKilling?: boolean;
}

interface Frozen {
  readonly pod: Pod;
  /** Aborting it thaws the pod. */
  hold?: AbortController;
  hasFailed?: true;
  /** The total duration of the pod's finished freezes; absent if none took effect. */
  frozenMs?: number;
  frozenSinceMs?: number;
}

export class FreezeExecutor {
  readonly #deps: FreezeExecutorDependencies;
  readonly #actions = new WeakMap<EvictionOrder, ActionsTaken>();
  #holds: readonly AbortController[] = [];
  #timer: AbortController | undefined;

  constructor(deps: FreezeExecutorDependencies) {
    this.#deps = deps;
  }

  /**
   * Starts each victim's planned freezes and kill, and thaws all other pods, synchronously. The promise resolves once the new
   * freezes have taken effect, or after RECORD_WITHIN_MS.
   */
  async match(victims: readonly Victim[], reader: NodeReader): Promise<void> {
    const { freezer, clock } = this.#deps;
    const freezing: Promise<void>[] = [];
    const holds = victims.flatMap((victim) => {
      const actions = this.#actionsOf(victim);
      if (victim.kill !== undefined) void this.#kill(actions, victim.kill);
      return (victim.freeze?.pods ?? []).flatMap((pod) => {
        const frozen = actions.frozen.get(podKey(pod)) ?? { pod };
        actions.frozen.set(podKey(pod), frozen);
        if (frozen.hold?.signal.aborted !== false) freezing.push(this.#freeze(frozen, actions, reader));
        return frozen.hold ?? [];
      });
    });
    // Thaw last, so that a pod that is now frozen for another victim does not run in between.
    for (const hold of this.#holds) if (!holds.includes(hold)) hold.abort();
    this.#holds = holds;
    freezer.repair();
    this.#thawAt(Math.min(...victims.map(({ freeze }) => freeze?.untilMs ?? Infinity)));
    if (freezing.length > 0) await finishesWithin(Promise.all(freezing), RECORD_WITHIN_MS, clock);
  }

  /** Thaws every pod, synchronously. The next tick refreezes the pods that have freeze time left. */
  thaw(): void {
    for (const hold of this.#holds) hold.abort();
  }

  whyNotFrozen(pod: Pod, { order }: Victim): 'failed' | 'unwritten' | undefined {
    const { hasFailed, hold, frozenSinceMs } = this.#actions.get(order)?.frozen.get(podKey(pod)) ?? {};
    if (hasFailed === true) return 'failed';
    return hold?.signal.aborted === false && frozenSinceMs === undefined ? 'unwritten' : undefined;
  }

  /** Whether the containers of a victim have exited. */
  hasExited(order: EvictionOrder): boolean {
    const actions = this.#actions.get(order);
    return actions !== undefined && !this.#deps.freezer.isRunning(actions.target);
  }

  hasKilled(order: EvictionOrder): boolean {
    return this.#actions.get(order)?.killed !== undefined;
  }

  /** The freezes and the kill for this eviction so far; undefined if freezing and killing never applied to it. */
  report(order: EvictionOrder): FreezeReport | undefined {
    const actions = this.#actions.get(order);
    if (actions === undefined) return undefined;
    const nowMs = this.#deps.clock.nowMs();
    const frozen = [...actions.frozen.values()].flatMap(({ pod, frozenMs, frozenSinceMs = nowMs }) =>
      frozenMs === undefined ? [] : { pod, frozenMs: frozenMs + nowMs - frozenSinceMs },
    );
    const own = frozen.find(({ pod }) => podKey(pod) === podKey(order.pod));
    const alsoFrozen = frozen.filter((one) => one !== own);
    return { frozenMs: own?.frozenMs, killed: actions.killed, alsoFrozen, failures: [...actions.failures] };
  }

  #actionsOf({ order, place }: Victim): ActionsTaken {
    const actions = this.#actions.get(order) ?? {
      target: { pod: order.pod, place },
      frozen: new Map(),
      failures: new Set(),
    };
    this.#actions.set(order, actions);
    return actions;
  }

  /** Sets the timer that ends a freeze on time even if no tick comes. */
  #thawAt(atMs: number): void {
    const { clock, signal } = this.#deps;
    this.#timer?.abort();
    if (atMs === Infinity) return;
    const timer = childController(signal);
    this.#timer = timer;
    void clock.sleep(Math.max(0, atMs - clock.nowMs()), timer.signal).then(() => {
      if (!timer.signal.aborted) this.thaw();
    });
  }

  async #freeze(frozen: Frozen, { target, failures }: ActionsTaken, reader: NodeReader): Promise<void> {
    const { freezer, clock, signal } = this.#deps;
    const { pod } = frozen;
    const isOwn = podKey(pod) === podKey(target.pod);
    const place = isOwn ? target.place : reader.placeOf(pod);
    const hold = childController(signal);
    frozen.hold = hold;
    const failure = place ? await freezer.freeze({ pod, place }, hold.signal) : 'it has no cgroup';
    if (failure !== undefined) failures.add(`${isOwn ? 'it' : podName(pod)} was not frozen: ${failure}`);
    if (hold.signal.aborted) return;
    if (failure !== undefined) {
      frozen.hasFailed = true;
      hold.abort();
      return;
    }
    const [beforeMs, sinceMs] = [frozen.frozenMs ?? 0, clock.nowMs()];
    Object.assign(frozen, { frozenMs: beforeMs, frozenSinceMs: sinceMs });
    hold.signal.addEventListener('abort', () => {
      Object.assign(frozen, { frozenMs: beforeMs + clock.nowMs() - sinceMs, frozenSinceMs: undefined });
    });
  }

  async #kill(actions: ActionsTaken, { because, graceMs }: Kill): Promise<void> {
    const { freezer, signal } = this.#deps;
    if (actions.isKilling === true || signal.aborted || !freezer.isRunning(actions.target)) return;
    actions.isKilling = true;
    const failure = await freezer.kill(actions.target);
    actions.isKilling = false;
    if (failure === undefined) actions.killed ??= { because, graceMs };
    else actions.failures.add(`it was not killed: ${failure}`);
  }
}
