import type { LimitWriter } from '#cgroup/tree/limit-port.ts';
import type { MemoryFile } from '#cgroup/tree/memory-files.ts';
import type { NodeCondition, Threshold } from '#config/signal.ts';
import type { ConfigurationSummary } from '#config/summary.ts';
import type {
  EvictionOrder,
  EvictionOutcome,
  EvictionTrigger,
  FreezeReport,
  Unconfirmed,
  WithheldEviction,
  WithheldForTaint,
} from './eviction.ts';
import type { FloodLimitEvent } from './flood-limit.ts';
import type { ForecastNotice } from './forecast.ts';
import type { ReportedMakeRoomTaint } from './make-room.ts';
import type { MitigationEvent } from './mitigation-events.ts';
import type { OomFigures } from './oom.ts';
import type { Pod, QosClass } from './pod.ts';
import type { ProtectionLoss, ProtectionObstacle } from './rereads.ts';

export type AgentMode = 'dry-run' | 'enforce';

/** The outcome of one write; `wanted` is a write suppressed by dry-run. */
export type WriteOutcome = 'written' | 'failed' | 'vanished' | 'wanted';

/**
 * The owner of a cgroup value. A container's value has both fields, and a pod's only `pod`. Both are null for a tier, the node or
 * an unknown owner.
 */
export interface LimitOwner {
  /** `namespace/name`. */
  readonly pod: string | null;
  readonly container: string | null;
}

/** A component that can fail while the others keep running. */
export type AgentComponent =
  | 'audit'
  | 'blindness'
  | 'cgroups'
  | 'configuration'
  | 'drift'
  | 'events'
  | 'eviction'
  | 'evictor'
  | 'freezer'
  | 'history'
  | 'journal'
  | 'keep-free'
  | 'kubelet'
  | 'listen'
  | 'lock'
  | 'mount'
  | 'native'
  | 'node'
  | 'notify'
  | 'page'
  | 'pending'
  | 'plan'
  | 'pods'
  | 'protection'
  | 'reclaim'
  | 'refusals'
  | 'stale-mount'
  | 'statistics'
  | 'stop-file'
  | 'taints'
  | 'trace'
  | 'unlisted'
  | 'verdict'
  | 'writer';

/** Whether evictions are enforced, and if not, why. */
export interface ReportedEvictionMode {
  readonly evictions: 'on' | 'dry' | 'off';
  /** Absent when they are on. */
  readonly because?: string;
  /** The mode of taint evictions; absent if they are disabled. */
  readonly taints?: { readonly evictions: 'on' | 'dry'; readonly because?: string };
}

/** When and how pods are evicted, while evictions are on. */
export interface EvictionSetup {
  readonly thresholds: readonly Threshold[];
  /** The statistics have no disk usage of pods, so no pod can be evicted for a disk threshold. */
  readonly isWithoutStorage?: boolean;
  readonly evictor: string;
  readonly hasKubelet: boolean;
}

/** A fact about the machine that has changed; `from` is null if it was unknown. */
export type MachineChange =
  | {
      readonly fact: 'memoryCapacityBytes' | 'swapTotalBytes';
      readonly from: bigint | null;
      readonly to: bigint;
    }
  | { readonly fact: 'cgroupDriver'; readonly from: string; readonly to: string };

/**
 * The agent has `started` or `stopped` keeping memory free, or would start in enforce mode (`wanted`). Individual writes to
 * memory.reclaim are not events.
 */
export interface KeepFreeEvent {
  readonly kind: 'keep-free';
  readonly state: 'started' | 'wanted' | 'stopped';
  /** The most memory that the agent keeps free; absent once it has stopped. */
  readonly bytes?: bigint;
  /** Set if the agent may limit a pod that floods the page cache. */
  readonly limitsFloods?: true;
  /** Why it has stopped. */
  readonly because?: string;
}

/**
 * Something the agent did, decided or failed to do. Each event becomes a log line, an audit record and a metrics
 * update. State, such as a reading, is not an event.
 */
