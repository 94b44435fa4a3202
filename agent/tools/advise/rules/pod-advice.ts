// Advice for pods that need more memory as a whole than the advice for their containers covers.

import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import { podMemoryLimitBytes, podMemoryRequestBytes } from '#agent/decide/pods/resources.ts';
import { sizeOf, workloadContainer, workloadKey } from '#agent/decide/sizing/workload.ts';
import type { SizingAdvice } from '#agent/model/sizing.ts';
import { preciseBytes as size } from '#agent/text/human.ts';
import { byNumber } from '#agent/text/ordered-by.ts';
import { BECOMES_BURSTABLE } from '#agent/text/qos-change.ts';
import { outsideContainersText, type PodMemory } from '#agent/tools/shared/outside-containers.rules.ts';
import { least, MIB } from '#config/numbers/bytes.ts';
import { MARGINS, percentOf, quantityText, roundedUp } from './amounts.ts';
import { NEAR_LIMIT_PERCENT } from './container-advice.ts';

interface PodSizingProblem extends Pick<SizingAdvice, 'code' | 'severity'> {
  /** The problem, worded to follow "The pod as a whole ...". */
  readonly what: string;
  readonly remedy: string;
}

/** One entry per workload, for the replica that uses the most memory. It suggests no value, since no single container is at fault. */
export function podAdvice(pods: readonly PodMemory[]): readonly SizingAdvice[] {
  const entries = pods
    .toSorted(byNumber(({ heldBytes, workingSetBytes }) => workingSetBytes ?? heldBytes))
    .flatMap((one) => {
      const advice = adviceOf(one);
      return advice === undefined ? [] : [[workloadKey(workloadContainer(one.pod, '')), advice] as const];
    });
  return [...new Map(entries).values()];
}

/** Whether an entry is about a pod as a whole. */
export function isAboutPod({ pod, container }: SizingAdvice): boolean {
  return pod !== undefined && container === undefined;
}

function adviceOf(memory: PodMemory): SizingAdvice | undefined {
  const { pod, heldBytes, workingSetBytes, outside } = memory;
  const isShared = pod.containers.some((one) => sizeOf(pod, one).requestBytes === undefined);
  const [requestBytes, limitBytes] = [podMemoryRequestBytes(pod), podMemoryLimitBytes(pod) ?? undefined];
  const hasOwnLimit = pod.podLevel?.limits.has('memory') === true;
  const problem =
    (outside !== undefined || isShared || hasOwnLimit
      ? nearLimit(memory, requestBytes, limitBytes)
      : undefined) ?? (outside !== undefined || isShared ? overRequest(memory, requestBytes) : undefined);
  if (problem === undefined) return undefined;
  const { code, severity, what, remedy } = problem;
  const { namespace, kind, workload: name } = workloadContainer(pod, '');
  const where = outside === undefined ? [] : [outsideContainersText(outside)];
  return {
    code,
    severity,
    namespace,
    pod: pod.name,
    workload: { kind, name },
    sentence: [`The pod as a whole ${what} (one reading).`, ...where, remedy].join(' '),
    evidence: {
      heldBytes,
      neededBytes: workingSetBytes ?? heldBytes,
      requestBytes,
      limitBytes,
      outsideContainersBytes: outside?.bytes,
      cgroup: outside?.cgroup,
      isFromSummary: workingSetBytes === undefined ? undefined : true,
      watchedMs: 0,
    },
    suggested: null,
  };
}

function isNear(heldBytes: bigint, limitBytes: bigint): boolean {
  return heldBytes >= percentOf(limitBytes, NEAR_LIMIT_PERCENT);
}

function nearLimit(
  memory: PodMemory,
  requestBytes: bigint,
  limitBytes: bigint | undefined,
): PodSizingProblem | undefined {
  const { heldBytes } = memory;
  if (limitBytes === undefined || !isNear(heldBytes, limitBytes)) return undefined;
  return {
    code: 'limit-too-low',
    severity: 'high',
    what: `held ${size(heldBytes)} that cannot be reclaimed, and would be OOM-killed at ${size(limitBytes)}`,
    remedy: limitRemedy(memory, requestBytes),
  };
}

function limitRemedy(memory: PodMemory, requestBytes: bigint): string {
  const ofLimit = raiseText(memory, 'limit');
  if (qosClassInForce(memory.pod) === 'Guaranteed')
    return `${ofLimit} Keep the requests equal to the limits, so that the pod stays Guaranteed.`;
  return memory.heldBytes > requestBytes ? `${ofLimit} ${raiseText(memory, 'request')}` : ofLimit;
}

function overRequest(memory: PodMemory, requestBytes: bigint): PodSizingProblem | undefined {
  const { heldBytes, workingSetBytes = heldBytes } = memory;
  const requests = requestBytes === 0n ? 'has no request' : `requests ${size(requestBytes)}`;
  if (heldBytes > requestBytes)
    return {
      code: 'request-too-low',
      severity: 'medium',
      what: `held ${size(heldBytes)} and ${requests}, so the scheduler also promises that memory to other pods`,
      remedy: [
        raiseText(memory, 'request'),
        ...(qosClassInForce(memory.pod) === 'BestEffort' ? [BECOMES_BURSTABLE] : []),
      ].join(' '),
    };
  if (workingSetBytes <= requestBytes) return undefined;
  return {
    code: 'cache-not-covered',
    severity: 'low',
    what: `had a working set of ${size(workingSetBytes)} and ${requests}`,
    remedy: 'Run advise on the node to see how much cannot be reclaimed.',
  };
}

function raiseText({ pod, heldBytes }: PodMemory, setting: 'request' | 'limit'): string {
  const wantedBytes = roundedUp(percentOf(heldBytes, MARGINS[setting]));
  const limitBytes = podMemoryLimitBytes(pod);
  // Keep the request below the limit: a higher one is invalid, and an equal one can change the QoS class. If the pod is near its
  // limit, that limit is raised too, so it does not cap the request.
  const staysBelowLimit = setting === 'request' && limitBytes !== null && !isNear(heldBytes, limitBytes);
  const amount = quantityText(staysBelowLimit ? least(wantedBytes, limitBytes - MIB) : wantedBytes);
  return pod.podLevel?.[`${setting}s`].has('memory') === true
    ? `Raise the pod-level ${setting} in spec.resources to ${amount}.`
    : `Raise the ${setting}s of its containers until they add up to ${amount}.`;
}
