import { DEFAULT_MINOR } from '#config/kubelet/version.ts';
import { humanLimit } from '#config/numbers/bytes.ts';
import { protectsRequests } from '#config/policy.ts';
import { greatestLimitBytes, toKernelLimit } from '../tree/memory-files.ts';
import type { QosContainer, QosInputs, QosPod } from './model.ts';
import { releaseRules } from './releases.ts';
import type { ExplainedLimit } from './throttling.ts';

export const NO_POLICY: ExplainedLimit = { limit: 0n, reason: 'memoryReservationPolicy is None' };
export const ONLY_LOW: ExplainedLimit = { limit: 0n, reason: 'Soft protects by memory.low only' };
const NO_REQUEST: ExplainedLimit = { limit: 0n, reason: 'no memory request' };
const BEST_EFFORT: ExplainedLimit = { limit: 0n, reason: 'a BestEffort pod is not protected' };
const LOW_OF_GUARANTEED: ExplainedLimit = {
  limit: 0n,
  reason: 'a Guaranteed pod is protected by memory.min',
};
const MIN_OF_BURSTABLE: ExplainedLimit = {
  limit: 0n,
  reason: 'a Burstable pod is protected by memory.low',
};

/** The request and limit of a pod or container. */
export interface Claimant {
  /** What the request is called in the explanation shown to users, as in "pod request 1Gi". */
  readonly what: 'request' | 'pod request';
  readonly requestBytes: bigint;
  /** null without a limit. `protection: safe` keeps memory.min below this. */
  readonly limitBytes: bigint | null;
}

/** memory.min of a pod or container. Under TieredReservation (KEP-2570), Guaranteed pods get their request and others 0. */
export function minProtection(pod: QosPod, claimant: Claimant, inputs: QosInputs): ExplainedLimit {
  const without = unprotected(pod, claimant, inputs);
  if (without !== undefined) {
    return without;
  }
  if (inputs.policy.memoryReservationPolicy === 'Soft') return ONLY_LOW;
  // Without tiers (the Hard policy, or the rules of kubelets before 1.36), Burstable pods get a memory.min too.
  if (pod.qosClass !== 'Guaranteed' && releaseRules(inputs.policy).isTiered) {
    return pod.qosClass === 'Burstable' ? MIN_OF_BURSTABLE : BEST_EFFORT;
  }
  const override = pod.overrides?.protection;
  const value = hardProtection(claimant, (override?.value ?? inputs.policy.protection) === 'safe', inputs);
  return override === undefined
    ? value
    : { ...value, reason: `${value.reason}; ${override.source} says ${override.value}` };
}

function hardProtection(
  { requestBytes, limitBytes, what }: Claimant,
  isSafe: boolean,
  inputs: QosInputs,
): ExplainedLimit {
  if (!isSafe || limitBytes === null) {
    return floored(what, requestBytes, inputs);
  }
  // A memory.min equal to memory.max causes OOM kills, so `protection: safe` stays below the limit, by default by 10%.
  const { headroom } = inputs.policy;
  const belowLimitBytes = BigInt(Math.floor(Number(limitBytes) * (1 - headroom)));
  const bytes = belowLimitBytes < requestBytes ? belowLimitBytes : requestBytes;
  const limit = toKernelLimit(bytes, inputs.node.pageSizeBytes);
  const reason =
    belowLimitBytes < requestBytes
      ? `limit ${humanLimit(limitBytes)} less ${Number((headroom * 100).toFixed(6))}% headroom`
      : `${what} ${humanLimit(requestBytes)}`;
  return { limit, reason };
}

/**
 * memory.low of a pod or container. Under TieredReservation (KEP-2570), Burstable pods get their request and others 0. Under
 * Soft, the policy of `profile: protect`, Guaranteed pods get their request too.
 */
export function lowProtection(pod: QosPod, claimant: Claimant, inputs: QosInputs): ExplainedLimit {
  const without = unprotected(pod, claimant, inputs);
  if (without !== undefined) {
    return without;
  }
  if (!releaseRules(inputs.policy).isTiered) {
    return noLow(inputs);
  }
  return pod.qosClass === 'Guaranteed' && inputs.policy.memoryReservationPolicy !== 'Soft'
    ? LOW_OF_GUARANTEED
    : floored(claimant.what, claimant.requestBytes, inputs);
}

export function noLow({ policy }: QosInputs): ExplainedLimit {
  const name = policy.memoryReservationPolicy === 'Hard' ? 'Hard' : releaseRules(policy).name;
  return { limit: 0n, reason: `${name} protects by memory.min only` };
}

function unprotected(pod: QosPod, claimant: Claimant, inputs: QosInputs): ExplainedLimit | undefined {
  if (!protectsRequests(inputs.policy)) {
    return NO_POLICY;
  }
  if (pod.overrides?.protection?.value === 'none') {
    return { limit: 0n, reason: `${pod.overrides.protection.source} says none` };
  }
  // The kubelet treats a BestEffort pod's RuntimeClass overhead as a request and protects it, although that has no effect.
  // nodeqos copies this only when it follows the rules of an older kubelet release.
  const matchesOverhead =
    claimant.requestBytes > 0n && (inputs.policy.kubeletMinor ?? DEFAULT_MINOR) < DEFAULT_MINOR;
  if (pod.qosClass === 'BestEffort' && !matchesOverhead) {
    return BEST_EFFORT;
  }
  return claimant.requestBytes === 0n ? NO_REQUEST : undefined;
}

export function floored(what: string, bytes: bigint, inputs: QosInputs): ExplainedLimit {
  const limit = toKernelLimit(bytes, inputs.node.pageSizeBytes);
  return { limit, reason: `${what} ${humanLimit(bytes)}` };
}

export function podClaimant({ requestBytes, limitBytes }: QosPod): Claimant {
  return { what: 'pod request', requestBytes, limitBytes };
}

/** The request and limit of a container. One without a limit of its own inherits the pod-level limit. */
export function containerClaimant(pod: QosPod, { requestBytes, limitBytes }: QosContainer): Claimant {
  return { what: 'request', requestBytes, limitBytes: limitBytes ?? pod.podLevelLimitBytes };
}

/** The memory.min and memory.low of a pod's own cgroup, before any adjustment to usage. At least one of them is 0. */
export function plannedProtection(
  pod: QosPod,
  inputs: QosInputs,
): { readonly minBytes: bigint; readonly lowBytes: bigint } {
  const claimant = podClaimant(pod);
  const bytes = ({ limit }: ExplainedLimit): bigint =>
    limit === 'max' ? greatestLimitBytes(inputs.node.pageSizeBytes) : limit;
  return {
    minBytes: bytes(minProtection(pod, claimant, inputs)),
    lowBytes: bytes(lowProtection(pod, claimant, inputs)),
  };
}
