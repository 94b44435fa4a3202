import type { NodeCondition, Signal } from '../../config/signal.ts';
import type { AgentMode } from './agent-event.ts';
import type { QosClass } from './pod.ts';
import type { Assumption, VerdictEntry } from './verdict.ts';

/**
 * A node at a glance, as `top` and the web page show it. It is for display and survives JSON: amounts are doubles, times
 * are milliseconds since the epoch, and null means unknown. Texts are raw, so whoever shows them has to escape them.
 */
export interface NodeOverview {
  readonly atMs: number;
  readonly nodeName: string | null;
  /** null: this is not an agent's view. */
  readonly agent: OverviewAgent | null;
  /** The observed signals: memory.available first, then the most urgent. */
  readonly signals: readonly OverviewSignal[];
  /** memory.available as the kubelet counts it, and what is really free or reclaimable. */
  readonly kubeletAvailableBytes: number | null;
  readonly honestAvailableBytes: number | null;
  /** The share of the last ten seconds in which some task waited for memory (PSI). */
  readonly stallPercent: number | null;
  readonly conditions: readonly NodeCondition[];
  readonly next: NextEviction;
  /** As every command gives it. `next` is for another signal only while this evicts no pod. Absent from an older agent. */
  readonly verdict?: VerdictEntry;
  /** Empty in an agent's view. */
  readonly assumes: readonly Assumption[];
  /** In eviction order for `next.signal`; pods that are not evicted come last. */
  readonly pods: readonly OverviewPod[];
  /** kubepods, then the three classes; empty without a cgroup tree. */
  readonly tiers: readonly OverviewTier[];
  /** null: there is no audit log that can be read. */
  readonly recent: RecentActions | null;
  /** What is wrong with the agent or with the inputs, one sentence each. */
  readonly warnings: readonly string[];
}

export interface OverviewAgent {
  readonly pid: number;
  readonly mode: AgentMode;
  readonly evictions: 'on' | 'dry' | 'off';
  /** null when they are on. */
  readonly evictionsBecause: string | null;
}

export type Severity = 'ok' | 'near' | 'met';

/** Amounts are bytes, or a count of inodes or process IDs. */
export interface OverviewSignal {
  readonly signal: Signal;
  /** What thresholds are compared with. */
  readonly available: number;
  readonly capacity: number;
  readonly changePerMinute: number | null;
  /** The worst of its thresholds. */
  readonly severity: Severity;
  /** Highest first, the order in which a falling signal crosses them. */
  readonly thresholds: readonly OverviewThreshold[];
}

export interface OverviewThreshold {
  readonly type: 'hard' | 'soft';
  /** In the signal's unit, also if it is configured as a percentage. */
  readonly amount: number;
  readonly severity: Severity;
  /** null: it is met, or the signal is not known to be falling. */
  readonly crossedInMs: number | null;
  /** Until it evicts, grace period included; 0: it is due. null: there is no forecast. */
  readonly evictsInMs: number | null;
}

/** Who is evicted next, why and when. */
interface NextEviction {
  /** The most urgent signal, which the pods are ranked for. */
  readonly signal: Signal;
  readonly severity: Severity;
  /** `namespace/name`; null: no pod can be evicted. */
  readonly pod: string | null;
  /** Why this pod and not the one after it, or why none. */
  readonly why: string;
  /** Such as "in about 3 min, when memory.available falls below 500Mi". */
  readonly when: string;
  /** What keeps nodeqos from doing it, such as dry-run, and whether a kubelet would evict; null: neither. */
  readonly caveat: string | null;
}

/** A cgroup's memory files as they are now, and the protection that counts in node-wide reclaim. */
export interface OverviewCgroup {
  readonly currentBytes: number | null;
  readonly minBytes: OverviewLimit;
  readonly lowBytes: OverviewLimit;
  readonly highBytes: OverviewLimit;
  readonly maxBytes: OverviewLimit;
  readonly effectiveMinBytes: number | null;
  readonly effectiveLowBytes: number | null;
}

export type OverviewLimit = number | 'max' | null;

/** The amounts are of memory, whichever signal the pods are ranked for. */
export interface OverviewPod {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
  readonly qosClass: QosClass;
  readonly priority: number;
  /** 1 is evicted first; null: it is not evicted. */
  readonly turn: number | null;
  /** Why it is not evicted, in a few words such as `critical`; null if it has a turn. */
  readonly exemption: string | null;
  /** The same as its kind. Absent from an older agent, like `grounds`. */
  readonly reason?: string | null;
  /** One sentence, as `rank` gives it. */
  readonly why: string;
  /** That sentence without the turn. */
  readonly grounds?: string;
  /** In a few words, what puts it before the next pod, or what spares it. Absent from an older agent, like `containers`. */
  readonly decidedBy?: string;
  /** As the ranking counts it, under `eviction.availability` and `eviction.swap`. */
  readonly workingSetBytes: number | null;
  readonly requestBytes: number;
  /** Negative within its request. */
  readonly overRequestBytes: number | null;
  readonly changeBytesPerMinute: number | null;
  /** How often the pod and its containers were throttled at memory.high: in all, and lately. */
  readonly highHits: number | null;
  readonly highHitsPerMinute: number | null;
  readonly cgroup: OverviewCgroup | null;
  /** Those that run, as far as their cgroups can be read. */
  readonly containers?: readonly OverviewContainer[];
}

/** The share and the rates are of about the last minute. */
export interface OverviewContainer {
  readonly name: string;
  /** memory.current, and the part that reclaim cannot take. */
  readonly currentBytes: number;
  readonly heldBytes: number;
  /** null: it has none of its own. */
  readonly limitBytes: number | null;
  /** The share of time in which some task waited for memory (PSI). */
  readonly stallPercent: number | null;
  /** Page cache that was read back after reclaim had taken it. */
  readonly refaultedBytesPerMinute: number | null;
  readonly highHits: number | null;
  readonly highHitsPerMinute: number | null;
}

/** Guaranteed pods have no cgroup in common: that tier has the sums of theirs, and neither `high` nor `max`. */
export interface OverviewTier extends OverviewCgroup {
  readonly tier: 'kubepods' | QosClass;
  readonly pods: number;
  /** The sum of its pods'. Absent from an older agent. */
  readonly workingSetBytes?: number | null;
  readonly requestBytes: number;
}

/** From the end of the audit log, newest first. */
export interface RecentActions {
  readonly evictions: readonly OverviewEviction[];
  readonly writes: readonly OverviewWrite[];
}

export interface OverviewEviction {
  readonly atMs: number;
  /** `namespace/name`. */
  readonly pod: string;
  readonly uid: string | null;
  /** A signal, a storage limit, or `taint KEY`. */
  readonly cause: string;
  /** That of its audit record, or `evicting` while there is none. */
  readonly outcome: string;
  /** The kernel's OOM killer was first. */
  readonly oomKilled?: boolean;
}

export interface OverviewWrite {
  readonly atMs: number;
  /** `namespace/pod`, `namespace/pod/container`, or else the cgroup. */
  readonly target: string;
  readonly file: string;
  readonly from: OverviewLimit;
  readonly to: OverviewLimit;
  /** That of its audit record. */
  readonly outcome: string;
}
