import { forecastText } from '#agent/decide/forecast/describe.ts';
import type { Screen } from '#agent/io.ts';
import type { Assumption } from '#agent/model/verdict.ts';
import { counted } from '#agent/text/human.ts';
import { thresholdAmountText } from '#agent/text/threshold-amount.ts';
import { assumptionLines } from '#agent/text/verdict.ts';
import { visible } from '#agent/text/visible.ts';
import { drawTable, paragraph } from '#agent/tools/shared/print.ts';
import { wrapText } from '#agent/tools/shared/wrap-text.ts';
import { formatDuration } from '#config/numbers/duration.ts';
import { isSignal } from '#config/signal.ts';
import { type ComparisonSummary, isSameTick, NOTHING_COMPARED, withComparedTick } from './compare.rules.ts';
import { evictionsOf, type ReplayedEviction, type ReplayedTick } from './replay.rules.ts';

/** Limits the table to what a person would read. `-o jsonl` prints everything. */
const MAX_ROWS = 500;
const HEAD = ['AT', 'PRESSURE', 'THRESHOLDS', 'EVICTED'];
const COMPARED_HEAD = ['AT', '', ...HEAD.slice(1)];

/** The table for one configuration: a row for each change, with its time, followed by the totals. */
export class ReplayTable {
  readonly #rows = new Rows();
  #last: ReplayedTick | undefined;
  #ticks = 0;
  #evictions = 0;
  readonly #forecasts: string[] = [];
  readonly #notes = new Notes();

  add(tick: ReplayedTick): void {
    this.#rows.at(tick);
    if (!isSameTick(this.#last ?? NOTHING, tick)) this.#rows.add([cellsOf(tick)]);
    for (const forecast of tick.forecasts ?? []) {
      this.#forecasts.push(visible(`Forecast at ${this.#rows.now}: ${forecastText(forecast)}`));
    }
    this.#notes.add(tick, this.#rows.now);
    this.#last = tick;
    this.#ticks += 1;
    this.#evictions += evictionsOf(tick).length;
  }

  text(screen: Screen): string {
    const forecasts = this.#forecasts.map((text) => `${wrapText(text, screen.columns, 2)}\n`).join('');
    const sum = `${forecasts}${this.#notes.text(screen)}${ticksText(this.#ticks, this.#rows)}: ${evictionsText(this.#evictions)}.\n`;
    return this.#rows.isEmpty
      ? `No threshold was past its grace period at any time.\n${sum}`
      : `${this.#rows.text(HEAD, screen)}\n${sum}`;
  }
}

/** Compares two configurations: a pair of rows whenever a difference begins or changes. */
export class ComparisonTable {
  readonly #rows = new Rows();
  readonly #notes = new Notes();
  readonly #names: { readonly a: string; readonly b: string };
  #last: { readonly a: ReplayedTick; readonly b: ReplayedTick } | undefined;
  #summary: ComparisonSummary = NOTHING_COMPARED;

  /** Takes the names of the two configurations. */
  constructor(names: { readonly a: string; readonly b: string }) {
    this.#names = names;
  }

  add(a: ReplayedTick, b: ReplayedTick): void {
    this.#rows.at(a);
    this.#summary = withComparedTick(this.#summary, a, b);
    this.#notes.add(a, this.#rows.now, 'A: ');
    this.#notes.add(b, this.#rows.now, 'B: ');
    const last = this.#last;
    const isNew = last === undefined || !isSameTick(last.a, a) || !isSameTick(last.b, b);
    if (isNew && !isSameTick(a, b)) {
      this.#rows.add([
        ['A', ...cellsOf(a)],
        ['B', ...cellsOf(b)],
      ]);
    }
    this.#last = { a, b };
  }

  text(screen: Screen): string {
    const { observations, differing, evictionsA, evictionsB } = this.#summary;
    const names = `A is ${this.#names.a}, B is ${this.#names.b}.\n`;
    const evictions = `A: ${evictionsText(evictionsA)}, B: ${evictionsText(evictionsB)}.\n`;
    const ticks = `${this.#notes.text(screen)}${ticksText(observations, this.#rows)}`;
    return differing === 0
      ? `${names}${ticks}: the results are the same.\n${evictions}`
      : `${names}\n${this.#rows.text(COMPARED_HEAD, screen)}\n${ticks}: A and B differ in ${differing} of them.\n${evictions}`;
  }
}

