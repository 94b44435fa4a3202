import type { OverviewEviction } from '#agent/model/overview.ts';

/** The outcome for `top` and the page. A pod can be `gone` without nodeqos having ended it. */
export function shownOutcome({
  outcome,
  oomKilled,
  alreadyDeleted,
}: Pick<OverviewEviction, 'outcome' | 'oomKilled' | 'alreadyDeleted'>): string {
  if (oomKilled === true) return 'oom-killed';
  return alreadyDeleted === true ? 'already-deleted' : outcome;
}
