// Finds the pods whose limit can be filled by more than their containers' own memory. A container's memory.min could get such a pod
// OOM-killed (`containerMin` in cgroup/memory-qos/protection.ts).

import type { Pod } from '#agent/model/pod.ts';
import { readCacheUse, unreclaimableBytes } from '#cgroup/memory-qos/cache-use.ts';
import type { LimitSharer, QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import { containerMin, containerRequestAndLimit, isSafe } from '#cgroup/memory-qos/protection.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { greatest, MIB, sumOf } from '#config/numbers/bytes.ts';
import { hasMemoryVolume } from '../pods/pod.ts';
import { qosClassInForce } from '../pods/qos-class.ts';
import { podLevelMemoryLimitBytes, podMemoryLimitBytes } from '../pods/resources.ts';

/** The memory that every pod uses outside its containers, for its sandbox. */
const SANDBOX_BYTES = MIB;

/** Finds what else can fill the pod's limit. It uses only the spec and status, which show the risk before any memory is used. */
export function limitSharer(pod: Pod): LimitSharer | undefined {
  // The runtime lists an ephemeral container like any other and shows no pod-level limit, so a pod can seem to have no limit. A
  // Guaranteed QoS class shows that it has one.
  if (podMemoryLimitBytes(pod) === null)
    return qosClassInForce(pod) === 'Guaranteed' ? 'unlimited-container' : undefined;
  if (podLevelMemoryLimitBytes(pod) !== null) return 'pod-level-limit';
  if (hasMemoryVolume(pod)) return 'memory-volume';
  if (pod.containers.some(({ type }) => type === 'ephemeral')) return 'ephemeral-container';
  return pod.containers.some(({ past }) => (past?.restarts ?? 0) > 0) ? 'restart' : undefined;
}

/**
 * Marks a pod that has lost half of its headroom to memory outside its containers. An init container needs no volume to leave files
 * in /dev/shm, and a runtime's list of pods shows no volumes at all. Returns the same object if nothing changes.
 */
export function withLeftoversSharingLimit(
  pod: QosPod,
  inputs: QosInputs,
  tree: Pick<FileTree, 'readFile'>,
): QosPod {
  const { cgroup, limitBytes, containers } = pod;
  // Without a container's cgroup, its memory cannot be told from the rest.
  const isLocated = cgroup !== null && containers.every((one) => one.cgroup !== null);
  if (!isLocated || limitBytes === null || !isSafe(pod, inputs)) return pod;
  const minBytes = sumOf(containers, (container) => {
    const { limit } = containerMin(pod, containerRequestAndLimit(pod, container), inputs);
    return limit === 'max' ? limitBytes : limit;
  });
  if (minBytes === 0n) return pod;
  const unreclaimableBytesOf = (part: string | null): bigint | undefined => {
    const use = part === null ? undefined : readCacheUse(tree, part, inputs.node.pageSizeBytes);
    return use && unreclaimableBytes(use);
  };
  const outsideBytes =
    (unreclaimableBytesOf(cgroup) ?? 0n) - sumOf(containers, (one) => unreclaimableBytesOf(one.cgroup));
  const isFilled = outsideBytes > greatest((limitBytes - minBytes) / 2n, SANDBOX_BYTES);
  return isFilled ? { ...pod, limitSharedBy: 'leftovers' } : pod;
}
