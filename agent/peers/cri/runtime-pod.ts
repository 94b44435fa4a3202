import { ANNOTATION_PREFIX } from '#agent/model/pod.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { compareBytewise } from '#cgroup/byte-order.ts';
import { parsePodCgroup, type QosClass } from '#cgroup/tree/layout.ts';
import { defined } from '#config/text/defined.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import type { ContainerDetail, RuntimeContainer, Sandbox, SandboxDetail } from './messages.ts';

/** A pod as the runtime sees it: its sandbox, and the running containers in it. */
export interface RuntimePod {
  readonly sandbox: Sandbox;
  /** One container for each name, sorted by name. */
  readonly containers: readonly RuntimeContainer[];
}

/** A pod with its fetched details. */
export interface KnownPod extends RuntimePod {
  readonly runtime: string;
  readonly detail: SandboxDetail | 'unknown';
  readonly limits: ReadonlyMap<string, ContainerDetail | 'unknown'>;
}

/**
 * The running pods: per UID the latest sandbox that is ready or still has a running container (the pause process may have
 * been killed). A container counts while its state is running or unknown; a restart creates a new one. Exited containers,
 * such as completed init containers, need no plan.
 */
export function runtimePods(
  sandboxes: readonly Sandbox[],
  containers: readonly RuntimeContainer[],
): readonly RuntimePod[] {
  const running = containers.filter(({ state }) => state === 'running' || state === 'unknown');
  const bySandbox = groupedBy(running, ({ sandboxId }) => sandboxId);
  const alive = sandboxes.filter(({ isReady, id }) => isReady || bySandbox.has(id));
  const byPod = groupedBy(alive, ({ uid, id }) => (uid === '' ? `sandbox ${id}` : uid));
  return [...byPod.values()].flatMap((attempts) => {
    const sandbox = latest(attempts);
    if (sandbox === undefined) return [];
    const byName = groupedBy(bySandbox.get(sandbox.id) ?? [], ({ name }) => name);
    const newest = [...byName.values()].flatMap((all) => latest(all) ?? []);
    return [{ sandbox, containers: newest.toSorted((a, b) => compareBytewise(a.name, b.name)) }];
  });
}

interface Attempt {
  readonly id: string;
  readonly attempt: number;
  readonly createdAtNs: bigint;
}

function latest<T extends Attempt>(attempts: readonly T[]): T | undefined {
  return attempts.toSorted(compareAttempts).at(-1);
}

function compareAttempts(a: Attempt, b: Attempt): number {
  if (a.createdAtNs !== b.createdAtNs) return a.createdAtNs < b.createdAtNs ? -1 : 1;
  return a.attempt - b.attempt || compareBytewise(a.id, b.id);
}

/** The QoS class implied by the cgroup parent; undefined if that is not this pod's cgroup. */
export function qosClassOf({ sandbox, detail }: KnownPod): QosClass | undefined {
  if (detail === 'unknown' || detail.cgroupParent === undefined) return undefined;
  const named = parsePodCgroup(detail.cgroupParent);
  if (named === undefined) return undefined;
  const isIts = named.cgroupUid.replaceAll('_', '-') === sandbox.uid.replaceAll('_', '-');
  return isIts ? named.qosClass : undefined;
}

/** The kubelet's annotation for a pod's origin (kubelet: types/pod_update.go). */
export const CONFIG_SOURCE = 'kubernetes.io/config.source';
const ORIGIN = [CONFIG_SOURCE, 'kubernetes.io/config.hash', 'kubernetes.io/config.mirror'];

/** The kubelet's annotation on each container (kubelet: kuberuntime/labels.go). */
const GRACE = 'io.kubernetes.pod.terminationGracePeriod';

/**
 * Converts a runtime's pod to a v1 Pod. The runtime knows no requests. For a Guaranteed pod they default to the limits; for other
 * pods they are set to 0 to prevent that defaulting.
 */
export function podDocument(pod: KnownPod): PlainRecord {
  const { sandbox, containers, detail, limits, runtime } = pod;
  const qosClass = qosClassOf(pod);
  const grace = graceSecondsOf(containers);
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      namespace: sandbox.namespace,
      name: sandbox.name,
      uid: sandbox.uid,
      labels: Object.fromEntries(sandbox.labels),
      annotations: Object.fromEntries(
        [...sandbox.annotations].filter(([key]) => ORIGIN.includes(key) || key.startsWith(ANNOTATION_PREFIX)),
      ),
    },
    spec: {
      hostNetwork: detail !== 'unknown' && detail.isOnHostNetwork,
      ...defined({ terminationGracePeriodSeconds: grace }),
      containers: containers.map(({ id, name }) => ({
        name,
        resources: resources(limits.get(id), qosClass),
      })),
    },
    status: {
      phase: 'Running',
      ...defined({ qosClass }),
      containerStatuses: containers.map(({ id, name }) => ({
        name,
        containerID: `${runtime}://${id}`,
        state: { running: {} },
      })),
    },
  };
}

function resources(
  detail: ContainerDetail | 'unknown' | undefined,
  qosClass: QosClass | undefined,
): PlainRecord {
  if (detail === undefined || detail === 'unknown') return {};
  const { memoryLimitBytes: memory, cpuLimitMilli: cpu } = detail;
  const limits = {
    ...(cpu === undefined ? {} : { cpu: `${cpu}m` }),
    ...(memory === undefined ? {} : { memory: String(memory) }),
  };
  if (qosClass === 'Guaranteed') return { limits };
  return { limits, requests: Object.fromEntries(Object.keys(limits).map((resource) => [resource, '0'])) };
}

/** The pod's grace period: the longest that its containers are annotated with. */
function graceSecondsOf(containers: readonly RuntimeContainer[]): number | undefined {
  const configured = containers.flatMap(({ annotations }) => {
    const text = annotations.get(GRACE) ?? '';
    return /^\d{1,9}$/.test(text) ? [Number(text)] : [];
  });
  return configured.length === 0 ? undefined : Math.max(...configured);
}
