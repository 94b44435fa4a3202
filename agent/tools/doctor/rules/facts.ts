import type { KeepFreeObstacle } from '#agent/decide/memory-qos/lru-leak.ts';
import type { Confinement } from '#agent/decide/node/confinement.ts';
import type { MemoryHeadroom } from '#agent/decide/node/memory-headroom.ts';
import type { MisplacedPods } from '#agent/decide/node/misplaced-pods.ts';
import type { StrayProcesses } from '#agent/decide/pods/stray-processes.ts';
import type { AgentView, MemoryQosOutcome } from '#agent/model/agent-state.ts';
import type { Lru, Nesting } from '#agent/model/node.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { ContainerHistory } from '#agent/model/sizing.ts';
import type { AncestorShortfall } from '#cgroup/memory-qos/ancestors.ts';
import type { Warning } from '#cgroup/warning.ts';
import type { LeftoverValues } from '#cgroup/write/leftovers.ts';
import type { CgroupDriver } from '#config/kubelet/settings.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import type { Signal } from '#config/signal.ts';

/** Everything the doctor observed. An absent field could not be inspected; it never means "none". */
export interface DoctorFacts {
  readonly root: RootFacts;
  readonly kernel: KernelFacts;
  readonly cgroup: CgroupFacts;
  readonly pressure: PressureFacts;
  readonly systemd: SystemdFacts;
  readonly kubelet: KubeletFacts;
  /** Set if kubepods may use more than the kubelet's reservations leave it. */
  readonly unenforcedReservation?: string;
  readonly runtime: RuntimeFacts;
  readonly writers: WriterFacts;
  readonly own: NodeqosFacts;
  /** Absent if no plan can be made, for a reason that another check reports. */
  readonly plan?: PlanFacts;
  /** The settings that do not suit this node, or each other. */
  readonly settingWarnings?: readonly Warning[];
}

/** The plan that `apply` would write. */
export type PlanFacts =
  | {
      readonly warnings: readonly Warning[];
      readonly pods: readonly Pod[];
      /** Each container's memory need, as measured now or recorded in the agent's history. */
      readonly histories: readonly ContainerHistory[];
      readonly podSource?: string;
    }
  | { readonly whyUnavailable: string };

/** What was inspected: this host, a directory laid out like a node, or a capture. */
interface RootFacts {
  readonly kind: 'host' | 'folder' | 'capture';
  readonly name: string;
}

export interface KernelFacts {
  readonly release?: string;
  readonly memoryCapacityBytes?: bigint;
  /** Absent unless the node is itself a container. */
  readonly nesting?: Nesting;
  readonly pageSizeBytes?: number;
  readonly lru?: Lru;
  /** lru_gen/min_ttl_ms; absent if the kernel has no such file. */
  readonly lruMinTtlMs?: bigint;
  /** SwapTotal of /proc/meminfo. */
  readonly swapTotalBytes?: bigint;
  /** Whether pidfd_open(2) succeeded on the doctor's own process, else the error code. */
  readonly pidfd?: 'works' | { readonly code: string };
}

/** Where the memory controller is: on cgroup v2, or on v1 with (hybrid) or without a cgroup2 mount. */
export type Hierarchy = 'unified' | 'hybrid' | 'v1' | 'none';

export interface CgroupFacts {
  /** The path of the cgroup2 mount, for messages. */
  readonly mountPoint: string;
  readonly hierarchy?: Hierarchy;
  /** Mount options of the cgroup2 mount in use. */
  readonly options?: readonly string[];
  /** Why the root is not usable as cgroup v2 with its memory controller, as a message. */
  readonly problem?: string;
  /** The result of reading the root's cgroup.controllers. */
  readonly rootRead: 'read' | 'missing' | { readonly code: string };
  /** The root is the cgroup of a container. */
  readonly isNested?: boolean;
  /** The root cgroup, the ancestors of kubepods, kubepods and its QoS tiers, in tree order. */
  readonly levels: readonly CgroupLevel[];
  /** The pods' cgroup, relative to the mount. */
  readonly kubepods: string;
  /** Whether cgroups have the files that older kernels lack, by name; absent if no cgroup could be inspected. */
  readonly files: Readonly<Partial<Record<string, boolean>>>;
  /** Whether this user may write limits of kubepods, else the error code. */
  readonly limitWrite?: 'allowed' | { readonly code: string };
  /** memory.min and memory.low of the ancestors of kubepods, outermost first, in bytes; absent if not read. */
  readonly ancestors: readonly AncestorProtection[];
  /** Ancestors with less protection than kubepods currently has, or than the reserved cgroups should get. */
  readonly shortfalls?: readonly AncestorShortfall[];
  /** Set if a runtime keeps processes of pods outside kubepods. */
  readonly stray?: StrayProcesses;
  readonly placements?: NonstandardCgroupPodCounts;
}

/** Counts of the pods whose processes are not directly in their containers' cgroups. */
export interface NonstandardCgroupPodCounts {
  readonly podsWithSubgroups: number;
  readonly sandboxedPods: number;
}

