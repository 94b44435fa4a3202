import { TemporaryLimits } from '#agent/act/memory-qos/temporary-limits.ts';
import { liftThrottles } from '#agent/act/memory-qos/temporary-writes.ts';
import { desiredLimits } from '#agent/assembly/agent/memory-qos/desired-limits.ts';
import { keepFreeOn } from '#agent/decide/memory-qos/lru-leak.ts';
import { liftsAfterKill, liftsAtExit } from '#agent/decide/node/throttle-ending.ts';
import { ThrottleReader } from '#agent/observe/memory-qos/throttle-reader.ts';
import { FloodLimiter } from '#agent/run/memory-qos/flood-limiter.ts';
import { FreeMemoryKeeper } from '#agent/run/memory-qos/free-memory-keeper.ts';
import { MemoryQosReconciler } from '#agent/run/memory-qos/reconciler.ts';
import type { MemoryQosRules, MitigationRules } from '#agent/run/memory-qos/rules.ts';
import { ThrottleStep } from '#agent/run/memory-qos/throttle-step.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { isMemoryFile } from '#cgroup/tree/limit-port.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { MACHINE, planInputs } from '../fakes/memory-qos/planning.ts';
import { simRoot } from '../fakes/simulation/sim-files.ts';
import type { SimKernel } from '../fakes/simulation/sim-kernel.ts';
import { type SimLimitState, SimLimits } from '../fakes/simulation/sim-limits.ts';
import type { SimLoop } from '../fakes/simulation/sim-loop.ts';
import type { SimNode } from '../fakes/simulation/sim-node.ts';
import { Lifeline, SimClock, type SimTime } from '../fakes/simulation/sim-time.ts';
import { LiftCheck } from './lift-check.ts';
import type { LimitGuarantees } from './limit-guarantees.ts';
import type { SimSettings } from './settings.ts';

export interface MemoryQosParts {
  readonly lifeline: Lifeline;
  readonly time: SimTime;
  readonly node: SimNode;
  readonly kernel: SimKernel | undefined;
  readonly limitState: SimLimitState;
  readonly limitGuarantees: LimitGuarantees;
  readonly broken: (sentence: string) => void;
  readonly count: (what: string) => void;
}

const GENERATIONAL = { ...MACHINE, lru: 'multi-generational', kernelRelease: '6.12.9' } as const;
/** An unprotected pod fills the free memory with page cache at this pace, and has this much of it. */
const FLOOD = { bytesPerMs: 10_000n, cacheBytes: 4096n * MIB } as const;

/** The Memory QoS of one agent process: the real planner, reconciler, keeper of free memory and lifting of throttles. */
export class SimulatedMemoryQos {
  readonly reconciler: MemoryQosReconciler;
  readonly keeper: FreeMemoryKeeper;
  readonly #parts: MemoryQosParts;
  readonly #tree: FileTree;
  readonly #lift: LiftCheck;
  readonly #temporary: TemporaryLimits;
  readonly #throttles: ThrottleStep;
  #settings: SimSettings;
  /** The settings that `#throttles` has. */
  #applied: SimSettings;

