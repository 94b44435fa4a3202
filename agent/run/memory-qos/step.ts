import type { MemoryLeft } from '#agent/decide/memory-qos/spare.ts';
import type { TickIntervals } from '#agent/decide/pacing/tick-interval.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { MemoryQosStats } from '#agent/model/tick.ts';
import type { Clock } from '#agent/ports.ts';
import type { MemoryQosReconciler } from './reconciler.ts';

/** The longest pause after a slow reconciliation. */
const MAX_PAUSE_MS = 1000;

interface MemoryQosInput {
  readonly atMs: number;
  /**
   * The node's pods. Undefined means that there is no list, and nothing is reconciled; an empty list means that the node has no
   * pods.
   */
  readonly pods: readonly Pod[] | undefined;
  readonly left?: MemoryLeft;
  /** Whether some running pods are missing from `pods`. */
  readonly isListIncomplete: boolean;
  /** Whether to put off a reconciliation for which only the interval is the reason. */
  readonly isHurried?: boolean;
}

/**
 * The part of a tick that runs the reconciler: once per interval, and sooner if the pods change, another writer
 * changes a value, or memory.min pins more page cache than the node can spare. The extra ticks during a memory
 * shortage otherwise skip it, to save CPU.
 */
export class MemoryQosStep {
  readonly #clock: Clock;
  /** The reconciler in force; undefined while Memory QoS is turned off. */
  #reconciler: MemoryQosReconciler | undefined;
  /** The last reconciler, kept after Memory QoS is turned off because its writes in flight still have to be recorded. */
  #turnedOff: MemoryQosReconciler | undefined;
  #lastPass: MemoryQosInput | undefined;
  #pausedUntilMs = 0;
  #stats: MemoryQosStats | undefined;

  constructor(clock: Clock, reconciler: MemoryQosReconciler | undefined) {
    this.#clock = clock;
    this.#reconciler = reconciler;
  }

  /** The result of the last reconciliation; undefined while Memory QoS is turned off or there is no pod list. */
  get stats(): MemoryQosStats | undefined {
    return this.#stats;
  }

  /** Takes the reconciler of a new configuration, and runs it in the next tick. */
  use(reconciler: MemoryQosReconciler | undefined): void {
    this.#turnedOff = reconciler === undefined ? (this.#reconciler ?? this.#turnedOff) : undefined;
    this.#turnedOff?.halt();
    this.#reconciler = reconciler;
    this.#lastPass = undefined;
  }

  async run(input: MemoryQosInput, intervals: TickIntervals): Promise<void> {
    const { atMs, pods, left, isListIncomplete } = input;
    const reconciler = this.#reconciler;
    if (reconciler === undefined || pods === undefined) {
      reconciler?.halt();
      await this.#turnedOff?.settle(atMs);
      this.#stats = undefined;
      return;
    }
    if (!this.#isDue(reconciler, input, intervals)) return;
    this.#lastPass = input;
    const startedMs = this.#clock.nowMs();
    this.#stats = await reconciler.reconcile(pods, atMs, left, isListIncomplete);
    const endedMs = this.#clock.nowMs();
    // Pause the reconciler for as long as it just took, up to MAX_PAUSE_MS, so that it cannot slow down every tick. Do not pause
    // if writes are waiting.
    const { write, inFlight, leftAlone } = this.#stats;
    const hasBacklog = reconciler.hasStartedWrites && write > inFlight + leftAlone;
    this.#pausedUntilMs = hasBacklog ? 0 : endedMs + Math.min(endedMs - startedMs, MAX_PAUSE_MS);
  }

  /** When this step needs an extra tick: at the end of the reconciler's pause if the pods have changed, and otherwise never. */
  nextAtMs(pods: readonly Pod[] | undefined): number {
    return this.#stats !== undefined && pods !== this.#lastPass?.pods ? this.#pausedUntilMs : Infinity;
  }

  /** Resolves when all writes have finished and their outcomes are recorded. */
  async idle(): Promise<void> {
    await (this.#reconciler ?? this.#turnedOff)?.idle(this.#clock.nowMs());
  }

  /** Repeats the last reconciliation until no further write can be started. */
  async writeAll(): Promise<void> {
    const reconciler = this.#reconciler;
    const { pods, left, isListIncomplete } = this.#lastPass ?? {};
    while (pods !== undefined && reconciler?.hasStartedWrites === true) {
      const atMs = this.#clock.nowMs();
      await reconciler.idle(atMs);
      this.#stats = await reconciler.reconcile(pods, atMs, left, isListIncomplete);
    }
  }

  #isDue(
    reconciler: MemoryQosReconciler,
    { atMs, pods, left, isHurried = false }: MemoryQosInput,
    { intervalMs }: TickIntervals,
  ): boolean {
    const last = this.#lastPass;
    if (last === undefined || reconciler.needsUrgentLowering(left?.spareBytes)) return true;
    if (atMs < this.#pausedUntilMs) return false;
    // Accept 90% of the interval, because a timer can fire a little early.
    const isRoutineDue = !isHurried && atMs - last.atMs >= intervalMs * 0.9;
    return isRoutineDue || pods !== last.pods || reconciler.hasDrift;
  }
}
