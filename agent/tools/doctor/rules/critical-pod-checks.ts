// Only requests are protected, and kube-proxy, most network agents and the API server are usually deployed without one.

import { comparePods, isCritical, isFinished, isStaticOrMirror, podName } from '#agent/decide/pods/pod.ts';
import { memoryRequestBytes } from '#agent/decide/pods/resources.ts';
import type { Container, Pod } from '#agent/model/pod.ts';
import { listed } from '#agent/text/sentences.ts';
import { type DoctorCheck, problem, type Subject } from './check.ts';
import type { DoctorFacts } from './facts.ts';

const CRITICAL_PODS: Subject = { id: 'critical-pods', group: 'nodeqos', title: 'Critical pods' };

/** Names the critical pods that get no protection for lack of a memory request. It says nothing while protection is off. */
export function criticalPodChecks({ plan, own }: DoctorFacts): readonly DoctorCheck[] {
  if (plan === undefined || 'whyUnavailable' in plan || !own.policy.protects) return [];
  const pods = plan.pods
    .filter((pod) => isCritical(pod) && containersWithoutRequest(pod).length > 0)
    .toSorted(comparePods);
  if (pods.length === 0) return [];
  const [verb, whose] = pods.length === 1 ? ['has', 'its'] : ['have', 'their'];
  const places = [
    ...(pods.every(isStaticOrMirror) ? [] : ['the DaemonSet or other workload']),
    ...(pods.some(isStaticOrMirror) ? ["the static pod's manifest"] : []),
  ];
  return [
    problem(CRITICAL_PODS, 'warning', `${listed(pods.map(nameOf))} ${verb} no memory request`, {
      consequence: `only requests are protected, so on a full node ${whose} code can be dropped from memory and has to be read from disk again`,
      remedy: `set resources.requests.memory in ${places.join(', or in ')}; nodeqos advise suggests an amount. A request makes a BestEffort pod Burstable`,
    }),
  ];
}

function longRunning({ containers }: Pod): readonly Container[] {
  return containers.filter(({ type }) => type === 'regular' || type === 'sidecar');
}

/** A pod-level request covers every container, and a request that the pod source does not report may well exist. */
function containersWithoutRequest(pod: Pod): readonly Container[] {
  if (isFinished(pod) || pod.hasUnknownRequests === true || pod.podLevel?.requests.has('memory') === true)
    return [];
  return longRunning(pod).filter((container) => memoryRequestBytes(container) === 0n);
}

function nameOf(pod: Pod): string {
  const names = containersWithoutRequest(pod).map(({ name }) => name);
  return names.length === longRunning(pod).length ? podName(pod) : `${podName(pod)} (${names.join(', ')})`;
}
