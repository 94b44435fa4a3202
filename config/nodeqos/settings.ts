import type { MemoryReservationPolicy } from '../kubelet/settings.ts';
import type { Threshold } from '../signal.ts';
import type { Taint } from '../taints/taint.ts';
import type { MitigationSettings } from './mitigation-settings.ts';
import type { OverrideSettings } from './overrides.ts';

/** The sets of defaults: the kubelet's own values and rules, or those of config/nodeqos/profile.ts. */
export const PROFILES = ['kubelet', 'protect'] as const;
export type Profile = (typeof PROFILES)[number];

/** nodeqos' own configuration with defaults applied. Durations in milliseconds, sizes in bytes. */
export interface NodeQosSettings extends MitigationSettings {
  readonly profile: Profile;
  readonly mode: 'dry-run' | 'enforce';
  readonly kubeletConfiguration: { readonly file: string; readonly dropInDir?: string };
  readonly pods: { readonly source: string; readonly maxAgeMs: number };
  readonly stats: { readonly source: string };
  readonly kubelet: KubeletAccess;
  readonly api: ApiAccess;
  readonly runtime: RuntimeAccess;
  readonly memoryQos: {
    readonly enabled: boolean;
    readonly throttlingFactor?: number;
    readonly reservationPolicy?: MemoryReservationPolicy;
    readonly protection: 'kubelet' | 'safe';
    /** A share of the limit, 0 to below 1: 0.1 is 10%. */
    readonly headroom: number;
    readonly swap?: SwapBehavior;
    readonly writer: 'cgroupfs' | 'systemd' | 'auto';
    readonly maxWritesPerTick: number;
    readonly onStop: 'keep' | 'reset';
  };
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
  readonly page: { readonly listen: string };
  readonly stateDir: string;
  /** `file` absent: audit.jsonl in the state directory. */
  readonly audit: { readonly file?: string; readonly maxBytes: bigint; readonly keep: number };
  readonly trace: { readonly enabled: boolean; readonly maxBytes: bigint };
  readonly log: { readonly level: 'error' | 'warn' | 'info' | 'debug' };
}

/** As memorySwap.swapBehavior of KubeletConfiguration. */
export type SwapBehavior = 'NoSwap' | 'LimitedSwap';

export interface ForecastSettings {
  readonly announce: boolean;
  readonly horizonMs: number;
  readonly windowMs: number;
}

/** Kubelet client settings; files are local paths. */
export interface KubeletAccess {
  readonly tokenFile?: string;
  readonly caFile?: string;
  readonly clientCertificateFile?: string;
  readonly clientKeyFile?: string;
  readonly serverName?: string;
  /** The timeout of one request. */
  readonly deadlineMs: number;
}

/** API server client settings, and what is published there. */
export interface ApiAccess {
  /** Absent: the service account of the pod that nodeqos runs in. */
  readonly kubeconfig?: string;
  readonly events: boolean;
  readonly conditions: boolean;
  readonly taints: boolean;
  readonly deadlineMs: number;
}

/** CRI client settings. */
export interface RuntimeAccess {
  /** A path or a unix: URL; detected if absent. */
  readonly endpoint?: string;
  readonly deadlineMs: number;
}

/** Which NoExecute taints the node has, and whether they evict. */
export interface TaintSettings {
  readonly evict: boolean;
  /** The file with the Node. */
  readonly node?: string;
  /** NoExecute, each key once. */
  readonly extra: readonly Taint[];
}
