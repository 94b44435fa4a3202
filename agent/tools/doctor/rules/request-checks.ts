// Only requests are protected. This check names the workloads whose requests should rise before the agent enforces.

import { comparePods, isCritical, isFinished, isStaticOrMirror, podName } from '#agent/decide/pods/pod.ts';
import { memoryRequestBytes } from '#agent/decide/pods/resources.ts';
import type { Container, Pod } from '#agent/model/pod.ts';
import { humanBytes } from '#agent/text/human.ts';
import { listed } from '#agent/text/sentences.ts';
import { quantityText } from '#agent/tools/advise/rules/amounts.ts';
import { type CacheUser, usersOfUnprotectedCache } from './cache-beyond-request.ts';
import { type DoctorCheck, problem, type Subject } from './check.ts';
import type { DoctorFacts } from './facts.ts';

/** The ID stays `critical-pods` because scripts rely on it, although the check covers other pods too. */
const REQUESTS: Subject = { id: 'critical-pods', group: 'nodeqos', title: 'Memory requests' };

const SHOWN_CACHE_USERS = 10;

/**
 * Names the critical pods without a memory request (kube-proxy and most network agents are deployed that way), and the workloads
 * that use much page cache beyond their requests. Returns no check while protection is off.
 */
export function requestChecks({ plan, own }: DoctorFacts): readonly DoctorCheck[] {
  if (plan === undefined || 'whyUnavailable' in plan || !own.policy.protects) return [];
  const bare = plan.pods
    .filter((pod) => isCritical(pod) && containersWithoutRequest(pod).length > 0)
    .toSorted(comparePods);
  const users = usersOfUnprotectedCache(plan.pods, plan.histories);
  const pods = [...bare, ...users.map(({ pod }) => pod)];
  if (pods.length === 0) return [];
  const shown = users.slice(0, SHOWN_CACHE_USERS);
  const findings = [
    ...(bare.length === 0
      ? []
      : [`${listed(bare.map(nameOf))} ${bare.length === 1 ? 'has' : 'have'} no memory request`]),
    ...shown.map(needText),
    ...(users.length > shown.length ? [`and ${users.length - shown.length} more`] : []),
  ];
  const lacksRequest = bare.length > 0 || shown.some(({ requestBytes }) => requestBytes === 0n);
  return [
    problem(REQUESTS, 'warning', findings.join('; '), {
      consequence:
        'only requests are protected, so on a full node the code and data beyond them can be dropped from memory, and have to be read from disk again',
      remedy: `${remedyText(pods, shown)}${lacksRequest ? '. A request makes a BestEffort pod Burstable' : ''}`,
    }),
  ];
}

function needText(user: CacheUser): string {
  const requests = user.requestBytes === 0n ? 'has no request' : `requests ${humanBytes(user.requestBytes)}`;
  return `${userName(user)} ${requests}, but needs ${humanBytes(user.neededBytes)} with the page cache that it uses`;
}

function remedyText(pods: readonly Pod[], users: readonly CacheUser[]): string {
  const places = [
    ...(pods.every(isStaticOrMirror) ? [] : ['the DaemonSet or other workload']),
    ...(pods.some(isStaticOrMirror) ? ["the static pod's manifest"] : []),
  ];
  const setting = `set resources.requests.memory in ${places.join(', or in ')}`;
  const amounts = users.flatMap(suggestionText);
  return amounts.length === 0
    ? `${setting}; nodeqos advise suggests an amount`
    : `${setting}: ${listed(amounts)}; nodeqos advise has the details`;
}

function suggestionText(user: CacheUser): readonly string[] {
  const { requestBytes, limitBytes } = user.suggested ?? {};
  if (requestBytes === undefined) return [];
  const limit = limitBytes === undefined ? '' : ` with a limit of ${quantityText(limitBytes)}`;
  return [`${quantityText(requestBytes)}${limit} for ${userName(user)}`];
}

function userName({ pod, container }: CacheUser): string {
  return `${podName(pod)} (${container ?? 'the pod as a whole'})`;
}

function longRunning({ containers }: Pod): readonly Container[] {
  return containers.filter(({ type }) => type === 'regular' || type === 'sidecar');
}

/**
 * The long-running containers without a memory request. Empty if a pod-level request covers them, or if the pod source does not
 * report requests.
 */
function containersWithoutRequest(pod: Pod): readonly Container[] {
  if (isFinished(pod) || pod.hasUnknownRequests === true || pod.podLevel?.requests.has('memory') === true)
    return [];
  return longRunning(pod).filter((container) => memoryRequestBytes(container) === 0n);
}

function nameOf(pod: Pod): string {
  const names = containersWithoutRequest(pod).map(({ name }) => name);
  return names.length === longRunning(pod).length ? podName(pod) : `${podName(pod)} (${names.join(', ')})`;
}
