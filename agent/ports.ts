import type { Failure } from './exit.ts';
import type { TimedEvent } from './model/agent-event.ts';
import type { EvictionOutcome } from './model/eviction.ts';
import type {
  FilesystemLayout,
  HugepageReservation,
  Pressure,
  Readings,
  Taint,
  TaintedNode,
} from './model/node.ts';
import type { Pod, PodSnapshot, UsageByUid } from './model/pod.ts';
import type { TickRecord } from './model/tick.ts';

/** Time, as the agent knows it. */
export interface Clock {
  /** Monotonic milliseconds since this machine started, comparable between processes of one boot. */
  nowMs(): number;
  /** Milliseconds since the epoch, for people and records only. */
  wallMs(): number;
  /** Resolves after `ms`, or at once when the signal aborts. */
  sleep(ms: number, signal: AbortSignal): Promise<void>;
}

/** The signals at one moment, each reading with the time of its sample on the monotonic clock. */
export interface SignalObservation {
  readonly readings: Readings;
  /** null: the kernel has none. Absent: not looked. */
  readonly psi?: Pressure | null;
  readonly memAvailableBytes?: bigint;
  /** What memory.available excludes; absent where that is nothing. */
  readonly hugepages?: HugepageReservation;
  readonly layout: FilesystemLayout;
  /** What could not be read and what follows from that, one sentence each. */
  readonly lacks: readonly string[];
}

/** A pod list as one source returned it. The same object while nothing in it changes, so it is never processed twice. */
export interface SourcedSnapshot extends PodSnapshot {
  /** Such as `api` or `cri:/run/containerd/containerd.sock`: it determines which evictor can evict these pods. */
  readonly source: string;
}

/** What a watched pod source reports. */
export type PodUpdate =
  | { readonly kind: 'pods'; readonly snapshot: SourcedSnapshot }
  /** The last snapshot stays in use, and ages. */
  | { readonly kind: 'unavailable'; readonly failure: Failure }
  /** This node has no pod source at all; only `auto` reports that. */
  | { readonly kind: 'none' };

/** A kubelet, the API server, a container runtime, or `auto`, which uses the best one available and may find none. */
export interface PodSource<Listed = SourcedSnapshot | undefined> {
  /** As written in the configuration. */
  readonly name: string;
  /** Lists once. Throws Failure: 69 unreachable, 77 not permitted, 65 not a pod list, 66 credentials are missing. */
  list(signal: AbortSignal): Promise<Listed>;
  /**
   * Reports the first state and every change until the signal aborts: a failure once per message, and the list again on
   * recovery. Throws nothing that a peer can cause.
   */
  watch(onUpdate: (update: PodUpdate) => void, signal: AbortSignal): Promise<void>;
}

/** The pods as a tick sees them. Reading never waits for a peer. */
export interface PodCache {
  /** Throws nothing that a source can cause. */
  look(nowMs: number): CachedPods;
  /** Handed to the next cache at a reload. */
  readonly lastGood: LastGoodPods | undefined;
  /** Serves the previous cache's list until this cache's own source has answered. */
  adopt(before: LastGoodPods): void;
}

/** The current content of a PodCache. */
export interface CachedPods {
  /** undefined: no source has provided a list yet. */
  readonly pods: readonly Pod[] | undefined;
  /** Milliseconds since the source last answered; 0 while it does. */
  readonly ageMs: number;
  /** Why the source is unavailable, or why its list was rejected. */
  readonly lack?: string;
  /** The first request to the source, as after a reload, has neither succeeded nor failed yet. */
  readonly isAwaited?: true;
  /** A notice about the list, or about the absence of a source, that is not a failure. */
  readonly remark?: string;
  /** The `source` of the snapshot; absent for pods from files. */
  readonly from?: string;
}

/** The last valid pod list, and when it was last known to be current. */
export interface LastGoodPods {
  readonly pods: readonly Pod[];
  /** Monotonic. */
  readonly atMs: number;
}

/** The NoExecute taints of the node as they are known now, others among them or not. */
export interface TaintReading {
  /** undefined: they have never been known. */
  readonly taints: readonly Taint[] | undefined;
  /** Milliseconds since they could last be read; 0 while they can. */
  readonly ageMs: number;
  /** Why they cannot be read. */
  readonly lack?: string;
  /** The Node that they are of, where one says them. */
  readonly node?: TaintedNode;
}

/** Where a pod's processes are: its cgroup relative to the mount, and which one of that name it is. */
export interface CgroupIdentity {
  readonly cgroup: string;
  readonly inode: bigint;
}

/** The node as the loop sees it. Looking changes nothing and throws nothing. */
export interface NodeReader {
  signals(nowMs: number): SignalObservation;
  pods(nowMs: number): CachedPods;
  usage(pods: readonly Pod[]): UsageByUid;
  /** How many pods have processes here and are not in this list; absent where there is no tree to ask. */
  unlistedPods?(pods: readonly Pod[]): number;
  /** Whether anything of the pod runs here: its cgroup is there and holds a process, as far as can be told. */
  isRunning(pod: Pod): boolean;
  /** undefined: the pod has no cgroup here. */
  placeOf(pod: Pod): CgroupIdentity | undefined;
}

/** The pod that is to go, nailed down: what is at `cgroup` when the time comes must still have this inode. */
export interface EvictionTarget {
  readonly pod: Pod;
  /** undefined where the tree has no cgroup of it. */
  readonly place: CgroupIdentity | undefined;
  readonly gracePeriodSeconds: number;
  /** Aborted when the grace has to end early, or from the start where there is no time for one. */
  readonly graceCut?: AbortSignal;
  /** How long a peer has for its answer, where a fallback is waiting. */
  readonly timeoutMs?: number | undefined;
  /** Called by an evictor with a peer once that has answered; until then no other eviction begins. */
  readonly onAnswer?: () => void;
}

/** Makes pods go. Never throws for what a machine or a peer can do to it: that is an outcome. */
export interface Evictor {
  readonly name: 'dry' | 'cgroup' | 'cri' | 'api';
  /** Loads what the first eviction would otherwise wait for. Touches no pod and never rejects. */
  prepare?(signal: AbortSignal): Promise<void>;
  /** Resolves when the pod is gone, or when it is clear that it will not go. `signal` is the agent's own end. */
  evict(target: EvictionTarget, signal: AbortSignal): Promise<EvictionOutcome>;
}

/** One who is told what happens. A sink that throws is named and left out; it never ends the agent. */
export interface EventSink {
  readonly name: string;
  /**
   * Called in order, also while earlier calls are pending: a slow sink keeps its own queue. Resolves when the event is where it
   * has to be (audit: on its way to the disk).
   */
  event(event: TimedEvent): Promise<void> | void;
  /** Told after each tick. */
  tick?(record: TickRecord): void;
}

/** The service manager, as far as it is there (sd_notify protocol). */
export interface ServiceManager {
  /** Why it cannot be told anything, for people; undefined when it can or when nobody asked to be told. */
  readonly lack: string | undefined;
  /** How often it wants a sign of life, in milliseconds; undefined: never. */
  readonly watchdogMs: number | undefined;
  ready(status: string): void;
  reloading(monotonicUs: bigint): void;
  status(text: string): void;
  stopping(): void;
  watchdog(): void;
}

/** Wakes the loop before its time. What wakes carries no facts: the world is read again. */
export interface WakeSource {
  readonly name: string;
  /** Calls `wake` until the signal aborts. Gives a sentence where it cannot, such as without its native part. */
  start(wake: () => void, signal: AbortSignal): string | undefined;
}
