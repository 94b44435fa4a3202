import { podName } from '#agent/decide/pods/pod.ts';
import type { Container, ContainerId, Pod } from '#agent/model/pod.ts';
import type { QosClass } from '#cgroup/tree/layout.ts';
import { defined } from '#config/text/defined.ts';

/** A pod as read from the runtime's answers. */
export interface RunningCriPod {
  readonly pod: Pod;
  readonly qosClass: QosClass | undefined;
  /** Whether a kubelet created it. */
  readonly isOfKubelet: boolean;
}

/** Manifests merged with running pods. */
export interface MergedPods {
  /** One pod for each manifest. A running pod also has its UID, QoS class and container IDs. */
  readonly ofManifests: readonly Pod[];
  /** Running pods without a manifest. */
  readonly others: readonly RunningCriPod[];
}

/**
 * Matches each manifest to a running pod: by UID if it has one, else by namespace and name. If the node name, which the
 * kubelet appends to static pods, is unknown, a name prefix with the same containers matches too. The spec comes from the
 * manifest, the status from the runtime.
 */
export function mergeWithManifests(manifests: readonly Pod[], running: readonly RunningCriPod[]): MergedPods {
  const left = new Set(running);
  const found = new Map<Pod, RunningCriPod>();
  // Match the longest names first, so that the pod `web-cache-node` goes to the manifest `web-cache` and not to `web`.
  const byLength = manifests.toSorted((a, b) => b.name.length - a.name.length);
  for (const isIts of [hasItsUid, hasItsName, beginsWithItsName]) {
    for (const manifest of byLength.filter((one) => !found.has(one))) {
      const one = [...left].find((candidate) => isIts(manifest, candidate.pod));
      if (one !== undefined) {
        left.delete(one);
        found.set(manifest, one);
      }
    }
  }
  return {
    ofManifests: manifests.map((manifest) => {
      const one = found.get(manifest);
      return one === undefined ? manifest : joined(manifest, one);
    }),
    others: [...left],
  };
}

function hasItsUid(manifest: Pod, { cgroupUid }: Pod): boolean {
  return manifest.cgroupUid !== undefined && manifest.cgroupUid === cgroupUid;
}

function hasItsName(manifest: Pod, pod: Pod): boolean {
  return manifest.cgroupUid === undefined && podName(manifest) === podName(pod);
}

function beginsWithItsName(manifest: Pod, pod: Pod): boolean {
  const { cgroupUid, nodeName, isStatic, namespace } = manifest;
  if (cgroupUid !== undefined || nodeName !== undefined || !isStatic || !pod.isStatic) return false;
  const names = new Set(manifest.containers.map(({ name }) => name));
  return (
    pod.namespace === namespace &&
    pod.name.startsWith(`${manifest.name}-`) &&
    pod.containers.every(({ name }) => names.has(name))
  );
}

function joined(manifest: Pod, { pod, qosClass }: RunningCriPod): Pod {
  const ids = new Map(pod.containers.map(({ name, containerId }) => [name, containerId]));
  const { uid, cgroupUid, phase } = pod;
  return {
    ...manifest,
    name: pod.name,
    ...defined({ uid, cgroupUid, phase, reportedQosClass: qosClass }),
    containers: manifest.containers.map((container) => identified(container, ids.get(container.name))),
  };
}

/** Adds a running container's ID. In a running pod, an init container that is not running has completed. */
function identified(container: Container, id: ContainerId | undefined): Container {
  if (id !== undefined) return { ...container, containerId: id, terminated: false, isWaiting: undefined };
  return container.type === 'init' ? { ...container, terminated: true } : container;
}
