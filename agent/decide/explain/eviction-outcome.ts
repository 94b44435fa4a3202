import type { Observation } from '#agent/model/observation.ts';
import type { OverviewEviction } from '#agent/model/overview.ts';
import { EVICTION_END, EVICTION_SUMMARY, type RecordedEviction } from '#agent/model/recorded-eviction.ts';
import { podName } from '../pods/pod.ts';

/**
 * Converts an audit record of the kind `evicting` or `eviction` to an entry for `top` and the web page; undefined if the record is
 * damaged.
 */
export function overviewEviction(record: unknown): OverviewEviction | undefined {
  const summary = EVICTION_SUMMARY.safeParse(record).data;
  if (summary === undefined) return undefined;
  const { time, namespace, name, signal, taint, handedOver, outcome: recorded, ...rest } = summary;
  // An eviction that a stopping agent has handed over is still under way.
  const outcome = recorded === undefined || handedOver === true ? 'evicting' : recorded;
  const atMs = Date.parse(time);
  const cause = signal ?? ['taint', taint?.key].join(' ');
  return Number.isNaN(atMs)
    ? undefined
    : { atMs, pod: podName({ namespace, name }), cause, outcome, ...rest };
}

/**
 * Whether `later` is about the same eviction as `earlier`, and so replaces it: as its outcome, or as a retry. A restarted agent can
 * repeat an outcome that the earlier run recorded just before it ended.
 */
export function isContinuedBy(earlier: OverviewEviction, later: OverviewEviction): boolean {
  const isOver = (earlier.outcome === 'gone' && later.unresumed !== true) || earlier.outcome === 'dry-run';
  return !isOver && earlier.pod === later.pod && earlier.uid === later.uid;
}

/** The outcome that `top` and the web page show. It is more specific than `gone` if nodeqos did not end the pod itself. */
export function shownOutcome(eviction: Omit<OverviewEviction, 'uid'>): string {
  const { outcome, oomKilled, alreadyDeleted, unconfirmed, ownReason } = eviction;
  if (oomKilled === true) return 'oom-killed';
  if (outcome === 'gone' && unconfirmed === true)
    return ownReason === undefined ? 'unconfirmed' : `own-${ownReason}`;
  if (outcome === 'unreachable' && unconfirmed === true) return 'unanswered';
  return alreadyDeleted === true ? 'already-deleted' : outcome;
}

/**
 * Merges the record of an eviction's end into an earlier record of it. If the agent restarted in between, only the earlier one has
 * the ranking. What the earlier run did to the pod is kept, but not the state in which it handed the eviction over.
 */
export function withOutcomeOf(earlier: RecordedEviction, end: RecordedEviction): RecordedEviction {
  const { why, handedOver, unconfirmed } = end;
  return { ...earlier, ...EVICTION_END.parse(end), why, handedOver, unconfirmed };
}

/** Gives an overdue eviction the outcome `ended-late` once its pod has left the pod list, which the audit log does not record. */
export function withLateEnd<Eviction extends OverviewEviction>(
  eviction: Eviction,
  now: Pick<Observation, 'pods' | 'podsAgeMs'> | undefined,
): Eviction {
  if (eviction.outcome !== 'still-there' || now === undefined || now.podsAgeMs === Infinity) return eviction;
  const isListed = now.pods.some(
    (pod) => podName(pod) === eviction.pod && (pod.uid ?? null) === eviction.uid,
  );
  return isListed ? eviction : { ...eviction, outcome: 'ended-late' };
}