export interface CgroupLevel {
  /** Relative to the mount; '' is the root. */
  readonly cgroup: string;
  readonly role: 'root' | 'above' | 'kubepods' | 'tier';
  readonly isThere: boolean;
  /** cgroup.controllers: the controllers its parent enables for it. */
  readonly controllers?: readonly string[];
  /** cgroup.subtree_control: the controllers it enables for its children. */
  readonly subtreeControl?: readonly string[];
}

export interface AncestorProtection {
  readonly cgroup: string;
  readonly min?: bigint | 'max';
  readonly low?: bigint | 'max';
}

export interface PressureFacts {
  /** The result of reading /proc/pressure/memory. */
  readonly memory: 'read' | 'missing' | { readonly code: string };
  readonly file: string;
  /** `psi=` of the kernel's command line. */
  readonly bootOption?: string;
  /** CONFIG_PSI and CONFIG_PSI_DEFAULT_DISABLED of the kernel's configuration. */
  readonly built?: 'no' | 'off-by-default' | 'on';
  /** The shortest trigger window that could be armed, else the error code. Absent: not tried. */
  readonly trigger?: { readonly windowSeconds: number } | { readonly code: string };
}

export interface SystemdFacts {
  readonly driver: {
    /** The driver detected from the layout of the cgroup tree. */
    readonly found?: CgroupDriver;
    /** The driver in the KubeletConfiguration, or the kubelet's default. */
    readonly configured: CgroupDriver;
    readonly isExplicit: boolean;
    /** The driver nodeqos uses. */
    readonly used: CgroupDriver;
    readonly misplaced?: MisplacedPods;
  };
  /** Whether systemd answers on the system bus. Absent: not asked. */
  readonly bus?: { readonly version: string } | { readonly error: string };
  /** Absent: not asked, since the packaged service is not installed or runs as root. */
  readonly polkit?: 'rules' | 'pkla-only' | 'unavailable';
}

/** The result of loading a configuration file. `message` includes file and line. */
export type ConfigurationFacts =
  | { readonly kind: 'valid'; readonly file: string; readonly warnings: readonly string[] }
  | { readonly kind: 'absent'; readonly place: string }
  /** `hasSettings`: the settings were read, and only a file that they name is missing. */
  | {
      readonly kind: 'refused';
      readonly message: string;
      readonly more: number;
      readonly hasSettings?: boolean;
    }
  | { readonly kind: 'unreadable'; readonly message: string };

export interface KubeletFacts {
  /** How to stop the kubelet from writing Memory QoS values; set if its configuration makes it write them. */
  readonly handOver?: string;
  /** The evidence that a kubelet manages this node, whether or not it is running; absent if there is none. */
  readonly evidence?: string;
  /** How a running kubelet was detected; null: none is running. */
  readonly alive?: string | null;
  /** The kubelet's `--kubeconfig`. */
  readonly kubeconfig?: string;
  readonly configuration: ConfigurationFacts;
  /** Absent unless the configuration was compared with the Node, or the Node could not be fetched. */
  readonly node?: { readonly warning?: Warning; readonly whyUnavailable?: string };
  readonly hasEvictionHardFlag?: boolean;
  /** The node runs k3s or RKE2, whose `kubelet-arg` only the Node shows, and the Node is not known. */
  readonly hasHiddenFlags?: boolean;
  /** status.nodeInfo.kubeletVersion of a Node object, such as v1.36.1. */
  readonly version?: string;
  /** featureGates.MemoryQoS; absent if it is not set explicitly. */
  readonly gate?: boolean;
  /** Whether the kubelet's memoryReservationPolicy is other than None; absent if its configuration could not be read. */
  readonly reservesMemory?: boolean;
  /** Absent: off. */
  readonly readOnlyPort?: number;
  /** Credentials for the kubelet's authenticated port and for the API server, each with whether it can be read. */
  readonly credentials: readonly CredentialFacts[];
}

export interface CredentialFacts {
  readonly of: 'kubelet' | 'api';
  readonly path: string;
  readonly state: 'readable' | 'missing' | { readonly code: string };
}

interface RuntimeFacts {
  /** Absent: not inspected, since only a live host has sockets. */
  readonly sockets?: readonly SocketFacts[];
}

export interface SocketFacts {
  readonly path: string;
  /** The runtime's display name: containerd, CRI-O. */
  readonly runtime: string;
  /** Where the path comes from: the runtime's default, or a configuration file. */
  readonly from: 'usual-place' | 'KubeletConfiguration' | 'nodeqos.yaml';
  readonly state: 'open' | 'denied' | 'missing' | 'no-socket';
}

export interface WriterFacts {
  /** Drop-ins of systemd that set memory limits of the pods' units. */
  readonly units?: readonly UnitSetting[];
  /** Drop-in directories this user cannot read. */
  readonly hiddenUnits: readonly string[];
  /** How systemd-oomd was detected; null: it is not running. */
  readonly oomd?: string | null;
  /** Other agents by the names of their processes or cgroups, sorted. */
  readonly agents?: readonly OtherAgent[];
  /** PIDs of other nodeqos processes that do not hold the lock, ascending. */
  readonly otherNodeqos?: readonly number[];
  readonly values: ForeignValues;
}

