import type { PageDecision, PageSnapshot } from '#agent/model/page.ts';
import { h } from './dom.ts';
import { decisionTime } from './format.ts';

/** Long enough for an operator to open the page after an alert. */
const RECENT_MS = 30 * 60_000;
const MAX_SHOWN = 3;

/** The evictions shortly before the moment that the page shows, newest first. A trace also lists later ones. */
export function recentEvictions({ decisions, origin, overview }: PageSnapshot): readonly PageDecision[] {
  const nowMs = (origin.kind === 'capture' ? origin.takenAtMs : undefined) ?? overview.atMs;
  return decisions.filter(
    ({ atMs = -Infinity, lastAtMs = atMs, eviction, isEndedPod }) =>
      (eviction !== undefined || isEndedPod === true) && atMs < nowMs && nowMs - lastAtMs < RECENT_MS,
  );
}

/** One line for each of the latest, in the words of the list of decisions. */
export function recentEvictionLines(snapshot: PageSnapshot): readonly HTMLElement[] {
  const recent = recentEvictions(snapshot);
  const lines = recent
    .slice(0, MAX_SHOWN)
    .map((one) =>
      h(
        'p',
        `${decisionTime(one, snapshot.origin)}: `,
        one.eviction !== undefined && h('strong', `${one.eviction.pod} `),
        one.text,
      ),
    );
  const omitted = recent.length - lines.length;
  return omitted === 0 ? lines : [...lines, h('p', `and ${omitted} more, under Decisions`)];
}
