import type { WorkloadReadings } from '#agent/decide/memory-qos/keep-free/payer.ts';
import { reclaimedWorkloads } from '#agent/decide/memory-qos/keep-free/reclaimed-from.ts';
import type { CgroupCache, FreeMemory } from '#agent/decide/memory-qos/keep-free/room.ts';
import {
  type Answer,
  type KeepFreeRules,
  type Keeping,
  NOTHING_KEPT,
  nextStep,
  type Reading,
  type ReclaimRequest,
} from '#agent/decide/memory-qos/keep-free/step.ts';
import type { KeepFree } from '#agent/decide/memory-qos/lru-leak.ts';
import type { AgentMode, KeepFreeEvent } from '#agent/model/agent-event.ts';
import type { KeepFreeStats } from '#agent/model/tick.ts';
import type { Clock } from '#agent/ports.ts';
import type { ReclaimResult } from '#cgroup/tree/control-port.ts';
import { greatest } from '#config/numbers/bytes.ts';
import type { EventReporter } from '../event-reporter.ts';

/** A request takes milliseconds. */
const HUNG_AFTER_MS = 10_000;
const CONSEQUENCE = 'protected pods can lose page cache while the node is full';

/** What the settings, the machine and the written protection call for right now. */
interface KeeperRules extends Omit<KeepFreeRules, 'keepFreeBytes'> {
  readonly mode: AgentMode;
  readonly keepFree: KeepFree;
  /** Whether the last plan for a list of pods has been written. */
  readonly isPlanWritten: boolean;
  readonly kubepods: string;
}

export interface KeeperDependencies {
  readonly clock: Clock;
  readonly reporter: Pick<EventReporter, 'event' | 'reportFailure'>;
  /** Aborted on shutdown. */
  readonly signal: AbortSignal;
  /** `acceptsSwappiness` is undefined until the kernel has answered a request with `swappiness=0`. */
  rules(acceptsSwappiness: boolean | undefined): KeeperRules;
  readonly reader: {
    memory(atMs: number): FreeMemory | undefined;
    cgroups(atMs: number, exposedServices: ReadonlySet<string>): readonly CgroupCache[];
    lowEvents(cgroup: string): bigint | undefined;
    doubt(cgroup: string): void;
  };
  readonly workloads: WorkloadReadings;
  /** One write to memory.reclaim, on a thread of the pool. */
  reclaim(request: ReclaimRequest): Promise<ReclaimResult>;
}

/** Carries out the steps of decide/memory-qos/keep-free/step.ts between ticks. No tick waits for its writes. */
export class FreeMemoryKeeper {
  readonly #deps: KeeperDependencies;
  #state: KeepFreeEvent['state'] = 'stopped';
  #keeping: Keeping = NOTHING_KEPT;
  /** Whether a plan has been written since the keeper started. Until then, a request would take the cache that is to be protected. */
  #isProtected = false;
  #acceptsSwappiness: boolean | undefined;
  #isRunning = false;
  #writing: { readonly cgroup: string; readonly sinceMs: number } | undefined;
  #bug: { readonly error: unknown } | undefined;

  constructor(deps: KeeperDependencies) {
    this.#deps = deps;
  }

