import { timeLeftText } from '#agent/decide/overview/next-eviction.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { isInBytes } from '#agent/decide/signals/usage.ts';
import type {
  NodeOverview,
  OverviewAgent,
  OverviewSignal,
  OverviewThreshold,
} from '#agent/model/overview.ts';
import {
  conditionLabels,
  growingPods,
  isBlind,
  shownSeverity,
  slowedContainers,
} from '#agent/text/highlights.ts';
import { counted } from '#agent/text/human.ts';
import { assumptionsText } from '#agent/text/verdict.ts';
import { bytesText, countText, SEVERITY_COLOURS, signedBytesText, timeText } from './amounts.ts';
import {
  aligned,
  asManyAsFit,
  cut,
  glyph,
  joined,
  type Line,
  labelled,
  padded,
  styled,
  text,
  widthOf,
} from './lines.ts';

/** On a screen at least this wide, signals are shown with their full names and their capacities. */
const WIDE_COLUMNS = 130;
/** The trend column has a fixed width, so that the thresholds after it do not shift at every refresh. */
const TREND_WIDTH = 12;

/** The title bar: node name, source of the view, node conditions and time. */
export function titleLine(overview: NodeOverview, width: number): Line {
  const { nodeName, agent, atMs } = overview;
  const time = text(` ${timeText(atMs)} UTC `);
  const facts = joined([
    cut(text(nodeName ?? '', 'bold'), Math.floor(width / 4), 6),
    text(viewText(agent)),
    ...conditionLabels(overview).map(({ label, isClearing }) =>
      isClearing ? text(label) : text(label, 'bold', 'red'),
    ),
  ]);
  const named = joined([text(' nodeqos top', 'bold'), facts]);
  const title = widthOf([...named, ...time]) <= width ? named : [...text(' '), ...facts];
  return styled([...padded(title, Math.max(0, width - widthOf(time))), ...time], 'inverse');
}

function viewText(agent: OverviewAgent | null): string {
  return agent === null ? 'own view' : `agent: ${agent.mode}`;
}

function headlineOf({ next, verdict }: NodeOverview): readonly [badge: string, lead: string] {
  if (isBlind(next)) return ['CANNOT SEE', 'first in a shortage: '];
  if (next.isLeftToKubelet === true) return ['KUBELET EVICTS', 'first for nodeqos: '];
  if (verdict?.noThreshold !== undefined) return ['NO THRESHOLD', 'first in the order: '];
  if (next.isCalm === true) return ['NO SHORTAGE', 'first in a shortage: '];
  if (next.underWay !== undefined) return ['EVICTIONS', ''];
  return [next.isHypothetical === true ? 'NEXT IN LINE' : 'EVICTED NEXT', ''];
}

/** The headline: which pod is evicted next, and why. */
export function nextEvictionLines(overview: NodeOverview, width: number): readonly Line[] {
  const { next, assumes, pods } = overview;
  const { pod, underWay, why, when, caveat, severity, isCalm = false } = next;
  const named = (name: string, what: Line): Line => [
    ...cut(text(name), Math.max(20, width - 16 - widthOf(what)), 16),
    ...what,
  ];
  const growing = growingPods(overview).map((one) =>
    named(podName(one), text(` ${signedBytesText(one.changeBytesPerMinute)}/min`, 'yellow')),
  );
  const slowed = slowedContainers(pods).map((one) =>
    named(one.name, text(` ${one.what}`, SEVERITY_COLOURS[one.severity])),
  );
  const colour = SEVERITY_COLOURS[isBlind(next) ? 'near' : shownSeverity(next)];
  const [heading, leadText] = headlineOf(overview);
  const badge = [...text(` ${heading} `, 'bold', 'inverse', colour), ...text(' ')];
  const lead = text(leadText);
  const victim = text(
    pod ?? (leadText === '' ? underWay : undefined) ?? 'no pod',
    'bold',
    ...(isCalm ? [] : [colour]),
  );
  const label = (word: string): Line => padded(text(`${word}  `, 'dim'), widthOf(badge), 'right');
  return [
    [...badge, ...lead, ...cut(victim, width - widthOf([...badge, ...lead]), 6)],
    ...(next.blindness === undefined ? [] : labelled(label('blind'), text(next.blindness, 'yellow'), width)),
    ...labelled(label('why'), text(why), width, 3),
    ...labelled(
      label(pod === null ? 'due' : 'when'),
      severity === 'ok' ? text(when) : text(when, colour),
      width,
      2,
    ),
    ...(caveat === null ? [] : labelled(label('but'), text(caveat, 'cyan'), width)),
    ...(assumes.length === 0
      ? []
      : labelled(label('assumed'), text(assumptionsText(assumes), 'dim'), width, 2)),
    ...Object.entries({ growing, slowed })
      .filter(([, parts]) => parts.length > 0)
      .map(([word, parts]) => [...label(word), ...asManyAsFit(parts, width - widthOf(badge), ', ')]),
  ];
}

