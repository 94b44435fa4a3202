// The wording of an eviction that is not confirmed. The log, Events, reports and the web page share it.

import type { OwnReason } from '#agent/model/eviction.ts';
import type { RecordedPodEnd } from '#agent/model/recorded-eviction.ts';
import { withoutFullStop } from './sentences.ts';

export const EFFECT_NOT_KNOWN = 'it is not known whether the eviction request took effect';

const OWN_ENDINGS: Readonly<Record<OwnReason, string>> = {
  completed: 'completed by itself',
  failed: 'failed by itself',
  'kubelet-eviction': 'was evicted by the kubelet',
};

/** How the pod has ended, as a clause that follows its name. */
export function unconfirmedEnding(ownReason: OwnReason | undefined): string {
  return ownReason === undefined ? `has ended, but ${EFFECT_NOT_KNOWN}` : OWN_ENDINGS[ownReason];
}

/**
 * How a pod has ended that no eviction by nodeqos accounts for, as a clause that follows its name. `isUnconfirmed` means that the
 * last request to evict it may have taken effect after all.
 */
export function podEndText(
  { evictedByKubelet, message }: Pick<RecordedPodEnd, 'evictedByKubelet' | 'message'>,
  isUnconfirmed = false,
): string {
  if (evictedByKubelet === true)
    return `${OWN_ENDINGS['kubelet-eviction']}${message === undefined ? '' : `: ${withoutFullStop(message)}`}`;
  return isUnconfirmed
    ? unconfirmedEnding(undefined)
    : 'has ended during a shortage, and not through nodeqos';
}
