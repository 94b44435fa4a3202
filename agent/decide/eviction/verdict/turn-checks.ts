// What spares a pod for what it uses, and for who ranks before it. verdict.ts has their order.
import type { Hold } from '../../../model/hold.ts';
import { podName } from '../../pods/pod.ts';
import { type Candidate, isWithinRequest } from '../ranking/candidate.ts';
import { starvedResource } from '../signals/usage.ts';
import { usageOf } from '../state/state.ts';
import type { Shortage, Turn } from './case.ts';

export function unmeasured({ usage }: Candidate, { policy }: Turn): Hold | undefined {
  return usage === undefined && policy.unmeasured === 'skip' ? { kind: 'unmeasured' } : undefined;
}

export function withinRequest(candidate: Candidate, { policy }: Turn): Hold | undefined {
  return policy.withinRequests === 'never' && isWithinRequest(candidate)
    ? { kind: 'within-request' }
    : undefined;
}

/** While a pod that exceeds its request could be evicted, no pod within its request is, whatever went wrong with the first. */
export function standIn(next: Candidate, turn: Turn): Hold | undefined {
  const ahead = turn.passedOver.find(
    (one) => unmeasured(one.candidate, turn) === undefined && shields(one, next),
  );
  return ahead && { kind: 'stand-in', pod: podName(ahead.candidate.pod), behind: ahead.hold };
}

/** Pods that are never evicted shield nobody. */
function shields({ candidate: ahead, hold: { kind } }: Turn['passedOver'][number], next: Candidate): boolean {
  if (kind === 'evicted' || kind === 'backoff') return ahead.exceeds && isWithinRequest(next);
  if (kind !== 'refused' && kind !== 'still-there' && kind !== 'owner-limit') return false;
  // A rate limit must not turn one eviction into many, and PIDs have no request: only a worse pod may take its place.
  const needsWorse = kind === 'owner-limit' || (kind === 'refused' && next.request === undefined);
  return isWithinRequest(next) || (needsWorse && next.over <= ahead.over);
}

/** The cause of the shortage may be a pod that the list lacks. */
export function unlistedPods(candidate: Candidate, turn: Turn): Hold | undefined {
  if ((turn.observation.unlistedPods ?? 0) === 0) return undefined;
  return isWithinRequest(candidate) || (candidate.usage ?? 0n) < unlistedBytesInOutage(turn)
    ? { kind: 'unlisted-pods' }
    : undefined;
}

/**
 * The memory of pods that are missing from the list while its source or the evictor's peer is down; else 0. The cause of the
 * shortage may have started after the last list, and a fallback would end one small pod after another in its place.
 */
function unlistedBytesInOutage({ signal, ranking, state, observation }: Shortage): bigint {
  const { podsAgeMs = 0, readings, usage = new Map<string, never>() } = observation;
  const kubepods = readings.get('allocatableMemory.available');
  const isOutage = podsAgeMs > 0 || state.outage !== undefined;
  if (!isOutage || kubepods === undefined || starvedResource(signal) !== 'memory') return 0n;
  // Working sets, like the signal, whatever the ranking counts.
  return ranking.reduce(
    (rest, { pod }) => rest - (usageOf(pod, usage)?.memoryWorkingSetBytes ?? 0n),
    kubepods.capacity - kubepods.available,
  );
}
