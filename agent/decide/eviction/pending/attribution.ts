// Decides whether nodeqos may say that it evicted a pod. The audit record carries the answer, and every view follows it.

import { kubeletEviction } from '#agent/decide/pods/kubelet-eviction.ts';
import type { EvictionOutcome, OwnReason, PodStatus, Unconfirmed } from '#agent/model/eviction.ts';

/** undefined if the eviction is confirmed, or if its outcome already says that it did nothing to the pod. */
export function unconfirmedOf(outcome: EvictionOutcome, isConfirmed: boolean): Unconfirmed | undefined {
  if (isConfirmed) return undefined;
  switch (outcome.kind) {
    case 'gone':
      if (outcome.wasAlreadyDeleted === true) return undefined;
      return { ownReason: outcome.lastStatus && ownReasonOf(outcome.lastStatus) };
    case 'still-there':
      return {};
    case 'unreachable':
      return outcome.wasAccepted === true || outcome.isUnanswered === true ? {} : undefined;
    case 'refused':
      return outcome.isUnanswered === true ? {} : undefined;
    case 'dry-run':
      return undefined;
  }
}

function ownReasonOf(status: PodStatus): OwnReason | undefined {
  if (kubeletEviction(status) !== undefined) return 'kubelet-eviction';
  // A deleted pod also ends in one of these phases, so they say nothing about the cause.
  if (status.terminating) return undefined;
  if (status.phase === 'Succeeded') return 'completed';
  return status.phase === 'Failed' ? 'failed' : undefined;
}
