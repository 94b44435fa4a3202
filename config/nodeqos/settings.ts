import type { Threshold } from '../signal.ts';
import type { Taint } from '../taints/taint.ts';
import type { MitigationSettings } from './mitigation-settings.ts';
import type { OverrideSettings } from './overrides.ts';
import type { NodeQosDocument } from './schema.ts';

/** A section that is used as the schema gives it. */
type Section<Name extends keyof NodeQosDocument> = Readonly<NodeQosDocument[Name]>;

/** A client's section, with the timeout of one request. Its files are local paths. */
type Access<Name extends keyof NodeQosDocument> = Omit<Section<Name>, 'deadline'> & {
  readonly deadlineMs: number;
};

/** nodeqos' own configuration with defaults applied. Durations in milliseconds, sizes in bytes. */
export interface NodeQosSettings extends MitigationSettings {
  readonly profile: NodeQosDocument['profile'];
  readonly mode: NodeQosDocument['mode'];
  readonly kubeletConfiguration: Section<'kubeletConfiguration'>;
  readonly pods: { readonly source: string; readonly maxAgeMs: number };
  readonly stats: Section<'stats'>;
  readonly kubelet: KubeletAccess;
  readonly api: ApiAccess;
  readonly runtime: RuntimeAccess;
  readonly memoryQos: Section<'memoryQos'>;
  readonly eviction: {
    readonly enabled: boolean;
    /** If set, replaces all of the kubelet's thresholds. */
    readonly thresholds?: readonly Threshold[];
    readonly availability: 'kubelet' | 'honest';
    readonly swap: 'ignore' | 'count';
    readonly stall: { readonly share: number; readonly durationMs: number };
    readonly lookaheadMs: number;
    readonly pressureTransitionPeriodMs?: number;
    readonly maxPodGracePeriodSeconds?: number;
    readonly alongsideKubelet: 'observe' | 'act';
    /** `act` is the profile's and not stated: beside a kubelet it evicts through the API server, or not at all. */
    readonly actsByProfile?: true;
    readonly evictor: 'auto' | 'dry' | 'cgroup' | 'cri' | 'api';
    readonly budgetRefused: 'pass-over' | 'retry' | 'delete';
    readonly unmeasured: 'skip' | 'evict';
    readonly withinRequests: 'last' | 'never';
    readonly limits: {
      readonly perMinute: number;
      readonly perHour: number;
      readonly perOwner: number;
      readonly ownerWindowMs: number;
    };
    readonly groups: 'ignore' | 'count';
    readonly protected: {
      readonly namespaces: readonly string[];
      readonly labels: ReadonlyMap<string, string>;
      readonly priorityAtLeast?: number;
    };
    readonly backOffMs: number;
  };
  /** Absent if no annotation is allowed and there is no rule. */
  readonly overrides?: OverrideSettings;
  readonly forecast: ForecastSettings;
  readonly taints: TaintSettings;
  readonly loop: {
    readonly intervalMs: number;
    readonly minIntervalMs: number;
    readonly pollMemory: boolean;
  };
  readonly listen: string;
  readonly page: Section<'page'>;
  readonly stateDir: string;
  /** `file` absent: audit.jsonl in the state directory. */
  readonly audit: Section<'audit'>;
  readonly trace: Section<'trace'>;
  readonly log: Section<'log'>;
}

/** As memorySwap.swapBehavior of KubeletConfiguration. */
export type SwapBehavior = 'NoSwap' | 'LimitedSwap';

export interface ForecastSettings {
  readonly announce: boolean;
  readonly horizonMs: number;
  readonly windowMs: number;
}

export type KubeletAccess = Access<'kubelet'>;
export type ApiAccess = Access<'api'>;
export type RuntimeAccess = Access<'runtime'>;

/** Which NoExecute taints the node has, and whether they evict. */
export interface TaintSettings {
  readonly evict: boolean;
  /** The file with the Node. */
  readonly node?: string;
  /** NoExecute, each key once. */
  readonly extra: readonly Taint[];
}
