import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import type { Threshold } from '#config/signal.ts';

/** A policy of these thresholds with nothing special about it: 5m of transition, no grace, nobody protected. */
export function policyOf(
  thresholds: readonly Threshold[],
  more: Partial<EvictionPolicy> = {},
): EvictionPolicy {
  return {
    thresholds,
    pressureTransitionPeriodMs: 300_000,
    maxPodGracePeriodSeconds: 0,
    unmeasured: 'skip',
    withinRequests: 'last',
    limits: { perMinute: 60, perHour: 300, perOwner: 5, ownerWindowMs: 600_000 },
    groups: 'ignore',
    protected: { namespaces: [], labels: new Map() },
    backOffMs: 60_000,
    maxPodListAgeMs: 60_000,
    compat: 'nodeqos',
    ...more,
  };
}
