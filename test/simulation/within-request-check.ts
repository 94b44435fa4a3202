import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import type { EvictionOrder } from '#agent/model/eviction.ts';
import type { Seen } from '../fakes/simulation/sim-reader.ts';
import { countedUsage, isFinished, mayGo, nameOf, overRequest } from './pod-rules.ts';

/**
 * The ninth promise, in its own words and without any memory, so that no backoff, limit or outage can excuse a breach: while
 * a pod that exceeds its request could be ended or is terminating, none within its request is begun.
 */
export function withinRequestViolation(
  { pod, trigger }: EvictionOrder,
  seen: Seen,
  policy: EvictionPolicy,
): string | undefined {
  if (trigger.kind !== 'threshold' || trigger.threshold.signal === 'pid.available') return undefined;
  const usage = countedUsage(seen, policy);
  const over = (one: typeof pod) => overRequest(one, usage, trigger.threshold.signal);
  if ((over(pod) ?? 1n) > 0n) return undefined;
  const breach = `innocence: ${nameOf(pod)} is within its request and is evicted`;
  if (policy.withinRequests === 'never') return `${breach}, which the configuration forbids`;
  if (seen.unlistedPods > 0) return `${breach} while the list lacks pods`;
  const culprit = seen.pods?.pods?.find(
    (one) => !isFinished(one) && mayGo({ ...one, terminating: false }, policy) && (over(one) ?? 0n) > 0n,
  );
  return culprit && `${breach} while ${nameOf(culprit)} exceeds its own`;
}
