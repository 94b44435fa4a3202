import { childController } from '#agent/deadline.ts';
import {
  type CgroupCache,
  type FreeMemory,
  isLacking,
  lookIntervalMs,
  MIN_LOOK_INTERVAL_MS,
  type ReclaimRequest,
  reclaimToKeepFree,
} from '#agent/decide/memory-qos/keep-free.ts';
import type { KeepFree } from '#agent/decide/memory-qos/lru-leak.ts';
import type { AgentMode, KeepFreeEvent } from '#agent/model/agent-event.ts';
import type { KeepFreeStats } from '#agent/model/tick.ts';
import type { Clock } from '#agent/ports.ts';
import type { ReclaimResult } from '#cgroup/disk/reclaim-file.ts';
import { least, sumOf } from '#config/numbers/bytes.ts';
import type { EventReporter } from '../event-reporter.ts';

const REMEDY = 'let the agent write that file, or set memoryQos.keepFree: 0';

export interface KeeperDependencies {
  readonly clock: Clock;
  readonly reporter: Pick<EventReporter, 'event' | 'reportFailure'>;
  /** Aborted on shutdown. */
  readonly signal: AbortSignal;
  /** What the settings and the machine in force call for. */
  rules(): { readonly mode: AgentMode; readonly keepFree: KeepFree };
  readonly reader: {
    memory(atMs: number): FreeMemory | undefined;
    cgroups(atMs: number): readonly CgroupCache[];
    lowEvents(cgroup: string): bigint | undefined;
    forget(cgroup: string): void;
  };
  /** One write to memory.reclaim, on a thread of the pool. */
  reclaim(request: ReclaimRequest): Promise<ReclaimResult>;
  /** Whether relief or the ladder is writing. The pool has one thread for them and for this (mitigation/write-queue.ts). */
  mustYield(): boolean;
}

/** Keeps memory free between ticks, as decide/memory-qos/keep-free.ts says. No tick waits for its writes. */
export class FreeMemoryKeeper {
  readonly #deps: KeeperDependencies;
  #state: KeepFreeEvent['state'] = 'stopped';
  /** How much the settings ask to keep free; undefined unless the agent enforces that. */
  #keepFreeBytes: bigint | undefined;
  /** How much of that the unprotected page cache allowed at the last look. */
  #goalBytes = 0n;
  /** Until the next tick, the cgroups are read again only if free memory falls below this. */
  #enoughBytes = 0n;
  #reclaimedBytes = 0n;
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  #isWriting = false;
  /** Ends the looks that the last tick has started. */
  #looks: AbortController | undefined;
  /** The cgroups that are not asked again before the next tick. */
  readonly #paused = new Set<string>();
  /** Why the last write to a cgroup's memory.reclaim has failed, by cgroup. */
  readonly #failures = new Map<string, string>();
  #bug: { readonly error: unknown } | undefined;

  constructor(deps: KeeperDependencies) {
    this.#deps = deps;
  }

  get stats(): KeepFreeStats {
    const keptBytes = this.#keepFreeBytes === undefined ? undefined : this.#goalBytes;
    return { keptBytes, reclaimedBytes: this.#reclaimedBytes };
  }

  /** Takes over the rules in force, and looks at free memory. Rethrows if a look threw, which only a bug can cause. */
  async tick(): Promise<void> {
    if (this.#bug !== undefined) throw this.#bug.error;
    const { mode, keepFree } = this.#deps.rules();
    const bytes = keepFree.because === undefined ? keepFree.bytes : undefined;
    const hasKept = this.#keepFreeBytes !== undefined;
    this.#keepFreeBytes = mode === 'enforce' ? bytes : undefined;
    this.#enoughBytes = bytes ?? 0n;
    this.#paused.clear();
    // The first look waits for a tick, by which time the protection has been written.
    if (hasKept) this.#restartLooks();
    else this.#goalBytes = bytes ?? 0n;
    const state = bytes === undefined ? 'stopped' : mode === 'enforce' ? 'started' : 'wanted';
    if (state === this.#state) return;
    this.#state = state;
    await this.#deps.reporter.event({ kind: 'keep-free', state, bytes, because: keepFree.because });
    for (const cgroup of this.#failures.keys()) this.#noteFailure(cgroup, undefined);
  }

  #restartLooks(): void {
    const { clock, signal } = this.#deps;
    if (this.#isWriting || clock.nowMs() - this.#lookedAtMs < MIN_LOOK_INTERVAL_MS) return;
    this.#looks?.abort();
    this.#looks = childController(signal);
    this.#lookRepeatedly(this.#looks.signal).catch((error: unknown) => {
      this.#bug = { error };
    });
  }

  async #lookRepeatedly(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    while (!signal.aborted) {
      this.#lookedAtMs = clock.nowMs();
      const freeBytes = await this.#look(this.#lookedAtMs);
      if (freeBytes === undefined) return;
      await clock.sleep(Math.max(0, this.#lookedAtMs + lookIntervalMs(freeBytes) - clock.nowMs()), signal);
    }
  }

  /** Resolves with what is free once it has reclaimed; undefined if the next look has to wait for a tick. */
  async #look(atMs: number): Promise<bigint | undefined> {
    const { reader, signal } = this.#deps;
    const keepFreeBytes = this.#keepFreeBytes;
    const memory = keepFreeBytes === undefined ? undefined : reader.memory(atMs);
    if (keepFreeBytes === undefined || memory === undefined) return undefined;
    const { freeBytes } = memory;
    if (!isLacking(keepFreeBytes, freeBytes)) this.#goalBytes = keepFreeBytes;
    if (!isLacking(this.#enoughBytes, freeBytes)) return freeBytes;
    const { goalBytes, requests } = reclaimToKeepFree(
      keepFreeBytes,
      memory,
      reader.cgroups(atMs),
      this.#paused,
    );
    const reachedBytes = freeBytes + sumOf(requests, ({ bytes }) => bytes);
    this.#goalBytes = goalBytes;
    this.#enoughBytes = least(goalBytes, reachedBytes);
    if (goalBytes === 0n) return undefined;
    for (const request of requests) {
      if (this.#keepFreeBytes === undefined || signal.aborted || this.#deps.mustYield()) return undefined;
      // The other cgroups are asked at the next look, by their new proportions.
      if (!(await this.#write(request))) return freeBytes;
    }
    return reachedBytes;
  }

  /** Resolves with whether the kernel has done just what was asked. Otherwise the cgroup is paused. */
  async #write(request: ReclaimRequest): Promise<boolean> {
    const deps = this.#deps;
    const { cgroup, bytes } = request;
    const lowEvents = deps.reader.lowEvents(cgroup);
    this.#isWriting = true;
    const result = await deps.reclaim(request);
    this.#isWriting = false;
    this.#noteFailure(cgroup, result.kind === 'failed' ? result.error : undefined);
    if (result.kind === 'reclaimed') this.#reclaimedBytes += bytes;
    const isAsExpected = result.kind === 'reclaimed' && deps.reader.lowEvents(cgroup) === lowEvents;
    if (!isAsExpected) this.#paused.add(cgroup);
    // The cgroup had less unprotected cache than it seemed.
    if (!isAsExpected && result.kind !== 'failed') deps.reader.forget(cgroup);
    return isAsExpected;
  }

  #noteFailure(cgroup: string, error: string | undefined): void {
    if (error === undefined) this.#failures.delete(cgroup);
    else this.#failures.set(cgroup, error);
    const [first] = this.#failures.values();
    const message = first && `${first}; protected pods can lose page cache while the node is full; ${REMEDY}`;
    void this.#deps.reporter.reportFailure('keep-free', message);
  }
}
