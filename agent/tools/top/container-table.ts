import type { Severity } from '#agent/model/overview.ts';
import { type NamedContainer, percentText, pressureSeveritiesOf } from '#agent/text/highlights.ts';
import { bytesText, countText, SEVERITY_COLOURS, UNKNOWN } from './amounts.ts';
import { aligned, cut, type Line, text, widthOf } from './lines.ts';

/** How many trailing characters survive when a name is cut: the end of the pod's name and most of the container's. */
const NAME_END = 20;
const MIN_NAME_WIDTH = 16;

/** A figure in the colour of its severity. It is dimmed if it is zero or unknown. */
export function severityCell(content: string, severity: Severity): Line {
  if (severity !== 'ok') return text(content, 'bold', SEVERITY_COLOURS[severity]);
  return ['0', '0%', UNKNOWN].includes(content) ? text(content, 'dim') : text(content);
}

type Column = readonly [head: string, cell: (one: NamedContainer) => Line];

/** The column for the cause of rereads, padded to the longest cause. It is shown only if some container has a cause. */
const CAUSE: Column = [
  'CAUSE'.padStart(14),
  (one) => severityCell(one.rereadCause ?? UNKNOWN, pressureSeveritiesOf(one).rereads),
];

/** On a narrow screen, up to three columns are dropped from the end. */
const COLUMNS: readonly Column[] = [
  ['STALL', (one) => severityCell(percentText(one.stallPercent), pressureSeveritiesOf(one).stall)],
  [
    'REREADS/MIN',
    (one) => severityCell(bytesText(one.refaultedBytesPerMinute), pressureSeveritiesOf(one).rereads),
  ],
  CAUSE,
  [
    'THROTTLED/MIN',
    (one) => severityCell(countText(one.highHitsPerMinute), pressureSeveritiesOf(one).throttling),
  ],
  ['UNRECLAIMABLE', (one) => text(bytesText(one.heldBytes))],
  ['LIMIT', (one) => (one.limitBytes === null ? text('none', 'dim') : text(bytesText(one.limitBytes)))],
  ['WITH CACHE', (one) => text(bytesText(one.currentBytes))],
];

/** The header line, followed by a line for each container. */
export function containerTable(
  containers: readonly NamedContainer[],
  nameOf: (one: NamedContainer) => string,
  width: number,
): readonly Line[] {
  const longest = Math.max(MIN_NAME_WIDTH, ...containers.map((one) => widthOf(text(nameOf(one)))));
  const hasCause = containers.some(({ rereadCause }) => rereadCause !== undefined);
  const wanted = COLUMNS.filter((column) => hasCause || column !== CAUSE);
  const widthLeftBeside = (count: number): number =>
    wanted.slice(0, count).reduce((rest, [head]) => rest - Math.max(head.length, 6) - 2, width - 1);
  const columns = wanted.filter(
    (_, index) => index < wanted.length - 3 || widthLeftBeside(index + 1) >= Math.min(longest, 50),
  );
  const nameWidth = Math.max(MIN_NAME_WIDTH, widthLeftBeside(columns.length));
  return aligned(
    [
      [' CONTAINER', ...columns.map(([head]) => head.padStart(6))].map((head) => text(head, 'dim')),
      ...containers.map((one) => [
        [...text(' '), ...cut(text(nameOf(one)), nameWidth, NAME_END)],
        ...columns.map(([, cell]) => cell(one)),
      ]),
    ],
    columns.map((_, index) => index + 1),
  );
}
