import type { PressureOrder } from '../../model/eviction.ts';
import type { Observation } from '../../model/observation.ts';
import type { Pod, PodUsage, UsageByUid } from '../../model/pod.ts';
import { byText, orderedBy } from '../../text/ordered-by.ts';
import { isFinished } from '../pods/pod.ts';
import { IMMEDIATE_GRACE_SECONDS } from './grace.ts';
import type { PendingUpdate } from './pending/pending.ts';
import { eligibilityRules } from './pending/pending.ts';
import { exclusionOf } from './ranking/eligibility.ts';
import type { EvictionPolicy } from './state/policy.ts';
import { type StorageHistory, usageOf } from './state/state.ts';
import {
  hasStorageStats,
  type LimitedPod,
  limitedPods,
  type StorageBreach,
  storageBreach,
} from './storage.ts';

/** Refreshes the cached local storage limits for this tick. */
export function updateStorageHistory(history: StorageHistory, { pods, usage }: Observation): StorageHistory {
  const limited = history.listed === pods ? history.limited : limitedPods(pods);
  const isMeasured =
    usage === undefined ? history.isMeasured : limited.some(({ pod }) => isStorageMeasured(pod, usage));
  return { listed: pods, limited, isMeasured };
}

/**
 * Evictions of pods that exceed their own limits, independent of thresholds. Sorted by namespace, name and UID; the
 * kubelet uses list order.
 */
export function storageOrders(
  limited: readonly LimitedPod[],
  observation: Observation,
  pending: PendingUpdate,
  policy: EvictionPolicy,
): readonly PressureOrder[] {
  const { usage, podsAgeMs = 0 } = observation;
  if (usage === undefined || podsAgeMs > policy.maxPodListAgeMs) return [];
  const broken = limited.flatMap((one) =>
    breachOf(one, usage, { layout: observation.layout, compat: policy.compat }),
  );
  if (broken.length === 0) return [];
  const rules = eligibilityRules(policy, pending);
  const orders = broken
    .filter(({ pod }) => !isFinished(pod) && exclusionOf(pod, true, rules) === undefined)
    .map(storageOrder);
  return policy.compat === 'kubelet' ? orders : orders.toSorted(byIdentity);
}

interface BrokenLimit extends StorageBreach {
  readonly pod: Pod;
  readonly usage: PodUsage;
}

const byIdentity = orderedBy<PressureOrder>(
  byText(({ pod }) => pod.namespace),
  byText(({ pod }) => pod.name),
  byText(({ pod }) => pod.uid ?? ''),
);

function isStorageMeasured(pod: Pod, usage: UsageByUid): boolean {
  const own = usageOf(pod, usage);
  return own !== undefined && hasStorageStats(own);
}

function breachOf(
  limited: LimitedPod,
  usageByUid: UsageByUid,
  rules: Parameters<typeof storageBreach>[2],
): readonly BrokenLimit[] {
  const usage = usageOf(limited.pod, usageByUid);
  const breach = usage === undefined ? undefined : storageBreach(limited, usage, rules);
  return usage === undefined || breach === undefined ? [] : [{ ...breach, pod: limited.pod, usage }];
}

function storageOrder({ pod, usage, limit, message }: BrokenLimit): PressureOrder {
  return {
    pod,
    cause: { kind: 'storage-limit', limit, message },
    gracePeriodSeconds: IMMEDIATE_GRACE_SECONDS,
    usage,
    candidates: [],
    message,
  };
}