export interface UnitSetting {
  readonly file: string;
  /** Sorted: MemoryHigh, MemoryMin. */
  readonly keys: readonly string[];
}

export interface OtherAgent {
  readonly name: string;
  /** Whether the agent kills processes or writes memory limits. */
  readonly does: 'kills' | 'limits';
  /** `process 812` or a cgroup. */
  readonly where: string;
}

/** Non-default values below kubepods that are not in nodeqos' journal. */
export interface ForeignValues {
  /** `cgroup/file`, in tree order. Absent: the tree was not read. */
  readonly found?: readonly string[];
  /** The number of values recorded in the journal. */
  readonly own: number;
  /** Why the journal could not be read; absent if it was read or does not exist. */
  readonly journalError?: string;
}

export interface NodeqosFacts {
  readonly configuration: ConfigurationFacts;
  readonly settings: Pick<NodeQosSettings, 'mode' | 'eviction' | 'memoryQos' | 'stuckContainers' | 'listen'>;
  /** The value of pods.source, or what `auto` would resolve to. */
  readonly podsSource: string;
  readonly podsProbe: SourceFacts;
  readonly statsProbe: SourceFacts;
  /** Why no runtime is usable when the root is a directory. If absent, the state of the sockets decides that. */
  readonly runtimeError?: string;
  /** The error with which `run` would reject api.kubeconfig. */
  readonly kubeconfigError?: string;
  /** Whether the active policy sets any memory.high, and any memory.min or memory.low. */
  readonly policy: {
    readonly throttles: boolean;
    readonly ignoresKubeletFactor?: true;
    readonly protects: boolean;
  };
  /** What the kubelet and nodeqos each do, if both have the policy Soft. */
  readonly softPairing?: string;
  /** Why no memory is kept free, on a node where memory.low does not hold without that. */
  readonly lruLeak?: KeepFreeObstacle;
  /** Whether every top-level cgroup of system services has a memory.low. */
  readonly areServicesProtected?: boolean;
  /** Signals that have a threshold, and signals that could be observed; both sorted. */
  readonly signals: { readonly wanted: readonly Signal[]; readonly observed: readonly Signal[] };
  /** The settings give containers swap. */
  readonly podsMaySwap?: boolean;
  /** Pods may swap, and the profile `protect` does not count that swap as available memory. */
  readonly ignoresUsableSwap?: boolean;
  /** null: there is no hard memory threshold. Absent: the node's memory is not known. */
  readonly memoryRoom?: MemoryHeadroom | null;
  /** Absent in a capture, which does not include it. */
  readonly stateDirectory?: StateDirectoryFacts;
  readonly lock?:
    | { readonly kind: 'free' | 'unknown' }
    | { readonly kind: 'taken'; readonly pid: number; readonly command: string; readonly since: string };
  /** The running agent's report of itself; absent if no agent answers. */
  readonly agent?: AgentView;
  readonly outcome?: MemoryQosOutcome;
  /** Checked only while the running agent is in dry-run. */
  readonly leftover?: LeftoverValues;
  /** Set if a running agent has settings that cannot be read from here. */
  readonly unlikeAgent?: string;
  /** The user that the doctor runs as; absent unless the node is this machine. */
  readonly user?: OwnUser;
  readonly confinement?: Confinement;
  /** Why the native module is unavailable; absent if it loads. */
  readonly nativeError?: string;
  readonly node: { readonly version: string; readonly isSupported: boolean };
  /** Absent: not inspected. */
  readonly listen?: ListenFacts;
}

/** The credentials of this process. */
export interface OwnUser {
  readonly uid: number;
  /** The effective capabilities that nodeqos can use. */
  readonly capabilities: readonly string[];
}

/** Whether a source in nodeqos.yaml appears usable, without connecting to it. With `none`, pods must be given with --pods. */
export type SourceFacts =
  | { readonly kind: 'there'; readonly found: string; readonly takes?: string }
  | { readonly kind: 'lacking'; readonly found: string; readonly remedy: string }
  | { readonly kind: 'none'; readonly found: string };

export interface StateDirectoryFacts {
  readonly path: string;
  /** `to-be-made`: it does not exist, and its nearest existing ancestor is writable. */
  readonly state: 'writable' | 'to-be-made' | 'no-folder' | { readonly code: string };
  /** The fix for when root is denied access because another user owns the directory. */
  readonly ownerRemedy?: string;
  /** How another user could have tampered with it. */
  readonly risk?: 'writable-by-others' | 'foreign-links';
}

export interface ListenFacts {
  /** Whether any process is already listening there. */
  readonly isTaken: boolean;
  /** Whether it is reachable from other hosts. */
  readonly isOpen: boolean;
}
