import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import type { Pod, PodUsage } from '#agent/model/pod.ts';
import type { CgroupIdentity } from '#agent/ports.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import type { MemoryFile } from '#cgroup/tree/memory-files.ts';
import type { Signal } from '#config/signal.ts';
import { GI } from '../eviction/ranking.ts';

/** How a pod takes being told to go: at once, late, only when killed, or not even then. */
export type Temper = 'obedient' | 'slow' | 'stubborn' | 'undying';

/** How long a pod takes to end after it was asked to; undefined: for ever. */
export const ENDS_AFTER_MS = {
  obedient: 700,
  slow: 20_000,
  stubborn: undefined,
  undying: undefined,
} as const;

/** What a pod takes of the node. */
export interface Taken {
  memoryBytes: bigint;
  storageBytes: bigint;
  processes: bigint;
}

/** The limit files of one cgroup, byte for byte. */
export interface LimitGroup {
  readonly inode: bigint;
  readonly files: Record<MemoryFile, string>;
}

function newLimits(inode: bigint): LimitGroup {
  return {
    inode,
    files: {
      'memory.min': '0\n',
      'memory.low': '0\n',
      'memory.high': 'max\n',
      'memory.swap.max': 'max\n',
      'memory.oom.group': '0\n',
    },
  };
}

/** A pod's cgroup and what runs in it. One that is made again under its name is another object with another inode. */
export class SimCgroup {
  readonly cgroup: string;
  readonly inode: bigint;
  readonly pod: Pod;
  readonly temper: Temper;
  readonly taken: Taken;
  /** Without them its usage cannot be read. */
  isMeasured: boolean;
  isMemoryMeasured = true;
  containerRuns = true;
  sandboxRuns = true;
  /** Files in tmpfs. They outlive its processes, and go with the pod. */
  tmpfsBytes = 0n;
  /** Active page cache. The kernel can take it back, and it outlives the pod. */
  cacheBytes = 0n;
  /** How fast its memory grows, and since when. */
  leak: { readonly bytesPerMs: number; readonly sinceMs: number; readonly stopsAtLimit: boolean } | undefined;
  /** Called once, in the instant in which its processes give back their memory. */
  onRelease: ((bytes: bigint) => void) | undefined;
  isFrozen = false;
  isRemoved = false;
  readonly limits: LimitGroup;
  readonly containerLimits: LimitGroup;

  constructor(
    pod: Pod,
    place: CgroupIdentity,
    parts: { readonly temper: Temper; readonly taken: Taken; readonly isMeasured: boolean },
  ) {
    this.pod = pod;
    this.cgroup = place.cgroup;
    this.inode = place.inode;
    this.temper = parts.temper;
    this.taken = parts.taken;
    this.isMeasured = parts.isMeasured;
    this.limits = newLimits(place.inode);
    this.containerLimits = newLimits(place.inode * 1000n + 1n);
  }

  get isPopulated(): boolean {
    return this.containerRuns || this.sandboxRuns;
  }

  /** What the kernel cannot take back. */
  get heldBytes(): bigint {
    return this.taken.memoryBytes + this.tmpfsBytes;
  }

  get container(): string {
    const container = this.pod.containers.find(({ type }) => type === 'regular');
    return `${this.cgroup}/${container?.containerId?.id ?? container?.name ?? 'main'}`;
  }

  /** Its container, or all of it, comes to an end and gives back what it took. */
  end(what: 'container' | 'whole'): void {
    const [{ onRelease }, { memoryBytes }] = [this, this.taken];
    this.onRelease = undefined;
    this.containerRuns = false;
    this.leak = undefined;
    if (what === 'whole') this.sandboxRuns = false;
    this.taken.memoryBytes = 0n;
    this.taken.processes = this.sandboxRuns ? 1n : 0n;
    onRelease?.(memoryBytes);
  }

  get usage(): PodUsage {
    const { memoryBytes, storageBytes, processes } = this.taken;
    return {
      ...(this.isMemoryMeasured ? { memoryWorkingSetBytes: memoryBytes } : {}),
      processCount: processes,
      ephemeralStorageBytes: storageBytes,
    };
  }
}

/** The signals that the simulated node has. */
export const SIM_SIGNALS = [
  'allocatableMemory.available',
  'memory.available',
  'nodefs.available',
  'pid.available',
] as const satisfies readonly Signal[];

export type SimSignal = (typeof SIM_SIGNALS)[number];

