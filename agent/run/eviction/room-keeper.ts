// Freezes and thaws the causes for which room is being made. decide/eviction/protect/room.ts says when.

import { finishesWithin, timedController } from '#agent/deadline.ts';
import { MAX_FREEZE_MS } from '#agent/decide/eviction/grace.ts';
import { frozenSoFarMs } from '#agent/decide/eviction/protect/room.ts';
import { podKey } from '#agent/decide/eviction/state/state.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import type { Enforced } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Room, RoomStep } from '#agent/model/room.ts';
import type { Clock, Freezer, NodeReader } from '#agent/ports.ts';

/**
 * How long the eviction request waits for a pod to be frozen. Freezing can be slow, because it is recorded on disk first. After
 * this time the request is sent, and the freeze takes effect later.
 */
export const RECORD_WITHIN_MS = 100;

interface RoomKeeperDependencies {
  readonly freezer?: Freezer;
  readonly clock: Clock;
  /** Aborted on shutdown. */
  readonly signal: AbortSignal;
}

/** A room as the eviction of one victim sees it. */
export interface RoomView {
  step(): RoomStep;
  /** While the cause is frozen or about to be, a signal that aborts at its thaw. */
  hold(): AbortSignal | undefined;
  /** What was done to the cause since this view was made. */
  report(): Pick<Enforced, 'alsoFrozen' | 'failures'>;
}

/** The freezes of one cause. */
interface Kept {
  step: RoomStep;
  hold?: AbortController;
  failure?: string;
  frozenMs: number;
  frozenSinceMs?: number;
}

export class RoomKeeper {
  readonly #deps: RoomKeeperDependencies;
  /** By the cause's `podKey`. */
  readonly #kept = new Map<string, Kept>();

  constructor(deps: RoomKeeperDependencies) {
    this.#deps = deps;
  }

  /** False without a freezer, and once a freeze of this cause has failed. */
  canFreeze(cause: string): boolean {
    return this.#deps.freezer !== undefined && this.#kept.get(cause)?.failure === undefined;
  }

  /** Makes the node match the rooms. Resolves once new freezes have taken effect, or after a short timeout. */
  async follow(rooms: readonly Room[], pods: readonly Pod[], reader: NodeReader): Promise<void> {
    for (const [cause, kept] of this.#kept) {
      if (rooms.some((room) => room.cause === cause)) continue;
      kept.step = 'end';
      kept.hold?.abort();
      this.#kept.delete(cause);
    }
    const freezes = rooms.flatMap((room) => {
      const kept = this.#keptOf(room.cause);
      kept.step = room.step;
      if (room.frozenSinceMs === undefined) kept.hold?.abort();
      if (room.frozenSinceMs === undefined || kept.hold?.signal.aborted === false) return [];
      const pod = pods.find((one) => podKey(one) === room.cause);
      return pod === undefined ? [] : this.#freeze(room, kept, pod, reader);
    });
    if (freezes.length > 0) await finishesWithin(Promise.all(freezes), RECORD_WITHIN_MS, this.#deps.clock);
  }

  viewOf(cause: Pod): RoomView {
    const kept = this.#keptOf(podKey(cause));
    const frozenMs = (): number => {
      const nowMs = this.#deps.clock.nowMs();
      return kept.frozenMs + nowMs - (kept.frozenSinceMs ?? nowMs);
    };
    const beforeMs = frozenMs();
    return {
      step: () => kept.step,
      hold: () => (kept.hold?.signal.aborted === false ? kept.hold.signal : undefined),
      report: () => ({
        alsoFrozen: frozenMs() > beforeMs ? [{ pod: cause, frozenMs: frozenMs() - beforeMs }] : [],
        failures: kept.failure === undefined ? [] : [`${podName(cause)} was not frozen: ${kept.failure}`],
      }),
    };
  }

  /** Thaws every cause, synchronously. The next tick freezes it again if its room still says so. */
  thaw(): void {
    for (const { hold } of this.#kept.values()) hold?.abort();
  }

  #keptOf(cause: string): Kept {
    const kept = this.#kept.get(cause) ?? { step: 'ask', frozenMs: 0 };
    this.#kept.set(cause, kept);
    return kept;
  }

  async #freeze(room: Room, kept: Kept, pod: Pod, reader: NodeReader): Promise<void> {
    const { freezer, clock, signal } = this.#deps;
    const place = reader.placeOf(pod);
    // The timer keeps the bound even if no tick comes.
    const ms = MAX_FREEZE_MS - frozenSoFarMs(room, clock.nowMs());
    if (freezer === undefined || ms <= 0) return;
    const hold = timedController({ clock, ms, parent: signal });
    kept.hold = hold;
    const failure = place ? await freezer.freeze({ pod, place }, hold.signal) : 'it has no cgroup';
    if (hold.signal.aborted) return;
    if (failure !== undefined) {
      kept.failure = failure;
      hold.abort();
      return;
    }
    const sinceMs = clock.nowMs();
    kept.frozenSinceMs = sinceMs;
    hold.signal.addEventListener('abort', () => {
      kept.frozenMs += clock.nowMs() - sinceMs;
      kept.frozenSinceMs = undefined;
    });
  }
}
