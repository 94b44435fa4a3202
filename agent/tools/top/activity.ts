import { shownOutcome } from '#agent/decide/explain/eviction-outcome.ts';
import type { NodeOverview, OverviewTier } from '#agent/model/overview.ts';
import { humanDuration } from '#agent/text/human.ts';
import { fileValueText } from '#agent/text/limit-change.ts';
import { bytesText } from './amounts.ts';
import { aligned, cut, type Line, type Style, text, widthOf } from './lines.ts';

/** The verb and style with which each outcome in the audit log is shown. */
const OUTCOMES: ReadonlyMap<string, readonly [string, Style]> = new Map([
  ['evicting', ['evicting', 'red']],
  ['requested', ['eviction requested', 'red']],
  ['ended', ['ended', 'red']],
  ['ended-late', ['evicted late', 'red']],
  ['gone', ['evicted', 'red']],
  ['oom-killed', ['OOM-killed first', 'red']],
  ['already-deleted', ['already deleted', 'dim']],
  ['unconfirmed', ['ended, cause not known', 'yellow']],
  ['unanswered', ['effect not known', 'yellow']],
  ['own-completed', ['completed', 'dim']],
  ['own-failed', ['failed by itself', 'dim']],
  ['own-kubelet-eviction', ['evicted by the kubelet', 'yellow']],
  ['dry-run', ['would evict', 'cyan']],
  ['refused', ['eviction refused', 'yellow']],
  ['withdrawn', ['eviction given up', 'dim']],
  ['still-there', ['eviction overdue', 'yellow']],
  ['unreachable', ['eviction failed', 'yellow']],
  ['written', ['wrote', 'green']],
  ['wanted', ['would write', 'cyan']],
  ['failed', ['write failed', 'red']],
  ['vanished', ['cgroup gone', 'dim']],
]);

/** At most `count` lines: the latest evictions, then the latest writes. Evictions take priority, but leave one line for a write. */
export function recentLines(
  { recent, atMs: nowMs }: NodeOverview,
  count: number,
  width: number,
): readonly Line[] {
  if (recent === null) return [text(' unknown: there is no audit log that can be read', 'dim')];
  const evictions = recent.evictions.slice(0, Math.max(1, count - Math.min(1, recent.writes.length)));
  const actions = [
    ...evictions.map((one) => ({
      ...one,
      outcome: shownOutcome(one),
      target: one.pod,
      detail: `for ${one.cause}${one.retried === undefined ? '' : `, ${one.retried.attempts} attempts`}`,
    })),
    ...recent.writes.map((one) => ({
      ...one,
      detail: `${one.file} ${fileValueText(one.file, one.from, bytesText)} -> ${fileValueText(one.file, one.to, bytesText)}`,
    })),
  ].slice(0, count);
  if (actions.length === 0) return [text(' none', 'dim')];
  const table = (targetWidth: number): readonly Line[] =>
    aligned(
      actions.map(({ atMs, outcome, target, detail }) => {
        const [verb, style] = OUTCOMES.get(outcome) ?? [outcome, 'dim'];
        const age = humanDuration(Math.max(1, Math.round((nowMs - atMs) / 1000)) * 1000);
        return [
          text(` ${age} ago`, 'dim'),
          text(verb, style),
          cut(text(target), targetWidth, 12),
          text(detail),
        ];
      }),
      [0],
    );
  return table(Math.max(20, width - Math.max(...table(1).map(widthOf)) + 1));
}

/** A table of the memory files of kubepods and the three QoS classes. */
export function tierLines(tiers: readonly OverviewTier[], width: number): readonly Line[] {
  if (tiers.length === 0) return [text(' unknown: kubepods is not in a cgroup tree that can be read', 'dim')];
  const head = [
    ' TIER',
    'PODS',
    'USAGE',
    'WITH CACHE',
    'REQUEST',
    'MIN',
    'EFFECTIVE',
    'LOW',
    'EFFECTIVE',
    'MAX',
  ];
  const rows = tiers.map((one) => [
    one.tier === 'kubepods' ? ' kubepods' : `  ${one.tier}`,
    String(one.pods),
    ...[
      one.workingSetBytes ?? null,
      one.currentBytes,
      one.requestBytes,
      one.minBytes,
      one.effectiveMinBytes,
      one.lowBytes,
      one.effectiveLowBytes,
      one.maxBytes,
    ].map(bytesText),
  ]);
  const cells = [head.map((cell) => text(cell, 'dim')), ...rows.map((row) => row.map((cell) => text(cell)))];
  const right = [...head.keys()].slice(1);
  const lines = aligned(cells, right);
  // On a narrow screen, drop the PODS column.
  return lines.every((line) => widthOf(line) <= width)
    ? lines
    : aligned(
        cells.map((row) => row.toSpliced(1, 1)),
        right,
        ' ',
      );
}
