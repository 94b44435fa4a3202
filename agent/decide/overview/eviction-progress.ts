// What `top` and the web page say about the evictions that the agent is working on.

import type { Observation } from '#agent/model/observation.ts';
import type { OverviewEviction } from '#agent/model/overview.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type EvictionRecord, isUnderWay } from '../eviction/state/record.ts';
import type { EvictionState } from '../eviction/state/state.ts';
import type { SkipReason } from '../eviction/verdict/reasons.ts';
import type { EvictionVerdict } from '../eviction/verdict/verdict.ts';
import { isOfPod } from '../explain/eviction-outcome.ts';
import { isFinished, podName } from '../pods/pod.ts';

/** Recording and starting an eviction takes many turns of the event loop, which need about this long. */
const EVICTION_START_MS = 250;

/** Whether an eviction has only just been decided or handed to its evictor. */
export function isEvictionStarting({ evictions }: EvictionState, atMs: number): boolean {
  return [...evictions.values()].some((record) => {
    const sinceMs = isUnderWay(record) ? record.call.startedAtMs : record.pending?.evictedAtMs;
    return sinceMs !== undefined && atMs - sinceMs < EVICTION_START_MS;
  });
}

/** Says what the agent is waiting for, if the verdict names no pod because of an earlier eviction. */
export function underWayText(verdict: EvictionVerdict, state: EvictionState): string | undefined {
  const { skipReason, isNodeBlocked, queue } = verdict;
  const leaving = leavingText([...state.evictions.values()]);
  if (leaving !== undefined) return leaving;
  if (skipReason?.kind === 'being-freed')
    return `Waiting for the resources of ${truncatedList(skipReason.pods)} to be freed`;
  if (skipReason?.kind === 'unanswered') return `Waiting to repeat the request to evict ${skipReason.pod}`;
  return isNodeBlocked ? undefined : queue.flatMap((one) => failureText(one.skipReason) ?? [])[0];
}

/** Whether nodeqos is known to be stopping the pod. Through the API server, that takes an accepted request. */
function isTakingEffect(record: EvictionRecord): boolean {
  return (
    record.isConfirmed === true ||
    (isUnderWay(record) && !record.call.isThroughApi && record.stage !== 'asked')
  );
}

function leavingText(records: readonly EvictionRecord[]): string | undefined {
  const leaving = records.flatMap((record) => {
    const { pending } = record;
    return pending === undefined || pending.goneAtMs !== undefined ? [] : { name: podName(pending), record };
  });
  const evicted = leaving.filter(({ record }) => isTakingEffect(record)).map(({ name }) => name);
  if (evicted.length > 0)
    return `${truncatedList(evicted)} ${evicted.length === 1 ? 'is' : 'are'} being evicted`;
  const [first] = leaving;
  if (first === undefined) return undefined;
  return first.record.stage === 'asked'
    ? `The request to evict ${first.name} has not been answered`
    : `Waiting for ${first.name} to terminate`;
}

function failureText(skipReason: SkipReason | undefined): string | undefined {
  if (skipReason?.kind === 'still-there') return `${skipReason.pod} is still running after its eviction`;
  return skipReason?.kind === 'refused' || skipReason?.kind === 'retrying'
    ? `The eviction of ${skipReason.pod} was refused`
    : undefined;
}

/**
 * Adds what the agent knows now to a recorded eviction: that its request is not confirmed yet, or that its pod has ended although
 * the last record does not say so.
 */
export function withProgress<Eviction extends OverviewEviction>(
  eviction: Eviction,
  { evictions }: EvictionState,
  { pods, podsAgeMs }: Pick<Observation, 'pods' | 'podsAgeMs'>,
): Eviction {
  const { pod: name, uid, outcome } = eviction;
  if (outcome === 'gone' || outcome === 'dry-run') return eviction;
  const record = outcome === 'evicting' ? evictions.get(uid ?? name) : undefined;
  const isRunning = pods.some((pod) => isOfPod(eviction, pod) && !isFinished(pod));
  return {
    ...eviction,
    ...(record !== undefined && { unconfirmed: !isTakingEffect(record) }),
    ...(!isRunning && podsAgeMs !== Infinity && { hasEnded: true }),
  };
}
