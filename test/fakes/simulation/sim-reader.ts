import { asAllocated } from '#agent/decide/pods/allocated.ts';
import { withoutHugepages } from '#agent/decide/signals/signals.ts';
import type { FilesystemLayout, Readings, SignalReading } from '#agent/model/node.ts';
import type { Pod, PodUsage, UsageByUid, UsageDetail } from '#agent/model/pod.ts';
import type { CachedPods, CgroupIdentity, NodeReader, SignalObservation } from '#agent/ports.ts';
import type { Signal } from '#config/signal.ts';
import type { SimKernel, Truth } from './sim-kernel.ts';
import { CAPACITY, SIM_SIGNALS, type SimNode, type SimSignal } from './sim-node.ts';
import type { Lifeline, SimTime } from './sim-time.ts';

/** How a signal shows itself: read at each look, sampled now and then, standing still, without a time, or not at all. */
export type Sampling = 'live' | 'sampled' | 'frozen' | 'timeless' | 'absent';

interface Sample {
  readonly available: bigint;
  readonly atMs: number;
}

/** What there is to see of a node, which may be less and older than what is. It outlives the agent that looks. */
export class SimVisibility {
  readonly sampling = new Map<SimSignal, Sampling>();
  readonly samples = new Map<SimSignal, Sample>();
  samplePeriodMs = 2500;
  /** What the source of pods answers; undefined until it does for the first time. */
  listed: readonly Pod[] | undefined;
  listFails = false;
  /** The node has a NoExecute taint, which a few pods with long grace periods do not tolerate. */
  isTainted = false;
  /** The stop file exists. */
  isStopped = false;
  /** Nothing of the pods' usage can be read. */
  usageFails = false;
  /** The same pods in the other order, for an agent to which that must not matter. */
  isReversed = false;
}

/** One reading of the signals. */
interface Look {
  readonly look: SignalObservation;
  readonly atMs: number;
  readonly truth: ReadonlyMap<Signal, Truth>;
}

/** All that an agent has seen in one tick, in the order in which it looked. */
export interface Seen {
  atMs: number | undefined;
  readonly signals: Look[];
  pods: CachedPods | undefined;
  usage: UsageByUid | undefined;
  unlistedPods: number;
  isStopped: boolean;
  /** When somebody looked where a pod is. */
  readonly placedAtMs: Map<Pod, number>;
}

export function nothingSeen(): Seen {
  return {
    atMs: undefined,
    signals: [],
    pods: undefined,
    usage: undefined,
    unlistedPods: 0,
    isStopped: false,
    placedAtMs: new Map(),
  };
}

interface EyesParts {
  readonly node: SimNode;
  readonly sight: SimVisibility;
  readonly time: SimTime;
  readonly lifeline: Lifeline;
  readonly broken: (sentence: string) => void;
  /** On a node with a kernel, the agent's own reader reads its files. */
  readonly kernel: SimKernel | undefined;
}

/** A node without a kernel has no page cache, and its samples are exact. */
function asRead(readings: Readings): Look['truth'] {
  return new Map(
    [...readings].map(([signal, { available, capacity }]) => [
      signal,
      { kubelet: available, unprotected: available, obtainable: available, capacity },
    ]),
  );
}

const LAYOUT: FilesystemLayout = 'single';

/** The eyes of one process, which remember what they saw. */
export class SimReader implements NodeReader {
  seen = nothingSeen();
  readonly #parts: EyesParts;
  #list: readonly Pod[] | undefined;
  #listOf: readonly Pod[] | undefined;
  #goodAtMs: number | undefined;
  /** The agent's own reader, which a reload replaces. */
  own: NodeReader | undefined;

  constructor(parts: EyesParts) {
    this.#parts = parts;
  }

