// What spares a pod whatever the other pods do. verdict.ts has their order.
import type { Hold, Protection } from '../../../model/hold.ts';
import type { Pod } from '../../../model/pod.ts';
import { overrideOf } from '../../overrides/resolve.ts';
import { effectiveGroup, rankingPriority } from '../../pods/group-priority.ts';
import { isCritical, isCriticalPriority } from '../../pods/pod.ts';
import { priorityOf } from '../../pods/priority.ts';
import { isSuccessor, ownerOf, within } from '../pending/limits.ts';
import { isRefusalOld } from '../pending/retry.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import { podKey } from '../state/state.ts';
import type { Context } from './case.ts';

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
export function failed(pod: Pod, { state, observation, isRetry = false }: Context): Hold | undefined {
  const failure = state.failures.get(podKey(pod));
  if (failure === undefined || failure.kind === 'unreachable' || !state.backOffUntilMs.has(podKey(pod)))
    return undefined;
  if (isRetry && isRefusalOld(failure, observation.atMs)) return undefined;
  return { kind: failure.kind, pod: failure.pod, why: failure.why };
}

/** The backoff outlasts the pod, since an older list may still name it. */
export function evicted(pod: Pod, { state }: Context): Hold | undefined {
  const key = podKey(pod);
  const pending = state.pending.find((eviction) => podKey(eviction) === key);
  const failure = state.failures.get(key);
  if (pending !== undefined) return { kind: pending.goneAtMs === undefined ? 'evicted' : 'backoff' };
  if (state.backOffUntilMs.has(key) && failure?.kind !== 'refused') return { kind: 'backoff' };
  const isOurs = failure !== undefined || state.recent.some((one) => one.key === key);
  return pod.terminating && isOurs ? { kind: 'evicted' } : undefined;
}

export function terminating(pod: Pod): Hold | undefined {
  return pod.terminating ? { kind: 'terminating' } : undefined;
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
