import { formatDuration } from '../../../../config/numbers/duration.ts';
import type { EvictionLimit, RecentEviction } from '../../../model/eviction.ts';
import type { Observation } from '../../../model/observation.ts';
import type { Pod } from '../../../model/pod.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import { type EvictionState, podKey } from '../state/state.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** A limit that refuses an eviction, with the remedy. */
export interface LimitReached {
  readonly limit: EvictionLimit;
  readonly why: string;
}

/** The refusal of every eviction while the operator's stop file exists. */
export function stoppedBy(stopFile: string): LimitReached {
  return { limit: 'stopFile', why: `${stopFile} exists; remove it to allow evictions again` };
}

/** The limit that refuses any eviction on this node now. Windows slide. */
export function nodeLimit(
  recent: readonly RecentEviction[],
  { atMs, stopFile }: Pick<Observation, 'atMs' | 'stopFile'>,
  { limits }: EvictionPolicy,
): LimitReached | undefined {
  if (stopFile !== undefined) return stoppedBy(stopFile);
  const reached = (limit: 'perMinute' | 'perHour', period: string): LimitReached => ({
    limit,
    why: `the limit of ${limits[limit]} per ${period} is reached; raise eviction.limits.${limit} if the shortage is real`,
  });
  if (within(recent, HOUR_MS, atMs).length >= limits.perHour) return reached('perHour', 'hour');
  if (within(recent, MINUTE_MS, atMs).length >= limits.perMinute) return reached('perMinute', 'minute');
  return undefined;
}

/**
 * Refuses a pod whose owner keeps sending replacements to this node. Replicas that were here all along never count: twenty of
 * them leaking at once are a real shortage, not a loop.
 */
export function ownerLimit(
  recent: readonly RecentEviction[],
  pod: Pod,
  atMs: number,
  { limits }: EvictionPolicy,
): LimitReached | undefined {
  const owner = ownerOf(pod);
  if (owner === undefined) return undefined;
  const earlier = within(recent, limits.ownerWindowMs, atMs).filter((one) => one.owner === owner);
  const successors = earlier.filter((one) => one.isSuccessor).length;
  if (successors < limits.perOwner || !isSuccessor(pod, earlier)) return undefined;
  return {
    limit: 'perOwner',
    why:
      `the pods of ${owner} keep coming back to this node after eviction (eviction.limits.perOwner: ` +
      `${limits.perOwner} in ${formatDuration(limits.ownerWindowMs)}); taint the node to keep them away ` +
      '(api.taints: true does so under pressure), or correct their requests',
  };
}

/** Counts an eviction towards the limits, and forgets those that are outside every window. */
export function evictionCounted(
  state: EvictionState,
  pod: Pod,
  { atMs, pods }: Pick<Observation, 'atMs' | 'pods'>,
  { limits }: EvictionPolicy,
): EvictionState {
  const kept = within(state.recent, Math.max(HOUR_MS, limits.ownerWindowMs), atMs);
  const counted = { key: podKey(pod), atMs, isSuccessor: false };
  const owner = ownerOf(pod);
  if (owner === undefined) return { ...state, recent: [...kept, counted] };
  const earlier = within(kept, limits.ownerWindowMs, atMs).filter((one) => one.owner === owner);
  const replicas = new Set(pods.filter((one) => ownerOf(one) === owner).map(podKey));
  return {
    ...state,
    recent: [...kept, { ...counted, owner, replicas, isSuccessor: isSuccessor(pod, earlier) }],
  };
}

/** Takes back the count of a request that did the pod no harm: an outage must not use up the limits. */
export function uncounted(recent: readonly RecentEviction[], pod: Pod): readonly RecentEviction[] {
  const index = recent.findLastIndex(({ key }) => key === podKey(pod));
  return index < 0 ? recent : recent.toSpliced(index, 1);
}

/**
 * Whether the pod arrived after one of these evictions. A restart loses the replica lists, so a detected loop is
 * assumed to continue.
 */
function isSuccessor(pod: Pod, earlier: readonly RecentEviction[]): boolean {
  return earlier.some((one) =>
    one.replicas === undefined ? one.isSuccessor : !one.replicas.has(podKey(pod)),
  );
}

function ownerOf({ namespace, controllerKind, controllerName }: Pod): string | undefined {
  return controllerKind === undefined || controllerName === undefined
    ? undefined
    : `${controllerKind} ${namespace}/${controllerName}`;
}

function within(
  recent: readonly RecentEviction[],
  windowMs: number,
  nowMs: number,
): readonly RecentEviction[] {
  return recent.filter(({ atMs }) => nowMs - atMs < windowMs);
}