/** The state before the first observation: no pressure and no eviction. */
const NOTHING: ReplayedTick = { atMs: 0, conditions: [], thresholdsMet: [], evict: null };

/**
 * Collects the replay's assumptions, and each reason why no pod was evicted, with the time at which it first applied. Reasons that
 * only mean waiting for something are left out.
 */
class Notes {
  readonly #lines = new Map<string, string>();
  #assumes: readonly Assumption[] = [];

  add({ withheld = [], assumes = this.#assumes }: ReplayedTick, now: string, label = ''): void {
    this.#assumes = assumes;
    for (const { signal, why, waitsFor } of withheld) {
      const key = `${label}${signal} ${why}`;
      if (waitsFor !== undefined || this.#lines.has(key) || this.#lines.size >= MAX_ROWS) continue;
      this.#lines.set(key, `${label}No eviction for ${signal}, first at ${now}: ${why}.`);
    }
  }

  text({ columns }: Screen): string {
    return [...this.#lines.values(), ...assumptionLines(this.#assumes)]
      .map((line) => paragraph(line, { columns }))
      .join('');
  }
}

/** Table rows with their times, up to MAX_ROWS. */
class Rows {
  readonly #rows: (readonly string[])[] = [];
  #firstMs: number | undefined;
  #lastMs = 0;
  #time: string | undefined;
  #omitted = 0;

  get isEmpty(): boolean {
    return this.#rows.length === 0;
  }

  /** From the first observation to the last. */
  get spanMs(): number {
    return this.#lastMs - (this.#firstMs ?? this.#lastMs);
  }

  /** The time of the last observation: its wall-clock time if the trace has one, else the time since the first observation. */
  get now(): string {
    return this.#time === undefined
      ? roundedDuration(this.spanMs)
      : `${this.#time.slice(0, 'YYYY-MM-DDThh:mm:ss'.length)}Z`;
  }

  at({ atMs, time }: ReplayedTick): void {
    this.#time = time;
    this.#firstMs ??= atMs;
    this.#lastMs = atMs;
  }

  /** Adds the rows of the last observation; only the first shows the time. */
  add(rows: readonly (readonly string[])[]): void {
    if (this.#rows.length >= MAX_ROWS) {
      this.#omitted += 1;
      return;
    }
    this.#rows.push(...rows.map((cells, index) => [index === 0 ? this.now : '', ...cells]));
  }

  text(head: readonly string[], screen: Screen): string {
    const table = drawTable(head, this.#rows, { fit: { column: head.length - 1, screen } });
    const more = `... and ${counted(BigInt(this.#omitted), 'more change', 'more changes')}; -o jsonl has them all\n`;
    return this.#omitted === 0 ? table : `${table}${more}`;
  }
}

function cellsOf(tick: ReplayedTick): readonly string[] {
  const pressure = tick.conditions.map((condition) => condition.replace('Pressure', ''));
  const thresholds = tick.thresholdsMet.map(({ signal, type, value }, index, all) => {
    const amount = `${type} ${thresholdAmountText(value, signal)}`;
    return all[index - 1]?.signal === signal ? amount : `${signal} ${amount}`;
  });
  const evicted = evictionsOf(tick).map((eviction) => evictedText(eviction, tick));
  return [pressure, thresholds, evicted].map((all) => (all.length === 0 ? '-' : all.join(', ')));
}

/** The pod, the trigger of its eviction unless the thresholds make it obvious, and its grace period. */
function evictedText(eviction: ReplayedEviction, { thresholdsMet }: ReplayedTick): string {
  const { namespace, name, signal, type, gracePeriodSeconds } = eviction;
  const isClear = thresholdsMet.every((threshold) => threshold.signal === signal);
  const cause = thresholdsMet.length > 0 && isClear ? type : isSignal(signal) ? `${signal} ${type}` : signal;
  const early = eviction.expectedGrowthBytes === undefined ? '' : 'ahead of ';
  return `${namespace}/${name} (${early}${cause}, ${gracePeriodSeconds} s)`;
}

/** Whole seconds, and tenths within the first minute. */
function roundedDuration(ms: number): string {
  const stepMs = ms < 60_000 ? 100 : 1000;
  return formatDuration(Math.round(ms / stepMs) * stepMs);
}

function ticksText(ticks: number, rows: Rows): string {
  return `${counted(BigInt(ticks), 'observation', 'observations')} over ${roundedDuration(rows.spanMs)}`;
}

function evictionsText(evictions: number): string {
  return counted(BigInt(evictions), 'eviction', 'evictions');
}
