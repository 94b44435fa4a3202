import { parseJson } from '#config/text/document.ts';
import { asInteger, asRecord, asString, type PlainRecord, valueIn } from '#config/text/plain-value.ts';
import type { CriMessage, CriResponse } from './wire.ts';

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

/** PodSandboxState: SANDBOX_READY. */
const READY = 0;
/** ContainerState, by its numbers. */
const STATES = ['created', 'running', 'exited', 'unknown'] as const;

/** The prefix of the labels that identify a pod in CRI (kubelet: kuberuntime/labels.go). */
const POD_LABEL = 'io.kubernetes.pod.';

/** Converts sandboxes. The Kubernetes labels identify the pod, with the sandbox metadata as fallback. */
export function sandboxesOf({ items }: CriResponse<'ListPodSandbox'>): readonly Sandbox[] {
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
export function containersOf({ containers }: CriResponse<'ListContainers'>): readonly RuntimeContainer[] {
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
export function sandboxDetailOf({ status, info }: CriResponse<'PodSandboxStatus'>): SandboxDetail {
  const verbose = verboseInfo(info);
  const path = asString(valueIn(verbose, ['runtimeSpec', 'linux', 'cgroupsPath']));
  const configured = asString(valueIn(verbose, ['config', 'linux', 'cgroup_parent']));
  const parent = path === undefined ? configured : parentOf(path);
  return {
    isOnHostNetwork: status?.linux?.namespaces?.options?.network === HOST_NETWORK,
    ...(parent === undefined || parent === '' ? {} : { cgroupParent: parent }),
  };
}

/** The parent cgroup in runc's cgroupsPath, which is `slice:prefix:id` if the runtime uses systemd, and otherwise a path. */
function parentOf(cgroupsPath: string): string {
  const [slice = '', ...rest] = cgroupsPath.split(':');
  return rest.length > 0 ? slice : cgroupsPath.slice(0, Math.max(0, cgroupsPath.lastIndexOf('/')));
}

/** Reads a container's limits. Since containerd 1.7 they are in its status; before that, only in its OCI spec. */
export function containerDetailOf({ status, info }: CriResponse<'ContainerStatus'>): ContainerDetail {
  const reported = status?.resources?.linux ?? undefined;
  return reported === undefined ? detailOfSpec(verboseInfo(info)) : detailOfStatus(reported);
}

function detailOfStatus(linux: CriMessage<'LinuxContainerResources'>): ContainerDetail {
  return detail(BigInt(linux.memory_limit_in_bytes), BigInt(linux.cpu_quota), BigInt(linux.cpu_period));
}

function detailOfSpec(verbose: PlainRecord | undefined): ContainerDetail {
  const resources = valueIn(verbose, ['runtimeSpec', 'linux', 'resources']);
  const number = (...path: string[]): bigint => asInteger(valueIn(resources, path)) ?? 0n;
  return detail(number('memory', 'limit'), number('cpu', 'quota'), number('cpu', 'period'));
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
