import { hardMemorySignal, isHardMemory } from '#agent/decide/eviction/grace.ts';
import { podKey, usageOf } from '#agent/decide/eviction/state/state.ts';
import { countedMemoryBytes } from '#agent/decide/signals/accounting.ts';
import type { MemoryTrend } from '#agent/decide/signals/memory-trend.ts';
import type { EvictionOrder, ThresholdStatus } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { CgroupIdentity, Evictor, Freezer, NodeReader, PlacedPod } from '#agent/ports.ts';
import { Enforcement, type EnforcementDependencies, type NextInLine } from './enforcement.ts';
import type { RoomView } from './room-keeper.ts';
import type { EvictionRules } from './rules.ts';

/**
 * A memory shortage counts as over only after this long without pressure or evictions. A shorter recovery may only mean that the
 * leaking pod was frozen.
 */
const SHORTAGE_OVER_AFTER_MS = 30_000;

export interface EnforcementsDependencies extends Omit<EnforcementDependencies, 'freezer'> {
  /** Without a freezer, nothing is frozen or killed. */
  readonly freezer?: Freezer;
}

export interface EnforcementTick {
  readonly trend: MemoryTrend;
  readonly pods: readonly Pod[];
  readonly reader: NodeReader;
  readonly rules: EvictionRules;
  readonly stopFile: string | undefined;
  /** Whether room is being made for this pod. Only its room may freeze it then. */
  hasRoom(pod: Pod): boolean;
}

interface Candidate {
  readonly order: EvictionOrder;
  readonly evictor: Evictor;
  readonly place: CgroupIdentity | undefined;
  readonly room?: RoomView;
}

/** Tracks the evictions that may freeze and kill, and makes sure that a victim is frozen at most once per shortage. */
export class Enforcements {
  readonly #deps: EnforcementsDependencies;
  readonly #running = new Set<Enforcement>();
  readonly #frozenOnce = new Set<string>();
  #shortAtMs = Number.NEGATIVE_INFINITY;
  #tick: EnforcementTick | undefined;

  constructor(deps: EnforcementsDependencies) {
    this.#deps = deps;
  }

  /** Passes the readings of a new tick to every enforcement in progress. */
  review(tick: EnforcementTick): void {
    this.#tick = tick;
    this.#deps.freezer?.refreeze();
    for (const enforcement of this.#running) {
      if (enforcement.isOver) this.#running.delete(enforcement);
      else void enforcement.review(tick.trend, isAllowed(tick));
      enforcement.listed(tick.pods);
    }
  }

  /** Call when a room has changed, so that its victims are frozen or killed at once. */
  reviewAgain(): void {
    if (this.#tick !== undefined) this.review(this.#tick);
  }

  /** Notes whether the shortage continues. Once it is over, pods may be frozen again. */
  follow(thresholds: readonly ThresholdStatus[]): void {
    const nowMs = this.#deps.clock.nowMs();
    const isShort = thresholds.some(
      ({ threshold, met, isDeferred }) => isHardMemory(threshold) && (met === true || isDeferred === true),
    );
    if (isShort || this.#running.size > 0) this.#shortAtMs = nowMs;
    else if (nowMs - this.#shortAtMs >= SHORTAGE_OVER_AFTER_MS) this.#frozenOnce.clear();
  }

  /**
   * Starts watching an eviction in order to freeze or kill its pod if needed; undefined if that is not allowed. `frozen` resolves
   * once any freeze has taken effect, or after a short timeout.
   */
  begin(
    { order, evictor, place, room }: Candidate,
    isResumed = false,
  ): { readonly enforcement: Enforcement; readonly frozen: Promise<void> } | undefined {
    const { freezer } = this.#deps;
    const tick = this.#tick;
    const signal = hardMemorySignal(order.cause);
    if (freezer === undefined || tick === undefined || !isAllowed(tick)) return undefined;
    if (evictor.name !== 'api' || signal === undefined || place === undefined) return undefined;
    const { pod } = order;
    const key = podKey(pod);
    const takeFreeze = (): boolean => !this.#frozenOnce.has(key) && this.#frozenOnce.add(key).has(key);
    const enforcement = new Enforcement(
      {
        pod,
        place,
        signal,
        takeFreeze,
        isSlow: order.isSlow,
        isSteady: order.isSteady === true,
        room,
        // A resumed eviction's pod is terminating because of that eviction, so it has no earlier grace period to cut short.
        cutsGrace: pod.terminating && !isResumed,
        next: this.#nextInLine(order, tick),
      },
      { ...this.#deps, freezer },
    );
    this.#running.add(enforcement);
    return { enforcement, frozen: enforcement.review(tick.trend, true) };
  }

  /** Thaws every frozen pod, synchronously. */
  thaw(): void {
    for (const enforcement of this.#running) enforcement.pause();
  }

  /**
   * The pods that could be evicted after the victim: those in the ranking that are evictable, exceed their requests, and have not
   * been frozen as victims in this shortage.
   */
  #nextInLine(
    { pod: victim, candidates, alsoGrowing = [] }: EvictionOrder,
    tick: EnforcementTick,
  ): NextInLine {
    const { reader, rules } = tick;
    const keys = new Set(
      candidates.flatMap(({ uid, evictable, overRequest }) =>
        evictable && overRequest !== null && overRequest > 0n && uid !== victim.uid ? [uid] : [],
      ),
    );
    const pods = tick.pods.filter(
      (pod) => keys.has(podKey(pod)) && !this.#frozenOnce.has(podKey(pod)) && !tick.hasRoom(pod),
    );
    return {
      pods,
      growing: pods.filter((pod) => alsoGrowing.map(podKey).includes(podKey(pod))),
      placed: (pod) => placed(pod, reader),
      usedBytes: () => {
        const usage = reader.usage(pods, 'memory');
        return new Map(
          pods.flatMap((pod) => {
            const bytes = countedMemoryBytes(usageOf(pod, usage) ?? {}, rules.policy.accounting);
            return bytes === undefined ? [] : [[pod, bytes] as const];
          }),
        );
      },
    };
  }
}

export function isAllowed({ rules, stopFile }: Pick<EnforcementTick, 'rules' | 'stopFile'>): boolean {
  return rules.mayKill === true && stopFile === undefined;
}

function placed(pod: Pod, reader: NodeReader): PlacedPod | undefined {
  const place = reader.placeOf(pod);
  return place && { pod, place };
}
