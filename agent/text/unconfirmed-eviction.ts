// The wording of an eviction that is not confirmed. The log, Events, reports and the web page share it.

import type { OwnReason } from '#agent/model/eviction.ts';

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
