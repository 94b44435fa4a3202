// Types for a pod's history, which comes from its status, its Events and the audit log. Times are RFC 3339.
import type { ContainerPast, Disruption } from '#agent/model/pod-status.ts';
import type {
  RecordedEviction,
  RecordedOomKill,
  RecordedPodEnd,
  RecordedStall,
} from '#agent/model/recorded-eviction.ts';
import type { Profile } from '#config/nodeqos/profile-names.ts';

/** A Kubernetes Event about a pod. */
export interface PodEvent {
  readonly time: string;
  readonly reason: string;
  readonly message: string;
}

/** A container's counters since it started. */
export interface ContainerPressureCounters {
  readonly container: string;
  /** How often the container was throttled at memory.high. */
  readonly highEvents?: bigint;
  /** The container's memory.high, set only while its usage is at that limit. */
  readonly atHighBytes?: bigint;
  readonly stalledMs?: number;
  readonly refaultedBytes?: bigint;
  /** The kernel's count, which includes kills from before the agent started. */
  readonly oomKills?: bigint;
}

/** The audit log's records for one pod name, oldest first. */
export interface RecordedPast {
  readonly evictions: readonly RecordedEviction[];
  readonly oomKills: readonly RecordedOomKill[];
  readonly stalls: readonly RecordedStall[];
  /** The latest end of a pod that nodeqos had not tried to evict. */
  readonly podEnd?: RecordedPodEnd;
}

/** The write that gave a cgroup file its latest value. */
export type RecordedWrite = Readonly<Record<'time' | 'cgroup' | 'file' | 'to', string>>;

/** RecordedPast, plus the pod's values, and the profile of the last agent that wrote a start record. */
export interface RecordedPastWithWrites extends RecordedPast {
  readonly writes?: readonly RecordedWrite[];
  readonly profile?: Profile;
}

/** A pod's history from all sources. */
export interface PodPast extends RecordedPast {
  readonly disruption: Disruption | null;
  /** The containers that have restarted or failed. */
  readonly containers: readonly (ContainerPast & { readonly name: string })[];
  readonly strain: readonly ContainerPressureCounters[];
  /** Oldest first; fetched only with --from-cluster. */
  readonly events: readonly PodEvent[];
}
