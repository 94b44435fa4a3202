import type { StorageLimitEntry } from '#agent/model/verdict.ts';
import { storageOrders, updateStorageHistory } from '../eviction/storage-limits.ts';
import type { Context } from '../eviction/verdict/context.ts';
import { skipText } from '../eviction/verdict/reasons.ts';
import { skipReasonOf } from '../eviction/verdict/verdict.ts';
import { podName } from '../pods/pod.ts';

/** The pods that exceed a limit on their own storage, in the order in which the agent evicts them; undefined if none does. */
export function overStorageLimit(context: Context): readonly StorageLimitEntry[] | undefined {
  const { state, observation, policy } = context;
  const { limited } = updateStorageHistory(state.storage, observation);
  const entries = storageOrders(limited, observation, policy).map(({ pod, trigger }) => {
    const skipReason = skipReasonOf(pod, 'storage-limit', context);
    return {
      pod: podName(pod),
      limit: trigger.limit,
      message: trigger.message,
      reason: skipReason?.kind ?? null,
      why: skipReason === undefined ? null : skipText(skipReason),
    };
  });
  return entries.length === 0 ? undefined : entries;
}
