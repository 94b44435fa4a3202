import { parseJson } from '../../../config/text/document.ts';
import {
  asInteger,
  asRecord,
  asString,
  type PlainRecord,
  valueAt,
} from '../../../config/text/plain-value.ts';

/** An entry of ListPodSandbox. */
export interface Sandbox {
  readonly id: string;
  readonly namespace: string;
  readonly name: string;
  /** Empty if its creator set none. */
  readonly uid: string;
  /** Incremented each time the pod's sandbox is recreated. */
  readonly attempt: number;
  readonly isReady: boolean;
  /** Nanoseconds since the epoch. */
  readonly createdAtNs: bigint;
  readonly labels: ReadonlyMap<string, string>;
  readonly annotations: ReadonlyMap<string, string>;
}

/** An entry of ListContainers. */
export interface RuntimeContainer {
  readonly id: string;
  readonly sandboxId: string;
  readonly name: string;
  readonly attempt: number;
  readonly state: 'created' | 'running' | 'exited' | 'unknown';
  readonly createdAtNs: bigint;
  readonly annotations: ReadonlyMap<string, string>;
}

/** Details from PodSandboxStatus. */
export interface SandboxDetail {
  /** The parent cgroup of its containers; undefined if the runtime does not report it. */
  readonly cgroupParent?: string;
  readonly isOnHostNetwork: boolean;
}

/** Details from ContainerStatus. An absent limit is unlimited or unreported. */
export interface ContainerDetail {
  readonly memoryLimitBytes?: bigint;
  /** Millicores. */
  readonly cpuLimitMilli?: bigint;
}

/** The runtime's identity. */
export interface RuntimeVersion {
  /** Such as `containerd` or `cri-o`. */
  readonly name: string;
  readonly version: string;
}

type Texts = Readonly<Record<string, string>>;

/** Responses as the library decodes them: an absent message is null, a 64-bit integer a string. */
export interface VersionResponse {
  readonly runtime_name: string;
  readonly runtime_version: string;
}

export interface ListPodSandboxResponse {
  readonly items: readonly {
    readonly id: string;
    readonly metadata: {
      readonly name: string;
      readonly uid: string;
      readonly namespace: string;
      readonly attempt: number;
    } | null;
    readonly state: number;
    readonly created_at: string;
    readonly labels: Texts;
    readonly annotations: Texts;
  }[];
}

export interface ListContainersResponse {
  readonly containers: readonly {
    readonly id: string;
    readonly pod_sandbox_id: string;
    readonly metadata: { readonly name: string; readonly attempt: number } | null;
    readonly state: number;
    readonly created_at: string;
    readonly annotations: Texts;
  }[];
}

export interface PodSandboxStatusResponse {
  readonly status: {
    readonly linux: {
      readonly namespaces: { readonly options: { readonly network: number } | null } | null;
    } | null;
  } | null;
  readonly info: Texts;
}

export interface ContainerStatusResponse {
  readonly status: {
    readonly resources: { readonly linux: LinuxResources | null } | null;
  } | null;
  readonly info: Texts;
}

interface LinuxResources {
  readonly cpu_period: string;
  readonly cpu_quota: string;
  readonly memory_limit_in_bytes: string;
}

/** PodSandboxState: SANDBOX_READY. */
const READY = 0;
/** ContainerState, by its numbers. */
const STATES = ['created', 'running', 'exited', 'unknown'] as const;

/** The prefix of the labels that identify a pod in CRI (kubelet: kuberuntime/labels.go). */
const POD_LABEL = 'io.kubernetes.pod.';

/** Converts sandboxes. The Kubernetes labels identify the pod, with the sandbox metadata as fallback. */
export function sandboxesOf({ items }: ListPodSandboxResponse): readonly Sandbox[] {
  return items.map(({ id, metadata, state, created_at: createdAt, labels, annotations }) => ({
    id,
    namespace: labels[`${POD_LABEL}namespace`] ?? metadata?.namespace ?? '',
    name: labels[`${POD_LABEL}name`] ?? metadata?.name ?? '',
    uid: labels[`${POD_LABEL}uid`] ?? metadata?.uid ?? '',
    attempt: metadata?.attempt ?? 0,
    isReady: state === READY,
    createdAtNs: BigInt(createdAt),
    labels: new Map(Object.entries(labels).filter(([key]) => !key.startsWith(POD_LABEL))),
    annotations: new Map(Object.entries(annotations)),
  }));
}