  signals(nowMs: number): SignalObservation {
    return this.#parts.lifeline.read('reading signals', () => {
      const look = this.own?.signals(nowMs) ?? this.#sampled(nowMs);
      const truth = this.#parts.kernel?.truth() ?? asRead(look.readings);
      this.seen.signals.push({ look, atMs: nowMs, truth });
      return look;
    });
  }

  memAvailableBytes(): bigint | undefined {
    return this.own?.memAvailableBytes?.();
  }

  #sampled(nowMs: number): SignalObservation {
    const readings = new Map<Signal, SignalReading>();
    const unavailableReasons: string[] = [];
    for (const signal of SIM_SIGNALS) {
      const reading = this.#reading(signal, nowMs);
      if (reading === undefined) unavailableReasons.push(`${signal} cannot be read`);
      else readings.set(signal, reading);
    }
    return { readings, layout: LAYOUT, unavailableReasons };
  }

  pods(nowMs: number): CachedPods {
    return this.#parts.lifeline.read('reading the list of pods', () => {
      const { listed, listFails, isReversed } = this.#parts.sight;
      if (!listFails) {
        this.#goodAtMs = nowMs;
        if (listed !== this.#listOf) {
          this.#listOf = listed;
          this.#list = (isReversed ? listed?.toReversed() : listed)?.map(asAllocated);
        }
      }
      const look = {
        pods: this.#list,
        ageMs: this.#goodAtMs === undefined ? 0 : nowMs - this.#goodAtMs,
        ...(listFails ? { whyUnavailable: 'the source does not answer' } : {}),
      };
      this.seen.pods = look;
      return look;
    });
  }

  usage(pods: readonly Pod[], detail?: UsageDetail): UsageByUid {
    return this.#parts.lifeline.read('reading usage', () => {
      const readable = this.#parts.sight.usageFails ? [] : pods;
      const usage = this.own?.usage(readable, detail) ?? this.#measured(readable);
      // A tick's first reading is the one that it decides by.
      if (this.seen.usage === undefined) {
        this.seen.usage = usage;
        this.seen.unlistedPods = this.unlistedPods(pods);
      }
      return usage;
    });
  }

  #measured(pods: readonly Pod[]): UsageByUid {
    const usage = new Map<string, PodUsage>();
    for (const pod of pods) {
      const cgroup = this.#parts.node.of(pod);
      if (cgroup?.isMeasured === true && cgroup.isPopulated && pod.cgroupUid !== undefined) {
        usage.set(pod.cgroupUid, cgroup.usage);
      }
    }
    return usage;
  }

  unlistedPods(pods: readonly Pod[]): number {
    const listed = new Set(pods.map(({ cgroupUid }) => cgroupUid));
    return this.#parts.node.cgroups.filter(
      ({ pod, isPopulated }) => isPopulated && !listed.has(pod.cgroupUid),
    ).length;
  }

  stopFile(): string | undefined {
    this.seen.isStopped = this.#parts.sight.isStopped;
    return this.seen.isStopped ? '/state/stop-evictions' : undefined;
  }

  /** The counters show huge pages as free; the agent's own rule has to get from them to what is really left. */
  #available(signal: SimSignal): bigint {
    const { node, broken } = this.#parts;
    const [left, reservedBytes, capacity] = [node.available(signal), node.reserved(signal), CAPACITY[signal]];
    if (reservedBytes === 0n) return left;
    const counted = new Map([[signal, { available: left + reservedBytes, capacity, source: 'counters' }]]);
    const seen =
      withoutHugepages(counted, { reservedBytes, memoryCapacityBytes: capacity }).get(signal)?.available ??
      capacity;
    if (left > 0n ? seen !== left : seen > 0n) broken(`${seen} bytes count as available where ${left} are`);
    return seen;
  }

  isRunning(pod: Pod): boolean {
    return this.#parts.node.of(pod)?.isPopulated === true;
  }

  placeOf(pod: Pod): CgroupIdentity | undefined {
    const place = this.#parts.lifeline.read('looking for a cgroup', () => {
      const cgroup = this.#parts.node.of(pod);
      return cgroup === undefined ? undefined : { cgroup: cgroup.cgroup, inode: cgroup.inode };
    });
    this.seen.placedAtMs.set(pod, this.#parts.time.nowMs);
    return place;
  }

  #reading(signal: SimSignal, nowMs: number): SignalReading | undefined {
    const { sight } = this.#parts;
    const sampling = sight.sampling.get(signal) ?? 'live';
    if (sampling === 'absent') return undefined;
    const reading = { capacity: CAPACITY[signal], source: 'the simulation' };
    if (sampling === 'timeless') return { ...reading, available: this.#available(signal) };
    const before = sight.samples.get(signal);
    const isKept =
      before !== undefined &&
      (sampling === 'frozen' || (sampling === 'sampled' && nowMs - before.atMs < sight.samplePeriodMs));
    const sample = isKept ? before : { available: this.#available(signal), atMs: nowMs };
    sight.samples.set(signal, sample);
    return { ...reading, ...sample };
  }
}
