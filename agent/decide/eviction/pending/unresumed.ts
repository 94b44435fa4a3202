// Finds the outcome of an eviction that an earlier run of the agent began, and that this run has not resumed. No evictor waits
// for such a pod, so the pod list and the pod's cgroup have to show what became of it.

import { isFinished } from '#agent/decide/pods/pod.ts';
import type { EvictionOutcome, InheritedEviction } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';

/** What a tick with a current pod list knows about the pod of such an eviction. */
export interface VictimNow {
  /** undefined if the pod has left the pod list. */
  readonly pod: Pod | undefined;
  /** Whether the cgroup that the earlier run acted on still has a process. */
  readonly isRunning: boolean;
  /** Whether the eviction is still pending, which it is until its deadline. */
  readonly isPending: boolean;
  readonly isThroughApi: boolean;
}

/** The outcome if the API server has not deleted the pod. The request is not sent again, since the shortage may be over. */
export const NEVER_RECEIVED: EvictionOutcome = {
  kind: 'refused',
  why: 'the agent was restarted before its request had deleted the pod, so this run decides again',
  isWithdrawn: true,
  isUnanswered: true,
};

const REBOOTED: EvictionOutcome = {
  kind: 'refused',
  why: 'the node rebooted during the eviction, and still has the pod',
  isWithdrawn: true,
};

/** undefined while the pod still has time to terminate. */
export function unresumedOutcome(
  { goneAtMs, isFromEarlierBoot }: InheritedEviction,
  { pod, isRunning, isPending, isThroughApi }: VictimNow,
): EvictionOutcome | undefined {
  if (pod !== undefined && isFinished(pod)) return { kind: 'gone', lastStatus: pod };
  if (pod === undefined || goneAtMs !== undefined) return { kind: 'gone' };
  if (isFromEarlierBoot === true) return pod.terminating ? { kind: 'gone' } : REBOOTED;
  if (isPending) return undefined;
  if (isThroughApi && !pod.terminating) return NEVER_RECEIVED;
  return isRunning
    ? { kind: 'still-there', why: 'the agent was restarted during the eviction, and its deadline has passed' }
    : { kind: 'gone' };
}
