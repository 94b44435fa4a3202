import { podName } from '#agent/decide/pods/pod.ts';
import type { NodeOverview, OverviewPod } from '#agent/model/overview.ts';
import { containersOf, isGrowing, percentText, pressureSeveritiesOf } from '#agent/text/highlights.ts';
import {
  bytesText,
  countText,
  priorityText,
  protectionOf,
  SEVERITY_COLOURS,
  signedBytesText,
  UNKNOWN,
} from './amounts.ts';
import { severityCell } from './container-table.ts';
import { cut, glyph, joined, type Line, padded, type Style, styled, text, widthOf } from './lines.ts';

const BAR_WIDTH = 12;
/** The reason column is shown only if it leaves at least this width for pod names. */
const MIN_NAME_WIDTH = 44;
/** Wide enough for every ranking reason, so that the columns do not move when the order changes. */
const MIN_REASON_WIDTH = 28;
/** How many trailing characters a truncated name keeps, since its random suffix is what tells replicas apart. */
const NAME_END = 6;

interface Column {
  readonly head: string;
  readonly width: number;
  /** The narrowest screen that shows this column. */
  readonly fromColumns: number;
  readonly side?: 'left';
  cell(pod: OverviewPod, largestBytes: number): Line;
}

const COLUMNS: readonly Column[] = [
  { head: ' CLASS', width: 11, fromColumns: 100, side: 'left', cell: ({ qosClass }) => text(` ${qosClass}`) },
  { head: 'PRIO', width: 6, fromColumns: 50, cell: ({ priority }) => text(priorityText(priority)) },
  { head: 'USAGE', width: 6, fromColumns: 0, cell: (pod) => text(bytesText(pod.workingSetBytes)) },
  { head: '', width: BAR_WIDTH, fromColumns: 140, side: 'left', cell: usageBar },
  { head: 'REQUEST', width: 8, fromColumns: 100, cell: (pod) => quietIfNone(bytesText(pod.requestBytes)) },
  {
    head: 'OVER',
    width: 7,
    fromColumns: 0,
    cell: ({ overRequestBytes: over }) => text(signedBytesText(over), (over ?? 0) > 0 ? 'bold' : 'dim'),
  },
  {
    head: 'PER MIN',
    width: 8,
    fromColumns: 60,
    cell: (pod) => quietIfNone(signedBytesText(pod.changeBytesPerMinute), isGrowing(pod)),
  },
  { head: 'STALL', width: 6, fromColumns: 80, cell: stallCell },
  {
    head: 'THROTTLED',
    width: 10,
    fromColumns: 70,
    cell: (pod) => quietIfNone(countText(pod.highHits), (pod.highHitsPerMinute ?? 0) > 0),
  },
  {
    head: 'WITH CACHE',
    width: 11,
    fromColumns: 115,
    cell: ({ cgroup }) => quietIfNone(bytesText(cgroup?.currentBytes ?? null)),
  },
  {
    head: 'COVERED',
    width: 10,
    fromColumns: 115,
    cell: ({ cgroup }) => quietIfNone(bytesText(protectionOf(cgroup))),
  },
];

function quietIfNone(content: string, isRising = false): Line {
  if (isRising) return text(content, 'yellow');
  return content === '0' || content === UNKNOWN ? text(content, 'dim') : text(content);
}

/** The stall percentage of the pod's most stalled container. */
function stallCell(pod: OverviewPod): Line {
  const [worst] = containersOf([pod]);
  return severityCell(
    percentText(worst?.stallPercent ?? null),
    worst === undefined ? 'ok' : pressureSeveritiesOf(worst).stall,
  );
}

/** A bar of the pod's usage, which is shaded up to the request and solid beyond it. */
function usageBar({ workingSetBytes, requestBytes }: OverviewPod, largestBytes: number): Line {
  const cells = (bytes: number): number => Math.round((bytes / largestBytes) * BAR_WIDTH);
  const used = cells(workingSetBytes ?? 0);
  const requested = Math.min(used, cells(requestBytes));
  return [...glyph('░', requested, 'cyan'), ...glyph('█', used - requested, 'cyan')];
}

function reasonOf({ decidedBy, exemption }: OverviewPod): string {
  return decidedBy ?? exemption ?? '';
}

/**
 * The header line, followed by a line for each of `pods`. Column widths are computed from all pods, so that they do not change
 * while the list scrolls.
 */
export function podTable(
  overview: NodeOverview,
  pods: readonly OverviewPod[],
  selected: OverviewPod | undefined,
  width: number,
): readonly Line[] {
  const priorityWidth = Math.max(4, ...overview.pods.map(({ priority }) => priorityText(priority).length));
  const columns = COLUMNS.filter(({ fromColumns }) => width >= fromColumns).map((column) =>
    column.head === 'PRIO' ? { ...column, width: priorityWidth } : column,
  );
  const turnWidth = Math.max(2, String(overview.pods.length).length);
  const freeWidth = columns.reduce((rest, column) => rest - column.width - 1, width - turnWidth - 2);
  const longest = Math.max(3, ...overview.pods.map((pod) => widthOf(text(podName(pod)))));
  const reasonWidth =
    Math.max(MIN_REASON_WIDTH, ...overview.pods.map((pod) => widthOf(text(reasonOf(pod))))) + 2;
  const hasReason = freeWidth - reasonWidth >= Math.min(longest, MIN_NAME_WIDTH);
  const nameWidth = Math.max(3, hasReason ? Math.min(longest, freeWidth - reasonWidth) : freeWidth);
  const largestBytes = Math.max(1, ...overview.pods.map((pod) => pod.workingSetBytes ?? 0));
  const row = (turn: Line, name: Line, cell: (column: Column) => Line, reason: string): Line =>
    joined(
      [
        padded(turn, turnWidth, 'right'),
        padded(cut(name, nameWidth, NAME_END), nameWidth),
        ...columns.map((column) => padded(cell(column), column.width, column.side ?? 'right')),
        hasReason ? text(` ${reason}`) : [],
      ],
      ' ',
    );
  const head = styled(
    [...text(' '), ...row(text('#'), text('POD'), (column) => text(column.head), 'WHY')],
    'dim',
  );
  const rows = pods.map((pod) => {
    const isNext = pod.turn === 1 && overview.next.pod !== null;
    const styles: readonly Style[] = isNext ? ['bold', SEVERITY_COLOURS[overview.next.severity]] : [];
    const name = text(podName(pod), ...styles);
    const line = row(
      text(String(pod.turn ?? 'no'), ...styles),
      pod === selected ? styled(name, 'inverse') : name,
      (column) => column.cell(pod, largestBytes),
      reasonOf(pod),
    );
    return [
      ...text(pod === selected ? '>' : ' ', 'bold'),
      ...(pod.turn === null ? styled(line, 'dim') : line),
    ];
  });
  return [head, ...rows];
}
