import type { EvictionOrder, PendingEviction, UnfinishedEviction } from '#agent/model/eviction.ts';
import type { Observation } from '#agent/model/observation.ts';
import { withSpared } from '../growth/spared.ts';
import { availableInForce } from '../signals/own-pages.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import { type EvictionState, podKey } from '../state/state.ts';
import { uncounted } from './limits.ts';
import { isOverdue, listedKeys } from './pending.ts';
import { type AttemptEnd, failuresAfter, isEvictorFailure, outageAfter, overdueFailure } from './retry.ts';

/**
 * Records a started eviction as pending, so that the pod's usage counts as about to be freed. Do not call it in dry-run or when
 * emulating the kubelet.
 */
export function evictionStarted(state: EvictionState, order: EvictionOrder, atMs: number): EvictionState {
  const failures = new Map(state.failures);
  // Evicting a terminating pod again does not clear the failure of its first eviction.
  if (!order.pod.terminating) failures.delete(podKey(order.pod));
  return { ...state, failures, pending: [...others(state, order.pod), pendingEviction(order, atMs)] };
}

function pendingEviction(
  { pod, cause, gracePeriodSeconds, usage, podUsage }: EvictionOrder,
  atMs: number,
): PendingEviction {
  const { namespace, name, uid, cgroupUid } = pod;
  const shortage =
    cause.kind === 'threshold'
      ? {
          signal: cause.threshold.signal,
          available: availableInForce(cause),
          back: 0n,
          podUsage,
        }
      : undefined;
  return {
    namespace,
    name,
    uid,
    cgroupUid,
    evictedAtMs: atMs,
    gracePeriodSeconds,
    usage,
    shortage,
  };
}

/** Records the eviction's cause and the pod's cgroup, so that a restarted agent can resume it. */
export function withResumeInfo(
  state: EvictionState,
  { pod, cause }: EvictionOrder,
  place: { readonly cgroup: string; readonly inode: bigint } | undefined,
): EvictionState {
  const unfinished = { cause, place };
  const pending = state.pending.map((eviction) =>
    podKey(eviction) === podKey(pod) ? { ...eviction, unfinished } : eviction,
  );
  return { ...state, pending };
}

/**
 * Records the end of an eviction attempt. The pod enters backoff even on success, since a stale pod list may still contain it.
 * The exception is a failure of the evictor, such as an unreachable API server: the same pod is then tried again.
 *
 * A successful eviction for a threshold stays pending until the signal recovers, because the kernel's node-wide counters lag.
 */
export function evictionEnded(
  state: EvictionState,
  order: EvictionOrder,
  end: AttemptEnd,
  policy: EvictionPolicy,
): EvictionState {
  const { outcome, atMs } = end;
  if (outcome.kind === 'dry-run') return state;
  const backOffUntilMs = new Map(state.backOffUntilMs).set(podKey(order.pod), atMs + policy.backOffMs);
  if (isEvictorFailure(end)) backOffUntilMs.delete(podKey(order.pod));
  const settling = settlingEviction(state, order, end);
  const isUnharmed =
    outcome.kind === 'refused' || (outcome.kind === 'unreachable' && outcome.wasAccepted !== true);
  return {
    ...state,
    pending: [...others(state, order.pod), ...settling],
    backOffUntilMs,
    failures: failuresAfter(state.failures, order, end),
    outage: outageAfter(state.outage, order, end),
    sparedAtMs: outcome.kind === 'gone' ? withSpared(state, order, atMs) : state.sparedAtMs,
    recent: isUnharmed && order.cause.kind !== 'taint' ? uncounted(state.recent, order.pod) : state.recent,
  };
}

/** Removes an eviction that was cancelled before it affected the pod, and stops counting it towards eviction.limits. */
export function evictionWithdrawn(state: EvictionState, { pod, cause }: EvictionOrder): EvictionState {
  const recent = cause.kind === 'taint' ? state.recent : uncounted(state.recent, pod);
  return { ...state, pending: others(state, pod), recent };
}

/** The eviction to keep pending until the signal recovers. There is none unless it was for a threshold and the pod is gone. */
function settlingEviction(
  state: EvictionState,
  order: EvictionOrder,
  { outcome, atMs, awaitsUnmount }: AttemptEnd,
): readonly PendingEviction[] {
  const key = podKey(order.pod);
  const known = state.pending.find((eviction) => podKey(eviction) === key);
  if (known?.goneAtMs !== undefined) return [known];
  // An eviction leaves `pending` early if the signal recovers, or if it times out, which puts the pod in backoff. In the second
  // case, recreate it, because what the pod freed has yet to show in the signal.
  const late = state.backOffUntilMs.has(key) ? pendingEviction(order, atMs) : undefined;
  const eviction = known ?? late;
  if (outcome.kind !== 'gone' || eviction?.shortage === undefined) return [];
  return [{ ...eviction, goneAtMs: atMs, awaitsUnmount: awaitsUnmount === true || undefined }];
}

