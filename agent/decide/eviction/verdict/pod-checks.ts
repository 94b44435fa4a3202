// What spares a pod whatever the other pods do. verdict.ts has their order.

import type { Pod, PodUsage } from '../../../model/pod.ts';
import { overrideOf } from '../../overrides/resolve.ts';
import { effectiveGroup, rankingPriority } from '../../pods/group-priority.ts';
import { isCritical, isCriticalPriority, podName } from '../../pods/pod.ts';
import { priorityOf } from '../../pods/priority.ts';
import { graceLeftMs } from '../pending/in-time.ts';
import { isSuccessor, ownerOf, within } from '../pending/limits.ts';
import { isRefusalOld } from '../pending/retry.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import { podKey, usageOf } from '../state/state.ts';
import type { Backlog, Context, PodContext } from './case.ts';
import type { Hold, Protection } from './reasons.ts';

/** If groups count, a group's priority protects a pod just as its own does. */
export function critical(pod: Pod, { policy }: Context): Hold | undefined {
  if (pod.isMirror) return { kind: 'critical', by: { kind: 'mirror' } };
  if (pod.isStatic) return { kind: 'critical', by: { kind: 'static' } };
  if (isCritical(pod)) return { kind: 'critical', by: { kind: 'priority', priority: priorityOf(pod) } };
  const group = effectiveGroup(pod, policy);
  return group !== undefined && isCriticalPriority(group.priority)
    ? { kind: 'critical', by: { kind: 'group', group: group.root, priority: group.priority } }
    : undefined;
}

export function possiblyCritical({ mayBeCritical }: Pod): Hold | undefined {
  return mayBeCritical && { kind: 'unknown-priority' };
}

export function protectedPod(pod: Pod, { policy }: Context): Hold | undefined {
  const by = protectionOf(pod, policy);
  return by && { kind: 'protected', by };
}

function protectionOf(pod: Pod, policy: EvictionPolicy): Protection | undefined {
  const evict = overrideOf(pod, 'evict', policy.overrides);
  if (evict?.value === 'never') return { kind: 'override', value: evict.source };
  const { namespaces, labels, priorityAtLeast = Infinity } = policy.protected;
  if (namespaces.includes(pod.namespace)) return { kind: 'namespace', value: pod.namespace };
  const label = [...labels].find(([key, value]) => pod.labels.get(key) === value);
  if (label !== undefined) return { kind: 'label', value: label.join('=') };
  return Math.max(priorityOf(pod), rankingPriority(pod, policy)) >= priorityAtLeast
    ? { kind: 'priority', value: String(priorityAtLeast) }
    : undefined;
}

/** A peer that failed has said nothing about the pod, which keeps its turn. */
export function lastAttemptFailed(
  pod: Pod,
  { state, observation, policy, isRetry = false }: Context,
): Hold | undefined {
  const failure = state.failures.get(podKey(pod));
  if (failure === undefined || failure.kind === 'unreachable') return undefined;
  const { kind, why, retryAtMs } = failure;
  if (policy.retriesBudgets === true && retryAtMs !== undefined)
    return observation.atMs < retryAtMs ? { kind: 'retrying', pod: failure.pod, why } : undefined;
  const isDue =
    !state.backOffUntilMs.has(podKey(pod)) || (isRetry && isRefusalOld(failure, observation.atMs));
  return isDue ? undefined : { kind, pod: failure.pod, why };
}

/** The backoff outlasts the pod, since an older list may still name it, but not if its containers were restarted in place. */
export function leaving(pod: Pod, context: Context): Hold | undefined {
  const { pending, failures, backOffUntilMs, recent } = context.state;
  const key = podKey(pod);
  const eviction = pending.find((one) => podKey(one) === key);
  if (eviction !== undefined && eviction.goneAtMs === undefined) return { kind: 'evicted' };
  const { taskCount } = usageIn(context, pod) ?? {};
  const runsAgain = !pod.terminating && taskCount !== undefined && taskCount > 0n;
  if (eviction !== undefined && !runsAgain) return { kind: 'backoff' };
  const mayBeGone = failures.has(key) ? failures.get(key)?.kind !== 'refused' : !runsAgain;
  if (backOffUntilMs.has(key) && mayBeGone) return { kind: 'backoff' };
  const wasEvicted = recent.some((one) => one.key === key);
  if (pod.terminating) return { kind: wasEvicted || failures.has(key) ? 'evicted' : 'terminating' };
  // What is left is tmpfs, which this evictor does not free.
  return wasEvicted && taskCount === 0n ? { kind: 'backoff' } : undefined;
}

/** How long after the grace period a kubelet has ended a pod, its preStop hook included. */
const KUBELET_LAG_MS = 5000;

/** An eviction through the API server needs a kubelet. Without one it frees nothing, and neither would the next. */
export function notCarriedOut(pod: Pod, { backlog: { keys, running } }: PodContext): Hold | undefined {
  if (running === undefined || (pod.terminating && keys.has(podKey(pod)))) return undefined;
  return { kind: 'not-carried-out', pod: podName(running) };
}

export function backlogOf(context: Context): Backlog {
  const { state, observation } = context;
  if (observation.evictsThroughApi !== true) return { keys: new Set(), running: undefined };
  const keys = new Set([
    ...state.pending
      .filter((one) => one.goneAtMs === undefined && graceLeftMs(one, observation.atMs) < -KUBELET_LAG_MS)
      .map(podKey),
    ...[...state.failures].filter(([, { kind }]) => kind !== 'refused').map(([key]) => key),
  ]);
  const running = observation.pods.find(
    (one) => one.terminating && keys.has(podKey(one)) && isRunning(one, context),
  );
  return { keys, running };
}

/** Whether the statistics show it, and do not show it without tasks. A summary's count of processes can be 0 for a pod that runs. */
export function isRunning(pod: Pod, context: Context): boolean {
  const usage = usageIn(context, pod);
  return usage !== undefined && usage.taskCount !== 0n;
}

export function usageIn({ observation: { usage } }: Context, pod: Pod): PodUsage | undefined {
  return usage && usageOf(pod, usage);
}

/** Replicas that were here all along never count: twenty of them leaking at once are a real shortage, not a loop. */
export function ownerLimit(pod: Pod, { state, observation, policy }: Context): Hold | undefined {
  const { perOwner: count, ownerWindowMs: windowMs } = policy.limits;
  const owner = ownerOf(pod);
  if (owner === undefined) return undefined;
  const earlier = within(state.recent, windowMs, observation.atMs).filter((one) => one.owner === owner);
  const isReached = earlier.filter((one) => one.isSuccessor).length >= count && isSuccessor(pod, earlier);
  return isReached ? { kind: 'owner-limit', owner, count, windowMs } : undefined;
}