/** Converts containers. An unrecognised state becomes unknown. */
export function containersOf({ containers }: ListContainersResponse): readonly RuntimeContainer[] {
  return containers.map((container) => ({
    id: container.id,
    sandboxId: container.pod_sandbox_id,
    name: container.metadata?.name ?? '',
    attempt: container.metadata?.attempt ?? 0,
    state: STATES[container.state] ?? 'unknown',
    createdAtNs: BigInt(container.created_at),
    annotations: new Map(Object.entries(container.annotations)),
  }));
}

/** NamespaceMode: NODE. */
const HOST_NETWORK = 2;

/**
 * Reads a sandbox status. CRI has no field for the pod's cgroup: it is in the verbose info of containerd and CRI-O, in the
 * OCI spec's cgroupsPath or in containerd's copy of the sandbox config.
 */
export function sandboxDetailOf({ status, info }: PodSandboxStatusResponse): SandboxDetail {
  const verbose = verboseInfo(info);
  const path = asString(valueAt(below(verbose, 'runtimeSpec', 'linux'), 'cgroupsPath'));
  const configured = asString(valueAt(below(verbose, 'config', 'linux'), 'cgroup_parent'));
  const parent = path === undefined ? configured : parentOf(path);
  return {
    isOnHostNetwork: status?.linux?.namespaces?.options?.network === HOST_NETWORK,
    ...(parent === undefined || parent === '' ? {} : { cgroupParent: parent }),
  };
}

/** `slice:prefix:id` for a runtime that goes through systemd, else a path (runc: cgroupsPath). */
function parentOf(cgroupsPath: string): string {
  const [slice = '', ...rest] = cgroupsPath.split(':');
  return rest.length > 0 ? slice : cgroupsPath.slice(0, Math.max(0, cgroupsPath.lastIndexOf('/')));
}

/** The limits of a container: in its status since containerd 1.7, before that in its specification only. */
export function containerDetailOf({ status, info }: ContainerStatusResponse): ContainerDetail {
  const stated = status?.resources?.linux ?? undefined;
  return stated === undefined ? detailOfSpec(verboseInfo(info)) : detailOfStatus(stated);
}

function detailOfStatus(linux: LinuxResources): ContainerDetail {
  return detail(BigInt(linux.memory_limit_in_bytes), BigInt(linux.cpu_quota), BigInt(linux.cpu_period));
}

function detailOfSpec(verbose: PlainRecord | undefined): ContainerDetail {
  const resources = below(verbose, 'runtimeSpec', 'linux', 'resources');
  const number = (record: PlainRecord | undefined, key: string): bigint =>
    asInteger(valueAt(record, key) ?? null) ?? 0n;
  const cpu = below(resources, 'cpu');
  return detail(number(below(resources, 'memory'), 'limit'), number(cpu, 'quota'), number(cpu, 'period'));
}

/** Values this large mean unlimited. */
const NO_LIMIT_BYTES = 1n << 62n;

function detail(limitBytes: bigint, quota: bigint, period: bigint): ContainerDetail {
  return {
    ...(limitBytes > 0n && limitBytes < NO_LIMIT_BYTES ? { memoryLimitBytes: limitBytes } : {}),
    ...(quota > 0n && period > 0n ? { cpuLimitMilli: (quota * 1000n + period - 1n) / period } : {}),
  };
}

/** The verbose info: JSON under the key that containerd and CRI-O use. */
function verboseInfo(info: Readonly<Record<string, string>>): PlainRecord | undefined {
  const text = info['info'];
  return text === undefined ? undefined : asRecord(parseJson(text));
}

function below(record: PlainRecord | undefined, ...keys: readonly string[]): PlainRecord | undefined {
  return keys.reduce<PlainRecord | undefined>((above, key) => asRecord(valueAt(above, key)), record);
}