  get stats(): KeepFreeStats {
    const { goal, reclaimedBytes, episodes } = this.#keeping;
    if (this.#state !== 'started') return { reclaimedBytes };
    const { clock, reader } = this.#deps;
    // The last look is out of date if the steps are held up.
    const isCurrent = this.#isRunning && this.#writing === undefined;
    const freeBytes = isCurrent ? this.#keeping.freeBytes : reader.memory(clock.nowMs())?.freeBytes;
    const reclaimedFrom = reclaimedWorkloads(episodes, clock.nowMs());
    return {
      keptBytes: goal?.bytes ?? 0n,
      freeBytes: freeBytes && greatest(freeBytes, 0n),
      limitedBy: this.#isProtected ? goal?.limitedBy : 'unprotected-pods',
      reclaimedBytes,
      reclaimedFrom: reclaimedFrom.length === 0 ? undefined : reclaimedFrom,
    };
  }

  /** Starts the steps if they are due, and reports on them. Rethrows if a step threw, which only a bug can cause. */
  async tick(): Promise<void> {
    if (this.#bug !== undefined) throw this.#bug.error;
    const { mode, keepFree, isPlanWritten, kubepods } = this.#deps.rules(this.#acceptsSwappiness);
    const bytes = keepFree.because === undefined ? keepFree.bytes : undefined;
    const state = bytes === undefined ? 'stopped' : mode === 'enforce' ? 'started' : 'wanted';
    this.#isProtected = state === 'started' && (this.#isProtected || isPlanWritten);
    if (this.#isProtected) this.#run(() => this.#steps());
    else this.#keeping = { ...NOTHING_KEPT, reclaimedBytes: this.#keeping.reclaimedBytes };
    // An older release may have `swappiness=0` backported.
    if (mode === 'enforce' && isPlanWritten && keepFree.because !== undefined && keepFree.isAssumed === true)
      this.#run(() => this.#write({ cgroup: kubepods, bytes: 0n, isFileOnly: true }));
    if (state !== this.#state) {
      this.#state = state;
      await this.#deps.reporter.event({ kind: 'keep-free', state, bytes, because: keepFree.because });
    }
    await this.#deps.reporter.reportFailure('keep-free', state === 'started' ? this.#trouble() : undefined);
  }

  /** Runs the work in the background, unless earlier work is still running. */
  #run(work: () => Promise<unknown>): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    work()
      .catch((error: unknown) => {
        this.#bug = { error };
      })
      .finally(() => {
        this.#isRunning = false;
      });
  }

  /** Takes steps for as long as the rules call for them, and /proc/meminfo can be read. */
  async #steps(): Promise<void> {
    const { clock, reader, workloads, signal } = this.#deps;
    let answer: Answer | undefined;
    while (this.#isProtected && !signal.aborted) {
      const { mode, keepFree, exposedServices, mustYield } = this.#deps.rules(this.#acceptsSwappiness);
      if (mode !== 'enforce' || keepFree.because !== undefined) return;
      const rules = { keepFreeBytes: keepFree.bytes, exposedServices, mustYield };
      const atMs = clock.nowMs();
      const memory = reader.memory(atMs);
      // Swap can be turned on long before the rules learn of it.
      if (memory === undefined || (memory.hasSwap && this.#acceptsSwappiness === false)) return;
      const reading: Reading = {
        atMs,
        memory,
        answer,
        topLevel: () => reader.cgroups(atMs, exposedServices),
        workloads: () => workloads.workloads(),
        holding: (cgroup) => workloads.holding(cgroup),
      };
      const step = nextStep(this.#keeping, reading, rules);
      this.#keeping = step.keeping;
      answer = undefined;
      if (step.request === undefined) await clock.sleep(atMs + step.nextLookInMs - clock.nowMs(), signal);
      else answer = await this.#write(step.request);
    }
  }

  async #write(request: ReclaimRequest): Promise<Answer> {
    const deps = this.#deps;
    const { cgroup, isFileOnly } = request;
    const lowEvents = deps.reader.lowEvents(cgroup);
    this.#writing = { cgroup, sinceMs: deps.clock.nowMs() };
    const result = await deps.reclaim(request);
    this.#writing = undefined;
    if (isFileOnly && result.kind !== 'failed' && result.kind !== 'vanished') this.#acceptsSwappiness = true;
    if (isFileOnly && result.kind === 'failed' && result.code === 'EINVAL') this.#acceptsSwappiness = false;
    const hasLowEvents = lowEvents !== undefined && (deps.reader.lowEvents(cgroup) ?? 0n) > lowEvents;
    // The cgroup may have had less unprotected cache than it seemed.
    if (result.kind === 'partial' || hasLowEvents) deps.reader.doubt(cgroup);
    return { request, result, hasLowEvents };
  }

  #trouble(): string | undefined {
    const writing = this.#writing;
    if (writing !== undefined && this.#deps.clock.nowMs() - writing.sinceMs >= HUNG_AFTER_MS)
      return `a write to memory.reclaim of ${writing.cgroup} has hung for over ${HUNG_AFTER_MS / 1000} s; ${CONSEQUENCE}; look for a stuck disk or file system in the kernel's log`;
    const [error] = [...this.#keeping.rests.values()].flatMap((rest) => rest.error ?? []);
    return error && `${error}; ${CONSEQUENCE}; let the agent write that file, or set memoryQos.keepFree: 0`;
  }
}
