/** The parts of Kubernetes objects that these tests use. They share no code with the readers under test. */
type Amounts = Readonly<Record<string, string>>;

export interface Resources {
  readonly requests?: Amounts;
  readonly limits?: Amounts;
}

export interface Container {
  readonly name: string;
  /** Busybox, unless it is given. */
  readonly image?: string;
  readonly resources?: Resources;
  readonly restartPolicy?: 'Always';
  readonly command?: readonly string[];
  readonly volumeMounts?: readonly object[];
}

export interface PodSpec {
  readonly containers: readonly Container[];
  readonly initContainers?: readonly Container[];
  readonly resources?: Resources;
  readonly priorityClassName?: string;
  readonly runtimeClassName?: string;
  readonly overhead?: Amounts;
  readonly volumes?: readonly object[];
  readonly nodeName?: string;
  readonly restartPolicy?: 'Never' | 'OnFailure';
}

/** A pod to start: through the API server, or from the kubelet's manifest folder. */
export interface Workload {
  readonly name: string;
  readonly spec: PodSpec;
  readonly isStatic?: boolean;
}

interface ContainerStatus {
  readonly name: string;
  readonly containerID?: string;
  readonly restartCount?: number;
  readonly state: { readonly running?: object };
  readonly resources?: Resources;
}

export interface Pod {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly annotations?: Amounts;
    readonly deletionTimestamp?: string;
  };
  readonly spec: PodSpec;
  readonly status: {
    readonly phase: string;
    readonly podIP?: string;
    readonly reason?: string;
    readonly qosClass: string;
    readonly conditions?: readonly {
      readonly type: string;
      readonly status: string;
      readonly reason?: string;
    }[];
    readonly containerStatuses?: readonly ContainerStatus[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
  };
}

interface MemoryStats {
  readonly availableBytes: number;
  readonly workingSetBytes: number;
}

export interface FilesystemStats {
  readonly availableBytes: number;
  readonly capacityBytes: number;
  readonly inodesFree: number;
  readonly inodes: number;
}

/** /stats/summary */
export interface Summary {
  readonly node: {
    readonly memory: MemoryStats;
    readonly systemContainers: readonly { readonly name: string; readonly memory: MemoryStats }[];
    readonly fs: FilesystemStats;
    readonly runtime: { readonly imageFs: FilesystemStats };
    readonly rlimit: { readonly maxpid: number; readonly curproc: number };
  };
  readonly pods: readonly {
    readonly podRef: { readonly name: string };
    readonly memory?: { readonly workingSetBytes?: number };
  }[];
}

export const MIB = 2 ** 20;

export function isReady({ status }: Pod): boolean {
  return status.conditions?.some(({ type, status: value }) => type === 'Ready' && value === 'True') ?? false;
}

export function podList(items: readonly Pod[]): object {
  return { apiVersion: 'v1', kind: 'PodList', items };
}

const KEPT_FIELDS = [
  ...['metadata', 'namespace', 'name', 'uid', 'annotations'],
  ...['hash', 'mirror', 'source'].map((name) => `kubernetes.io/config.${name}`),
  ...[
    'spec',
    'nodeName',
    'priority',
    'priorityClassName',
    'overhead',
    'initContainers',
    'containers',
    'restartPolicy',
  ],
  ...['resources', 'requests', 'limits', 'allocatedResources', 'cpu', 'memory', 'ephemeral-storage'],
  ...[
    'status',
    'phase',
    'qosClass',
    'conditions',
    'type',
    'reason',
    'initContainerStatuses',
    'containerStatuses',
  ],
  ...['containerID', 'state', 'running', 'terminated'],
];

/** The pod without the fields that have no bearing on cgroups or evictions. */
export function trimmed(pod: Pod): Pod {
  const conditions = pod.status.conditions?.filter(({ type }) => type.startsWith('PodResize'));
  return JSON.parse(JSON.stringify({ ...pod, status: { ...pod.status, conditions } }, KEPT_FIELDS)) as Pod;
}
