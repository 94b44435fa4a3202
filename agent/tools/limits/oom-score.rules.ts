import { isCritical } from '#agent/decide/pods/pod.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import { aggregateResource, memoryRequestBytes, withClaimed } from '#agent/decide/pods/resources.ts';
import type { Container, Pod } from '#agent/model/pod.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { isPositive, quantityToInteger, ZERO } from '#config/numbers/quantity.ts';

const GUARANTEED = -997;
const BEST_EFFORT = 1000;
/** Burstable scores stay strictly between those of Guaranteed and BestEffort containers. */
const BURSTABLE_LOWEST = 3;
const BURSTABLE_HIGHEST = 999;

/**
 * The oom_score_adj that the kubelet gives a container on a machine with `capacityBytes` of memory, which must be above 0. A
 * Burstable container's score falls as its request takes a larger share of the machine. A sidecar's score is never above that of
 * the pod's smallest regular container, so that the sidecar is not killed first (kubelet: GetContainerOOMScoreAdjust). An ephemeral
 * container counts as requesting nothing.
 */
export function oomScoreAdj(pod: Pod, container: Container, capacityBytes: bigint): number {
  if (isCritical(pod) && pod.priorityClassName === 'system-node-critical') return GUARANTEED;
  switch (qosClassInForce(pod)) {
    case 'Guaranteed':
      return GUARANTEED;
    case 'BestEffort':
      return BEST_EFFORT;
    case 'Burstable':
      return burstableScore(scoredRequestBytes(pod, container) + shareOfPodLevelBytes(pod), capacityBytes);
  }
}

/** The request from which a container's score is computed. For a sidecar, it is at least the smallest regular container's request. */
function scoredRequestBytes(pod: Pod, container: Container): bigint {
  switch (container.type) {
    case 'ephemeral':
      return 0n;
    case 'sidecar':
      return greatest(memoryRequestBytes(container), smallestRegularBytes(pod));
    case 'init':
    case 'regular':
      return memoryRequestBytes(container);
  }
}

/** The smallest memory request of a regular container in bytes; 0 in a pod that has none. */
function smallestRegularBytes(pod: Pod): bigint {
  const requests = pod.containers.filter(({ type }) => type === 'regular').map(memoryRequestBytes);
  return requests.reduce((smallest, bytes) => (bytes < smallest ? bytes : smallest), requests[0] ?? 0n);
}

/**
 * Each regular and init container's equal share of the pod-level memory request that the containers leave unclaimed,
 * truncated to whole bytes.
 */
function shareOfPodLevelBytes(pod: Pod): bigint {
  const request = pod.podLevel?.requests.get('memory') ?? ZERO;
  const sharers = pod.containers.filter(({ type }) => type !== 'ephemeral').length;
  if (!isPositive(request) || sharers === 0) return 0n;
  const ofContainers = quantityToInteger(
    withClaimed(aggregateResource(pod.containers, 'requests', 'memory'), pod, 'requests', 'memory'),
  );
  return (quantityToInteger(request) - ofContainers) / BigInt(sharers);
}

function burstableScore(bytes: bigint, capacityBytes: bigint): number {
  const score = 1000n - (1000n * bytes) / capacityBytes;
  return Math.min(BURSTABLE_HIGHEST, Math.max(BURSTABLE_LOWEST, Number(score)));
}
