import type { OverviewEviction } from '#agent/model/overview.ts';
import {
  EVICTION_END,
  EVICTION_SUMMARY,
  type RecordedEviction,
  type RecordedPodEnd,
} from '#agent/model/recorded-eviction.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { podName } from '../pods/pod.ts';

/** An attempt that begins within this time after a failed one is listed as its retry. */
const RETRY_WITHIN_MS = 10 * MINUTE_MS;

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
 * Adds a later entry to a list of evictions, newest first. If it continues an earlier entry, the two become one, which has the
 * time of the first attempt and the outcome of the last. `later` may itself be made of several records.
 */
export function withEviction<Eviction extends OverviewEviction>(
  evictions: readonly Eviction[],
  later: Eviction,
): readonly Eviction[] {
  const earlier = evictions.find((one) => isContinuedBy(one, later));
  if (earlier === undefined) return [later, ...evictions];
  const joined = { ...later, atMs: earlier.atMs, retried: joinedAttempts(earlier, later) };
  return [joined, ...evictions.filter((one) => one !== earlier)];
}

/** Whether `later` has the outcome of `earlier`, or is a retry of it. */
function isContinuedBy(earlier: OverviewEviction, later: OverviewEviction): boolean {
  if (earlier.pod !== later.pod || earlier.uid !== later.uid) return false;
  if (earlier.outcome === 'dry-run' || later.outcome === 'dry-run') return false;
  if (isSameAttempt(earlier, later)) return true;
  return earlier.outcome !== 'gone' && later.atMs - lastAttemptAtMs(earlier) < RETRY_WITHIN_MS;
}

/** A restarted agent can repeat an outcome that the earlier run recorded just before it ended. */
function isSameAttempt(earlier: OverviewEviction, later: OverviewEviction): boolean {
  return earlier.outcome === 'evicting' || later.unresumed === true;
}

function joinedAttempts(earlier: OverviewEviction, later: OverviewEviction): OverviewEviction['retried'] {
  const isShared = isSameAttempt(earlier, later);
  if (isShared && later.retried === undefined) return earlier.retried;
  const attempts = (earlier.retried?.attempts ?? 1) + (later.retried?.attempts ?? 1) - (isShared ? 1 : 0);
  return { attempts, lastAtMs: lastAttemptAtMs(later) };
}

function lastAttemptAtMs({ retried, atMs }: OverviewEviction): number {
  return retried?.lastAtMs ?? atMs;
}

/** The outcome that `top` and the web page show. It is more specific than the record's, which has only a few values. */
export function shownOutcome(eviction: Omit<OverviewEviction, 'uid'>): string {
  const { outcome, oomKilled, alreadyDeleted, withdrawn, unconfirmed, ownReason, hasEnded } = eviction;
  if (oomKilled === true) return 'oom-killed';
  if (unconfirmed === true) {
    if (ownReason !== undefined) return `own-${ownReason}`;
    if (outcome === 'gone' || hasEnded === true) return 'unconfirmed';
    return outcome === 'evicting' ? 'requested' : 'unanswered';
  }
  if (hasEnded === true && outcome === 'evicting') return 'ended';
  if (hasEnded === true && outcome === 'still-there') return 'ended-late';
  if (withdrawn === true) return 'withdrawn';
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

export function isOfPod(
  eviction: OverviewEviction,
  pod: { readonly namespace: string; readonly name: string; readonly uid?: string | null },
): boolean {
  return eviction.pod === podName(pod) && eviction.uid === (pod.uid ?? null);
}

/** Whether `end` is the end of the pod that has outlived this eviction. */
export function isEndAfter(eviction: RecordedEviction, end: RecordedPodEnd): boolean {
  const isSamePod = podName(eviction) === podName(end) && eviction.uid === end.uid;
  return isSamePod && eviction.outcome !== 'gone' && eviction.time <= end.time;
}
