import type { PageDecision, PageSnapshot } from '#agent/model/page.ts';
import { h } from './dom.ts';
import { time } from './format.ts';

/** Long enough for an operator to open the page after an alert. */
const RECENT_MS = 30 * 60_000;
const MAX_SHOWN = 3;

/** The evictions shortly before the moment that the page shows, newest first. A trace also lists later ones. */
export function recentEvictions({ decisions, origin, overview }: PageSnapshot): readonly PageDecision[] {
  const nowMs = (origin.kind === 'capture' ? origin.takenAtMs : undefined) ?? overview.atMs;
  return decisions.filter(
    ({ atMs = -Infinity, eviction, isEndedPod }) =>
      (eviction !== undefined || isEndedPod === true) && atMs < nowMs && nowMs - atMs < RECENT_MS,
  );
}

/** One line for each of the latest, in the words of the list of decisions. */
export function recentEvictionLines(snapshot: PageSnapshot): readonly HTMLElement[] {
  const recent = recentEvictions(snapshot);
  const lines = recent
    .slice(0, MAX_SHOWN)
    .map(({ atMs = 0, eviction, text }) =>
      h(
        'p',
        `${time(atMs, snapshot.origin)}: `,
        eviction !== undefined && h('strong', `${eviction.pod} `),
        text,
      ),
    );
  const omitted = recent.length - lines.length;
  return omitted === 0 ? lines : [...lines, h('p', `and ${omitted} more, under Decisions`)];
}