export const CAPACITY: Readonly<Record<SimSignal, bigint>> = {
  'allocatableMemory.available': 3n * GI,
  'memory.available': 4n * GI,
  'nodefs.available': 64n * GI,
  'pid.available': 32_768n,
};

/** A node as it is, whoever looks: cgroups with pods in them, and what everything else takes. */
export class SimNode {
  readonly layout = cgroupLayout('cgroupfs', '/');
  readonly cgroups: SimCgroup[] = [];
  /** What is taken by none of the pods; what is available comes out as wished for by turning it. */
  readonly others: Record<SimSignal, bigint> = {
    'allocatableMemory.available': 0n,
    'memory.available': 0n,
    'nodefs.available': 0n,
    'pid.available': 0n,
  };
  /** How long the node's memory stays taken after those who had it have ended. */
  sumsLagMs = 0;
  /** Memory that is in no working set and that nobody can have. */
  hugepagesBytes = 0n;
  /** The page cache of pods that are gone. */
  leftCacheBytes = 0n;
  #inode = 100n;
  readonly #limits = new Map<string, LimitGroup>();

  constructor() {
    const { kubepods, burstable, besteffort } = this.layout;
    for (const [index, cgroup] of [kubepods, burstable, besteffort].entries()) {
      this.#limits.set(cgroup, newLimits(BigInt(index + 1)));
    }
  }

  /** The limits of the cgroup of that name: of all pods, of a tier, of a pod or of its container. */
  limitsOf(cgroup: string): LimitGroup | undefined {
    return this.#limits.get(cgroup);
  }

  /** The cgroups right below one. */
  childrenOf(cgroup: string): readonly string[] {
    return [...this.#limits.keys()].filter((name) => parentOf(name) === cgroup);
  }

  get limitGroups(): ReadonlyMap<string, LimitGroup> {
    return this.#limits;
  }

  cgroupOf(pod: Pod): string | undefined {
    return pod.cgroupUid === undefined
      ? undefined
      : this.layout.podCgroup(qosClassInForce(pod), pod.cgroupUid);
  }

  /** What has that name now. */
  at(cgroup: string | undefined): SimCgroup | undefined {
    return cgroup === undefined ? undefined : this.cgroups.find((one) => one.cgroup === cgroup);
  }

  of(pod: Pod): SimCgroup | undefined {
    return this.at(this.cgroupOf(pod));
  }

  /** Makes a pod's cgroup, anew where it has one. */
  make(pod: Pod, parts: ConstructorParameters<typeof SimCgroup>[2]): SimCgroup | undefined {
    const cgroup = this.cgroupOf(pod);
    if (cgroup === undefined) return undefined;
    this.remove(cgroup);
    this.#inode += 1n;
    const made = new SimCgroup(pod, { cgroup, inode: this.#inode }, parts);
    this.cgroups.push(made);
    this.#limits.set(cgroup, made.limits);
    this.#limits.set(made.container, made.containerLimits);
    return made;
  }

  remove(cgroup: string): void {
    const index = this.cgroups.findIndex((one) => one.cgroup === cgroup);
    const [removed] = index < 0 ? [] : this.cgroups.splice(index, 1);
    if (removed === undefined) return;
    removed.end('whole');
    removed.taken.storageBytes = 0n;
    removed.isRemoved = true;
    this.leftCacheBytes += removed.cacheBytes;
    this.#limits.delete(removed.cgroup);
    this.#limits.delete(removed.container);
  }

  available(signal: SimSignal): bigint {
    return CAPACITY[signal] - this.others[signal] - this.#takenByPods(signal) - this.reserved(signal);
  }

  reserved(signal: SimSignal): bigint {
    return signal === 'memory.available' ? this.hugepagesBytes : 0n;
  }

  /** Turns what others take, so that so much is left. */
  leave(signal: SimSignal, available: bigint): void {
    this.others[signal] = CAPACITY[signal] - this.#takenByPods(signal) - this.reserved(signal) - available;
  }

  /** So many bytes of memory more are taken by none of the pods. */
  shift(bytes: bigint): void {
    this.others['memory.available'] += bytes;
    this.others['allocatableMemory.available'] += bytes;
  }

  #takenByPods(signal: SimSignal): bigint {
    let sum = 0n;
    for (const { taken } of this.cgroups) {
      if (signal === 'pid.available') sum += taken.processes;
      else sum += signal === 'nodefs.available' ? taken.storageBytes : taken.memoryBytes;
    }
    return sum;
  }
}

/** The cgroup that one lies in. */
export function parentOf(cgroup: string): string {
  return cgroup.slice(0, Math.max(0, cgroup.lastIndexOf('/')));
}
