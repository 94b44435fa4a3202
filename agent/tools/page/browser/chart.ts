import uPlot from 'uplot';
import type { OverviewThreshold } from '#agent/model/overview.ts';
import type { MemorySample, PageOrigin, PageSnapshot } from '#agent/model/page.ts';
import { counted } from '#agent/text/human.ts';
import { byId, key, show } from './dom.ts';
import { axisTime, bytes, time } from './format.ts';

const NODE = 'memory.available';
const PODS = 'allocatableMemory.available';
const HEIGHT = 220;
const FONT = '12px system-ui, sans-serif';
const BYTE_STEPS = Array.from({ length: 50 }, (_, index) => 2 ** (index + 10));
const TIME_STEPS_MS = [1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21_600, 86_400, 604_800].map(
  (seconds) => seconds * 1000,
);

type Point = Pick<MemorySample, 'atMs' | 'availableBytes'>;

/** The part of a snapshot that lies in the chosen time span. */
interface ChartData {
  readonly origin: PageOrigin;
  readonly atMs: number;
  readonly signal: string;
  readonly samples: readonly Point[];
  readonly thresholds: readonly OverviewThreshold[];
  readonly evictions: readonly { readonly atMs: number; readonly pod: string; readonly cause: string }[];
}

/** A memory signal over time, with thresholds and evictions. Returns the function that updates it. */
export function chartPanel(first: PageSnapshot): (snapshot: PageSnapshot) => void {
  const container = byId('chart', HTMLElement);
  const span = byId('span', HTMLSelectElement);
  let snapshot = first;
  let data = chartData(snapshot, Infinity);
  const plot = new uPlot(
    options(() => data, container.clientWidth),
    [[], []],
    container,
  );
  const render = (): void => {
    data = chartData(snapshot, Number(span.value));
    const { signal, samples, thresholds, origin } = data;
    show('history-title', `Available memory (${signal})`);
    plot.setData([samples.map(({ atMs }) => atMs), samples.map(({ availableBytes }) => availableBytes)]);
    show(
      'chart-legend',
      ...thresholds.map(({ type, amount }) =>
        key(`dashed.${tone(type)}`, `${type} threshold ${bytes(amount)}`),
      ),
      key('eviction', 'decision to evict'),
      origin.kind === 'trace' && key('mark', 'time shown'),
    );
    show('chart-summary', caption(plot, data));
  };
  span.addEventListener('change', render);
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', render);
  new ResizeObserver(() => {
    plot.setSize({ width: container.clientWidth, height: HEIGHT });
  }).observe(container);
  return (latest) => {
    snapshot = latest;
    render();
  };
}

/** For a live agent, the time span ends now. For a trace, it is centred on the time shown. */
function chartData({ origin, overview, memory, decisions }: PageSnapshot, spanMs: number): ChartData {
  const reachMs = origin.kind === 'trace' ? spanMs / 2 : spanMs;
  const isInSpan = (atMs: number): boolean =>
    Math.abs(atMs - overview.atMs) <= reachMs && atMs >= (memory[0]?.atMs ?? Infinity);
  const evictions = decisions.flatMap(({ atMs, lastAtMs = atMs, eviction }) =>
    eviction !== undefined && lastAtMs !== undefined && isInSpan(lastAtMs)
      ? [{ atMs: lastAtMs, ...eviction }]
      : [],
  );
  const { next } = overview;
  // Chart the signal of the current shortage, else that of the last eviction, else that of the next one.
  const concerned = [
    ...(next.severity === 'ok' ? [] : [next.signal]),
    ...evictions.map(({ cause }) => cause),
    next.signal,
  ];
  const signal = concerned.find((one) => one === NODE || one === PODS) ?? NODE;
  return {
    origin,
    atMs: overview.atMs,
    signal,
    samples: memory
      .filter(({ atMs }) => isInSpan(atMs))
      .map((one) => (signal === PODS ? { atMs: one.atMs, availableBytes: one.allocatableBytes } : one)),
    thresholds: overview.signals.find((one) => one.signal === signal)?.thresholds ?? [],
    evictions,
  };
}

