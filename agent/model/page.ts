import type { NodeOverview, OverviewEviction, OverviewLimit } from './overview.ts';
import type { RecordedPodEnd } from './recorded-eviction.ts';
import type { PROTECTION_STATES } from './rereads.ts';

/** Everything that the web page shows at one moment. Like the overview, it can be sent as JSON and its texts are raw. */
export interface PageSnapshot {
  readonly origin: PageOrigin;
  readonly overview: NodeOverview;
  /** Absent for a trace, which has no cgroups. */
  readonly memoryQos?: PageMemoryQos;
  /** Oldest first. */
  readonly memory: readonly MemorySample[];
  /** Newest first. */
  readonly decisions: readonly PageDecision[];
  readonly plan: PagePlan | { readonly unavailable: string };
}

/** The Memory QoS lines at the top of `status`, and the overall state of protection. */
export interface PageMemoryQos {
  readonly state: (typeof PROTECTION_STATES)[number] | 'off';
  readonly facts: readonly { readonly term: string; readonly text: string }[];
}

export type PageOrigin =
  | { readonly kind: 'agent' }
  | {
      readonly kind: 'capture';
      readonly file: string;
      /** Absent for a fake node, and for a capture by an older release. */
      readonly takenAtMs?: number;
      /** When the file was last written, which a copy changes. Absent for a directory. */
      readonly modifiedAtMs?: number;
    }
  | {
      readonly kind: 'trace';
      readonly file: string;
      /** Whether the trace has wall-clock times. If not, as in a trace from 0.1.0, all times count from its first observation. */
      readonly hasClock: boolean;
      /** The times that can be shown, and the index of this one. */
      readonly momentsMs: readonly number[];
      readonly moment: number;
    };

/** The memory signals, as thresholds are compared with them. null: it was not observed. */
export interface MemorySample {
  readonly atMs: number;
  readonly availableBytes: number | null;
  readonly allocatableBytes: number | null;
}

/** What a series of audit records says about evictions and other ends of pods, newest first. */
export interface RecordedEnds<Eviction extends OverviewEviction = OverviewEviction> {
  readonly evictions: readonly Eviction[];
  readonly podEnds: readonly RecordedPodEnd[];
}

export interface PageDecision {
  /** Absent for an eviction whose status has no time. */
  readonly atMs?: number;
  /** When the last attempt began, for an eviction that was tried more than once. */
  readonly lastAtMs?: number;
  readonly text: string;
  /** Set for an eviction: `namespace/name`, the signal or other cause, and the key of its report, if there is one. */
  readonly eviction?: { readonly pod: string; readonly cause: string; readonly report?: string };
  /** Set for a pod that the kubelet has evicted, or may have. `text` then names the pod. */
  readonly isEndedPod?: true;
}

/** The Memory QoS values that differ from their desired ones. */
export interface PagePlan {
  readonly summary: { readonly write: number; readonly keep: number; readonly missing: number };
  /** In write order; only the first ones of a long plan. */
  readonly writes: readonly PlannedWrite[];
  /** Each memory.high that the agent has raised above its planned value, to end a stall. */
  readonly raised: readonly Pick<PlannedWrite, 'target' | 'from' | 'to'>[];
}

export interface PlannedWrite {
  /** A pod, a container, or else the cgroup. */
  readonly target: string;
  readonly file: string;
  readonly from: OverviewLimit;
  readonly to: OverviewLimit;
  readonly reason: string;
}

/** The evictions that would follow if memory.available fell to a given amount. */
export interface ShortageOutcome {
  readonly evictions: readonly PredictedEviction[];
  /** Why no further pod would be evicted, as a message. */
  readonly conclusion: string;
  /** The code for why no pod is evicted while memory stays short; otherwise null. */
  readonly reason: string | null;
  /** Who would evict, if not nodeqos, and what the answer assumes; whole sentences. */
  readonly notes: readonly string[];
}

export interface PredictedEviction {
  /** `namespace/name`. */
  readonly pod: string;
  /** `hard threshold`, `soft threshold`, with the signal unless it is memory.available, or the storage limit that the pod exceeds. */
  readonly cause: string;
  /** How long the shortage has to last first. */
  readonly afterMs: number;
  /** null: the pod is unmeasured. */
  readonly freedBytes: number | null;
}
