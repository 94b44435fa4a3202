import type { NodeOverview, OverviewPod } from '#agent/model/overview.ts';
import { containersOf } from '#agent/text/highlights.ts';
import { recentLines, tierLines } from './activity.ts';
import { timeText } from './amounts.ts';
import { containerTable } from './container-table.ts';
import { asManyAsFit, cut, glyph, joined, type Line, padded, rule, text, widthOf } from './lines.ts';
import { helpPage, nodePage, podPage } from './pages.ts';
import { podTable } from './pod-table.ts';
import { memoryAndHiddenSignalsLine, nextEvictionLines, signalLines, titleLine } from './summary.ts';
import { listedPods, type NavigationBounds, selectedIndex, type View } from './view.ts';

/** The screen heights from which recent evictions (RECENT_ROWS) and also the tiers (TALL_ROWS) are shown below the pod list. */
const RECENT_ROWS = 20;
const TALL_ROWS = 36;
const SIDE_BY_SIDE_COLUMNS = 160;

export interface ScreenSize {
  readonly columns: number;
  readonly rows: number;
}

/** The latest overview, and the error if a later refresh has failed. */
export interface Content {
  readonly overview: NodeOverview;
  readonly error?: string;
}

export interface Frame extends NavigationBounds {
  readonly lines: readonly Line[];
}

/** Lays out the whole screen as `rows` lines, each cut to at most `columns` columns. */
export function frameOf(content: Content, view: View, { columns, rows }: ScreenSize): Frame {
  const { overview, error } = content;
  const stale =
    error === undefined
      ? []
      : [text(` Not updated since ${timeText(overview.atMs)}: ${error}`, 'bold', 'red')];
  const head = [titleLine(overview, columns), ...stale];
  const bodySize = { columns, rows: Math.max(0, rows - head.length - 1) };
  const body = view.page === 'list' ? listBody(overview, view, bodySize) : pageBody(content, view, bodySize);
  const lines = [...head, ...filled(body.lines, bodySize.rows), keyLine(view, body, columns)];
  return { ...body, lines: lines.slice(0, rows).map((line) => cut(line, columns)) };
}

function filled(lines: readonly Line[], length: number): readonly Line[] {
  return Array.from({ length }, (_, row) => lines[row] ?? []);
}

function pageBody(content: Content, view: View, { columns, rows }: ScreenSize): Frame {
  const lines = pageLines(content, view, columns);
  const maxScroll = Math.max(0, lines.length - rows);
  return { lines: lines.slice(Math.min(view.scroll, maxScroll)), pods: [], pageRows: rows, maxScroll };
}

function pageLines({ overview, error }: Content, view: View, columns: number): readonly Line[] {
  const { pods, warnings } = overview;
  if (view.page === 'pod') return podPage(overview, pods[selectedIndex(pods, view)], columns);
  if (view.page === 'help') return helpPage(columns);
  return nodePage(overview, error === undefined ? warnings : [error, ...warnings], columns);
}

function listBody(overview: NodeOverview, view: View, size: ScreenSize): Frame {
  const { columns, rows } = size;
  const above = linesAbove(overview, size);
  const below = [
    ...(rows < RECENT_ROWS ? [] : activityLines(overview, size)),
    ...warningLines(overview.warnings, columns),
  ];
  const pageRows = Math.max(1, rows - above.length - below.length - 2);
  const pods = listedPods(overview.pods, view);
  const index = Math.max(0, selectedIndex(pods, view));
  const first = Math.max(0, Math.min(index - Math.floor(pageRows / 2), pods.length - pageRows));
  const shown = pods.slice(first, first + pageRows);
  const table =
    pods.length === 0
      ? [text(view.filter === '' ? ' No pod is listed.' : ' No pod matches; Esc shows all.', 'dim')]
      : podTable(overview, shown, pods[index], columns);
  const title = rule(`${listTitle(overview, view)}: ${rangeText(first, shown, pods)}`, columns);
  const middle = [...table, ...containerLines(pods, { columns, rows: pageRows + 1 - table.length })];
  return {
    lines: [...above, title, ...filled(middle, pageRows + 1), ...below],
    pods,
    pageRows,
    maxScroll: 0,
  };
}

