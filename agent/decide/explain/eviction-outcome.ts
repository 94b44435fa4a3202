import type { OverviewEviction } from '#agent/model/overview.ts';
import { EVICTION_SUMMARY } from '#agent/model/recorded-eviction.ts';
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
export function shownOutcome({ outcome, oomKilled, alreadyDeleted }: Omit<OverviewEviction, 'uid'>): string {
  if (oomKilled === true) return 'oom-killed';
  return alreadyDeleted === true ? 'already-deleted' : outcome;
}