  constructor(parts: MemoryQosParts, loop: SimLoop, first: SimSettings) {
    const { node, kernel, limitState: state, limitGuarantees } = parts;
    const { clock, reporter } = loop;
    this.#parts = parts;
    this.#settings = first;
    this.#applied = first;
    const files = new SimLimits({ ...parts, state, observer: limitGuarantees });
    this.#tree = kernel === undefined ? files.tree : withUsage(files.tree, simRoot(node, kernel).cgroups);
    const writable = { files, journal: files.journal };
    this.reconciler = new MemoryQosReconciler(
      { tree: this.#tree, limits: () => writable, reporter },
      this.#rules(first),
    );
    this.#lift = new LiftCheck({ ...parts, limits: limitGuarantees });
    const lifting = new SimLimits({ ...parts, state, observer: this.#lift });
    const forLifting = { files: lifting, journal: lifting.journal };
    this.#temporary = new TemporaryLimits({ clock, reporter, limits: () => forLifting });
    this.#throttles = new ThrottleStep(
      {
        clock,
        reporter,
        reader: new ThrottleReader(this.#tree, () => node.layout),
        pageSizeBytes: MACHINE.pageSizeBytes,
        temporary: this.#temporary,
        plannedValues: () => this.reconciler.plannedValues,
      },
      mitigationRules(first),
    );
    this.keeper = this.#keeper(loop);
  }

  /** A reload has read these settings. */
  use(settings: SimSettings): void {
    this.#settings = settings;
    this.reconciler.use(this.#rules(settings));
  }

  /** Lifts the throttles if a reload has ended enforcing. */
  async betweenTicks(): Promise<void> {
    const [before, settings] = [this.#applied, this.#settings];
    this.#applied = settings;
    this.#throttles.use(mitigationRules(settings));
    if (!mustLift(before) || settings.mode !== 'dry-run') return;
    await this.#temporary.queue.idle();
    this.#lift.judge('a reload to dry-run');
  }

  async stop(): Promise<void> {
    this.reconciler.halt();
    const isDue = mustLift(this.#applied);
    await this.#throttles.stop();
    if (isDue) this.#lift.judge('an orderly stop');
  }

  #rules({ mode, memoryQos: { policy, maxWritesPerTick } }: SimSettings): MemoryQosRules {
    const { node, limitGuarantees } = this.#parts;
    const planner = desiredLimits(planInputs([], { policy, layout: node.layout }), this.#tree);
    return {
      mode,
      maxWritesPerTick,
      likelyWriter: () => 'somebody',
      desired: (...now) => {
        const desired = planner(...now);
        limitGuarantees.wants(desired.values, desired.notLowered?.files);
        return {
          ...desired,
          updateForUsage: (...later) => {
            const values = desired.updateForUsage?.(...later);
            if (values !== undefined) limitGuarantees.wants(values, desired.notLowered?.files);
            return values;
          },
        };
      },
    };
  }

  #keeper({ clock, reporter, signal }: SimLoop): FreeMemoryKeeper {
    const { node, lifeline, limitGuarantees, count } = this.#parts;
    const { kubepods } = node.layout;
    const { bytesPerMs, cacheBytes } = FLOOD;
    let freed = { bytes: 0n, atMs: 0 };
    const freeBytes = (): bigint => {
      const leftBytes = freed.bytes - BigInt(Math.round(clock.nowMs() - freed.atMs)) * bytesPerMs;
      return leftBytes > 0n ? leftBytes : 0n;
    };
    const cache = { cleanCacheBytes: cacheBytes, unprotectedBytes: cacheBytes, unprotectedDirtyBytes: 0n };
    return new FreeMemoryKeeper({
      clock,
      reporter,
      signal,
      rules: () => {
        const { mode, memoryQos } = this.#settings;
        const keepFree = memoryQos.isEnabled
          ? keepFreeOn({ machine: GENERATIONAL, policy: memoryQos.policy })
          : { because: 'Memory QoS is turned off' };
        return { mode, keepFree, kubepods, mustYield: false, ...this.reconciler.protection };
      },
      reader: {
        memory: () => ({ freeBytes: freeBytes(), cleanCacheBytes: cacheBytes, hasSwap: false }),
        cgroups: () => [{ cgroup: kubepods, ...cache }],
        lowEvents: () => undefined,
        invalidate: () => undefined,
      },
      workloads: { workloads: () => [], memoryOf: () => undefined },
      // This node has no workloads to limit; floods/ simulates those.
      limiter: new FloodLimiter({ clock }),
      hasResetBelow: (parent) => this.reconciler.planned.hasResetBelow(parent),
      reclaim: ({ bytes }) =>
        lifeline.later('reclaiming', () => {
          count('reclaims');
          limitGuarantees.reclaims();
          freed = { bytes: freeBytes() + bytes, atMs: clock.nowMs() };
          return { kind: 'reclaimed' } as const;
        }),
    });
  }
}

/** The unit's `reset --after-stop`, which is a process of its own. */
export async function resetAfterStop(parts: MemoryQosParts, settings: SimSettings): Promise<void> {
  const lifeline = new Lifeline(() => undefined, false);
  const check = new LiftCheck({ ...parts, limits: parts.limitGuarantees });
  const files = new SimLimits({ ...parts, lifeline, state: parts.limitState, observer: check });
  if (liftsAfterKill({ ...settings.memoryQos.stated, mode: settings.mode }))
    await liftThrottles({ files, journal: files.journal }, 'stopped', new SimClock(parts.time, lifeline));
  if (mustLift(settings)) check.judge('a kill');
}

/** The checks' own reading of the settings. */
function mustLift({ mode, memoryQos }: SimSettings): boolean {
  return mode === 'enforce' && memoryQos.stated.memoryQos.protection === 'safe';
}

function mitigationRules(settings: SimSettings): MitigationRules {
  const {
    mode,
    memoryQos: { stated, isEnabled, policy },
  } = settings;
  const { reclaim, stuckContainers } = stated;
  const lifts = { liftsThrottles: liftsAtExit(mode, policy.scheme.throttleEnd), isMemoryQosOff: !isEnabled };
  return { mode, reclaim, stuckContainers, kubeletThresholds: [], ...lifts };
}

/** The limit files, and the other files of the simulated kernel's cgroups. */
function withUsage(limits: FileTree, usage: FileTree): FileTree {
  const isLimit = (path: string): boolean => isMemoryFile(path.slice(path.lastIndexOf('/') + 1));
  return { ...limits, readFile: (path) => (isLimit(path) ? limits : usage).readFile(path) };
}
