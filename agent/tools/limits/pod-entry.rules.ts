import { isCritical } from '#agent/decide/pods/pod.ts';
import { computeQosClass } from '#agent/decide/pods/qos-class.ts';
import {
  memoryLimitBytes,
  memoryRequestBytes,
  podLevelMemoryLimitBytes,
  podMemoryLimitBytes,
  podMemoryRequestBytes,
  podRequest,
} from '#agent/decide/pods/resources.ts';
import type { Container, ContainerType, Pod, QosClass } from '#agent/model/pod.ts';
import { quantityToMilli } from '#config/numbers/quantity.ts';
import { oomScoreAdj } from './oom-score.rules.ts';

/** One container of a QosReport. An amount is null if it is not set or not known. */
interface ContainerEntry {
  readonly name: string;
  readonly type: ContainerType;
  readonly memoryRequestBytes: bigint;
  readonly memoryLimitBytes: bigint | null;
  /** The pod-level limit, which is the memory.max of a container without a limit of its own. Set only for such a container. */
  readonly memoryLimitFromPodBytes?: bigint;
  readonly oomScoreAdj: number | null;
}

/** One pod of a QosReport, in output order. */
export interface PodEntry {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
  readonly qosClass: QosClass;
  readonly reportedQosClass: QosClass | null;
  readonly memoryRequestBytes: bigint;
  readonly memoryLimitBytes: bigint | null;
  readonly cpuRequestMilli: bigint;
  readonly priority: number;
  readonly critical: boolean;
  readonly containers: readonly ContainerEntry[];
}

/**
 * A pod's computed QoS class, its effective resources in bytes and millicores, and those of each container.
 * oom_score_adj needs a positive machine capacity and is null without one. Priority defaults to 0, as in the ranking.
 */
export function podEntry(pod: Pod, capacityBytes: bigint | undefined): PodEntry {
  return {
    namespace: pod.namespace,
    name: pod.name,
    uid: pod.uid ?? null,
    qosClass: computeQosClass(pod),
    reportedQosClass: pod.reportedQosClass ?? null,
    memoryRequestBytes: podMemoryRequestBytes(pod),
    memoryLimitBytes: podMemoryLimitBytes(pod),
    cpuRequestMilli: quantityToMilli(podRequest(pod, 'cpu')),
    priority: pod.priority ?? 0,
    critical: isCritical(pod),
    containers: pod.containers.map((container) => containerEntry(pod, container, capacityBytes)),
  };
}

function containerEntry(pod: Pod, container: Container, capacityBytes: bigint | undefined): ContainerEntry {
  const ownLimit = memoryLimitBytes(container);
  const fromPod = ownLimit === null ? podLevelMemoryLimitBytes(pod) : null;
  return {
    name: container.name,
    type: container.type,
    memoryRequestBytes: memoryRequestBytes(container),
    memoryLimitBytes: ownLimit,
    ...(fromPod === null ? {} : { memoryLimitFromPodBytes: fromPod }),
    oomScoreAdj: capacityBytes === undefined ? null : oomScoreAdj(pod, container, capacityBytes),
  };
}