/** Fills the rows that the pod list leaves free with a table of containers. */
function containerLines(pods: readonly OverviewPod[], { columns, rows }: ScreenSize): readonly Line[] {
  const all = containersOf(pods);
  const shown = all.slice(0, Math.max(0, rows - 3));
  if (shown.length === 0) return [];
  const count = shown.length === all.length ? all.length : `${shown.length} of ${all.length}`;
  return [
    [],
    rule(`Containers, most stalled first: ${count}`, columns),
    ...containerTable(shown, ({ pod, name }) => `${pod}/${name}`, columns),
  ];
}

function linesAbove(overview: NodeOverview, { columns, rows }: ScreenSize): readonly Line[] {
  const { signals } = overview;
  const shown = signals.filter(
    ({ thresholds }, index) => index < 2 || (rows >= TALL_ROWS && index < 6 && thresholds.length > 0),
  );
  const gap = rows < RECENT_ROWS ? [] : [[]];
  return [
    ...signalLines(shown, columns),
    memoryAndHiddenSignalsLine(overview, signals.slice(shown.length)),
    ...gap,
    ...nextEvictionLines(overview, columns),
    ...(rows < TALL_ROWS ? [] : gap),
  ];
}

function listTitle({ next }: NodeOverview, { order, filter }: View): string {
  const matching = filter === '' ? '' : ` matching "${filter}"`;
  return `Pods${matching} ${order}${order === 'in eviction order' ? ` for ${next.signal}` : ''}`;
}

function rangeText(first: number, shown: readonly OverviewPod[], pods: readonly OverviewPod[]): string {
  return shown.length === pods.length
    ? String(pods.length)
    : `${first + 1}-${first + shown.length} of ${pods.length}`;
}

function activityLines(overview: NodeOverview, { columns, rows }: ScreenSize): readonly Line[] {
  const recent = (count: number, width: number): readonly Line[] => [
    rule('Last evictions and writes', width),
    ...recentLines(overview, count, width),
  ];
  if (rows < TALL_ROWS) return overview.recent === null ? [] : recent(2, columns);
  const tiers = tierLines(overview.tiers, columns);
  if (columns < SIDE_BY_SIDE_COLUMNS) return [rule('Tiers', columns), ...tiers, ...recent(3, columns)];
  const tierWidth = Math.max(...tiers.map(widthOf)) + 1;
  const left = [rule('Tiers', tierWidth), ...tiers];
  return [
    [],
    ...filled(recent(5, columns - tierWidth - 2), 6).map((right, row) =>
      joined([padded(left[row] ?? [], tierWidth), right]),
    ),
  ];
}

/** Shows the warnings in a single line, however many and however long they are. */
function warningLines(warnings: readonly string[], columns: number): readonly Line[] {
  const [first] = warnings;
  if (first === undefined) return [];
  const line = text(` ! ${first}`, 'yellow');
  if (warnings.length === 1 && widthOf(line) <= columns) return [line];
  const more = text(warnings.length === 1 ? ' (n: more)' : ` (n: all ${warnings.length})`, 'dim');
  return [[...cut(line, columns - widthOf(more)), ...more]];
}

function keyLine({ page, isTyping, filter }: View, { maxScroll }: NavigationBounds, columns: number): Line {
  const hints = (keys: Readonly<Record<string, string>>): readonly Line[] =>
    Object.entries(keys).map(([key, action]) => [...text(` ${key}`, 'bold', 'cyan'), ...text(` ${action}`)]);
  if (isTyping) {
    const prompt = [...text(' Filter: ', 'bold'), ...text(filter), ...glyph('█', 1)];
    return asManyAsFit([prompt, ...hints({ Enter: 'keep', Esc: 'clear' })], columns);
  }
  const own: Record<string, string> =
    page === 'list'
      ? { 'Up/Down': 'select', Enter: 'explain', s: 'sort', '/': 'filter', n: 'node' }
      : { Esc: 'back', ...(maxScroll > 0 ? { 'Up/Down': 'scroll' } : {}) };
  return asManyAsFit(hints({ q: 'quit', '?': 'help', ...own }), columns, ' ');
}