export type AgentEvent =
  | {
      readonly kind: 'start';
      readonly pid: number;
      readonly version: string;
      /** Facts about the host for the first record: kernel, memory, cgroup driver, root, thresholds. */
      readonly host: Readonly<Record<string, unknown>>;
      readonly summary?: ConfigurationSummary;
      readonly evictionMode: ReportedEvictionMode;
      /** The files and directories that the agent watches for changes, whether or not they exist yet. */
      readonly watched?: readonly string[];
    }
  /** The eviction mode, when the agent's mode does not imply it: at startup and on every change. */
  | (ReportedEvictionMode & {
      readonly kind: 'standing';
      readonly setup?: EvictionSetup;
      /** The settings ask for no evictions here. */
      readonly isUnwanted?: boolean;
    })
  | {
      readonly kind: 'reload';
      readonly ok: boolean;
      /** Effective settings that changed, as `key: old -> new`; `error` is set if the reload was rejected. */
      readonly changes: readonly string[];
      readonly error?: string;
    }
  | { readonly kind: 'machine'; readonly changes: readonly MachineChange[] }
  | {
      readonly kind: 'condition';
      readonly type: NodeCondition;
      readonly status: boolean;
      /** The signals whose thresholds caused it, sorted; empty when it clears. */
      readonly signals: readonly string[];
    }
  /** The make-room taint was `set` or extended, has `ended`, or is `forbidden` with these credentials. */
  | (ReportedMakeRoomTaint & { readonly kind: 'taint'; readonly outcome: 'set' })
  | { readonly kind: 'taint'; readonly outcome: 'ended' }
  | { readonly kind: 'taint'; readonly outcome: 'forbidden'; readonly error: string }
  | {
      readonly kind: 'plan-applied';
      readonly written: number;
      readonly failed: number;
      readonly wanted: number;
    }
  | (LimitOwner & {
      readonly kind: 'write';
      readonly cgroup: string;
      readonly file: MemoryFile;
      /** The file's previous content; null if unknown. */
      readonly from: string | null;
      readonly to: string;
      readonly reason: string;
      readonly outcome: WriteOutcome;
      readonly error?: string;
      /** The writer used, if there is a choice. */
      readonly writer?: LimitWriter;
      /** Why it was written directly rather than through systemd. */
      readonly because?: string;
      /** The write only undid an external reset for which no report was due. */
      readonly isRoutine?: true;
      /** The write only adjusts a usage-based value. It is audited, and logged at debug level. */
      readonly isAdjustment?: true;
    })
  | (LimitOwner & {
      readonly kind: 'drift';
      readonly cgroup: string;
      readonly file: MemoryFile;
      readonly wrote: string;
      readonly found: string;
      /** Set when drift repair backs off: the likely other writer, and the length of the backoff. */
      readonly leftAlone?: { readonly likelyWriter: string; readonly forMs: number };
      /** Set when protection was reset to 0. `count`, the resets since the last report, is absent while no report is due. */
      readonly reset?: { readonly likelyWriter: string; readonly count?: number };
    })
  /** Written, and flushed, before a process is signalled; the eviction record with the outcome follows. */
  | {
      readonly kind: 'evicting';
      readonly order: EvictionOrder;
      readonly evictor: string;
      /** The configured evictor, if a fallback is used instead. */
      readonly insteadOf?: string;
    }
  | {
      readonly kind: 'eviction';
      readonly order: EvictionOrder;
      readonly evictor: string;
      readonly outcome: EvictionOutcome;
      readonly unconfirmed?: Unconfirmed;
      /** From the sample that crossed the threshold to the call of the evictor. */
      readonly reactionMs: number | undefined;
      readonly tookMs: number;
      /** The grace period actually granted, which memory pressure can cut short. */
      readonly graceGrantedMs?: number;
      readonly freezeReport?: FreezeReport;
      /** The kernel's OOM killer struck in the pod before the eviction had ended it. */
      readonly isOomKilled?: boolean;
      /** A PodDisruptionBudget refused the eviction, and nodeqos deleted the pod anyway. */
      readonly isBudgetOverridden?: boolean;
      /** Problems that did not stop the eviction. */
      readonly warnings?: readonly string[];
      /** The agent stopped first: the eviction has not failed, it stays pending for the next run. */
      readonly isHandedOver?: boolean;
      /** The evictor is a fallback for the configured one. */
      readonly isFallback?: boolean;
    }
  /** The outcome of an eviction that an earlier run began and this run did not resume. Its audit record has the kind `eviction`. */
  | {
      readonly kind: 'unresumed-eviction';
      readonly pod: Pick<Pod, 'namespace' | 'name' | 'uid'>;
      readonly trigger: EvictionTrigger;
      readonly gracePeriodSeconds: number;
      readonly outcome: EvictionOutcome;
      readonly unconfirmed?: Unconfirmed;
    }
  | (PodEnd & { readonly kind: 'pod-ended' })
  | ({ readonly kind: 'no-eviction' } & (WithheldEviction | WithheldForTaint))
  | (ForecastNotice & { readonly kind: 'forecast' })
  | KeepFreeEvent
  | FloodLimitEvent
  /** A container's protection has begun to fail. `uid` is its pod's, and `reason` is set if an obstacle is known. */
  | (ProtectionLoss & {
      readonly kind: 'protection-failed';
      readonly uid?: string;
      readonly reason?: ProtectionObstacle;
    })
  | MitigationEvent
  | (OomKill & { readonly kind: 'oom-kill' })
  /** A component failed, reported once per change of `sentence`; `over` marks its recovery. Named as in the audit log. */
  | {
      readonly kind: 'trouble';
      readonly part: AgentComponent;
      readonly sentence: string;
      readonly over: boolean;
    }
  /** `values` says what happened to the cgroup values that nodeqos wrote. */
  | {
      readonly kind: 'stop';
      readonly reason: string;
      readonly values?: 'kept' | 'unrecorded' | 'restored' | 'none';
    };

/** Whether an event appears only in the metrics and in the count of a later report, because a kubelet causes several each minute. */
export function isRoutine(event: AgentEvent): boolean {
  if (event.kind === 'write') return event.isRoutine === true;
  return event.kind === 'drift' && event.reset !== undefined && event.reset.count === undefined;
}

/** An event with its time. */
export interface TimedEvent {
  readonly event: AgentEvent;
  /** Wall clock, milliseconds since the epoch. */
  readonly wallMs: number;
  readonly mode: AgentMode;
}

/** A pod that the kubelet has evicted, or that has ended during a shortage, while no eviction by nodeqos accounts for its end. */
export interface PodEnd {
  readonly pod: Pick<Pod, 'namespace' | 'name' | 'uid'>;
  readonly hasKubelet: boolean;
  /** Set if the pod's status says so. Most pod sources leave out finished pods, so its absence proves nothing. */
  readonly evictedByKubelet?: true;
  /** The kubelet's reason for that eviction. */
  readonly message?: string;
}

/** Processes of one cgroup below kubepods that the kernel's OOM killer killed since the tick before. */
export interface OomKill extends OomFigures {
  /** The deepest cgroup that still exists and whose memory.events counted the kills. */
  readonly cgroup: string;
  readonly processes: number;
  readonly qosClass: QosClass;
  /** undefined: not known. */
  readonly pod: Pick<Pod, 'namespace' | 'name' | 'uid'> | undefined;
  readonly container: string | undefined;
  /** Whether a name was found by elimination, as the only pod or container without a cgroup. */
  readonly isInferred: boolean;
}