/** An eviction whose evictor has not returned yet. */
interface RunningEviction {
  readonly order: EvictionOrder;
  readonly place: UnfinishedEviction['place'] | undefined;
  /** When the eviction was started, by this or a previous run of the agent. */
  readonly evictedAtMs: number;
}

/**
 * Reconciles `state.pending` with the evictions whose evictor has not returned yet. If a pod vanished from a briefly incomplete
 * pod list and is back, its eviction becomes pending again. If an eviction has timed out, as after a machine suspend, its pod is
 * kept in backoff, so that it is not evicted a second time before the first outcome is known.
 */
export function syncRunningEvictions(
  state: EvictionState,
  running: readonly RunningEviction[],
  { atMs, pods, podsAgeMs = 0 }: Pick<Observation, 'atMs' | 'pods' | 'podsAgeMs'>,
  policy: EvictionPolicy,
): EvictionState {
  if (running.length === 0) return state;
  const listed = podsAgeMs > policy.maxPodListAgeMs ? new Set<string>() : listedKeys(pods);
  return running.reduce((before, one) => syncRunning(before, one, { atMs, listed }, policy), state);
}

function syncRunning(
  state: EvictionState,
  running: RunningEviction,
  { atMs, listed }: { readonly atMs: number; readonly listed: ReadonlySet<string> },
  policy: EvictionPolicy,
): EvictionState {
  const key = podKey(running.order.pod);
  const isBack = listed.has(key);
  const known = state.pending.find((eviction) => podKey(eviction) === key);
  if (known !== undefined && (known.goneAtMs === undefined || !isBack)) return state;
  const { place, evictedAtMs } = running;
  const order = { ...running.order, usage: known?.usage ?? running.order.usage };
  const again = pendingEviction(order, known?.evictedAtMs ?? evictedAtMs);
  if (isBack && !isOverdue(again, atMs)) {
    return withResumeInfo(evictionStarted(state, order, again.evictedAtMs), order, place);
  }
  const backOffUntilMs = new Map(state.backOffUntilMs).set(key, atMs + policy.backOffMs);
  if (!isBack || state.failures.get(key)?.outlived !== undefined) return { ...state, backOffUntilMs };
  return {
    ...state,
    backOffUntilMs,
    failures: new Map(state.failures).set(key, overdueFailure(again, atMs)),
  };
}

/**
 * Takes over the pending evictions of the agent's previous run, so that a second pod is not evicted for the same shortage.
 * Timestamps in the future are clamped to now. An eviction is dropped if its pod left the pod list while no agent ran: the pod's
 * exit time is unknown, so a crash-looping agent would start waiting for its memory anew after every restart.
 */
export function adoptPending(
  state: EvictionState,
  pending: readonly PendingEviction[],
  { atMs, pods, podsAgeMs = 0 }: Pick<Observation, 'atMs' | 'pods' | 'podsAgeMs'>,
  policy: EvictionPolicy,
): EvictionState {
  if (pending.length === 0) return state;
  const known = new Set(state.pending.map(podKey));
  const listed = podsAgeMs > policy.maxPodListAgeMs ? undefined : listedKeys(pods);
  const adopted = pending
    .filter((eviction) => !known.has(podKey(eviction)))
    .filter((eviction) => eviction.goneAtMs !== undefined || (listed?.has(podKey(eviction)) ?? true))
    .map((eviction) => clampedToNow(eviction, atMs));
  return { ...state, pending: [...adopted, ...state.pending] };
}

function clampedToNow(eviction: PendingEviction, atMs: number): PendingEviction {
  const { goneAtMs, evictedAtMs } = eviction;
  return {
    ...eviction,
    evictedAtMs: Math.min(evictedAtMs, atMs),
    goneAtMs: goneAtMs === undefined ? undefined : Math.min(goneAtMs, atMs),
  };
}

function others(state: EvictionState, pod: EvictionOrder['pod']): readonly PendingEviction[] {
  return state.pending.filter((eviction) => podKey(eviction) !== podKey(pod));
}
