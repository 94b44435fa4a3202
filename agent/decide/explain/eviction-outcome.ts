import type { OverviewEviction } from '#agent/model/overview.ts';
import { EVICTION_SUMMARY } from '#agent/model/recorded-eviction.ts';
import { podName } from '../pods/pod.ts';

/** An audit record of the kind `evicting` or `eviction`, as `top` and the page list it. Undefined if it is damaged. */
export function overviewEviction(record: unknown): OverviewEviction | undefined {
  const summary = EVICTION_SUMMARY.safeParse(record).data;
  if (summary === undefined) return undefined;
  const { time, namespace, name, signal, taint, outcome = 'evicting', ...rest } = summary;
  const atMs = Date.parse(time);
  const cause = signal ?? ['taint', taint?.key].join(' ');
  return Number.isNaN(atMs)
    ? undefined
    : { atMs, pod: podName({ namespace, name }), cause, outcome, ...rest };
}

/** Whether a later record is about the same eviction: an outcome replaces the start, and a retry the attempt before it. */
export function isContinuedBy(earlier: OverviewEviction, later: OverviewEviction): boolean {
  const isOver = earlier.outcome === 'gone' || earlier.outcome === 'dry-run';
  return !isOver && earlier.pod === later.pod && earlier.uid === later.uid;
}

/** The outcome for `top` and the page. A pod can be `gone` without nodeqos having ended it. */
export function shownOutcome({ outcome, oomKilled, alreadyDeleted }: Omit<OverviewEviction, 'uid'>): string {
  if (oomKilled === true) return 'oom-killed';
  return alreadyDeleted === true ? 'already-deleted' : outcome;
}