function options(data: () => ChartData, width: number): uPlot.Options {
  const axis = { font: FONT, stroke: () => colour('muted'), ticks: { show: false } };
  return {
    width,
    height: HEIGHT,
    padding: [12, 28, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      x: {
        time: false,
        range: () => {
          const { samples, atMs } = data();
          const fromMs = samples[0]?.atMs ?? atMs;
          return [fromMs, Math.max(samples.at(-1)?.atMs ?? atMs, atMs, fromMs + 1000)];
        },
      },
      y: {
        range: (_plot, _min, max) => [
          0,
          1.05 * Math.max(max, 1024, ...data().thresholds.map(({ amount }) => amount)),
        ],
      },
    },
    axes: [
      {
        ...axis,
        size: 28,
        space: 110,
        incrs: TIME_STEPS_MS,
        grid: { show: false },
        values: (_plot, ticks) => ticks.map((atMs) => axisTime(atMs, data().origin)),
      },
      {
        ...axis,
        size: 52,
        incrs: BYTE_STEPS,
        grid: { stroke: () => colour('line'), width: 1 },
        values: (_plot, ticks) => ticks.map(bytes),
      },
    ],
    series: [
      {},
      {
        width: 2,
        pxAlign: 0,
        stroke: () => colour('accent'),
        fill: () => colour('area'),
        points: { show: () => data().samples.length === 1 },
      },
    ],
    hooks: {
      draw: [
        (plot) => {
          drawMarks(plot, data());
        },
      ],
      setCursor: [
        (plot) => {
          show('chart-summary', caption(plot, data()));
        },
      ],
    },
  };
}

function drawMarks(plot: uPlot, { thresholds, evictions, origin, atMs }: ChartData): void {
  const { ctx } = plot;
  const { left, top, width, height } = plot.bbox;
  const px = devicePixelRatio;
  ctx.save();
  ctx.lineWidth = 1.5 * px;
  ctx.setLineDash([6 * px, 4 * px]);
  for (const { type, amount } of thresholds) {
    ctx.strokeStyle = colour(tone(type));
    ctx.stroke(new Path2D(`M${left} ${plot.valToPos(amount, 'y', true)}h${width}`));
  }
  ctx.fillStyle = colour('met');
  for (const eviction of evictions) {
    const x = plot.valToPos(eviction.atMs, 'x', true);
    ctx.fillRect(x - px / 2, top, px, height);
    ctx.fill(new Path2D(`M${x} ${top}l${-6 * px} ${-10 * px}h${12 * px}z`));
  }
  ctx.fillStyle = colour('text');
  if (origin.kind === 'trace') ctx.fillRect(plot.valToPos(atMs, 'x', true) - px, top, 2 * px, height);
  ctx.restore();
}

/** Describes the sample under the pointer, or else summarises the chart. */
function caption(plot: uPlot, { signal, samples, evictions, origin }: ChartData): string {
  const describe = ({ atMs, availableBytes }: Point): string =>
    `${bytes(availableBytes)} at ${time(atMs, origin)}`;
  const { idx, left = 0 } = plot.cursor;
  const pointed = typeof idx === 'number' ? samples[idx] : undefined;
  if (pointed !== undefined) {
    const nearby = evictions.filter(({ atMs }) => Math.abs(plot.valToPos(atMs, 'x') - left) < 8);
    return [
      describe(pointed),
      ...nearby.map(({ pod, cause }) => `decision to evict ${pod} for ${cause}`),
    ].join(' · ');
  }
  const least = Math.min(...samples.map(({ availableBytes }) => availableBytes ?? Infinity));
  const lowest = samples.find(({ availableBytes }) => availableBytes === least);
  if (lowest === undefined) return `${signal} was not observed in this span.`;
  return `Lowest: ${describe(lowest)} · ${counted(BigInt(evictions.length), 'decision', 'decisions')} to evict`;
}

function tone(type: OverviewThreshold['type']): string {
  return type === 'hard' ? 'met' : 'near';
}

function colour(name: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);
}