/** A line for each signal: how full it is, what is left, its trend and its thresholds. */
export function signalLines(signals: readonly OverviewSignal[], width: number): readonly Line[] {
  if (signals.length === 0) return [text(' No signal is observed.', 'red')];
  const isWide = width >= WIDE_COLUMNS;
  const rows = signals.map((entry) => {
    const { signal, available, capacity, severity } = entry;
    const colour = SEVERITY_COLOURS[severity];
    return [
      text(` ${isWide ? signal : signal.replace(/(Memory)?\.available$|Free$/, '')}`, 'bold'),
      gauge(entry, Math.floor(isWide ? (width - 80) / 3 : (width - 60) / 2)),
      [...text(amountOf(entry, available), 'bold'), ...text(' left')],
      isWide ? text(`of ${amountOf(entry, capacity)}`, 'dim') : [],
      padded(trend(entry), TREND_WIDTH),
      padded(severity === 'ok' ? text('ok', colour) : text(severity.toUpperCase(), 'bold', colour), 4),
    ];
  });
  const starts = aligned(rows, [2]);
  return signals.map((entry, index) => {
    const start = starts[index] ?? [];
    return joined([start, thresholdsText(entry, width - widthOf(start) - 1)], ' ');
  });
}

function amountOf({ signal }: OverviewSignal, amount: number): string {
  return isInBytes(signal) ? bytesText(amount) : countText(amount);
}

/** A usage bar, with a mark for each threshold that is not met. */
function gauge({ available, capacity, severity, thresholds }: OverviewSignal, width: number): Line {
  const cellAt = (left: number): number => Math.floor((1 - left / capacity) * width);
  const marks = thresholds.filter((one) => one.severity !== 'met').map(({ amount }) => cellAt(amount));
  return Array.from({ length: Math.max(0, width) }, (_, cell) => {
    if (cell < cellAt(available)) return glyph('█', 1, SEVERITY_COLOURS[severity]);
    return marks.includes(cell) ? glyph('│', 1, 'red') : glyph('░', 1, 'dim');
  }).flat();
}

function trend(entry: OverviewSignal): Line {
  const change = entry.changePerMinute;
  if (change === null) return text('no trend', 'dim');
  if (change === 0) return text('steady', 'dim');
  return [...glyph(change < 0 ? '▼' : '▲', 1), ...text(` ${amountOf(entry, Math.abs(change))}/min`)];
}

/** Lists a signal's thresholds, starting with the one that would evict soonest, since there may be space for only one. */
function thresholdsText(entry: OverviewSignal, width: number): Line {
  if (entry.thresholds.length === 0) return text('no threshold', 'dim');
  const dueMs = ({ evictsInMs }: OverviewThreshold): number => evictsInMs ?? Number.MAX_VALUE;
  const parts = entry.thresholds
    .toSorted((a, b) => Number(b.severity === 'met') - Number(a.severity === 'met') || dueMs(a) - dueMs(b))
    .map(({ type, amount, severity, crossedInMs }) => {
      const words = `${type} ${amountOf(entry, amount)}${crossedInMs === null ? '' : ` in ${timeLeftText(crossedInMs)}`}`;
      if (severity !== 'met' && entry.available < amount)
        return text(`${type} ${amountOf(entry, amount)} deferred`, 'yellow');
      // The state shown before the list describes only the worst threshold, so prefix those that are not met with "not".
      const shownWords =
        entry.severity === 'met' && severity !== 'met' && crossedInMs === null ? `not ${words}` : words;
      return severity === 'ok' ? text(shownWords) : text(shownWords, SEVERITY_COLOURS[severity]);
    });
  return asManyAsFit(parts, width, ', ');
}

/** A line with the kernel's view of available memory, PSI, and the state of the signals that have no line of their own. */
export function memoryAndHiddenSignalsLine(
  { kubeletAvailableBytes: kubelet, honestAvailableBytes: kernelView, stallPercent }: NodeOverview,
  hidden: readonly OverviewSignal[],
): Line {
  const urgent = hidden
    .filter(({ severity }) => severity !== 'ok')
    .map(({ signal, severity }) => text(`${signal} ${severity.toUpperCase()}`, SEVERITY_COLOURS[severity]));
  const facts = [
    kernelView === null
      ? ''
      : `${bytesText(kernelView)} free or reclaimable (kubelet: ${bytesText(kubelet)})`,
    stallPercent === null ? '' : `PSI some ${Math.round(stallPercent)}%`,
    hidden.length > urgent.length
      ? `${counted(BigInt(hidden.length - urgent.length), 'more signal', 'more signals')} ok`
      : '',
  ];
  return [
    ...text(' '),
    ...joined([...urgent, text(facts.filter((fact) => fact !== '').join('; '), 'dim')], '; '),
  ];
}
