import { MINUTE_MS } from '#config/numbers/duration.ts';

/** The shortest time over which a rate is measured. Over less, noise would be magnified when scaled up to a minute. */
export const MIN_SPAN_MS = 2000;
/** A shorter span for a fast leak, which stands out from noise sooner. */
export const MIN_LEAK_SPAN_MS = 250;
const KEEP_EVERY_MS = 5000;
/** It takes this many samples to see that a value keeps falling, so the first ones are kept closer together. */
const FIRST_SAMPLES = 4;
const KEEP_FIRST_EVERY_MS = 1000;

/** Named values at one moment. */
export interface OverviewSample {
  readonly atMs: number;
  readonly values: Pick<ReadonlyMap<string, bigint>, 'get'>;
}

/** Adds a sample to those of about the last minute, oldest first. The previous sample is always kept, however old it is. */
export function withOverviewSample(
  samples: readonly OverviewSample[],
  sample: OverviewSample,
): readonly OverviewSample[] {
  const [before, last] = [samples.at(-2), samples.at(-1)];
  const everyMs = samples.length <= FIRST_SAMPLES ? KEEP_FIRST_EVERY_MS : KEEP_EVERY_MS;
  const isDense = before !== undefined && last !== undefined && last.atMs - before.atMs < everyMs;
  const kept = isDense ? samples.slice(0, -1) : samples;
  return [...kept.filter((one) => sample.atMs - one.atMs <= MINUTE_MS || one === kept.at(-1)), sample];
}

/** How much a value changes in a minute; null until it has been seen for long enough. */
export function changePerMinute(
  samples: readonly OverviewSample[],
  name: string,
  minSpanMs = MIN_SPAN_MS,
): number | null {
  const [first, last] = [samples.find(({ values }) => values.get(name) !== undefined), samples.at(-1)];
  if (first === undefined || last === undefined || last.atMs - first.atMs < minSpanMs) return null;
  const [from, to] = [first.values.get(name), last.values.get(name)];
  if (from === undefined || to === undefined) return null;
  return Math.round((Number(to - from) * MINUTE_MS) / (last.atMs - first.atMs));
}

/** Rates that differ by less than this share are treated as equal. */
const TOLERANCE = 0.1;

/**
 * The latest samples over which a value has changed at about this rate. If several spans fit, the longest in the first series is
 * taken. Figures shown beside the rate are measured over the same span, so that they add up.
 */
export function samplesMatchingRate(
  ratePerMinute: number,
  name: string,
  series: readonly (readonly OverviewSample[])[],
): readonly OverviewSample[] {
  const windows = series.flatMap((samples) => samples.map((_, from) => samples.slice(from)));
  const errors = windows.map((window) =>
    Math.abs((changePerMinute(window, name, MIN_LEAK_SPAN_MS) ?? Infinity) - ratePerMinute),
  );
  const allowed = Math.max(TOLERANCE * Math.abs(ratePerMinute), Math.min(...errors));
  return windows[errors.findIndex((error) => error <= allowed)] ?? [];
}

/** Whether a value keeps falling, however unevenly: no one step makes up most of its fall, no rise undoes much of it, and it has not stopped. */
export function keepsFalling(samples: readonly OverviewSample[], name: string): boolean {
  const series = samples.flatMap(({ values }) => values.get(name) ?? []);
  return series.length >= FIRST_SAMPLES && isLastingFall(series) && !hasLevelledOff(series);
}

/**
 * Whether the current pause in the fall has outlasted every earlier pause. One extra step is allowed, since the newest may be very
 * short.
 */
function hasLevelledOff(series: readonly bigint[]): boolean {
  const drops = dropsOf(series);
  const leastDrop = (0.1 * drops.reduce((sum, drop) => sum + drop, 0)) / drops.length;
  const falls = drops.flatMap((drop, index) => (drop > leastDrop ? index : []));
  const pauses = falls.map((index, at) => (falls[at + 1] ?? drops.length) - index - 1);
  return (pauses.at(-1) ?? 0) > Math.max(0, ...pauses.slice(0, -1)) + 1;
}

function dropsOf(series: readonly bigint[]): readonly number[] {
  return series.slice(1).map((value, index) => Number((series[index] ?? value) - value));
}

/**
 * How much `rising` has risen for each unit that `falling` has fallen, since both were first sampled; 0 if `falling` has not
 * fallen.
 */
export function shareOfFall(samples: readonly OverviewSample[], rising: string, falling: string): number {
  const both = samples.filter(
    ({ values }) => values.get(rising) !== undefined && values.get(falling) !== undefined,
  );
  const [rise, change] = [changePerMinute(both, rising, 1) ?? 0, changePerMinute(both, falling, 1) ?? 0];
  return change < 0 ? rise / -change : 0;
}

export function isLastingFall(series: readonly bigint[]): boolean {
  const drops = dropsOf(series);
  const fall = drops.reduce((sum, drop) => sum + drop, 0);
  return drops.every((drop) => drop < 0.75 * fall && -drop < 0.1 * fall);
}
