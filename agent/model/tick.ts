import type { ConfigurationSummary } from '#config/summary.ts';
import type { AgentComponent, AgentMode } from './agent-event.ts';
import type { KEEP_FREE_LIMITS, LimitedPod, MemoryQosSetup, ReclaimedFrom } from './agent-state.ts';
import type { EvictionDecision, PendingEviction } from './eviction.ts';
import type { Forecast } from './forecast.ts';
import type { ReportedMakeRoomTaint } from './make-room.ts';
import type { Pressure, Readings, Taint } from './node.ts';
import type { QosClass } from './pod.ts';

/** The pod count, memory requests and usage of one QoS tier. */
export interface TierStats {
  readonly qosClass: QosClass;
  readonly pods: number;
  readonly requestBytes: bigint;
  /** memory.current of the tier's cgroups; absent if it was not read. */
  readonly usageBytes?: bigint;
}

/** The state of Memory QoS after a tick. */
export interface MemoryQosStats {
  readonly write: number;
  readonly keep: number;
  readonly missing: number;
  /** Values that another writer keeps changing, whose repair is in backoff. */
  readonly leftAlone: number;
  /** Values of memory.min and memory.low that have been below the plan for a minute; 0 in dry-run. */
  readonly notInForce: number;
  /** Writes in progress. */
  readonly inFlight: number;
}

/**
 * `little-cache`: the node has too little unprotected page cache. `unreachable-cache`: most of that cache is in cgroups that the
 * agent cannot reclaim from. `unprotected-pods`: the pods' protection has not been written yet.
 */
export type KeepFreeLimit = (typeof KEEP_FREE_LIMITS)[number];

/** The state of keeping memory free after a tick. */
export interface KeepFreeStats {
  /** The goal: how much should be free above the kernel's watermarks. Absent unless the agent keeps memory free. */
  readonly keptBytes?: bigint;
  /** The free memory above the watermarks at the last poll; 0 if it is below them. */
  readonly freeBytes?: bigint;
  /** Why the goal is lower than the setting. */
  readonly limitedBy?: KeepFreeLimit;
  /** The sum of the memory.reclaim requests that the kernel has met in full since the agent started. */
  readonly reclaimedBytes: bigint;
  /** The recent reclaim targets, largest amount first. Absent if there were none. */
  readonly reclaimedFrom?: readonly ReclaimedFrom[];
  /** The pods that have a flood limit. Absent if there are none. */
  readonly limitedPods?: readonly LimitedPod[];
  /** The workloads that have been reading a lot while the agent was reclaiming, fastest first. */
  readonly fastestReaders?: readonly FastestReader[];
}

/** A container or service that is reading a lot into the page cache. */
export interface FastestReader {
  readonly cgroup: string;
  /** An average over about five seconds. */
  readonly bytesPerSecond: number;
}

/** A pod that tolerates a NoExecute taint for a limited time. */
export interface WaitingForTaint {
  readonly namespace: string;
  readonly name: string;
  readonly uid?: string;
  /** When its toleration expires, monotonic. */
  readonly evictAtMs: number;
}

/** The state of NoExecute evictions after a tick. */
export interface TaintEvictionStatus {
  readonly evictions: 'on' | 'dry';
  /** Why they are dry-run only; absent when they are on. */
  readonly evictionsBecause?: string;
  /** The node's last known NoExecute taints. */
  readonly taints: readonly Taint[];
  /** The pods that have a deadline, earliest first. */
  readonly waiting: readonly WaitingForTaint[];
}

/** The state of the agent itself. */
export interface AgentStatus {
  readonly pid: number;
  readonly version: string;
  readonly mode: AgentMode;
  /** `on` requires enforce mode, and that no running kubelet rules it out. */
  readonly evictions: 'on' | 'dry' | 'off';
  /** Why evictions are dry-run only or off; absent when they are on. */
  readonly evictionsBecause?: string;
  readonly memoryQosSetup?: MemoryQosSetup;
  readonly summary?: ConfigurationSummary;
  readonly requestsDoNotFit?: true;
  readonly startedAtMs: number;
  readonly configurationValid: boolean;
  readonly configurationError?: string;
  /** When the configuration in force was read, wall clock. */
  readonly configurationLoadedAtMs: number;
  readonly psiTrigger: boolean;
  /** Set while the Node has the make-room taint. */
  readonly roomTaint?: ReportedMakeRoomTaint;
  /** Ticks in a row without memory.available, or without a list of pods. */
  readonly blindTicks: number;
  /** The consecutive blind ticks not solely due to an unresponsive peer, which a restart would not fix. */
  readonly ownBlindTicks: number;
  /** Current errors, one per component. */
  readonly failures: readonly ComponentFailure[];
}

export interface ComponentFailure {
  readonly component: AgentComponent;
  readonly message: string;
}

/** Everything one tick observed and decided; every view of the agent is derived from it. */
export interface TickRecord {
  /** Monotonic. */
  readonly atMs: number;
  /** When the tick had finished, wall clock; `atMs` is when it began. */
  readonly wallMs: number;
  readonly tookMs: number;
  readonly nextInMs: number;
  readonly readings: Readings;
  readonly psi?: Pressure | null;
  readonly memAvailableBytes?: bigint;
  readonly podCount: number;
  readonly podsAgeMs?: number;
  readonly tiers: readonly TierStats[];
  readonly decision: EvictionDecision;
  /** Soonest first; absent if no threshold is being approached. */
  readonly forecasts?: readonly Forecast[];
  /** Evictions whose resources are not freed yet. */
  readonly pending: readonly PendingEviction[];
  /** absent: taints do not evict. */
  readonly taints?: TaintEvictionStatus;
  /** absent: Memory QoS is off, or the tree could not be read. */
  readonly memoryQos?: MemoryQosStats;
  /** absent with `--once`. */
  readonly keepFree?: KeepFreeStats;
  readonly agent: AgentStatus;
}

/**
 * Converts monotonic to wall-clock milliseconds, using both clocks as of the end of the tick. Every tick thus reports the
 * same time for one moment, however long it took.
 */
export function wallClockMs(
  { atMs, tookMs, wallMs }: Pick<TickRecord, 'atMs' | 'tookMs' | 'wallMs'>,
  thenMs: number,
): number {
  return wallMs - (atMs + tookMs - thenMs);
}
