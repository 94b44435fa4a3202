import { createHash } from 'node:crypto';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import type { Container, ContainerId, Pod } from '#agent/model/pod.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';

/**
 * Fills in missing UIDs and container IDs, derived from the names so that they are stable. A regular init container
 * without a status counts as completed, since its pod is running.
 */
export function withIdentities(pods: readonly Pod[]): readonly Pod[] {
  const runtime = runtimeOf(pods);
  return pods.map((pod) => withIdentity(pod, runtime));
}

function runtimeOf(pods: readonly Pod[]): ContainerId['runtime'] {
  return (
    pods.find(({ containers }) => containers.some(hasId))?.containers.find(hasId)?.containerId?.runtime ??
    'containerd'
  );
}

function hasId({ containerId }: Container): boolean {
  return containerId !== undefined;
}

function withIdentity(pod: Pod, runtime: ContainerId['runtime']): Pod {
  const key = `${pod.namespace}/${pod.name}`;
  const uid = pod.uid ?? uuidOf(key);
  return {
    ...pod,
    uid,
    cgroupUid: pod.cgroupUid ?? uid,
    phase: pod.phase === undefined || isWaiting(pod) ? 'Running' : pod.phase,
    containers: pod.containers.map((container) =>
      container.containerId === undefined && container.isWaiting !== true
        ? started(container, { runtime, id: digest(`${key}/${container.name}`) })
        : container,
    ),
  };
}

/** A manifest that never passed through the API server may say Pending; the fake node runs it. */
function isWaiting(pod: Pod): boolean {
  return pod.uid === undefined && pod.phase === 'Pending';
}

/** A 64-digit ID for a pod's sandbox, which no status names. */
export function sandboxId(pod: Pod): string {
  return digest(`${pod.cgroupUid ?? ''} sandbox`);
}

/** A number from 0 to 99, derived from a hash of the text. */
export function stablePercentile(text: string): bigint {
  return BigInt(`0x${digest(text).slice(0, 8)}`) % 100n;
}

/** A UUID derived from a hash of the text. */
export function uuidOf(text: string): string {
  const hex = digest(text);
  return [
    hex.slice(0, 8),
    hex.slice(8, 12),
    `4${hex.slice(13, 16)}`,
    `a${hex.slice(17, 20)}`,
    hex.slice(20, 32),
  ].join('-');
}

function started(container: Container, containerId: ContainerId): Container {
  return { ...container, containerId, terminated: container.terminated || container.type === 'init' };
}

function digest(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}

/**
 * Fills in each missing UID and container ID whose generated cgroup exists, so that the manifests that a fake node was built
 * from work with it unchanged.
 */
export function identitiesInTree(pods: readonly Pod[], layout: CgroupLayout, tree: FileTree): readonly Pod[] {
  const runtime = runtimeOf(pods);
  return pods.map((pod) => {
    if (pod.cgroupUid === undefined) {
      const identified = withIdentity(pod, runtime);
      const cgroup = layout.podCgroup(qosClassInForce(pod), identified.cgroupUid ?? '');
      return cgroup !== undefined && tree.readDirectory(cgroup).kind === 'read' ? identified : pod;
    }
    if (pod.containers.every(hasId)) return pod;
    const directory = pod.cgroupUid && layout.podCgroup(qosClassInForce(pod), pod.cgroupUid);
    const candidates = withIdentity(pod, runtime).containers;
    if (directory === undefined || directory === '') return pod;
    return {
      ...pod,
      containers: pod.containers.map((container, position) => {
        const candidate = candidates[position];
        return container.containerId === undefined &&
          candidate &&
          isInTree(candidate, directory, layout, tree)
          ? candidate
          : container;
      }),
    };
  });
}

function isInTree(container: Container, directory: string, layout: CgroupLayout, tree: FileTree): boolean {
  const { containerId } = container;
  return (
    containerId !== undefined &&
    layout
      .containerLeafNames(containerId.runtime, containerId.id)
      .some((leaf) => tree.readDirectory(`${directory}/${leaf}`).kind === 'read')
  );
}
