import { humanLimit } from '#config/numbers/bytes.ts';
import { compareLimits, toKernelLimit } from '../tree/memory-files.ts';
import type { QosContainer, QosInputs, QosPod } from './model.ts';
import { releaseRules } from './releases.ts';
import type { ExplainedLimit } from './throttling.ts';
import { explicitLimit } from './throttling-overrides.ts';

/** memory.oom.group of a pod's containers; undefined leaves it to the runtime. */
export function oomGroup({ overrides }: QosPod): ExplainedLimit | undefined {
  const group = overrides?.['oom-group'];
  if (group === undefined) return undefined;
  return group.value
    ? { limit: 1n, reason: `an OOM kill ends the whole container (${group.source})` }
    : { limit: 0n, reason: `an OOM kill ends one process (${group.source})` };
}

/** memory.swap.max of a container; undefined leaves it to the runtime. */
export function swapMax(pod: QosPod, container: QosContainer, inputs: QosInputs): ExplainedLimit | undefined {
  const override = pod.overrides?.['swap-max'];
  if (override !== undefined) {
    const ceiling = override.bounds?.maxSwapBytes ?? 'max';
    const capped = { value: ceiling, source: `${override.source}, capped by overrides.annotations.maxSwap` };
    return explicitLimit(compareLimits(override.value, ceiling) > 0 ? capped : override, inputs);
  }
  const { swap } = inputs.policy;
  if (swap === undefined || mayHaveHiddenLimit(pod, inputs)) return undefined;
  const askedBytes = askedSwapBytes(container, inputs) ?? askedSwapBytes(pod, inputs);
  if (askedBytes !== undefined) return asAsked(askedBytes);
  if (swap === 'NoSwap') return NO_SWAP;
  const ofPod = hasPodSwap(pod, inputs) ? limitedSwap(pod, podLevelOf(pod), inputs) : undefined;
  if (ofPod?.limit === 0n) return ofPod;
  return ofPod !== undefined && container.requestBytes === 0n
    ? { limit: 'max', reason: "no request of its own; the pod's memory.swap.max applies" }
    : limitedSwap(pod, container, inputs);
}

/** memory.swap.max of a pod's own cgroup; undefined leaves it to the kubelet. */
export function podSwapMax(pod: QosPod, inputs: QosInputs): ExplainedLimit | undefined {
  const { swap } = inputs.policy;
  const askedBytes = askedSwapBytes(pod, inputs);
  if (askedBytes !== undefined) return swap === undefined ? undefined : asAsked(askedBytes);
  if (!hasPodSwap(pod, inputs)) return undefined;
  const override = pod.overrides?.['swap-max'];
  // A swap-max override applies to each container, so lift the pod's swap limit, which would cap it. A gVisor or Kata pod has no
  // container cgroups, so it keeps its limit.
  if (override !== undefined && pod.sandbox === undefined)
    return { limit: 'max', reason: `${override.source} limits each container` };
  if (swap === undefined) return undefined;
  if (swap === 'LimitedSwap') return limitedSwap(pod, podLevelOf(pod), inputs);
  // A 0 on the pod would also apply to a container that asks for swap.
  return pod.containers.some((one) => (askedSwapBytes(one, inputs) ?? 0n) > 0n) ? undefined : NO_SWAP;
}

function askedSwapBytes(part: QosPod | QosContainer, { policy }: QosInputs): bigint | undefined {
  return releaseRules(policy).hasWorkloadSwap ? part.swapLimitBytes : undefined;
}

/**
 * The value for a limits.swap. The kubelet decides whether to grant an amount, and when a resize applies, so the file is left to
 * it. Only 0 is planned: if a resize sets that and nodeqos has already written it, leaving the file would restore its earlier value.
 */
function asAsked(bytes: bigint): ExplainedLimit | undefined {
  return bytes === 0n ? noSwap('limits.swap is 0') : undefined;
}

function mayHaveHiddenLimit({ hasUnknownSwapLimits }: QosPod, { policy }: QosInputs): boolean {
  return hasUnknownSwapLimits === true && policy.appliesSwapLimits === true;
}

const NO_SWAP = noSwap('memoryQos.swap is NoSwap');

type Amounts = Pick<QosContainer, 'requestBytes' | 'limitBytes' | 'isEqualWithoutClaims'>;

function hasPodSwap({ podLevel }: QosPod, { policy }: QosInputs): boolean {
  return podLevel && releaseRules(policy).limitsSwapOfPods;
}

function podLevelOf({ requestBytes, overheadBytes = 0n, podLevelLimitBytes }: QosPod): Amounts {
  return { requestBytes: requestBytes - overheadBytes, limitBytes: podLevelLimitBytes };
}

/**
 * The swap limit under LimitedSwap (KEP-2400): request / capacity × total swap for eligible Burstable pods, and otherwise 0. It
 * is computed in float64 like the kubelet's. Undefined if the node's capacity or swap size is needed but unknown.
 */
function limitedSwap(
  pod: QosPod,
  { requestBytes, limitBytes, isEqualWithoutClaims }: Amounts,
  { node }: QosInputs,
): ExplainedLimit | undefined {
  if (pod.qosClass !== 'Burstable') return noSwap(`a ${pod.qosClass} pod does not swap`);
  if (pod.isCritical === true) return noSwap('a critical pod does not swap');
  if (requestBytes <= 0n) return noSwap('no memory request');
  if (requestBytes === limitBytes || isEqualWithoutClaims === true)
    return noSwap(`request equals limit (${humanLimit(requestBytes)})`);
  const { capacityBytes, swapTotalBytes, pageSizeBytes } = node;
  if (capacityBytes === undefined || swapTotalBytes === undefined) return undefined;
  if (requestBytes > capacityBytes) return noSwap("the request exceeds the node's memory");
  const bytes = Math.trunc((Number(requestBytes) / Number(capacityBytes)) * Number(swapTotalBytes));
  const limit = toKernelLimit(BigInt(bytes), pageSizeBytes);
  return {
    limit,
    reason: `request ${humanLimit(requestBytes)} / capacity ${humanLimit(capacityBytes)} × swap ${humanLimit(swapTotalBytes)}`,
  };
}

function noSwap(why: string): ExplainedLimit {
  return { limit: 0n, reason: why };
}
